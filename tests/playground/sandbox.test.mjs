// The isolation of a learner's code in Chromium, on a static host that sends no security headers.
// needs: chromium
import assert from "node:assert/strict";
import { once } from "node:events";
import { readFile } from "node:fs/promises";
import { createServer } from "node:http";
import { basename, extname, join } from "node:path";
import { after, test } from "node:test";
import { root } from "../../scripts/shell.mjs";
import { launch } from "../js/chromium.mjs";
import { until } from "../support/wait.mjs";
import { runCode, startCode } from "./editor.mjs";

const TYPES = { ".html": "text/html", ".js": "text/javascript", ".css": "text/css", ".wasm": "application/wasm" };
const requests = [];
const server = createServer(async ({ url }, response) => {
  requests.push(url);
  const file = basename(url) || "index.html";
  response.writeHead(200, { "content-type": TYPES[extname(file)] ?? "text/plain", "access-control-allow-origin": "*" });
  response.end(await readFile(join(root, "dist/site", file)).catch(() => ""));
}).listen(0, "127.0.0.1");
await once(server, "listening");
const origin = `http://127.0.0.1:${server.address().port}`;
const browser = await launch();
after(() => browser.close().then(() => server.close()));

const context = await browser.newContext({ permissions: ["clipboard-read", "clipboard-write"] });
context.setDefaultTimeout(60_000);
const page = await context.newPage();
await page.goto(`${origin}/#sandbox`);
await page.locator("#figures:not(:empty)").waitFor();

/** Returns whether each expression works or throws in the sandbox. */
async function attempt(expressions) {
  const source = expressions.map(
    (one) => `try { await (${one}); console.log("works") } catch { console.log("throws") }`,
  );
  return (await runCode(page, source.join("\n"))).output.split("\n");
}

test("the page loads the editor only when it is needed", async () => {
  const hasLoaded = () => page.evaluate(() => performance.getEntries().some(({ name }) => name.includes("/code-")));
  assert.equal(await hasLoaded(), false);
  assert.deepEqual(await runCode(page, 'redis.echo("<b>a</b>")'), { status: "Finished.", output: '"<b>a</b>"' });
  assert.equal(await hasLoaded(), true);
});

test("code has no network access", async () => {
  const url = JSON.stringify(`${origin}/probe.js`);
  const opened = (socket) => `new Promise((onopen, onerror) => Object.assign(${socket}, { onopen, onerror }))`;
  const expressions = [
    `fetch(${url}, { mode: "no-cors" })`,
    `import(${url})`,
    `importScripts(${url})`,
    `((request) => (request.open("GET", ${url}, false), request.send()))(new XMLHttpRequest())`,
    opened(`new WebSocket(${url.replace("http", "ws")})`),
    opened(`new EventSource(${url})`),
    `new FontFace("a", 'url(${url})').load()`,
    `new Worker(${url})`,
    "RTCPeerConnection",
  ];
  assert.deepEqual(await attempt(["1", ...expressions]), ["works", ...expressions.map(() => "throws")]);
  // The page's own request shows that the server would have seen the others.
  await page.evaluate(() => fetch("/probe-from-page").then(() => {}));
  assert.deepEqual(
    requests.filter((path) => path.includes("probe")),
    ["/probe-from-page"],
  );
});

test("code cannot reach the page or its storage", async () => {
  const expressions = [
    "document",
    "parent",
    "localStorage",
    'indexedDB.open("a")',
    "caches.keys()",
    "navigator.storage.getDirectory()",
  ];
  assert.deepEqual(
    await attempt(expressions),
    expressions.map(() => "throws"),
  );
  assert.equal((await runCode(page, "origin")).output, '"null"');
});

test("Stop ends an endless loop and its thread", async () => {
  await startCode(page, 'for (;;) console.log("again")');
  await page.getByText("Further output is not shown.").waitFor();
  await until(() => page.workers().length === 1);
  await page.getByRole("button", { name: "Stop", exact: true }).click();
  await page.getByText("Stopped.").waitFor();
  await until(() => page.workers().length === 0);
  assert.equal((await runCode(page, "1 + 1")).output, "2");
});

test("a share link replays commands after consent, and its code waits for Run", async () => {
  await runCode(page, 'redis.incr("runs")');
  await page.click("#share");
  await page.getByText("Link copied").waitFor();
  const other = await browser.newPage();
  await other.goto(await page.evaluate(() => navigator.clipboard.readText()));
  await other.getByText("Show the JavaScript").waitFor();
  assert.equal(await other.textContent("#log"), "");
  await other.getByRole("button", { name: "Run them" }).click();
  await other.locator(".cm-content", { hasText: 'redis.incr("runs")' }).waitFor();
  assert.equal(await other.textContent(".workbench [role=status]"), "");
  assert.equal((await runCode(other, 'redis.get("runs")')).output, '"1"');
});
