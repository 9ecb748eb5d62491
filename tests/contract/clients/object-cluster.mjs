// The client of a cluster of Durable Objects.
import { env } from "cloudflare:workers";
import { cluster } from "cachelet/durable-object";
import { controlObjects, OBJECT_EVENTS, timeoutsFor } from "../objects.mjs";
import { RESHARDS } from "../reshards.mjs";
import { callOnce } from "../sessions.mjs";

export default {
  name: "object-cluster",
  capabilities: ["maxstorage", "hotkeys"],
  events: {
    ...OBJECT_EVENTS,
    reshard: RESHARDS,
  },
  async open({ event, injection: { shards = 2 }, defer }) {
    const name = crypto.randomUUID();
    const admin = () => cluster(env.CACHE, { name, shards });
    const objectNames = Array.from({ length: event === "reshard" ? 3 : shards }, (_, shard) => `${name}:${shard}`);
    const objects = controlObjects(env.CACHE, objectNames);
    // A restart frees the engine's memory. Objects that are left to become idle would add up on a fast machine.
    defer(controlObjects(env.CACHE, [...objectNames, `${name}:map`, `${name}:witness`]).restart);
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
