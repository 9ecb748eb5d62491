// A site whose engine download can fail or stall, and tabs on it. Each tab has the package's exports as `lib`.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import { join } from "node:path";
import { after } from "node:test";
import { isDeepStrictEqual } from "node:util";
import { brotliDecompressSync } from "node:zlib";
import { build } from "esbuild";
import { launch } from "../js/browser.mjs";
import { installed } from "../js/package.mjs";
import { until } from "../support/wait.mjs";

const LIBRARY = `
export { open } from "cachelet/slim";
export { openShared } from "cachelet/slim/tabs";
export { indexedDB } from "cachelet/storage/indexeddb";
export { openSessions } from "cachelet/session";
export { createCache } from "cachelet/cache";
export { connect, signOut } from "cachelet/remote";
export * from "cachelet/live";
export * from "cachelet/react";
export { createElement, StrictMode } from "react";
export { createRoot } from "react-dom/client";
`;

/** The library of the page "/lazy". */
const LAZY_LIBRARY = `
export { openSharedLazy as openShared } from "cachelet/slim/tabs";
export { indexedDB } from "cachelet/storage/indexeddb";
export { openSessions } from "cachelet/session";
export * from "cachelet/cache";
export * from "cachelet/react";
export { connect, signOut } from "cachelet/remote";
export { createElement, StrictMode } from "react";
export { createRoot } from "react-dom/client";
export * from "cachelet/live";
`;

const folder = installed();
const bundle = (contents, outdir) =>
  build({
    stdin: { contents, resolveDir: folder },
    absWorkingDir: folder,
    outdir,
    bundle: true,
    splitting: true,
    metafile: true,
    write: false,
    format: "esm",
    conditions: ["browser"],
    define: { "globalThis.CACHELET_INLINE": "false" },
    logLevel: "error",
  });
const { outputFiles, metafile } = await bundle(LIBRARY, "app");
export const lazyBundle = await bundle(LAZY_LIBRARY, "lazy");
const released = (file) =>
  brotliDecompressSync(readFileSync(new URL(`../released/builds/${file}.br`, import.meta.url)));
const wasm = readFileSync(join(folder, "node_modules/cachelet/dist/wasm/slim.wasm"));
const files = new Map([
  ...[...outputFiles, ...lazyBundle.outputFiles].map(({ path, contents }) => [path.slice(folder.length), contents]),
  ["/app/0.4.0.js", released("7b237e98.tabs.js")],
  ["/app/0.4.0-session.js", released("7b237e98.session.js")],
  ["/wasm/7b237e98.wasm", released("7b237e98.wasm")],
]);
const isLazy = (url) => url !== "/app/stdin.js" && metafile.outputs[url.slice(1)]?.entryPoint;

const WASM_HEADERS = { "content-type": "application/wasm", "cache-control": "max-age=3600" };
const ENGINES = {
  healthy: (response) => response.writeHead(200, { ...WASM_HEADERS, "cache-control": "no-store" }).end(wasm),
  cacheable: (response) => response.writeHead(200, WASM_HEADERS).end(wasm),
  missing: (response) => response.writeHead(404).end(),
  unavailable: (response) => response.writeHead(503).end(),
  silent() {},
  stalled: (response) => response.writeHead(200, WASM_HEADERS).write(wasm.subarray(0, 50_000)),
};

const browser = await launch();
after(() => browser.close());

/** Runs in a page. */
async function setUp() {
  const { now } = Date;
  // Moving only this clock is what a page sees of its device's sleep.
  window.clockOffset = 0;
  Date.now = () => now() + window.clockOffset;
  // A test can shorten the long timeouts without disturbing the election of a leader.
  window.speed = 1;
  for (const name of ["setTimeout", "setInterval"]) {
    const schedule = window[name];
    window[name] = (work, ms) => schedule(work, ms > 2_000 ? ms / window.speed : ms);
  }
  const loadLibrary = async () =>
    location.pathname.startsWith("/0.")
      ? { ...(await import(`/app${location.pathname}.js`)), ...(await import(`/app${location.pathname}-session.js`)) }
      : import(location.pathname === "/lazy" ? "/lazy/stdin.js" : "/app/stdin.js");
  const lib = (window.lib = await loadLibrary());
  window.outcome = (promise) => promise.catch(String);
  window.join = async ({ openShared, indexedDB } = lib) =>
    void (window.db = await openShared("app", { storage: indexedDB("app", { durability: "relaxed" }) }));
  window.start = async () => {
    await window.join();
    window.sessions = await lib.openSessions(window.db);
    window.sessions.subscribe(({ session }) => (window.session = session));
  };
}

/** Runs in a page. Returns all records of all IndexedDB databases as one string. */
export async function readStored() {
  const result = (request) =>
    new Promise((resolve) => request.addEventListener("success", () => resolve(request.result)));
  const records = [];
  for (const { name } of await indexedDB.databases()) {
    const db = await result(indexedDB.open(name));
    for (const store of db.objectStoreNames)
      records.push(await result(db.transaction(store).objectStore(store).getAll()));
    db.close();
  }
  return JSON.stringify(records, (_, value) => {
    if (ArrayBuffer.isView(value)) return new TextDecoder().decode(value);
    return value instanceof Map ? [...value] : value;
  });
}

/** Waits until `read` returns the expected value in a tab. */
export async function becomes(tab, read, expected) {
  const matches = async () => isDeepStrictEqual(await tab.evaluate(read), expected);
  await until(matches).catch(async () => assert.deepEqual(await tab.evaluate(read), expected));
}

/**
 * Set `site.engine` to a key of ENGINES, and `site.deferredCode` to "healthy", "missing" or "silent". `site.recover()` also
 * answers the silent requests. `site.visit()` navigates a tab. An uncaught error in any tab fails the test.
 */
export async function startSite(t) {
  const site = {
    engine: "healthy",
    hasLazyChunks: true,
    deferredCode: "healthy",
    downloads: 0,
    unanswered: [],
    open,
    visit,
    recover,
  };
  function recover() {
    site.engine = site.deferredCode = "healthy";
    for (const answer of site.unanswered.splice(0)) answer();
  }
  const server = createServer((request, response) => {
    const [url] = request.url.split("?");
    const send = (type, body) => response.writeHead(200, { "content-type": type }).end(body);
    response.setHeader("access-control-allow-origin", "*");
    if (url === "/sandboxed") response.setHeader("content-security-policy", "sandbox allow-scripts");
    if (url === "/wasm/slim.wasm") {
      site.downloads++;
      ENGINES[site.engine](response);
      if (site.engine === "silent") site.unanswered.push(() => ENGINES.healthy(response));
    } else if (url.startsWith("/lazy/deferred-code") && site.deferredCode !== "healthy") {
      if (site.deferredCode === "missing") response.writeHead(404).end();
      else site.unanswered.push(() => send("text/javascript", files.get(url)));
    } else if (isLazy(url) && !site.hasLazyChunks) response.writeHead(404).end();
    else if (files.has(url)) send(url.endsWith(".js") ? "text/javascript" : "application/wasm", files.get(url));
    else send("text/html", '<!doctype html><link rel="icon" href="data:,"><main></main>');
  });
  await new Promise((resolve) => server.listen(0, "127.0.0.1", resolve));
  // Only Chromium's driver has contexts. In other browsers, the port keeps the sites apart.
  const context = await browser.newContext?.();
  const tabs = [];
  const uncaught = [];
  context?.on("weberror", (event) => uncaught.push(String(event.error())));
  t.after(async () => {
    await context?.close();
    for (const tab of tabs) await tab.close();
    server.closeAllConnections();
    server.close();
    assert.deepEqual(uncaught, []);
  });
  async function open(work, path = "/") {
    const tab = await (context ?? browser).newPage();
    tabs.push(tab);
    return visit(tab, work, path);
  }
  async function visit(tab, work, path = "/") {
    await tab.goto(`http://127.0.0.1:${server.address().port}${path}`);
    await tab.evaluate(setUp);
    if (work) await tab.evaluate(work);
    return tab;
  }
  return site;
}
