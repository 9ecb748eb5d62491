// The engine measures data as the memory that no other owner accounts for. Each case here makes one such owner large in a
// full cache, and checks that it displaces no more than the slack of the memory rule.
import assert from "node:assert/strict";
import { test } from "node:test";
import { requestBytes } from "../simulator/wire.mjs";
import { Cache, text } from "./support/cache.mjs";
import { info } from "./support/state.mjs";
import { MB, range } from "./support/values.mjs";

const names = (first, count, size) => range(count).map((at) => text(first + at, size));

/** Sends a command on a new connection, without waiting for its reply. */
function sendOnNewConnection({ db }, ...argv) {
  db.instance.connect({ write: () => true, close() {} }).receive(requestBytes([argv.map(String)]));
}

const OWNERS = {
  async "tracked keys"(cache) {
    await cache.run(["CLIENT", "TRACKING", "ON"], "socket");
    for (const at of range(100)) await cache.run(["MGET", ...names(50 * at, 50, 100)], "socket");
  },
  async "tracked prefixes"(cache) {
    for (const prefix of names(0, 200, 3000))
      await cache.run(["CLIENT", "TRACKING", "ON", "BCAST", "PREFIX", prefix], "socket");
  },
  async "the slow log"(cache) {
    await cache.run(["CONFIG", "SET", "slowlog-log-slower-than", 0, "slowlog-max-len", 10_000]);
    for (const at of range(200)) await cache.run(["MGET", ...names(at, 30, 200)]);
  },
  async "hot keys"(cache) {
    await cache.run(["HOTKEYS", "START", "METRICS", 2, "CPU", "NET"]);
    for (const at of range(100)) await cache.run(["MGET", ...names(30 * at, 30, 600)]);
  },
  async "the ACL log"(cache) {
    for (const user of names(0, 128, 4000)) await cache.send(["AUTH", user, "wrong"], "socket");
  },
  async "cached scripts"(cache) {
    await cache.load(5000, (at) => ["SCRIPT", "LOAD", `return ${at}`]);
  },
  async users(cache) {
    await cache.load(500, (at) => ["ACL", "SETUSER", `user${at}`, `~${text(at, 2000)}`]);
  },
  async "watched keys"(cache) {
    await cache.run(["WATCH", ...names(0, 1000, 500)], "socket");
  },
  subscriptions(cache) {
    sendOnNewConnection(cache, "SUBSCRIBE", ...names(0, 1000, 500));
  },
  "client names"(cache) {
    for (const name of names(0, 200, 5000)) sendOnNewConnection(cache, "CLIENT", "SETNAME", name);
  },
  "blocked commands"(cache) {
    for (const at of range(100)) sendOnNewConnection(cache, "BLPOP", ...names(10 * at, 10, 500), 0);
  },
};

for (const [owner, grow] of Object.entries(OWNERS)) {
  test(`a full cache keeps its data beside ${owner}`, async (t) => {
    const cache = await Cache.open(t, { memoryLimit: 32 * MB, config: { maxmemory: 2 * MB } });
    const { db } = cache;
    const usedMemory = () => Number(info(db, "memory").used_memory);
    await cache.fill((at) => ["SET", `key:${at}`, text(at, 500)]);
    const keys = db.dbsize();
    const before = usedMemory();

    await grow(cache);
    await cache.load(2000, (at) => ["SET", `new:${at}`, text(at, 500)]);

    const message = `${keys} keys became ${db.dbsize()}`;
    assert.ok(db.dbsize() >= 0.9 * keys, message);
    assert.ok(db.dbsize() <= 1.1 * keys, `${message}, so the estimate is too high`);
    assert.ok(usedMemory() > before + MB / 16, "the case takes too little memory to show anything");
  });
}
