// Work that has piled up is spread over later commands and ticks. A small command does not pay for all of it.
import assert from "node:assert/strict";
import { test } from "node:test";
import { MB, Place, range, text } from "./place.mjs";

test("after maxstorage is lowered, each command evicts only a few values of paged keys", (t) => {
  const place = new Place({ config: { "maxmemory-policy": "volatile-auto" } });
  t.after(() => place.sleep());
  const db = place.wake();
  for (const index of range(1000)) db.call("SET", `key:${index}`, text(index, 3000), "EX", 1e6);
  db.call("DEBUG", "UNLOAD-KEYS");
  db.call("CONFIG", "SET", "maxstorage", "1mb");
  const reads = range(30).map(() => place.counted(() => db.call("PING")).get);
  assert.ok(Math.max(...reads) < 1000, `${reads} reads`);
  assert.ok(place.info("stored_values_bytes") <= MB);
});

test("after the store has failed, the next command folds only a few leaves", (t) => {
  const place = new Place({ memoryLimit: 32 * MB });
  t.after(() => place.sleep());
  const db = place.wake();
  place.onCall = (name) => {
    if (name === "put") throw new Error("disk I/O error");
  };
  for (const key of range(16)) db.call("RPUSH", `list:${key}`, ...range(16).map((index) => text(index, 32_000)));
  place.onCall = undefined;
  place.now += 3000;
  const { put } = place.counted(() => db.call("PING"));
  assert.ok(put > 0 && put <= 64, `${put} leaves`);
  place.pass();
  assert.ok(place.size > 6 * MB, `${place.size} bytes are stored`);
});
