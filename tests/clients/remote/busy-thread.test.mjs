// Time in which the client's own thread is busy says nothing about the server.
import assert from "node:assert/strict";
import { test } from "node:test";
import { open } from "cachelet";
import { connect } from "cachelet/remote";
import { listen } from "cachelet/server";

const TIMEOUT_MS = 2_000;

test("a connection succeeds although the thread was blocked for longer than connectTimeout", async (t) => {
  const db = await open();
  const server = await listen(db, { host: "127.0.0.1", port: 0 });
  const client = await connect(`redis://127.0.0.1:${server.port}`, { connectTimeout: TIMEOUT_MS });
  t.after(async () => {
    await client.close();
    await server.close();
    await db.close();
  });
  db.rpush("jobs", "first");
  // A blocking command opens a connection of its own.
  const popped = client.blpop("jobs", 0);
  await new Promise(setImmediate);
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, TIMEOUT_MS + 100);
  assert.deepEqual(await popped, ["jobs", "first"]);
});
