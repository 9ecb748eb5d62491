// A Worker with a single Durable Object that has stored settings, and a cluster that was resharded from two shards to three.
import { cacheletClient, cluster } from "cachelet/durable-object";
import { Cache as Dumping } from "../../05911d7/scenarios/object-cluster.mjs";
import { comparison, LIBRARY, until } from "../../05911d7/scenarios/shared.mjs";
import { fillShards, verifyShards } from "./data.mjs";

export class Cache extends Dumping {
  config = { "maxmemory-samples": 7 };
}

const OBJECTS = ["single", "cache:map", "cache:0", "cache:1", "cache:2"];

async function reshard(cache, shards) {
  await cache.reshard(shards);
  await until(async () => !(await cache.status()).isBusy);
}

async function describe(cache) {
  const { epoch, shards } = await cache.status();
  return { epoch, shards: shards.map(({ shard, slots, keys }) => ({ shard, slots, keys })) };
}

const routes = {
  async "/create"({ single, cache, env }) {
    await fillShards(single, () => single.save());
    await single.configSet({ "maxmemory-samples": 9, "maxmemory-policy": "allkeys-lfu" });
    await single.aclSetuser("ada", "on", ">hers", "~{a}*", "+get");

    await cache.functionLoad(LIBRARY);
    await cache.set("limit:alice:1", "counted");
    await fillShards(cache, async () => {
      // Shards 0 and 1 have the move in their logs, and shard 2 in its snapshot.
      await cache.save();
      await reshard(cache, 3);
      await env.CACHE.getByName("cache:2").call("SAVE");
    });
    const objects = {};
    for (const name of OBJECTS) objects[name] = await env.CACHE.getByName(name).dump();
    return { objects, recorded: { status: await describe(cache), users: await single.aclList() } };
  },

  async "/verify"({ single, cache }, recorded) {
    const { problems, same } = comparison();
    await verifyShards(single, same);
    for (const [name, value] of [
      ["maxmemory-samples", "9"],
      ["maxmemory-policy", "allkeys-lfu"],
    ]) {
      same("stored parameter", await single.configGet(name), { [name]: value });
    }
    same("stored users", await single.aclList(), recorded.users);

    await verifyShards(cache, same);
    same("status", await describe(cache), recorded.status);
    await reshard(cache, 2);
    await verifyShards(cache, same);
    same("ratelimitPrefix", await cache.keys("limit:*"), ["limit:{alice}:1"]);
    same("function", await cache.fcall("read", "limit:alice:1"), "counted");
    return problems;
  },
};

export default {
  async fetch(request, env) {
    const single = cacheletClient(env.CACHE, "single");
    const cache = cluster(env.CACHE, { shards: 2, ratelimitPrefix: "limit" });
    return Response.json(await routes[new URL(request.url).pathname]({ single, cache, env }, await request.json()));
  },
};
