// Runs in workerd: objects and clusters that write backups to a bucket which fails on request.
import { cacheletClient, CacheletObject, cluster } from "cachelet/durable-object";
import { importRdb } from "cachelet/rdb";

/**
 * By database name: `backup` overrides its options, and `faults` lists what happens at the next calls of each R2 method.
 * A local workerd runs the Worker and its objects in one isolate.
 */
const setups = new Map();

const logs = [];
console.error = console.warn = (message) => logs.push(message);

/** Counts the calls of an R2 binding or upload, and injects their faults. */
function withFaults(target, setup, object) {
  async function call(method, args) {
    setup.calls[method] = (setup.calls[method] ?? 0) + 1;
    const fault = setup.always?.[method] ?? setup.faults?.[method]?.shift();
    if (fault === "error") throw new Error(`${method} failed\non purpose`);
    if (fault === "hang") await scheduler.wait(3_600_000);
    const result = await target[method](...args);
    if (fault === "lost reply") throw new Error("the reply was lost");
    if (fault === "restart") {
      await object.ctx.storage.sync();
      object.ctx.abort("restarted by the test");
    }
    if (fault?.reshard)
      await object.cacheletCluster({ name: setup.name, shards: 1, version: 1 }, "reshard", fault.reshard);
    if (fault?.commands) await object.execute(fault.commands);
    return method === "createMultipartUpload" ? withFaults(result, setup, object) : result;
  }
  return new Proxy(target, {
    get(_, method) {
      if (method === "resumeMultipartUpload") return (...args) => withFaults(target[method](...args), setup, object);
      return typeof target[method] === "function" ? (...args) => call(method, args) : target[method];
    },
  });
}

export class State extends CacheletObject {
  #setup = setups.get(this.ctx.id.name.split(":")[0]);
  memoryLimit = "32mb";
  config = { "enable-debug-command": "yes", ...this.#setup.config };
  cacheletBackup = this.#setup.backup && {
    bucket: this.#setup.hasNoBucket ? undefined : withFaults(this.env.BACKUPS, this.#setup, this),
    interval: "1000d",
    keep: 2,
    ...this.#setup.backup,
  };

  async restart() {
    await this.ctx.storage.sync();
    this.ctx.abort("restarted by the test");
  }

  /** Leaves no room for the status of the first backup. */
  async storeLastKey() {
    this.db.set("a", 1);
    await this.db.durable();
    production.limitSqlite(this.ctx.storage);
    // The alarm has created the table of settings, whose page still has room.
    const insert = "INSERT INTO cachelet_settings SELECT 'filler', ?, '', NULL, 1 WHERE true";
    try {
      for (let name = 0; ; name++) this.ctx.storage.sql.exec(insert, String(name));
    } catch (error) {
      if (!/SQLITE_FULL/.test(error)) throw error;
    }
  }

  sql(statements) {
    this.ctx.storage.sql.exec(statements);
  }

  deleteAll() {
    return this.ctx.storage.deleteAll();
  }

  async storage() {
    const tables = this.ctx.storage.sql.exec("SELECT name FROM sqlite_master WHERE name LIKE 'cachelet%'").toArray();
    return { alarm: await this.ctx.storage.getAlarm(), tables: tables.length };
  }
}

export class Other extends State {}

function clientOf(env, name) {
  const { shards } = setups.get(name);
  return shards ? cluster(env.STATE, { name, shards }) : cacheletClient(env.STATE, name);
}

const ACTIONS = {
  /** Changes a setup. An object reads its options when it starts. */
  setUp: (_, name, change) => void setups.set(name, Object.assign(setups.get(name) ?? { name, calls: {} }, change)),
  calls: (_, name) => setups.get(name).calls,
  call: (env, name, ...args) => clientOf(env, name).call(...args),
  status: (env, name) => clientOf(env, name).status(),
  method: (env, name, method, binding = "STATE", ...args) => env[binding].getByName(name)[method](...args),
  restart: (env, ...names) => Promise.allSettled(names.map((name) => env.STATE.getByName(name).restart())),
  put: (env, key, bytes = []) => env.BACKUPS.put(key, Uint8Array.from(bytes)),
  list: async (env, prefix) => (await env.BACKUPS.list({ prefix })).objects.map(({ key }) => key),
  logs: () => logs,
};

export default {
  async fetch(request, env) {
    const { searchParams } = new URL(request.url);
    const [file, target] = [searchParams.get("file"), searchParams.get("import")];
    if (file) return new Response((await env.BACKUPS.get(file)).body);
    if (target) return Response.json(await importRdb(clientOf(env, target), request.body));
    const [action, ...args] = await request.json();
    return Response.json((await ACTIONS[action](env, ...args)) ?? null);
  },
};
