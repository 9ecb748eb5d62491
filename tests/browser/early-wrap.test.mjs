// wrap() and useWrap() in a browser, before the engine has arrived.
// needs: chromium
/* global cache, db, errors, lib, load, loads, outcome, session, sessions */
import assert from "node:assert/strict";
import { name as browser } from "../js/browser.mjs";
import { sampledTest } from "../memory/support/selection.mjs";
import { becomes, readStored, startSite } from "./faulty-site.mjs";

const test = sampledTest(
  /repeat visit/,
  /in order/,
  /deleteByTag.*leader/,
  /^useWrap\(\) shows/,
  /session ends/,
  /goes back.*nothing/,
  /follows its cache/,
  /cannot see it/,
);

/** Runs in a page. Its engine downloads once `release()` is called. */
async function openHeld() {
  const { fetch } = window;
  const released = new Promise((resolve) => (window.release = resolve));
  window.fetch = (url, init) =>
    init?.cache === "only-if-cached" ? fetch(url, init) : released.then(() => fetch(url, init));
  window.db = await lib.openShared("app", { storage: lib.indexedDB("app", { durability: "relaxed" }) });
  window.errors = [];
  window.cache = lib.createCache(db, { timeout: "1m", onError: (error) => errors.push(String(error)) });
  window.loads = 0;
  window.load = async () => `load ${++window.loads}`;
}

/** Runs in a page. */
function render() {
  const { createElement, createRoot, StrictMode, useWrap } = lib;
  window.shown = [];
  function Value() {
    const { data, error, loading, refresh } = useWrap(cache, "key", load, { tags: ["tag"] });
    const text = loading ? "loading" : String(error ?? data);
    if (window.shown.at(-1) !== text) window.shown.push(text);
    window.refresh = refresh;
    return text;
  }
  createRoot(document.querySelector("main")).render(createElement(StrictMode, null, createElement(Value)));
}

/** For tests that need to know what the HTTP cache has. */
const ASKS_CACHE = { skip: browser === "webkit" && "WebKitGTK ignores only-if-cached" };

const shows = (tab, text) => becomes(tab, () => window.shown.at(-1), text);
const wrap = (tab) => tab.evaluate(() => cache.wrap("key", load, { tags: ["tag"] }));
const stored = (tab) => tab.evaluate(() => (window.release(), cache.get("key")));

test("wrap() loads without the engine, and a repeat visit gets the hit", async (t) => {
  const site = await startSite(t);
  site.engine = "cacheable";
  const first = await site.open(openHeld, "/lazy");
  assert.deepEqual([await wrap(first), await wrap(first), await stored(first)], ["load 1", "load 1", "load 1"]);
  await first.evaluate(() => db.close());
  const next = await site.open(openHeld, "/lazy");
  await next.evaluate(render);
  await shows(next, "loading");
  const [value] = await Promise.all([wrap(next), stored(next)]);
  await shows(next, "load 1");
  assert.deepEqual([value, await next.evaluate(() => [loads, errors])], ["load 1", [0, []]]);
});

test("a repeat visit does not wait for an engine that is not in the HTTP cache, in any tab", ASKS_CACHE, async (t) => {
  const site = await startSite(t);
  const first = await site.open(openHeld, "/lazy");
  await first.evaluate(() => (window.release(), cache.set("key", "old").then(() => db.close())));
  const tabs = [await site.open(openHeld, "/lazy"), await site.open(openHeld, "/lazy")];
  for (const tab of tabs)
    assert.equal(await tab.evaluate(() => lib.createCache(db, { timeout: 0 }).wrap("key", load)), "load 1");
});

test(
  "if the loader fails on a repeat visit, wrap() waits for the stored value until its timeout",
  ASKS_CACHE,
  async (t) => {
    const site = await startSite(t);
    const first = await site.open(openHeld, "/lazy");
    await first.evaluate(() => (window.release(), cache.set("key", "old").then(() => db.close())));
    const tab = await site.open(openHeld, "/lazy");
    const results = await tab.evaluate(async () => {
      const fail = () => Promise.reject(new Error("offline"));
      const hasty = await outcome(lib.createCache(db, { timeout: "100ms", onError() {} }).wrap("key", fail));
      return [hasty, await cache.wrap("key", () => (window.release(), fail()))];
    });
    assert.deepEqual(results, ["Error: offline", "old"]);
  },
);

test("with stored data and a slow engine, wrap() loads after its timeout", async (t) => {
  const site = await startSite(t);
  site.engine = "cacheable";
  const first = await site.open(openHeld, "/lazy");
  await first.evaluate(() => (window.release(), cache.set("key", "old").then(() => db.close())));
  const results = await (
    await site.open(openHeld, "/lazy")
  ).evaluate(async () => {
    const hasty = lib.createCache(db, { timeout: "1s", onError() {} });
    const writing = hasty.set("written", 1);
    const loaded = await hasty.wrap("other", load);
    window.release();
    await writing;
    return [loaded, await cache.wrap("other", load)];
  });
  assert.deepEqual(results, ["load 1", "load 1"]);
});

test("a tab's loads, writes and invalidations take effect in order", async (t) => {
  const tab = await (await startSite(t)).open(openHeld, "/lazy");
  const results = await tab.evaluate(async () => {
    const keys = ["kept", "deleted", "tagged", "reloaded", "retagged", "replaced", "raw"];
    const wrapAs = (key, value) => cache.wrap(key, () => value, { tags: [key] });
    for (const key of keys) await wrapAs(key, "old");
    void cache.delete("deleted", "reloaded");
    void cache.deleteByTag("tagged", "retagged");
    void cache.set("replaced", "set");
    void db.del("cache:k:raw");
    const early = await Promise.all(["kept", "reloaded", "retagged", "replaced"].map((key) => wrapAs(key, "new")));
    void cache.set("undone", "set", { tags: ["undone"] });
    void cache.delete("undone");
    const reading = [...keys, "undone"].map(async (key) => [key, await cache.get(key)]);
    window.release();
    return { early, late: Object.fromEntries((await Promise.all(reading)).filter(([, value]) => value)), errors };
  });
  assert.deepEqual(results, {
    early: ["old", "new", "new", "set"],
    late: { kept: "old", reloaded: "new", retagged: "new", replaced: "set" },
    errors: [],
  });
});

test("an early result is a snapshot, expires on time, and may follow a failure or the engine", async (t) => {
  const tab = await (await startSite(t)).open(openHeld, "/lazy");
  const results = await tab.evaluate(async () => {
    (await cache.wrap("list", () => [1], "1h")).push(2);
    await cache.wrap("expired", load, "1m");
    const failure = await outcome(cache.wrap("retried", () => Promise.reject(new Error("refused"))));
    await cache.wrap("retried", load);
    window.clockOffset = 600_000;
    await cache.wrap("slow", () => (window.release(), db.ping()));
    const values = await Promise.all(["list", "expired", "retried", "slow"].map((key) => cache.get(key)));
    return [failure, ...values, (await db.ttl("cache:k:list")) <= 3_000];
  });
  assert.deepEqual(results, ["Error: refused", [1], undefined, "load 2", "PONG", true]);
});

const OPERATIONS = {
  "delete()": [() => void (window.done = cache.delete("key"))],
  "deleteByTag()": [() => void (window.done = cache.deleteByTag("tag"))],
  "clear()": [() => void (window.done = cache.clear())],
  "wipe()": [() => void (window.done = db.wipe())],
  "another load": [() => cache.wrap("other", load), "load 1"],
};

for (const [name, [operation, expected]] of Object.entries(OPERATIONS)) {
  for (const role of ["same", "leader", "follower"]) {
    test(`${name} in the ${role} tab ${expected ? "keeps" : "discards"} an early result`, async (t) => {
      const site = await startSite(t);
      const leader = await site.open(openHeld, "/lazy");
      const follower = role === "same" ? leader : await site.open(openHeld, "/lazy");
      const [acting, loading] = role === "leader" ? [leader, follower] : [follower, leader];
      await wrap(loading);
      await acting.evaluate(operation);
      await leader.evaluate(() => window.release());
      await acting.evaluate(() => window.done);
      assert.equal(await stored(loading), expected);
    });
  }
}

test("a deletion by a leader of 0.4.0 discards an early result", async (t) => {
  const site = await startSite(t);
  const tab = await site.open(openHeld, "/lazy");
  await wrap(tab);
  const old = await site.open(async () => {
    const { fetch } = window;
    const released = new Promise((resolve) => (window.release = resolve));
    window.fetch = (...args) => released.then(() => fetch(...args));
    const joined = window.join(await import("/app/0.4.0.js"));
    window.done = joined.then(() => lib.createCache(db).deleteByTag("tag"));
  });
  await old.evaluate(() => (window.release(), window.done));
  assert.equal(await old.evaluate(() => db.isLeader), true);
  assert.equal(await stored(tab), undefined);
});

test("an early result is never stored if its session ends", async (t) => {
  const tab = await (await startSite(t)).open(openHeld, "/lazy");
  const results = await tab.evaluate(async () => {
    window.sessions = await lib.openSessions(db);
    const ada = await sessions.signIn("ada");
    await ada.cache.wrap("key", () => "ada-secret");
    const waiting = [ada.db.get("key"), ada.cache.set("set", "ada-secret")].map(outcome);
    const running = await outcome(ada.cache.wrap("late", () => ada.signOut().then(() => "ada-secret")));
    await Promise.all(waiting);
    window.session = await sessions.signIn("bob");
    const early = await session.cache.wrap("key", load);
    window.release();
    return [running.split(":")[0], early, await session.cache.get("key")];
  });
  assert.deepEqual(results, ["ClosedError", "load 1", "load 1"]);
  assert.doesNotMatch(await tab.evaluate(readStored), /ada-secret/);
});

test("useWrap() shows and refreshes its value without the engine, and follows it afterwards", async (t) => {
  const tab = await (await startSite(t)).open(openHeld, "/lazy");
  await tab.evaluate(render);
  await shows(tab, "load 1");
  await tab.evaluate(() => window.refresh());
  await shows(tab, "load 2");
  await tab.evaluate(() => void (window.shown = ["load 2"]));
  assert.equal(await stored(tab), "load 2");
  await tab.evaluate(() => cache.set("key", "set"));
  await becomes(tab, () => [window.shown, loads, errors], [["load 2", "set"], 2, []]);
});

test("useWrap() keeps its value if the engine is missing, and onError gets the reason", async (t) => {
  const site = await startSite(t);
  site.engine = "missing";
  const tab = await site.open(openHeld, "/lazy");
  await tab.evaluate(render);
  await shows(tab, "load 1");
  await assert.rejects(stored(tab), /status 404/);
  assert.match(await tab.evaluate(() => errors[0]), /status 404/);
  assert.equal(await tab.evaluate(() => cache.wrap("other", () => "loaded")), "loaded");
  assert.deepEqual(await tab.evaluate(() => window.shown), ["loading", "load 1"]);
  site.engine = "healthy";
  await becomes(tab, () => cache.get("key").then(Boolean, () => false), true);
});

const MEANWHILE = {
  nothing: [() => {}, ["load 1"]],
  "an unrelated deletion": [() => cache.delete("other"), ["load 1"]],
  "a write": [() => cache.set("key", "newer"), ["load 1", "load 2", "newer"]],
  "a write of the same value": [() => cache.set("key", "old"), ["load 1", "load 2", "old"]],
};

for (const [name, [operation, expected]] of Object.entries(MEANWHILE)) {
  test(`useWrap() never goes back to an older entry after ${name} in another tab`, async (t) => {
    const site = await startSite(t);
    const first = await site.open(openHeld, "/lazy");
    await first.evaluate(() => (window.release(), cache.set("key", "old").then(() => db.close())));
    const leader = await site.open(openHeld, "/lazy");
    const tab = await site.open(openHeld, "/lazy");
    await tab.evaluate(() => void (window.cache = lib.createCache(db, { timeout: "1s" })));
    await tab.evaluate(render);
    await shows(tab, "load 1");
    const operating = leader.evaluate(operation);
    if (expected.includes("load 2")) await shows(tab, "load 2");
    await Promise.all([operating, leader.evaluate(() => window.release())]);
    await becomes(tab, () => cache.get("key"), expected.at(-1));
    await becomes(tab, () => window.shown.filter((text) => text !== "loading"), expected);
  });
}

for (const role of ["leader", "follower"]) {
  test(`set() in the ${role} is not replaced by a later load in a tab that cannot see it`, async (t) => {
    const site = await startSite(t);
    const tabs = [await site.open(openHeld, "/lazy"), await site.open(openHeld, "/lazy")];
    const [writing, loading] = role === "leader" ? tabs : tabs.toReversed();
    await writing.evaluate(() => void (window.done = cache.set("key", "set")));
    await wrap(loading);
    await tabs[0].evaluate(() => window.release());
    await writing.evaluate(() => window.done);
    assert.deepEqual([await stored(loading), await stored(writing)], ["set", "set"]);
  });
}

test("an early result replaces a stored entry, and another tab's older result", async (t) => {
  const site = await startSite(t);
  const first = await site.open(openHeld, "/lazy");
  await first.evaluate(() => (window.release(), db.set("cache:k:key", '\n"old"').then(() => db.close())));
  const tabs = [await site.open(openHeld, "/lazy"), await site.open(openHeld, "/lazy")];
  for (const [index, tab] of tabs.entries()) {
    await tab.evaluate((n) => (window.cache = lib.createCache(db, { timeout: "1s" })).wrap("key", () => n), index);
  }
  assert.notEqual(await stored(tabs[0]), "old");
  assert.equal(await stored(tabs[1]), 1);
});

test("useWrap() follows its cache's writes, invalidations and TTL without the engine", async (t) => {
  const tab = await (await startSite(t)).open(openHeld, "/lazy");
  await tab.evaluate(render);
  await shows(tab, "load 1");
  for (const [operation, expected] of [
    [() => void cache.delete("key"), "load 2"],
    [() => void cache.deleteByTag("tag"), "load 3"],
    [() => void cache.clear(), "load 4"],
    [() => void cache.set("key", "brief", "100ms"), "load 5"],
    [() => void cache.set("key", "set", { tags: ["tag"] }), "set"],
  ]) {
    await tab.evaluate(operation);
    await shows(tab, expected);
  }
  await tab.evaluate(() => void (window.shown = ["set"]));
  assert.equal(await stored(tab), "set");
  await tab.evaluate(() => cache.set("key", "last"));
  await becomes(tab, () => [window.shown, loads, errors], [["set", "last"], 5, []]);
});
