// Invalidations in a browser that has no engine, across reloads, tabs, releases and versions of the cached values.
// needs: chromium
/* global db, join, lib, outcome, session, sessions, start */
import assert from "node:assert/strict";
import { sampledTest } from "../memory/support/selection.mjs";
import { becomes, readStored, startSite } from "./faulty-site.mjs";

const test = sampledTest(/refresh/, /^deleteByTag/, /^clear.*lazy/, /signing out/, /versions/, /localStorage/);

const stored = (tab) => tab.evaluate(() => Promise.all(["orders", "other"].map((key) => session.cache.get(key))));
const records = () => Object.keys(localStorage).filter((name) => name.startsWith("cachelet:invalid:"));

/** Returns a site whose store has a session with an old list of orders, and no open tab. */
async function visited(t, engine) {
  const site = await startSite(t);
  const tab = await site.open(() => start(), "/lazy");
  await tab.evaluate(async () => {
    const { cache } = await sessions.signIn("ada");
    await cache.set("orders", "old", { tags: ["orders"] });
    await cache.set("other", "kept");
    await db.close();
  });
  await tab.close();
  site.engine = engine;
  return site;
}

test("a list that refresh() has loaded stays when the download recovers, and after a reload", async (t) => {
  const site = await visited(t, "unavailable");
  const tab = await site.open(() => start(), "/lazy");
  await tab.evaluate(async () => {
    window.shown = [];
    window.loads = 0;
    const orders = lib.liveWrap(session.cache, "orders", () => `load ${++window.loads}`, { tags: ["orders"] });
    await new Promise((resolve) =>
      orders.subscribe(({ data }) => data && data !== window.shown.at(-1) && resolve(window.shown.push(data))),
    );
    await orders.refresh();
  });
  assert.match(await tab.evaluate(() => outcome(db.ping())), /status 503/);
  site.recover();
  await becomes(tab, () => outcome(session.cache.get("orders")), "load 2");
  await tab.evaluate(() => session.cache.set("orders", "last"));
  await becomes(tab, () => [window.shown, window.loads], [["load 1", "load 2", "last"], 2]);
  await site.visit(tab, () => start(), "/lazy");
  assert.deepEqual([await stored(tab), await tab.evaluate(records)], [["last", "kept"], []]);
});

/** None of them is awaited, except for the load. */
const OPERATIONS = {
  "deleteByTag()": [() => void session.cache.deleteByTag("orders"), "kept"],
  "delete()": [() => void session.cache.delete("orders"), "kept"],
  "clear()": [() => void session.cache.clear(), undefined],
  "set()": [() => void outcome(session.cache.set("orders", "new")), "kept"],
  "a load": [() => session.cache.wrap("orders", () => "new"), "kept"],
};

for (const [name, [operation, other]] of Object.entries(OPERATIONS)) {
  for (const [next, path] of [
    ["a lazy page", "/lazy"],
    ["openShared()", "/"],
  ]) {
    test(`${name} lasts if ${next} follows before the engine arrives`, async (t) => {
      const site = await visited(t, "silent");
      const tab = await site.open(() => start(), "/lazy");
      await tab.evaluate(operation);
      await site.visit(tab, undefined, path);
      site.recover();
      await tab.evaluate(() => start());
      assert.deepEqual(await stored(tab), [undefined, other]);
      await becomes(tab, records, []);
    });
  }
}

test("deleteByTag() resolves without the engine, and reloads the values of other tabs at once", async (t) => {
  const site = await visited(t, "silent");
  const [tab, other] = [await site.open(() => start(), "/lazy"), await site.open(() => start(), "/lazy")];
  await other.evaluate(() => {
    let loads = 0;
    window.orders = lib.liveWrap(session.cache, "orders", () => ++loads, { tags: ["orders"] });
    window.orders.subscribe(() => {});
  });
  await becomes(other, () => window.orders.get().data, 1);
  await tab.evaluate(() => session.cache.deleteByTag("orders"));
  await becomes(other, () => window.orders.get().data, 2);
  site.recover();
  assert.deepEqual(await stored(other), [2, "kept"]);
});

for (const path of ["/lazy", "/0.4.0"]) {
  test(`deleteByTag() in a tab without its JavaScript reaches a leader at ${path}`, async (t) => {
    const site = await visited(t, "healthy");
    const leader = await site.open(() => start().then(() => db.ping()), path);
    site.deferredCode = "missing";
    const tab = await site.open(() => start(), "/lazy");
    await tab.evaluate(() => session.cache.deleteByTag("orders"));
    await becomes(leader, () => session.cache.get("orders"), undefined);
    await becomes(tab, records, []);
  });
}

test("delete() resolves and lasts in a tab whose leader has closed, and whose own download stalls", async (t) => {
  const site = await visited(t, "healthy");
  const leader = await site.open(() => start().then(() => db.ping()), "/lazy");
  site.engine = "silent";
  const tab = await site.open(() => start().then(() => db.ping()), "/lazy");
  await leader.evaluate(() => db.close());
  await becomes(tab, () => Promise.race([db.ping(), new Promise((resolve) => setTimeout(resolve, 500))]), undefined);
  await tab.evaluate(() => session.cache.delete("orders"));
  await site.visit(tab, undefined, "/lazy");
  site.recover();
  await tab.evaluate(() => start());
  assert.deepEqual(await stored(tab), [undefined, "kept"]);
});

test("the records of an earlier visit take effect under a leader of 0.4.0", async (t) => {
  const site = await visited(t, "unavailable");
  const first = await site.open(() => start().then(() => session.cache.clear()), "/lazy");
  await first.close();
  await site.open(() => start(), "/0.4.0");
  assert.deepEqual(await stored(await site.open(() => start(), "/lazy")), [undefined, undefined]);
});

test("an invalidation is for the database that a waiting SELECT chooses", async (t) => {
  const site = await visited(t, "silent");
  const tab = await site.open(() => start(), "/lazy");
  await tab.evaluate(async () => {
    const client = db.client();
    void client.select(1);
    await lib.createCache(client).clear();
  });
  site.recover();
  assert.deepEqual(await stored(tab), ["old", "kept"]);
});

test("without room in localStorage, an invalidation resolves once the engine has run it", async (t) => {
  const site = await visited(t, "silent");
  const tab = await site.open(() => start(), "/lazy");
  const isEarly = await tab.evaluate(() => {
    Storage.prototype.setItem = () => {
      throw new DOMException("full", "QuotaExceededError");
    };
    window.deleting = session.cache.deleteByTag("orders");
    return Promise.race([
      window.deleting.then(() => true),
      new Promise((resolve) => setTimeout(() => resolve(false), 100)),
    ]);
  });
  site.recover();
  await tab.evaluate(() => window.deleting);
  assert.deepEqual([isEarly, await stored(tab)], [false, [undefined, "kept"]]);
});

for (const where of ["the same tab", "a later visit", "0.4.0"]) {
  test(`signing out in ${where} erases the records`, async (t) => {
    const site = await visited(t, "unavailable");
    const tab = await site.open(() => start().then(() => session.cache.delete("ada_secret")), "/lazy");
    assert.match(String(await tab.evaluate(records)), /ada_secret/);
    if (where !== "the same tab") await site.visit(tab, () => start(), where === "0.4.0" ? "/0.4.0" : "/lazy");
    const late = await tab.evaluate(async ({ cache, signOut } = session) => {
      await signOut();
      return cache.delete("ada_late").catch(({ name }) => name);
    });
    assert.deepEqual([late, await tab.evaluate(records)], ["ClosedError", []]);
    assert.doesNotMatch(await tab.evaluate(readStored), /ada_/);
  });
}

test("versions and 0.4.0 each get their own shape, and share invalidations", async (t) => {
  const site = await visited(t, "healthy");
  const old = await site.open(() => start(), "/0.4.0");
  const tabs = [old];
  for (const version of [1, 2]) {
    tabs.push(await site.open(() => join(), "/lazy"));
    await tabs.at(-1).evaluate(async (number) => {
      window.session = (await lib.openSessions(db, { cache: { version: number } })).get().session;
      await db.ping();
    }, version);
  }
  async function wrapAll(round) {
    const values = [];
    for (const [at, tab] of tabs.entries())
      values.push(
        await tab.evaluate((value) => session.cache.wrap("k", () => value, { tags: ["t"] }), `${round}${at}`),
      );
    return values.join();
  }
  let round = 0;
  for (const tab of tabs) {
    for (const invalidation of ["delete('k')", "deleteByTag('t')", "clear()"]) {
      const expected = `${++round}0,${round}1,${round}2`;
      assert.deepEqual([await wrapAll(round), await wrapAll("again")], [expected, expected]);
      await tab.evaluate(`session.cache.${invalidation}`);
    }
  }
});
