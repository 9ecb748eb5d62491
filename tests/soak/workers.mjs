// The soak driver for a Durable Object and Workers KV. workerd is killed and restarted on the same folder.
import { join } from "node:path";
import process from "node:process";
import { fileURLToPath } from "node:url";
import { workerdChildren } from "../js/ps.mjs";
import { bundleWorker, startWorker } from "../support/workerd.mjs";

const path = (name) => JSON.stringify(fileURLToPath(new URL(name, import.meta.url)));
const source = `import { open } from ${path("../../dist/platform/workerd.js")};
import { CacheletObject } from ${path("../../dist/cloudflare/durable-object.js")};
import { workersKV } from ${path("../../dist/storage/workers-kv.js")};
import { services } from ${path("operations.mjs")};

const answer = async (asked, request) => {
  const { name, args } = await request.json();
  return Response.json({ value: await asked[name](...args) });
};
export class Cache extends CacheletObject {
  config = { save: "2 100" };
  async fetch(request) {
    const seed = Number(new URL(request.url).searchParams.get("seed"));
    this.asked ??= { ...services(this.db, seed), clear: () => this.ctx.storage.deleteAll(), close: async () => {} };
    return answer(this.asked, request);
  }
}
let db;
export default {
  async fetch(request, env, ctx) {
    const url = new URL(request.url);
    if (url.pathname === "/object") return env.CACHE.getByName("soak").fetch(request);
    ctx.waitUntil((db ??= open({ storage: workersKV(env.KV, { timeout: 3000, propagationTimeout: 3000 }), config: { save: "" } }).catch((error) => ((db = undefined), Promise.reject(error)))));
    const asked = services(await db, Number(url.searchParams.get("seed")));
    const advance = async (...args) => {
      const done = await asked.advance(...args);
      // Only a snapshot that was written counts.
      await asked.save().catch((error) => (done.error ??= String(error)));
      return done.error ? { ...done, done: args[1] - 1 } : done;
    };
    return answer({ ...asked, advance, snapshot: async () => {}, close: async () => {} }, request);
  },
};
`;

let bundle;

/** Starts workerd on the storage in `folder`. */
export async function start(kind, folder, seed) {
  bundle ??= await bundleWorker(source);
  const miniflare = startWorker(bundle, {
    handleStructuredLogs() {},
    durableObjects: { CACHE: "Cache" },
    resourcePersistencePath: join(folder, "storage"),
    kvNamespaces: ["KV"],
  });
  const url = `http://worker/${kind === "durable-object" ? "object" : "kv"}?seed=${seed}`;
  let isKilled = false;
  const kill = async () => {
    isKilled = true;
    for (const pid of workerdChildren()) process.kill(pid, "SIGKILL");
    await miniflare.dispose().catch(() => {});
  };
  return {
    async ask(name, ...args) {
      const response = await miniflare.dispatchFetch(url, { method: "POST", body: JSON.stringify({ name, args }) });
      const text = await response.text();
      if (isKilled) throw new Error("workerd ended");
      if (!response.ok) throw new Error(text.split("\n")[0]);
      return JSON.parse(text).value;
    },
    kill,
  };
}
