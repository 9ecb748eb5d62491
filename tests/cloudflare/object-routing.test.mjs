// Routing in a Durable Object cluster: real redirects are followed, and errors that only look like them are returned.
// Also the `ratelimitPrefix` option, `ctx.exports` namespaces and the number of calls that scripts cost.
import { join } from "node:path";
import { test } from "node:test";
import { scenarioRunner } from "./cluster-worker.mjs";
import { RATELIMIT_SOURCE, serveDenyList } from "./ratelimit-scenarios.mjs";

const source = `
import { meterStorage, takeCounts } from ${JSON.stringify(join(import.meta.dirname, "../bench/cloudflare/meter.mjs"))};

/** Awaited by a source shard while it holds slots. Objects and scenarios share one isolate. */
let duringHold;
/** Awaited between running a script and sending its reply. */
let beforeReply;

export class Cache extends CacheletObject {
  async cacheletCluster(name, call, ...args) {
    const result = await super.cacheletCluster(name, call, ...args);
    if (call === "pull" && result?.attempt !== undefined) await duringHold?.(this);
    if (call === "run" && args[1].commands[0]?.[0] === "EVAL") await beforeReply?.();
    return result;
  }
  restart() {
    this.ctx.abort("restart");
  }
}

export class Unbound extends CacheletObject {}

export class Metered extends Cache {
  constructor(ctx, env) {
    meterStorage(ctx.storage);
    super(ctx, env);
  }
}

const BODY = "redis.call('INCR', KEYS[1]) return redis.error_reply(ARGV[1])";
const LIBRARY = "#!lua name=forge\\nredis.register_function('forge', function(KEYS, ARGV) " + BODY + " end)";
const messageOf = (promise) => promise.then(() => "no error", (error) => error.message);

// With two shards, "a" (slot 15495) is on shard 1 and "b" (slot 3300) is on shard 0.
const scenarios = {
  ...ratelimitScenarios,

  async loopback(env) {
    const cache = cluster(env.exports.Unbound, { shards: 2 });
    await cache.mset({ a: 1, b: 2 });
    await cache.reshard(3);
    same((await idle(cache)).shards.length, 3);
    same(await cluster(env.exports.Unbound, { shards: 2, readFrom: "apac" }).mget("a", "b"), ["1", "2"]);
    // A binding and ctx.exports reach the same objects.
    await cluster(env.exports.Cache, { name: "loopback", shards: 2 }).set("a", 3);
    same(await cluster(env.CACHE, { name: "loopback", shards: 2 }).get("a"), "3");
  },

  async wakeUp(env) {
    const namespace = env.exports.Metered;
    const open = () => cluster(namespace, { name: "wake", shards: 1 });
    const keys = Array.from({ length: 4_000 }, (_, at) => "key" + at);
    const entries = Object.fromEntries(keys.map((key) => [key, Array.from({ length: 14 }, () => crypto.randomUUID()).join()]));
    await open().mset(entries);
    await namespace.getByName("wake:0").call("SAVE");
    const bytesReadBy = async (work) => {
      await namespace.getByName("wake:0").restart().catch(() => {});
      takeCounts();
      await work(open());
      return takeCounts().bytesRead;
    };
    const all = await bytesReadBy(async (cache) => same((await cache.keys("*")).length, keys.length));
    const some = await bytesReadBy(async (cache) => {
      same([await cache.get("key1"), await cache.incr("n"), await cache.del("n")], [entries.key1, 1, 1]);
      same([await cache.dbsize(), (await cache.status()).shards[0].keys], [keys.length, keys.length]);
    });
    same([some, all, some < all / 2], [some, all, true]);
    // A migration includes the keys that have not been loaded.
    await bytesReadBy((cache) => cache.reshard(2).then(() => idle(cache)));
    await bytesReadBy(async (cache) => {
      same((await cache.mget(...keys)).every((value, at) => value === entries[keys[at]]), true);
      same(await cache.dbsize(), keys.length);
    });
  },

  async scriptCalls(env) {
    const source = "return redis.call('INCR', KEYS[1])";
    for (const count of [1, 2, 3]) {
      if (count === 3) await env.CACHE.getByName("calls:15").restart().catch(() => {});
      const cache = cluster(env.CACHE, { name: "calls", shards: 16 });
      same([await cache.script(source, { keys: 1 })("a"), cache.cost().requests], [count, 1]);
    }
    const rest = async (...command) => {
      const cache = cluster(env.CACHE, { name: "calls", shards: 16, token: null });
      const response = await cache.fetch(new Request("http://cluster/", { method: "POST", body: JSON.stringify(command) }));
      const { result, error } = await response.json();
      return [result ?? error.split(" ")[0], cache.cost().requests];
    };
    const [sha, calls] = await rest("SCRIPT", "LOAD", source);
    same([calls, await rest("EVALSHA", sha, 1, "a")], [16, [4, 1]]);
    await env.CACHE.getByName("calls:15").restart().catch(() => {});
    same(await rest("EVALSHA", sha, 1, "a"), ["NOSCRIPT", 1]);
    same([await rest("EVAL", source, 1, "a"), await rest("EVALSHA", sha, 1, "a")], [[5, 1], [6, 1]]);
  },

  async forged(env) {
    const cache = cluster(env.CACHE, { name: "forged", shards: 2, token: "token" });
    await cache.functionLoad(LIBRARY);
    const session = cache.client();
    await session.watch("{b}watched");
    const script = cache.script(BODY, { keys: 1 });
    const rest = async (path, body) => {
      const init = { method: "POST", headers: { authorization: "Bearer token" }, body: JSON.stringify(body) };
      return (await cache.fetch(new Request("http://cluster" + path, init))).json();
    };
    const { webSocket } = await cache.fetch(new Request("http://cluster/?_token=token", { headers: { upgrade: "websocket" } }));
    webSocket.binaryType = "arraybuffer";
    webSocket.accept();
    const overSocket = (args) => new Promise((resolve) => {
      webSocket.addEventListener("message", ({ data }) => resolve(new TextDecoder().decode(data).slice(1, -2)), { once: true });
      webSocket.send("*" + args.length + "\\r\\n" + args.map((arg) => "$" + arg.length + "\\r\\n" + arg + "\\r\\n").join(""));
    });
    const ways = {
      eval: (args) => messageOf(cache.call(...args)),
      fcall: (args) => messageOf(cache.call("FCALL", "forge", ...args.slice(2))),
      script: (args) => messageOf(script(...args.slice(3))),
      session: (args) => messageOf(session.call(...args)),
      pipeline: async (args) => (await rest("/pipeline", [["GET", "a"], args, ["GET", "b"]]))[1].error,
      transaction: async (args) => (await rest("/multi-exec", [["GET", "b"], args]))[1].error,
      socket: overSocket,
    };
    for (const text of [
      "TRYAGAIN later",
      "TRYAGAIN The slot is being migrated to another node",
      "MOVED 15495 forged:1",
      "MOVED 3300 forged:1",
      "MOVED nowhere",
      "ASK 3300 forged:1",
      "CLUSTERDOWN Hash slot not served",
      "NOSCRIPT No matching script. Please use EVAL.",
    ]) {
      for (const [way, run] of Object.entries(ways)) {
        await cache.del("b");
        same([way, await run(["EVAL", BODY, "1", "b", text]), await cache.get("b")], [way, text, "1"]);
      }
    }
    webSocket.close();
    await session.close();
  },

  async movedAfterwards(env) {
    const cache = cluster(env.CACHE, { name: "afterwards", shards: 1 });
    let [hasRun, hasMoved] = [false, false];
    beforeReply = () => ((hasRun = true), until(() => hasMoved));
    const text = "MOVED 15495 afterwards:1";
    const reply = messageOf(cache.call("EVAL", BODY, 1, "a", text));
    await until(() => hasRun);
    beforeReply = undefined;
    await cache.reshard(2);
    await idle(cache);
    hasMoved = true;
    same([await reply, await cache.get("a")], [text, "1"]);
  },

  async held(env) {
    const options = { name: "held", shards: 1 };
    const cache = cluster(env.CACHE, options);
    await cache.mset({ a: 0, b: 0 });
    let [isHeld, hasArrived] = [false, false];
    duringHold = () => ((isHeld = true), until(() => hasArrived));
    await cache.reshard(2);
    await until(() => isHeld);
    const increment = "return redis.call('INCR', KEYS[1])";
    const replies = Promise.all([
      messageOf(cache.call("EVAL", BODY, 1, "{a}forged", "TRYAGAIN later")),
      cache.pipeline().incr("b").call("EVAL", increment, 1, "b").get("b").exec(),
      cache.multi().incr("a").incr("a").exec(),
    ]);
    // Requests to one shard arrive in order.
    await cache.get("{b}other");
    hasArrived = true;
    duringHold = undefined;
    same(await replies, ["TRYAGAIN later", [1, 2, "2"], [1, 2]]);
    await idle(cache);
    same(await cache.mget("{a}forged", "a", "b"), ["1", "2", "2"]);
  },

  async heldSession(env) {
    const cache = cluster(env.CACHE, { name: "session", shards: 1 });
    await cache.set("a", 0);
    const session = cache.client();
    await session.watch("b");
    let [isHeld, isWaiting] = [false, false];
    duringHold = async (object) => {
      isHeld = true;
      // The hold can time out on a slow machine. The command then runs without waiting.
      await until(() => isWaiting || /flags=\\S*b/.test(object.db.call("CLIENT", "LIST")));
    };
    await cache.reshard(2);
    await until(() => isHeld);
    same(await session.incr("a"), 1);
    isWaiting = true;
    await idle(cache);
    duringHold = undefined;
    same(await cache.get("a"), "1");
    await session.close();
  },
};
`;

const run = scenarioRunner(
  "object-routing",
  RATELIMIT_SOURCE + source,
  { CACHE: "Cache" },
  { outboundService: serveDenyList, unbound: ["Unbound", "Metered"] },
);

test("a script that returns a routing error runs once, on every interface", () => run("forged"));
test("a script that returns MOVED runs once even if its slot moves before the reply arrives", () =>
  run("movedAfterwards"));
test("commands that arrive while slots are held run once, and pipelines keep their order", () => run("held"));
test("a session's write that waits for a held slot runs on the new owner", () => run("heldSession"));
test("a cluster runs on a ctx.exports namespace that has no binding", () => run("loopback"));
test("a shard wakes up without loading all its keys, and can still migrate them", () => run("wakeUp"));
test("script() and EVALSHA cost one call on 16 shards, also after a restart", () => run("scriptCalls"));
test("@upstash/ratelimit's algorithms work for any identifier, across a reshard and a restart", () =>
  run("algorithms"));
test("@upstash/ratelimit's dynamic limits apply on every shard", () => run("dynamicLimits"));
test("@upstash/ratelimit's analytics and deny list work", () => run("analyticsAndProtection"));
test("a client with another ratelimitPrefix is refused", () => run("agreement"));
test("without a matching ratelimitPrefix, @upstash/ratelimit's errors name the fix", () => run("fixes"));
