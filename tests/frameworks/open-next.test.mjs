// The costs, limits and failures of openNextCache().
import assert from "node:assert/strict";
import { test } from "node:test";
import { openNextCache } from "../../dist/cloudflare/durable-object-client.js";
import { MAX_TAGS, TagTimes } from "../../dist/cloudflare/open-next/tag-times.js";
import { MAX_EVENTS } from "../../dist/frameworks/next/journal.js";
import { advance, Deployment, page } from "./open-next-fixtures.mjs";

const CACHED = { readCache: { maxStale: 1000 } };
const DAY = 86_400_000;
const manyTags = (length) => Array.from({ length }, (_, at) => `tag-${at}`);
const unreachable = () => Promise.reject(new Error("unreachable"));

test("a page with ten tags costs a new isolate one call, and none within maxStale", async (t) => {
  const site = await Deployment.start(t, { "/built": page("text", manyTags(10)) });
  await site.isolate()().show("/built");
  await site
    .isolate()()
    .render("/rendered", page("text", manyTags(10)));
  for (const key of ["/built", "/rendered"]) {
    const request = site.isolate(CACHED);
    site.calls.length = 0;
    for (const [elapsed, calls] of [
      [0, 1],
      [999, 1],
      [1, 2],
    ]) {
      advance(elapsed);
      assert.deepEqual(
        await Promise.all(Array.from({ length: 20 }, () => request().show(key))),
        Array(20).fill("text"),
      );
      assert.equal(site.calls.length, calls);
    }
  }
});

test("fetched data takes a second call only after many revalidations", async (t) => {
  const site = await Deployment.start(t);
  const request = site.isolate();
  await request().render("data", { html: "text" }, "fetch");
  for (const [count, calls] of [
    [64, ["lookup"]],
    [65, ["lookup", "check"]],
  ]) {
    await request().revalidate(manyTags(count));
    site.calls.length = 0;
    assert.equal(await request().show("data", "fetch", ["a"]), "text");
    assert.deepEqual(site.calls, calls);
    assert.equal(await request().show("data", "fetch", ["a", "tag-3"]), "miss");
  }
});

test("an isolate sees its own writes at once, and caches neither misses nor pages that are due", async (t) => {
  const site = await Deployment.start(t, { "/": page("built") });
  const [request, other] = [site.isolate({ readCache: { maxStale: "1h" } }), site.isolate()];
  assert.equal(await request().show("/"), "built");
  await request().revalidate("a");
  assert.equal(await request().show("/"), "miss");
  for (const html of ["first", "second"]) {
    advance(2000);
    await other().render("/", { ...page(html), revalidate: 2 });
    assert.equal(await request().show("/"), html);
  }
  await request().delete("/");
  assert.equal(await request().show("/"), "miss");
});

test("a stale page expires at the end of its grace period", async (t) => {
  const request = (await Deployment.start(t, { "/built": page("text") })).isolate();
  await request().render("/rendered", page("text"));
  await request().revalidate("a", 60);
  for (const expected of ["stale text", "miss"]) {
    for (const key of ["/built", "/rendered"]) assert.equal(await request().show(key), expected);
    advance(60_000);
  }
});

test("a fetched response expires instead of becoming stale, unlike a result of unstable_cache()", async (t) => {
  const request = (await Deployment.start(t)).isolate();
  for (const [url, expected] of Object.entries({ "https://example.com/": "miss", "": "stale text" })) {
    await request().render("data", { html: "text", data: { url } }, "fetch");
    await request().revalidate("a", 60);
    assert.equal(await request().show("data", "fetch", ["a"]), expected);
  }
});

test('a page that joins an outdated "use cache" call of another request is not stored', async (t) => {
  const request = (await Deployment.start(t)).isolate();
  const [leader, joiner] = [request(), request()];
  await leader.show("part", "composable");
  await request().revalidate("a");
  await joiner.show("/");
  await leader.set("part", { html: "old", tags: ["a"], timestamp: Date.now() }, "composable");
  await joiner.set("/", page("old"));
  assert.equal(await request().show("/"), "miss");
  await request().render("/", page("new"));
  assert.equal(await request().show("/"), "new");
});

test("res.revalidate() also applies to a pending deploy", async (t) => {
  const keys = ["/updated", "/deleted", "/untouched"];
  const output = Object.fromEntries(keys.map((key) => [key, page("built", [])]));
  const site = await Deployment.start(t, output);
  const request = site.isolate();
  const showAll = () => Promise.all(keys.map((key) => request().show(key)));
  await request().render("/updated", page("new", []));
  const deleting = request();
  await deleting.show("/deleted");
  await deleting.delete("/deleted");
  assert.deepEqual(await showAll(), ["new", "miss", "built"]);
  site.deploy(output);
  assert.deepEqual(await showAll(), ["miss", "miss", "built"]);
});

test("evicting tag records neither invalidates a page nor revives one", async (t) => {
  const site = await Deployment.start(t);
  const request = site.isolate();
  for (const tag of ["kept", "gone"]) await request().render(`/${tag}`, page("text", ["layout", tag]));
  await request().revalidate("gone");
  assert.equal(site.db.del(...site.db.keys("next:tag:*")), 3);
  assert.deepEqual([await request().show("/kept"), await request().show("/gone")], ["text", "miss"]);
});

test("a slow render does not replace the result of a later one", async (t) => {
  const request = (await Deployment.start(t)).isolate();
  const slow = request();
  await slow.show("/");
  advance(1);
  await request().render("/", page("later", []));
  await slow.set("/", page("earlier", []));
  assert.equal(await request().show("/"), "later");
});

test("a deploy keeps fetched data and revalidations made during the build, and old entries expire", async (t) => {
  const site = await Deployment.start(t);
  const request = site.isolate();
  site.deploy({}, { id: "constant" });
  await request().render("/rendered", page("old"));
  await request().render("data", { html: "data" }, "fetch");
  await request().revalidate("before");
  advance(DAY);
  await request().revalidate("during");
  advance(600_000);
  site.deploy({ "/before": page("built", ["before"]), "/during": page("built", ["during"]) }, { id: "constant" });
  const shown = await Promise.all(["/rendered", "/before", "/during"].map((key) => request().show(key)));
  assert.deepEqual(shown, ["miss", "built", "miss"]);
  assert.equal(await request().show("data", "fetch"), "data");
  advance(31 * DAY);
  assert.deepEqual(site.db.keys("*").sort(), ["next:journal", "next:times"]);
  assert.equal(await request().show("/before"), "built");
  assert.equal(await request().show("/during"), "miss");
});

test("a deploy replaces only the data that its build has fetched again", async (t) => {
  const site = await Deployment.start(t);
  for (const key of ["fetched", "other"]) await site.isolate()().render(key, { html: "old" }, "fetch");
  site.deploy({}, { fetched: ["fetched"] });
  const request = site.isolate(CACHED);
  assert.equal(await request().show("other", "fetch"), "old");
  assert.equal(await request().show("fetched", "fetch"), "miss");
  await request().render("fetched", { html: "new" }, "fetch");
  assert.equal(await request().show("fetched", "fetch"), "new");
});

test("build output honors exactly the revalidations since its build began, however long it took", async (t) => {
  for (const duration of [1000, DAY]) {
    const site = await Deployment.start(t);
    const request = site.isolate();
    await request().revalidate("before");
    const beganAt = advance(1);
    await request().revalidate("during");
    await request().revalidate("soft", DAY);
    advance(duration);
    const tags = ["before", "during", "soft"];
    site.deploy(Object.fromEntries(tags.map((tag) => [`/${tag}`, page("built", [tag])])), { beganAt });
    assert.deepEqual(await Promise.all(tags.map((tag) => request().show(`/${tag}`))), ["built", "miss", "stale built"]);
  }
});

test("fallbackToBuild serves build output with no-store, only while the object fails", async (t) => {
  const site = await Deployment.start(t, { "/": page("built"), "/old": { type: "page", html: "built" } });
  await site.isolate()().revalidate("a");
  const options = { fallbackToBuild: true, ...CACHED };
  for (const [timeout, intercept] of [
    [0, unreachable],
    [5, () => new Promise(() => {})],
  ]) {
    const request = site.isolate({ ...options, timeout });
    site.intercept = intercept;
    const { value } = await request().get("/");
    assert.deepEqual([value.html, value.meta.headers["cache-control"]], ["built", "no-store"]);
    // Without cache interception, a page of the Pages Router would lose that header.
    for (const args of [["/old"], ["/unknown"], ["/", "fetch"]]) assert.equal(await request().show(...args), "miss");
  }
  assert.match(site.errors.join(), /unreachable.*did not respond/);
  const request = site.isolate(options);
  site.intercept = unreachable;
  assert.equal(await request().show("/"), "built");
  site.intercept = () => {};
  assert.equal(await request().show("/"), "miss");
});

test("build output that was never requested outlives the journal", async (t) => {
  const site = await Deployment.start(t, { "/kept": page("built"), "/gone": page("built", ["tag-0"]) });
  const request = site.isolate();
  await request().revalidate(manyTags(MAX_EVENTS + 1));
  site.restart();
  assert.equal(await request().show("/kept"), "built");
  assert.equal(await request().show("/gone"), "miss");
});

test("the time of a forgotten tag becomes the horizon", async (t) => {
  const { db } = await Deployment.start(t);
  const times = new TagTimes(db, "times", () => true);
  const first = Date.now();
  times.add("first");
  advance(1);
  for (const tag of manyTags(MAX_TAGS - 1)) times.add(tag);
  assert.deepEqual([times.horizon(), times.get("first")], [0, first]);
  times.add("last");
  assert.deepEqual([times.horizon(), times.get("first"), db.zcard("times")], [first, 0, MAX_TAGS + 1]);
});

test("a value that is too large or does not fit removes the previous one, and is reported", async (t) => {
  const site = await Deployment.start(t, { "/large": page("built") });
  const request = site.isolate();
  await request().render("/large", page("x".repeat(8 << 20)));
  await request().render("/full", page("old"));
  site.db.call("CONFIG", "SET", "maxmemory", 1);
  await request().render("/full", page("new"));
  for (const key of ["/large", "/full"]) assert.equal(await request().show(key), "miss");
  assert.match(site.errors.join(), /\/large is not cached.*OOM/);
});

test("while the object is unreachable, only fallback pages are served", async (t) => {
  const site = await Deployment.start(t, { "/": page("built"), "/[id]": { type: "page", html: "loading" } });
  for (const intercept of [unreachable, () => new Promise(() => {})]) {
    site.intercept = intercept;
    const request = site.isolate({ timeout: 5, ...CACHED });
    assert.equal(await request().show("/"), "miss");
    assert.equal(await request().show("/[id]"), "loading");
  }
  assert.match(site.errors.join(), /unreachable.*did not respond/);
});

test("a failed revalidation is sent again, before the next lookup or in the background", async (t) => {
  const site = await Deployment.start(t, { "/a": page("built"), "/b": page("built", ["b"]) });
  const [request, other] = [site.isolate(), site.isolate()];
  for (const [tag, recover] of Object.entries({
    a: () => request().show("/"),
    b: () => Promise.all(site.background),
  })) {
    site.intercept = unreachable;
    await request().revalidate(tag);
    assert.match(site.errors.pop().message, new RegExp(`could not revalidate ${tag}`));
    site.intercept = () => {};
    await recover();
    assert.equal(await other().show(`/${tag}`), "miss");
  }
});

test("res.revalidate() during an outage applies once the object is back", async (t) => {
  const site = await Deployment.start(t, { "/": page("built", []) });
  const request = site.isolate();
  assert.equal(await request().show("/"), "built");
  site.intercept = unreachable;
  await request().render("/", page("new", []));
  site.intercept = () => {};
  for (const one of [request, site.isolate()]) assert.equal(await one().show("/"), "miss");
});

test("a call is repeated after a restart, but not when the object is overloaded", async (t) => {
  const site = await Deployment.start(t, { "/": page("built") });
  for (const [overloaded, expected] of [
    [false, "built"],
    [true, "miss"],
  ]) {
    let calls = 0;
    site.intercept = () =>
      calls++ === 0 && Promise.reject(Object.assign(new Error("reset"), { retryable: true, overloaded }));
    assert.equal(await site.isolate()().show("/"), expected);
  }
});

test("the runtime retries only the first attempt of a call", async (t) => {
  const site = await Deployment.start(t);
  site.intercept = () => Promise.reject(Object.assign(new Error("reset"), { retryable: true }));
  await site.isolate()().show("/");
  assert.deepEqual(site.runtimeRetries, [true, false, false]);
});

test("a key cannot name the build output of another page", async (t) => {
  const request = (await Deployment.start(t, { "/a/b": page("built"), "/50% é?": page("odd") })).isolate();
  for (const key of ["/a/c/../b", "/a/./b", "/a//b", "/a/%62", "/a/b.cache?", "/a\\b"])
    assert.equal(await request().show(key), "miss");
  assert.equal(await request().show("/50% é?"), "odd");
});

test("a wrong binding or option names its cause", async (t) => {
  const site = await Deployment.start(t);
  assert.equal(await site.isolate({ binding: "OTHER" })().show("/"), "miss");
  assert.match(site.errors[0].message, /binding "OTHER"/);
  assert.throws(() => openNextCache({ readCache: {} }), /maxStale/);
  await assert.rejects(openNextCache().incrementalCache.get("/"), /only in a request/);
});
