// openSharedLazy() and its sessions in a browser, before the engine has arrived and beside tabs of 0.4.0.
// needs: chromium
/* global db, join, lib, outcome, session, sessions, start */
import assert from "node:assert/strict";
import { sampledTest } from "../memory/support/selection.mjs";
import { until } from "../support/wait.mjs";
import { becomes, lazyBundle, readStored, startSite } from "./faulty-site.mjs";

const test = sampledTest(
  /bundle/,
  /first visit/,
  /follower without/,
  /expired session/,
  /0.4.0 has extended/,
  /0.4.0 leader can/,
  /signOut.* (another tab|one tick)/,
  /activity.*silent.*arrives/,
);

const user = () => session?.user;

/** Returns a site on which Ada has a stored session and a cart, and no tab is open. */
async function visited(t, engine = "missing") {
  const site = await startSite(t);
  const tab = await site.open(() => start(), "/lazy");
  await tab.evaluate(async () => {
    await (await sessions.signIn("ada", { data: "ada_token" })).db.set("cart", "ada_cart");
    await db.close();
  });
  await tab.close();
  site.engine = engine;
  return site;
}

test("the first bundle has the code for signing out, and none that needs the engine", () => {
  const { outputs } = lazyBundle.metafile;
  const chunks = new Set(["lazy/stdin.js"]);
  for (const chunk of chunks)
    for (const { path, kind } of outputs[chunk].imports) if (kind === "import-statement") chunks.add(path);
  const modules = [...chunks].flatMap((chunk) => Object.keys(outputs[chunk].inputs));
  const has = (name) => modules.some((path) => path.endsWith(`/${name}.js`));
  assert.ok(["tabs/eraser", "tabs/taken", "database/erase"].every(has));
  assert.deepEqual(
    ["wasm/glue", "engine/door", "database/instance", "client/client", "client/core/pool", "tabs/host"].filter(has),
    [],
  );
  // Only the download of the deferred chunk itself can be retried. It shares the client's sessions with cachelet/remote.
  const laterImports = (name) =>
    Object.values(outputs)
      .find(({ entryPoint }) => entryPoint?.endsWith(`/${name}.js`))
      .imports.filter(({ path, kind }) => kind === "import-statement" && !chunks.has(path))
      .map(({ path }) => path);
  assert.deepEqual(
    laterImports("deferred-code").filter((path) => !laterImports("remote/trusted").includes(path)),
    [],
  );
});

test("on a first visit, signIn() needs no download, and commands wait in order", async (t) => {
  const site = await startSite(t);
  site.engine = site.deferredCode = "silent";
  const tab = await site.open(() => start(), "/lazy");
  const id = await tab.evaluate(async () => {
    void outcome((await sessions.signIn("bob")).db.set("cart", "bob-cart"));
    const ada = await sessions.signIn("ada");
    window.replies = Promise.all([ada.db.get("cart"), ada.db.incr("n"), ada.db.incr("n"), ada.db.get("n")]);
    return ada.id;
  });
  await until("both downloads have started", () => site.unanswered.length >= 2);
  site.recover();
  assert.deepEqual(await tab.evaluate(() => window.replies), [null, 1, 2, "2"]);
  const old = await site.open(() => start(), "/0.4.0");
  for (const each of [tab, old]) assert.equal(await each.evaluate(() => session.id), id);
});

for (const engine of ["missing", "silent"]) {
  test(`a sign-in reaches other tabs and later visits while the engine is ${engine}`, async (t) => {
    const site = await startSite(t);
    site.engine = engine;
    const tabs = [await site.open(() => start(), "/lazy"), await site.open(() => start(), "/lazy")];
    const ids = await Promise.all(tabs.map((tab) => tab.evaluate(async () => (await sessions.signIn("ada")).id)));
    assert.equal(ids[0], ids[1]);
    await tabs[1].evaluate(() => void sessions.signIn("bob"));
    await becomes(tabs[0], user, "bob");
    for (const tab of tabs) await tab.close();
    site.recover();
    const later = await site.open(() => join().then(() => db.ping()), "/lazy");
    assert.equal(await later.evaluate(async () => (await lib.openSessions(db)).get().session?.user), "bob");
  });

  test(`a repeat visit knows its session, and signs out, while the engine is ${engine}`, async (t) => {
    const site = await visited(t, engine);
    const tabs = [await site.open(() => start(), "/lazy"), await site.open(() => start(), "/lazy")];
    assert.equal(await tabs[0].evaluate(async () => (await sessions.signIn("ada")).data), "ada_token");
    await tabs[1].evaluate(() => session.signOut());
    assert.doesNotMatch(await tabs[1].evaluate(readStored), /ada_/);
    for (const tab of tabs) await becomes(tab, () => [session, sessions.get().endReason], [null, "signed-out"]);
  });

  test(`open tabs erase their session at its deadline while the engine is ${engine}`, async (t) => {
    const site = await visited(t, engine);
    const tabs = [await site.open(() => start(), "/lazy"), await site.open(() => start(), "/lazy")];
    await Promise.all(tabs.map((tab) => tab.evaluate(() => (window.clockOffset = 3_600_000))));
    for (const tab of tabs) await becomes(tab, () => [session, sessions.get().endReason], [null, "idle"]);
    assert.doesNotMatch(await tabs[0].evaluate(readStored), /ada_/);
  });

  test(`commands reject while the leader's JavaScript is ${engine}, and work once it is back`, async (t) => {
    const site = await visited(t, "healthy");
    site.deferredCode = engine;
    const tab = await site.open(() => ((window.speed = 20), start()), "/lazy");
    assert.match(await tab.evaluate(() => outcome(session.db.get("cart"))), /cannot load its code/);
    await tab.evaluate(() => session.signOut());
    assert.doesNotMatch(await tab.evaluate(readStored), /ada_/);
    site.recover();
    await becomes(tab, () => outcome(db.get("cart")), null);
  });
}

for (const leader of ["/lazy", "/0.4.0"]) {
  test(`a follower without its JavaScript reads, starts and ends sessions under a leader at ${leader}`, async (t) => {
    const site = await visited(t, "healthy");
    const first = await site.open(() => start().then(() => db.ping()), leader);
    site.deferredCode = "silent";
    const tab = await site.open(() => start(), "/lazy");
    assert.equal(await tab.evaluate(user), "ada");
    await tab.evaluate(async () => {
      window.obsolete = db.set("cart", "ada_late").catch(({ name }) => name);
      window.count = (await sessions.signIn("bob")).db.incr("n").catch(({ name }) => name);
    });
    await becomes(first, user, "bob");
    await first.evaluate(() => session.signOut());
    await becomes(tab, user, undefined);
    site.recover();
    const results = await tab.evaluate(() => Promise.all([window.obsolete, window.count, db.mget("cart", "n")]));
    assert.deepEqual(results, ["InterruptedError", "ClosedError", [null, null]]);
    assert.equal(await first.evaluate(() => db.isLeader), true);
  });
}

test("on a first visit, every kind of call waits for the client's JavaScript", async (t) => {
  const site = await startSite(t);
  site.deferredCode = "silent";
  const tab = await site.open(() => join(), "/lazy");
  await tab.evaluate(() => {
    const [bytes, other, closed] = [Uint8Array.of(97), db.client(), db.client()];
    const message = new Promise((resolve) => db.subscribe("news", resolve).then(() => db.publish("news", "hello")));
    const names = (promise) => promise.catch(({ name }) => name);
    window.cancelled = [db.blpop("none", 0, { signal: AbortSignal.timeout(1) }), closed.set("closed", 1)].map(names);
    void closed.close();
    window.calls = [
      db.set("bytes", bytes).then(() => db.get("bytes")),
      other.select(1).then(() => other.exists("bytes")),
      db.blpop("jobs", 0),
      db.multi().rpush("jobs", "job").exists("closed").exec(),
      db.transaction("n", async (_, multi) => multi.incr("n")),
      db.durable().then(() => "durable"),
      message.then((received) => received.message),
    ];
    bytes[0] = 98;
  });
  assert.deepEqual(await tab.evaluate(() => Promise.all(window.cancelled)), ["TimeoutError", "ClosedError"]);
  site.recover();
  const expected = ["a", 0, ["jobs", "job"], [1, 0], [1], "durable", "hello"];
  assert.deepEqual(await tab.evaluate(() => Promise.all(window.calls)), expected);
});

test("an expired session is erased without the engine before openSessions() resolves", async (t) => {
  const tab = await (await visited(t)).open(() => ((window.clockOffset = 3_600_000), start()), "/lazy");
  assert.deepEqual(await tab.evaluate(() => [session, sessions.get().endReason]), [null, "idle"]);
  assert.doesNotMatch(await tab.evaluate(readStored), /ada_/);
});

test("deleting the store ends a session that has no engine", async (t) => {
  const tab = await (await visited(t, "silent")).open(() => start(), "/lazy");
  await tab.evaluate(() => void indexedDB.deleteDatabase("cachelet:app"));
  await becomes(tab, user, undefined);
});

const EXTENSIONS = {
  "0.4.0 has extended": ["/0.4.0", () => ((window.clockOffset = 1_200_000), start().then(() => session.extend()))],
  "open() has extended and compacted": [
    "/",
    async () => {
      const plain = await lib.open({ storage: lib.indexedDB("app") });
      plain.incrby("session:active-at", 1_200_000);
      await plain.close();
    },
  ],
};

for (const [change, [path, extend]] of Object.entries(EXTENSIONS)) {
  test(`a session that ${change} waits for the engine, and is not erased`, async (t) => {
    const site = await visited(t, "healthy");
    await (await site.open(extend, path)).close();
    site.engine = "silent";
    const tab = await site.open(async () => {
      window.clockOffset = 2_400_000;
      await join();
      window.opening = lib.openSessions(db);
    }, "/lazy");
    await until(() => site.unanswered.length > 0);
    site.recover();
    assert.equal(await tab.evaluate(async () => (await window.opening).get().session?.db.get("cart")), "ada_cart");
  });
}

test("expiry erases nothing if 0.4.0 has extended the session since the tab read the store", async (t) => {
  const site = await visited(t, "silent");
  const tab = await site.open(() => start(), "/lazy");
  // Under another name, 0.4.0 takes the store without a word to this tab.
  const old = await site.open(async () => {
    const store = lib.indexedDB("app");
    const storage = { description: store.description, open: () => store.open({ takeOver: true }) };
    await (await lib.openShared("other", { storage })).incrby("session:active-at", 1_200_000);
  }, "/0.4.0");
  await old.close();
  await tab.evaluate(async () => {
    window.clockOffset = 2_400_000;
    window.notices = new BroadcastChannel("cachelet-tabs:app");
    await new Promise((done) =>
      window.notices.addEventListener("message", ({ data }) => data.say === "erased" && done()),
    );
  });
  assert.equal(await tab.evaluate(() => sessions.get().checking), true);
  site.recover();
  assert.equal(await tab.evaluate(() => session.db.get("cart")), "ada_cart");
});

for (const role of ["leader", "follower"]) {
  test(`a 0.4.0 ${role} can switch users and sign out`, async (t) => {
    const site = await visited(t, role === "leader" ? "silent" : "healthy");
    const tab = await site.open(() => start(), "/lazy");
    if (role === "follower") await tab.evaluate(() => db.ping());
    const old = await site.open(() => {
      // A tab that knows its engine to be the full one would replace a slim leader.
      WebAssembly.Module.exports = () => [];
      return start();
    }, "/0.4.0");
    assert.deepEqual(await old.evaluate(() => [db.isLeader, session.user]), [role === "leader", "ada"]);
    await old.evaluate(async () => void (await sessions.signIn("bob", { data: "bob-token" })));
    assert.doesNotMatch(await old.evaluate(readStored), /ada_/);
    await becomes(tab, user, "bob");
    await old.evaluate(() => session.signOut());
    assert.doesNotMatch(await old.evaluate(readStored), /bob-/);
    await becomes(tab, user, undefined);
  });
}

for (const next of ["bob", undefined]) {
  test(`a later visit never shows the user whom 0.4.0 has ${next ? "replaced" : "signed out"}`, async (t) => {
    const site = await visited(t, "healthy");
    const old = await site.open(() => start(), "/0.4.0");
    await old.evaluate(async (name) => void (await (name ? sessions.signIn(name) : session.signOut())), next);
    await old.close();
    const tab = await site.open(undefined, "/lazy");
    assert.equal(await tab.evaluate(() => start().then(() => session?.user)), next);
  });
}

test("a session that began without an engine continues under a leader of 0.4.0", async (t) => {
  const site = await visited(t);
  const tab = await site.open(() => start().then(async () => void (await sessions.signIn("bob"))), "/lazy");
  const old = await site.open(() => start(), "/0.4.0");
  await becomes(old, user, "bob");
  assert.equal(await tab.evaluate(() => session.db.get("cart")), null);
});

const INTERRUPTIONS = [
  ["session.signOut()", "ClosedError", undefined],
  ["sessions.signIn('bob').then(() => {})", "ClosedError", "bob"],
  ["window.clockOffset = 3_600_000", "new-token", "ada"],
];

for (const [code, result, remaining] of INTERRUPTIONS) {
  for (const where of ["the same", "another"]) {
    // Tabs share one clock.
    if (remaining === "ada" && where === "another") continue;
    test(`a pending signIn() is followed by ${code} in ${where} tab`, async (t) => {
      const site = await visited(t, "silent");
      const tab = await site.open(() => start(), "/lazy");
      const other = where === "another" ? await site.open(() => start(), "/lazy") : tab;
      await tab.evaluate(() => {
        window.pending = sessions.signIn("ada", { data: "new-token" }).then(
          ({ data }) => data,
          ({ name }) => name,
        );
      });
      await other.evaluate(code);
      assert.equal(await tab.evaluate(() => window.pending), result);
      site.recover();
      assert.equal(await tab.evaluate(() => db.get("cart")), null);
      await becomes(tab, user, remaining);
    });
  }
}

test("a pending first signIn() with large data does not replace a later user", async (t) => {
  const site = await startSite(t);
  site.engine = "silent";
  const [tab, other] = [await site.open(() => start(), "/lazy"), await site.open(() => start(), "/lazy")];
  await other.evaluate(async () => void (await sessions.signIn("eve")));
  await becomes(tab, user, "eve");
  await tab.evaluate(() => {
    window.pending = sessions.signIn("ada", { data: "x".repeat(9000) }).catch(({ name }) => name);
  });
  await becomes(other, () => Boolean(window.session), false);
  await other.evaluate(async () => void (await sessions.signIn("bob")));
  site.recover();
  assert.equal(await tab.evaluate(() => window.pending), "ClosedError");
  await becomes(tab, user, "bob");
});

test("of a pending signIn() and a signOut() in one tick, the later call wins", async (t) => {
  const tab = await (await visited(t, "healthy")).open(() => start().then(() => db.ping()), "/lazy");
  await tab.evaluate(async () => void (await Promise.all([session.signOut(), sessions.signIn("ada")])));
  assert.equal(await tab.evaluate(user), "ada");
  const [name] = await tab.evaluate(() =>
    Promise.all([sessions.signIn("ada", { data: 1 }).catch((error) => error.name), session.signOut()]),
  );
  assert.deepEqual([name, await tab.evaluate(user)], ["ClosedError", undefined]);
});

for (const engine of ["missing", "silent"]) {
  for (const ending of ["the engine arrives", "the user is idle"]) {
    test(`activity counts in all tabs while the engine is ${engine}, until ${ending}`, async (t) => {
      const site = await visited(t, engine);
      const tabs = [await site.open(() => start(), "/lazy"), await site.open(() => start(), "/lazy")];
      const setClock = (minutes) =>
        Promise.all(tabs.map((tab) => tab.evaluate((ms) => (window.clockOffset = ms), minutes * 60_000)));
      for (const minutes of [20, 40, 60]) {
        await setClock(minutes);
        await tabs[1].evaluate(() => void dispatchEvent(new Event("pointerdown")));
        for (const tab of tabs) await becomes(tab, () => sessions.get().expiresAt - Date.now() > 1_500_000, true);
      }
      tabs.push(await site.open(() => ((window.clockOffset = 3_600_000), start()), "/lazy"));
      assert.equal(await tabs[2].evaluate(user), "ada");
      if (ending === "the user is idle") {
        await setClock(100);
        for (const tab of tabs) await becomes(tab, () => sessions.get().endReason, "idle");
        // In WebKit, a leader that has the store open marks it with a random ID.
        return becomes(tabs[0], () => Object.keys(localStorage).filter((name) => name !== "cachelet:app:open"), []);
      }
      site.recover();
      await becomes(tabs[0], () => outcome(session.db.get("cart")), "ada_cart");
      await becomes(tabs[0], async () => Date.now() - (await db.get("session:active-at")) < 600_000, true);
    });
  }
}
