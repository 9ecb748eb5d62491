// The Worker of the rate limit benchmark. Every decision has a new client and limiter, as in a request handler.
import { env } from "cloudflare:workers";
import { Ratelimit } from "@upstash/ratelimit";
import { Redis } from "@upstash/redis";
import { cacheletClient, CacheletObject } from "cachelet/durable-object";
import { rateLimiter } from "cachelet/rate-limit";
import { countingCalls, meterStorage, takeCounts, untilIdle } from "../cloudflare/meter.mjs";

const TOKEN = "benchmark";

export class Cache extends CacheletObject {
  token = TOKEN;

  constructor(ctx, env) {
    if (env.IS_METERED) meterStorage(ctx.storage);
    super(ctx, env);
  }
}

const namespace = () => (env.IS_METERED ? countingCalls(env.CACHE) : env.CACHE);

const UPSTASH_ALGORITHMS = {
  "sliding-window": (limit, window) => Ratelimit.slidingWindow(limit, window),
  "fixed-window": (limit, window) => Ratelimit.fixedWindow(limit, window),
  "token-bucket": (limit, window) => Ratelimit.tokenBucket(limit, window, limit),
};

const ephemeralCache = new Map();

/** Runs `@upstash/ratelimit` with a requester, which spares it the public HTTP request that it usually makes. */
const upstash =
  (request) =>
  async (id, { algorithm, limit, window, prefix }) => {
    const limiter = UPSTASH_ALGORITHMS[algorithm](limit, window);
    const result = await new Ratelimit({ redis: new Redis({ request }), limiter, prefix, ephemeralCache }).limit(id);
    if (result.reason === "timeout") throw new Error("the decision timed out");
    return result.success;
  };

const LIBRARIES = {
  async Cachelet(id, options) {
    const { allowed, failure } = await rateLimiter(cacheletClient(namespace(), "limits"), options).limit(id);
    if (failure) throw new Error(`the decision failed: ${failure}`);
    return allowed;
  },
  "Upstash, REST": upstash(async ({ path = [], body }) => {
    const init = { method: "POST", headers: { authorization: `Bearer ${TOKEN}` }, body: JSON.stringify(body) };
    return (
      await namespace()
        .getByName("limits")
        .fetch(`http://object/${path.join("/")}`, init)
    ).json();
  }),
  "Upstash, RPC": upstash(({ path = [], body }) => {
    const client = cacheletClient(namespace(), "limits");
    const call = (args) =>
      client.call(...args).then(
        (result) => ({ result }),
        ({ message }) => ({ error: message }),
      );
    return path[0] === "pipeline" ? Promise.all(body.map(call)) : call(body);
  }),
};

const actions = {
  /** Makes successive decisions for so many identifiers in turn, and checks their outcome. */
  async decide({ library, options, times, identifiers, isAllowed = true }) {
    for (let step = 0; step < times; step++) {
      const allowed = await LIBRARIES[library](`user${step % identifiers}`, options);
      if (allowed !== isAllowed) throw new Error(`${library} returned ${allowed}`);
    }
  },
  counts: () => untilIdle(200).then(takeCounts),
};

export default {
  async fetch(request) {
    const { action, argument } = await request.json();
    return actions[action](argument).then(
      (result = null) => Response.json(result),
      (error) => new Response(error.stack, { status: 500 }),
    );
  },
};
