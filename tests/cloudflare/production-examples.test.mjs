// The Workers under examples/ stay within the modelled limits of the free plan. tests/scoped/ runs examples/live.
import assert from "node:assert/strict";
import { cpSync, mkdtempSync, rmSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { root } from "../../scripts/shell.mjs";
import { installed } from "../js/package.mjs";
import { until } from "../support/wait.mjs";
import { bundleWorker, startWorker } from "../support/workerd.mjs";

const ENTRY = 'export * from "./worker.ts"; export { default } from "./worker.ts";';
const OBJECTS = { durableObjects: { CACHE: "Cache" } };

/** Returns a function that sends a request, and reads the whole response. */
async function start(t, name, options) {
  // The copy resolves `cachelet` to the packed package.
  const directory = mkdtempSync(join(installed(), "example-"));
  cpSync(join(root, "examples", name, "src"), directory, { recursive: true });
  const bundle = await bundleWorker(ENTRY, { directory }).finally(() => rmSync(directory, { recursive: true }));
  const worker = startWorker(bundle, { ...options, production: { plan: "free" } });
  t.after(() => worker.dispose());
  return async (path, init) => {
    const response = await worker.dispatchFetch(`http://worker${path}`, { redirect: "manual", ...init });
    return { status: response.status, headers: response.headers, text: await response.text() };
  };
}

test("examples/worker caches a response", async (t) => {
  const send = await start(t, "worker");
  for (const outcome of ["miss", "hit"]) assert.equal((await send("/a")).headers.get("x-cache"), outcome);
});

test("examples/durable-object counts visits and limits their rate", async (t) => {
  const send = await start(t, "durable-object", OBJECTS);
  for (const count of [1, 2]) assert.equal((await send("/a")).text, `/a was seen ${count} times.\n`);
  // More than twice the limit of 30, because the requests may span two minutes.
  const responses = await Promise.all(Array.from({ length: 61 }, () => send("/b")));
  assert.ok(responses.some(({ status }) => status === 429));
});

test("examples/cloudflare-vite stores a link and counts its clicks", async (t) => {
  const send = await start(t, "cloudflare-vite", OBJECTS);
  assert.equal((await send("/docs", { method: "PUT", body: "http://localhost/" })).status, 201);
  for (const clicks of ["1", "2"]) assert.equal((await send("/docs")).headers.get("x-clicks"), clicks);
});

test("examples/cluster keeps a score while it grows", async (t) => {
  const token = "the-admin-token-of-the-example-test";
  const send = await start(t, "cluster", { ...OBJECTS, bindings: { ADMIN_TOKEN: token } });
  const [cookie] = (await send("/")).headers.get("set-cookie").split(";");
  const headers = { cookie, authorization: `Bearer ${token}` };
  const call = async (method, path) => JSON.parse((await send(path, { method, headers })).text);
  assert.equal((await call("POST", "/click")).score, 1);
  await call("POST", "/shards?count=4");
  assert.equal((await call("POST", "/click")).score, 2);
  await until(async () => !(await call("GET", "/shards")).isBusy, { intervalMs: 200 });
  assert.equal((await call("GET", "/shards")).shards.length, 4);
  assert.equal((await call("POST", "/click")).score, 3);
});
