// Tabs that share a keyspace, in Chromium or the browser that CACHELET_BROWSER names: several pages of one context that open the same
// name. Leaders are closed, frozen, held up and crashed while all of them write. Prints how long takeovers take, and what a command costs beside the leader's.
// needs: chromium
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { join } from "node:path";
import { brotliDecompressSync } from "node:zlib";
import { build } from "esbuild";
import { clear, crash, launchIn, name, pipedIn } from "./browser.mjs";
import { run, summary } from "./harness.mjs";
import { prepared } from "./package.mjs";
import { frozen } from "./tabs/frozen.mjs";
import { leaving } from "./tabs/leaving.mjs";
import { tabs } from "./tabs/suite.mjs";
import { holdSource, serveHold } from "./hold.mjs";
import { sampledSuites } from "../memory/support/selection.mjs";

const SHORT_FORM = [
  /while all write/,
  /writes of a follower that were/,
  /in the middle of its writes/,
  /lost its store without hearing/,
  /a damaged store/,
  /a tab of 7b237e98/,
  /another protocol version/,
  /wipe\(\) in any tab/,
  /began before a wipe/,
  /acknowledged only once it is stored/,
  /exit format 1/,
  /the leader stores what it writes in pagehide/,
  /never stores a deletion without/,
];

const folder = prepared(`tabs-${name}`, ["none"]);
const root = mkdtempSync(join(folder, "data-"));
writeFileSync(join(folder, "page.mjs"), readFileSync(new URL("tabs/page.mjs", import.meta.url)));
writeFileSync(join(folder, "worker.mjs"), readFileSync(new URL("tabs/worker.mjs", import.meta.url)));
const bundle = async (entry) => (await build({ entryPoints: [join(folder, entry)], bundle: true, write: false, format: "iife", banner: { js: `globalThis.hold = ${holdSource};` }, target: "es2025", conditions: ["browser"], logLevel: "error" })).outputFiles[0].contents;
const wasm = readFileSync(join(folder, "../node_modules/cachelet/dist/wasm/cachelet.wasm"));
writeFileSync(join(folder, "app.mjs"), readFileSync(new URL("tabs/app.mjs", import.meta.url)));
const app = await build({ entryPoints: [join(folder, "app.mjs")], bundle: true, write: false, format: "esm", banner: { js: `globalThis.hold = ${holdSource};` }, define: { "globalThis.CACHELET_INLINE": "false" }, conditions: ["browser"], logLevel: "error" });
const released = (file) => brotliDecompressSync(readFileSync(new URL(`../released/builds/${file}.br`, import.meta.url)));
const files = {
  "/app/": ["text/html", '<!doctype html><meta charset="utf-8"><link rel="icon" href="data:,"><title>app</title><script type="module" src="app.js"></script>'],
  "/app/app.js": ["text/javascript", app.outputFiles[0].contents],
  "/app/7b237e98.js": ["text/javascript", released("7b237e98.tabs.js")],
  "/wasm/cachelet.wasm": ["application/wasm", wasm],
  "/wasm/slim.wasm": ["application/wasm", readFileSync(join(folder, "../node_modules/cachelet/dist/wasm/slim.wasm"))],
  "/wasm/7b237e98.wasm": ["application/wasm", released("7b237e98.wasm")],
  "/page.js": ["text/javascript", await bundle("page.mjs")],
  "/worker.js": ["text/javascript", await bundle("worker.mjs")],
  "/cachelet.wasm": ["application/wasm", wasm],
};
const server = createServer((request, response) => {
  if (request.url === "/hold") return serveHold(response);
  if (request.url === "/clear-site-data") response.setHeader("clear-site-data", '"storage"');
  const [type, content] = files[request.url] ?? ["text/html", '<!doctype html><meta charset="utf-8"><link rel="icon" href="data:,"><title>tabs</title><script src="/page.js"></script>'];
  response.setHeader("content-type", type);
  // Saves each tab from downloading and compiling the scripts again.
  if (files[request.url]) response.setHeader("cache-control", "max-age=3600");
  response.end(content);
});
await new Promise((listening) => server.listen(0, "127.0.0.1", listening));

const context = await launchIn(join(root, "profile"));
// Only Chromium can be told to freeze a page.
const browser = await pipedIn?.(join(root, "another profile"));
try {
  const only = process.argv.slice(2);
  const url = `http://127.0.0.1:${server.address().port}/`;
  const suites = { tabs: tabs({ context, url, clear, crash, only }), ...(browser && { "frozen tabs": frozen({ browser, url, only }) }), leaving: leaving({ browser, context, url, only }) };
  const counts = await run(only.length > 0 || name !== "chromium" ? suites : sampledSuites(suites, ...SHORT_FORM), {}, name);
  console.log(summary(counts));
  process.exitCode = counts.failed > 0 ? 1 : 0;
} finally {
  await context.close();
  await browser?.kill();
  server.close();
  rmSync(root, { recursive: true, force: true, maxRetries: 5 });
}
