// A live client in Chromium, when its token function, a download or IndexedDB fails or never responds.
// needs: chromium
/* global connectLive, follow, lib, live, outcome, session, sessions, start, states */
import assert from "node:assert/strict";
import { after } from "node:test";
import { becomes, readStored, startSite } from "../browser/faulty-site.mjs";
import { sampledTest } from "../memory/support/selection.mjs";
import { until } from "../support/wait.mjs";
import { startServer, tokenFor } from "./hosts.mjs";

const test = sampledTest(/token function/, /^signOut/, /connection is closed/, /^a null token signs/);

const host = await startServer();
after(() => host.close());

/** Runs in a page. Without a token, the page behaves as if it were offline. */
function setUp({ url, user, token }) {
  window.token = token;
  window.states = {};
  window.connectLive = async (options) => {
    const fetchToken = async () => (window.token === undefined ? Promise.reject(new Error("offline")) : window.token);
    window.live = await lib.connect(url, { token: fetchToken, connectTimeout: token ? 30_000 : 100, ...options });
  };
  window.follow = (name, client = live, label = name) =>
    void lib.liveKey(client, `{${user}}:${name}`).subscribe(({ data, error }) => (states[label] = data ?? error?.name));
}

let users = 0;

/** Creates a user with a cart, and a browser for their visits. */
async function newUser(t) {
  const [site, user] = [await startSite(t), `user${++users}`];
  const set = (name, ...args) => host.call("SET", `{${user}}:${name}`, ...args);
  await set("cart", "private");
  const visit = async ({ isOffline = false, path } = {}) => {
    const tab = await site.open(undefined, path);
    await tab.evaluate(setUp, { url: host.url, user, token: isOffline ? undefined : await tokenFor(user) });
    return tab;
  };
  return { site, user, set, visit };
}

test("connect() reports a token function that hangs, throws, or returns a page or JSON", async (t) => {
  const tab = await (await newUser(t)).visit();
  const failures = [
    ["token: () => new Promise(() => {}), connectTimeout: 50", /^ClosedError: .*token function .* 50 ms/],
    ["token: () => { throw new Error('no network') }", /no network/],
    ["token: () => fetch('/token').then((response) => response.text())", /^TypeError: the token is an HTML/],
    ["token: () => JSON.stringify({ token })", /^TypeError: the token is a JSON/],
    ["token: JSON.stringify(token)", /^TypeError: the token is a JSON/],
    ["token: () => fetch('/token')", /^TypeError: token must be a string/],
    ["token: '[not json'", /WRONGPASS/],
  ];
  for (const [options, expected] of failures) {
    const message = await tab.evaluate(`outcome(connectLive({ ${options} }))`);
    assert.match(message, expected);
    assert.doesNotMatch(message, /cachelet1/);
  }
  await Promise.all([
    tab.waitForEvent("console", (message) => message.text().includes("the token is an HTML")),
    tab.evaluate(() => connectLive({ token: () => "<html></html>", offline: true })),
  ]);
});

test("signOut() of any client ends all clients of the same connect()", async (t) => {
  const tab = await (await newUser(t)).visit();
  for (const index of [0, 2]) {
    await tab.evaluate(async () => {
      await connectLive({ offline: true });
      window.clients = [live, live.client(), live.client().client()];
      window.clients.forEach((client, at) => follow("cart", client, at));
    });
    await becomes(tab, () => Object.values(states), Array(3).fill("private"));
    await tab.evaluate((at) => lib.signOut(window.clients[at]), index);
    await becomes(tab, () => Object.values(states), Array(3).fill("SignedOutError"));
    await becomes(tab, () => indexedDB.databases(), []);
  }
});

const hasStored = (tab, text, expected = true) =>
  until(
    `${text} is ${expected ? "stored" : "erased"}`,
    async () => (await tab.evaluate(readStored)).includes(text) === expected,
  );

/** Follows the cart until it is saved. `window.connection` is then the client's connection to IndexedDB. */
async function saveCart(tab) {
  await tab.evaluate(async () => {
    const { transaction } = IDBDatabase.prototype;
    IDBDatabase.prototype.transaction = function (names, mode) {
      if (mode === "readwrite") window.connection = this;
      return transaction.call(this, names, mode);
    };
    await connectLive({ offline: true });
    follow("cart");
  });
  await becomes(tab, () => states.cart, "private");
  await hasStored(tab, "private");
  return tab;
}

const STORE_FAULTS = {
  "connection is closed": () => window.connection.close(),
  "transactions abort": () => {
    IDBObjectStore.prototype.clear = function () {
      this.transaction.abort();
    };
  },
};

for (const [name, fault] of Object.entries(STORE_FAULTS)) {
  test(`a revocation erases the offline values if IndexedDB's ${name}`, async (t) => {
    const { user, visit } = await newUser(t);
    const tab = await saveCart(await visit());
    await tab.evaluate(fault);
    await host.revoke(user);
    if (name === "transactions abort") await becomes(tab, () => indexedDB.databases(), []);
    else await hasStored(tab, "private", false);
    await tab.evaluate(async () => {
      window.token = undefined;
      await connectLive({ offline: true, connectTimeout: 100 });
      follow("cart", live, "offline");
    });
    await becomes(tab, () => states.offline, "ClosedError");
  });
}

test("a client reconnects to IndexedDB, but does not undo a sign-out that it has missed", async (t) => {
  const { set, visit } = await newUser(t);
  const [tab, other] = [await saveCart(await visit()), await visit({ isOffline: true })];
  await tab.evaluate(() => window.connection.close());
  await set("cart", "second");
  await hasStored(tab, "second");
  await tab.evaluate(() => window.connection.close());
  await other.evaluate(() => connectLive({ offline: true }).then(() => lib.signOut(live)));
  await set("cart", "third");
  await becomes(tab, () => states.cart, "SignedOutError");
  await becomes(tab, () => indexedDB.databases(), []);
});

test("offline values are read and erased after a deploy has removed all lazy chunks", async (t) => {
  const { site, visit } = await newUser(t);
  await (await saveCart(await visit())).close();
  site.hasLazyChunks = false;
  const tab = await visit({ isOffline: true });
  await tab.evaluate(() => connectLive({ offline: true }).then(() => follow("cart")));
  await becomes(tab, () => states.cart, "private");
  await tab.evaluate(() => lib.signOut(live));
  await becomes(tab, () => indexedDB.databases(), []);
});

test("offline values expire, before a visit and during one", async (t) => {
  const { user, set, visit } = await newUser(t);
  const names = ["before", "during", "persisted"];
  for (const name of names) await set(name, "shown", "EX", 3_600);
  const online = await saveCart(await visit());
  await online.evaluate((all) => all.forEach((name) => follow(name)), names);
  await becomes(online, () => Object.values(states), ["private", "shown", "shown", "shown"]);
  await host.call("EXPIRE", `{${user}}:during`, 3 * 3_600);
  await host.call("PERSIST", `{${user}}:persisted`);
  await set("cart", "the last change");
  await hasStored(online, "the last change");
  await online.close();

  const tab = await visit({ isOffline: true });
  await tab.evaluate(async (all) => {
    window.clockOffset = 2 * 3_600_000;
    await connectLive({ offline: true });
    for (const name of all) follow(name);
  }, names);
  await becomes(tab, () => states, { before: "ClosedError", during: "shown", persisted: "shown" });
  await tab.evaluate(() => (window.clockOffset *= 2));
  await becomes(tab, () => states, { before: "ClosedError", during: "ClosedError", persisted: "shown" });
});

/** Runs in a page. */
async function followInSession() {
  if (!window.sessions) await start();
  await connectLive({ offline: true, session: await sessions.signIn("ada") });
  follow("cart");
}

/** The start of the saved reply, as a session stores it. */
const SAVED_CART = btoa("$7\r\nprivate\r");

test("live clients and their offline values end with their browser session", async (t) => {
  const { visit } = await newUser(t);
  const tabs = [await visit(), await visit({ isOffline: true })];
  for (const tab of tabs) {
    await tab.evaluate(followInSession);
    await becomes(tab, () => states.cart, "private");
    await hasStored(tab, SAVED_CART);
  }
  await tabs[1].evaluate(() => (window.ended = session).signOut());
  assert.ok(!(await tabs[1].evaluate(readStored)).includes(SAVED_CART));
  for (const tab of tabs) await becomes(tab, () => states.cart, "SignedOutError");
  for (const [options, expected] of [
    ["session: ended, offline: true", /^SignedOutError/],
    ["session: null", /^TypeError: the session option must/],
    ["session: ended, token: 'full'", /^TypeError: the session option requires/],
  ])
    assert.match(await tabs[1].evaluate(`outcome(connectLive({ ${options} }))`), expected);
});

for (const cause of ["a null token", "a call of signOut()"])
  test(`${cause} signs a session's client out without the engine, also after a reload`, async (t) => {
    const { site, visit } = await newUser(t);
    const first = await visit({ path: "/lazy" });
    await first.evaluate(followInSession);
    await hasStored(first, SAVED_CART);
    await first.close();
    const resume = async () => {
      await start();
      await connectLive({ offline: true, session });
      follow("cart");
      // Chromium holds the promise of evaluate() weakly, and loses its result if the engine's start causes a garbage
      // collection among the same microtasks.
      await new Promise((resolve) => setTimeout(resolve));
    };

    site.engine = "silent";
    const second = await visit({ path: "/lazy", isOffline: true });
    await second.evaluate(resume);
    await second.evaluate(cause === "a null token" ? "token = null" : "lib.signOut(live)");
    await becomes(second, () => states.cart, "SignedOutError");
    await second.close();

    site.recover();
    const third = await visit({ path: "/lazy", isOffline: true });
    await third.evaluate(resume);
    await becomes(third, () => states.cart, "ClosedError");
    await becomes(third, () => session.db.keys("session:live*"), []);
    await becomes(third, () => Object.keys(localStorage).filter((key) => key.includes("offline")), []);
  });

test("offline values are erased if their session expires while no tab is open", async (t) => {
  const { visit } = await newUser(t);
  const [first, next] = [await visit(), await visit({ isOffline: true })];
  await first.evaluate(followInSession);
  await hasStored(first, SAVED_CART);
  await first.close();
  await next.evaluate(() => ((window.clockOffset = 3_600_000), start()));
  assert.ok(!(await next.evaluate(readStored)).includes(SAVED_CART));
});

test("a session holds at most 1,000 offline keys, and a revocation deletes them", async (t) => {
  const { user, visit } = await newUser(t);
  const tab = await visit();
  await tab.evaluate(followInSession);
  const readCounts = async () =>
    Promise.all((await session.db.keys("session:live:*")).map((key) => session.db.hlen(key)));
  await becomes(tab, readCounts, [1]);
  await tab.evaluate(async () => {
    const [key] = await session.db.keys("session:live:*");
    await session.db.hset(key, { ...Array(990).fill("[]") });
    for (let index = 0; index < 50; index++) follow(`item:${index}`);
    await live.ping();
  });
  await becomes(tab, readCounts, [1_000]);
  await host.revoke(user);
  await becomes(tab, readCounts, []);
});

test("connect() with a full token rejects if its chunk is missing or never arrives", async (t) => {
  const { site, visit } = await newUser(t);
  const [missing, stalled] = [await visit(), await visit()];
  const attempt = () => ((window.speed = 1_000), outcome(connectLive({ token: "full" })));
  site.hasLazyChunks = false;
  assert.match(await missing.evaluate(() => outcome(connectLive({ token: "full" }))), /Failed to fetch/);
  await stalled.route("**/trusted-*", () => {});
  assert.match(await stalled.evaluate(attempt), /^ClosedError: .*did not download the client/);
});

test("a sign-out warns if IndexedDB never confirms the deletion", async (t) => {
  const tab = await saveCart(await (await newUser(t)).visit());
  await Promise.all([
    tab.waitForEvent("console", (message) => message.text().includes("not confirmed the deletion")),
    tab.evaluate(() => {
      window.speed = 100;
      indexedDB.deleteDatabase = () => new EventTarget();
      return lib.signOut(live);
    }),
  ]);
  await hasStored(tab, "private", false);
});
