// Tests cachelet/react with the published React: server-side rendering, and live updates across browser tabs in strict
// mode.
// needs: chromium
import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { build } from "esbuild";
import { createElement } from "react";
import { renderToString } from "react-dom/server";
import { createCache } from "../../dist/cache/index.js";
import { useKey, useWrap } from "../../dist/frameworks/react.js";
import { open } from "../../dist/platform/node.js";
import { launchIn } from "../js/chromium.mjs";
import { installed } from "../js/package.mjs";

const page = `
import { Component, createElement, StrictMode } from "react";
import { createRoot, hydrateRoot } from "react-dom/client";
import { open } from "cachelet";
import { createCache } from "cachelet/cache";
import { useKey, useWrap } from "cachelet/react";
import { indexedDB } from "cachelet/storage/indexeddb";
import { openShared } from "cachelet/tabs";

const module = fetch("/cachelet.wasm").then((response) => WebAssembly.compileStreaming(response));
window.rendered = [];
window.problems = [];
const error = console.error;
console.error = (...args) => {
  window.problems.push(args.join(" "));
  error(...args);
};

function Value({ db, name, options }) {
  const value = useKey(db, name, options);
  window.rendered.push(value);
  return createElement("p", { id: name }, JSON.stringify(value));
}

window.loads = [];
window.createCache = createCache;

/** A component whose loads the test resolves or rejects. */
function User({ cache, id, initial }) {
  const load = () => new Promise((resolve, reject) => window.loads.push({ id, resolve, reject }));
  const { data, error, loading, refresh } = useWrap(cache, id && "user:" + id, load, { tags: ["users"], initial });
  window.rendered.push([id, data]);
  return createElement("button", { id: "user", onClick: refresh }, JSON.stringify({ data, error: error?.message, loading }));
}

class Boundary extends Component {
  state = {};
  static getDerivedStateFromError = (error) => ({ error });
  render() {
    return this.state.error ? createElement("p", { id: "failed" }, this.state.error.message) : this.props.children;
  }
}

const readers = { hash: { read: (db, key) => db.hgetall(key) } };
const tree = (values) => createElement(StrictMode, null, createElement(Boundary, null, values.map(([name, options]) => createElement(Value, { db: window.db, name, key: name, options: readers[options] ?? options }))));
const root = document.getElementById("root");

window.openTabs = async () => void (window.db = await openShared("react", { module: await module, storage: indexedDB("react", { durability: "relaxed" }) }));
window.openPlain = async () => void (window.db = await open({ module: await module }));
window.show = (...values) => void (window.shown ??= createRoot(root)).render(tree(values));
window.hydrate = (html, ...values) => {
  root.innerHTML = html;
  window.shown = hydrateRoot(root, tree(values), { onRecoverableError: (error) => window.problems.push(error.message) });
};
const user = (props) => createElement(StrictMode, null, createElement(User, { cache: (window.cache ??= createCache(window.db)), ...props }));
window.showUser = (props) => void (window.shown ??= createRoot(root)).render(user(props));
window.hydrateUser = (html, props) => {
  root.innerHTML = html;
  window.shown = hydrateRoot(root, user(props), { onRecoverableError: (error) => window.problems.push(error.message) });
};
window.isReady = true;
`;

let context;
let server;
let url;
const data = mkdtempSync(join(installed(), "react-"));
before(async () => {
  writeFileSync(join(data, "page.mjs"), page);
  const define = { "process.env.NODE_ENV": '"development"' };
  const { outputFiles } = await build({
    entryPoints: [join(data, "page.mjs")],
    bundle: true,
    write: false,
    format: "iife",
    target: "es2025",
    conditions: ["browser"],
    define,
    logLevel: "error",
  });
  const files = {
    "/page.js": ["text/javascript", outputFiles[0].contents],
    "/cachelet.wasm": [
      "application/wasm",
      readFileSync(join(installed(), "node_modules/cachelet/dist/wasm/cachelet.wasm")),
    ],
  };
  const html =
    '<!doctype html><meta charset="utf-8"><link rel="icon" href="data:,"><div id="root"></div><script src="/page.js"></script>';
  server = createServer((request, response) => {
    const [type, content] = files[request.url] ?? ["text/html", html];
    response.writeHead(200, { "content-type": type }).end(content);
  });
  await new Promise((done) => server.listen(0, "127.0.0.1", done));
  url = `http://127.0.0.1:${server.address().port}/`;
  context = await launchIn(join(data, "profile"));
});
after(async () => {
  await context?.close();
  server.close();
  rmSync(data, { recursive: true, force: true, maxRetries: 5 });
});

async function tab(opened, ...args) {
  const page = await context.newPage();
  await page.goto(url);
  await page.waitForFunction(() => window.isReady);
  await page.evaluate(([opened]) => window[opened](), [opened, ...args]);
  return page;
}
const shows = (page, id, value) =>
  page.waitForFunction(
    ([id, text]) => document.getElementById(id)?.textContent === text,
    [id, JSON.stringify(value) ?? ""],
  );

test("tabs show the current value, also after the leader tab closes", async () => {
  const [one, two] = [await tab("openTabs"), await tab("openTabs")];
  for (const page of [one, two]) {
    await page.evaluate(() => window.show(["visits"], ["cart", "hash"]));
    await shows(page, "visits", null);
  }
  await one.evaluate(() => window.db.multi().set("visits", 1).hset("cart", { tea: 2 }).exec());
  for (const page of [one, two]) await shows(page, "visits", "1").then(() => shows(page, "cart", { tea: "2" }));
  await one.close();
  await two.evaluate(() => window.db.incr("visits"));
  await shows(two, "visits", "2");
  const three = await tab("openTabs");
  await three.evaluate(() => window.show(["visits"]));
  await shows(three, "visits", "2");
  await two.evaluate(() => window.db.del("visits"));
  await shows(three, "visits", null);
  assert.deepEqual([await two.evaluate(() => window.problems), await three.evaluate(() => window.problems)], [[], []]);
  await Promise.all([two.close(), three.close()]);
});

test("with an in-process database, useKey() renders at once, follows expiry, unsubscribes and throws WRONGTYPE", async () => {
  const page = await tab("openPlain");
  await page.evaluate(() => {
    window.db.set("name", "ada");
    window.db.hset("cart", { tea: 1 });
    window.show(["name"], ["cart", "hash"]);
  });
  await shows(page, "cart", { tea: "1" });
  assert.equal((await page.evaluate(() => window.rendered))[0], "ada");
  await page.evaluate(() => window.db.pexpire("name", 1));
  await shows(page, "name", null);
  // Writing the same value again causes no render.
  await page.evaluate(() => window.db.hset("cart", { tea: 1 }));
  await page.evaluate(() => window.db.set("name", "bob"));
  await shows(page, "name", "bob");
  const carts = (await page.evaluate(() => window.rendered)).filter((value) => value?.tea);
  assert.ok(carts.length <= 4, `${carts.length} renderings of what did not change`);
  await page.evaluate(() => window.show());
  await page.waitForFunction(() => /tracking_clients:0/.test(window.db.info("clients")));
  await page.evaluate(() => window.show(["cart"]));
  await page.waitForFunction(() => document.getElementById("failed")?.textContent.startsWith("WRONGTYPE"));
  await page.close();
});

test("a server renders the initial value, and the page hydrates and then updates it", async () => {
  const db = await open();
  db.set("visits", 41);
  const Visits = () =>
    createElement("p", { id: "visits" }, JSON.stringify(useKey(db, "visits", { initial: db.get("visits") })));
  const html = renderToString(createElement(Visits));
  assert.equal(html, '<p id="visits">&quot;41&quot;</p>');
  await db.close();
  const page = await tab("openPlain");
  await page.evaluate((html) => {
    window.db.set("visits", 42);
    window.hydrate(html, ["visits", { initial: "41" }]);
  }, html);
  await shows(page, "visits", "42");
  assert.deepEqual(await page.evaluate(() => [window.rendered[0], window.problems]), ["41", []]);
  await page.close();
});

/** Waits for a page's load with this index, and settles it. */
async function finishLoad(page, index, { value, error }) {
  await page.waitForFunction((index) => window.loads.length > index, index);
  await page.evaluate(
    ([index, value, error]) =>
      error ? window.loads[index].reject(new Error(error)) : window.loads[index].resolve(value),
    [index, value, error],
  );
}

test("500 hooks in a follower tab share one connection and a few commands, and follow a flush", async (t) => {
  const [leader, follower] = [await tab("openTabs"), await tab("openTabs")];
  const counts = () =>
    leader.evaluate(async () => {
      const info = await window.db.info();
      return ["connections_received", "commands_processed"].map((name) =>
        Number(info.split(`total_${name}:`)[1].split("\r")[0]),
      );
    });
  const allShow = (text) =>
    follower.waitForFunction(
      (text) => [...document.querySelectorAll("p")].filter((p) => p.textContent === text).length === 500,
      text,
    );
  const keys = Array.from({ length: 500 }, (_, at) => `key:${at}`);
  await follower.evaluate((keys) => window.db.mset(Object.fromEntries(keys.map((key) => [key, "a"]))), keys);
  const before = await counts();
  await follower.evaluate((keys) => window.show(...keys.map((key) => [key])), keys);
  await allShow('"a"');
  const [connections, commands] = (await counts()).map((count, at) => count - before[at]);
  t.diagnostic(`${connections} connections, ${commands} commands`);
  assert.ok(connections <= 2 && commands <= 20, `${connections} connections, ${commands} commands`);
  await leader.evaluate(() => window.db.flushall());
  await allShow("null");
  await Promise.all([leader.close(), follower.close()]);
});

test("useWrap() shares loads between tabs, and follows them through errors and a change of leader", async () => {
  const [one, two] = [await tab("openTabs"), await tab("openTabs")];
  const bothShow = (state) => Promise.all([one, two].map((page) => shows(page, "user", state)));
  await one.evaluate(() => window.showUser({ id: 1 }));
  await one.waitForFunction(() => window.loads.length > 0);
  await two.evaluate(() => window.showUser({ id: 1 }));
  await bothShow({ loading: true });
  await finishLoad(one, 0, { value: "ada" });
  await bothShow({ data: "ada", loading: false });
  assert.deepEqual(await Promise.all([one, two].map((page) => page.evaluate(() => window.loads.length))), [1, 0]);
  await two.evaluate(() => window.cache.set("user:1", "bob", { tags: ["users"] }));
  await bothShow({ data: "bob", loading: false });

  await one.close();
  await two.evaluate(() => window.createCache(window.db).deleteByTag("users"));
  await finishLoad(two, 0, { error: "offline" });
  await two.waitForFunction(() => document.getElementById("user").textContent.includes('"error":"offline"'));
  await two.click("#user");
  await finishLoad(two, 1, { value: "eve" });
  await shows(two, "user", { data: "eve", loading: false });
  await two.evaluate(() => window.db.flushall());
  await shows(two, "user", { loading: true });
  await finishLoad(two, 2, { error: "signed out" });
  await shows(two, "user", { error: "signed out", loading: false });
  assert.deepEqual(await two.evaluate(() => [window.loads.length, window.problems]), [3, []]);
  await two.close();
});

test("useWrap() never shows the data of a previous key, and is idle without a key", async () => {
  const page = await tab("openPlain");
  await page.evaluate(() => window.showUser({ id: null }));
  await shows(page, "user", { loading: false });
  await page.evaluate(() => window.showUser({ id: 1, cache: undefined }));
  await shows(page, "user", { loading: true });
  for (const id of [1, 2]) {
    await page.evaluate((id) => window.showUser({ id }), id);
    await page.waitForFunction((id) => window.loads.length === id, id);
  }
  await finishLoad(page, 1, { value: "user 2" });
  await finishLoad(page, 0, { value: "user 1" });
  await shows(page, "user", { data: "user 2", loading: false });
  await page.evaluate(() => window.showUser({ id: 1 }));
  await shows(page, "user", { data: "user 1", loading: false });
  const [rendered, loads] = await page.evaluate(() => [window.rendered, window.loads.map(({ id }) => id)]);
  assert.deepEqual([rendered.filter(([id, data]) => data && data !== `user ${id}`), loads], [[], [1, 2]]);
  await page.close();
});

test("useWrap() loads nothing on a server, and hydrates with its initial data", async () => {
  const db = await open();
  const cache = createCache(db);
  function User() {
    const { data, loading } = useWrap(cache, "user:1", () => "loaded", { initial: "server" });
    return createElement("button", { id: "user" }, JSON.stringify({ data, loading }));
  }
  const html = renderToString(createElement(User));
  assert.deepEqual([await cache.get("user:1"), cache.stats.loads], [undefined, 0]);
  await db.close();
  const page = await tab("openPlain");
  await page.evaluate((html) => window.hydrateUser(html, { id: 1, initial: "server" }), html);
  await shows(page, "user", { data: "server", loading: true });
  await finishLoad(page, 0, { value: "browser" });
  await shows(page, "user", { data: "browser", loading: false });
  assert.deepEqual(await page.evaluate(() => window.problems), []);
  await page.close();
});
