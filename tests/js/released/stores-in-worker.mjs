// A Worker that runs one verification step on a store that restore-worker.mjs wrote.
import { CacheletObject } from "cachelet/durable-object";
import { workersKV } from "cachelet/storage/workers-kv";
import { verifyStep, withDatabase } from "./verify-store.mjs";

export class Cache extends CacheletObject {
  verify(expected, number) {
    return verifyStep(this.db, expected, number);
  }
}

export default {
  async fetch(request, env) {
    const { id, expected, number } = await request.json();
    if (new URL(request.url).pathname === "/durable-object") {
      return Response.json(await env.CACHE.getByName(id).verify(expected, number));
    }
    const options = { storage: workersKV(env[id]), config: { save: "" } };
    return Response.json(await withDatabase(options, (db) => verifyStep(db, expected, number, { logs: false })));
  },
};
