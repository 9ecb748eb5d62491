// The assertions of the cross-runtime harness fail when they should.
import assert from "node:assert/strict";
import { test } from "node:test";
import { run, summary } from "../js/harness.mjs";

const runOne = (body) => run({ suite: (register) => register("case", body) }, {}, "node");

for (const [name, make] of Object.entries({
  "Map values": (n) => new Map([["key", n]]),
  "Map keys": (n) => new Map([[n, "value"]]),
  Sets: (n) => new Set([n]),
  Errors: (n) => new Error(`message ${n}`),
  Dates: (n) => new Date(n),
  ArrayBuffers: (n) => Uint8Array.of(n).buffer,
  "nested values": (n) => ({ list: [new Set([n])] }),
})) {
  test(`equal compares ${name}`, async () => {
    assert.equal((await runOne((t) => t.equal(make(1), make(1)))).passed, 1);
    assert.equal((await runOne((t) => t.equal(make(1), make(2)))).failed, 1);
  });
}

test("the summary names skipped tests", async () => {
  assert.equal(
    summary(await runOne((t) => t.skip("reason"))),
    "SKIP suite: case # reason\n0 passed, 0 failed, 1 skipped",
  );
});
