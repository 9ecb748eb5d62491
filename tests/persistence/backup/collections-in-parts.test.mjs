// Exports and imports of lists, streams and sorted sets that `maxstorage` keeps in parts.
import assert from "node:assert/strict";
import { test } from "node:test";
import { openSync } from "../../../dist/platform/node.js";
import { exportRdb, importRdbSync } from "../../../dist/rdb.js";
import { MB, Place, range, text } from "../maxstorage/place.mjs";
import { checkNoLeak } from "../maxstorage/queues.mjs";
import { digestOf, fillQueues, hugeElementCommands, KEYS, rdbOf } from "./queues.mjs";

const UNREADABLE = (key) => new RegExp(`cannot read the stored value of key '${key}': the disk has failed`);

/** Where the roots of the collections are. */
const STATES = {
  resident: () => {},
  stored: (db) => db.call("DEBUG", "UNLOAD-VALUES"),
  paged: (db) => db.call("DEBUG", "UNLOAD-KEYS"),
};

function wake(t, options) {
  const place = new Place(options);
  t.after(() => place.sleep());
  place.wake();
  return place;
}

function inMemory(t, file) {
  const db = openSync();
  t.after(() => db.close());
  if (file) importRdbSync(db, file);
  return db;
}

/** A database whose collections have many levels of tiny parts, with tombstones. */
function withParts(t, state) {
  const place = wake(t, { config: { "list-max-listpack-size": 4, "stream-node-max-entries": 4 } });
  place.db.call("DEBUG", "PART-SIZE", 1000);
  fillQueues(place.db, 3000, 200);
  place.pass();
  // Reading them here would leave the parts in the cache.
  const digest = digestOf(place.copy().wake());
  assert.ok(place.info("stored_parts_writes") > 1000);
  STATES[state](place.db);
  return { place, db: place.db, digest };
}

/** Replaces the collections, and lets a sweep delete their parts if it may. */
function overwrite(place) {
  place.db.call("LTRIM", "list", -1, -1);
  place.db.call("XTRIM", "stream", "MAXLEN", 1);
  place.db.call("ZREMRANGEBYRANK", "zset", 0, -2);
  place.pass(10_000);
}

const dumpPart = (db, key, cursor) => db.binary().call("DUMPPART", key, cursor);

function failReads(place) {
  place.onCall = (name) => assert.ok(name !== "get", "the disk has failed");
}

test("exports make room for huge elements in a full memory", (t) => {
  const [{ db }, model] = [wake(t), inMemory(t)];
  for (const command of hugeElementCommands()) [db, model].forEach((one) => one.call(...command));
  const fillCache = () => range(300).forEach((at) => db.strlen(`key:${at}`));
  for (const key of KEYS) {
    fillCache();
    let [cursor, length] = [0, 0];
    do {
      const [next, bytes] = dumpPart(db, key, cursor);
      [cursor, length] = [Buffer.from(next).toString(), length + bytes.length];
    } while (cursor !== "0");
    assert.equal(length, model.binary().call("DUMP", key).length - 10);
  }
  fillCache();
  const copy = inMemory(t, rdbOf(db));
  assert.deepEqual(copy.lrange("list", 0, -1), model.lrange("list", 0, -1));
  assert.deepEqual(copy.xrange("stream", "-", "+"), model.xrange("stream", "-", "+"));
  assert.deepEqual(copy.zrange("zset", 0, -1), model.zrange("zset", 0, -1));
});

test("an export reads a huge element wherever the holes in memory are", (t) => {
  const commands = hugeElementCommands();
  for (const step of [-2, -1, 1, 2]) {
    const { db } = wake(t, { memoryLimit: 8 * MB + step * (64 << 10) });
    for (const command of commands) db.call(...command);
    for (const key of ["list", "stream"]) {
      range(300).forEach((at) => db.strlen(`key:${at}`));
      const [cursor] = dumpPart(db, key, 0);
      assert.ok(dumpPart(db, key, cursor)[1].length > 0);
    }
  }
});

for (const state of Object.keys(STATES)) {
  test(`an export has the elements of collections with ${state} roots`, (t) => {
    const { db, digest } = withParts(t, state);
    assert.equal(digestOf(inMemory(t, rdbOf(db))), digest);
    for (const key of KEYS) assert.ok(db.call("DUMPUPTO", key, 100_000) > 500_000, "the size includes the parts");
  });

  for (const key of KEYS) {
    test(`a ${key} with a ${state} root is exported as it was, although it is written and swept meanwhile`, (t) => {
      const { place, db } = withParts(t, state);
      db.call("DEL", ...KEYS.filter((other) => other !== key));
      const digest = digestOf(db);
      STATES[state](db);
      const pieces = exportRdb(db);
      const first = pieces.next().value;
      const size = place.size;
      overwrite(place);
      assert.ok(place.size >= size / 3);
      assert.equal(digestOf(inMemory(t, [first, ...pieces])), digest);
      place.pass(10_000);
      assert.ok(place.size < size / 20, "the end of the export allows a sweep");
    });
  }
}

for (const state of ["resident", "stored"]) {
  test(`an unreadable part of a ${state} root fails an export with the key's name`, (t) => {
    const { place, db, digest } = withParts(t, state);
    const pieces = exportRdb(db);
    pieces.next();
    failReads(place);
    assert.throws(() => [...pieces], UNREADABLE("(?:list|stream|zset)"));
    for (const key of KEYS) {
      const readAll = () => {
        for (let cursor = "0"; (cursor = String(Buffer.from(dumpPart(db, key, cursor)[0]))) !== "0";);
      };
      assert.throws(readAll, (error) => error.code === "IOERR" && UNREADABLE(key).test(error.message));
    }
    place.onCall = undefined;
    assert.equal(digestOf(inMemory(t, rdbOf(db))), digest);
  });
}

test("a read that fails once loses no bytes of an export", (t) => {
  const { place, db, digest } = withParts(t, "resident");
  let reads = 0;
  place.onCall = (name) => assert.ok(name !== "get" || ++reads !== 20);
  const file = rdbOf(db);
  assert.ok(reads > 20);
  assert.equal(digestOf(inMemory(t, file)), digest);
});

test("an abandoned reading holds sweeps off only until it times out", (t) => {
  const place = wake(t);
  fillQueues(place.db, 3000, 1000);
  const cursor = String(Buffer.from(dumpPart(place.db, "list", 0)[0]));
  const size = place.size;
  overwrite(place);
  assert.ok(place.size >= size);
  place.pass(60_000);
  assert.ok(place.size < size / 20);
  assert.throws(() => dumpPart(place.db, "list", cursor), /NOCURSOR/);
});

test("an export reads each long element once", (t) => {
  const place = wake(t, { memoryLimit: 16 * MB });
  const expected = inMemory(t);
  for (const db of [place.db, expected]) {
    for (const at of range(12)) {
      db.call("RPUSH", "list", text(at, MB));
      db.call("XADD", "stream", `${at + 1}-0`, "job", text(at, MB));
    }
    db.call("XGROUP", "CREATE", "stream", "workers", "0");
  }
  place.pass();
  const reads = place.info("stored_parts_reads");
  const file = rdbOf(place.db);
  assert.ok(place.info("stored_parts_reads") - reads <= 2 * 24);
  assert.equal(digestOf(inMemory(t, file)), digestOf(expected));
});

const source = openSync();
fillQueues(source, 12_000, 1000);
const LARGE = { file: rdbOf(source), digest: digestOf(source) };
await source.close();

test("collections that exceed memory are imported, survive a sweep and a restart, and are exported", (t) => {
  const place = wake(t);
  importRdbSync(place.db, LARGE.file);
  assert.equal(digestOf(place.copy().wake()), LARGE.digest);
  place.pass(10_000);
  assert.equal(place.info("stored_values_bytes"), place.size);
  assert.equal(digestOf(inMemory(t, rdbOf(place.wake()))), LARGE.digest);
});

test("a short file whose list exceeds memory is durable when its import returns", (t) => {
  const db = inMemory(t);
  for (const at of range(12_000)) db.call("RPUSH", "list", String(at).padEnd(1000));
  const file = rdbOf(db);
  assert.ok(file.length < MB / 2);
  const place = wake(t);
  importRdbSync(place.db, file);
  assert.equal(digestOf(place.wake()), digestOf(db));
});

test("DUMP and RESTORE copy collections in parts that fit in memory", (t) => {
  const { db, digest } = withParts(t, "stored");
  const target = wake(t);
  for (const key of KEYS) target.db.call("RESTORE", key, 0, db.binary().call("DUMP", key));
  assert.equal(digestOf(target.wake()), digest);
});

test("a sorted set whose huge members come last in a file is imported, and leaves no unused parts", (t) => {
  const db = inMemory(t);
  for (const at of range(5000)) db.call("ZADD", "zset", at, text(at, 50));
  // A file has the highest scores first.
  for (const at of range(2)) db.call("ZADD", "zset", -1 - at, text(at, 1_200_000));
  const place = wake(t);
  importRdbSync(place.db, rdbOf(db));
  checkNoLeak(place);
  const members = (side) => range(5002).map((at) => side.call("ZRANGE", "zset", at, at, "WITHSCORES").join());
  assert.ok(String(members(place.wake())) === String(members(db)));
});

test("a snapshot in the middle of a value does not let a sweep delete its first parts", (t) => {
  const place = wake(t);
  fillQueues(place.db, 1000, 1000);
  place.db.call("FLUSHALL");
  function* slowly() {
    for (let at = 0; at < LARGE.file.length; at += MB) {
      yield LARGE.file.subarray(at, at + MB);
      place.pass(1000);
    }
  }
  importRdbSync(place.db, slowly());
  place.pass(10_000);
  assert.equal(digestOf(place.wake()), LARGE.digest);
});

/** Each returns the file to import, and the error to expect. */
const FAILURES = {
  "a truncated file": () => [LARGE.file.subarray(0, 6 * MB), /unexpected end/],
  "a store that fails": (place) => {
    let puts = 0;
    place.onCall = (name) => assert.ok(name !== "put" || ++puts !== 200, "the disk has failed");
    return [LARGE.file, /cannot store a part of a collection: the disk has failed/];
  },
  "a sorted set with a repeated member, far apart": () => {
    const db = openSync({ config: { rdbcompression: "no" } });
    const [early, last] = ["early", "later"].map((name) => name + text(0, 1000));
    for (const at of range(10_000)) db.call("ZADD", "zset", at, text(at, 1000));
    db.call("ZADD", "zset", 10.5, early, 9990.5, last);
    const file = rdbOf(db);
    void db.close();
    file.write("early", file.indexOf("later0:"));
    // This checksum means that there is none.
    return [file.fill(0, file.length - 8), /duplicate|twice|repeat/i];
  },
  "a value beyond maxstorage": (place) => {
    place.db.call("CONFIG", "SET", "maxstorage", "5mb");
    return [LARGE.file, /memory/];
  },
};

for (const [name, prepare] of Object.entries(FAILURES)) {
  test(`after ${name}, the keys are unchanged and no parts remain`, (t) => {
    const place = wake(t);
    for (const key of KEYS) place.db.call("SET", key, "before");
    const [file, error] = prepare(place);
    assert.throws(() => importRdbSync(place.db, file, { replace: true }), error);
    assert.equal(place.info("stored_values_bytes"), 0);
    place.pass(10_000);
    assert.equal(place.size, 0);
    assert.deepEqual(
      place.wake().call("MGET", ...KEYS),
      KEYS.map(() => "before"),
    );
  });
}
