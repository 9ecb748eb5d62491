// One client's commands on a key run in order while its slot moves, even if they take several requests.
import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { Scatter } from "../../dist/client/scatter.js";
import { SendOrder } from "../../dist/client/send-order.js";
import { ShardBatches } from "../../dist/cloudflare/cluster/shard-batches.js";
import { CallQueue } from "../../dist/cloudflare/object/call-queue.js";
import { ReplyError } from "../../dist/errors/index.js";
import { scenarioRunner } from "./cluster-worker.mjs";

for (const order of ["012", "021", "102", "120", "201", "210"])
  test(`new requests wait for redirects that arrive in the order ${order}`, async () => {
    const refusals = [];
    const ran = [];
    let owner = 0;
    const scatter = new Scatter({
      owner: () => owner,
      all: () => [0, 1],
      layout: () => owner,
      moved: () => true,
      wait: () => new Promise(() => {}),
      async send(node, [[name, , value]], atomic) {
        if (name === "BLPOP") return [];
        if (node === 1) return [ran.push(value)];
        await new Promise((resolve) => refusals.push(resolve));
        const moved = new ReplyError("MOVED 0 other:0");
        if (atomic) throw moved;
        return [moved];
      },
    });
    const sent = [];
    const push = () =>
      sent.push(scatter[sent.length % 2 ? "transaction" : "run"]([["RPUSH", "k", sent.length]], false));
    void scatter.run([["BLPOP", "other", 0]], false);
    while (sent.length < order.length) push();
    owner = 1;
    for (const at of order) {
      refusals[at]();
      for (let microtask = 0; microtask < 20; microtask++) await Promise.resolve(push());
      await setImmediate();
    }
    await Promise.all(sent);
    assert.deepEqual(ran, [...sent.keys()]);
  });

test("a blocking command starts after a redirected request, and holds up no later one", async () => {
  let layout = 0;
  const order = new SendOrder(() => layout);
  const sent = [];
  const ticket = order.begin();
  layout = 1;
  void order.startInTurn(false, () => new Promise(() => sent.push("blocking")));
  await setImmediate();
  for (const attempt of ["second", "third"]) {
    await order.turn(ticket, true);
    sent.push(attempt);
  }
  assert.deepEqual(sent, ["second", "blocking", "third"]);
});

test("a batch does not overtake the rest of one that waits for a hold", async () => {
  const ran = [];
  let resumptions = [];
  const shard = {
    get settled() {
      return resumptions && new Promise((resolve) => resumptions.push(resolve));
    },
  };
  async function runBatch(commands, _, stopsAt) {
    const replies = [];
    for (const [, key, value] of commands) {
      const isHeld = resumptions && key === "held";
      if (!isHeld) ran.push(value);
      replies.push(Buffer.from(isHeld ? "-TRYAGAIN later\r\n" : "+OK\r\n"));
      if (stopsAt?.(replies.at(-1))) break;
    }
    return { replies };
  }
  const batches = new ShardBatches({ queue: new CallQueue(), run: runBatch }, shard);
  let next = 0;
  const send = (...keys) => batches.run(keys.map((key) => ["SET", key, next++]));
  const waiting = [send("held", "a"), send("a", "b"), send("b")];
  await send("other");
  for (const resume of resumptions) resume();
  resumptions = undefined;
  await Promise.all(waiting);
  assert.deepEqual(ran, [5, 0, 1, 2, 3, 4]);
});

const source = `
export class Cache extends CacheletObject {}

/** grow() adds a second shard, unnoticed by the client. The tag {a} moves, and {b} stays. */
async function outdatedClient(env, name) {
  // The clients of one namespace share their slot table.
  const namespace = { idFromName: (name) => env.CACHE.idFromName(name), get: (...args) => env.CACHE.get(...args) };
  const db = cluster(namespace, { name, shards: 1 });
  const admin = cluster(env.CACHE, { name, shards: 1 });
  await db.mset({ "{a}1": 1, "{a}2": 1, "{b}1": 1 });
  async function grow() {
    await admin.reshard(2);
    same((await idle(admin)).shards.map(({ keys }) => keys), [1, 2]);
  }
  return { db, grow };
}

const untilBlocked = (db) => until(async () => /blocked_clients:1/.test(await db.call("INFO", "clients")));

const scenarios = {
  async beforeBlocking(env, jobs) {
    const { db, grow } = await outdatedClient(env, "before" + jobs);
    await grow();
    const first = db.rpush("{a}", 1);
    const pipeline = db.pipeline().rpush("{a}", 2).blpop(jobs, 0).llen(jobs).exec();
    same(await Promise.all([first, db.rpush("{a}", 3)]), [1, 3]);
    await db.rpush(jobs, "x", "y");
    same(await pipeline, [2, [jobs, "x"], 1]);
  },

  async behindBlocking(env, jobs) {
    const { db, grow } = await outdatedClient(env, "behind" + jobs);
    const pipeline = db.pipeline().blpop(jobs, 0).rpush("{a}", 2).blpop(jobs, 0).rpush("{a}", 3).exec();
    await untilBlocked(db);
    await grow();
    same(await db.rpush("{a}", 1), 1);
    await db.rpush(jobs, "x");
    await until(async () => (await db.llen("{a}")) > 1);
    await db.rpush(jobs, "y");
    same(await pipeline, [[jobs, "x"], 2, [jobs, "y"], 3]);
  },

  async barrier(env, ratelimitPrefix) {
    const db = cluster(env.CACHE, { name: "barrier" + ratelimitPrefix, shards: 2, ratelimitPrefix });
    const pipeline = (ratelimitPrefix ? db.pipeline().llen("jobs") : db.pipeline().dbsize()).blpop("jobs", 0).exec();
    await db.rpush("jobs", "x");
    same(await pipeline, [0, ["jobs", "x"]]);
  },

  reshard: (env, goal) => cluster(env.CACHE, { shards: 2 }).reshard(goal),

  /** Transactions divide the commands into several requests. */
  async push(env) {
    const db = cluster(env.CACHE, { shards: 2 });
    const keys = Array.from({ length: 20 }, (_, at) => "list" + at);
    const pushes = [..."abcde"].flatMap((value) => keys.map((key) => [key, value]));
    await Promise.all(pushes.map((args, at) => (at % 7 === 6 ? db.multi().rpush(...args).exec() : db.rpush(...args))));
    for (const list of await Promise.all(keys.map((key) => db.lpop(key, 9)))) same(list.join(""), "abcde");
    return (await db.status()).isBusy;
  },
};
`;
const run = scenarioRunner("object-order", source, { CACHE: "Cache" });

test("commands and transactions of one tick stay in order during resharding", async () => {
  for (const goal of [4, 2, 5, 1, 3]) {
    await run("reshard", goal);
    for (let isBusy = true; isBusy;) isBusy = await run("push");
  }
});

for (const [fate, jobs] of Object.entries({ moves: "{a}jobs", stays: "{b}jobs" })) {
  test(`a redirected write keeps its place before a blocking command whose key ${fate}`, () =>
    run("beforeBlocking", jobs));
  test(`writes stay in order behind a blocked command whose key ${fate}`, () => run("behindBlocking", jobs));
}

test("a blocked pipeline with a command for all shards holds up no other command", () => run("barrier"));
test("a blocked first pipeline with ratelimitPrefix holds up no other command", () => run("barrier", "limit"));
