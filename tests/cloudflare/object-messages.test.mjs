// Pub/sub on a Durable Object cluster: a message reaches its subscribers from whichever shard publishes it.
import { test } from "node:test";
import { scenarioRunner } from "./cluster-worker.mjs";

const source = `
import { cacheletClient } from "cachelet/durable-object";

/** All objects share one isolate, and so these variables. */
let forwardedCalls = 0;
let isForwardingBroken = false;

export class Cache extends CacheletObject {
  memoryLimit = "32mb";

  cacheletCluster(name, call, ...args) {
    if (call === "publish") forwardedCalls++;
    if (call === "publish" && isForwardingBroken) throw new Error("on purpose");
    return super.cacheletCluster(name, call, ...args);
  }

  announce(channel, message) {
    this.db.publish(channel, message);
  }

  announceAndCrash(channel, message) {
    // Without a pending check of the slots, call() writes before it returns.
    void this.call("SET", "{" + message + "}", 1);
    if (!this.db.exists("{" + message + "}")) throw new Error("the key was not written");
    this.db.publish(channel, message);
    this.ctx.abort("on purpose");
  }

  write(how) {
    const { db } = this;
    const ways = {
      command: () => db.incr("a"),
      transaction: () => Promise.try(() => db.multi().incr("a").exec()).catch((error) => Promise.reject(error.cause)),
      script: () => db.eval("return redis.call('INCR', KEYS[1])", ["a"]),
      client: () => db.client().incr("a"),
      asyncClient: () => db.asyncClient().incr("a"),
      blocking: () => db.asyncClient().blpop("{a}list", 1),
      call: () => this.call("INCR", "a"),
      read: () => db.get("a"),
    };
    return ways[how]();
  }

  restart() {
    this.ctx.abort("restart");
  }
}

const KEYS = [..."abcdefgh"];
const ANNOUNCE = "redis.call('INCR', KEYS[1]) return redis.call('PUBLISH', ARGV[1], ARGV[2])";
const REPEAT = "for n = 1, ARGV[2] do redis.call('PUBLISH', ARGV[1], n .. string.rep(' ', ARGV[3])) end";

/** With four shards, the channel "news" is on shard 1, and the key "a" on shard 3. */
const open = (env, name) => cluster(env.CACHE, { name, shards: 4, token: null });

/** Writes keys of mixed sizes to the shard of "news", until one is refused. */
async function fill(cache) {
  for (let at = 0; ; at++) await cache.set("{news}" + at, "v".repeat(at % 9 === 0 ? 3e5 : 20));
}

/** Returns the messages up to a last one, which it publishes. This shows duplicates as well as losses. */
async function received(cache, subscription) {
  await cache.publish("news", "end");
  const messages = [];
  for (;;) {
    const { message } = (await subscription.next()).value;
    if (message === "end") return messages;
    messages.push(message);
  }
}

async function subscribedSocket(server, command) {
  const { webSocket } = await server.fetch(new Request("http://cache/", { headers: { upgrade: "websocket" } }));
  const socket = { text: "", isClosed: false };
  webSocket.binaryType = "arraybuffer";
  webSocket.accept();
  webSocket.addEventListener("message", ({ data }) => (socket.text += new TextDecoder().decode(data)));
  webSocket.addEventListener("close", () => (socket.isClosed = true));
  webSocket.send(command + "\\r\\n");
  await until(() => socket.text.includes("subscribe"));
  return socket;
}

const scenarios = {
  async everyWay(env) {
    const cache = open(env, "ways");
    const channel = await cache.subscribe("news");
    const pattern = await cache.psubscribe("n*");
    await cache.call("FUNCTION", "LOAD", "#!lua name=f\\nredis.register_function('f', function(_, a) redis.call('PUBLISH', a[1], a[2]) end)");
    const expected = [];
    const next = (text) => (expected.push(text), text);
    for (const key of KEYS) {
      await cache.call("EVAL", ANNOUNCE, 1, key, "news", next("script " + key));
      await cache.publish("news", next("plain " + key));
      await cache.call("FCALL", "f", 1, key, "news", next("function " + key));
      await cache.multi().publish("news", next("transaction " + key)).incr(key).publish("other", "").exec();
      const body = JSON.stringify(["EVAL", ANNOUNCE, 1, key, "news", next("REST " + key)]);
      await cache.fetch(new Request("http://cache/", { method: "POST", body }));
    }
    same(await received(cache, channel), expected);
    same(await cache.mget(...KEYS), KEYS.map(() => "3"));
    // Each shard sends pattern messages on a connection of its own, so they have no common order.
    const byPattern = [];
    while (byPattern.length <= expected.length) byPattern.push((await pattern.next()).value.message);
    same(byPattern.sort(), [...expected, "end"].sort());
    await env.CACHE.getByName("ways:3").announce("news", "this.db");
    same((await channel.next()).value.message, "this.db");
    await cache.close();
  },

  async orderAndCost(env) {
    const cache = open(env, "order");
    const channel = await cache.subscribe("news");
    forwardedCalls = 0;
    await cache.call("EVAL", ANNOUNCE, 1, "{news}", "news", "local");
    await cache.call("EVAL", "return redis.call('INCR', KEYS[1])", 1, "a");
    same(forwardedCalls, 0);
    await cache.call("EVAL", REPEAT, 1, "a", "news", 5_000, 0);
    same(forwardedCalls, 1);
    same(await received(cache, channel), ["local", ...Array.from({ length: 5_000 }, (_, at) => String(at + 1))]);
    await cache.close();
  },

  async bothDirections(env) {
    const cache = open(env, "both");
    const channel = await cache.subscribe("news");
    Object.assign(production.peaks, { depth: 0 });
    const numbers = Array.from({ length: 40 }, (_, at) => String(at));
    const announce = async (key, name) => {
      const own = open(env, "both");
      for (const number of numbers) await own.call("EVAL", ANNOUNCE, 1, key, name, number);
    };
    await Promise.all([announce("a", "news"), ...[1, 2, 3].flatMap(() => [announce("{news}", "a"), announce("a", "{news}2")])]);
    same(await received(cache, channel), numbers);
    if (production.peaks.depth > 4) throw new Error("calls nested " + production.peaks.depth + " deep");
    await cache.close();
  },

  async fullBacklog(env) {
    const cache = open(env, "full");
    await rejects(cache.call("EVAL", REPEAT, 1, "a", "news", 1_000, 1_000_000), /too many messages .* 8 MB/);
    await rejects(cache.call("EVAL", REPEAT, 1, "a", "news", 1_000_000, 0), /too many messages .* 8 MB/);
    const channel = await cache.subscribe("news");
    await cache.call("EVAL", REPEAT, 1, "a", "news", 2, 3_000_000);
    same((await received(cache, channel)).map(({ length }) => length), [3_000_001, 3_000_001]);
    await cache.close();
  },

  async largeMessages(env) {
    const cache = open(env, "large");
    const publish = (key) => cache.call("EVAL", "return redis.call('PUBLISH', 'news', string.rep('x', 7e6))", 1, key);
    for (const key of ["a", "{news}"]) same(await publish(key), 0);
    await rejects(fill(cache), /OOM/);
    const channel = await cache.subscribe("news");
    await cache.publish("news", "x".repeat(2e6));
    await cache.call("EVAL", REPEAT, 1, "a", "news", 1, 2e6);
    same((await received(cache, channel)).map(({ length }) => length), [2e6, 2e6 + 1]);
    await cache.close();
  },

  async burst(env) {
    const cache = open(env, "burst");
    const counts = Array(50).fill(0);
    for (const at of counts.keys()) await cache.subscribe("news", () => counts[at]++);
    await cache.call("EVAL", REPEAT, 1, "a", "news", 8, 100_000);
    await until(() => counts.every((count) => count === 8));
    await cache.close();
  },

  async manyLargeCopies(env) {
    const cache = open(env, "copies");
    const lengths = Array.from({ length: 40 }, () => []);
    for (const own of lengths) await cache.subscribe("news", ({ message }) => own.push(message.length));
    await cache.call("EVAL", REPEAT, 1, "a", "news", 2, 1_000_000);
    await cache.publish("news", "end");
    await until(() => lengths.every((own) => own.at(-1) === 3));
    same(lengths, lengths.map(() => [1_000_001, 1_000_001, 3]));
    await cache.close();
  },

  async noMemoryForMessage(env) {
    const cache = open(env, "none");
    await cache.call("CONFIG", "SET", "maxmemory", "24mb");
    await rejects(fill(cache), /OOM/);
    const keys = await cache.dbsize();
    const owner = cacheletClient(env.CACHE, "none:1");
    const disconnections = async () => Number(/client_output_buffer_limit_disconnections:(\\d+)/.exec(await owner.call("INFO", "stats"))[1]);
    const outcomes = new Set();
    for (let size = 1e6; size <= 8e6; size += 1e6) {
      const channel = await cache.subscribe("news");
      const before = await disconnections();
      await cache.multi().exists("a").publish("news", "x".repeat(size)).exec();
      const isDisconnected = (await disconnections()) > before;
      if (!isDisconnected) same((await channel.next()).value.message.length, size);
      outcomes.add(isDisconnected);
      await channel.return();
    }
    same([...outcomes], [false, true]);
    same(await cache.dbsize(), keys);
    await cache.close();
  },

  async movedChannel(env) {
    const cache = open(env, "moved");
    await cache.mset(Object.fromEntries(KEYS.map((key) => [key, 0])));
    for (const shards of [5, 2, 7]) {
      await cache.reshard(shards);
      await idle(cache);
      const names = Array.from({ length: 40 }, (_, at) => "room" + at);
      const rooms = await cache.subscribe(names);
      // Direct calls teach a shard no newer table, and reach the shards that have been removed too.
      for (let shard = 0; shard < 4; shard++) {
        for (const name of names) await env.CACHE.getByName("moved:" + shard).announce(name, String(shard));
      }
      const heard = new Set();
      while (heard.size < 4 * names.length) {
        const { channel, message } = (await rooms.next()).value;
        same(heard.has(channel + " " + message), false);
        heard.add(channel + " " + message);
      }
      await rooms.return();
    }
    await cache.close();
  },

  async crashes(env) {
    const cache = open(env, "crashes");
    await cache.set("a", 0);
    const channel = await cache.subscribe("news");
    await rejects(env.CACHE.getByName("crashes:3").announceAndCrash("news", "a"), /on purpose/);
    same(await cache.get("{a}"), null);
    await cache.call("EVAL", ANNOUNCE, 1, "a", "news", "after the restart");
    same(await received(cache, channel), ["after the restart"]);
    await cache.close();
  },

  async ownWrites(env) {
    const cache = open(env, "own");
    await cache.set("a", 0);
    const shard = env.CACHE.getByName("own:3");
    for (const how of ["command", "transaction", "script", "client", "asyncClient", "blocking"])
      await rejects(shard.write(how), /this.db cannot write to a shard.*this.call/);
    same(await cache.get("a"), "0");
    same([await shard.write("call"), await shard.write("read"), await cache.get("a")], [1, "1", "1"]);
    await cache.close();
  },

  async plainSocket(env) {
    const cache = open(env, "socket");
    const restart = () => rejects(env.CACHE.getByName("socket:0").restart(), /restart/);
    for (const command of ["SUBSCRIBE news", "PSUBSCRIBE n*"]) {
      for (const interrupt of [() => cache.reshard(1), restart, () => cache.reshard(4)]) {
        const socket = await subscribedSocket(cache, command);
        await interrupt();
        await until(() => socket.isClosed);
        same(socket.text.split("\\r\\n").at(-2), "-ERR the subscription may have missed messages");
        await idle(cache);
      }
    }
    await cache.close();
  },

  async numberedDuringResharding(env) {
    const cache = open(env, "numbered");
    const names = Array.from({ length: 26 }, (_, at) => "room" + at + ":news");
    const sockets = await Promise.all(names.map((name) => subscribedSocket(cache, "SUBSCRIBE " + name)));
    const announce = "for at = 2, #ARGV do redis.call('PUBLISH', ARGV[at], ARGV[1]) end";
    const sent = [];
    await cache.reshard(5);
    do {
      sent.push("#" + sent.length);
      await cache.call("EVAL", announce, 1, "a", sent.at(-1), ...names);
      await scheduler.wait(20);
    } while ((await cache.status()).isBusy);
    const heard = ({ text }) => text.match(/#\\d+/g) ?? [];
    await until(() => sockets.every((socket) => socket.isClosed || heard(socket).length >= sent.length));
    for (const socket of sockets) same(heard(socket), sent.slice(0, heard(socket).length));
    same(new Set(sockets.map(({ isClosed }) => isClosed)).size, 2);
    await cache.close();
  },

  async failedDelivery(env) {
    const cache = open(env, "failed");
    const channel = await cache.subscribe("news");
    const logged = [];
    const { error } = console;
    console.error = (text) => logged.push(text);
    isForwardingBroken = true;
    await cache.call("EVAL", ANNOUNCE, 1, "a", "news", "lost");
    isForwardingBroken = false;
    console.error = error;
    same(logged, ["cachelet: 1 pub/sub messages may not have reached shard failed:1: on purpose"]);
    await cache.call("EVAL", ANNOUNCE, 1, "a", "news", "next");
    same(await received(cache, channel), ["next"]);
    same(await cache.get("a"), "2");
    await cache.close();
  },
};
`;

const startRunner = () =>
  scenarioRunner("object-messages", source, { CACHE: "Cache" }, { production: { plan: "free" } });
const run = startRunner();

const SCENARIOS = {
  ownWrites: "a shard's methods write with call(), and this.db refuses every kind of write",
  everyWay: "scripts, functions, transactions and this.db reach each subscriber once, from every shard",
  orderAndCost: "a script's messages stay in order and take one call, and local ones take none",
  bothDirections: "shards that publish to each other do not nest their calls",
  fullBacklog: "PUBLISH fails when too many messages are waiting, and works again afterwards",
  largeMessages: "large messages are published on an empty shard and on a full one",
  burst: "a burst whose copies exceed the memory limit reaches every subscriber",
  movedChannel: "messages follow a channel that has moved, also from a shard with an old table",
  crashes: "a message is not sent if the writes before it are rolled back",
  plainSocket: "a WebSocket subscriber is disconnected when its slots move or its shard restarts",
  numberedDuringResharding: "a WebSocket misses no message of a resharding while it is open",
  failedDelivery: "a failed delivery is logged, and neither fails the script nor the next delivery",
};

for (const [scenario, title] of Object.entries(SCENARIOS)) test(title, () => run(scenario));

/** The subscribers' own buffers would not fit in one isolate with the full objects of other scenarios. */
const LARGE_SCENARIOS = {
  manyLargeCopies: "a message whose copies exceed the memory limit reaches every subscriber, before later ones",
  noMemoryForMessage: "a subscriber on a full shard either gets a message or is disconnected",
};

for (const [scenario, title] of Object.entries(LARGE_SCENARIOS)) {
  const runAlone = startRunner();
  test(title, () => runAlone(scenario));
}
