// A Worker that writes fixtures into Durable Object storage and Workers KV without opening a database.
import { DurableObject } from "cloudflare:workers";
import { durableObject } from "cachelet/storage/durable-object";
import { workersKV } from "cachelet/storage/workers-kv";
import { unpacked } from "../../released/steps.mjs";
import { verifyFormat } from "./verify-store.mjs";

export class Cache extends DurableObject {
  restore(tables, entries = []) {
    const { sql, kv } = this.ctx.storage;
    for (const [key, value] of entries) kv.put(key, value);
    for (const [name, { schema, records }] of Object.entries(tables)) {
      sql.exec(schema);
      for (const row of records) {
        const values = row.map((cell) => (cell !== null && typeof cell === "object" ? unpacked(cell) : cell));
        sql.exec(`INSERT INTO ${name} VALUES (${values.map(() => "?")})`, ...values);
      }
    }
  }

  /** setAlarm() requires a handler. */
  alarm() {}

  setAlarm(at) {
    return this.ctx.storage.setAlarm(at);
  }

  verify(expected) {
    return verifyFormat(durableObject(this.ctx.storage), expected);
  }
}

const routes = {
  async "/durable-object"(env, { id, dump, expected }) {
    const object = env.CACHE.getByName(id);
    await object.restore({ cachelet: dump });
    return object.verify(expected);
  },
  async "/workers-kv"(env, { id, dump, expected }) {
    for (const [name, record] of dump.records) await env[id].put(name, unpacked(record));
    return verifyFormat(workersKV(env[id]), expected);
  },
  async "/object"(env, { name, tables, entries, alarm }) {
    const object = env.CACHE.getByName(name);
    await object.restore(tables, entries);
    if (alarm) await object.setAlarm(alarm);
    return [];
  },
  async "/cluster"(env, objects) {
    for (const [name, tables] of Object.entries(objects)) await env.CACHE.getByName(name).restore(tables);
    return [];
  },
};

export default {
  fetch: async (request, env) => Response.json(await routes[new URL(request.url).pathname](env, await request.json())),
};
