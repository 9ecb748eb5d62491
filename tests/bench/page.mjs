// Time, requests and bytes until the playground accepts input, and until its first reply. Chromium emulates slow
// networks and throttles the CPU. The site is served compressed, as on a static host.
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import { once } from "node:events";
import { extname } from "node:path";
import { fileURLToPath } from "node:url";
import { gzipSync } from "node:zlib";
import { launch } from "../js/chromium.mjs";
import { median, table } from "./measure.mjs";

const ROUNDS = 3;
const SLOWER = 4;
const site = fileURLToPath(new URL("../../dist/site/", import.meta.url));
const TYPES = {
  ".html": "text/html",
  ".js": "text/javascript",
  ".css": "text/css",
  ".wasm": "application/wasm",
  ".json": "application/json",
};
/** Lighthouse's presets: round-trip time in milliseconds, and megabits per second. */
const NETWORKS = { "4G": [165, 9], "slow 4G": [562, 1.44] };

/** Serves the site; files are compressed once. */
async function serve() {
  const files = new Map();
  const server = createServer((request, response) => {
    const name = request.url.split("?")[0].slice(1) || "index.html";
    if (!/^[\w.-]+$/.test(name)) return response.writeHead(404).end();
    try {
      if (!files.has(name)) files.set(name, gzipSync(readFileSync(site + name), { level: 9 }));
    } catch {
      return response.writeHead(404).end();
    }
    response
      .writeHead(200, {
        "content-type": TYPES[extname(name)],
        "content-encoding": "gzip",
        "content-length": files.get(name).length,
      })
      .end(files.get(name));
  }).listen(0, "127.0.0.1");
  await once(server, "listening");
  return server;
}

/** Measures a first visit. Returns [ms until the prompt, ms until the first reply, requests, KB]. */
async function visit(browser, url, width, [latency, megabits]) {
  const context = await browser.newContext({ viewport: { width, height: 640 }, serviceWorkers: "block" });
  const page = await context.newPage();
  const session = await context.newCDPSession(page);
  let [requests, bytes] = [0, 0];
  session.on("Network.requestWillBeSent", ({ request }) => (requests += request.url.startsWith("http") ? 1 : 0));
  session.on("Network.loadingFinished", ({ encodedDataLength }) => (bytes += encodedDataLength));
  await session.send("Network.enable");
  await session.send("Network.emulateNetworkConditions", {
    offline: false,
    latency,
    downloadThroughput: (megabits * 1e6) / 8,
    uploadThroughput: (megabits * 1e6) / 8,
  });
  await session.send("Emulation.setCPUThrottlingRate", { rate: SLOWER });
  await page.goto(url, { waitUntil: "commit" });
  const painted = await page.waitForFunction(
    () => performance.getEntriesByName("first-contentful-paint")[0]?.startTime,
  );
  await page.locator("#line").pressSequentially("PING");
  await page.press("#line", "Enter");
  const replied = await page.waitForFunction(
    () =>
      [...document.querySelectorAll("#log pre")].some(({ textContent }) => textContent === "PONG") && performance.now(),
  );
  const row = [await painted.jsonValue(), await replied.jsonValue(), requests, bytes / 1024];
  await context.close();
  return row;
}

export async function run() {
  const [server, browser] = [await serve(), await launch()];
  const results = {};
  try {
    for (const [network, conditions] of Object.entries(NETWORKS)) {
      for (const width of [360, 1200]) {
        const rows = [];
        for (let round = 0; round < ROUNDS; round++)
          rows.push(await visit(browser, `http://127.0.0.1:${server.address().port}/#sandbox`, width, conditions));
        const [typing, reply, requests, kilobytes] = [0, 1, 2, 3].map((column) =>
          median(rows.map((row) => row[column])),
        );
        results[`${network}, ${width} px`] = {
          "prompt, ms": typing,
          "first reply, ms": reply,
          requests,
          KB: kilobytes,
        };
      }
    }
  } finally {
    await browser.close();
    server.close();
  }
  table([
    ["", ...Object.keys(Object.values(results)[0])],
    ...Object.entries(results).map(([name, figures]) => [
      name,
      ...Object.values(figures).map((figure) => figure.toFixed(0)),
    ]),
  ]);
  return results;
}
