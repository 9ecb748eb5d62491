// The Worker of the `largest-keys` benchmark. It serves each target over WebSocket.
import { cacheletClient, CacheletObject, cluster } from "cachelet/durable-object";
import { countingCalls } from "../cloudflare/meter.mjs";
import { measurable, stubOf, workerOf } from "../maxstorage/measured.mjs";
import { bySegment } from "../sessions/worker.mjs";
import { keyOf, SHARDS, TOKEN, valueOf } from "./data.mjs";

export class InMemory extends measurable(CacheletObject) {
  token = TOKEN;
  config = { "maxmemory-policy": "allkeys-lru" };
}

export class Stored extends InMemory {
  memoryLimit = "32mb";
  config = { maxstorage: "5gb", "maxmemory-policy": "allkeys-lru" };
}

const clusterOf = (env, { kind, name }) => cluster(countingCalls(env[kind]), { name, shards: SHARDS, token: TOKEN });

const worker = workerOf({
  async fill(env, target, { first, end, keys }) {
    const client = target.isCluster ? clusterOf(env, target) : cacheletClient(env[target.kind], target.name);
    const pipeline = client.pipeline();
    for (const index of bySegment(keys).subarray(first, end)) pipeline.set(keyOf(index), valueOf(index));
    await pipeline.exec();
  },
});

export default {
  fetch(request, env) {
    if (!request.headers.has("upgrade")) return worker.fetch(request, env);
    const target = JSON.parse(new URL(request.url).searchParams.get("target"));
    return (target.isCluster ? clusterOf(env, target) : stubOf(env, target)).fetch(request);
  },
};
