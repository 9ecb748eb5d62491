// A long script runs in slices, so its reply is added to the session's output later than its command was read.
import assert from "node:assert/strict";
import { test } from "node:test";
import { open } from "cachelet";
import { until } from "../support/wait.mjs";
import { quotaStore } from "../support/quota-store.mjs";

test("the reply of a long script follows earlier replies that wait for the store", async (t) => {
  const storage = quotaStore({ objects: new Map(), quota: Infinity }, "chromium");
  const db = await open({ storage, config: { appendfsync: "always" } });
  t.after(() => db.close());
  let output = "";
  const write = (bytes) => ((output += Buffer.from(bytes)), true);
  const connection = db.instance.connect({ write, close() {} }, { trusted: true });
  const script = "local n = redis.call('INCR', 'n') for i = 1, 3e7 do end return n";
  connection.receive(Buffer.from(`INCR n\r\nEVAL "${script}" 0\r\nINCR n\r\n`));
  await until(() => output.length >= 12);
  assert.equal(output, ":1\r\n:2\r\n:3\r\n");
});
