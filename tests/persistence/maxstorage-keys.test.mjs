// `maxstorage` with more small keys than memory holds.
import assert from "node:assert/strict";
import { test } from "node:test";
import { keySlot } from "../../dist/client/scatter.js";
import { openSync } from "../../dist/platform/node.js";
import { Chance } from "../js/oracle/generate.mjs";
import { runsAllCases } from "../memory/support/selection.mjs";
import { MB, Place, range, text } from "./maxstorage/place.mjs";

const KEYS = 30_000;
const DAY = 86_400;

const name = (at) => `session:${at}`;
const session = (at) => text(at, 300);

function fill(db, count, nameOf = name) {
  for (const at of range(count)) db.call("SET", nameOf(at), session(at), "EX", DAY + at);
}

let filled;

/** An open store with 10 MB of sessions, and 4 MB of memory. */
function sessions(options) {
  if (!filled) {
    filled = new Place({ memoryLimit: 4 * MB });
    fill(filled.wake(), KEYS);
    filled.pass();
    filled.sleep();
  }
  const place = filled.copy();
  place.wake(options);
  return place;
}

function assertSessions(db, count = KEYS, nameOf = name) {
  assert.equal(db.dbsize(), count);
  for (const at of range(count)) assert.equal(db.call("GET", nameOf(at)), session(at));
}

function assertNoLeak(place) {
  place.pass();
  const parts = ["stored_values_bytes", "stored_values_orphaned_bytes", "stored_keys_page_bytes"];
  assert.equal(
    place.size,
    parts.reduce((sum, part) => sum + place.info(part), 0),
  );
}

for (const loadOnDemand of [true, false]) {
  test(`random writes survive crashes, ${loadOnDemand ? "with" : "without"} loading on demand`, () => {
    const place = sessions({ loadOnDemand });
    const model = new Map(range(KEYS).map((at) => [name(at), session(at)]));
    const chance = new Chance(7);
    for (const step of range(20_000)) {
      const { db } = place;
      const key = name(chance.below(KEYS));
      const other = name(chance.below(KEYS));
      const value = model.get(key);
      const kind = chance.below(6);
      if (kind === 0) assert.equal(db.call("DEL", key), Number(model.delete(key)));
      else if (kind === 1) assert.equal(db.call("GET", key), value ?? null);
      else if (kind === 2 && value) {
        db.call("RENAME", key, other);
        model.delete(key);
        model.set(other, value);
      } else if (kind === 3) {
        db.call("APPEND", key, "!");
        model.set(key, `${value ?? ""}!`);
      } else {
        model.set(key, text(step, step % 10 ? 200 : 2000));
        db.call("SET", key, model.get(key));
      }
      if (step % 1999 === 0) assert.equal(place.wake({ loadOnDemand }).dbsize(), model.size);
      if (step % 3001 === 0) place.db.call("BGSAVE", "SCHEDULE");
      if (step % 97 === 0) place.pass(2);
    }
    assertNoLeak(place);
    const db = place.wake();
    assert.equal(db.dbsize(), model.size);
    for (const [key, value] of model) assert.equal(db.call("GET", key), value);
  });
}

test("a read takes at most two rows, and unloading its key writes none", () => {
  const place = sessions();
  // The first reads move resident keys out, to share memory with the copies.
  assertSessions(place.db);
  place.pass();
  const calls = place.counted(() => assertSessions(place.db));
  assert.ok(calls.get <= 2 * KEYS && calls.put < KEYS / 100, JSON.stringify(calls));
});

test("SCAN returns each key once while keys move and the database restarts", () => {
  const place = sessions();
  const chance = new Chance(3);
  const seen = [];
  for (let cursor = "0", calls = 0; cursor !== "0" || calls === 0; calls++) {
    const reply = place.db.call("SCAN", cursor, "COUNT", 20);
    cursor = reply[0];
    seen.push(...reply[1]);
    for (const _ of range(10)) place.db.call("EXPIRE", name(chance.below(KEYS)), DAY);
    if (calls % 100 === 0) place.wake();
  }
  assert.deepEqual(seen.sort(), range(KEYS).map(name).sort());
});

test("KEYS, RANDOMKEY and SORT reach the keys in the store", () => {
  const place = sessions();
  const { db } = place;
  assert.equal(db.call("KEYS", "*99").length, KEYS / 100);
  const drawn = range(400).map(() => Number(db.call("RANDOMKEY").split(":")[1]));
  assert.ok(Math.abs(drawn.filter((at) => at < KEYS / 2).length - 200) < 60);
  db.call("RPUSH", "ids", ...range(50));
  db.call("SORT", "ids", "GET", "session:*", "STORE", "sorted");
  assert.deepEqual(place.wake().lrange("sorted", 0, -1), range(50).map(session));
});

test("expired keys leave the store without being asked for", () => {
  const place = sessions();
  place.now += (DAY + KEYS / 2) * 1000 - 3_500;
  place.pass(400);
  assert.equal(place.wake().dbsize(), KEYS / 2);
  place.now += DAY * 1000;
  place.pass();
  assert.deepEqual([place.db.dbsize(), place.size], [0, 0]);
});

test("a flush frees the pages, and a sweep keeps those of other databases", () => {
  const place = sessions();
  place.db.call("SWAPDB", 0, 1);
  fill(place.db, KEYS / 3);
  place.db.call("FLUSHDB");
  place.wake().call("SWAPDB", 0, 1);
  assertNoLeak(place);
  assert.equal(place.info("stored_values_orphaned_bytes"), 0);
  assertSessions(place.wake());
});

for (const policy of runsAllCases ? ["allkeys-lru", "allkeys-lfu", "volatile-auto"] : ["allkeys-lru"]) {
  test(`${policy} keeps the keys that are read, across restarts`, () => {
    const options = { config: { maxstorage: 5 * MB, "maxmemory-policy": policy } };
    const place = new Place({ memoryLimit: 4 * MB, ...options });
    const hot = range(1000).map(name);
    fill(place.wake(), hot.length);
    for (const round of range(10)) {
      for (const key of [...hot, ...hot]) place.db.call("GET", key);
      place.pass(10_000);
      fill(place.wake(), 5000, (at) => `cold:${round}:${at}`);
    }
    assert.ok(place.db.dbsize() < 35_000 && place.info("stored_keys_bytes") < 9.1 * MB);
    assert.ok(hot.filter((key) => place.db.exists(key)).length > 970);
  });
}

test("without a policy, a full database refuses writes until keys are deleted", () => {
  const { db } = sessions({ config: { maxstorage: 3 * MB } });
  assert.throws(() => db.set("more", "1"), /OOM.*maxstorage/);
  assertSessions(db);
  for (const at of range(KEYS / 3)) db.del(name(at));
  assert.equal(db.set("more", "1"), "OK");
});

test("one hash tag can exceed memory, and its limit has a clear error", () => {
  const place = new Place({ memoryLimit: 4 * MB });
  const tagged = (at) => `{tag}${at}`;
  fill(place.wake(), 1000);
  assert.throws(() => fill(place.db, 5 * KEYS, tagged), /OOM too many keys have the same hash tag/);
  const count = place.db.dbsize() - 1000;
  assert.ok(count * 300 > 4 * MB);
  const sample = range(count).filter((at) => at % 10 === 0);
  for (const at of sample) assert.equal(place.db.expire(tagged(at), DAY), 1);
  fill(place.wake(), 1000);
  for (const at of sample) assert.equal(place.db.get(tagged(at)), session(at));
  assert.equal([...place.db.scanIterator()].length, count + 1000);

  const segmentOf = (key) => keySlot(key) % 1024;
  const neighbors = range(20_000).filter((at) => segmentOf(`other${at}`) === segmentOf("tag"));
  assert.throws(() => fill(place.db, 5 * KEYS, (at) => tagged(count + at)), /same hash tag/);
  assert.ok(neighbors.length > 0);
  for (const at of neighbors) {
    for (const key of [`other${at}`, `{other${at}}:cart`]) assert.equal(place.db.set(key, session(at)), "OK");
  }
});

const growTag = (at) => ["SET", `{tag}${at}`, session(at)];
const growValue = (at) => ["HSET", "board", at, text(at, 1000)];

for (const [kind, write, refusal, memoryLimit, maxmemory] of [
  ["hash tag", growTag, /OOM too many keys have the same hash tag/, 6, 3],
  ["growing value", growValue, /OOM value too large to move to storage/, 8, 0],
  ["growing value", growValue, /OOM value too large to move to storage/, 16, 0],
  ["growing value", growValue, /OOM value too large to move to storage/, 16, 8],
]) {
  test(`without a policy, one ${kind} blocks no other writes, in ${maxmemory || "all"} of ${memoryLimit} MB`, () => {
    const place = new Place({ memoryLimit: memoryLimit * MB, seed: [2, 1], config: { maxmemory: maxmemory * MB } });
    const db = place.wake();
    fill(db, 1000);
    for (let at = 0, refusals = 0; refusals < 3000; at++) {
      try {
        db.call(...write(at));
      } catch (error) {
        assert.match(error.message, refusal);
        refusals++;
      }
      if (at % 10 === 0) db.set(name(at % 1000), session(at % 1000));
      if (at % 100 === 0) place.pass(2);
    }
    for (const at of range(1000)) assert.equal(db.get(name(at)), session(at));
    // The first checkpoint after a restart rewrites the large value, while new keys arrive.
    place.wake();
    for (const at of range(4000)) {
      place.db.set(name(at), session(at));
      if (at % 100 === 0) place.pass(2);
    }
  });
}

test("a snapshot's copy of the page tables does not count towards maxmemory", () => {
  const place = sessions({ memoryLimit: 16 * MB });
  const counted = () => place.info("used_memory") - place.info("mem_not_counted_for_evict");
  place.db.call("SAVE");
  place.db.set(name(0), session(0));
  const before = counted();
  place.db.call("BGSAVE");
  assert.equal(place.info("rdb_bgsave_in_progress"), 1);
  assert.ok(counted() < before + 32_000, `${counted() - before} bytes more count`);
});

for (const [megabytes, seed] of [
  [2, 1],
  [2.5, 2],
]) {
  test(`checkpoints refuse no write, although they take much of ${megabytes} MB`, () => {
    const place = new Place({ memoryLimit: megabytes * MB, seed: [seed, 1] });
    const db = place.wake();
    for (const at of range(12_000)) {
      db.call("SET", name(at), session(at), "EX", DAY);
      if (at % 20 === 0) place.pass(1);
    }
    // A checkpoint that gave up its buffers must not have reached the store.
    assertSessions(place.wake(), 12_000);
  });
}

const setTagged = (at) => ["SET", `{tag}${at}`, session(at), "EX", DAY + at];
const hsetTagged = (at) => ["HSET", `{tag}${at}`, "f", text(at, 800)];

for (const [kind, write, megabytes, seeds] of [
  ["sessions", setTagged, 4, [4, 8]],
  ["hashes", hsetTagged, 2, [6, 17, 20]],
]) {
  test(`${kind} with one hash tag keep leaving a fragmented heap of ${megabytes} MB`, () => {
    for (const seed of seeds) {
      const place = new Place({ memoryLimit: megabytes * MB, seed: [seed, 1] });
      const db = place.wake();
      fill(db, 1000);
      for (const at of range(7000)) db.call(...write(at));
      assert.equal(db.dbsize(), 8000);
      place.sleep();
    }
  });
}

test("without maxstorage the keys return to memory if they fit, also across a crash", () => {
  const place = sessions();
  assert.throws(() => place.wake({ config: { maxstorage: 0 } }), /do not fit in memory. Nothing was changed/);
  const options = { memoryLimit: 64 * MB, config: { maxstorage: 0 } };
  place.wake(options);
  place.pass(100);
  assertSessions(place.wake(options));
  place.pass(10_000);
  assert.deepEqual([place.size, place.info("stored_keys")], [0, NaN]);
  assertSessions(place.wake(options));
});

test("a corrupt page fails only its own keys, and salvaging discards it", () => {
  const place = sessions();
  const [id, [page]] = [...place.rows].find(([, [bytes]]) => Buffer.from(bytes).includes(session(7)));
  place.rows.set(id, [page.with(40, page[40] ^ 1)]);
  assert.throws(() => place.wake().get(name(7)), /IOERR .* corrupt.*salvage/);
  assert.equal(place.db.get(name(8)), session(8));
  const db = place.wake({ recover: "salvage" });
  const lost = range(KEYS).filter((at) => db.get(name(at)) !== session(at));
  assert.match(db.recovered.lost[0], new RegExp(` ${lost.length} keys were in`));
  assert.ok(lost.length < 100);
  for (const at of lost) db.set(name(at), session(at));
  assertNoLeak(place);
  assertSessions(place.wake());
});

test("a transaction on keys in the store runs completely or not at all", () => {
  const { db } = sessions();
  for (let count = 500; ; count += 500) {
    const transaction = db.multi();
    for (const at of range(count)) transaction.expire(name(at), count);
    try {
      assert.equal(transaction.exec({ keepErrors: true }).filter((reply) => reply === 1).length, count);
    } catch (error) {
      assert.match(error.message, /^EXECABORT.*OOM/);
      return assert.equal(db.ttl(name(0)), count - 500);
    }
    db.call("DEBUG", "UNLOAD-KEYS");
  }
});

test("damaged pages and directories with valid checksums cause only errors", () => {
  const intact = new Place();
  const writes = [
    ["SET", 1],
    ["SET", text(0)],
    ["HSETEX", "EX", 9, "FIELDS", 1, "a", 1],
    ["ZADD", 1, "a"],
    ["XADD", "*", "a", 1],
  ];
  const keys = range(20).map((at) => `{tag}${at}`);
  intact.wake();
  for (const [at, key] of keys.entries()) intact.db.call(...writes[at % writes.length].toSpliced(1, 0, key));
  intact.db.call("DEBUG", "UNLOAD-KEYS");
  const hasher = openSync();
  const chance = new Chance(5);
  const commands = [
    ["SCAN", 0],
    ["RANDOMKEY"],
    ...keys.map((key) => ["DUMP", key]),
    ["PERSIST", keys[0]],
    ["DEBUG", "UNLOAD-KEYS"],
  ];
  let errors = 0;
  for (const round of range(200)) {
    const place = intact.copy();
    const [id, [stored]] = [...place.rows].at(-1 - (round % 2));
    const bytes = Buffer.from(stored);
    for (const _ of range(1 + chance.below(3))) bytes[chance.below(bytes.length)] = chance.below(256);
    hasher.set("contents", bytes.subarray(0, -8));
    bytes.writeBigUInt64LE(BigInt(`0x${hasher.call("DIGEST", "contents")}`) ^ BigInt(id), bytes.length - 8);
    place.rows.set(id, [bytes]);
    place.wake();
    for (const command of commands) {
      try {
        place.db.call(...command);
      } catch (error) {
        assert.match(error.message, /^(?:IOERR|OOM)/, `round ${round}`);
        errors++;
      }
    }
    place.pass(10_000);
    place.sleep();
  }
  assert.ok(errors > 0 && errors < 100 * commands.length);
});

test("a store with full memory takes maxstorage, and then a lower memory limit", () => {
  const place = new Place({ memoryLimit: 12 * MB });
  assert.throws(() => fill(place.wake({ config: { maxstorage: 0 } }), 2 * KEYS), /OOM/);
  const count = place.db.dbsize();
  assertSessions(place.wake({ config: { maxstorage: 1, "maxmemory-policy": "allkeys-lru" } }), count);
  place.wake({ config: { maxmemory: 2 * MB } }).get(name(0));
  place.pass();
  place.db.call("BGREWRITEAOF");
  place.pass();
  assertSessions(place.wake({ memoryLimit: 4 * MB }), count);
});

test("validating a transaction of many appends does not exhaust memory", () => {
  const db = new Place().wake();
  for (const at of range(10_000)) db.set(name(at), text(at, 900));
  for (const count of [1000, 1500, 2000, 2500]) {
    const transaction = db.multi();
    for (const at of range(count)) transaction.append(name(2 * count + at), "0123456789");
    try {
      assert.equal(transaction.exec().length, count);
    } catch (error) {
      assert.match(error.message, /^EXECABORT.*OOM/);
    }
  }
  assert.equal(db.dbsize(), 10_000);
});
