// A Next.js site with 5,000 pages of 100 KB and ten tags each, built by OpenNext. One workerd runs it with Cachelet, and with
// the two set-ups that OpenNext's manual recommends. CACHELET_PAGES sets another number of pages.
import assert from "node:assert/strict";
import { mkdtempSync } from "node:fs";
import { join } from "node:path";
import { buildSite, createSite, nextConfig } from "../packaging/projects/open-next-site.mjs";
import { startWorker } from "../support/workerd.mjs";
import { cpuMs, findWorkerd } from "./cloudflare/runtime.mjs";
import { median, table } from "./measure.mjs";

const PAGES = Number(process.env.CACHELET_PAGES ?? 5_000);
const ROUNDS = 7;
const ROUNDS_PER_START = 10;
const PAGES_PER_ROUND = 100;

const SETUPS = {
  cachelet: "Cachelet",
  cached: "Cachelet with readCache",
  small: "R2 and D1",
  large: "R2, regional cache and 12 tag shards",
};

const CONFIG = `import { defineCloudflareConfig } from "@opennextjs/cloudflare";
import r2 from "@opennextjs/cloudflare/overrides/incremental-cache/r2-incremental-cache";
import { withRegionalCache } from "@opennextjs/cloudflare/overrides/incremental-cache/regional-cache";
import d1 from "@opennextjs/cloudflare/overrides/tag-cache/d1-next-tag-cache";
import sharded from "@opennextjs/cloudflare/overrides/tag-cache/do-sharded-tag-cache";
import { openNextCache } from "cachelet/durable-object/client";
const setups: Record<string, () => any> = {
  cachelet: () => openNextCache({ timeout: "1m" }),
  cached: () => openNextCache({ timeout: "1m", readCache: { maxStale: "10s" } }),
  small: () => ({ incrementalCache: r2, tagCache: d1 }),
  large: () => ({ incrementalCache: withRegionalCache(r2, { mode: "long-lived" }), tagCache: sharded({ baseShardSize: 12 }) }),
};
let chosen: any;
const setup = () => (chosen ??= setups[process.env.SETUP ?? "cachelet"]());
export default defineCloudflareConfig({
  incrementalCache: () => setup().incrementalCache, tagCache: () => setup().tagCache, enableCacheInterception: true,
});`;

const WORKER = `import site, { DOShardedTagCache } from "./.open-next/worker.js";
import { NextCacheObject as Base } from "cachelet/durable-object";
import { countingCalls, counts, meterStorage, takeCounts } from ${JSON.stringify(join(import.meta.dirname, "cloudflare/meter.mjs"))};
const metered = (Class) => class extends Class { constructor(ctx, env) { meterStorage(ctx.storage); super(ctx, env); } };
export const NextCacheObject = metered(Base);
export const Tags = metered(DOShardedTagCache);
const counted = (result) => (counts.calls++, result);
const bindings = (env) => ({
  ...env,
  NEXT_CACHE: countingCalls(env.NEXT_CACHE),
  NEXT_TAG_CACHE_DO_SHARDED: countingCalls(env.TAGS),
  NEXT_INC_CACHE_R2_BUCKET: { get: (key) => counted(env.R2.get(key)), put: (...args) => counted(env.R2.put(...args)) },
  NEXT_TAG_CACHE_D1: {
    batch: (all) => env.D1.batch(all.map(({ statement }) => statement)),
    prepare: (query) => ({ bind: (...values) => ({
      statement: env.D1.prepare(query).bind(...values),
      async raw() {
        const { results, meta } = await counted(this.statement.all());
        counts.rowsRead += meta.rows_read;
        return results.map(Object.values);
      },
    }) }),
  },
});
export default {
  async fetch(request, env) {
    if (request.url.endsWith("/counts")) return Response.json(takeCounts());
    await env.D1.exec("CREATE TABLE IF NOT EXISTS revalidations (tag TEXT NOT NULL UNIQUE ON CONFLICT REPLACE, revalidatedAt, stale, expire)");
    const results = [];
    for (const path of await request.json()) {
      const work = [];
      const page = new Request("http://localhost" + path, { headers: { host: "localhost" } });
      const response = await site.fetch(page, bindings(env), { waitUntil: (promise) => work.push(promise) });
      const { byteLength } = await response.arrayBuffer();
      while (work.length > 0) await work.pop();
      results.push({ status: response.status, isHit: response.headers.get("x-opennext-cache") === "HIT", byteLength });
    }
    return Response.json(results);
  },
};`;

const FILES = {
  "next.config.mjs": nextConfig(),
  "open-next.config.ts": CONFIG,
  "worker.js": WORKER,
  // The HTML contains the text twice.
  "app/posts/[id]/page.js": `import { unstable_cache } from "next/cache";
export const generateStaticParams = () => Array.from({ length: ${PAGES} }, (_, id) => ({ id: String(id) }));
export default async function Page({ params }) {
  const { id } = await params;
  const title = await unstable_cache(async () => "Post " + id + " ", [id], { tags: ["post-" + id, ..."abcdefghi"] })();
  return <p>{title.padEnd(48_000, title)}</p>;
}`,
  "app/revalidate/route.js": `import { revalidateTag } from "next/cache";
export async function GET() { revalidateTag("a", { expire: 0 }); return new Response(); }`,
};

const pathsOf = (round, idOf) =>
  Array.from({ length: PAGES_PER_ROUND }, (_, at) => `/posts/${idOf(round * PAGES_PER_ROUND + at) % PAGES}`);

export async function run() {
  const folder = await createSite();
  const bundle = await buildSite(folder, "benchmark", FILES);
  const storage = mkdtempSync(join(folder, ".storage-"));
  const names = Object.keys(SETUPS);
  const options = {
    resourcePersistencePath: storage,
    production: { except: { all: "its checks would add to the measurements" } },
    workers: names.map((name) => ({
      name,
      routes: [`${name}.localhost/*`],
      assets: bundle.assets,
      bindings: { SETUP: name },
      r2Buckets: ["R2"],
      d1Databases: ["D1"],
      durableObjects: { NEXT_CACHE: { className: "NextCacheObject", scriptName: "cachelet" }, TAGS: "Tags" },
    })),
  };
  let workerd, pid;

  /** Each render leaves memory behind in every set-up, and local workerd never replaces an isolate that has grown. */
  async function restart() {
    await workerd?.dispose();
    workerd = startWorker(bundle, options);
    await workerd.ready;
    pid = findWorkerd();
  }

  try {
    await restart();
    const post = async (name, path, body) =>
      (
        await workerd.dispatchFetch(`http://${name}.localhost${path}`, { method: "POST", body: JSON.stringify(body) })
      ).json();
    const takeCounts = () => Promise.all(names.map((name) => post(name, "/counts")));
    const rows = [["Per request", "set-up", "calls", "rows read", "rows written", "CPU, ms"]];

    async function sample(name, paths, expectsHits) {
      await takeCounts();
      const start = cpuMs(pid);
      const results = await post(name, "/", paths);
      const cpu = cpuMs(pid) - start;
      for (const { status, isHit, byteLength } of results)
        assert.deepEqual([status, isHit, byteLength >= 100_000], [200, expectsHits, true], name);
      return { cpu, counts: await takeCounts() };
    }

    /** Requests pages from the set-ups in turns. Counts are means, and CPU time is the median of the rounds. */
    async function measure(label, setups, { rounds = ROUNDS, idOf = (at) => at, expectsHits = true } = {}) {
      const samples = new Map(setups.map((name) => [name, []]));
      for (let round = 0; round < rounds; round++) {
        for (const name of setups) samples.get(name).push(await sample(name, pathsOf(round, idOf), expectsHits));
        if (!expectsHits && (round + 1) % ROUNDS_PER_START === 0) await restart();
      }
      for (const [name, all] of samples) {
        const mean = (field) =>
          all.flatMap(({ counts }) => counts).reduce((sum, counts) => sum + counts[field], 0) / rounds;
        const perRound = [...["calls", "rowsRead", "rowsWritten"].map(mean), median(all.map(({ cpu }) => cpu))];
        rows.push([label, SETUPS[name], ...perRound.map((value) => (value / PAGES_PER_ROUND).toFixed(2))]);
      }
    }

    const rounds = PAGES / PAGES_PER_ROUND;
    const scattered = { idOf: (at) => at * 7919 };
    await measure("Prerendered, first request", ["cachelet"], { rounds });
    await measure("Prerendered", ["cachelet"], scattered);
    for (const name of names) await post(name, "/", ["/revalidate"]);
    await measure("Render and store", ["cachelet", "small"], { rounds, expectsHits: false });
    // Fills the regional cache.
    for (let round = 0; round < ROUNDS; round++) await sample("large", pathsOf(round, scattered.idOf), true);
    await measure("Hit, any page", names, scattered);
    await measure("Hit, one page", names, { idOf: () => 0 });
    table(rows);
    return rows;
  } finally {
    await workerd?.dispose();
  }
}
