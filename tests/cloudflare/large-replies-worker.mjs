// The object and the scenarios of large-replies.test.mjs. They run in separate isolates.
/* global production */
import { CacheletObject, cacheletClient, cluster } from "cachelet/durable-object";
import * as released from "released";
import { until } from "wait";

const VALUE_BYTES = 500_000;
const KEYS = 300;

/** Measuring collects all garbage, which is slow. Most samples should fall late in a part. */
const SAMPLE_EVERY = 33;

let peakBytes = 0;

export class Cache extends CacheletObject {
  memoryLimit = "32mb";
  config = { maxstorage: "1gb" };
  token = null;
  #isWatched = false;

  /** Returns the isolate's highest memory use during the GETs since the last call. */
  peak() {
    if (!this.#isWatched) this.#watch();
    const bytes = peakBytes;
    peakBytes = 0;
    return bytes;
  }

  #watch() {
    this.#isWatched = true;
    const { door } = this.db.instance;
    let reads = 0;
    for (const method of ["call", "callRaw"]) {
      const original = door[method].bind(door);
      door[method] = (session, args, ...rest) => {
        if (args[1] === "restart" && !this.constructor.hasRestarted) {
          this.constructor.hasRestarted = true;
          this.ctx.abort("restart");
        }
        if (args[0] === "GET" && ++reads % SAMPLE_EVERY === 0) peakBytes = Math.max(peakBytes, production.liveBytes());
        return original(session, args, ...rest);
      };
    }
  }
}

export class Shard extends CacheletObject {
  memoryLimit = "16mb";
}

const range = (length) => Array.from({ length }, (_, at) => at);
const valueOf = (at) => String(at).padEnd(VALUE_BYTES, "x");
const gets = (count) => range(count).map((at) => ["GET", `key${at % KEYS}`]);
const clientOf = (env) => cacheletClient(env.CACHE, "main");
const stubOf = (env) => env.CACHE.getByName("main");

/** Counts the correct values, and keeps none of them. */
async function read(db, count, keys = KEYS) {
  const check = async (at) => (await db.get(`key${at % keys}`)) === valueOf(at % keys);
  return (await Promise.all(range(count).map(check))).filter(Boolean).length;
}

async function lengthOf(stream) {
  let length = 0;
  for await (const chunk of stream) length += chunk.length;
  return length;
}

const post = (env, commands) =>
  stubOf(env).fetch("http://cache/pipeline", { method: "POST", body: JSON.stringify(commands) });

const scenarios = {
  async fill(env) {
    for (const at of range(KEYS)) await clientOf(env).set(`key${at}`, valueOf(at));
  },
  peak: (env) => stubOf(env).peak(),
  read: (env, clients, count) => Promise.all(range(clients).map(() => read(clientOf(env), count))),
  async readByRest(env, requests, count) {
    const responses = await Promise.all(range(requests).map(() => post(env, gets(count))));
    return Promise.all(responses.map(({ body }) => lengthOf(body)));
  },
  withoutStreams: (env) => stubOf(env).execute(gets(KEYS)).catch(String),

  async inOrder(env, release) {
    const db = (release === "released" ? released.cacheletClient : cacheletClient)(env.CACHE, "main");
    const results = await Promise.all([
      db.incr(release),
      read(db, 50),
      db.incr(release),
      db.multi().incr(release).incr(release).exec(),
      db.incr(release),
      db.call("WATCH", release),
      db.incr(release),
    ]);
    await db.close();
    return results;
  },

  async sessionState(env) {
    const reads = range(20).map(() => ["GET", "big"]);
    const commands = [["SET", "big", valueOf(0)], ...reads, ["MULTI"], ["INCR", "n"], ["DBSIZE"], ["EXEC"]];
    return (await new Response(await stubOf(env).execute(commands, 3, true, 2)).text()).slice(-12);
  },

  async restart(env) {
    const db = clientOf(env);
    const results = await Promise.all([
      db.incr("before"),
      read(db, 60),
      db.get("restart"),
      db.incr("after").catch((error) => error.name),
    ]);
    return [...results, await db.mget("before", "after")];
  },

  async abandon(env, how) {
    const commands = [...gets(100), ["INCR", how]];
    const stream = how === "rest" ? (await post(env, commands)).body : await stubOf(env).execute(commands, 0, true, 2);
    if (how !== "stall") await stream.cancel();
    const count = await until(() => clientOf(env).get(how));
    return how === "stall" ? [count, await lengthOf(stream).catch(() => "failed")] : [count];
  },

  async reshard(env) {
    const db = cluster(env.SHARDS, { shards: 1 });
    for (const at of range(8)) await db.set(`key${at}`, valueOf(at));
    await db.reshard(2);
    const rounds = [];
    const increments = () => Promise.all(range(4).map((at) => db.incr(`count${at}`)));
    do rounds.push(await Promise.all([increments(), read(db, 80, 8), increments()]));
    while ((await db.status()).isBusy);
    return rounds;
  },

  async replica(env) {
    const options = { shards: 1, name: "replicated" };
    await cluster(env.SHARDS, options).set("key0", valueOf(0));
    const nearby = () => cluster(env.SHARDS, { ...options, readFrom: "apac", maxStale: "1h" });
    await until(async () => {
      const db = nearby();
      await db.get("key0");
      return db.cost().requests === 1;
    });
    return [await read(nearby(), KEYS, 1), await read(released.cluster(env.SHARDS, options), 40, 1)];
  },
};

export default {
  async fetch(request, env) {
    const scenario = scenarios[new URL(request.url).pathname.slice(1)];
    if (!scenario) return stubOf(env).fetch(request);
    return Response.json((await scenario(env, ...(await request.json()))) ?? null);
  },
};
