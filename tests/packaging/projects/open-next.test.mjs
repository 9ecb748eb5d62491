// A Next.js site, built by OpenNext, runs in three isolates of workerd that share one NextCacheObject. It is deployed twice:
// first with cache interception, and then with "use cache" and the read cache.
import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtempSync } from "node:fs";
import { createServer } from "node:http";
import { basename, join } from "node:path";
import { after, test } from "node:test";
import { filesBelow } from "../../../scripts/shell.mjs";
import { parseExamples } from "../doc-examples.mjs";
import { readManual } from "../manual.mjs";
import { sleep, until } from "../../support/wait.mjs";
import { startWorker } from "../../support/workerd.mjs";
import { buildSite, createSite, nextConfig } from "./open-next-site.mjs";

/** The data source. It has a version for each name, and counts the requests for it. */
const versions = {};
const reads = {};
const source = createServer(({ url }, response) => {
  const name = decodeURIComponent(url.slice(1));
  reads[name] = (reads[name] ?? 0) + 1;
  response.end(`[v${versions[name] ?? 0}]`);
}).listen(0, "127.0.0.1");
await once(source, "listening");
after(() => source.close().closeAllConnections());

const change = (name) => (versions[name] = (versions[name] ?? 0) + 1);

const LOAD = `const load = async (name, init) => (await fetch("http://127.0.0.1:${source.address().port}/" + name, init)).text();
const tagged = (name) => load(name, { cache: "force-cache", next: { tags: [name, ..."abcdefghi"] } });`;

const READ_FILE = `import { readFileSync } from "node:fs";
const read = () => readFileSync("content.txt", "utf8");`;

const dynamicPage = (read) => `import { cacheTag, unstable_cache } from "next/cache";
import { connection } from "next/server";
import { Suspense } from "react";
${LOAD}
${read}
async function Data() { await connection(); return <p>{await read()}</p>; }
export default () => <Suspense><Data /></Suspense>;`;

const documented = parseExamples(readManual("docs/open-next.md")).projects["open-next"].files;

/** The documented configuration, with a timeout for busy machines. One isolate has `fallbackToBuild`. */
const configWith = (options) =>
  documented["open-next.config.ts"].replace(
    "openNextCache()",
    `openNextCache({ timeout: "1m", fallbackToBuild: process.env.ISOLATE === "fallback", ${options} })`,
  );
const READ_CACHE_CONFIG = configWith('readCache: { maxStale: "1s" }');
const INTERCEPTING_CONFIG = configWith("").replace("queue }", "queue, enableCacheInterception: true }");

const FILES = {
  // With this file, Next checks the types of open-next.config.ts.
  "tsconfig.json": { compilerOptions: { strict: true, skipLibCheck: true }, include: ["open-next.config.ts"] },
  "documented.js": documented["worker.js"],
  "worker.js": `import site, { NextCacheObject as Base } from "./documented.js";
export class NextCacheObject extends Base {
  calls = [];
  async cacheletNext(method, request) {
    if (this.db.exists("down")) throw new Error("The object is unreachable");
    this.calls.push(method);
    return super.cacheletNext(method, request);
  }
  takeCalls() { return this.calls.splice(0); }
}
export default {
  async fetch(request, env, ctx) {
    if (request.url.endsWith("/object")) {
      const [method, ...args] = await request.json();
      return Response.json(await env.NEXT_CACHE.getByName("next")[method](...args));
    }
    // The response waits for background work, so that the next step of a test comes after it.
    const work = [];
    const response = await site.fetch(request, env, { waitUntil: (promise) => work.push(promise) });
    const body = await response.arrayBuffer();
    while (work.length > 0) await work.pop();
    return new Response(body, response);
  },
};`,
  "app/posts/[id]/page.js": `${LOAD}
export const generateStaticParams = () => ["built", "a é", "tag", "path", "soft", "late", "outage"].map((id) => ({ id }));
export default async ({ params }) => <p>{await tagged(decodeURIComponent((await params).id))}</p>;`,
  // These can render only during the build.
  "app/file/page.js": `${READ_FILE} export default () => <p>{read()}</p>;`,
  "app/file-route/route.js": `${READ_FILE}
export const dynamic = "force-static";
export const GET = () => new Response(read(), { headers: { "Cache-Control": "max-age=60" } });`,
  "pages/old-file.js": `${READ_FILE}
export const getStaticProps = () => ({ props: { text: read() } });
export default ({ text }) => <p>{text}</p>;`,
  "app/isr/page.js": `${LOAD} export default async () => <p>{await load("isr", { next: { revalidate: 2 } })}</p>;`,
  "app/fetch/page.js": dynamicPage(`const read = () => tagged("fetch");`),
  "app/built/page.js": dynamicPage(`const read = () => tagged("built");`),
  "app/function/page.js": dynamicPage(
    `const read = unstable_cache(() => load("function"), [], { tags: ["function"] });`,
  ),
  "app/revalidate/route.js": `import { revalidatePath, revalidateTag } from "next/cache";
export async function POST(request) {
  const { tag, path, type, profile = { expire: 0 } } = await request.json();
  if (tag) revalidateTag(tag, profile);
  else revalidatePath(path, type);
  return Response.json("done");
}`,
  "pages/old/[id].js": `${LOAD}
export const getStaticPaths = () => ({ paths: ["/old/page", "/old/other"], fallback: true });
export const getStaticProps = async ({ params }) => ({ props: { text: await load(params.id) } });
export default ({ text }) => <p>{text ?? "[v-1]"}</p>;`,
  "pages/api/refresh.js": `export default async (request, response) => {
  await response.revalidate("/old/page");
  response.json("done");
};`,
};

const DEPLOYS = [
  {
    name: "interception",
    maxStale: 0,
    data: ["fetch", "function"],
    files: { ...FILES, "next.config.mjs": nextConfig(), "open-next.config.ts": INTERCEPTING_CONFIG },
  },
  {
    name: "directive",
    maxStale: 1000,
    data: ["fetch", "function", "directive"],
    files: {
      // With `cacheComponents`, renders hang in workerd, also without any cache.
      "next.config.mjs": nextConfig({ useCache: true }),
      "open-next.config.ts": READ_CACHE_CONFIG,
      "app/directive/page.js": dynamicPage(
        `async function read() { "use cache"; cacheTag("directive"); return load("directive"); }`,
      ),
    },
  },
];

const folder = await createSite();
const storage = mkdtempSync(join(folder, ".storage-"));
let workerd;
after(() => workerd?.dispose());

async function start(bundle) {
  await workerd?.dispose();
  const workers = ["one", "two", "fallback"].map((name) => ({
    name,
    bindings: { ISOLATE: name },
    routes: [`${name}.localhost/*`],
    assets: bundle.assets,
    serviceBindings: { WORKER_SELF_REFERENCE: name },
    durableObjects: { NEXT_CACHE: { className: "NextCacheObject", scriptName: "one" } },
  }));
  workerd = startWorker(bundle, { workers, resourcePersistencePath: storage });
}

async function request(isolate, path, body) {
  const init = body && { method: "POST", body: JSON.stringify(body) };
  const response = await workerd.dispatchFetch(`http://${isolate}.localhost${path}`, init);
  const text = await response.text();
  assert.equal(response.status, 200, `${path}: ${text.slice(0, 500)}`);
  return text;
}

const object = async (...call) => JSON.parse(await request("one", "/object", call));
const shown = async (isolate, path) => Number(/\[v(-?\d+)\]/.exec(await request(isolate, path))?.[1]);

async function assertCurrent(path, name = path.split("/").at(-1)) {
  for (const isolate of ["two", "one"])
    assert.equal(await shown(isolate, path), versions[name] ?? 0, `${path} on ${isolate}`);
}

for (const { name, maxStale, data, files } of DEPLOYS) {
  test(`deploy with ${name}`, async (t) => {
    const isRedeploy = workerd !== undefined;
    if (isRedeploy) {
      // This precedes the build, so it must not discard the build's pages.
      await request("one", "/revalidate", { path: "/", type: "layout" });
      await assertCurrent("/posts/built");
    }
    change("built");
    const bundle = await buildSite(folder, name, { ...files, "content.txt": `[v${change("file")}]` });
    change("late");
    if (isRedeploy) {
      await request("one", "/revalidate", { tag: "late" });
      change("page");
      await request("one", "/api/refresh");
    }
    await start(bundle);
    const revalidate = (what) => request("one", "/revalidate", what).then(() => sleep(maxStale));

    await t.test("prerendered pages are served from the first request on", async () => {
      const before = { ...reads };
      for (const path of ["/posts/built", "/posts/a é", "/old/other", "/file"]) await assertCurrent(path);
      assert.deepEqual(reads, before);
    });

    await t.test("data that the build fetched is never older than the build", () => assertCurrent("/built"));

    await t.test("responses that the build fetched are not deployed", () => {
      const fetched = filesBelow(join(folder, ".next/cache/fetch-cache"));
      assert.ok(fetched.length > 0);
      const deployed = filesBelow(bundle.assets.directory).filter((file) => fetched.includes(basename(file)));
      assert.deepEqual(deployed, []);
    });

    if (isRedeploy)
      await t.test("a revalidation between the build and its deploy applies", async () => {
        for (const path of ["/posts/late", "/old/page"]) await assertCurrent(path);
      });

    await t.test("a cached page with ten tags costs one call", async () => {
      for (const path of ["/posts/built", "/posts/rendered"]) {
        await assertCurrent(path);
        await sleep(maxStale);
        await object("takeCalls");
        await shown("two", path);
        assert.deepEqual(await object("takeCalls"), ["lookup"], path);
      }
    });

    await t.test("revalidateTag() and revalidatePath() reach the other isolate", async () => {
      for (const [id, what] of Object.entries({ tag: { tag: "tag" }, path: { path: "/posts/path" } })) {
        for (let round = 0; round < 2; round++) {
          await assertCurrent(`/posts/${id}`);
          change(id);
          assert.equal(await shown("two", `/posts/${id}`), versions[id] - 1);
          await revalidate(what);
          await assertCurrent(`/posts/${id}`);
        }
      }
    });

    await t.test('revalidateTag(tag, "max") serves the stale page while it regenerates', async () => {
      // In the second round, the page's data is in the cache too.
      for (let round = 0; round < 2; round++) {
        change("soft");
        await revalidate({ tag: "soft", profile: "max" });
        assert.equal(await shown("two", "/posts/soft"), versions.soft - 1);
        await assertCurrent("/posts/soft");
      }
    });

    await t.test("ISR regenerates a page after its lifetime", async () => {
      change("isr");
      for (const isolate of ["one", "two"])
        await until(async () => (await shown(isolate, "/isr")) === versions.isr, { intervalMs: 200 });
    });

    for (const kind of data) {
      await t.test(`cached data is shared, and follows tags and paths: ${kind}`, async () => {
        for (const what of [{ tag: kind }, { path: `/${kind}` }]) {
          await assertCurrent(`/${kind}`);
          change(kind);
          for (const isolate of ["one", "two"]) assert.equal(await shown(isolate, `/${kind}`), versions[kind] - 1);
          await revalidate(what);
          await assertCurrent(`/${kind}`);
        }
        change(kind);
        await revalidate({ tag: kind, profile: "max" });
        await until(async () => (await shown("two", `/${kind}`)) === versions[kind]);
      });
    }

    await t.test("res.revalidate() replaces a page of the Pages Router", async () => {
      change("page");
      await request("one", "/api/refresh");
      await sleep(maxStale);
      await assertCurrent("/old/page");
    });

    await t.test("pages render while the object is unreachable", async () => {
      await object("call", "SET", "down", 1);
      change("outage");
      for (const path of ["/posts/outage", "/posts/tag", "/old/page", ...data.map((kind) => `/${kind}`)])
        await assertCurrent(path);
      assert.equal(await shown("two", "/old/unknown"), -1);
      await object("call", "DEL", "down");
    });

    await t.test("fallbackToBuild serves the build's pages with no-store, and only during an outage", async () => {
      const get = async (isolate, path, headers) => {
        const response = await workerd.dispatchFetch(`http://${isolate}.localhost${path}`, { headers });
        const isBuilt = (await response.text()).includes(`[v${versions.file}]`);
        return { status: response.status, isBuilt, isNoStore: /no-store/.test(response.headers.get("cache-control")) };
      };
      const served = { status: 200, isBuilt: true, isNoStore: true };
      await object("call", "SET", "down", 1);
      try {
        assert.equal((await get("one", "/file")).status, 500);
        for (const path of ["/file", "/file-route"]) assert.deepEqual(await get("fallback", path), served, path);
        assert.deepEqual(await get("fallback", "/file?_rsc", { rsc: "1" }), served);
        const prefetch = { rsc: "1", "next-router-prefetch": "1", "next-router-segment-prefetch": "/_tree" };
        assert.equal((await get("fallback", "/file", prefetch)).isNoStore, true);
        if (name === "interception") assert.deepEqual(await get("fallback", "/old-file"), served);
        else assert.equal((await get("fallback", "/old-file")).status, 500);
        assert.ok((await shown("fallback", "/posts/tag")) < versions.tag);
        assert.equal(await shown("fallback", "/posts/rendered"), 0);
      } finally {
        await object("call", "DEL", "down");
      }
      await until(async () => (await shown("fallback", "/posts/tag")) === versions.tag);
      assert.deepEqual(await get("fallback", "/file"), { ...served, isNoStore: false });
    });

    await t.test("revalidated pages stay gone after eviction and a restart", async () => {
      for (const key of await object("call", "KEYS", "*"))
        if ((await object("call", "TTL", key)) > 0) await object("call", "DEL", key);
      await start(bundle);
      const before = reads.built;
      for (const path of ["/posts/built", "/posts/tag", "/posts/path", "/posts/soft", "/old/page"])
        await assertCurrent(path);
      assert.equal(reads.built, before);
    });
  });
}
