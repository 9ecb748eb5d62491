// The limits that docs/maxstorage-reference.md states for the pending entries of a stream.
import assert from "node:assert/strict";
import { sampledTest } from "../../memory/support/selection.mjs";
import { MB, Place } from "./place.mjs";

const test = sampledTest(/ 260000 /);

const BATCH = 2000;
const ADD = `for _ = 1, ${BATCH} do redis.call('XADD', KEYS[1], '*', 'job', 'value') end`;

/** Adds a batch of entries, and delivers it to one of four consumers. */
function deliver(db, batch, options) {
  db.call("EVAL", ADD, 1, "jobs");
  db.call("XREADGROUP", "GROUP", "group", `consumer:${batch % 4}`, ...options, "STREAMS", "jobs", ">");
}

for (const [limit, maxmemory, options] of [
  [260_000, "16mb", []],
  [160_000, "16mb", ["CLAIM", 1e9]],
  [480_000, "0", []],
]) {
  test(`a group holds about ${limit} pending entries with a maxmemory of ${maxmemory}`, (t) => {
    const place = new Place({ memoryLimit: 32 * MB, config: { maxmemory } });
    t.after(() => place.sleep());
    place.wake().call("XGROUP", "CREATE", "jobs", "group", 0, "MKSTREAM");
    assert.throws(() => {
      for (let batch = 0; batch * BATCH < 1.1 * limit; batch++) {
        deliver(place.db, batch, options);
        place.pass(100);
      }
    }, /OOM value too large to move to storage/);
    place.pass(30_000);
    const [pending, oldest] = place.wake().call("XPENDING", "jobs", "group");
    assert.ok(pending >= limit, `${pending} pending entries`);
    assert.equal(place.db.call("XACK", "jobs", "group", oldest), 1);
  });
}
