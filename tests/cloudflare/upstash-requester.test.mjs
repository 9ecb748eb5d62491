// upstashRequester() on a Durable Object and on a cluster, in workerd. tests/contract/features/upstash.mjs covers the
// other clients and failures, and object-routing.test.mjs covers @upstash/ratelimit on a cluster.
import { test } from "node:test";
import { scenarioRunner } from "./cluster-worker.mjs";

const source = String.raw`
import { Ratelimit } from "@upstash/ratelimit";
import { errors, Redis } from "@upstash/redis";
import { cacheletClient, withSyncToken } from "cachelet/durable-object";
import { upstashRequester } from "cachelet/http";

/** The commands of each call. Objects and scenarios share one isolate. */
const calls = [];

export class Cache extends CacheletObject {
  token = "secret";
  execute(commands, ...rest) {
    calls.push(commands.map(([name]) => String(name).toUpperCase()));
    return super.execute(commands, ...rest);
  }
  restart() {
    this.ctx.abort("restart");
  }
}

/** Commands whose replies differ between RESP2 and RESP3, errors, and values that JSON could distort. */
const COMMANDS = [
  ["HSET", "{k}h", "b", 1, "2", "名前", "1", "OK", "__proto__", ""],
  ["HGETALL", "{k}h"],
  ["ZADD", "{k}z", 1, "a", 1e21, "b", "inf", "c"],
  ["ZRANGE", "{k}z", 0, -1, "WITHSCORES"],
  ["ZMSCORE", "{k}z", "a", "missing"],
  ["ZPOPMIN", "{k}z", 1],
  ["XADD", "{k}x", "1-1", "field", true],
  ["XREAD", "STREAMS", "{k}x", 0],
  ["JSON.SET", "{k}j", "$", '{"n":1}'],
  ["JSON.NUMINCRBY", "{k}j", "$.n", 1.5],
  ["JSON.TYPE", "{k}j", "$"],
  ["INCRBY", "{k}n", "9007199254740993"],
  ["EVAL", "redis.setresp(3) return { true, { double = 1 }, { err = 'NESTED error' } }", 1, "{k}"],
  ["GET", "{k}h"],
  ["GET", "{k}missing"],
  ["DEL", "{k}h", "{k}z", "{k}x", "{k}j", "{k}n"],
];
const REFUSED = [["NOSUCH"], ["GET"], ["SELECT", 1], ["BLPOP", "{k}l", 0], ["SUBSCRIBE", "a"], [], ["SET", "a", null]];

let sharedRedis;

const scenarios = {
  async sameAsRest(env, kind) {
    const client = kind === "cluster" ? cluster(env.CACHE, { shards: 2, token: "secret" }) : cacheletClient(env.CACHE, kind);
    const server = kind === "cluster" ? client : env.CACHE.getByName(kind);
    const requester = upstashRequester(client);
    const overHttp = async ({ path = [], body }) => {
      const init = { method: "POST", headers: { authorization: "Bearer secret" }, body: JSON.stringify(body) };
      return (await server.fetch(new Request("https://cache/" + path.join("/"), init))).json();
    };
    const direct = (request) => requester.request(request).catch(({ message }) => ({ error: message }));
    const requests = [
      ...[...COMMANDS, ...REFUSED].map((body) => ({ body })),
      ...["pipeline", "multi-exec"].flatMap((endpoint) =>
        [COMMANDS, [], ...REFUSED.map((args) => [["EXISTS", "{k}"], args])].map((body) => ({ path: [endpoint], body })),
      ),
    ];
    const answersOf = async (send) => {
      const answers = [];
      for (const request of requests) answers.push(await send(request));
      return answers;
    };
    const [actual, expected] = [await answersOf(direct), await answersOf(overHttp)];
    requests.forEach((request, at) => same([request, actual[at]], [request, expected[at]]));
    same(actual[3], { result: ["a", "1", "b", "1e+21", "c", "inf"] });

    const redis = new Redis(requester);
    same(await redis.exec(["NOSUCH"]).catch((error) => error instanceof errors.UpstashError), true);
    await rejects(redis.multi().incr("a").expire("a", 1, "NX").set("a", NaN).exec(), /null args/);
  },

  async limiter(env) {
    const redis = new Redis(upstashRequester(cacheletClient(env.CACHE, "limits")));
    for (const [name, ...rest] of [["fixedWindow"], ["slidingWindow"], ["tokenBucket", 2]]) {
      const options = { redis, prefix: name, ephemeralCache: false, timeout: 0 };
      const limiter = new Ratelimit({ ...options, limiter: Ratelimit[name](2, "10000 d", ...rest) });
      same((await limiter.limit("ada")).success, true);
      calls.length = 0;
      same((await limiter.limit("ada")).success, true);
      // The library uses EVALSHA only with Upstash's own hosts.
      same(calls, [["HELLO", "EVAL"]]);
      await env.CACHE.getByName("limits").restart().catch(() => {});
      same((await limiter.limit("ada")).success, false);
    }
  },

  async analytics(env) {
    const client = cacheletClient(env.CACHE, "analytics");
    const redis = new Redis(upstashRequester(client));
    const limiter = new Ratelimit({ redis, limiter: Ratelimit.fixedWindow(1, "1 h"), analytics: true, timeout: 0 });
    await (await limiter.limit("ada")).pending;
    const [key] = await client.keys("@upstash/ratelimit:events:*");
    same([await client.zcard(key), await client.ttl(key)], [1, -1]);
  },

  async pipelining(env) {
    const traced = [];
    const client = cacheletClient(env.CACHE, "batches").trace(({ command }, run) => (traced.push(command), run()));
    const redis = new Redis(upstashRequester(client));
    calls.length = 0;
    same(await Promise.all([redis.set("a", 1), redis.incr("a"), redis.pipeline().get("a").get("b").exec()]), ["OK", 2, [2, null]]);
    same(calls, [["HELLO", "SET", "INCR", "GET", "GET"]]);
    same(traced, ["SET", "INCR", "PIPELINE"]);
  },

  async sessionState(env) {
    const client = cacheletClient(env.CACHE, "state", { readCache: { maxStale: "1h" } });
    const redis = new Redis(upstashRequester(client));
    same(await client.get("a"), null);
    await redis.set("a", "first");
    same(await client.get("a"), "first");
    await client.select(1);
    await redis.set("a", "second");
    same([await client.get("a"), await redis.multi().get("a").exec()], ["second", ["second"]]);
    await redis.exec(["CLIENT", "SETNAME", "leak"]);
    same(await redis.exec(["CLIENT", "GETNAME"]), null);
    await client.close();
    await rejects(redis.get("a"), /closed/);
    await rejects((async () => upstashRequester(env.CACHE))(), /expects a Cachelet client/);
    await rejects((async () => upstashRequester(Promise.resolve(client)))(), /Await it first/);
  },

  async syncToken(env) {
    const open = (options) => cluster(env.CACHE, { name: "tokens", shards: 1, ...options });
    const reader = () => new Redis(upstashRequester(open({ readFrom: "apac", maxStale: "1h" })));
    // A namespace of another isolate does not tell this one about its writes.
    const elsewhere = { idFromName: (name) => env.CACHE.idFromName(name), get: (...args) => env.CACHE.get(...args) };
    const writer = new Redis(upstashRequester(cluster(elsewhere, { name: "tokens", shards: 1 })));
    let version = 0;
    await until(async () => (await writer.set("a", ++version), ![version, null].includes(await reader().get("a"))));
    const synced = reader();
    synced.readYourWritesSyncToken = writer.readYourWritesSyncToken;
    same([await synced.get("a"), synced.readYourWritesSyncToken], [version, writer.readYourWritesSyncToken]);
    const derived = withSyncToken(open({ readFrom: "apac", maxStale: "1h" }), writer.readYourWritesSyncToken);
    same(await new Redis(upstashRequester(derived)).get("a"), version);
  },

  async shared(env) {
    sharedRedis ??= new Redis(upstashRequester(cacheletClient(env.CACHE, "shared")));
    const key = crypto.randomUUID();
    for (const count of [1, 2, 3]) same(await sharedRedis.incr(key), count);
  },

  async subscriptions(env) {
    const client = cluster(env.CACHE, { name: "events", shards: 1 });
    const redis = new Redis(upstashRequester(client));
    const events = [];
    const subscriber = redis.psubscribe("room/*");
    for (const type of ["psubscribe", "pmessage", "error"]) subscriber.on(type, (event) => events.push(event));
    await until(() => events.length === 1);
    await redis.publish("room/1", { text: "a,b" });
    await until(() => events.length === 2);
    await env.CACHE.getByName("events:0").restart().catch(() => {});
    await until(() => events.length === 3);
    same(events, [1, { pattern: "room/*", channel: "room/1", message: { text: "a,b" } }, 1]);
    await subscriber.unsubscribe();
    // This one is aborted before the object has confirmed it.
    await redis.subscribe("room/1").unsubscribe();
    await until(async () => (await redis.publish("room/1", "late")) === 0);

    // A client that has only a stub cannot reconnect.
    const stub = env.CACHE.getByName("stub");
    const doomed = new Redis(upstashRequester(cacheletClient(stub))).subscribe("news");
    const failure = new Promise((resolve) => doomed.on("error", resolve));
    await new Promise((resolve) => doomed.on("subscribe", resolve));
    await stub.restart().catch(() => {});
    same((await failure).name, "ClosedError");
  },
};
`;

const run = scenarioRunner("requester", source, { CACHE: "Cache" });

for (const kind of ["object", "cluster"])
  test(`${kind}: replies and errors are those of the REST API`, () => run("sameAsRest", kind));
test("a decision of @upstash/ratelimit costs one call, and limits survive a restart", () => run("limiter"));
test("the limiter's analytics have no TTL, as docs/upstash.md warns", () => run("analytics"));
test("concurrent commands share one call, and each is traced", () => run("pipelining"));
test("the requester follows its client's database, cache and closing, and keeps no state", () => run("sessionState"));
test("readYourWritesSyncToken keeps reads from a replica that is behind", () => run("syncToken"));
test("concurrent requests share one instance", () => Promise.all([1, 2, 3, 4].map(() => run("shared"))));
test("a subscription outlives a restart, ends on unsubscribe, and reports a failure", () => run("subscriptions"));
