// MEMORY USAGE with `maxstorage`. Tools that look for the largest keys send it for every key.
import assert from "node:assert/strict";
import { test } from "node:test";
import { MB, Place, range, text } from "./maxstorage/place.mjs";

const usage = ({ db }, key) => db.call("MEMORY", "USAGE", key);

test("MEMORY USAGE includes stored values and parts, without reading them", () => {
  const place = new Place();
  const db = place.wake();
  db.set("page", text(0, 200_000));
  for (const batch of range(20)) {
    const elements = range(100).map((at) => text(100 * batch + at, 1000));
    db.call("RPUSH", "queue", ...elements);
    db.call("ZADD", "board", ...elements.flatMap((member, at) => [at, member.slice(0, 500)]));
    place.pass();
  }
  assert.ok(place.info("stored_parts_writes") > 0);
  const checkSizes = () => {
    for (const [key, bytes] of Object.entries({ page: 200_000, queue: 2_000_000, board: 1_000_000 }))
      assert.ok(usage(place, key) > 0.9 * bytes && usage(place, key) < 3 * bytes, `${key}: ${usage(place, key)}`);
  };
  checkSizes();
  place.db.call("SAVE");
  place.wake();
  checkSizes();
  assert.equal(place.counted(checkSizes).get, 0);
  assert.deepEqual([place.info("stored_values_storage_hits"), place.info("stored_values_cached_bytes")], [0, 0]);
});

for (const policy of ["allkeys-lru", "allkeys-lfu", "allkeys-auto"]) {
  test(`${policy}: measuring every key writes nothing`, () => {
    const place = new Place({ memoryLimit: 16 * MB, config: { "maxmemory-policy": policy } });
    const db = place.wake();
    const keys = range(2000).map((at) => `key:${at}`);
    for (const [at, key] of keys.entries()) db.set(key, text(at, at % 100 === 0 ? 20_000 : 100));
    place.pass(600_000);
    const { write = 0, put } = place.counted(() => {
      for (const key of keys) assert.ok(usage(place, key) > 100);
      place.pass(60_000);
    });
    assert.deepEqual([write, put], [0, 0]);
  });
}
