// @ts-check
// Workloads for scripts, and for work that the engine defers: expiration, freeing and log compaction.
import assert from "node:assert/strict";

const COUNT = "local count = redis.call('INCR', KEYS[1]) redis.call('PEXPIRE', KEYS[1], 86400000) return count";

/** @type {Record<string, import("./node.mjs").Workload>} */
export const commands = {
  eval: {
    profiles: ["node", "worker"],
    short: 4_000,
    long: 2_000_000,
    start:
      ({ db, keys }) =>
      (index) => {
        const [key, count] = [`key:${index % keys}`, Math.floor(index / keys) + 1];
        assert.equal(db.call("EVAL", COUNT, 1, key), count);
        assert.equal(db.call("EVAL", "return redis.call('GET', KEYS[1])", 1, key), String(count));
      },
  },
  // Applications that interpolate arguments into the source send a new script each time.
  "eval-unique": {
    short: 4_000,
    long: 1_000_000,
    profiles: ["node"],
    start:
      ({ db }) =>
      (index) => {
        const id = 1e9 + index;
        if (index % 10) assert.equal(db.call("EVAL", `return ${id}`, 0), id);
        else assert.throws(() => db.call("EVAL", `error('failure ${id}')`, 0), /failure/);
      },
  },
  fcall: {
    short: 4_000,
    long: 2_000_000,
    start({ db, keys }) {
      db.call("FUNCTION", "LOAD", `#!lua name=limits\nredis.register_function('count', function(KEYS) ${COUNT} end)`);
      return (index) => assert.equal(db.call("FCALL", "count", 1, `key:${index % keys}`), Math.floor(index / keys) + 1);
    },
  },
  // Writes 100,000 keys per second and never reads them, so only active expiration bounds their number.
  expiration: {
    short: 80_000,
    long: 2_400_000,
    manualClock: true,
    start:
      ({ db, advance }) =>
      (index) => {
        if (index % 100 === 0) advance(1);
        assert.equal(db.set(`key:${1e9 + index}`, "value", { px: 50 }), "OK");
      },
  },
  "lazy-free": {
    profiles: ["node", "worker"],
    short: 1_000,
    long: 200_000,
    start({ db }) {
      const members = Array.from({ length: 200 }, (_, index) => `member:${index}`);
      const removals = [
        ["DEL", "set"],
        ["UNLINK", "set"],
        ["PEXPIREAT", "set", 1],
        ["RENAME", "set", "old"],
        ["FLUSHALL", "ASYNC"],
      ];
      return (index) => {
        assert.equal(db.sadd("set", members), members.length);
        db.call(...removals[index % removals.length]);
      };
    },
  },
  "large-values": {
    short: 1_000,
    long: 40_000,
    profiles: ["worker", "files"],
    start:
      ({ client }) =>
      async (index) => {
        const [key, value] = [`key:${index % 10}`, String(index % 7).repeat(50_000)];
        await client.set(key, value);
        assert.equal(await client.get(key), value);
      },
  },
};
