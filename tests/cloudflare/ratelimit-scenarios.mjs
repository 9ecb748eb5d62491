// Scenarios for object-routing.test.mjs: the published @upstash/ratelimit on a Durable Object cluster.

/** Stands in for the network, from which the library downloads its IP deny list. */
export const serveDenyList = ({ url }) =>
  url.includes("/ipsum/")
    ? new Response("192.0.2.1\n192.0.2.2\n")
    : new Response(`unexpected: ${url}`, { status: 500 });

export const RATELIMIT_SOURCE = String.raw`
import { Analytics, MultiRegionRatelimit, Ratelimit } from "@upstash/ratelimit";
import { Redis } from "@upstash/redis";
import { upstashRequester } from "cachelet/http";

const PREFIX = "@upstash/ratelimit";
const WINDOW = "10000 d";

function limiterCluster(env, name, options = { ratelimitPrefix: PREFIX }) {
  const cache = cluster(env.CACHE, { name, shards: 4, ...options });
  const redis = new Redis(upstashRequester(cache));
  // With a timeout, the library would allow a request that a slow machine has not answered yet.
  const limiter = (algorithm, rest) => new Ratelimit({ redis, limiter: algorithm, ephemeralCache: false, timeout: 0, ...rest });
  return { cache, redis, limiter };
}

async function attempts(limiter, identifier, count) {
  const outcomes = [];
  while (outcomes.length < count) {
    const { success, pending } = await limiter.limit(identifier);
    await pending;
    outcomes.push(success);
  }
  return outcomes;
}

const ALGORITHMS = {
  fixed: Ratelimit.fixedWindow(2, WINDOW),
  sliding: Ratelimit.slidingWindow(2, WINDOW),
  bucket: Ratelimit.tokenBucket(2, WINDOW, 2),
};

const IDENTIFIERS = ["alice", "7", "user:7", "2001:db8::1", "[::1]", "/a?b=*", "a:*", "a\\b", "}{", '{"a":[1]}', "u{7}", "名前", ""];

const ratelimitScenarios = {
  async algorithms(env) {
    const { cache, redis, limiter } = limiterCluster(env, "algorithms");
    const limiters = Object.entries(ALGORITHMS).map(([name, algorithm]) => limiter(algorithm, name === "sliding" ? {} : { prefix: PREFIX + ":" + name }));
    const forAll = (check) => Promise.all(limiters.flatMap((limiter) => IDENTIFIERS.map((id) => check(limiter, id))));
    await forAll(async (limiter, id) => same([id, await attempts(limiter, id, 1)], [id, [true]]));
    same((await cache.status()).shards.every(({ keys }) => keys > 0), true);

    await cache.reshard(5);
    await idle(cache);
    for (const object of ["map", 0, 1, 2, 3, 4]) await env.CACHE.getByName("algorithms:" + object).restart().catch(() => {});
    await forAll(async (limiter, id) => {
      same([id, (await limiter.getRemaining(id)).remaining], [id, 1]);
      same([id, await attempts(limiter, id, 2)], [id, [true, false]]);
    });
    await forAll(async (limiter, id) => {
      same([id, (await limiter.getRemaining(id)).remaining], [id, 0]);
      await limiter.resetUsedTokens(id);
      same([id, (await limiter.getRemaining(id)).remaining], [id, 2]);
    });
    same(await cache.dbsize(), 0);

    const cached = () => limiter(Ratelimit.cachedFixedWindow(2, WINDOW), { ephemeralCache: new Map() });
    same(await attempts(cached(), "bob", 3), [true, true, false]);
    same((await cached().getRemaining("bob")).remaining, 0);
    await cached().resetUsedTokens("bob");
    same((await cached().getRemaining("bob")).remaining, 2);

    const other = limiterCluster(env, "region").redis;
    for (const algorithm of ["fixedWindow", "slidingWindow"]) {
      const regions = new MultiRegionRatelimit({ redis: [redis, other], limiter: MultiRegionRatelimit[algorithm](2, WINDOW), timeout: 0 });
      same(await attempts(regions, algorithm, 3), [true, true, false]);
    }

    const refilled = limiter(Ratelimit.tokenBucket(1, "50 ms", 1));
    await refilled.limit("carol");
    same((await refilled.blockUntilReady("carol", 100_000)).success, true);
  },

  async dynamicLimits(env) {
    const { redis, limiter } = limiterCluster(env, "dynamic");
    for (const [name, algorithm] of Object.entries(ALGORITHMS)) {
      const dynamic = limiter(algorithm, { dynamicLimits: true, prefix: PREFIX + ":" + name });
      same(await attempts(dynamic, "alice", 3), [true, true, false]);
      await dynamic.setDynamicLimit({ limit: 3 });
      same(await dynamic.getDynamicLimit(), { dynamicLimit: 3 });
      // Over HTTP, the client sends concurrent calls as one pipeline.
      const pipelined = limiter(algorithm, { dynamicLimits: true, prefix: PREFIX + ":" + name, redis: redis.autoPipeline() });
      const outcomes = await Promise.all(["bob", "carol", "[::1]"].map((id) => attempts(id === "bob" ? dynamic : pipelined, id, 4)));
      same(outcomes, Array(3).fill([true, true, true, false]));
      same((await dynamic.getRemaining("dave")).remaining, 3);
      await dynamic.setDynamicLimit({ limit: false });
      same((await dynamic.getRemaining("dave")).remaining, 2);
    }
    // Version 2.0.8 passes an empty key when dynamic limits are disabled.
    same(await redis.eval("return redis.call('INCR', KEYS[1])", [PREFIX + ":erin:1", ""], []), 1);
  },

  async analyticsAndProtection(env) {
    const { cache, redis, limiter } = limiterCluster(env, "protection");
    const guarded = limiter(ALGORITHMS.sliding, { analytics: true, enableProtection: true });
    await cache.sadd(new TextEncoder().encode(PREFIX + ":denyList:all"), "mallory");
    same(await attempts(guarded, "alice", 3), [true, true, false]);
    for (const denied of [await guarded.limit("mallory"), await guarded.limit("bob", { ip: "192.0.2.2" })]) {
      same(denied.reason, "denyList");
      await denied.pending;
    }
    const analytics = new Analytics({ redis, prefix: PREFIX });
    same(Object.keys(await analytics.getUsage()).sort(), ["192.0.2.2", "alice", "mallory"]);
    const { allowed, ratelimited } = await analytics.getMostAllowedBlocked(2);
    const total = (entries) => entries.reduce((sum, { count }) => sum + count, 0);
    same([total(allowed), total(ratelimited)], [2, 1]);
  },

  async agreement(env) {
    const options = { name: "agreement", shards: 2 };
    const tagged = cluster(env.CACHE, { ...options, ratelimitPrefix: "limits" });
    await tagged.rpush("limits:list", "item");
    same(await tagged.blpop("limits:list", 0), ["limits:{list}", "item"]);
    await tagged.set("limits:alice", 1);
    same([await tagged.keys("limits:*"), await tagged.get("limits:{alice}")], [["limits:{alice}"], "1"]);
    // A namespace of another isolate has no cached slot table.
    const elsewhere = () => ({ idFromName: (name) => env.CACHE.idFromName(name), get: (...args) => env.CACHE.get(...args) });
    for (const namespace of [() => env.CACHE, elsewhere]) {
      for (const rest of [{}, { ratelimitPrefix: "other" }, { readFrom: "apac" }]) {
        for (const use of [(c) => c.get("a"), (c) => c.multi().incr("a").exec(), (c) => c.blpop("a", 0), (c) => c.dbsize()])
          await rejects(use(cluster(namespace(), { ...options, ...rest })), /created with ratelimitPrefix: "limits"/);
      }
    }
    same(await tagged.dbsize(), 1);
    for (const ratelimitPrefix of ["", "a:", "{a}", "a*", true])
      await rejects((async () => cluster(env.CACHE, { ...options, ratelimitPrefix }))(), /invalid ratelimitPrefix/);
  },

  async fixes(env) {
    for (const [name, options, fix] of [
      ["plain", {}, /create a cluster with .*ratelimitPrefix/],
      ["other", { ratelimitPrefix: "other" }, /set the limiter's prefix to .*"other"/],
    ]) {
      const { redis, limiter } = limiterCluster(env, name, options);
      await rejects(limiter(ALGORITHMS.sliding).limit("alice"), fix);
      await rejects(limiter(ALGORITHMS.bucket, { dynamicLimits: true }).limit("alice"), fix);
      await rejects(limiter(ALGORITHMS.fixed, { enableProtection: true }).limit("alice"), fix);
      await rejects(new Analytics({ redis, prefix: PREFIX }).getUsage(), fix);
      // The first call sends the script's source, and the second only its SHA-1.
      for (const _ of [1, 2]) await rejects(limiter(ALGORITHMS.fixed).resetUsedTokens("alice"), fix);

      const braces = limiter(ALGORITHMS.sliding);
      same(await attempts(braces, "{bob}", 3), [true, true, false]);
      await braces.resetUsedTokens("{bob}");
      same(await attempts(braces, "{bob}", 1), [true]);
    }
  },
};
`;
