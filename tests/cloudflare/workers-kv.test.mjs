// Opening a Workers KV store whose chunks are slow to appear. Miniflare's KV has no cache, so these tests simulate it.
import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { share } from "../../dist/platform/node.js";
import { workersKV } from "../../dist/storage/workers-kv.js";

test("the default wait for a chunk outlasts a cached miss", async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout", "Date"] });
  // Cloudflare documents the delay as "60 seconds or more".
  const visibleAt = Date.now() + 62_000;
  const store = await workersKV({ get: async () => (Date.now() < visibleAt ? null : Uint8Array.of(1).buffer) }).open();
  const reading = store.late("chunk");
  while ((await Promise.race([reading, setImmediate("pending")])) === "pending") t.mock.timers.tick(100);
  assert.deepEqual(await reading, Uint8Array.of(1));
});

test("share() uses an open that succeeds after another one has replaced it", async (t) => {
  let now = 0;
  t.mock.method(Date, "now", () => now);
  const opens = [];
  const database = share(() => new Promise((resolve) => opens.push(resolve)));
  const first = database();
  now = 45_000;
  const second = database();
  assert.equal(opens.length, 2);

  now = 70_000;
  opens[0]("first");
  assert.equal(await first, "first");
  assert.equal(await Promise.race([database(), setImmediate("pending")]), "first");
  opens[1]("second");
  assert.equal(await second, "first");
  assert.equal(await database(), "first");
});
