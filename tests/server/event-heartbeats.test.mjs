// Heartbeats keep a quiet stream of server-sent events open. All servers and the cluster share this stream.
import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as settle } from "node:timers/promises";
import { restHandler } from "../../dist/http/rest.js";
import { open } from "../../dist/platform/node.js";

/** Subscribes on mock timers. `next()` reads one event, and `advance()` lets a minute pass. */
async function subscribe(t) {
  const db = await open();
  t.after(() => db.close());
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const response = await restHandler(db, { token: null })(new Request("http://cache.test/subscribe/news"));
  const reader = response.body.getReader();
  const next = async () => new TextDecoder().decode((await reader.read()).value);
  const advance = async () => {
    await settle();
    t.mock.timers.tick(60_000);
  };
  assert.equal(await next(), "data: subscribe,news,1\n\n");
  return { db, reader, next, advance };
}

test("a quiet subscription gets heartbeats, and then its message", async (t) => {
  const { db, next, advance } = await subscribe(t);
  for (let beat = 0; beat < 6; beat++) {
    await advance();
    assert.equal(await next(), ": heartbeat\n\n");
  }
  db.publish("news", "late");
  assert.equal(await next(), "data: message,news,late\n\n");
});

test("heartbeats do not pile up for a reader that has stalled, and resume with it", async (t) => {
  const { db, next, advance } = await subscribe(t);
  for (let beat = 0; beat < 6; beat++) await advance();
  db.publish("news", "late");
  assert.deepEqual([await next(), await next()], [": heartbeat\n\n", "data: message,news,late\n\n"]);
  await advance();
  assert.equal(await next(), ": heartbeat\n\n");
});

test("heartbeats end with the stream", async (t) => {
  const { db, reader, advance } = await subscribe(t);
  await settle();
  await reader.cancel();
  // Enqueueing a heartbeat would throw now.
  await advance();
  assert.equal(db.publish("news", "anybody?"), 0);
});
