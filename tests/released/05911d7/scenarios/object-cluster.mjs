// A Worker with a Durable Object cluster that was created with two shards and resharded to three.
import { CacheletObject, cluster } from "cachelet/durable-object";
import { packed } from "../../653a8b7/fill.mjs";
import { comparison, fillCluster, LIBRARY, until, verifyCluster } from "./shared.mjs";

export class Cache extends CacheletObject {
  /** Every table except the runtime's own, whose names start with an underscore. */
  dump() {
    const { sql } = this.ctx.storage;
    const tables = sql
      .exec("SELECT name, sql FROM sqlite_master WHERE type = 'table' AND name NOT GLOB '_*'")
      .toArray();
    const encode = (cell) => (cell instanceof ArrayBuffer ? packed(new Uint8Array(cell)) : cell);
    const rows = (name) => [...sql.exec(`SELECT * FROM ${name}`).raw()].map((row) => row.map(encode));
    return Object.fromEntries(tables.map(({ name, sql: schema }) => [name, { schema, records: rows(name) }]));
  }
}

async function reshard(cache, shards) {
  await cache.reshard(shards);
  await until(async () => !(await cache.status()).isBusy);
}

async function describe(cache) {
  const { epoch, shards } = await cache.status();
  return { epoch, shards: shards.map(({ shard, slots, keys }) => ({ shard, slots, keys })) };
}

const routes = {
  async "/create"(cache, env) {
    await cache.functionLoad(LIBRARY);
    await fillCluster(cache, async () => {
      // Shards 0 and 1 have the move in their logs, and shard 2 in its snapshot.
      await cache.save();
      await reshard(cache, 3);
      await env.CACHE.getByName("cache:2").call("SAVE");
    });
    const objects = {};
    for (const name of ["cache:map", "cache:0", "cache:1", "cache:2"])
      objects[name] = await env.CACHE.getByName(name).dump();
    return { objects, status: await describe(cache) };
  },

  async "/verify-and-reshard"(cache, _env, recorded) {
    const { problems, same } = comparison();
    // The client starts with the two-shard slot map, so the shards must redirect it.
    await verifyCluster(cache, same);
    same("status", await describe(cache), recorded);
    await cache.set("new", "value");
    await reshard(cache, 4);
    return problems;
  },

  async "/verify-resharded"(cache) {
    const { problems, same } = comparison();
    await verifyCluster(cache, same);
    same(
      "slots",
      (await cache.status()).shards.map(({ slots }) => slots),
      [4096, 4096, 4096, 4096],
    );
    same("new write", [await cache.get("new"), await cache.dbsize()], ["value", 33]);
    return problems;
  },
};

export default {
  async fetch(request, env) {
    const route = routes[new URL(request.url).pathname];
    return Response.json(await route(cluster(env.CACHE, { shards: 2 }), env, await request.json()));
  },
};
