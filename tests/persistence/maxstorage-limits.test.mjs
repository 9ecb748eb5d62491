// `maxstorage` with limits that change between restarts, and its choice of the keys to evict.
import assert from "node:assert/strict";
import { test } from "node:test";
import { MB, Place, range, text } from "./maxstorage/place.mjs";

const KEYS = 500;

/** 10 MB of strings and hashes, which were each changed twice, in a store that was written with much more memory. */
function oversized(options, config) {
  const place = new Place(options);
  const db = place.wake({ memoryLimit: 64 * MB, config: { maxstorage: 0, ...config } });
  for (const round of range(3))
    for (const at of range(KEYS)) {
      if (at % 2) db.call("APPEND", `key:${at}`, text(at + round, 7000));
      else db.call("HSET", `key:${at}`, round, text(at + round, 7000));
    }
  // With maxstorage, the log now refers to the IDs of values that are gone.
  for (const at of range(50)) db.set("gone", text(at));
  db.del("gone");
  place.pass();
  place.sleep();
  return place;
}

function assertWhole(place) {
  assert.equal(place.db.dbsize(), KEYS);
  for (const at of range(KEYS)) {
    const value = at % 2 ? place.db.get(`key:${at}`) : place.db.call("HMGET", `key:${at}`, 0, 1, 2).join("");
    assert.ok(
      value ===
        range(3)
          .map((round) => text(at + round, 7000))
          .join(""),
      `key ${at}`,
    );
  }
  place.pass();
  assert.equal(place.size, place.info("stored_values_bytes") + place.info("stored_values_orphaned_bytes"));
}

const ONLY_LOG = { "auto-aof-rewrite-percentage": 0 };

for (const loadOnDemand of [true, false]) {
  for (const [name, config] of Object.entries({
    "a snapshot": {},
    "a log": ONLY_LOG,
    "a log with deleted values": { ...ONLY_LOG, maxstorage: "1gb" },
  })) {
    test(`${name} that exceeds memory opens whole, with loadOnDemand ${loadOnDemand}`, () => {
      const place = oversized({ loadOnDemand, config: { "maxmemory-policy": "allkeys-lru" } }, config);
      assert.deepEqual(place.wake().recovered.lost, []);
      assertWhole(place);
      assert.equal(place.counted(() => place.wake()).put, 0);
      assertWhole(place);
    });
  }
}

test("a crash during such an open loses nothing and leaks nothing", () => {
  const place = oversized();
  const crashes = [];
  place.calls = {};
  place.onCall = (name) => place.calls[name] % (name === "write" ? 7 : 200) === 1 && crashes.push(place.copy());
  place.wake();
  assert.ok(crashes.length > 3);
  for (const crashed of crashes) {
    crashed.wake();
    assertWhole(crashed);
  }
});

test("if the store takes only some of the values, the open fails and changes nothing", () => {
  const place = oversized();
  const before = place.copy();
  place.onCall = (name) => assert.ok(name !== "put" || place.rows.size < 20, "disk full");
  assert.throws(() => place.wake(), /does not fit/);
  assert.deepEqual([place.objects, place.rows], [before.objects, before.rows]);
});

test("a volatile policy refuses writes instead of evicting keys that free no storage", () => {
  const place = new Place({ config: { maxstorage: "1mb", "maxmemory-policy": "volatile-lru" } });
  const db = place.wake();
  for (const at of range(1000)) db.set(`session:${at}`, at, { ex: 100 });
  assert.throws(() => range(100).forEach((at) => db.set(`page:${at}`, text(at))), /OOM.*maxstorage/);
  assert.equal(place.info("evicted_keys"), 0);
  db.expire("page:7", 100);
  db.set("small", 1);
  assert.deepEqual([place.info("evicted_keys"), db.exists("page:7")], [1, 0]);
});

test("maxstorage evicts the least recently used values", () => {
  const place = new Place({ config: { maxstorage: "4mb", "maxmemory-policy": "allkeys-lru" } });
  const db = place.wake();
  for (const at of range(5000)) db.set(`session:${at}`, at);
  for (const at of range(800)) {
    place.now += 1000;
    db.set(`page:${at}`, text(at));
    assert.ok(db.get(`page:${at % 20}`), `after ${at} pages`);
  }
  assert.equal(db.keys("session:*").length, 5000);
});

test("a read does not load every chunk in search of a key to evict", () => {
  const place = new Place({ config: { maxstorage: "1mb", "maxmemory-policy": "volatile-lru" } });
  const db = place.wake();
  for (const at of range(5000)) db.set(`session:${at}`, text(at, 500), { ex: 100 });
  assert.throws(() => range(100).forEach((at) => db.set(`page:${at}`, text(at))), /OOM.*maxstorage/);
  db.call("SAVE");
  place.wake();
  const read = new Set();
  const get = place.objects.get.bind(place.objects);
  place.objects.get = (name) => (read.add(name), get(name));
  assert.equal(place.db.get("session:1"), text(1, 500));
  assert.ok(read.size > 0 && read.size <= 2, [...read].join());
});

/** The padding compresses well, so even a hash that fills the memory leaves room for the copy that stores it. */
const playerOf = (at) => `player:${at}`.padEnd(72, "p");

/** Grows a hash until it is refused, and returns its size. */
function growUntilRefused(place, key) {
  const field = (at) => [playerOf(at), at];
  let size = 0;
  for (let step = 1000; step >= 10; place.pass(5)) {
    try {
      size += place.db.call("HSET", key, ...range(step).flatMap((at) => field(size + at)));
    } catch (error) {
      assert.match(error.message, /^OOM/);
      step /= 10;
    }
  }
  return size;
}

for (const [megabytes, jobs, boards] of [
  [4, 0, 1],
  [6, 6000, 2],
  [8, 3000, 3],
  [8, 13_000, 2],
  [16, 16_000, 1],
]) {
  test(`${boards} full hashes and ${jobs} jobs leave room for new keys and their pages in ${megabytes} MB`, () => {
    const config = { maxmemory: (megabytes * MB) / 2 };
    const place = new Place({ memoryLimit: megabytes * MB, seed: [1, 1], config });
    place.wake();
    for (const _ of range(jobs / 500)) place.db.rpush("jobs", ...Array(500).fill(text(1, 200)));
    const sizes = range(boards).map((at) => growUntilRefused(place, `board:${at}`));
    for (const round of range(2)) {
      assert.deepEqual([place.db.hget("board:0", "nobody"), place.db.llen("jobs")], [null, jobs]);
      for (const at of range(5000)) {
        place.db.call("SET", `session:${round}:${at}`, text(at, 300), "EX", 3600);
        if (at % 500 === 0) place.pass(20);
      }
      place.wake();
    }
    for (const [at, size] of sizes.entries()) assert.equal(place.db.hlen(`board:${at}`), size);
    for (const at of range(5000)) assert.equal(place.db.get(`session:0:${at}`), text(at, 300));
  });
}

const IMMOVABLE_KEYS = {
  "keys with one hash tag": (db, at) => db.set(`{tag}${at}`, text(at, 300)),
  "hashes with field TTLs": (db, at) => db.call("HSETEX", `hash:${at}`, "EX", 9999, "FIELDS", 1, "f", text(at, 12_000)),
};

/** Writes keys until one is refused, and returns their number. */
function fillUntilRefused(place, write) {
  for (let count = 0; ; count++) {
    try {
      write(place.db, count);
    } catch (error) {
      assert.match(error.message, /^OOM/);
      return count;
    }
    if (count % 500 === 0) place.pass(20);
  }
}

for (const [megabytes, kind] of [
  [4, "keys with one hash tag"],
  [4, "hashes with field TTLs"],
  [16, "hashes with field TTLs"],
]) {
  test(`${kind} leave room to load a large hash that has moved out of ${megabytes} MB`, () => {
    const config = { maxmemory: (megabytes * MB) / 2 };
    const place = new Place({ memoryLimit: megabytes * MB, seed: [1, 1], config });
    place.wake();
    let size = growUntilRefused(place, "board");
    // A value above a third of the memory may be unable to move out.
    while (place.db.call("MEMORY", "USAGE", "board", "SAMPLES", 0) > (megabytes * MB) / 3)
      size -= place.db.hdel("board", ...range(500).map((at) => playerOf(size - 1 - at)));
    for (const at of range(4000)) {
      place.db.call("SET", `session:${at}`, text(at, 300), "EX", 3600);
      if (at % 500 === 0) place.pass(20);
    }
    place.wake();
    fillUntilRefused(place, IMMOVABLE_KEYS[kind]);
    assert.ok(place.info("stored_values_bytes") > 0, "the hash has moved out");
    assert.equal(place.db.hget("board", playerOf(0)), "0");
    assert.equal(place.wake().hlen("board"), size);
  });
}

for (const [where, putAway] of Object.entries({
  "in the log": () => {},
  "in a snapshot": (db) => db.call("SAVE"),
  "due to move into a page": (db) => db.call("DEBUG", "UNLOAD-KEYS"),
})) {
  test(`after a wake-up, writes leave room for a stored value whose key is ${where}, until it is deleted`, () => {
    const place = new Place({ seed: [1, 1] });
    place.wake();
    for (const at of range(4000)) place.db.set(`session:${at}`, text(at, 300));
    place.db.call("SAVE");
    place.db.set("report", text(1, MB));
    putAway(place.db);
    place.wake();
    const write = (db, at) => db.call("HSETEX", `{a}${at}`, "EX", 9999, "FIELDS", 1, "f", text(at, 12_000));
    const count = fillUntilRefused(place, write);
    assert.ok(place.db.get("report") === text(1, MB));
    place.db.del("report");
    place.wake();
    assert.ok(fillUntilRefused(place, (db, at) => write(db, count + at)) > 100);
  });
}
