// How the engine loads in an esbuild bundle, which lacks the wasm file. tests/packaging/projects/bundlers.mjs has the other bundlers.
// needs: chromium
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import { basename, join } from "node:path";
import { after, test } from "node:test";
import { build } from "esbuild";
import { launch } from "../js/chromium.mjs";
import { installed } from "../js/package.mjs";
import { enginesIn } from "../support/downloads.mjs";

const folder = installed();
const browser = await launch();
after(() => browser.close());

const WASM = { "/wasm/cachelet.wasm": readFileSync(join(folder, "node_modules/cachelet/dist/wasm/cachelet.wasm")) };
const SPLIT = { format: "esm", splitting: true };
const NO_INLINE = { define: { "globalThis.CACHELET_INLINE": "false" } };

/** A program that logs the reply of the client that `opening` resolves to, or its error. */
const program = (names, from, opening) => `import { ${names} } from "${from}";
import { indexedDB } from "cachelet/storage/indexeddb";
(async () => (await ${opening}).ping())().catch(String).then((text) => console.log("result: " + text));`;
const opened = (from = "cachelet") => program("open", from, "open()");
const shared = (from) => program("openShared", from, 'openShared("app", { storage: indexedDB("app") })');

/** Resolves to the output files by their URL paths. The entry point is /stdin.js. */
async function bundle(contents, options) {
  const { outputFiles } = await build({
    stdin: { contents, resolveDir: folder },
    bundle: true,
    write: false,
    outdir: "out",
    logLevel: "error",
    ...options,
  });
  return Object.fromEntries(outputFiles.map(({ path, contents }) => [`/${basename(path)}`, Buffer.from(contents)]));
}

const PAGE = '<script type="module" src="/stdin.js"></script>';

/** Runs a bundle in a page. Like a dev server, the server answers a request for a missing file with the page. */
async function inPage(files, policy, html = PAGE) {
  const downloaded = [];
  const server = createServer(({ url }, response) => {
    if (policy) response.setHeader("content-security-policy", policy);
    const type = !files[url] ? "text/html" : url.endsWith(".js") ? "text/javascript" : "application/wasm";
    if (files[url]) downloaded.push(files[url]);
    response.setHeader("content-type", type).end(files[url] ?? html);
  });
  await new Promise((resolve) => server.listen(0, "127.0.0.1", resolve));
  const page = await browser.newPage();
  try {
    const [message] = await Promise.all([
      page.waitForEvent("console", { predicate: (logged) => logged.text().startsWith("result: "), timeout: 60_000 }),
      page.goto(`http://127.0.0.1:${server.address().port}/`),
    ]);
    return { result: message.text().slice("result: ".length), engines: enginesIn(downloaded) };
  } finally {
    await page.close();
    server.close();
    server.closeAllConnections();
  }
}

/** Runs a bundle in a service worker, whose page repeats what it logs. */
function inServiceWorker(files) {
  const log = 'const channel = new BroadcastChannel("log"); console.log = (text) => channel.postMessage(text);';
  const page = `<script>
    new BroadcastChannel("log").onmessage = ({ data }) => console.log(data);
    navigator.serviceWorker.register("/worker.js", { type: "module" }).catch((error) => console.log("result: " + error));
  </script>`;
  return inPage({ ...files, "/worker.js": Buffer.from(`import "/stdin.js"; ${log}`) }, undefined, page);
}

/** Runs a bundle in Node, and returns its output. */
function inNode(files) {
  // Top-level names in standard input would become globals.
  const input = `(() => {${files["/stdin.js"]}})();`;
  const { stdout, stderr } = spawnSync(process.execPath, ["-"], { input, encoding: "utf8" });
  return stdout + stderr;
}

const withoutEngine = (files) =>
  Object.fromEntries(Object.entries(files).filter(([, file]) => enginesIn([file]).length === 0));
const pong = (engine) => ({ result: "PONG", engines: [engine] });

test("a page opens a database under default settings", async () => {
  assert.deepEqual(await inPage(await bundle(opened())), pong("embedded full"));
  const sync = program("loadEngine, openSync", "cachelet/slim", "loadEngine().then(() => openSync())");
  assert.deepEqual(await inPage(await bundle(sync)), pong("embedded slim"));
});

test("a bundle that contains the engine does not also download the file", async () => {
  const files = await bundle(opened(), { format: "esm", minify: true });
  assert.deepEqual(await inPage({ ...files, ...WASM }), pong("embedded full"));
});

test("a split bundle downloads the file only if the embedded engine is missing", async () => {
  const files = await bundle(opened(), SPLIT);
  assert.deepEqual(await inPage({ ...files, ...WASM }), pong("embedded full"));
  assert.deepEqual(await inPage({ ...withoutEngine(files), ...WASM }), pong("file full"));
  assert.match((await inPage(withoutEngine(files))).result, /cannot load the WebAssembly file/);
});

test("a service worker, which has no import(), loads the embedded engine of a split bundle", async () => {
  const sync = program("loadEngine, openSync", "cachelet/slim", "loadEngine().then(() => openSync())");
  for (const [source, options, engine] of [
    [opened(), {}, "embedded full"],
    [shared("cachelet/tabs"), { minify: true }, "embedded full"],
    [opened("cachelet/slim"), { minify: true }, "embedded slim"],
    [sync, {}, "embedded slim"],
  ])
    assert.deepEqual(await inServiceWorker(await bundle(source, { ...SPLIT, ...options })), pong(engine));
});

test("a service worker finds an engine whose lines are wrapped, or whose chunk is shared with cachelet/inline", async () => {
  const withInline = `${opened()}\nglobalThis.later = () => import("cachelet/inline");`;
  for (const files of [await bundle(opened(), { ...SPLIT, lineLimit: 80 }), await bundle(withInline, SPLIT)])
    assert.equal((await inServiceWorker(files)).result, "PONG");
});

test("a service worker downloads the file only if the embedded engine is missing", async () => {
  const files = await bundle(opened(), SPLIT);
  assert.deepEqual(await inServiceWorker({ ...files, ...WASM }), pong("embedded full"));
  assert.deepEqual(await inServiceWorker({ ...withoutEngine(files), ...WASM }), pong("file full"));
  assert.match((await inServiceWorker(withoutEngine(files))).result, /cannot load the WebAssembly file/);
});

test("cachelet/slim/tabs contains only the slim engine", async () => {
  const files = await bundle(shared("cachelet/slim/tabs"));
  assert.doesNotMatch(String(files["/stdin.js"]), /cachelet\.wasm/);
  assert.deepEqual(await inPage(files), pong("embedded slim"));
});

test("a wrong URL passed to loadEngine() is an error", async () => {
  const { result } = await inPage(await bundle(program("loadEngine", "cachelet", 'loadEngine("/no.wasm")'), SPLIT));
  assert.match(result, /cannot load the WebAssembly file from \/no\.wasm \(not WebAssembly\)/);
});

test("CACHELET_INLINE=false leaves the embedded engine out", async () => {
  const [forPage, forNode] = await Promise.all([
    bundle(opened(), { ...NO_INLINE, format: "esm" }),
    bundle(opened(), { ...NO_INLINE, platform: "node", minify: true }),
  ]);
  assert.deepEqual(enginesIn([...Object.values(forPage), ...Object.values(forNode)]), []);
  assert.match((await inPage(forPage)).result, /cannot load the WebAssembly file/);
  assert.match(inNode(forNode), /cannot find the WebAssembly file/);
});

test("a bundle for Deno contains the engine of its entry point, unless CACHELET_INLINE is false", async () => {
  const engines = async (from, options) =>
    enginesIn(Object.values(await bundle(opened(from), { format: "esm", conditions: ["deno"], ...options })));
  assert.deepEqual(await engines("cachelet"), ["embedded full"]);
  assert.deepEqual(await engines("cachelet/slim"), ["embedded slim"]);
  assert.deepEqual(await engines("cachelet", NO_INLINE), []);
});

test("a Content Security Policy needs only 'wasm-unsafe-eval', and the error says so", async () => {
  const split = await bundle(opened(), SPLIT);
  for (const files of [{ ...withoutEngine(split), ...WASM }, split, await bundle(opened("cachelet/inline"))]) {
    const { result, engines } = await inPage(files, "default-src 'self'");
    assert.match(result, /^CompileError: .* Add 'wasm-unsafe-eval' to its script-src$/);
    assert.equal(engines.length, 1);
  }
  assert.equal((await inPage(split, "default-src 'self'; script-src 'self' 'wasm-unsafe-eval'")).result, "PONG");
});

test("openSync() works in a bundle for Node, on the engine of its entry point", async () => {
  for (const [from, engine] of Object.entries({ cachelet: "embedded full", "cachelet/slim": "embedded slim" })) {
    const files = await bundle(program("openSync", from, "openSync()"), { platform: "node" });
    assert.deepEqual(enginesIn(Object.values(files)), [engine]);
    assert.equal(inNode(files), "result: PONG\n");
  }
});

test("Node without a bundler does not load the embedded engine", () => {
  const { stdout } = spawnSync(
    process.execPath,
    ["--input-type=module", "-e", 'console.log(import.meta.resolve("#embedded"))'],
    {
      cwd: join(folder, "node_modules/cachelet"),
      encoding: "utf8",
    },
  );
  assert.match(stdout, /lazy-embedded\.js\n$/);
});

test("a Worker never contains the embedded engine", async () => {
  for (const from of ["cachelet", "cachelet/slim"]) {
    const files = await bundle(opened(from), {
      format: "esm",
      conditions: ["workerd", "worker", "browser"],
      external: ["*.wasm", "cloudflare:*"],
    });
    assert.deepEqual(enginesIn(Object.values(files)), []);
  }
});

test("openShared() explains that it cannot run during server rendering", async () => {
  const files = await bundle(shared("cachelet/tabs"), { platform: "node" });
  assert.match(inNode(files), /^result: StorageError: openShared\(\) needs a browser .* server rendering/);
});
