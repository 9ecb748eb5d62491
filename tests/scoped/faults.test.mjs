// A live client in Chromium, when its token function, a download or IndexedDB fails or never responds.
// needs: chromium
/* global connectLive, follow, lib, live, outcome, session, sessions, start, states */
import assert from "node:assert/strict";
import { after } from "node:test";
import { becomes, startSite } from "../browser/faulty-site.mjs";
import { sampledTest } from "../memory/support/selection.mjs";
import { startServer, tokenFor } from "./hosts.mjs";

const test = sampledTest(/token function/, /^signOut/);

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
  const visit = async ({ isOffline = false } = {}) => {
    const tab = await site.open();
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
