// Opening a store whose collections exceed the memory limit, which `maxstorage` moves into parts while it loads.
import assert from "node:assert/strict";
import { Chance } from "../../js/oracle/generate.mjs";
import { runsAllCases, sampledTest } from "../../memory/support/selection.mjs";
import { MB, Place, range, text } from "./place.mjs";
import { addJobs, checkJobs, checkNoLeak, copiesOf, idOf, job, JOB_BYTES, sweep, TYPES } from "./queues.mjs";

const test = sampledTest(
  /in a snapshot opens/,
  /(stream|zset) in a snapshot and a log/,
  /(list|zset) in a log/,
  /zset (opens with less memory although|in parts|is folded)/,
  /parts of a list/,
  /hash in a log/,
  /set in a snapshot that/,
  /hash tag/,
  /above maxmemory/,
);

/** More than the 4 MB with which the stores are opened. */
const JOBS = 5000;
const WRITES = 600;

const ONLY_LOG = { "auto-aof-rewrite-percentage": 0 };
const WITHOUT_PARTS = { maxstorage: 0 };

/** Writes that depend on the elements. Some name members or entries that do not exist. */
const WRITERS = {
  list: (pick, step) => [
    ["LPOP", "jobs", 3],
    ["RPUSH", "jobs", job(JOBS + step)],
    ["LSET", "jobs", pick(), step],
    ["LMOVE", "jobs", "jobs", "RIGHT", "LEFT"],
    step % 10 === 0 ? ["LINSERT", "jobs", "AFTER", job(pick()), step] : ["RPOP", "jobs"],
    step % 10 === 0 ? ["LREM", "jobs", 1, job(pick())] : ["LTRIM", "jobs", 1, -2],
  ],
  stream: (pick, step) => [
    ["XADD", "jobs", "MAXLEN", "~", JOBS, idOf(JOBS + step), "job", job(step)],
    ["XDEL", "jobs", idOf(pick()), `${pick() + 1}-2`],
    ["XREADGROUP", "GROUP", "workers", "first", "COUNT", 5, "STREAMS", "jobs", ">"],
    ["XCLAIM", "jobs", "workers", "second", 0, idOf(pick()), "FORCE"],
    ["XACK", "jobs", "workers", idOf(step)],
  ],
  zset: (pick, step) => [
    ["ZINCRBY", "jobs", pick(), job(pick())],
    ["ZADD", "jobs", "GT", pick(), job(pick()), pick(), job(JOBS + step)],
    ["ZREM", "jobs", job(pick())],
    ["ZPOPMIN", "jobs", 2],
    ["ZREMRANGEBYRANK", "jobs", 2000, 2001],
  ],
};

function writeAtRandom(db, type, seed, copiesAt = -1) {
  const chance = new Chance(seed);
  if (type === "stream") db.call("XGROUP", "CREATE", "jobs", "workers", 0);
  for (const step of range(WRITES)) {
    const writes = WRITERS[type](() => chance.below(JOBS - 1000), step);
    db.call(...writes[chance.below(writes.length)]);
    if (step === copiesAt) db.call("COPY", "jobs", "copy");
  }
}

function contents(db) {
  const pending = db.call("TYPE", "jobs") === "stream" && db.call("XPENDING", "jobs", "workers");
  return [db.call("DEBUG", "DIGEST"), pending];
}

/** A store that opens with 4 MB, and the database that writes it with 64 MB. */
function roomy(config, options) {
  const place = new Place({ memoryLimit: 4 * MB, seed: [1, 1], ...options });
  return { place, db: place.wake({ memoryLimit: 64 * MB, config: { ...ONLY_LOG, ...config } }) };
}

/** A closed store with all jobs in its snapshot. */
function saved(type) {
  const { place, db } = roomy(WITHOUT_PARTS);
  addJobs(db, type, "jobs", JOBS);
  db.call("SAVE");
  place.sleep();
  return place;
}

/** Opens a store twice, without any background work in between. */
function checkOpens(place, expected) {
  assert.deepEqual(place.wake().recovered.lost, []);
  assert.deepEqual(contents(place.db), expected);
  assert.equal(place.counted(() => place.wake()).put, 0);
  assert.deepEqual(contents(place.db), expected);
}

for (const type of TYPES) {
  const bytes = copiesOf(type) * JOBS * JOB_BYTES;
  const seeds = range(runsAllCases ? 10 : 1).map((index) => index + 1);

  test(`a ${type} in a snapshot opens with less memory than it takes, and writes each part about once`, () => {
    const place = saved(type);
    const { put, get } = place.counted(() => place.wake());
    const leaves = bytes / (15 << 10);
    // The members of a sorted set arrive in no order of their hashes, so some leaves are rewritten.
    assert.ok(put < (type === "zset" ? 3 : 1.1) * leaves, `${put} writes for ${leaves} leaves`);
    assert.ok(get < (type === "zset" ? 3 : 0.1) * leaves, `${get} reads for ${leaves} leaves`);
    addJobs(place.db, type, "jobs", 100, JOBS);
    checkJobs(place.wake(), type, "jobs", range(JOBS + 100));
    checkNoLeak(place);
  });

  for (const isSaved of [true, false]) {
    test(`a ${type} in ${isSaved ? "a snapshot and a log" : "a log"} opens with every write`, () => {
      for (const seed of seeds) {
        const { place, db } = roomy(WITHOUT_PARTS, { loadOnDemand: seed % 2 === 1 });
        // A command that adds a hundred jobs to a sorted set in parts needs most of 4 MB.
        for (const batch of range(JOBS / 20)) addJobs(db, type, "jobs", 20, 20 * batch);
        if (isSaved) db.call("SAVE");
        writeAtRandom(db, type, seed, isSaved ? WRITES / 2 : -1);
        const expected = contents(db);
        checkOpens(place, expected);
        assert.ok(place.size < 3 * bytes, `the store has ${place.size} bytes`);
        sweep(place);
        assert.deepEqual(contents(place.wake()), expected);
      }
    });
  }

  test(`a ${type} opens with less memory although the log has converted it to other parts`, () => {
    for (const seed of seeds) {
      const place = saved(type);
      const db = place.wake({ memoryLimit: 64 * MB, config: ONLY_LOG });
      writeAtRandom(db, type, seed);
      assert.ok(place.info("stored_parts_writes") > 0);
      checkOpens(place, contents(db));
      checkNoLeak(place);
    }
  });

  test(`a ${type} in parts keeps its logged writes while another key is folded`, () => {
    const { place, db } = roomy();
    addJobs(db, type, "jobs", JOBS);
    place.pass();
    db.call("SAVE");
    // Small keys fill the memory first, so that the rest of the log is replayed while data is staged.
    for (const index of range(8000)) db.call("SET", `session:${index}`, text(index, 400));
    for (const index of range(10)) db.call("RPUSH", "other", ...range(20).map((at) => job(20 * index + at)));
    writeAtRandom(db, type, 1);
    checkOpens(place, contents(db));
    checkNoLeak(place);
  });

  test(`a crash while a ${type} is folded loses nothing and leaks nothing`, () => {
    const place = saved(type);
    const crashes = [];
    const intervals = { write: runsAllCases ? 2 : 100, put: runsAllCases ? 40 : 100_000 };
    place.onCall = (call) =>
      (place.calls[call] - 1) % intervals[call] === (call === "put" ? 30 : 0) && crashes.push(place.copy());
    place.counted(() => place.wake());
    assert.ok(crashes.length >= 2);
    for (const crashed of crashes) {
      checkJobs(crashed.wake(), type, "jobs", range(JOBS));
      checkNoLeak(crashed);
      crashed.sleep();
    }
  });

  test(`if the store has no space for the parts of a ${type}, the open says so and changes nothing`, () => {
    const place = saved(type);
    const full = place.copy();
    full.onCall = (call) => assert.ok(call !== "put" || full.calls.put < 20, "disk full");
    assert.throws(() => full.wake(), /of memory\. Set memoryLimit.*storage is full or failing/);
    assert.deepEqual([full.objects, full.rows], [place.objects, place.rows]);
  });
}

for (const [type, add] of [
  ["hash", (db, index) => db.call("HSET", "whole", index, job(index))],
  ["set", (db, index) => db.call("SADD", "whole", job(index))],
]) {
  for (const isSaved of [true, false]) {
    test(`a ${type} in a ${isSaved ? "snapshot" : "log"} that exceeds the memory is named, and nothing changes`, () => {
      const { place, db } = roomy(WITHOUT_PARTS);
      addJobs(db, "list", "jobs", 1000);
      for (const index of range(JOBS)) add(db, index);
      if (isSaved) db.call("SAVE");
      const expected = contents(db);
      place.sleep();
      const before = place.copy();
      let megabytes;
      assert.throws(
        () => place.wake(),
        ({ message }) => {
          [, megabytes] = /'whole' must fit in memory as a whole\. Set memoryLimit to (\d+) MB/.exec(message) ?? [];
          assert.ok(megabytes, message);
          return true;
        },
      );
      assert.deepEqual([place.objects, place.rows], [before.objects, before.rows]);
      assert.deepEqual(contents(place.wake({ memoryLimit: megabytes * MB })), expected);
    });
  }
}

test("a hash above maxmemory is not stored and loaded again for each piece of the log", () => {
  const { place, db } = roomy(
    { ...WITHOUT_PARTS, maxmemory: 0 },
    { memoryLimit: 8 * MB, config: { maxmemory: 3 * MB } },
  );
  for (const index of range(3000)) db.call("HSET", "whole", index, job(index));
  addJobs(db, "list", "jobs", JOBS);
  db.call("SAVE");
  for (const index of range(1000)) db.call("HSET", "whole", index, job(index + 1));
  const expected = db.call("DEBUG", "DIGEST");
  const written = new Map();
  place.onCall = (call) => call === "delete" && place.rows.forEach((parts, id) => written.set(id, parts));
  place.wake();
  const bytes = [...new Map([...written, ...place.rows]).values()].flat().reduce((sum, part) => sum + part.length, 0);
  assert.ok(bytes < 1.5 * (3000 + JOBS) * JOB_BYTES, `${bytes} bytes were stored`);
  assert.equal(place.db.call("DEBUG", "DIGEST"), expected);
});

test("keys with one hash tag move into pages in a few large batches", () => {
  const keys = 40_000;
  const name = (index) => `{tenant}:${index}`;
  const { place, db } = roomy(WITHOUT_PARTS, { memoryLimit: 8 * MB });
  for (const index of range(keys)) db.call("SET", name(index), text(index, 200));
  db.call("SAVE");
  const expected = contents(db);
  // Each merge visits all resident keys, and replaces the directory of the pages, which soon exceeds the size of a page.
  const directories = new Set();
  place.onCall = (call) => {
    if (call !== "delete") return;
    for (const [id, parts] of place.rows) if (parts[0].length > 25 << 10) directories.add(id);
  };
  place.wake();
  place.onCall = undefined;
  assert.ok(directories.size > 0 && directories.size < keys / 2000, `${directories.size} merges`);
  checkOpens(place, expected);
});
