// A hidden page's timers may not fire for a minute, so work that clients wait for must not depend on them.
import assert from "node:assert/strict";
import { test } from "node:test";
import { open } from "cachelet";

test("a long script of another tab finishes without timers", { timeout: 60_000 }, async (t) => {
  const db = await open();
  t.after(() => db.close());
  globalThis.document = { hidden: true };
  t.after(() => delete globalThis.document);
  t.mock.method(globalThis, "setTimeout", () => 0);
  const reply = await new Promise((resolve) => {
    const write = (bytes) => (resolve(new TextDecoder().decode(bytes)), true);
    const connection = db.instance.connect({ write, close() {} }, { trusted: true });
    connection.receive(new TextEncoder().encode('EVAL "for i = 1, 6e6 do end return 1" 0\r\n'));
  });
  assert.equal(reply, ":1\r\n");
});
