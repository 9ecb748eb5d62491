// Zipf reads through wrap() from three regions, with and without dataCenterCache(). It runs in workerd, with a real
// object. Latency is modelled, each region has one data center, and an isolate is a new copy of the client's modules.
// The Cache API is modelled too, because Miniflare's simulation of it cannot sustain this rate.
import assert from "node:assert/strict";
import { join } from "node:path";
import { NEW_ISOLATE_SOURCE } from "../support/isolates.mjs";
import { sleep } from "../support/wait.mjs";
import { bundleWorker, startWorker } from "../support/workerd.mjs";
import { isSelected, median, ratio, table } from "./measure.mjs";
import { drawn } from "./traces.mjs";

const LATENCY_MS = { wnam: 20, weur: 100, apac: 250 };
const REGIONS = Object.keys(LATENCY_MS);
const CACHE_API_LATENCY_MS = 5;
const KEYS = 1_000;
const SKEW = 0.99;
const READS_PER_REQUEST = 4;
const REQUESTS_PER_ISOLATE = 10;
/** These two are per region. */
const REQUESTS_PER_SECOND = 25;
const CONCURRENT_ISOLATES = 10;
/** In multiples of `maxStale`, after one more for warming up. */
const MEASURED_PERIODS = 2;

const SOURCE = `
import { CacheletObject } from "cachelet/durable-object";
import { drain, FakeCaches } from ${JSON.stringify(join(import.meta.dirname, "../support/fake-caches.mjs"))};

export class Store extends CacheletObject {}

const newIsolate = ${NEW_ISOLATE_SOURCE};
const isolates = new Map();

const dataCenters = {};
const intercept = (run) => scheduler.wait(${CACHE_API_LATENCY_MS}).then(run);
const cachesOf = (region) => (dataCenters[region] ??= Object.assign(new FakeCaches(), { intercept }));

const counting = (namespace, onCall) => ({
  idFromName: (name) => namespace.idFromName(name),
  get(...args) {
    const stub = namespace.get(...args);
    return { execute: (...call) => (onCall(), stub.execute(...call)) };
  },
});

export default {
  async fetch(request, env) {
    const { region, slot, isNew, keys, maxStale, isShared } = await request.json();
    production.setRegion(region);
    if (isNew || !isolates.has(slot)) isolates.set(slot, newIsolate(cachesOf(region)));
    const { cacheletClient, createCache, dataCenterCache } = isolates.get(slot);
    const background = [];
    const shared = isShared ? dataCenterCache({ waitUntil: (work) => background.push(work) }) : undefined;
    const reads = [];
    for (const key of keys) {
      // A client for each read attributes refreshes to the read that started them.
      const read = { region, calls: 0, loads: 0 };
      const db = cacheletClient(counting(env.STORE, () => read.calls++), "main", { readCache: { maxStale, shared } });
      const start = Date.now();
      await createCache(db, { ttl: "1h", timeout: 0 }).wrap("key:" + key, () => (read.loads++, "x".repeat(200)));
      read.ms = Date.now() - start;
      reads.push(read);
    }
    await drain(background);
    return Response.json(reads);
  },
};`;

/** Sends requests at a constant rate, and returns the reads after the warm-up. */
async function measure(bundle, maxStale, isShared) {
  const worker = startWorker(bundle, {
    durableObjects: { STORE: "Store" },
    production: { regionLatencyMs: LATENCY_MS, except: { memory: "one isolate stands for many" } },
  });
  async function send(request) {
    const body = JSON.stringify({ maxStale, ...request });
    return (await worker.dispatchFetch("http://worker/", { method: "POST", body })).json();
  }
  try {
    await send({ region: "enam", keys: Array.from({ length: KEYS }, (_, key) => key) });
    const perPeriod = (maxStale / 1000) * REQUESTS_PER_SECOND * REGIONS.length;
    const count = (1 + MEASURED_PERIODS) * perPeriod;
    const trace = drawn(count * READS_PER_REQUEST, KEYS, SKEW, 1);
    const slots = CONCURRENT_ISOLATES * REGIONS.length;
    const responses = [];
    const start = performance.now();
    for (let at = 0; at < count; at++) {
      await sleep(Math.max(start + (at / perPeriod) * maxStale - performance.now(), 0));
      const slot = at % slots;
      const isNew = (Math.floor(at / slots) + slot) % REQUESTS_PER_ISOLATE === 0;
      const keys = [...trace.subarray(at * READS_PER_REQUEST, (at + 1) * READS_PER_REQUEST)];
      responses.push(send({ region: REGIONS[at % REGIONS.length], slot, isNew, keys, isShared }));
    }
    return (await Promise.all(responses)).slice(perPeriod).flat();
  } finally {
    await worker.dispose();
  }
}

function summarize(reads) {
  assert.ok(!reads.some(({ loads }) => loads > 0), "every wrap() must hit");
  const farthest = reads.filter(({ region }) => region === REGIONS.at(-1));
  return {
    "calls per 1,000 reads": Math.round((1000 * reads.reduce((sum, { calls }) => sum + calls, 0)) / reads.length),
    "farthest region: % of hits without a call": Math.round(
      (100 * farthest.filter(({ calls }) => calls === 0).length) / farthest.length,
    ),
    "farthest region: calls of the median hit": median(farthest.map(({ calls }) => calls)),
    "farthest region: median hit, ms": median(farthest.map(({ ms }) => ms)),
  };
}

export async function run() {
  const bundle = await bundleWorker(SOURCE);
  const results = {};
  for (const seconds of [1, 10, 60]) {
    const title = `maxStale ${seconds}s, modelled latency`;
    if (!isSelected(title)) continue;
    const local = summarize(await measure(bundle, seconds * 1000, false));
    const shared = summarize(await measure(bundle, seconds * 1000, true));
    const rows = Object.keys(local).map((name) => [name, local[name], shared[name], ratio(shared[name], local[name])]);
    table([[title, "readCache", "with dataCenterCache", "ratio"], ...rows]);
    results[title] = { local, shared };
  }
  return results;
}
