// cachelet/react under React as published: rendered by a server, and live in the tabs of a browser, in strict mode.
// needs: chromium
import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { build } from "esbuild";
import { createElement } from "react";
import { renderToString } from "react-dom/server";
import { useKey } from "../../dist/frameworks/react.js";
import { open } from "../../dist/platform/node.js";
import { launchIn } from "../js/chromium.mjs";
import { installed } from "../js/package.mjs";

const page = `
import { Component, createElement, StrictMode } from "react";
import { createRoot, hydrateRoot } from "react-dom/client";
import { open } from "cachelet";
import { useKey } from "cachelet/react";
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
    target: "es2022",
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

test("tabs show a value as it is now, also when the one that led is gone", async () => {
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

test("a plain database's value is there at once; it ends, is of another type, and is no longer listened to", async () => {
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
  // The same content is no news, however often it is read.
  await page.evaluate(() => window.db.hset("cart", { tea: 1 }));
  await page.evaluate(() => window.db.set("name", "bob"));
  await shows(page, "name", "bob");
  const carts = (await page.evaluate(() => window.rendered)).filter((value) => value?.tea);
  assert.ok(carts.length <= 4, `${carts.length} renderings of what did not change`);
  await page.evaluate(() => window.show());
  await page.waitForFunction(() => window.db.call("PUBSUB", "NUMPAT") === 0);
  await page.evaluate(() => window.show(["cart"]));
  await page.waitForFunction(() => document.getElementById("failed")?.textContent.startsWith("WRONGTYPE"));
  await page.close();
});

test("a server renders the initial value; the page takes over from there", async () => {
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
