// openNextCache() with dataCenterCache(), on a fake Cache API. open-next-simulation.test.mjs mixes it with other events.
import assert from "node:assert/strict";
import { test } from "node:test";
import { dataCenterCache } from "../../dist/cloudflare/durable-object-client.js";
import { drain, FakeCaches } from "../support/fake-caches.mjs";
import { advance, Deployment, page } from "./open-next-fixtures.mjs";

async function setUp(t) {
  globalThis.caches = new FakeCaches();
  const site = await Deployment.start(t, { "/": page("built") });
  const readCache = { maxStale: "1m", shared: dataCenterCache(undefined, { timeout: 0 }) };
  const isolate = () => site.isolate({ readCache });
  const show = (request, key = "/", ...rest) => request.show(key, ...rest).finally(() => drain(site.background));
  await show(isolate()());
  advance(1);
  site.calls.length = 0;
  return { site, isolate, show, uncached: site.isolate() };
}

test("new isolates serve a hot page with one call for each refresh", async (t) => {
  const { site, isolate, show } = await setUp(t);
  assert.deepEqual([await show(isolate()()), site.calls], ["built", []]);
  for (const ms of [55_000, 10_000]) {
    advance(ms);
    assert.deepEqual([await show(isolate()()), site.calls], ["built", ["lookup"]]);
  }
});

test("a revalidation applies at once in its isolate, and within maxStale in others", async (t) => {
  const { isolate, show } = await setUp(t);
  const [own, other] = [isolate(), isolate()];
  await own().revalidate("a");
  advance(30_000);
  assert.deepEqual([await show(own()), await show(other())], ["miss", "built"]);
  advance(30_000);
  assert.equal(await show(other()), "miss");
});

test("an isolate whose revalidation failed ignores pages that were shared before it arrived", async (t) => {
  const { site, isolate, show } = await setUp(t);
  const own = isolate();
  site.intercept = () => Promise.reject(new Error("lost"));
  await own().revalidate("a");
  site.intercept = () => {};
  site.background.length = 0;
  advance(60_000);
  await show(isolate()());
  assert.equal(await show(own()), "miss");
  advance(10_000);
  assert.equal(await show(own()), "miss");
});

for (const order of [
  ["outdated", "current"],
  ["current", "outdated"],
])
  test(`a value rendered from shared data is not stored if that is ${order.join(" and ")}`, async (t) => {
    const { isolate, show, uncached } = await setUp(t);
    for (const key of order) await uncached().render(key, { html: key }, "fetch");
    await show(isolate()(), "outdated", "fetch");
    await uncached().revalidate("b");
    await show(isolate()(), "current", "fetch");
    async function renderFrom(keys) {
      const request = isolate()();
      for (const key of keys) assert.equal(await show(request, key, "fetch", [key === "outdated" ? "b" : "c"]), key);
      await request.render("/new", page("rendered", ["b", "c"]));
      return uncached().show("/new");
    }
    assert.deepEqual([await renderFrom(order), await renderFrom(["current"])], ["miss", "rendered"]);
  });
