// cachelet/remote, connected to a real Redis, with the client-side cache.
import { connect } from "cachelet/remote";
import { REDIS_EVENTS, startRedis, timeoutsFor } from "../redis.mjs";

export default {
  name: "remote",
  capabilities: ["databases", "users"],
  events: REDIS_EVENTS,
  async open({ event, defer }) {
    const redis = await startRedis(event, defer);
    const client = await connect(redis.url, { ...timeoutsFor(event), cacheSize: 10_000 });
    defer(() => client.close());
    return { ...redis, client, countSent: (command) => redis.proxy.count(command) };
  },
};
