// Lists, streams and sorted sets of numbered jobs, at the real size of parts. One description covers all three types.
import assert from "node:assert/strict";
import { openSync } from "../../../dist/platform/node.js";
import { DEBUG, MB, Place, range, text } from "./place.mjs";

export const JOB_BYTES = 1000;

/** Three times the memory of a Place. */
export const LARGE = 24_000;

/** Just enough for index pages, and little enough to fit in a larger memory. */
export const MEDIUM = 6000;

const BATCH = 100;

export const job = (index) => text(index, JOB_BYTES);
export const idOf = (index) => `${index + 1}-1`;

export const QUEUES = {
  list: {
    add: (db, key, indexes) => db.call("RPUSH", key, ...indexes.map(job)),
    length: (db, key) => db.call("LLEN", key),
    /** The jobs from a position on. `previous` is the index of the job before that. */
    read: (db, key, position) => db.call("LRANGE", key, position, position + BATCH - 1),
    keepLast: (db, key, count) => db.call("LTRIM", key, -count, -1),
    /** Removes and returns the oldest jobs. */
    consume: (db, key) => db.call("LPOP", key, BATCH) ?? [],
  },
  stream: {
    add(db, key, indexes) {
      for (const index of indexes) db.call("XADD", key, idOf(index), "job", job(index));
    },
    length: (db, key) => db.call("XLEN", key),
    read(db, key, _, previous) {
      const entries = db.call("XRANGE", key, `(${idOf(previous)}`, "+", "COUNT", BATCH);
      return entries.map(([, [, value]]) => value);
    },
    keepLast: (db, key, count) => db.call("XTRIM", key, "MAXLEN", count),
    consume(db, key) {
      const entries = db.call("XRANGE", key, "-", "+", "COUNT", BATCH);
      if (entries.length > 0) db.call("XDEL", key, ...entries.map(([id]) => id));
      return entries.map(([, [, value]]) => value);
    },
  },
  zset: {
    add: (db, key, indexes) => db.call("ZADD", key, ...indexes.flatMap((index) => [index, job(index)])),
    length: (db, key) => db.call("ZCARD", key),
    read: (db, key, position) => db.call("ZRANGE", key, position, position + BATCH - 1),
    /** One command can remove only as many members as fit in memory. */
    keepLast(db, key, count) {
      for (let excess = db.call("ZCARD", key) - count; excess > 0; excess -= BATCH)
        db.call("ZREMRANGEBYRANK", key, 0, Math.min(excess, BATCH) - 1);
    },
    consume: (db, key) => db.call("ZPOPMIN", key, BATCH).map(([member]) => member),
    copies: 2,
  },
};

/** How often a type stores each job. A sorted set has it in both of its trees. */
export const copiesOf = (type) => QUEUES[type].copies ?? 1;

export const TYPES = Object.keys(QUEUES);

/** Adds `count` jobs to a key, from index `first` on. */
export function addJobs(db, type, key, count, first = 0) {
  const indexes = range(count).map((at) => first + at);
  for (let at = 0; at < count; at += BATCH) QUEUES[type].add(db, key, indexes.slice(at, at + BATCH));
}

/** The members of a sorted set with their scores, which ZSCAN takes from the tree by member. */
export function* scanned(db, key) {
  let cursor = "0";
  do {
    const [next, page] = db.call("ZSCAN", key, cursor, "COUNT", BATCH);
    for (let at = 0; at < page.length; at += 2) yield [page[at], Number(page[at + 1])];
    cursor = next;
  } while (cursor !== "0");
}

function checkScores(db, key, indexes) {
  const scores = [];
  for (const [member, score] of scanned(db, key)) {
    assert.ok(member === job(score), `${key} has another member with the score ${score}`);
    scores.push(score);
  }
  assert.ok(String(scores.sort((a, b) => a - b)) === String(indexes), `a scan of ${key} has other members`);
}

/** Checks that a key has exactly the jobs with these indexes. */
export function checkJobs(db, type, key, indexes) {
  assert.equal(QUEUES[type].length(db, key), indexes.length);
  for (let at = 0; at < indexes.length; at += BATCH) {
    const jobs = QUEUES[type].read(db, key, at, indexes[at - 1] ?? -1);
    const expected = indexes.slice(at, at + BATCH).map(job);
    assert.ok(jobs.join() === expected.join(), `${key} differs after position ${at}`);
  }
  if (type === "zset") checkScores(db, key, indexes);
}

const originals = new Map();

/** A new copy of a store whose key `jobs` has this many jobs. It has yet to be woken. */
export function placeWith(type, count) {
  const name = `${type} ${count}`;
  if (!originals.has(name)) {
    const place = new Place();
    addJobs(place.wake(), type, "jobs", count);
    place.pass();
    place.sleep();
    originals.set(name, place);
  }
  return originals.get(name).copy();
}

/** An engine without limits or storage, on the clock of `place`. */
export function modelOf(t, place) {
  const model = openSync({
    config: DEBUG,
    now: () => place.now,
    prepared: (instance) => (instance.onSchedule = () => {}),
  });
  t.after(() => model.instance.close());
  return model;
}

/** Runs a sweep to its end. */
export function sweep(place) {
  place.pass();
  place.db.call("BGREWRITEAOF");
  place.pass(30_000);
}

/** Checks that a sweep leaves only the values in use. No keys may share parts, because those count twice. */
export function checkNoLeak(place) {
  sweep(place);
  const live = place.info("stored_values_bytes") + place.info("stored_keys_page_bytes");
  // A stored root rounds its size up.
  assert.ok(place.size <= live && live <= place.size * (1 + 1 / 1024), `${place.size} bytes for ${live} live ones`);
  assert.equal(place.info("stored_values_orphaned_bytes"), 0);
}

/** Checks that the store takes little more than this many jobs. */
export function checkSpace(place, count) {
  const allowed = 1.1 * count * JOB_BYTES + (count > 0 ? MB / 4 : 0);
  assert.ok(place.size <= allowed, `${place.size} bytes are stored for ${count} jobs`);
}
