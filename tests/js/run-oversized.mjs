// A request that does not fit in the engine's memory fails on its own, and leaves its client usable.
import assert from "node:assert/strict";
import { test } from "node:test";
import { openSync } from "../../dist/platform/node.js";

const OVERSIZED = { name: "RangeError", message: /^out of memory for a request/ };

function openSmall(t) {
  const db = openSync({ memoryLimit: "8mb" });
  t.after(() => db.close());
  return db;
}

test("commands work after a request with too many arguments for memory", (t) => {
  // Depending on the count, either the buffer of bytes or the buffer of positions is the one that cannot grow.
  for (const count of [600_000, 800_000, 3_000_000]) {
    const db = openSmall(t);
    // Memory must be at its full size already, because growing it refreshes all addresses.
    let filled = 0;
    assert.throws(() => {
      for (;;) db.set(`filler:${filled++}`, "x".repeat(14_000));
    }, /OOM/);
    while (filled > 100) db.del(`filler:${--filled}`);
    db.set("key", "value");
    assert.throws(() => db.del(Array(count).fill("k")), OVERSIZED);
    assert.equal(db.call("RPUSH", "list", "a", "b"), 2);
    assert.equal(db.get("key"), "value");
    assert.equal(db.set("large", "x".repeat(5e5)), "OK");
  }
});
