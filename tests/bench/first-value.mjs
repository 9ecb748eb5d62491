// Time from navigation to the first value, in Vite builds of one page on Cachelet and on idb-keyval.
// docs/benchmarks.md describes the method.
//
//   npm run bench -- first-value                            build, then measure
//   node tests/bench/main.mjs first-value --against DIR     compare with openSharedLazy() of another build
//
// CACHELET_BENCH_ROUNDS sets the number of rounds, and CACHELET_BENCH_ROWS selects networks.
import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { launchIn } from "../js/chromium.mjs";
import { buildPage, serve } from "./first-value/site.mjs";
import { median, table } from "./measure.mjs";

const ROUNDS = Number(process.env.CACHELET_BENCH_ROUNDS ?? 7);
const SELECTED = new RegExp(process.env.CACHELET_BENCH_ROWS ?? "");

/** Latency per request in milliseconds, and megabits per second. The first two are those of page.mjs. */
const NETWORKS = { "4G": [165, 9], "slow 4G": [562, 1.44], "slow 4G, low latency": [150, 1.6] };

/** Returns the milliseconds until a new tab shows the value. */
async function visit(context, url, [latency, megabits]) {
  const page = await context.newPage();
  page.on("pageerror", console.error);
  const session = await context.newCDPSession(page);
  const throughput = (megabits * 1e6) / 8;
  await session.send("Network.enable");
  await session.send("Network.emulateNetworkConditions", {
    offline: false,
    latency,
    downloadThroughput: throughput,
    uploadThroughput: throughput,
  });
  const shown = page.waitForEvent("console", (message) => message.text().startsWith("shown at"));
  await page.goto(url, { waitUntil: "commit" });
  const milliseconds = Number((await shown).text().split(" ").at(-1));
  await page.close();
  return milliseconds;
}

async function emptyHttpCache(context) {
  const page = await context.newPage();
  await (await context.newCDPSession(page)).send("Network.clearBrowserCache");
  await page.close();
}

async function visitThrice(context, files, network) {
  const { server, requests, url } = await serve(files);
  // The server stays open, so that no later round gets the same origin with its storage and HTTP cache.
  server.unref();
  const first = await visit(context, url, network);
  assert.equal(requests.splice(0).filter((path) => path.startsWith("/api/")).length, 1);
  const repeat = await visit(context, url, network);
  assert.deepEqual(requests, ["/index.html"], "a repeat visit calls no loader");
  await emptyHttpCache(context);
  return { first, repeat, uncached: await visit(context, url, network) };
}

/** Visits the pages in turns, and returns the medians of each. */
async function measure(context, pages, network) {
  const samples = pages.map(() => []);
  for (let round = 0; round < ROUNDS; round++)
    for (const [index, files] of pages.entries()) samples[index].push(await visitThrice(context, files, network));
  return samples.map((visits) => ({
    first: median(visits.map(({ first }) => first)),
    repeat: median(visits.map(({ repeat }) => repeat)),
    uncached: median(visits.map(({ uncached }) => uncached)),
  }));
}

export async function run({ against } = {}) {
  const folder = mkdtempSync(join(tmpdir(), "cachelet-bench-"));
  const rows = [["", "first visit, ms", "× idb-keyval", "repeat visit, ms", "stored data, empty HTTP cache, ms"]];
  let context;
  try {
    const pages = {
      "idb-keyval": await buildPage(join(folder, "peer"), "idb-keyval.mjs"),
      "openSharedLazy()": await buildPage(join(folder, "lazy"), "lazy.mjs"),
      ...(against
        ? { "openSharedLazy(), other build": await buildPage(join(folder, "other"), "lazy.mjs", against) }
        : { "openShared()": await buildPage(join(folder, "eager"), "eager.mjs") }),
    };
    for (const [name, files] of Object.entries(pages)) {
      const assets = [...files].filter(([path]) => path.startsWith("/assets/"));
      console.log(name, assets.map(([path, bytes]) => `${path} ${(bytes.length / 1024).toFixed(1)} KB`).join(", "));
    }
    context = await launchIn(join(folder, "profile"));
    for (const [network, conditions] of Object.entries(NETWORKS).filter(([name]) => SELECTED.test(name))) {
      const medians = await measure(context, Object.values(pages), conditions);
      for (const [index, name] of Object.keys(pages).entries()) {
        const { first, repeat, uncached } = medians[index];
        rows.push([
          `${network}: ${name}`,
          first.toFixed(0),
          (first / medians[0].first).toFixed(2),
          repeat.toFixed(0),
          uncached.toFixed(0),
        ]);
      }
    }
  } finally {
    await context?.close();
    rmSync(folder, { recursive: true, force: true, maxRetries: 5 });
  }
  table(rows);
  return rows;
}
