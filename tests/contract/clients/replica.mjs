// The async client of an in-process replica of a real Redis.
import { open } from "cachelet";
import { REDIS_EVENTS, startRedis, timeoutsFor } from "../redis.mjs";

export default {
  name: "replica",
  capabilities: ["databases", "hotkeys"],
  events: REDIS_EVENTS,
  async open({ event, defer }) {
    const redis = await startRedis(event, defer);
    // The replication link has its own timeout, in seconds.
    const config = event === "silence" ? { "repl-timeout": 2 } : {};
    const db = await open({ replicaOf: redis.url, config, ...timeoutsFor(event) });
    defer(() => db.close());
    return { ...redis, client: db.asyncClient(), hasLocalSubscriptions: true };
  },
};
