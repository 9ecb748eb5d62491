// Tests the libraries of docs/libraries.md that are not development dependencies. Each is installed in an empty project,
// and gets a server of its own. The programs with the assertions are in libraries/.
import assert from "node:assert/strict";
import { copyFileSync, mkdirSync, mkdtempSync, readFileSync, realpathSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { connect } from "cachelet/remote";
import { startServer } from "../../clients/_server.mjs";
import { until } from "../../support/wait.mjs";
import { bundleWorker, startWorker } from "../../support/workerd.mjs";
import { install, served, shell } from "./projects.test.mjs";

/** Astro and Nitro use unstorage 1, which requires this major version. */
const IOREDIS_5 = { ioredis: "5.11.1" };
const UPSTASH = { "@upstash/redis": "1.41.1" };
const NODE_REDIS_4 = { redis: "4.7.1" };

const PROGRAMS = {
  "ai-sdk": { ai: "7.1.5", zod: "4.6.7", ...UPSTASH },
  "auth-js": { "@auth/core": "0.41.3", "@auth/upstash-redis-adapter": "2.11.3", ...UPSTASH },
  bottleneck: { bottleneck: "2.19.5", ioredis: "6.2.0" },
  bull: { bull: "4.16.5" },
  drizzle: { "drizzle-orm": "0.45.4", ...UPSTASH },
  langchain: { "@langchain/core": "1.5.1", "@langchain/redis": "1.1.2", ...NODE_REDIS_4 },
  "redis-om": { "redis-om": "0.4.7", ...NODE_REDIS_4 },
  "resumable-stream": { "resumable-stream": "2.2.13", redis: "6.4.0" },
};

Object.assign(process.env, {
  ASTRO_TELEMETRY_DISABLED: "1",
  ASTRO_DISABLE_UPDATE_CHECK: "true",
  LANGCHAIN_TRACING_V2: "false",
  LANGSMITH_TRACING: "false",
  UPSTASH_DISABLE_TELEMETRY: "1",
});

/** Starts a server and creates a project, in which `server.mjs` exports the server's addresses. */
async function createProject(t, packages, files = {}) {
  const token = crypto.randomUUID();
  const server = await startServer({ args: ["--http-token", token] });
  const url = `redis://127.0.0.1:${server.port}`;
  const db = await connect(url, { cacheSize: 0 });
  t.after(() => db.close().finally(server.stop));
  const folder = realpathSync(mkdtempSync(join(tmpdir(), "cachelet-library-")));
  t.after(() => rmSync(folder, { recursive: true, force: true }));
  const addresses = { url, tcp: { host: "127.0.0.1", port: server.port }, rest: { url: server.url, token } };
  for (const [file, text] of Object.entries({
    "package.json": JSON.stringify({ private: true, type: "module" }),
    "server.mjs": `export const { url, tcp, rest } = ${JSON.stringify(addresses)};`,
    ...files,
  })) {
    mkdirSync(dirname(join(folder, file)), { recursive: true });
    writeFileSync(join(folder, file), text);
  }
  await install(folder, packages);
  return { folder, db };
}

/** Runs a built application in a new process for the duration of `visit`, which gets a function that fetches a path. */
const withApp = (folder, entry, visit) =>
  served(folder, `-c 'HOST=127.0.0.1 PORT=$CACHELET_PORT node ${entry}'`, (port) =>
    visit(async (path, cookie = "") => {
      const response = await fetch(`http://127.0.0.1:${port}${path}`, { headers: { cookie } });
      assert.equal(response.status, 200);
      return { text: await response.text(), cookie: response.headers.getSetCookie()[0]?.split(";")[0] };
    }),
  );

for (const [name, packages] of Object.entries(PROGRAMS)) {
  test(name, async (t) => {
    const { folder, db } = await createProject(t, packages);
    copyFileSync(join(import.meta.dirname, "libraries", `${name}.mjs`), join(folder, "main.mjs"));
    await shell(folder, "node main.mjs");
    assert.notEqual(await db.dbsize(), 0, "the library has stored its data in this server");
  });
}

test("@upstash/lock admits one holder at a time, on a Durable Object and on a cluster", async (t) => {
  const { folder } = await createProject(t, { "@upstash/lock": "0.2.1", ...UPSTASH });
  const source = readFileSync(join(import.meta.dirname, "libraries/upstash-lock.mjs"), "utf8");
  const worker = startWorker(await bundleWorker(source, { directory: folder }), { durableObjects: { CACHE: "Cache" } });
  t.after(() => worker.dispose());
  for (const kind of ["object", "cluster"]) {
    const response = await worker.dispatchFetch(`http://worker/${kind}`);
    assert.deepEqual(await response.json(), {
      holders: 1,
      status: "ACQUIRED",
      isExtended: true,
      hasLongerLease: true,
      isReleasedByOther: false,
      isReleased: true,
      isAcquiredAgain: true,
    });
  }
});

test("astro: a session outlives its process, has a TTL and can be destroyed", async (t) => {
  const { folder, db } = await createProject(
    t,
    { astro: "7.3.8", "@astrojs/node": "11.1.6", ...IOREDIS_5 },
    {
      "astro.config.mjs": `import node from "@astrojs/node";
import { sessionDrivers } from "astro/config";
import { url } from "./server.mjs";
export default { output: "server", adapter: node({ mode: "standalone" }), session: { driver: sessionDrivers.redis({ url, ttl: 3600 }) } };`,
      "src/pages/[action].js": `export async function GET({ params, session }) {
  if (params.action === "destroy") session.destroy();
  if (params.action === "add") session.set("item", "tea");
  return new Response(params.action === "read" ? await session.get("item") : "");
}`,
    },
  );
  await shell(folder, "npx --no-install astro build");
  const { cookie } = await withApp(folder, "dist/server/entry.mjs", async (get) => {
    const response = await get("/add");
    await until("the session is stored", () => db.dbsize());
    return response;
  });
  assert.ok((await db.ttl(cookie.split("=")[1])) > 0);
  await withApp(folder, "dist/server/entry.mjs", async (get) => {
    assert.deepEqual([(await get("/read", cookie)).text, (await get("/read")).text], ["tea", ""]);
    await get("/destroy", cookie);
    await until("the session is deleted", async () => (await db.exists(cookie.split("=")[1])) === 0);
    assert.equal((await get("/read", cookie)).text, "");
  });
});

test("nitro: a cached response outlives its process, until the storage is cleared", async (t) => {
  const { folder, db } = await createProject(
    t,
    { nitropack: "2.14.0", ...IOREDIS_5 },
    {
      "nitro.config.mjs": `import { url } from "./server.mjs";
export default { compatibilityDate: "2026-12-01", storage: { cache: { driver: "redis", url, base: "cache" } } };`,
      "routes/random.js": "export default defineCachedEventHandler(() => crypto.randomUUID(), { maxAge: 3600 });",
      "routes/clear.js": `export default defineEventHandler(() => useStorage("cache").clear().then(() => "cleared"));`,
    },
  );
  await shell(folder, "npx --no-install nitropack build");
  const { text } = await withApp(folder, ".output/server/index.mjs", async (get) => {
    const response = await get("/random");
    await until("the response is stored", () => db.dbsize());
    return response;
  });
  await withApp(folder, ".output/server/index.mjs", async (get) => {
    assert.equal((await get("/random")).text, text);
    await get("/clear");
    assert.notEqual((await get("/random")).text, text);
  });
});
