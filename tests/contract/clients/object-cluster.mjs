// The client of a cluster of Durable Objects.
import { env } from "cloudflare:workers";
import { cluster } from "cachelet/durable-object";
import { until } from "../../support/wait.mjs";
import { same } from "../registry.mjs";
import { controlObjects, OBJECT_EVENTS, timeoutsFor } from "../objects.mjs";
import { callOnce } from "../sessions.mjs";

const isBusy = async ({ admin }) => (await admin().status()).isBusy;

/** Resizes the cluster. Both directions move the slot of the hash tag "a", which the scenarios use. */
const reshard = (from, to, isConcurrent) => ({
  shards: from,
  isBusy,
  async run(deployment, request) {
    const finished = async () => {
      await until("the migration has finished", async () => !(await isBusy(deployment)), { intervalMs: 50 });
      const { shards, failure } = await deployment.admin().status();
      same([shards.length, failure], [to, undefined], "the number of shards and the failure");
    };
    await deployment.admin().reshard(to);
    if (isConcurrent) return request().finally(finished);
    await finished();
    return request();
  },
});

export default {
  name: "object-cluster",
  capabilities: ["maxstorage"],
  events: {
    ...OBJECT_EVENTS,
    reshard: {
      "growing between requests": reshard(1, 2, false),
      "growing during requests": reshard(2, 3, true),
      "shrinking between requests": reshard(3, 2, false),
      "shrinking during requests": reshard(2, 1, true),
    },
  },
  async open({ event, injection: { shards = 2 }, defer }) {
    const name = crypto.randomUUID();
    const admin = () => cluster(env.CACHE, { name, shards });
    const objectNames = Array.from({ length: event === "reshard" ? 3 : shards }, (_, shard) => `${name}:${shard}`);
    const objects = controlObjects(env.CACHE, objectNames);
    // A restart frees the engine's memory.
    defer(objects.restart);
    await admin().dbsize();
    const client = cluster(env.CACHE, { name, shards, ...timeoutsFor(event) });
    defer(() => client.close());
    return {
      ...objects,
      client,
      admin,
      peer: (...args) => callOnce(admin(), args),
    };
  },
};
