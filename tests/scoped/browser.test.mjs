// Uses examples/live in Chromium against workerd. The tests run in order, and each continues with the same two browsers.
// needs: chromium
import assert from "node:assert/strict";
import { after, afterEach, test } from "node:test";
import { isDeepStrictEqual } from "node:util";
import axe from "axe-core";
import { TOKEN_PREFIX } from "../../dist/resp/scoped-protocol.js";
import { launch } from "../js/chromium.mjs";
import { enginesIn } from "../support/downloads.mjs";
import { until } from "../support/wait.mjs";
import { startExample } from "./example.mjs";
import { tokenFor } from "./hosts.mjs";

/** Markup, a glob character, and the other user's name as a prefix. */
const BOB = "Ada:<img src=x>*";
const ADA_CART = "user:Ada:cart";
const STALE = "Stale: reconnecting…";

const [example, browser] = await Promise.all([startExample(), launch()]);
const { step } = example;
after(() => Promise.all([browser.close(), example.close()]));

// The example has no error boundary, so this also catches anything that useKey() throws.
const uncaught = [];
afterEach(() => assert.deepEqual(uncaught.splice(0), []));

/** `tab.traffic` records its WebSockets, the tokens that it sent on them, and everything that they received. */
async function openTab(context) {
  const tab = await context.newPage();
  const traffic = { sockets: 0, tokens: 0, received: "" };
  tab.on("pageerror", (error) => uncaught.push(error));
  tab.on("websocket", (socket) => {
    traffic.sockets++;
    socket.on("framesent", ({ payload }) => payload.includes(TOKEN_PREFIX) && traffic.tokens++);
    socket.on("framereceived", ({ payload }) => (traffic.received += payload));
  });
  await tab.goto(example.origin);
  return Object.assign(tab, { traffic });
}

const press = (tab, name) => tab.getByRole("button", { name, exact: true }).click();
const setAssam = (count) => step("call", ["HSET", ADA_CART, "Assam", count]);
const isSignedOut = (tab) => tab.getByRole("heading", { name: "Demo sign-in" }).waitFor();

async function becomes(read, expected) {
  await until(async () => isDeepStrictEqual(await read(), expected)).catch(async () =>
    assert.deepEqual(await read(), expected),
  );
}

/** Runs in a page. */
function readView(parts) {
  const selectors = { status: "[role=status]", cart: "ul b", leaders: "ol li" };
  const text = (part) => Array.from(document.querySelectorAll(selectors[part]), (node) => node.textContent).join();
  return Object.fromEntries(parts.map((part) => [part, text(part)]));
}

/** Waits until the given parts of the page have this text. Unless stated otherwise, the page must be live. */
function shows(tab, parts) {
  const expected = { status: "Live", ...parts };
  return becomes(() => tab.evaluate(readView, Object.keys(expected)), expected);
}

/** Runs in a page. Returns the keys and replies in IndexedDB as one string. */
async function readSaved() {
  let text = "";
  for (const { name } of await indexedDB.databases()) {
    const opening = indexedDB.open(name);
    await new Promise((resolve) => opening.addEventListener("success", resolve));
    const store = opening.result.transaction("values").objectStore("values");
    const [keys, records] = [store.getAllKeys(), store.getAll()];
    opening.result.close();
    await new Promise((resolve) => records.addEventListener("success", resolve));
    const replies = records.result.flatMap((record) => [...(record.replies?.values() ?? [])]);
    text += [...keys.result, ...replies.map((bytes) => new TextDecoder().decode(bytes))].join();
  }
  return text;
}

const hasSaved = (tab, text) => until(`${text} is saved`, async () => (await tab.evaluate(readSaved)).includes(text));
const hasNoDatabase = (tab) => becomes(() => tab.evaluate(() => indexedDB.databases()), []);

async function signIn(tab, user) {
  await tab.getByLabel("Name").fill(user);
  await press(tab, "Sign in");
  await shows(tab);
}

const ada = await openTab(await browser.newContext({ viewport: { width: 360, height: 740 } }));
const bob = await openTab(await browser.newContext());
const leaders = `${BOB} 2,Ada 1`;

test("two users have their own carts and share the leaderboard", async () => {
  await Promise.all([signIn(ada, "Ada"), signIn(bob, BOB)]);
  await press(ada, "Add Assam");
  await press(bob, "Add Sencha");
  await press(bob, "Add Rooibos");
  await shows(ada, { cart: "1,0,0" });
  await shows(bob, { cart: "0,1,1" });
  for (const tab of [ada, bob]) await press(tab, "Order");
  for (const tab of [ada, bob]) await shows(tab, { cart: "0,0,0", leaders });
  assert.match(ada.traffic.received, /Assam/);
  assert.doesNotMatch(ada.traffic.received, /Sencha|user:Ada%/);
  assert.doesNotMatch(bob.traffic.received, /Assam|user:Ada:/);
});

test("the page is accessible and fits a phone", async () => {
  await ada.evaluate(axe.source);
  assert.deepEqual(await ada.evaluate(async () => (await globalThis.axe.run({ preload: false })).violations), []);
  assert.ok(await ada.evaluate(() => document.documentElement.scrollWidth <= innerWidth));
});

test("the Worker refuses invalid input, another user's name and another origin", async () => {
  const status = async (path, origin = example.origin) =>
    (await ada.request.post(`${example.origin}/api/${path}`, { headers: { origin } })).status();
  assert.equal(await status("sign-in?user=%00"), 400);
  assert.equal(await status("add?user=Ada&product=Coffee"), 400);
  assert.equal(await status(`token?user=${encodeURIComponent(BOB)}`), 401);
  assert.equal(await status("token?user=Ada", "null"), 403);
});

test("changes arrive on the same sockets after hibernation", async () => {
  const sockets = [ada.traffic.sockets, bob.traffic.sockets];
  const wakes = await step("wakes");
  await step("hibernate");
  for (const tab of [ada, bob]) {
    await press(tab, "Add Assam");
    await shows(tab, { cart: "1,0,0" });
  }
  assert.ok((await step("wakes")) > wakes);
  assert.deepEqual([ada.traffic.sockets, bob.traffic.sockets], sockets);
});

test("pages are stale during a deploy, and then catch up", async () => {
  await example.stop();
  for (const tab of [ada, bob]) await shows(tab, { status: STALE, cart: "1,0,0", leaders });
  await example.start();
  await setAssam(2);
  await shows(ada, { cart: "2,0,0", leaders });
  await shows(bob, { cart: "1,0,0", leaders });
});

test("an offline page keeps its values, and gets the missed changes when it is back", async () => {
  await ada.context().setOffline(true);
  await shows(ada, { status: STALE });
  await setAssam(303);
  await shows(ada, { status: STALE, cart: "2,0,0", leaders });
  await ada.context().setOffline(false);
  await shows(ada, { cart: "303,0,0", leaders });
});

test("the next visit shows the saved values as stale, without waiting for the server", async () => {
  await hasSaved(ada, "303");
  await step("setReachable", false);
  const held = [];
  await ada.route("**/api/token?*", (route) => held.push(route), { times: 1 });
  await ada.reload();
  await setAssam(4);
  await shows(ada, { status: STALE, cart: "303,0,0", leaders });
  const route = await until("the page requests a token", () => held[0]);
  await Promise.all([ada.waitForResponse((response) => response.status() === 503), route.continue()]);
  await shows(ada, { status: STALE, cart: "303,0,0", leaders });
  await step("setReachable", true);
  await shows(ada, { cart: "4,0,0", leaders });
});

test("an expired token is renewed on the same socket, and only when there is a change", async () => {
  const [before, idleTokens] = [{ ...ada.traffic }, bob.traffic.tokens];
  await step("advanceClock", 16 * 60_000);
  await setAssam(5);
  await shows(ada, { cart: "5,0,0" });
  assert.deepEqual([ada.traffic.sockets, ada.traffic.tokens], [before.sockets, before.tokens + 1]);
  assert.equal(bob.traffic.tokens, idleTokens);
});

test("a revocation erases the values, and a valid session then gets a new token", async () => {
  await step("setReachable", false);
  await step("revoke", "Ada");
  await shows(ada, { status: "Connecting…", cart: "–,–,–", leaders: "" });
  await becomes(() => ada.evaluate(readSaved), "");
  await step("setReachable", true);
  await shows(ada, { cart: "5,0,0", leaders });
  await hasSaved(ada, ADA_CART);
});

test("a revocation without a session signs out only that user", async () => {
  await hasSaved(bob, "Assam");
  await step("hibernate");
  // The page takes no part in this request, so only the revocation can tell it.
  await bob.request.post(`${example.origin}/api/sign-out`, {
    params: { user: BOB },
    headers: { origin: example.origin },
  });
  await isSignedOut(bob);
  await becomes(() => bob.evaluate(readSaved), "");
  await setAssam(6);
  await shows(ada, { cart: "6,0,0" });
});

for (const isOffline of [false, true]) {
  test(`signing out ${isOffline ? "offline" : "online"} deletes the database and signs out a second tab`, async () => {
    const second = await openTab(ada.context());
    await shows(second, { cart: "6,0,0" });
    await hasSaved(ada, ADA_CART);
    await ada.context().setOffline(isOffline);
    await Promise.all([
      isOffline ? ada.getByText("could not end your session").waitFor() : ada.waitForResponse("**/api/sign-out?*"),
      press(ada, "Sign out"),
    ]);
    for (const tab of [ada, second]) await isSignedOut(tab);
    await hasNoDatabase(ada);
    assert.equal(await ada.evaluate(() => localStorage.length), 0);
    await second.close();
    await ada.context().setOffline(false);
    await signIn(ada, "Ada");
  });
}

test("another user in the same browser replaces the saved values, even if the first has not signed out", async () => {
  await hasSaved(ada, ADA_CART);
  await ada.evaluate(() => localStorage.clear());
  const cleo = await openTab(ada.context());
  await signIn(cleo, "Cleo");
  await shows(cleo, { cart: "0,0,0", leaders });
  await hasSaved(cleo, "user:Cleo:cart");
  // The first user's tab can neither save its own values nor erase the new ones.
  await setAssam(7);
  await shows(ada, { cart: "7,0,0" });
  assert.doesNotMatch(await ada.evaluate(readSaved), /user:Ada:|Assam/);
  await step("revoke", "Ada");
  await isSignedOut(ada);
  assert.match(await ada.evaluate(readSaved), /user:Cleo:cart/);
  await shows(cleo);
});

/** Runs in a page. Follows a key with a client of its own, as `window[key]`. */
async function followAlone({ key, token, offline }) {
  const { connect, liveKey } = await import("/src/stdin.js");
  window.db = await connect(`ws://${location.host}/cache`, { token, offline });
  liveKey(window.db, key).subscribe((state) => (window[key] = state));
}

test("named storage is separate, and another user's token drops values without the server", async (t) => {
  const tab = await openTab(await browser.newContext());
  t.after(() => Promise.all([tab.context().close(), step("setReachable", true)]));
  const token = (user) => tokenFor(user, { read: ["own", "flags"], expiresIn: "2h" });
  const own = { key: "own", token: await token("Dan"), offline: true };
  const flags = { key: "flags", token: await token("public"), offline: "shared" };
  await step("call", ["MSET", "own", "private", "flags", "dark"]);
  for (const client of [own, flags]) await tab.evaluate(followAlone, client);
  for (const text of ["private", "dark"]) await hasSaved(tab, text);
  await step("setReachable", false);
  await tab.reload();
  for (const client of [own, flags]) await tab.evaluate(followAlone, client);
  await becomes(() => tab.evaluate(() => [window.own.data, window.flags.data]), ["private", "dark"]);
  await tab.reload();
  await tab.evaluate(followAlone, { ...own, token: await token("Eve") });
  await until(async () => !(await tab.evaluate(readSaved)).includes("private"));
  assert.equal(await tab.evaluate(() => window.own.data), undefined);
});

test("only the 1,000 most recently saved keys stay in IndexedDB", async (t) => {
  const tab = await openTab(await browser.newContext());
  t.after(() => tab.context().close());
  const token = await tokenFor("Fay", { read: ["item:*"], expiresIn: "2h" });
  await tab.evaluate(followAlone, { key: "item:first", token, offline: true });
  await hasSaved(tab, "item:first");
  await tab.evaluate(async () => {
    const { liveKey } = await import("/src/stdin.js");
    const load = (key) =>
      new Promise((resolve) => {
        const stop = liveKey(window.db, key).subscribe(({ loading }) => loading || resolve(stop));
      });
    for (let batch = 0; batch < 11; batch++) {
      const stops = await Promise.all(Array.from({ length: 100 }, (_, at) => load(`item:${100 * batch + at}`)));
      for (const stop of stops) stop();
    }
  });
  await hasSaved(tab, "item:1099");
  const saved = await tab.evaluate(readSaved);
  assert.equal(saved.match(/item:/g).length, 1_000);
  assert.ok(!saved.includes("item:first"));
});

test("useKey() reads again when its deps change", async (t) => {
  const tab = await openTab(await browser.newContext());
  t.after(() => tab.context().close());
  await step("call", ["RPUSH", "pages", "first", "second"]);
  await tab.evaluate(followAlone, { key: "own", token: await tokenFor("Dan", { read: ["pages"], expiresIn: "2h" }) });
  await tab.evaluate(async () => {
    const { createElement, createRoot, useKey } = await import("/src/stdin.js");
    const Page = ({ at }) => useKey(window.db, "pages", { read: (db, key) => db.lindex(key, at), deps: [at] });
    const root = createRoot(document.body.appendChild(document.createElement("output")));
    window.showPage = (at) => root.render(createElement(Page, { at }));
  });
  for (const [at, text] of ["first", "second"].entries()) {
    await tab.evaluate((index) => window.showPage(index), at);
    await becomes(() => tab.locator("output").textContent(), text);
  }
});

/** Each runs in a page, before its scripts. */
const INDEXEDDB_FAULTS = {
  missing: () => delete globalThis.indexedDB,
  denied: () => {
    indexedDB.open = indexedDB.deleteDatabase = () => {
      throw new DOMException("Access is denied", "SecurityError");
    };
  },
  // As when the request waits behind a deletion that a frozen tab blocks.
  unresponsive: () => (indexedDB.open = () => new EventTarget()),
};

for (const [name, fault] of Object.entries(INDEXEDDB_FAULTS)) {
  test(`the page is live and can sign out if IndexedDB is ${name}`, async (t) => {
    const context = await browser.newContext();
    t.after(() => context.close());
    await context.addInitScript(fault);
    const tab = await openTab(context);
    await signIn(tab, name);
    await press(tab, "Add Sencha");
    await shows(tab, { cart: "0,1,0", leaders });
    await Promise.all([tab.waitForResponse("**/api/sign-out?*"), press(tab, "Sign out")]);
    await isSignedOut(tab);
    assert.deepEqual(await tab.getByRole("alert").allTextContents(), []);
  });
}

test("no wasm was fetched, and no token was in a URL or header", () => {
  const { requests } = example;
  assert.ok(requests.some(({ headers }) => headers["sec-websocket-protocol"]));
  for (const { url, headers } of requests) {
    assert.doesNotMatch(url, /\.wasm/);
    assert.ok(!JSON.stringify([url, headers]).includes(TOKEN_PREFIX), url);
  }
  const files = new Set(requests.flatMap(({ file }) => file ?? []));
  assert.deepEqual(enginesIn([...files].map((file) => Buffer.from(file))), []);
});
