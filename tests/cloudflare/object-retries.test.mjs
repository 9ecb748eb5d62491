// Clients while their Durable Object moves or restarts: the runtime's retries, Cachelet's own, and subscriptions.
import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { until } from "../support/wait.mjs";
import { scenarioRunner } from "./cluster-worker.mjs";
import { mockObject, platformError } from "./mock-object.mjs";

const source = `
import { cacheletClient } from "cachelet/durable-object";

export class Cache extends CacheletObject {
  restart() {
    this.ctx.abort("restart");
  }
}

/** The first attempt and the runtime's four retries. */
const RUNTIME_ATTEMPTS = 5;

const restart = (env, name) => rejects(env.CACHE.getByName(name).restart(), /restart/);
const outcome = (promise) => promise.catch((error) => error.name);

const clientOf = (env, kind, name) =>
  kind === "cluster" ? cluster(env.CACHE, { name, shards: 1 }) : cacheletClient(env.CACHE, name);

/** The outcome of a command while nothing is delivered, and the number of attempts. */
async function duringOutage(command, matches) {
  const fault = production.dropCalls(Infinity, matches);
  const result = await outcome(command());
  production.dropCalls(0);
  return [result, fault.dropped];
}

/** The errors after ctx.abort() have \`durableObjectReset\`, but those after other restarts may have only a message. */
const withPlainErrors = (stub) => ({
  attach(...args) {
    const session = stub.attach(...args);
    return {
      receive: (bytes) => session.receive(bytes).catch(({ message }) => Promise.reject(new Error(message))),
      close: () => session.close(),
      [Symbol.dispose]: () => session[Symbol.dispose](),
    };
  },
});

const scenarios = {
  async undeliveredWrite(env, kind) {
    const db = clientOf(env, kind, "write");
    const writes = [() => db.incr("a"), () => db.multi().incr("a").exec(), () => db.eval("redis.call('INCR', KEYS[1])", ["a"])];
    for (const write of writes) {
      const fault = production.dropCalls(RUNTIME_ATTEMPTS - 1);
      await write();
      same(fault.remaining, 0);
    }
    same(await db.get("a"), "3");
  },

  async outage(env, kind) {
    const db = clientOf(env, kind, "outage");
    same(await duringOutage(() => db.get("a")), ["ClosedError", RUNTIME_ATTEMPTS + 3]);
    same(await duringOutage(() => db.incr("a")), ["InterruptedError", RUNTIME_ATTEMPTS]);
    same(await db.incr("a"), 1);
  },

  async writeBehindRetry(env) {
    const db = clientOf(env, "object", "behind");
    let calls = 0;
    let write;
    const fault = production.dropCalls(RUNTIME_ATTEMPTS + 1, () => {
      // The second call is the retry of the read, and the third is the write.
      if (++calls === 2) write = db.incr("a");
      return calls !== 2;
    });
    same([await db.get("a"), await write, fault.remaining], [null, 1, 0]);
  },

  async mapOutage(env) {
    const db = clientOf(env, "cluster", "waking");
    await db.set("a", 1);
    await restart(env, "waking:0");
    const [result, attempts] = await duringOutage(() => db.get("a"), ({ name }) => name === "waking:map");
    same([result, attempts >= RUNTIME_ATTEMPTS, attempts <= RUNTIME_ATTEMPTS + 2], ["Error", true, true]);
  },

  async stubSubscription(env, errors) {
    const stub = env.CACHE.getByName("stub");
    const db = cacheletClient(errors === "plain" ? withPlainErrors(stub) : stub);
    const [channel, pattern] = [await db.subscribe("news"), await db.psubscribe("n*", () => {})];
    const ended = [channel.next(), pattern.done].map((promise) => rejects(promise, /use cacheletClient\\(namespace, name\\)/));
    await restart(env, "stub");
    await Promise.all(ended);
    same(await outcome(db.subscribe("news")), "ClosedError");
  },

  async brokenStub(env) {
    const commands = [(db) => db.incr("a"), (db) => db.multi().incr("a").exec(), (db) => db.blpop("queue", 1)];
    const firstFailures = [
      [(db) => db.get("a"), "ClosedError"],
      [(db) => db.subscribe("news"), "ClosedError"],
      [(db) => db.incr("a"), "InterruptedError"],
    ];
    for (const [first, expected] of firstFailures) {
      const db = cacheletClient(env.CACHE.getByName("broken"));
      await db.set("a", 1);
      await restart(env, "broken");
      same(await outcome(first(db)), expected);
      for (const command of commands) same(await outcome(command(db)), "ClosedError");
      same(await Promise.all(commands.map((command) => outcome(command(db)))), commands.map(() => "ClosedError"));
      same(await cacheletClient(env.CACHE, "broken").get("a"), "1");
    }
  },

  async renewal(env) {
    const db = cacheletClient(env.CACHE, "renewal");
    const subscription = await db.subscribe("news");
    await restart(env, "renewal");
    await until(() => db.publish("news", "again"));
    same((await subscription.next()).value.message, "again");
    subscription.unsubscribe();
  },
};
`;

const run = scenarioRunner("object-retries", source, { CACHE: "Cache" }, { production: {} });

for (const kind of ["object", "cluster"]) {
  test(`${kind}: a write that is undelivered at first runs once`, () => run("undeliveredWrite", kind));
  test(`${kind}: the client's retries do not multiply the runtime's`, () => run("outage", kind));
}
test("writes on a stub that is known to be broken fail with ClosedError", () => run("brokenStub"));
test("a write that follows a retry has the runtime's retries", () => run("writeBehindRetry"));
test("a waking shard's retries do not multiply the runtime's", () => run("mapOutage"));

test("a write waits for the retry of an earlier read, and is not interrupted by its failure", async (t) => {
  const object = await mockObject(t);
  const db = object.client();
  const lost = platformError({ retryable: true });
  let failRetry;
  object.once(() => new Promise((_, reject) => (failRetry = () => reject(lost))));
  object.once(() => Promise.reject(lost));
  const read = db.get("a");
  await setImmediate();
  const write = db.incr("a");
  await setImmediate();
  assert.equal(object.calls.length, 2);
  failRetry();
  assert.deepEqual(await Promise.all([read, write]), [null, 1]);
});

test("a write that waits for a retry is sent after its reply, even if the client is closing", async (t) => {
  const object = await mockObject(t);
  const db = object.client();
  const release = object.hold({ before: true });
  object.once(() => Promise.reject(platformError({ retryable: true })));
  const read = db.get("a");
  await setImmediate();
  const write = db.incr("a");
  const closed = db.close();
  await setImmediate();
  release();
  assert.deepEqual(await Promise.all([read, write, closed]), [null, 1, undefined]);
});

test("a subscription outlasts a reset for exceeding a limit, which Cloudflare reports as overload", async (t) => {
  const object = await mockObject(t);
  const db = object.client();
  t.after(() => db.close());
  const attach = t.mock.method(object.namespace.get(), "attach");
  let confirmations = 0;
  const subscription = await db.subscribe("news", undefined, { onSubscribe: () => confirmations++ });
  const reset = platformError({ overloaded: true, durableObjectReset: true });
  attach.mock.mockImplementationOnce(() => ({ receive: () => Promise.reject(reset), async close() {} }));
  const [, endSession] = attach.mock.calls[0].arguments;
  endSession();
  await Promise.race([subscription.done, until(() => confirmations === 2)]);
  assert.equal(attach.mock.callCount(), 3);
  object.db.publish("news", "again");
  assert.equal((await subscription.next()).value.message, "again");
});

for (const errors of ["marked", "plain"])
  test(`a restart with ${errors} errors ends the subscriptions of cacheletClient(stub)`, () =>
    run("stubSubscription", errors));
test("a subscription of cacheletClient(namespace, name) is renewed after a restart", () => run("renewal"));
