// The client of one Durable Object.
import { env } from "cloudflare:workers";
import { cacheletClient } from "cachelet/durable-object";
import { controlObjects, OBJECT_EVENTS, timeoutsFor } from "../objects.mjs";
import { callOnce } from "../sessions.mjs";

export default {
  name: "object",
  capabilities: ["databases", "maxstorage", "hotkeys"],
  events: OBJECT_EVENTS,
  async open({ event, defer }) {
    const name = crypto.randomUUID();
    const objects = controlObjects(env.CACHE, [name]);
    // A restart frees the engine's memory.
    defer(objects.restart);
    await objects.info();
    const client = cacheletClient(env.CACHE, name, timeoutsFor(event));
    defer(() => client.close());
    return {
      ...objects,
      client,
      peer: (...args) => callOnce(cacheletClient(env.CACHE.getByName(name)), args),
    };
  },
};
