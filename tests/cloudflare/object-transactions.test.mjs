// Connected clients of a Durable Object see the effects of its asynchronous storage transactions only if those commit.
import { test } from "node:test";
import { scenarioRunner } from "./cluster-worker.mjs";

const source = `
import { cacheletClient } from "cachelet/durable-object";
import { createToken } from "cachelet/http";

const TOKEN = "a-secret-of-at-least-thirty-two-characters";

export class Cache extends CacheletObject {
  token = TOKEN;

  /** Runs the commands in a transaction, between the messages "before" and "after". */
  async transact(ending, commands) {
    const { db } = this;
    db.publish("news", "before");
    const transaction = this.ctx.storage.transaction(async (transaction) => {
      await transaction.put("own", 1);
      const isShard = this.ctx.id.name.includes(":");
      for (const args of commands) {
        if (isShard && args[0] === "SET") await this.call(...args);
        else db.call(...args);
      }
      await scheduler.wait(50);
      if (ending === "throw") throw new Error("on purpose");
      if (ending === "rollback") transaction.rollback();
    });
    await transaction.catch(() => {});
    // A command would restart the object if one of its writes has been rolled back.
    if (ending === "commit" || commands.every(([name]) => name === "PUBLISH")) db.publish("news", "after");
  }

  /** Publishes "before" and "after" in a transaction that commits, and "inside" in one that it contains. */
  async nest(ending) {
    const { db, ctx } = this;
    await ctx.storage.transaction(async () => {
      db.publish("news", "before");
      await ctx.storage.transaction(async (transaction) => {
        db.publish("news", "inside");
        if (ending === "throw") throw new Error("on purpose");
        if (ending === "rollback") transaction.rollback();
      }).catch(() => {});
      db.publish("news", "after");
    });
  }

  async listenInside() {
    using news = this.db.subscribe("news");
    return await this.ctx.storage.transaction(async () => {
      const pop = this.db.asyncClient().blpop("jobs", 0);
      this.db.rpush("jobs", "job");
      this.db.publish("news", "inside");
      return [await pop, (await news.next()).value.message];
    });
  }
}

const authorized = (path, headers) =>
  new Request("http://cache" + path, { headers: { authorization: "Bearer " + TOKEN, ...headers } });

/** Each step sends its input, and waits for its confirmation. */
async function overSocket(stub, protocol, ...steps) {
  const { webSocket } = await stub.fetch(authorized("/", { upgrade: "websocket", "sec-websocket-protocol": protocol }));
  const seen = { text: "", hasGap: false };
  webSocket.binaryType = "arraybuffer";
  webSocket.accept();
  webSocket.addEventListener("message", ({ data }) => (seen.text += new TextDecoder().decode(data)));
  webSocket.addEventListener("close", () => (seen.hasGap = true));
  for (const [input, confirmation] of steps) {
    webSocket.send(input);
    await until(() => seen.text.includes(confirmation));
  }
  return seen;
}

const resp = (...args) => "*" + args.length + "\\r\\n" + args.map((arg) => "$" + arg.length + "\\r\\n" + arg + "\\r\\n").join("");

const subscribers = {
  webSocket: (stub) => overSocket(stub, "resp", [resp("SUBSCRIBE", "news"), "subscribe"]),
  async scoped(stub) {
    const token = await createToken(TOKEN, { user: "ada", subscribe: ["news"] });
    return overSocket(stub, "cachelet.scoped.1", [resp("TOKEN", token), "ready"], [resp("SUBSCRIBE", "news"), "+OK"]);
  },
  async events(stub) {
    const seen = { text: "", hasGap: false };
    const { body } = await stub.fetch(authorized("/subscribe/news"));
    const sink = new WritableStream({ write: (text) => void (seen.text += text) });
    body.pipeThrough(new TextDecoderStream()).pipeTo(sink).catch(() => {}).then(() => (seen.hasGap = true));
    await until(() => seen.text.includes("subscribe"));
    return seen;
  },
  async rpc(_stub, client) {
    const seen = { text: "", hasGap: false };
    let confirmations = 0;
    const onSubscribe = () => (seen.hasGap = confirmations++ > 0);
    await client.subscribe("news", ({ message }) => (seen.text += message), { onSubscribe });
    return seen;
  },
};

const messagesOf = ({ text }) => text.match(/before|inside|after/g) ?? [];
/** The first command after a rollback can fail, because it restarts the object. */
const afterRestart = (read) => read().catch(read);
/** After its writes were rolled back, the object's timer can restart it while the reply still waits for storage. */
const transact = (stub, ending, commands) =>
  stub.transact(ending, commands).catch((error) => {
    const hasLostWrites = ending !== "commit" && commands.some(([name]) => name !== "PUBLISH");
    if (!hasLostWrites || !error.message.includes("an earlier write was rolled back")) throw error;
  });
const ANNOUNCE = ["PUBLISH", "news", "inside"];

const scenarios = {
  async subscriber(env, kind, ending, writes) {
    const name = crypto.randomUUID();
    const stub = env.CACHE.getByName(name);
    const client = cacheletClient(env.CACHE, name);
    const seen = await subscribers[kind](stub, client);
    await transact(stub, ending, writes ? [["SET", "order", 1], ANNOUNCE] : [ANNOUNCE]);
    await until(() => seen.hasGap || messagesOf(seen).includes(ending === "commit" ? "after" : "inside"));
    same(messagesOf(seen), ending === "commit" ? ["before", "inside", "after"] : ["before"]);
    same(seen.hasGap, ending !== "commit");
    same(await afterRestart(() => client.get("order")), ending === "commit" && writes ? "1" : null);
    await client.close();
  },

  async otherShard(env, ending, writes) {
    const name = crypto.randomUUID();
    const cache = cluster(env.CACHE, { name, shards: 4 });
    // The key "a" is on shard 3, and the channel on shard 1.
    await cache.set("a", 0);
    const seen = await subscribers.rpc(undefined, cache);
    await transact(env.CACHE.getByName(name + ":3"), ending, writes ? [["SET", "a", 1], ANNOUNCE] : [ANNOUNCE]);
    same(await afterRestart(() => cache.get("a")), ending === "commit" && writes ? "1" : "0");
    await cache.call("EVAL", "redis.call('PUBLISH', 'news', 'end')", 1, "a");
    await until(() => seen.text.includes("end"));
    same(messagesOf(seen), ending === "commit" ? ["before", "inside", "after"] : writes ? ["before"] : ["before", "after"]);
    await cache.close();
  },

  async nested(env, ending) {
    const name = crypto.randomUUID();
    const cache = cluster(env.CACHE, { name, shards: 4 });
    await cache.set("a", 0);
    const forwarded = await subscribers.rpc(undefined, cache);
    await env.CACHE.getByName(name + ":3").nest(ending);
    await until(() => messagesOf(forwarded).includes("after"));
    same(messagesOf(forwarded), ending === "commit" ? ["before", "inside", "after"] : ["before", "after"]);
    await cache.close();

    const stub = env.CACHE.getByName(name);
    const direct = await subscribers.webSocket(stub);
    await stub.nest(ending);
    await until(() => direct.hasGap || messagesOf(direct).includes("after"));
    same(messagesOf(direct), ending === "commit" ? ["before", "inside", "after"] : []);
  },

  async blockedClient(env, ending) {
    const name = crypto.randomUUID();
    const client = cacheletClient(env.CACHE, name);
    const pop = client.blpop("jobs", 0).catch((error) => error.name);
    await until(async () => (await client.call("INFO", "clients")).includes("blocked_clients:1"));
    await transact(env.CACHE.getByName(name), ending, [["RPUSH", "jobs", "first", "second"]]);
    same(await pop, ending === "commit" ? ["jobs", "first"] : "InterruptedError");
    same(await afterRestart(() => client.lrange("jobs", 0, -1)), ending === "commit" ? ["second"] : []);
    await client.close();
  },

  async ownClients(env) {
    same(await env.CACHE.getByName("own").listenInside(), [["jobs", "job"], "inside"]);
  },
};
`;

const run = scenarioRunner("object-transactions", source, { CACHE: "Cache" });

for (const ending of ["commit", "rollback", "throw"]) {
  const outcome = ending === "commit" ? "arrives in order" : "is not delivered";
  for (const writes of [true, false]) {
    const title = `${ending}, ${writes ? "with" : "without"} a write: a message ${outcome}`;
    for (const kind of ["webSocket", "scoped", "events", "rpc"])
      test(`${title} (${kind})`, () => run("subscriber", kind, ending, writes));
    test(`${title} (another shard)`, () => run("otherShard", ending, writes));
  }
  test(`${ending} of a nested transaction: its message ${outcome}`, () => run("nested", ending));
  test(`${ending}: a blocked client gets only an element that is stored`, () => run("blockedClient", ending));
}

test("a transaction can await the object's own clients", () => run("ownClients"));
