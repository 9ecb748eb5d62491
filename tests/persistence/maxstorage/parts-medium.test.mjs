// Collections of about 10 to 256 KB, which stay whole in memory and are folded when they have to leave it.
// The `collections` benchmark covers all sizes, and CPU time.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Histories } from "./in-turn.mjs";
import { Place, range } from "./place.mjs";
import { addJobs, checkJobs, checkNoLeak, job, QUEUES, TYPES } from "./queues.mjs";

const LEAF_BYTES = 16 << 10;

/** A list or a stream is appended to without a read. A sorted set looks for the member in one leaf, and merges its edits. */
const MAX_BYTES_READ = { list: 1024, stream: 1024, zset: 2 * LEAF_BYTES };

const partWrites = (place) => place.info("stored_parts_writes");

for (const type of TYPES) {
  for (const kilobytes of [20, 40, 200]) {
    test(`a write to ${type}s of ${kilobytes} KB in turn, which exceed the memory, takes at most two rows`, (t) => {
      const count = 6400 / kilobytes;
      const histories = new Histories(t, { type, count });
      histories.fill(5 * kilobytes);
      histories.writeInTurn(2 * count);
      const { rows, bytesRead } = histories.writeInTurn(600);
      assert.ok(rows <= 2, `${rows} rows`);
      assert.ok(bytesRead <= MAX_BYTES_READ[type], `${bytesRead} bytes read`);
      assert.ok(histories.isIntact(0) && histories.isIntact(count - 1));
    });
  }

  test(`a medium ${type} stays whole while it is in memory, and survives a crash after it is folded`, () => {
    const place = new Place();
    addJobs(place.wake(), type, "jobs", 200);
    place.pass(60_000);
    assert.equal(partWrites(place), 0);
    place.db.call("DEBUG", "UNLOAD-VALUES");
    assert.ok(partWrites(place) > 0);
    addJobs(place.db, type, "jobs", 1, 200);
    assert.deepEqual(QUEUES[type].consume(place.db, "jobs"), range(100).map(job));
    checkJobs(place.wake(), type, "jobs", range(201).slice(100));
    checkNoLeak(place);
  });
}

test("a medium sorted set of very short members stays folded, although its parts are small", () => {
  const place = new Place();
  const db = place.wake();
  db.call("ZADD", "board", ...range(1500).flatMap((index) => [index % 10, index]));
  db.call("DEBUG", "UNLOAD-VALUES");
  const folded = partWrites(place);
  assert.ok(folded > 0);
  for (const index of range(10)) {
    db.call("ZINCRBY", "board", 1, index);
    db.call("DEBUG", "UNLOAD-VALUES");
  }
  assert.equal(partWrites(place), folded);
});

test("a capped list that has been folded does not fold and unfold its first node for each write", () => {
  const place = new Place();
  addJobs(place.wake(), "list", "jobs", 100);
  for (const index of range(30)) {
    place.db.call("DEBUG", "UNLOAD-VALUES");
    addJobs(place.db, "list", "jobs", 1, 100 + index);
    QUEUES.list.keepLast(place.db, "jobs", 100);
  }
  // A leaf has at least one node, which holds eight jobs.
  assert.ok(partWrites(place) <= 130 / 8, `${partWrites(place)} parts written`);
  assert.ok(place.info("stored_parts_reads") <= Math.ceil(30 / 8));
  checkJobs(place.wake(), "list", "jobs", range(130).slice(30));
});
