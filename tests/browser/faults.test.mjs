// Shared tabs, sessions and hooks in Chromium, when a download, a lock or the store fails or never responds.
// needs: chromium
/* global db, join, lib, outcome, session, sessions, start */
import assert from "node:assert/strict";
import { sampledTest } from "../memory/support/selection.mjs";
import { until } from "../support/wait.mjs";
import { becomes, readStored, startSite } from "./faulty-site.mjs";

const test = sampledTest(/sandboxed/, /download is stalled/, /engine is missing/);

test("a sandboxed page gets a StorageError, and can fall back to memory", async (t) => {
  const tab = await (await startSite(t)).open(undefined, "/sandboxed");
  assert.match(await tab.evaluate(() => outcome(join())), /^StorageError: .*sandboxed/);
  assert.equal(await tab.evaluate(async () => (await lib.open()).asyncClient().incr("visits")), 1);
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

/** Returns a leader with Ada's session. Tabs that open later cannot load the engine. */
async function signedInBefore(t, fault) {
  const site = await startSite(t);
  const leader = await site.open(() => start());
  await leader.evaluate(async () => (await sessions.signIn("ada")).db.set("cart", "ada-cart"));
  assert.match(await leader.evaluate(readStored), /ada-cart/);
  site.engine = fault;
  return { site, leader };
}

for (const fault of ["missing", "stalled"]) {
  test(`signing out erases the data and reaches other tabs while the engine is ${fault}`, async (t) => {
    const { site, leader } = await signedInBefore(t, fault);
    const tabs = [await site.open(() => start()), await site.open(() => start())];
    await leader.evaluate(() => db.close());
    await tabs[1].evaluate(() => {
      void outcome(session.db.set("late", "ada-cart"));
      return session.signOut();
    });
    assert.doesNotMatch(await leader.evaluate(readStored), /ada-cart/);
    assert.equal(await tabs[1].evaluate(() => sessions.get().endReason), "signed-out");
    await becomes(tabs[0], () => session, null);
    await leader.evaluate(() => start());
    await becomes(tabs[1], () => outcome(db.exists("cart", "late")), 0);
    assert.equal(await leader.evaluate(() => session), null);
  });
}

test("signing out without an engine fences a leader of 0.4.0", async (t) => {
  const { site, leader } = await signedInBefore(t, "missing");
  await leader.evaluate(() => db.close());
  const old = await site.open(async () => {
    // This leader never learns that its lock was stolen, so only the store can stop it.
    const request = navigator.locks.request.bind(navigator.locks);
    navigator.locks.request = (...args) => request(...args).catch(() => new Promise(() => {}));
    await join(await import("/app/0.4.0.js"));
  });
  const tab = await site.open(() => start());
  await old.evaluate(async () => {
    const locks = await navigator.locks.query();
    navigator.locks.query = async () => locks;
    Object.defineProperty(MessageEvent.prototype, "data", { get: () => null });
    BroadcastChannel.prototype.postMessage = () => {};
  });
  await tab.evaluate(() => session.signOut());
  await tab.close();
  assert.match(await old.evaluate(() => outcome(db.set("late", "ada-cart"))), /^InterruptedError/);
  assert.doesNotMatch(await leader.evaluate(readStored), /ada-cart/);
  assert.deepEqual(await old.evaluate(() => db.mget("cart", "session:current")), [null, null]);
});

test("signing out does not wait for a leader of 0.4.0 that is still downloading", async (t) => {
  const { site, leader } = await signedInBefore(t, "missing");
  await leader.evaluate(async () => (await db.close(), join(await import("/app/0.4.0.js"))));
  const old = await site.open(async () => {
    const { fetch } = window;
    const allowed = new Promise((resolve) => (window.allowFetch = resolve));
    window.fetch = (...args) => allowed.then(() => fetch(...args));
    await join(await import("/app/0.4.0.js"));
  });
  const tab = await site.open(() => start());
  await leader.evaluate(() => db.close());
  await tab.evaluate(() => session.signOut());
  assert.doesNotMatch(await leader.evaluate(readStored), /ada-cart/);
  await old.evaluate(() => window.allowFetch());
  await becomes(old, () => outcome(db.exists("cart", "session:current")), 0);
});

for (const user of ["ada", "bob"]) {
  test(`a tab that returns without an engine signs out only its own user, after ${user} signed in`, async (t) => {
    const { site, leader } = await signedInBefore(t, "missing");
    const tab = await site.open(() => start());
    await tab.evaluate(() => {
      dispatchEvent(new PageTransitionEvent("pagehide", { persisted: true }));
      document.dispatchEvent(new Event("freeze"));
    });
    await leader.evaluate((name) => sessions.signIn(name).then(() => db.close()), user);
    await tab.evaluate(() => {
      dispatchEvent(new PageTransitionEvent("pageshow", { persisted: true }));
      return session.signOut();
    });
    await leader.evaluate(() => start());
    for (const each of [leader, tab]) await becomes(each, () => session?.user, user === "bob" ? user : undefined);
  });
}

test("without an engine, wipe() reports a store that fails or never opens, and can be repeated", async (t) => {
  const { site, leader } = await signedInBefore(t, "missing");
  const tab = await site.open(() => join());
  await leader.evaluate(() => db.close());
  await tab.evaluate(() => {
    indexedDB.open = () => {
      throw new DOMException("Access is denied", "SecurityError");
    };
  });
  assert.match(await tab.evaluate(() => outcome(db.wipe())), /^StorageError/);
  await tab.evaluate(() => {
    window.speed = 100;
    indexedDB.open = () => new EventTarget();
  });
  assert.match(await tab.evaluate(() => outcome(db.wipe())), /^StorageError/);
  await tab.evaluate(() => {
    window.speed = 1;
    delete indexedDB.open;
    return db.wipe();
  });
  assert.doesNotMatch(await leader.evaluate(readStored), /ada-cart/);
});

test("keys expire on time during and after the device's sleep, without a command", async (t) => {
  const tab = await (
    await startSite(t)
  ).open(async () => {
    const options = { storage: lib.indexedDB("app"), config: { save: "" } };
    const clients = [await lib.open(), await lib.openShared("app", options), await lib.openShared("app", options)];
    for (const client of clients.slice(0, 2)) {
      await client.set("during", "shown", { ex: 3_000 });
      await client.set("after", "shown", { ex: 3_605 });
    }
    const stores = clients.flatMap((client) => ["during", "after"].map((key) => lib.liveKey(client, key)));
    for (const store of stores) store.subscribe(() => {});
    window.shown = () => [...new Set(stores.map((store) => store.get().data))];
  });
  await becomes(tab, () => window.shown(), ["shown"]);
  // The housekeeping that follows a command would find the keys too.
  await tab.evaluate(() => void setTimeout(() => (window.clockOffset = 3_600_000), 1_500));
  await becomes(tab, () => window.shown(), [null]);
});

test("useWritableKey() keeps the cursor, follows other tabs, and ends with its session", async (t) => {
  const site = await startSite(t);
  const leader = await site.open(() => start());
  await leader.evaluate(async () => (await sessions.signIn("ada")).db.set("note", "ring twice"));
  const tab = await site.open(async () => {
    await start();
    const { createElement, createRoot, StrictMode, useWritableKey } = lib;
    function Note({ client }) {
      const [note, setNote] = useWritableKey(client, "note");
      return createElement("input", { value: note ?? "", onChange: (event) => setNote(event.target.value) });
    }
    createRoot(document.querySelector("main")).render(
      createElement(StrictMode, null, createElement(Note, { client: session.db })),
    );
  });
  const shows = (text) => becomes(tab, () => document.querySelector("input")?.value, text);
  await shows("ring twice");
  await tab.press("input", "Home");
  await tab.keyboard.type("Please ");
  await becomes(leader, () => db.get("note"), "Please ring twice");
  await leader.evaluate(() => db.set("note", "knock"));
  await shows("knock");
  await leader.evaluate(() => session.signOut());
  await shows("");
  await tab.keyboard.type("late");
  assert.deepEqual([await tab.inputValue("input"), await tab.evaluate(() => db.get("note"))], ["", null]);
});

for (const fault of ["fails", "never responds"]) {
  test(`commands run once if locks.query() ${fault}`, async (t) => {
    const tab = await (await startSite(t)).open(() => join().then(() => db.incr("n")));
    const count = await tab.evaluate((fails) => {
      window.speed = 20;
      navigator.locks.query = () => new Promise((_, reject) => fails && reject(new DOMException("Denied")));
      // A leader checks its lock after a pause.
      const now = performance.now.bind(performance);
      performance.now = () => now() + 1_000;
      return db.incr("n");
    }, fault === "fails");
    assert.equal(count, 2);
  });

  test(`a sign-out is retried without an engine after the store ${fault}`, async (t) => {
    const { site, leader } = await signedInBefore(t, fault === "fails" ? "missing" : "silent");
    const tab = await site.open(() => start());
    await leader.evaluate(() => db.close());
    const result = await tab.evaluate((fails) => {
      window.speed = 100;
      indexedDB.open = () => {
        if (fails) throw new DOMException("Access is denied", "SecurityError");
        return new EventTarget();
      };
      return outcome((window.ended = session).signOut());
    }, fault === "fails");
    assert.match(result, /^StorageError/);
    await tab.evaluate(() => ((window.speed = 1), delete indexedDB.open));
    await becomes(tab, () => sessions.get().endReason, "signed-out");
    assert.doesNotMatch(await leader.evaluate(readStored), /ada-cart/);
    await tab.evaluate(() => window.ended.signOut());
  });
}
