// A Worker that serves objects at /object/NAME and clusters at /cluster/NAME, for clients that connect from outside.
// At /own/NAME, an object serves its WebSockets with upgradeWebSocket().
import { readFileSync } from "node:fs";
import { bundleWorker, startWorker } from "./workerd.mjs";

export const TOKEN = "the-full-token-of-the-test-deployment";

const sourceWith = (fields) => `
import { CacheletObject, cacheletClient, cluster, stripPrefix } from "cachelet/durable-object";
import { upgradeWebSocket } from "cachelet/http";

export class Cache extends CacheletObject {
  token = "${TOKEN}";
  ${fields}
  #instanceId = crypto.randomUUID();
  instanceId() { return this.#instanceId; }
  #runs = 0;
  /** The number of calls that have run commands on this shard. */
  runs() { return this.#runs; }
  cacheletCluster(cluster, call, ...args) {
    if (call === "run") this.#runs++;
    return super.cacheletCluster(cluster, call, ...args);
  }
  clients() { return this.db.call("INFO", "clients"); }
  fetch(request) {
    if (!request.url.includes("/own/")) return super.fetch(request);
    this.db.call("CONFIG", "SET", "requirepass", this.token);
    return upgradeWebSocket(request, this.db);
  }
  async restart() {
    await this.ctx.storage.sync();
    this.ctx.abort("restarted by the test");
  }
}

export default {
  async fetch(request, env) {
    const { pathname, searchParams } = new URL(request.url);
    const [, kind, name] = pathname.split("/");
    const shards = Number(searchParams.get("shards") ?? 2);
    const isCluster = kind === "cluster";
    const client = isCluster ? cluster(env.CACHE, { name, shards, token: "${TOKEN}" }) : cacheletClient(env.CACHE, name);
    const target = isCluster ? client : env.CACHE.getByName(name);
    if (request.headers.has("upgrade")) return target.fetch(request);
    if (request.method === "GET") return target.fetch(stripPrefix("/" + kind + "/" + name, request));
    const [method, ...args] = await request.json();
    if (method !== "each") return Response.json((await client[method](...args)) ?? null);
    const names = isCluster ? (await client.status()).shards.map(({ shard }) => name + ":" + shard) : [name];
    return Response.json(await Promise.all(names.map((one) => env.CACHE.getByName(one)[args[0]]().catch(() => null))));
  },
};`;

/**
 * Starts workerd with these options of production mode, and the source of more `fields` for the class.
 * `database("object" | "own" | "cluster")` names a new database in it.
 */
export async function startDeployment(production = {}, fields = "") {
  const wasm = readFileSync(new URL(import.meta.resolve("cachelet/engine.wasm")));
  const bundle = await bundleWorker(sourceWith(fields), { directory: import.meta.dirname, wasm });
  const worker = startWorker(bundle, {
    production,
    durableObjects: { CACHE: "Cache" },
    unsafeDirectSockets: [{ host: "127.0.0.1" }],
  });
  const { port } = await worker.unsafeGetDirectURL();
  function database(kind, shards = 2) {
    const path = `/${kind}/${crypto.randomUUID()}?shards=${shards}`;
    /** Calls a method of the Worker's own client. "each" calls a method of every object. */
    const ask = async (...call) => {
      const request = { method: "POST", body: JSON.stringify(call), headers: { connection: "close" } };
      const response = await fetch(`http://127.0.0.1:${port}${path}`, request);
      if (!response.ok) throw new Error(await response.text());
      return response.json();
    };
    return {
      port: Number(port),
      path,
      url: `ws://127.0.0.1:${port}${path}`,
      ask,
      peer: (...args) => ask("call", ...args),
      info: async () => (await ask("each", "clients")).join("\n"),
    };
  }
  return { database, stop: () => worker.dispose() };
}
