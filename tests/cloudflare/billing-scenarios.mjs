// Runs in workerd: one use of each feature and recipe, named as in the cost table of docs/costs.md.
import { createCache, withLock } from "cachelet/cache";
import { cacheletClient, cluster } from "cachelet/durable-object";
import { chatRoom } from "../../examples/recipes/chat.mjs";
import { fixedWindow } from "../../examples/recipes/fixed-window.mjs";
import { leaderboard } from "../../examples/recipes/leaderboard.mjs";
import { locks } from "../../examples/recipes/lock.mjs";
import { readAll } from "../../examples/recipes/pipeline.mjs";
import { redlock } from "../../examples/recipes/redlock.mjs";
import { sessions } from "../../examples/recipes/sessions.mjs";
import { slidingWindow } from "../../examples/recipes/sliding-window.mjs";
import { tokenBucket } from "../../examples/recipes/token-bucket.mjs";
import { workQueue } from "../../examples/recipes/work-queue.mjs";
import { until } from "../support/wait.mjs";
import { accounts, DAY_MS, handlerFor, idle, Metered, ownMeters, settle, takeUsage } from "./metered-object.mjs";

export { Metered };

/** Both moves involve the third shard, so each has its own alarm. The alarm that would resume a crashed round follows. */
const RESHARD_ROUNDS = 2;

/** Waits for a lock that is never released. Besides the polls, one request takes a place in line, and one cleans up. */
async function giveUpAfter(db, polls) {
  await db.set("lock:job", "holder");
  const controller = new AbortController();
  const requests = [];
  db.trace((_, run) => {
    const request = run();
    if (requests.push(request) === polls + 1) void request.then(() => controller.abort());
    return request;
  });
  const expectAbort = (error) => error.name === "AbortError" || Promise.reject(error);
  await withLock(db, "job", () => {}, { signal: controller.signal }).catch(expectAbort);
  await Promise.all(requests);
  // The timeouts of these requests are cancelled a few microtasks later.
  await scheduler.wait(1);
}

export class Lru extends Metered {
  config = { "maxmemory-policy": "allkeys-lru" };

  count() {
    accounts.current.requests++;
    for (let at = 0; at < 1_000; at++) this.db.incr("count");
  }
}

export class Stored extends Metered {
  config = { maxstorage: "1gb" };
}

export class Configured extends Metered {
  config = { timeout: 300, "notify-keyspace-events": "Ex" };
}

const range = (length) => Array.from({ length }, (_, at) => at);

const expiring = (db, count, firstMs) =>
  Promise.all(range(count).map((at) => db.set(`key:${at}`, "x", { px: firstMs + 100 * (count - at) })));

/** Waits for the alarm of a blocked command. If the first use set none, a later one would pay for the alarm's table. */
const untilBlocked = () => until("an alarm", () => ownMeters().some(({ alarmAt }) => alarmAt < Infinity));

/** Each scenario gets a client of its own object. `round` counts the wake-ups. */
const scenarios = {
  "A read": ({ db }) => db.get("key"),
  "Your own method that calls `this.db.incr()` 1,000 times": ({ env, name }) => env.Lru.getByName(name).count(),
  "A pipeline, or 1,000 writes in one tick": ({ db }) => Promise.all(range(1_000).map((at) => db.set(at, "x"))),
  "A write with a TTL": ({ db }) => db.set("key", "x", { ex: 3_600 }),
  "100 keys that expire 100 ms apart": ({ db }) => expiring(db, 100, 60_000),
  async "A read under LRU or LFU"({ env, name, round }) {
    const db = cacheletClient(env.Lru, name);
    await (round === 0 ? db.set("key", "x") : db.get("key"));
  },
  "Overwriting a 20 KB value with `maxstorage`": ({ env, name, round }) =>
    cacheletClient(env.Stored, name).set("key", String(round).repeat(20_000)),
  "Changing a parameter or a user": ({ db, round }) => db.call("CONFIG", "SET", "hz", 11 + round),
  "`transaction()` with `WATCH`": ({ db }) => db.transaction("key", (_, multi) => multi.incr("key")),
  "A blocking command, and the write that ends it": ({ db }) =>
    Promise.all([db.blpop("queue", 3_600), untilBlocked().then(() => db.rpush("queue", "job"))]),
  async "A subscription, and a message for it"({ db }) {
    let hasMessage = false;
    const subscription = await db.subscribe("news", () => (hasMessage = true));
    await db.publish("news", "hello");
    await until(() => hasMessage);
    await subscription.unsubscribe();
  },
  async "`/subscribe` over HTTP"({ db, env, name }) {
    const response = await env.Metered.getByName(name).fetch("http://object/subscribe/news", { method: "POST" });
    const reader = response.body.getReader();
    await reader.read();
    await reader.cancel();
    // The object notices at its next write. These messages stand in for the heartbeats, which take 15 seconds each.
    const { requests } = accounts.current;
    await until(async () => (await db.publish("news", "hello")) === 0);
    accounts.current.requests = requests;
  },
  "A REST write": ({ env, name }) =>
    env.Metered.getByName(name)
      .fetch("http://object/incr/key", { method: "POST" })
      .then((response) => response.text()),
  async "100 reads of a key through `readCache`"({ env, name, round }) {
    const db = cacheletClient(env.Metered, name, { readCache: { maxStale: 3_600_000 } });
    for (const _ of range(100)) await db.get(`key:${round}`);
  },
  async "`wrap()`: a miss and a hit"({ db, round }) {
    const cache = createCache(db, { ttl: "1h" });
    for (const _ of range(2)) await cache.wrap(`key:${round}`, () => "value");
  },
  "A write to a cluster": ({ env, name }) => cluster(env.Metered, { name, shards: 2 }).incr("key"),
  async "A read with `readFrom`"({ env, name }) {
    await cluster(env.Metered, { name, shards: 2, locationHint: "weur", readFrom: "apac" }).get("key");
    await scheduler.wait(100);
  },
  async "Resharding 100 keys between two and three shards"({ env, name, round }) {
    const db = cluster(env.Metered, { name, shards: 2 });
    if (round === 0) await db.mset(Object.fromEntries(range(100).map((at) => [at, "x"])));
    // A shard withdraws a move that stalls for a second, so a slow machine would be billed for another round.
    const isInRound = () => ownMeters().some((one) => one.isRinging);
    globalThis.clock.postpones = (delay) => delay > 100 && isInRound();
    await db.reshard(round === 1 ? 2 : 3);
    // A shard that has sent keys checks on the receiver five seconds later.
    await until(() => accounts.current.alarms >= RESHARD_ROUNDS && globalThis.timers.size === 0 && !isInRound());
    globalThis.clock.postpones = undefined;
  },
  async "Sessions: `begin()` and `read()`"({ db }) {
    const store = sessions(db);
    await store.read(await store.begin({ user: "ada" }));
  },
  "Fixed window": ({ db }) => fixedWindow(db)("ada"),
  "Sliding window": ({ db }) => slidingWindow(db)("ada"),
  "Token bucket": ({ db }) => tokenBucket(db, { perSecond: 0.1 })("ada"),
  "Lock: acquire and release": async ({ db }) => (await locks(db)("job")).release(),
  async "A write that takes a lock, and eight tries of `withLock()` with `wait: 0`"({ db }) {
    await db.set("lock:job", "holder");
    const expectTimeout = (error) => error.name === "LockTimeoutError" || Promise.reject(error);
    for (let poll = 0; poll < 8; poll++) await withLock(db, "job", () => {}, { wait: 0 }).catch(expectTimeout);
  },
  "`withLock()` on a free lock": ({ db }) => withLock(db, "job", () => {}),
  "A write that takes a lock, and a `withLock()` that gives up after 2 polls": ({ db }) => giveUpAfter(db, 2),
  "The same with 10 polls": ({ db }) => giveUpAfter(db, 10),
  async "Redlock on three objects: acquire and release"({ env, name }) {
    const databases = range(3).map((at) => cacheletClient(env.Metered, `${name} ${at}`));
    await (await redlock(databases, { timeout: 10_000 })("job")).release();
  },
  async "Leaderboard: `add()` and `top()`"({ db }) {
    await leaderboard(db).add("ada", 1);
    await leaderboard(db).top();
  },
  "Pipelining: 500 reads": ({ db }) => readAll(db, range(500)),
  async "Chat: `say()`, and `listen()` for one new message"({ db }) {
    const room = chatRoom(db);
    const messages = room.listen(new AbortController().signal, 0);
    await Promise.all([messages.next(), untilBlocked().then(() => room.say("ada", "hello"))]);
    await messages.return();
  },
  async "Work queue: one job"({ db }) {
    const [queue, controller] = [workQueue(db), new AbortController()];
    await queue.add({ to: "ada" });
    await queue.work(() => controller.abort(), controller.signal);
  },
  // The test connects the sockets of these two.
  "A WebSocket that subscribes to expirations, and a write with a TTL": ({ env, name }) =>
    cacheletClient(env.Configured, name).set("key", "x", { ex: 3_600 }),
  "An idle WebSocket that `timeout` closes"() {},
};

export default handlerFor({
  names: () => Object.keys(scenarios),
  /** Returns the remaining timers, and how often the scenario's objects have started. */
  async use(env, scenario, name, round) {
    await scenarios[scenario]({ env, name, round, db: cacheletClient(env.Metered, name) });
    return { timers: await settle(), starts: Math.max(...ownMeters().map(({ starts }) => starts)) };
  },
  async idleDay(env) {
    await idle(env, DAY_MS);
    return { ...takeUsage(), timers: await settle(), objects: ownMeters().length };
  },
});
