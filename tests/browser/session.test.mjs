// cachelet/session and the TanStack Query recipe, in several tabs of Chromium on the slim engine. Sessions expire
// because a test moves the pages' clocks, which also makes every timer late.
// needs: chromium
/* global db, session, sessions, states, warnings, outcome */
import { strict as assert } from "node:assert";
import { copyFileSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { createServer } from "node:http";
import { join } from "node:path";
import { after, test } from "node:test";
import { build } from "esbuild";
import { root } from "../../scripts/shell.mjs";
import { runsAllCases } from "../memory/support/selection.mjs";
import { until } from "../support/wait.mjs";
import { launch, pipedIn } from "../js/chromium.mjs";
import { installed } from "../js/package.mjs";

const MINUTE = 60_000;

const folder = mkdtempSync(join(installed(), "session-"));
copyFileSync(join(root, "tests/browser/session-page.mjs"), join(folder, "page.mjs"));
copyFileSync(join(root, "examples/recipes/tanstack-query.mjs"), join(folder, "tanstack-query.mjs"));
const BUNDLE = { bundle: true, write: false, format: "esm", conditions: ["browser"], logLevel: "error" };
const { outputFiles } = await build({
  ...BUNDLE,
  entryPoints: [join(folder, "page.mjs")],
  define: { "globalThis.CACHELET_INLINE": "false" },
});
const wasm = readFileSync(join(installed(), "node_modules/cachelet/dist/wasm/slim.wasm"));
const HEAD = '<!doctype html><meta charset="utf-8"><link rel="icon" href="data:,">';
const server = createServer(({ url }, response) => {
  const send = (type, body) => response.writeHead(200, { "content-type": type }).end(body);
  if (url.endsWith(".wasm")) send("application/wasm", wasm);
  else if (url === "/page.js") send("text/javascript", outputFiles[0].contents);
  else send("text/html", url === "/elsewhere" ? HEAD : `${HEAD}<script type="module" src="/page.js"></script>`);
});
await new Promise((resolve) => server.listen(0, "127.0.0.1", resolve));
const url = `http://127.0.0.1:${server.address().port}/`;
const browser = await launch();

after(async () => {
  await browser.close();
  server.closeAllConnections();
  server.close();
  rmSync(folder, { recursive: true, force: true, maxRetries: 5 });
});

const everywhere = (tabs, work, given) => Promise.all(tabs.map((tab) => tab.evaluate(work, given)));
const reach = (tabs, condition, given) =>
  until(String(condition), async () => (await everywhere(tabs, condition, given)).every(Boolean), {
    timeoutMs: 20_000,
  });
const haveUser = (tabs, user) => reach(tabs, (name) => (session?.user ?? null) === name, user);
const signIn = (tab, user) => tab.evaluate((name) => sessions.signIn(name).then(() => {}), user);
const advance = (tabs, ms) => everywhere(tabs, (by) => void (window.clockOffset += by), ms);
const isStored = (tab, text) => tab.evaluate((part) => window.isStored(part), text);

/** Runs a test in a new profile. The first tab that it opens is the leader. */
function scenario(name, options, work, isLazy = false) {
  if (runsAllCases && !isLazy) scenario(`openSharedLazy(): ${name}`, options, work, true);
  test(name, async () => {
    const context = await browser.newContext();
    if (isLazy) await context.addInitScript("window.isLazy = true");
    const problems = [];
    context.on("weberror", (event) => problems.push(event.error().stack));
    context.on("console", (message) => ["error", "warning"].includes(message.type()) && problems.push(message.text()));
    const start = async (tab) => {
      await tab.waitForFunction(() => window.start);
      await tab.evaluate((given) => window.start(given), { name: "app", options });
      return tab;
    };
    const open = async (clock = 0) => {
      const tab = await context.newPage();
      await tab.goto(`${url}?clock=${clock}`);
      return start(tab);
    };
    const reload = (tab) => tab.reload().then(() => start(tab));
    try {
      await work({ open, reload, start });
      assert.deepEqual(problems, []);
    } finally {
      await context.close();
    }
  });
}

scenario("a session survives a reload and its leader, and signing out erases it", {}, async ({ open, reload }) => {
  const [leader, second, third] = [await open(), await open(), await open()];
  await second.evaluate(async () => {
    const ada = await sessions.signIn("ada", { data: { token: "ada-token", since: new Date(5) } });
    await ada.db.set("large", "0123456789".repeat(500_000));
    await ada.cache.wrap("orders", () => "ada-orders");
  });
  await haveUser([leader, third], "ada");
  await leader.close();
  await reload(third);
  const read = async () => [
    session.data.since.getTime(),
    (await session.db.get("large")) === "0123456789".repeat(500_000),
    await session.cache.get("orders"),
  ];
  for (const result of await everywhere([second, third], read)) assert.deepEqual(result, [5, true, "ada-orders"]);
  assert.deepEqual(await third.evaluate(() => [...new Set(states)]), ["ada"]);
  assert.ok(await isStored(third, "ada-token"));

  await third.evaluate(() => session.signOut("rejected"));
  for (const secret of ["ada-token", "ada-orders", "0123456789"]) assert.equal(await isStored(third, secret), false);
  await reach([second, third], () => !session && sessions.get().endReason === "rejected");
});

scenario("nothing of the previous user reaches the next one", {}, async ({ open }) => {
  const tabs = [await open(), await open(), await open()];
  await signIn(tabs[0], "ada");
  await haveUser(tabs, "ada");
  const previous = tabs.slice(0, 2);
  await everywhere(previous, async () => {
    const ada = (window.ada = session);
    await ada.db.set("cart", "ada-cart");
    window.loads = 0;
    window.cart = window.liveKey(ada.db, "cart");
    window.profile = window.liveWrap(ada.cache, ada.tabKey("profile"), () => (window.loads++, "ada-profile"));
    for (const store of [window.cart, window.profile]) store.subscribe(() => {});
    await new Promise((started) => {
      const load = () => new Promise((resolve) => started(void (window.finishLoad = resolve)));
      window.loading = outcome(ada.cache.wrap(ada.tabKey("slow"), load));
    });
    window.popping = outcome(ada.db.blpop("queue", 0));
    window.messages = [];
    await ada.db.subscribe("news", ({ message }) => window.messages.push(message));
    window.other = ada.db.client();
    await ada.db.watch("cart");
    window.writing = (async () => {
      while (!ada.signal.aborted) await outcome(window.other.incr("ada-counter"));
    })();
  });
  await reach(previous, () => window.cart.get().data && window.profile.get().data);

  await tabs[2].evaluate(async () => (await sessions.signIn("bob")).db.set("cart", "bob-cart"));
  await haveUser(tabs, "bob");
  await tabs[2].evaluate(() => session.db.publish("news", "for bob"));
  const late = await everywhere(previous, async () => {
    const { ada } = window;
    window.finishLoad("ada-slow");
    await Promise.all([window.writing, ada.signOut(), ada.extend(), window.profile.refresh()]);
    const attempts = [
      window.loading,
      window.popping,
      ada.db.get("cart"),
      ada.db.set("late", 1),
      ada.db.multi().set("late", 1).exec(),
      ada.db.binary().get("cart"),
      ada.db.transaction("cart", async (_, multi) => multi.set("late", 1)),
      ada.db.subscribe("news"),
      window.other.set("late", 1),
      ada.cache.set("late", 1),
      ada.cache.wrap("late", () => window.loads++),
    ];
    return {
      outcomes: [...new Set(await Promise.all(attempts.map(outcome)))],
      shown: [window.cart.get().data, window.profile.get().data, window.cart.get().error, ...window.messages],
      loads: window.loads,
      transaction: await session.db.multi().get("cart").exec(),
    };
  });
  const shown = [undefined, undefined, undefined];
  for (const result of late)
    assert.deepEqual(result, { outcomes: ["ClosedError"], shown, loads: 1, transaction: ["bob-cart"] });
  const keys = await tabs[2].evaluate(() => session.db.keys("*"));
  assert.deepEqual(keys.toSorted(), ["cart", "session:active-at", "session:current"]);
});

scenario("a session that expired while no tab was open is erased on opening", {}, async ({ open }) => {
  const first = await open();
  await first.evaluate(async () => (await sessions.signIn("ada")).cache.set("orders", "ada-orders"));
  await first.close();
  const early = await open(29 * MINUTE);
  assert.equal(await early.evaluate(() => session.cache.get("orders")), "ada-orders");
  await early.close();
  const late = await open(31 * MINUTE);
  assert.deepEqual(await late.evaluate(() => [states[0], sessions.get().endReason]), ["nobody", "idle"]);
  assert.equal(await isStored(late, "ada-orders"), false);
});

const TIMEOUTS = { idleTimeout: "10m", absoluteTimeout: "15m", warnBefore: "2m" };

scenario("activity in one tab extends the session in all, up to the absolute timeout", TIMEOUTS, async ({ open }) => {
  const tabs = [await open(), await open()];
  await signIn(tabs[0], "ada");
  await haveUser(tabs, "ada");
  await advance(tabs, 8 * MINUTE);
  await reach(tabs, () => sessions.get().warning === "idle");
  await tabs[1].keyboard.press("Shift");
  await reach(tabs, () => sessions.get().warning === undefined);
  await advance(tabs, 5 * MINUTE);
  await reach(tabs, () => sessions.get().warning === "absolute");
  await tabs[0].evaluate(() => session.extend());
  await advance(tabs, 2 * MINUTE);
  await reach(tabs, () => !session && sessions.get().endReason === "absolute");
  for (const reasons of await everywhere(tabs, () => warnings.map(({ reason }) => reason)))
    assert.deepEqual(reasons, ["idle", "absolute"]);
});

scenario("before any timer fires, an expired session is unreadable and cannot be revived", {}, async ({ open }) => {
  const tabs = [await open(), await open()];
  for (const tab of tabs) {
    await signIn(tab, "ada");
    const read = await tab.evaluate(async () => {
      await session.db.set("cart", "ada-cart");
      // These fill the read cache of a follower.
      for (let count = 0; count < 3; count++) await session.db.get("cart");
      window.clockOffset += 31 * 60_000;
      dispatchEvent(new Event("keydown"));
      return outcome(session.db.get("cart"));
    });
    assert.equal(read, "ClosedError");
    await haveUser(tabs, null);
    assert.equal(await isStored(tab, "ada-cart"), false);
    await everywhere(tabs, () => void (window.clockOffset = 0));
  }
});

scenario("tab keys survive a reload, and differ in other and duplicated tabs", {}, async ({ open, reload, start }) => {
  const [first, second] = [await open(), await open()];
  await first.evaluate(async () => (await sessions.signIn("ada")).db.set(session.tabKey("draft"), "Dear Bob"));
  const [copy] = await Promise.all([
    first.waitForEvent("popup"),
    first.evaluate(() => void window.open(location.href)),
  ]);
  await copy.waitForLoadState();
  assert.ok(await copy.evaluate(() => sessionStorage.length > 0));
  await start(copy);
  await reload(first);
  await reload(copy);
  const drafts = await everywhere([first, second, copy], () => session.db.get(session.tabKey("draft")));
  assert.deepEqual(drafts, ["Dear Bob", null, null]);
});

scenario("openShared() rejects without a store", {}, async ({ open }) => {
  const tab = await open();
  for (const options of [undefined, {}, { storage: "app" }]) {
    const opening = tab.evaluate((given) => window.openShared("other", given), options);
    await assert.rejects(opening, /TypeError: openShared\(\) needs the storage option/);
  }
});

scenario("a frame does not take the tab keys of its page", {}, async ({ open, reload, start }) => {
  const tab = await open();
  await tab.evaluate(async () => (await sessions.signIn("ada")).db.set(session.tabKey("draft"), "Dear Bob"));
  const [frame] = await Promise.all([
    tab.waitForEvent("framenavigated"),
    tab.evaluate(() => void (document.body.innerHTML = '<iframe src="/"></iframe>')),
  ]);
  await start(frame);
  assert.equal(await frame.evaluate(() => session.db.get(session.tabKey("draft"))), null);
  await reload(tab);
  assert.equal(await tab.evaluate(() => session.db.get(session.tabKey("draft"))), "Dear Bob");
});

scenario("a page that is reloaded during a load releases its lock", {}, async ({ open, reload }) => {
  const [leader, tab] = [await open(), await open()];
  await signIn(tab, "ada");
  const load = () => new Promise((started) => session.cache.wrap("slow", () => (started(), new Promise(() => {}))));
  await tab.evaluate(load);
  const locks = () => leader.evaluate(() => session.db.exists("cache:k:slow"));
  assert.equal(await locks(), 1);
  await leader.evaluate(() => session.db.persist("cache:k:slow"));
  await reload(tab);
  await until(async () => (await locks()) === 0, { timeoutMs: 20_000 });
});

scenario("a write is sent without waiting for a reply, even after the deadline", {}, async ({ open }) => {
  const [, follower] = [await open(), await open()];
  await signIn(follower, "ada");
  const wasSent = await follower.evaluate(async () => {
    const sent = [];
    const { postMessage } = BroadcastChannel.prototype;
    BroadcastChannel.prototype.postMessage = function (message) {
      sent.push(...Object.values(message).filter(ArrayBuffer.isView));
      postMessage.call(this, message);
    };
    const write = async (value) => {
      void outcome(session.db.set(session.tabKey("draft"), value));
      for (let count = 0; count < 50; count++) await undefined;
      return sent.some((bytes) => new TextDecoder().decode(bytes).includes(value));
    };
    await session.db.ping();
    const before = await write("first draft");
    window.clockOffset += 31 * 60_000;
    return [before, await write("second draft")];
  });
  assert.deepEqual(wasSent, [true, true]);
});

scenario("writes and throttled queries are saved when the page is left", {}, async ({ open, reload }) => {
  const tabs = [await open(), await open()];
  await signIn(tabs[0], "ada");
  await haveUser(tabs, "ada");
  const queryKey = ["note"];
  // The follower goes first, and then the leader.
  for (const tab of tabs.toReversed()) {
    await tab.evaluate(async (key) => {
      const client = await window.queryClientOf(session, { key: session.tabKey("queries"), throttle: 3_600_000 });
      client.setQueryData(key, "query");
      addEventListener("pagehide", () => {
        void outcome(session.db.set(session.tabKey("draft"), "command"));
        void outcome(session.cache.set(session.tabKey("draft"), "entry"));
      });
    }, queryKey);
    await reload(tab);
    const saved = await tab.evaluate(
      async (key) => [
        await session.db.get(session.tabKey("draft")),
        await session.cache.get(session.tabKey("draft")),
        (await window.queryClientOf(session, { key: session.tabKey("queries") })).getQueryData(key),
      ],
      queryKey,
    );
    assert.deepEqual(saved, ["command", "entry", "query"]);
  }
});

scenario("concurrent sign-ins leave one user, and the same user keeps the session", {}, async ({ open }) => {
  const tabs = [await open(), await open(), await open()];
  for (let round = 0; round < 5; round++) {
    const attempt = (user) => outcome(sessions.signIn(user).then((own) => own.db.sadd("writers", user)));
    await Promise.all(tabs.map((tab, index) => tab.evaluate(attempt, `user ${round}.${index}`)));
    const winner = JSON.stringify(await tabs[0].evaluate(() => db.smembers("writers")));
    await reach(tabs, (writers) => JSON.stringify([session?.user]) === writers, winner);
  }
  await everywhere(tabs, () => sessions.signIn("ada").then(() => {}));
  await haveUser(tabs, "ada");
  await tabs[0].evaluate(async () => (await sessions.signIn("ada")).db.set("cart", "tea"));
  await tabs[1].evaluate(() => sessions.signIn("ada", { data: "new token" }).then(() => {}));
  await reach(tabs, () => session.data === "new token");
  assert.deepEqual(await everywhere(tabs, () => session.db.get("cart")), ["tea", "tea", "tea"]);
});

scenario("a tab that closes during a switch never mixes the users", {}, async ({ open }) => {
  const leader = await open();
  const follower = await open();
  for (const tab of [await open(), leader]) {
    await follower.evaluate(async () => (await sessions.signIn("ada")).db.set("cart", "ada-cart"));
    await haveUser([tab], "ada");
    // It leaves as soon as it has asked for the wipe.
    const switching = tab.evaluate(
      () =>
        new Promise(() => {
          sessions.subscribe((state) => state.session || location.assign("/elsewhere"));
          void outcome(sessions.signIn("bob"));
        }),
    );
    await Promise.all([tab.waitForURL("**/elsewhere"), switching.catch(() => {})]);
    const next = await open();
    const [user, cart] = await next.evaluate(async () => [session?.user, await session?.db.get("cart")]);
    assert.ok(user === "ada" || !cart, `${user} sees ${cart}`);
  }
});

scenario("a session whose record is lost or corrupt is erased", {}, async ({ open }) => {
  const tabs = [await open(), await open()];
  for (const command of [
    ["DEL", "session:current"],
    ["SET", "session:current", "{"],
    ["DEL", "session:active-at"],
  ]) {
    await tabs[1].evaluate(async () => (await sessions.signIn("ada")).db.set("cart", "ada-cart"));
    await tabs[0].evaluate((args) => outcome(db.call(...args)), command);
    await reach(tabs, async () => !session && (await db.dbsize()) === 0);
  }
});

scenario("a sign-out that cannot erase the store rejects, and is repeated", {}, async ({ open }) => {
  const tab = await open();
  const result = await tab.evaluate(async () => {
    const ada = await sessions.signIn("ada");
    await ada.db.set("cart", "ada-cart");
    const { transaction } = IDBDatabase.prototype;
    IDBDatabase.prototype.transaction = function (names, mode, settings) {
      if (mode !== "readwrite") return transaction.call(this, names, mode, settings);
      throw new DOMException("the disk has failed", "UnknownError");
    };
    const failure = await outcome(ada.signOut());
    IDBDatabase.prototype.transaction = transaction;
    return [failure, session, sessions.get().endReason, await outcome(ada.db.get("cart"))];
  });
  assert.deepEqual(result, ["StorageError", null, undefined, "ClosedError"]);
  await reach([tab], () => sessions.get().endReason === "signed-out");
  assert.equal(await isStored(tab, "ada-cart"), false);
});

scenario("the hooks follow a switch and a sign-out", {}, async ({ open }) => {
  const tabs = [await open(), await open()];
  const show = (text) => reach(tabs, (expected) => document.body.innerText === expected, text);
  await everywhere(tabs, () => window.render());
  await show("signed out");
  await tabs[0].evaluate(async () => (await sessions.signIn("ada")).db.set("cart", "tea"));
  await show("hello ada, cart tea");
  await signIn(tabs[1], "bob");
  await show("hello bob, cart null");
  await tabs[0].evaluate(() => session.signOut());
  await show("signed out");
});

scenario("wrong arguments fail at once, and closing does not sign out", {}, async ({ open, reload }) => {
  const tab = await open();
  await signIn(tab, "ada");
  const failures = [
    ["openSessions({})", /needs a client from openShared/],
    ["openSessions(db, { idle: 5 })", /no option "idle"/],
    ["openSessions(db, '5m')", /must be an object/],
    ["openSessions(db, { idleTimeout: '5 minutes' })", /idleTimeout must be a number of milliseconds/],
    ["openSessions(db, { absoluteTimeout: 0 })", /absoluteTimeout must be more than 0/],
    ["openSessions(db, { warnBefore: '1h' })", /warnBefore must be shorter/],
    ["openSessions(db, { onWarning: true })", /onWarning must be a function/],
    ["openSessions(db, { activityEvents: 'keydown' })", /activityEvents must be an array/],
    ["openSessions(db, { cache: { ttl: -1 } })", /ttl must be/],
    ["sessions.signIn(7)", /non-empty string/],
    ["sessions.signIn('bob', { token: 'a' })", /no option "token"/],
    ["sessions.signIn('bob', { data: () => {} })", /function/],
    ["session.signOut({})", /reason must be a string/],
  ];
  for (const [code, message] of failures) await assert.rejects(tab.evaluate(code), message, code);
  const read = await tab.evaluate(async () => {
    const ada = session;
    await db.close();
    return [session, await outcome(ada.db.get("cart")), await outcome(sessions.signIn("bob"))];
  });
  assert.deepEqual(read, [null, "ClosedError", "ClosedError"]);
  await reload(tab);
  await haveUser([tab], "ada");
});

scenario("TanStack Query's cache is restored for its user only", {}, async ({ open, reload }) => {
  const tabs = [await open(), await open()];
  const fetchOrders = async (options) => {
    const client = await window.queryClientOf(session, options);
    const queryFn = () => ({ owner: session.user, at: new Date(5), fetchedIn: performance.timeOrigin });
    const { owner, at, fetchedIn } = await client.fetchQuery({ queryKey: ["orders"], queryFn, staleTime: Infinity });
    return [owner, at.getTime(), fetchedIn === performance.timeOrigin ? "fetched" : "restored"];
  };
  await signIn(tabs[1], "ada");
  assert.deepEqual(await tabs[1].evaluate(fetchOrders, { throttle: 10 }), ["ada", 5, "fetched"]);
  await reach(tabs, async () => (await db.get("tanstack-query"))?.includes("fetchedIn"));
  await reload(tabs[1]);
  assert.deepEqual(await tabs[1].evaluate(fetchOrders, { throttle: 3_600_000 }), ["ada", 5, "restored"]);

  // Hiding the page saves at once. Then a throttled write and a request are pending when the user changes.
  await tabs[1].evaluate(async () => {
    window.adaClient = await window.queryClientOf(session);
    window.adaClient.setQueryData(["note"], "ada-note");
    document.dispatchEvent(new Event("visibilitychange"));
    window.adaClient.setQueryData(["unsaved"], "ada-unsaved");
    const queryFn = () => new Promise((resolve) => (window.respond = resolve));
    void outcome(window.adaClient.fetchQuery({ queryKey: ["slow"], queryFn }));
  });
  await until(() => isStored(tabs[0], "ada-note"));
  await signIn(tabs[0], "bob");
  await haveUser(tabs, "bob");
  const left = await tabs[1].evaluate(async () => {
    const count = window.adaClient.getQueryCache().getAll().length;
    window.respond("ada-slow");
    window.adaClient.setQueryData(["late"], "ada-late");
    document.dispatchEvent(new Event("visibilitychange"));
    return [count, await session.db.get("tanstack-query")];
  });
  assert.deepEqual(left, [0, null]);
  assert.deepEqual(await tabs[1].evaluate(fetchOrders), ["bob", 5, "fetched"]);
  assert.equal(await isStored(tabs[0], "ada-"), false);
});

// Playwright keeps every page visible and disables the back/forward cache.
test("frozen and cached tabs catch up with an extension and with a switch", async () => {
  const piped = await pipedIn(join(folder, "profile"));
  const open = async () => {
    const tab = await piped.page(url);
    await tab.evaluate(() => window.start({ name: "app" }));
    return tab;
  };
  try {
    // The active tab leads, because Chromium often does not cache a page that is left during a failover.
    const [active, frozen, cached] = [await open(), await open(), await open()];
    await active.show();
    await active.evaluate(async () => (await sessions.signIn("ada")).db.set("cart", "ada-cart"));
    await haveUser([frozen, cached], "ada");
    const whileAway = async (clock, work) => {
      await everywhere(
        [frozen, cached],
        (offset) => {
          const ada = session;
          states.length = 0;
          window.results = undefined;
          const onResume = async () => {
            window.clockOffset = offset;
            // A tab may learn of the switch before this event.
            const isHidden = sessions.get().checking || session !== ada;
            const [read] = await Promise.all([outcome(ada.db.get("cart")), outcome(ada.db.set("late", 1))]);
            window.results = [isHidden, read];
          };
          document.addEventListener("resume", onResume, { once: true });
        },
        clock,
      );
      await frozen.freeze(true);
      await cached.evaluate(() => void setTimeout(() => location.assign("/elsewhere")));
      await until(() => cached.evaluate(() => location.pathname === "/elsewhere").catch(() => false));
      await work();
      await frozen.freeze(false);
      await cached.evaluate(() => void setTimeout(() => history.back()));
      await until(() => cached.evaluate(() => location.pathname === "/").catch(() => false));
      await reach([frozen, cached], () => window.results && !sessions.get().checking);
      await active.show();
      return everywhere([frozen, cached], () => window.results);
    };

    const extended = await whileAway(40 * MINUTE, async () => {
      await advance([active], 20 * MINUTE);
      await active.evaluate(() => session.extend());
      await advance([active], 20 * MINUTE);
    });
    for (const results of extended) assert.deepEqual(results, [true, "ada-cart"]);

    const switched = await whileAway(40 * MINUTE, () =>
      active.evaluate(async () => (await sessions.signIn("bob")).db.set("cart", "bob-cart")),
    );
    for (const results of switched) assert.deepEqual(results, [true, "ClosedError"]);
    await haveUser([frozen, cached, active], "bob");
    for (const seen of await everywhere([frozen, cached], () => states)) assert.ok(!seen.includes("ada"), String(seen));
    assert.deepEqual(await active.evaluate(() => session.db.mget("cart", "late")), ["bob-cart", null]);
  } finally {
    await piped.kill();
  }
});

test("cachelet/session imports no engine", async () => {
  const stdin = { contents: 'export * from "cachelet/session";', resolveDir: folder };
  const { metafile } = await build({ ...BUNDLE, stdin, metafile: true });
  assert.deepEqual(
    Object.keys(metafile.inputs).filter((path) => /dist\/(?:wasm|platform|tabs)\//.test(path)),
    [],
  );
});
