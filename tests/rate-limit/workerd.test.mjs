// The rate limiter on Durable Objects: billed calls and rows, the read cache, and regions.
import assert from "node:assert/strict";
import { after, test } from "node:test";
import { bundleWorker, startWorker } from "../support/workerd.mjs";

const bundle = await bundleWorker('export { Cache, default } from "./worker.mjs";', { directory: import.meta.dirname });
const worker = startWorker(bundle, { durableObjects: { CACHE: "Cache" } });
after(() => worker.dispose());

const json = async (path) => (await worker.dispatchFetch(`http://localhost${path}`)).json();

async function visit(address, cf = { continent: "EU", longitude: "2" }, others = {}) {
  const headers = { "CF-Connecting-IP": address, ...others };
  const response = await worker.dispatchFetch("http://localhost/", { cf, headers });
  await response.text();
  return response.status;
}

for (const kind of ["object", "cluster"]) {
  test(`${kind}: a decision takes one call, writes a row only if it counts, and leaves the read cache`, async () => {
    // The result, the calls and the written rows.
    assert.deepEqual(await json(`/costs/${kind}`), {
      check: [true, 1, 0],
      allowed: [true, 1, 1],
      refused: [false, 1, 0],
      remembered: [false, 0, 0],
      read: ["cached", 0, 0],
      otherDatabase: true,
    });
  });
}

test("concurrent visitors are limited by network, in an object of their region", async () => {
  const statuses = await Promise.all([1, 2, 3, 4, 5].map((host) => visit(`2001:db8::${host}`)));
  assert.deepEqual(statuses.toSorted(), [200, 200, 429, 429, 429]);
  assert.equal(await visit("192.0.2.1"), 200);
  for (const continent of ["OC", "AN"]) assert.equal(await visit("2001:db8::1", { continent }), 200);
  assert.deepEqual(await json("/objects"), ["limits:weur weur", "limits:oc oc", "limits:unknown undefined"]);
});

test("CF-Connecting-IPv6 identifies a visitor with a Pseudo IPv4 address, and no other", async () => {
  const statuses = { pseudo: [], real: [] };
  for (const host of [1, 2, 3]) {
    statuses.pseudo.push(await visit(`240.0.0.${host}`, undefined, { "CF-Connecting-IPv6": `2001:db8:1:${host}::1` }));
    statuses.real.push(await visit("192.0.2.2", undefined, { "CF-Connecting-IPv6": `2001:db8:2${host}::1` }));
  }
  assert.deepEqual(statuses, { pseudo: [200, 200, 429], real: [200, 200, 429] });
});

test("a WebSocket upgrade passes through the middleware", async () => {
  const response = await worker.dispatchFetch("http://localhost/socket", { headers: { Upgrade: "websocket" } });
  assert.equal(response.status, 101);
  response.webSocket.accept();
});

test("a lock's holder does not read from replicas that lag", { timeout: 60_000 }, async () => {
  assert.deepEqual(await json("/replicas"), [0, 0]);
});
