// @ts-check
// Stands in for point-in-time recovery, which local workerd lacks: it stops the objects, and copies or replaces their
// SQLite files. The Worker's isolate keeps running, as it does on Cloudflare.
import { cpSync, mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { bundleWorker, startWorker } from "../support/workerd.mjs";

const SOURCE = `
import unsafe from "workerd:unsafe";
import { cacheletClient, CacheletObject, cluster } from "cachelet/durable-object";

let refusesMoves = false;
let silentShard;
let mapFailure;
let mapCalls = 0;

class Restartable extends CacheletObject {
  restart() {
    this.ctx.abort("restore");
  }
  prepareRestore() {
    return this.ctx.storage.onNextSessionRestoreBookmark("0");
  }
  erase() {
    return this.ctx.storage.deleteAll();
  }
}

export class Cache extends Restartable {
  token = null;
  storedKeys() {
    return this.db.dbsize();
  }
  cacheletCluster(cluster, call, ...args) {
    if (refusesMoves && call === "take") throw new Error("moves are paused");
    if (call === "report" && args[0] === silentShard) throw new Error("the shard is down");
    if (call === "table") mapCalls++;
    if (call === "table" && mapFailure) throw Object.assign(new Error("the map is down"), { [mapFailure]: true });
    return super.cacheletCluster(cluster, call, ...args);
  }
  runAlarm() {
    this.ctx.waitUntil(this.alarm());
  }
}

export class Timed extends Restartable {
  setAlarm(at) {
    return this.ctx.storage.setAlarm(at);
  }
  getAlarm() {
    return this.ctx.storage.getAlarm();
  }
  async alarm() {
    await super.alarm();
    if (this.cacheletAlarmIsDue) this.db.incr("alarms");
  }
}

/** Slot tables are cached by namespace object, so a client with another object behaves as in another isolate. */
const isolates = new Map();
function namespaceIn(isolate, namespace) {
  const wrapper = { idFromName: (name) => namespace.idFromName(name), get: (...args) => namespace.get(...args) };
  if (!isolates.has(isolate)) isolates.set(isolate, wrapper);
  return isolates.get(isolate);
}

/** The ways to read a key from one object without cluster(). Each resolves to the reply as text. */
const directReads = {
  call: (stub, key) => stub.call("GET", key),
  execute: (stub, key) => cacheletClient(stub).get(key),
  async session(stub, key) {
    const client = cacheletClient(stub);
    return client.watch(key).finally(() => client.close());
  },
  rest: async (stub, key) => (await stub.fetch("http://object/get/" + key)).text(),
  async socket(stub, key) {
    const { webSocket } = await stub.fetch("http://object/", { headers: { upgrade: "websocket" } });
    webSocket.accept();
    webSocket.send("GET " + key + "\\r\\n");
    const { data, code } = await new Promise((resolve) => {
      for (const type of ["message", "close"]) webSocket.addEventListener(type, resolve);
    });
    if (code) return "closed with " + code;
    webSocket.close();
    return new Response(data).text();
  },
};

const targets = {
  object: (env, name, options) => cacheletClient(env.TIMED, name, options),
  stub: (env, name) => env.TIMED.getByName(name),
  cluster: (env, name, { isolate, ...options } = {}) =>
    cluster(isolate ? namespaceIn(isolate, env.CACHE) : env.CACHE, { name, shards: 2, ...options }),
  runtime: (env) => ({
    stopObjects: () => unsafe.abortAllDurableObjects(),
    stopObject: (name) => Promise.allSettled([env.CACHE, env.TIMED].map((space) => space.getByName(name).restart())),
    erase: (name) => env.CACHE.getByName(name).erase(),
    prepareRestore: (name) => env.CACHE.getByName(name).prepareRestore(),
    silenceShard: (index) => void (silentShard = index),
    pauseMoves: (isPaused) => void (refusesMoves = isPaused),
    runAlarm: (name) => env.CACHE.getByName(name).runAlarm(),
    failMap(failure) {
      [mapFailure, mapCalls] = [failure, 0];
    },
    takeMapCalls() {
      const calls = mapCalls;
      mapCalls = 0;
      return calls;
    },
    storedKeys: (name) => env.CACHE.getByName(name).storedKeys(),
    getDirectly: (name, entry, key) => directReads[entry](env.CACHE.getByName(name), key).catch(String),
    pullReplicaUpdate: (name) =>
      env.CACHE.getByName(name + ":0").cacheletCluster({ name, shards: 2, version: 1 }, "update", 0, "apac", { source: "", batches: 0 }),
    async wakeAnHourLater(binding, name, command) {
      const { now } = Date;
      Date.now = () => now() + 3_600_000;
      const stub = env[binding].getByName(name);
      await (command ? stub.call(command) : stub.durable()).finally(() => (Date.now = now));
    },
    ids: (name) => [env.CACHE, env.TIMED].map((namespace) => String(namespace.idFromName(name))),
  }),
};

export default {
  async fetch(request, env) {
    const { kind, name, options, method, args } = await request.json();
    try {
      return Response.json({ value: await targets[kind](env, name, options)[method](...args) });
    } catch (error) {
      return Response.json({ error: error.message });
    }
  },
};
`;

export async function startRecoverableWorker() {
  const root = mkdtempSync(join(tmpdir(), "cachelet-recovery-"));
  const live = join(root, "live");
  const worker = startWorker(await bundleWorker(SOURCE), {
    durableObjects: { CACHE: "Cache", TIMED: "Timed" },
    resourcePersistencePath: live,
    compatibilityFlags: ["unsafe_module"],
  });
  const url = await worker.ready;

  /**
   * A proxy whose methods run in the Worker, each in its own request.
   * @returns {any}
   */
  const remote = (/** @type {string} */ kind, name = "", /** @type {object | undefined} */ options = undefined) =>
    new Proxy(
      {},
      {
        get(_, method) {
          // Otherwise `await` takes the proxy for a promise.
          if (method === "then") return undefined;
          return async (/** @type {unknown[]} */ ...args) => {
            const body = JSON.stringify({ kind, name, options, method, args });
            const response = await fetch(url, { method: "POST", body, signal: AbortSignal.timeout(60_000) });
            const { value, error } = /** @type {any} */ (await response.json());
            if (error !== undefined) throw new Error(error);
            return value;
          };
        },
      },
    );
  const runtime = remote("runtime");

  return {
    remote,
    runtime,
    /** Copies the storage of all objects, and returns the directory of the copy. */
    async bookmark() {
      await runtime.stopObjects();
      const copy = mkdtempSync(join(root, "bookmark-"));
      cpSync(live, copy, { recursive: true });
      return copy;
    },
    /** Restores the named objects, while others keep running. One that did not exist at the bookmark becomes empty. */
    async restore(/** @type {string} */ bookmark, /** @type {string[]} */ ...names) {
      const ids = (await Promise.all(names.map((name) => runtime.ids(name)))).flat();
      const filesIn = (/** @type {string} */ directory) =>
        readdirSync(directory, { recursive: true, encoding: "utf8" }).filter((file) =>
          ids.some((id) => file.includes(id)),
        );
      for (const name of names) await runtime.stopObject(name);
      for (const file of filesIn(live)) rmSync(join(live, file));
      for (const file of filesIn(bookmark)) cpSync(join(bookmark, file), join(live, file));
    },
    async dispose() {
      await worker.dispose();
      rmSync(root, { recursive: true, force: true });
    },
  };
}
