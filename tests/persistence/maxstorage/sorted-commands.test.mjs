// needs: redis-server
// Sorted sets in tiny parts must reply as they do in memory, and as Redis does.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { servedRedis } from "../../clients/_redis.mjs";
import { same } from "../../js/oracle/compare.mjs";
import { runsAllCases } from "../../memory/support/selection.mjs";
import { excerpt } from "../../simulator/failure.mjs";
import { Request } from "../../simulator/request.mjs";
import { ask, askAll, EngineConnection, RedisConnection } from "../../simulator/wire.mjs";
import { Pair } from "./pair.mjs";
import { CREATION, KEYS_IN_PARTS, PART_BYTES, placeWithExamples, READS, WRITES } from "./sorted-examples.mjs";

const server = await servedRedis().redis();

/** What happens after each write. Without anything, edits stay buffered until there are too many. */
const STATES = {
  "unmerged edits": () => {},
  async sweeps(pair) {
    await pair.stored.control.send([["BGREWRITEAOF"]]);
    await pair.settle(3000);
  },
  "stored roots": (pair) => pair.unload("paged keys with stored values"),
  async restarts(pair) {
    await pair.reopen(true);
    pair.place.db.call("DEBUG", "PART-SIZE", PART_BYTES);
  },
};

const FORMS = ["plain", "multi", "eval"];

/** All reads follow one write in this many. */
const READ_INTERVAL = 8;

/** Sends a command to all three, and compares the replies. */
async function send(pair, redis, argv, form) {
  const isDirect = form === "plain";
  const { wire } = new Request([argv], form, []);
  const [ours, theirs] = [await pair.send(wire, isDirect ? undefined : [argv]), await redis.send(wire)];
  const [actual, expected] = [ours, theirs].map((replies) =>
    isDirect ? replies[0].frame : replies.at(-1).frame.items[0],
  );
  const difference = `returns ${excerpt(actual.text)}, and Redis ${excerpt(expected.text)}`;
  assert.ok(same(actual, expected, argv[0].toLowerCase(), argv), `${excerpt(argv.join(" "))} ${difference}`);
}

async function run(pair, redis, afterWrite, form) {
  const { place } = pair;
  place.db.call("DEBUG", "PART-SIZE", PART_BYTES);
  for (const argv of CREATION) {
    const before = place.info("stored_parts_writes");
    await send(pair, redis, argv, "plain");
    assert.equal(place.info("stored_parts_writes") > before, KEYS_IN_PARTS.includes(argv[1]), argv[1]);
  }
  for (const [at, argv] of WRITES.entries()) {
    if (at % READ_INTERVAL === 0) for (const read of READS) await send(pair, redis, read, form);
    await send(pair, redis, argv, form);
    await afterWrite(pair);
    for (const key of [...KEYS_IN_PARTS, "result"])
      await send(pair, redis, ["ZRANGE", key, "0", "-1", "WITHSCORES"], "plain");
  }
  // A stored root rounds its size up, and a write returns it to memory.
  await pair.send([...KEYS_IN_PARTS, "result"].map((key) => ["GEOADD", key, "0", "0", "last"]));
  await pair.checkNoLeak();
}

for (const [turn, form] of FORMS.entries()) {
  for (const [at, [state, afterWrite]] of Object.entries(STATES).entries()) {
    if (!runsAllCases && at % FORMS.length !== turn) continue;
    test(`replies equal those in memory and of Redis, with ${state}: ${form}`, async (t) => {
      // The seed also selects the version of RESP.
      const [pair, redis] = [await Pair.open(turn + at), await RedisConnection.open(server.port)];
      t.after(() => [pair, redis].forEach((side) => side.close()));
      await askAll(redis, [["FLUSHALL"], ["HELLO", pair.resp]]);
      await run(pair, redis, afterWrite, form);
    });
  }
}

test("the examples have every sorted set and geo command", () => {
  const facts = JSON.parse(readFileSync(new URL("../../facts/commands.json", import.meta.url), "utf8"));
  const tried = new Set([...READS, ...WRITES].map(([name]) => name.toLowerCase()));
  const names = facts.filter(({ group }) => /^(?:sorted.set|geo)$/.test(group)).map(({ name }) => name);
  assert.ok(names.includes("zadd") && names.includes("geoadd"));
  assert.deepEqual(
    names.filter((name) => !tried.has(name)),
    [],
  );
});

test("ZRANDMEMBER returns members with their scores, and reaches all of them", () => {
  const { db } = placeWithExamples();
  db.call("ZREM", "other", "m10");
  db.call("ZADD", "other", 7, "new", 8, "m20");
  const all = new Map(db.call("ZRANGE", "other", 0, -1, "WITHSCORES"));
  for (const count of [1, 10, all.size - 1, all.size + 1, -40 * all.size]) {
    const drawn = db.call("ZRANDMEMBER", "other", count, "WITHSCORES");
    for (const [member, score] of drawn) assert.equal(score, all.get(member), member);
    assert.equal(drawn.length, count < 0 ? -count : Math.min(count, all.size));
    assert.equal(new Map(drawn).size, Math.min(Math.abs(count), all.size));
  }
});

for (const [command, expected, left] of [
  [["BZPOPMIN", "awaited", 0], ["m0"], 159],
  [["BZPOPMAX", "awaited", 0], ["m318"], 159],
  [["BZMPOP", 0, 1, "awaited", "MIN", "COUNT", 3], ["m0", "m2", "m4"], 157],
]) {
  test(`a client that is blocked in ${command[0]} is served from parts, and a replay pops only once`, async () => {
    const place = placeWithExamples();
    const client = new EngineConnection(place.db, () => place.db.call("RENAME", "other", "awaited"));
    const reply = await ask(client, ...command);
    assert.deepEqual(
      reply.flat(2).filter((item) => item.startsWith("m")),
      expected,
    );
    assert.equal(place.db.call("ZCARD", "awaited"), left);
    assert.equal(place.wake().call("ZCARD", "awaited"), left);
  });
}
