// Tests a Durable Object cluster in workerd, from the installed package: the client, the REST and WebSocket interfaces,
// and writers that read their writes back while the cluster is resharded and objects crash at every step of a slot
// migration.
//
// `CACHELET_ROUNDS=50 node tests/cloudflare/object-cluster.test.mjs` repeats the last test 50 times.
import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { open } from "cachelet";
import { restHandler } from "cachelet/http";
import { Ratelimit } from "@upstash/ratelimit";
import { Redis } from "@upstash/redis";
import { freePort } from "../clients/_server.mjs";
import { BINARY, frame, Peer } from "../clients/_websocket.mjs";
import { Chance } from "../js/oracle/generate.mjs";
import { bundleWorker, startWorker, WAIT_MODULE } from "../support/workerd.mjs";

const ROUNDS = Number(process.env.CACHELET_ROUNDS ?? 1);
const TOKEN = "a-token-of-the-test";

const source = `
import { CacheletObject, cluster } from "cachelet/durable-object";
import { sleep } from ${WAIT_MODULE};

/** The calls at which the callee or the map object crashes. All objects share one isolate, and so this list. */
let traps = [];
let falls = 0;

export class Cache extends CacheletObject {
  memoryLimit = 32 << 20;
  async cacheletCluster(name, call, ...args) {
    const what = call === "pull" && args[2].isLast ? "last pull" : call;
    const index = traps.findIndex((trap) => trap.call === what);
    const [trap] = index < 0 ? [] : traps.splice(index, 1);
    if (trap?.when === "before") await this.end(trap, name);
    const answer = await super.cacheletCluster(name, call, ...args);
    if (trap?.when === "behind") await this.end(trap, name);
    return answer;
  }
  async end({ who }, { name }) {
    falls++;
    if (who === "map") await this.env.CACHE.getByName(name + ":map").fall().catch(() => {});
    else this.fall();
  }
  fall() {
    this.ctx.abort("on purpose");
  }
}

const show = (value) => JSON.stringify(value, (_, one) => (typeof one === "bigint" ? one + "n" : one));
const same = (actual, expected) => {
  if (show(actual) !== show(expected)) throw new Error("got " + show(actual) + ", expected " + show(expected));
};
const codeOf = (promise) => promise.then(() => "none", (error) => error.code ?? error.message);

async function settled(cache) {
  for (;;) {
    const status = await cache.status();
    if (!status.isBusy) return status;
    await sleep(20);
  }
}

/** Maps each key to the shards that hold it, by asking the objects directly. */
async function places(env, name, shards) {
  const found = {};
  for (let shard = 0; shard < shards; shard++) {
    for (const key of await env.CACHE.getByName(name + ":" + shard).call("KEYS", "*")) (found[key] ??= []).push(shard);
  }
  return found;
}

/** Wraps the binding so that it has no cached slot table, as in a new isolate. */
const elsewhere = (env) => ({ idFromName: (name) => env.CACHE.idFromName(name), get: (...args) => env.CACHE.get(...args) });

/** Repeats a read until a replica serves it without forwarding. */
async function fromReplica(client, key) {
  for (;;) {
    const before = client.cost().requests;
    const value = await client.get(key);
    if (client.cost().requests === before + 1) return value;
    await sleep(5);
  }
}

async function resize(cache, shards) {
  await cache.reshard(shards);
  await settled(cache);
}

const letters = [..."abcdefgh"];

const works = {
  async order(env) {
    const options = { name: "order", shards: 1 };
    await resize(cluster(env.CACHE, options), 3);
    const late = () => cluster(elsewhere(env), options);
    same(await late().pipeline().set("a", 1).flushdb().set("b", 2).dbsize().set("c", 3).exec(), ["OK", "OK", "OK", 1, "OK"]);
    same(await late().mget("a", "b", "c"), [null, "2", "3"]);
    const one = late();
    await Promise.all([one.flushdb(), one.set("b", 4)]);
    same(await one.mget("b", "c"), ["4", null]);
  },
  async functions(env) {
    const options = { name: "functions", shards: 1 };
    const cache = cluster(env.CACHE, options);
    const library = (name) => "#!lua name=" + name + "\\nredis.register_function('" + name + "', function(keys) return keys[1] end)";
    const everywhere = (name) => Promise.all(letters.map((key) => cache.call("FCALL", name, 1, key).catch((error) => error.message)));
    await cache.functionLoad(library("first"));
    await resize(cache, 3);
    same(await everywhere("first"), letters);
    same(await cluster(elsewhere(env), options).functionLoad(library("second")), "second");
    await resize(cache, 1);
    await cache.functionDelete("first");
    await resize(cache, 3);
    same([await everywhere("first"), await everywhere("second")], [letters.map(() => "ERR Function not found"), letters]);
  },
  async messages(env) {
    const cache = cluster(env.CACHE, { name: "messages", shards: 4 });
    let begun = 0;
    const heard = await cache.subscribe(letters, undefined, { onSubscribe: () => begun++ });
    await Promise.all(letters.map((name) => cache.publish(name, name.repeat(1_500_000))));
    for (const _ of letters) {
      const { channel, message } = (await heard.next()).value;
      same(message === channel.repeat(1_500_000), true);
    }
    same(begun, 1);
    heard.unsubscribe();
  },
  async replicas(env) {
    const options = { name: "replicas", shards: 1, locationHint: "weur" };
    const cache = cluster(env.CACHE, options);
    const reader = (readFrom, maxStale = 3_600_000) => cluster(env.CACHE, { ...options, readFrom, maxStale });
    const visitor = (continent, longitude) => new Request("http://visitor/", { cf: { continent, longitude } });
    // Enough data for more than one batch.
    const noise = () => crypto.getRandomValues(new Uint8Array(60_000));
    for (let i = 0; i < 50; i++) await cache.set("noise:" + i, noise());
    await cache.set("a", "old");
    same(await fromReplica(reader("apac"), "a"), "old");
    await cache.set("a", "new");
    same(await reader("apac").exists(Array.from({ length: 50 }, (_, i) => "noise:" + i)), 50);
    same([await reader(visitor("AS", "139.7")).get("a"), await reader(visitor("EU", "2.3")).get("a")], ["old", "new"]);
    same(await reader("apac").transaction("a", async (client, multi) => multi.echo(await client.get("a"))), ["new"]);
    const writer = reader("apac");
    same([...(await Promise.all([writer.set("a", "own"), writer.get("a")])), await writer.get("a")], ["OK", "own", "own"]);
    await sleep(20);
    same(await reader("apac", 10).get("a"), "own");
    same(await env.CACHE.getByName("replicas:0@apac").call("DBSIZE"), 0);
    for (const wrong of [["mars"], ["apac", 0]]) same(await (async () => reader(...wrong))().catch((error) => error.name), "RangeError");
  },
  /** Writes pairs of keys atomically, and reads them in another region. */
  async staleness(env) {
    const [options, maxStale] = [{ name: "staleness", shards: 2 }, 400];
    const cache = cluster(env.CACHE, options);
    const reader = cluster(elsewhere(env), { ...options, readFrom: "oc", maxStale });
    const written = [];
    let [isOver, behind] = [false, 0];
    const play = async () => {
      for (let number = 1; !isOver; number++) {
        await sleep(2);
        const tag = "{" + letters[number % 8] + "}";
        if ((await codeOf(cache.mset({ [tag + 1]: number, [tag + 2]: number }))) === "none") written.push({ tag, number, at: Date.now() });
        const due = written.findLast((one) => one.tag === tag && one.at < Date.now() - maxStale)?.number ?? 0;
        const pair = await reader.mget(tag + 1, tag + 2).catch(() => undefined);
        if (!pair) continue;
        if (pair[0] !== pair[1] || Number(pair[0]) < due) throw new Error(show({ pair, due }));
        if (Number(pair[0]) < number) behind++;
      }
    };
    const end = (name) => env.CACHE.getByName("staleness:" + name).fall().catch(() => {});
    const disturb = async () => {
      for (const step of [() => {}, () => resize(cache, 4), () => end("0"), () => end("1@oc"), () => resize(cache, 1)]) {
        await step();
        await sleep(2 * maxStale);
        for (const before = behind; behind === before; ) await sleep(10);
      }
      isOver = true;
    };
    await Promise.all([play(), disturb()]);
    await cache.flushdb();
    await sleep(maxStale + 1);
    same(await fromReplica(reader, "{a}1"), null);
  },
  async typed(env) {
    const cache = cluster(env.CACHE, { name: "typed", shards: 4 });
    same(await cache.set("a", "1"), "OK");
    const before = cache.cost().requests;
    same(await cache.get("a"), "1");
    same(cache.cost().requests - before, 1);
    same(await cache.mset({ b: "2", c: "3", d: "4", e: "5" }), "OK");
    same(await cache.mget("a", "b", "none", "c", "d", "e"), ["1", "2", null, "3", "4", "5"]);
    same([await cache.dbsize(), await cache.exists("a", "b", "none"), (await cache.keys("*")).sort()], [5, 2, ["a", "b", "c", "d", "e"]]);
    const scanned = [];
    for await (const key of cache.scanIterator()) scanned.push(key);
    same(scanned.sort(), ["a", "b", "c", "d", "e"]);
    const typed = [];
    let cursor = "0";
    do {
      const [next, items] = await cache.call("SCAN", cursor, "COUNT", 1000, "WITHTYPE");
      for (let i = 0; i < items.length; i += 2) typed.push(items[i] + " " + items[i + 1]);
      cursor = next;
    } while (cursor !== "0");
    same(typed.sort(), ["a string", "b string", "c string", "d string", "e string"]);
    const asked = cache.cost();
    same(await cache.pipeline().incr("a").incr("b").incr("c").incr("d").incr("e").get("a").exec(), [2, 3, 4, 5, 6, "2"]);
    if (cache.cost().requests - asked.requests > 4) throw new Error("a pipeline costs " + (cache.cost().requests - asked.requests));
    same(await codeOf(cache.rename("a", "b")), "CROSSSLOT");
    same(await codeOf(cache.multi().incr("a").incr("b").exec()), "CROSSSLOT");
    same(await cache.multi().incr("{a}1").incr("{a}2").exec(), [1, 1]);
    same(await codeOf(cache.lpush("a", "x")), "WRONGTYPE");
    const add = cache.script("return redis.call('INCRBY', KEYS[1], ARGV[1])", { keys: 1 });
    same([await add("{s}1", 2), await add("{s}1", 3), await add("other", 4)], [2, 5, 4]);
    same(await codeOf(cache.call("EVAL", "return redis.call('GET', 'b')", 1, "a")), "ERR");
    same(await cache.transaction("w", async (client, multi) => multi.set("w", Number((await client.get("w")) ?? 0) + 1)), ["OK"]);
    same(await cache.del("a", "b", "none"), 2);
    same([await cache.flushdb(), await cache.dbsize()], ["OK", 0]);
  },
  async waits(env) {
    const cache = cluster(env.CACHE, { name: "waits", shards: 3 });
    const waiting = cache.blpop("queue", 5);
    await cache.rpush("queue", "job");
    same(await waiting, ["queue", "job"]);
    same(await cache.blpop("queue", 0.05), null);
    const heard = await cache.subscribe(["one", "two", "three"]);
    const fitting = await cache.psubscribe("t*");
    for (const channel of ["one", "two", "three"]) await cache.publish(channel, "to " + channel);
    const messages = [];
    for (let i = 0; i < 3; i++) messages.push((await heard.next()).value.message);
    same(messages.sort(), ["to one", "to three", "to two"]);
    same([(await fitting.next()).value.message, (await fitting.next()).value.message].sort(), ["to three", "to two"]);
    // Subscriptions move with their slots.
    await cache.reshard(5);
    await settled(cache);
    for (let tries = 0; (await cache.publish("two", "again")) < 2; tries++) {
      if (tries > 200) throw new Error("nobody listens any more");
      await sleep(20);
    }
    const last = async (subscription) => { for (;;) if ((await subscription.next()).value.message === "again") return true; };
    same([await last(heard), await last(fitting)], [true, true]);
    heard.unsubscribe();
    fitting.unsubscribe();
  },
  /** The shards option applies only when the cluster is created. */
  async born(env) {
    const first = cluster(env.CACHE, { name: "born", shards: 2 });
    await first.mset({ a: 1, b: 2, c: 3, d: 4 });
    const later = cluster(elsewhere(env), { name: "born", shards: 32 });
    same(await later.mget("a", "b", "c", "d"), ["1", "2", "3", "4"]);
    same([await later.dbsize(), (await later.status()).shards.length], [4, 2]);
  },
  /** Writers read their writes back while the cluster is resharded and objects crash. */
  async moves(env, { name, sizes, steps }) {
    const options = { name, shards: 2 };
    const cache = cluster(env.CACHE, options);
    await cache.mset(Object.fromEntries(Array.from({ length: 2000 }, (_, i) => ["still:" + i, "v" + i])));
    let isOver = false;
    let [acknowledged, unknown] = [0, 0];
    const known = {};
    const writers = Array.from({ length: 12 }, async (_, writer) => {
      const own = cluster(env.CACHE, options);
      for (let number = 1; !isOver; number++) {
        // Local workerd runs timers only when all writers pause.
        if (number % 8 === 0) await sleep(1);
        const key = "k" + writer + ":" + (number % 7);
        const entry = (known[key] ??= { done: 0, tried: 0 });
        entry.tried = number;
        const set = await own.set(key, number).catch((error) => error);
        if (set === "OK") {
          entry.done = number;
          acknowledged++;
        } else unknown++;
        const read = await own.get(key).catch(() => undefined);
        if (read === undefined) continue;
        const value = Number(read ?? 0);
        if (value !== entry.done && value !== entry.tried) throw new Error(key + " is " + read + ", of which " + show(entry) + "; " + set);
        entry.done = value;
      }
    });
    const failed = Promise.all(writers);
    const work = async () => {
      for (const size of sizes) {
        traps = steps.splice(0, 3);
        for (let tries = 0; ; tries++) {
          const error = await cache.reshard(size).then(() => undefined, (error) => error);
          if (!error) break;
          if (tries > 50) throw error;
        }
        for (let isBusy = true; isBusy; ) {
          isBusy = (await cache.status().catch(() => ({ isBusy: true }))).isBusy;
          await sleep(10);
        }
      }
      while (acknowledged <= 100) await sleep(10);
      isOver = true;
    };
    await Promise.race([Promise.all([failed, work()]), failed.then(() => work)]);
    await failed;
    const { shards } = await settled(cache);
    const found = await places(env, name, Math.max(...sizes));
    for (const [key, { done, tried }] of Object.entries(known)) {
      if (found[key]?.length !== (done > 0 ? 1 : found[key]?.length)) throw new Error(key + " is at " + show(found[key]));
      const value = Number(await cache.get(key));
      if (value !== done && value !== tried) throw new Error(key + " is " + value + " in the end, of which " + show({ done, tried }));
    }
    for (let i = 0; i < 2000; i++) same(found["still:" + i]?.length, 1);
    same((await cache.mget(Array.from({ length: 2000 }, (_, i) => "still:" + i))).every((value, i) => value === "v" + i), true);
    same([await cache.dbsize(), shards.length], [Object.keys(found).length, sizes.at(-1)]);
    return { acknowledged, unknown, falls, keys: Object.keys(found).length, left: traps.length + steps.length };
  },
};

export default {
  async fetch(request, env) {
    const url = new URL(request.url);
    if (url.pathname.startsWith("/work/")) {
      try {
        return Response.json((await works[url.pathname.slice(6)](env, await request.json())) ?? null);
      } catch (error) {
        return new Response(error.stack, { status: 500 });
      }
    }
    return cluster(env.CACHE, { name: "doors", shards: 3, token: env.TOKEN }).fetch(request);
  },
};
`;

const root = mkdtempSync(join(tmpdir(), "cachelet-cluster-"));
const port = await freePort();
const url = `http://127.0.0.1:${port}`;
let miniflare;
before(async () => {
  miniflare = startWorker(await bundleWorker(source), {
    port,
    bindings: { TOKEN },
    durableObjects: { CACHE: "Cache" },
    resourcePersistencePath: root,
  });
  await miniflare.ready;
});
after(async () => {
  await miniflare.dispose();
  rmSync(root, { recursive: true, force: true });
});

async function work(name, options = {}) {
  const response = await fetch(`${url}/work/${name}`, {
    method: "POST",
    body: JSON.stringify(options),
    signal: AbortSignal.timeout(Number(process.env.CACHELET_PATIENCE ?? 90_000)),
  });
  const text = await response.text();
  assert.ok(response.ok, text);
  return JSON.parse(text);
}

test("commands, pipelines, transactions and scripts span several objects, with one request per object", () =>
  work("typed"));
test("blocking commands and subscriptions work, and subscriptions survive resharding", () => work("waits"));
test("a different shards option does not resize an existing cluster", () => work("born"));
test("a client with an outdated slot table keeps FLUSHDB in order with later commands", () => work("order"));
test("new shards have the cluster's functions, and none that were deleted", () => work("functions"));
test("large messages from several shards arrive intact, and a subscription starts once", () => work("messages"));
test("replicas serve reads in their region, and a client sees its own writes and current watched keys", () =>
  work("replicas"));
test("replica reads are atomic and within maxStale during resharding and object crashes", () => work("staleness"));

describe("the cluster's REST and WebSocket interfaces", () => {
  const redis = new Redis({ url, token: TOKEN, enableTelemetry: false });
  test("@upstash/redis", async () => {
    await redis.mset({ a: { name: "Ada" }, b: 2, c: 3 });
    assert.deepEqual(await redis.mget("a", "b", "c"), [{ name: "Ada" }, 2, 3]);
    assert.deepEqual(await redis.pipeline().incr("b").incr("c").hset("h", { x: 1, y: 2 }).hgetall("h").exec(), [
      3,
      4,
      2,
      { x: 1, y: 2 },
    ]);
    assert.deepEqual(await redis.multi().set("{q}1", "1").incr("{q}1").exec(), ["OK", 2]);
    await assert.rejects(redis.rename("a", "b"), /CROSSSLOT/);
    await assert.rejects(
      new Redis({ url, token: "wrong", enableTelemetry: false, retry: false }).get("a"),
      /WRONGPASS/,
    );
  });
  test("@upstash/ratelimit", async () => {
    // The limiter uses several keys per visitor, which must share a slot.
    const limit = new Ratelimit({ redis, limiter: Ratelimit.slidingWindow(3, "1000 d"), ephemeralCache: false });
    const answers = [];
    for (let i = 0; i < 5; i++) answers.push((await limit.limit("{visitor}")).success);
    assert.deepEqual(answers, [true, true, true, false, false]);
  });
  test("@upstash/redis subscribes", { timeout: 90_000 }, async () => {
    for (const [subscribe, kind, channel] of [
      [() => redis.subscribe(["news"]), "message", "news"],
      [() => redis.psubscribe(["room:*"]), "pmessage", "room:7"],
    ]) {
      const subscriber = subscribe();
      const heard = new Promise((resolve) => subscriber.on(kind, resolve));
      while ((await redis.publish(channel, { text: "hello" })) === 0);
      assert.deepEqual((await heard).message, { text: "hello" });
      await subscriber.unsubscribe();
    }
  });
  const post = (path, body, headers) =>
    fetch(url + path, {
      method: "POST",
      body: JSON.stringify(body),
      headers: { authorization: `Bearer ${TOKEN}`, ...headers },
    });
  test("REST requests get the same responses as from a single engine", async (t) => {
    const db = await open();
    t.after(() => db.close());
    const single = restHandler(db, { token: TOKEN });
    const resp2 = { "upstash-response-format": "resp2" };
    const mixed = [["SET", "{r}a", "é"], [], [""], ["WATCH", "{r}a"], ["BLPOP", "{r}l", 0], ["GET", "{r}a"]];
    const summary = async (response) => [
      response.status,
      ...["content-type", "access-control-allow-origin"].map((name) => response.headers.get(name)),
      response.headers.has("upstash-sync-token"),
      await response.text(),
    ];
    for (const [path, body, headers] of [
      ["/pipeline", mixed],
      ["/pipeline", mixed, resp2],
      ["/pipeline", mixed, { "upstash-encoding": "base64" }],
      ["/pipeline", [["MONITOR"]]],
      ["/pipeline", []],
      ["/multi-exec", mixed],
      ["/multi-exec", [["GET", "{r}a"]], resp2],
      ["/multi-exec", [["GET", "{r}a"], ["NOSUCH"]]],
      ["/get/{r}a", undefined, resp2],
      ["/incr/{r}a", undefined, resp2],
      ["/", [], resp2],
      ["/", ["SUBSCRIBE", "news"]],
      ["/subscribe"],
      ["/ping", undefined, { "upstash-response-format": "xml" }],
      ["/ping", undefined, { ...resp2, "upstash-encoding": "base64" }],
      ["/ping", undefined, { authorization: "Bearer wrong" }],
    ]) {
      const init = {
        method: "POST",
        body: JSON.stringify(body),
        headers: { authorization: `Bearer ${TOKEN}`, ...headers },
      };
      assert.deepEqual(
        await summary(await post(path, body, headers)),
        await summary(await single(new Request(url + path, init))),
      );
    }
  });
  test("server-sent events confirm each channel, and then deliver messages", { timeout: 90_000 }, async () => {
    for (const [path, confirmations, message] of [
      ["/subscribe/sse1/sse2/sse2", ["subscribe,sse1,1", "subscribe,sse2,2", "subscribe,sse2,2"], "message,sse1"],
      ["/psubscribe/sse*", ["psubscribe,sse*,1"], "pmessage,sse*,sse1"],
    ]) {
      const reader = (await post(path, [])).body.pipeThrough(new TextDecoderStream()).getReader();
      const expect = async (expected) => {
        let text = "";
        while (text.length < expected.length) text += (await reader.read()).value;
        assert.equal(text, expected);
      };
      await expect(confirmations.map((data) => `data: ${data}\n\n`).join(""));
      await redis.publish("sse1", "é\nb");
      await expect(`data: ${message},é\ndata: b\n\n`);
      await reader.cancel();
    }
  });
  test("RESP over WebSocket", async () => {
    assert.equal((await Peer.open(port, { path: "/" })).status, 401);
    const peer = await Peer.open(port, { path: `/?_token=${TOKEN}` });
    const ask = async (request, reply) => {
      peer.send(frame(BINARY, request));
      assert.equal(await peer.text(reply.length), reply);
    };
    await ask(
      "SET x 1\r\nSET y 2\r\nINCR x\r\nMGET x y none\r\n",
      "+OK\r\n+OK\r\n:2\r\n*3\r\n$1\r\n2\r\n$1\r\n2\r\n$-1\r\n",
    );
    await ask("MULTI\r\nINCR {x}1\r\nINCR {x}2\r\nEXEC\r\n", "+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n:1\r\n:1\r\n");
    peer.send(frame(BINARY, "*3\r\n$5\r\nRPUSH\r\n$4\r\nli"));
    await ask("st\r\n$2\r\n\r\n\r\n", ":1\r\n");
    await ask(
      "WATCH x\r\nBLPOP list 0\r\nMULTI\r\nGET x\r\nEXEC\r\n",
      "+OK\r\n*2\r\n$4\r\nlist\r\n$2\r\n\r\n\r\n+OK\r\n+QUEUED\r\n*1\r\n$1\r\n2\r\n",
    );
    await ask("SUBSCRIBE Room\r\n", "*3\r\n$9\r\nsubscribe\r\n$4\r\nRoom\r\n:1\r\n");
    while ((await redis.publish("Room", "hello")) === 0);
    const message = "*3\r\n$7\r\nmessage\r\n$4\r\nRoom\r\n$5\r\nhello\r\n";
    assert.equal(await peer.text(message.length), message);
    peer.socket.destroy();
  });
});

/**
 * Crashes before and after every step of a migration. The list below adds crashes of the map object, such as after it
 * has stored a decision that no shard has learned yet.
 */
const steps = ["reshard", "take", "pull", "last pull", "fence", "learn"].flatMap((call) =>
  ["before", "behind"].map((when) => ({ call, when })),
);
const all = [...steps, { call: "learn", when: "before", who: "map" }, { call: "take", when: "behind", who: "map" }];

for (let round = 0; round < ROUNDS; round++) {
  test(
    `writers read their writes during resharding while objects crash at every step${round > 0 ? `, round ${round + 1}` : ""}`,
    { timeout: 120_000 },
    async () => {
      const sizes = [4, 3, 6, 1, 5, 2];
      const chance = new Chance(round + 1);
      const left = [...all];
      const played = await work("moves", {
        name: `moves-${round}`,
        sizes,
        steps: all.map(() => left.splice(chance.below(left.length), 1)[0]),
      });
      assert.ok(played.falls > 0, JSON.stringify(played));
      console.log(
        `${sizes.length} changes, ${played.falls} ends of objects, ${played.acknowledged} acknowledged writes, ${played.keys} keys, each in one place`,
      );
    },
  );
}
