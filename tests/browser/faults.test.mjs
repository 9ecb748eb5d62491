// Shared tabs, sessions and hooks in Chromium, when a download, a lock or the store fails or never responds.
// needs: chromium
/* global db, join, lib, outcome, session, sessions, start */
import assert from "node:assert/strict";
import { sampledTest } from "../memory/support/selection.mjs";
import { until } from "../support/wait.mjs";
import { becomes, startSite } from "./faulty-site.mjs";

const test = sampledTest(/sandboxed/, /download is stalled/);

test("a sandboxed page gets a StorageError, and can fall back to memory", async (t) => {
  const tab = await (await startSite(t)).open(undefined, "/sandboxed");
  assert.match(await tab.evaluate(() => outcome(join())), /^StorageError: .*sandboxed/);
  assert.equal(await tab.evaluate(async () => (await lib.open()).portable().incr("visits")), 1);
});

test("openShared() rejects if a lock request gets no response, or channels are denied", async (t) => {
  const tab = await (
    await startSite(t)
  ).open(() => {
    window.speed = 1_000;
    navigator.locks.request = () => new Promise(() => {});
  });
  assert.match(await tab.evaluate(() => outcome(join())), /^StorageError: .*did not respond/);
  await tab.evaluate(() => {
    window.BroadcastChannel = function () {
      throw new DOMException("The operation is insecure", "SecurityError");
    };
  });
  assert.match(await tab.evaluate(() => outcome(join())), /^StorageError: .*insecure/);
});

test("sessions open even if the lock on the tab's ID gets no response", async (t) => {
  const tab = await (await startSite(t)).open(() => join());
  const user = await tab.evaluate(async () => {
    const request = navigator.locks.request.bind(navigator.locks);
    navigator.locks.request = (name, ...rest) =>
      name.startsWith("cachelet:tab") ? new Promise(() => {}) : request(name, ...rest);
    window.speed = 1_000;
    const opened = await lib.openSessions(db);
    window.speed = 1;
    return (await opened.signIn("ada")).user;
  });
  assert.equal(user, "ada");
});

for (const fault of ["stalled", "silent"]) {
  test(`a second tab takes over from one whose download is ${fault}`, async (t) => {
    const site = await startSite(t);
    site.engine = fault;
    const first = await site.open(() => {
      // This tab never gives up its download.
      window.speed = 0.001;
      window.joined = join();
    });
    await until(() => site.downloads > 0);
    site.engine = "healthy";
    const second = await site.open(() => ((window.speed = 4), join()));
    assert.equal(await first.evaluate(() => window.joined.then(() => db.incr("n"))), 1);
    assert.equal(await second.evaluate(() => db.isLeader), true);
    await second.evaluate(() => db.close());
    await becomes(
      first,
      async () => (await navigator.locks.query()).held.some(({ name }) => name === "cachelet:app"),
      true,
    );
    await first.evaluate(() => db.close());
  });

  test(`opening rejects if every download stays ${fault}, and works afterwards`, async (t) => {
    const site = await startSite(t);
    site.engine = fault;
    const tab = await site.open(() => (window.speed = 50));
    for (const open of [() => outcome(lib.open()), () => outcome(join())])
      assert.match(await tab.evaluate(open), /slim\.wasm \(stalled\)/);
    site.engine = "healthy";
    assert.equal(await tab.evaluate(() => ((window.speed = 1), join().then(() => db.ping()))), "PONG");
  });
}

test("commands reject between the downloads of a missing engine, and work once it is back", async (t) => {
  const site = await startSite(t);
  const leader = await site.open(() => join().then(() => db.set("cart", "tea")));
  site.engine = "missing";
  const tab = await site.open(() => join());
  await leader.evaluate(() => db.close());
  await until(
    "three commands fail without a download",
    async () => {
      const { downloads } = site;
      for (let count = 0; count < 3; count++)
        assert.match(await tab.evaluate(() => outcome(db.get("cart"))), /status 404/);
      return site.downloads === downloads;
    },
    { timeoutMs: 180_000 },
  );
  site.engine = "healthy";
  await becomes(tab, () => outcome(db.get("cart")), "tea");
});
