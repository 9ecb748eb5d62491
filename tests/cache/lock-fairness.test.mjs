// withLock(): the order of waiters. Jobs are counted rather than timed.
// needs: redis-server, redis6-server
import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { withLock } from "cachelet/cache";
import { connect } from "cachelet/remote";
import { open } from "cachelet/slim";
import { referenceServer } from "../../scripts/servers.mjs";
import { servedRedis } from "../clients/_redis.mjs";
import { importBuild } from "../js/released/builds.mjs";
import { sleep, until } from "../support/wait.mjs";

const { redis } = servedRedis();
const { redis: oldRedis } = servedRedis(await referenceServer("redis6"));

const range = (length) => Array.from({ length }, (_, index) => index);

// Each of these starts a database, and returns a function that creates a client for it.
async function slim(t) {
  const db = await open();
  t.after(() => db.close());
  return async () => db.client().asyncClient();
}

async function server(t, start, ...rules) {
  const { port, link } = await start();
  if (rules.length > 0) await link.call("ACL", "SETUSER", "default", ...rules);
  return async () => {
    const client = await connect(`redis://127.0.0.1:${port}`);
    t.after(() => client.close());
    return client;
  };
}

const redis6 = (t) => server(t, oldRedis);
const withPrefixAcl = (t) => server(t, redis, "resetkeys", "~lock:*");
const withoutScripts = (t) => server(t, redis, "-eval");

/** Delays a client's requests and replies by half of `roundTripMs` each. */
function distant(client, roundTripMs) {
  return client.trace(async (_, run) => {
    await sleep(roundTripMs / 2);
    return run().finally(() => sleep(roundTripMs / 2));
  });
}

/** Runs jobs under the lock "a" until `stop()`, and checks that they never overlap. */
function loops(clients, jobMs, lock = withLock) {
  const state = { jobs: 0, isBusy: false, isStopped: false, served: new Set() };
  const job = async (client) => {
    assert.equal(state.isBusy, false);
    state.isBusy = true;
    state.served.add(client);
    await sleep(state.isStopped ? 0 : jobMs);
    state.isBusy = false;
    state.jobs++;
  };
  const running = clients.map(async (client) => {
    while (!state.isStopped) await lock(client, "a", () => job(client));
  });
  const stop = () => ((state.isStopped = true), Promise.all(running));
  return Object.assign(state, { stop });
}

/** Holds a lock until the returned function is called. */
async function hold(client, name = "a") {
  let finish;
  const held = withLock(client, name, () => new Promise((resolve) => (finish = resolve)));
  await until(() => finish);
  return () => (finish(), held);
}

/** Waits until a waiter is the next in line, and long enough for its turn to be due. */
async function untilDue(client) {
  await until("a waiter is in line", async () => (await client.dbsize()) === 2);
  await sleep(500);
}

describe("waiters of withLock()", { concurrency: true, timeout: 90_000 }, () => {
  for (const start of [slim, redis6, withPrefixAcl, withoutScripts]) {
    for (const count of [1, 3]) {
      test(`${start.name}: ${count} looping workers do not starve a waiter, and no key remains`, async (t) => {
        const newClient = await start(t);
        const client = await newClient();
        const workers = loops(await Promise.all(range(count).map(newClient)), 200);
        try {
          await until(() => workers.isBusy);
          for (const _ of range(2)) {
            const before = workers.jobs;
            const [jobs, isBusy] = await withLock(client, "a", () => [workers.jobs - before, workers.isBusy]);
            assert.ok(jobs <= 12 && !isBusy, `served after ${jobs} jobs`);
          }
        } finally {
          await workers.stop();
        }
        assert.equal(await client.dbsize(), 0);
      });
    }

    test(`${start.name}: waiters that time out or abort leave nothing`, async (t) => {
      const client = await (await start(t))();
      const release = await hold(client);
      await assert.rejects(withLock(client, "a", assert.fail, { wait: 500 }), { name: "LockTimeoutError" });
      assert.equal(await client.dbsize(), 1);
      const controller = new AbortController();
      const waiter = withLock(client, "a", assert.fail, { signal: controller.signal });
      await untilDue(client);
      controller.abort();
      await Promise.all([assert.rejects(waiter, { name: "AbortError" }), release()]);
      await until("no key remains", async () => (await client.dbsize()) === 0, { timeoutMs: 30_000 });
    });

    test(`${start.name}: a full database releases a lock that has a waiter`, async (t) => {
      const newClient = await start(t);
      const [client, crashed] = await Promise.all([newClient(), newClient()]);
      const releaseFirst = await hold(client);
      const second = hold(client);
      await untilDue(client);
      await releaseFirst();
      const release = await second;
      const waiter = withLock(crashed, "a", assert.fail).catch(() => {});
      await untilDue(client);
      await crashed.close();
      await client.call("CONFIG", "SET", "maxmemory", 1);
      await Promise.all([release(), waiter]);
      assert.equal(await client.exists("lock:a"), 0);
    });
  }

  for (const jobMs of [1, 200]) {
    test(`a distant waiter gets its turn among near workers with ${jobMs} ms jobs`, async (t) => {
      const newClient = await slim(t);
      const workers = loops(await Promise.all(range(3).map(newClient)), jobMs);
      const served = withLock(distant(await newClient(), 300), "a", () => workers.isBusy);
      assert.equal(await served.finally(workers.stop), false);
    });
  }

  test("50 workers with short jobs are all served, and most jobs need no handover", async (t) => {
    const newClient = await slim(t);
    const workers = loops(await Promise.all(range(50).map(newClient)), 1);
    await until("all workers are served", () => workers.served.size === 50).finally(workers.stop);
    const stats = await (await newClient()).info("commandstats");
    const handovers = Number(/cmdstat_pexpire:calls=(\d+)/.exec(stats)[1]);
    assert.ok(handovers < workers.jobs / 2, `${handovers} handovers for ${workers.jobs} jobs`);
  });

  test("100 dead waiters cause one reservation, and their key expires with it", async (t) => {
    const newClient = await slim(t);
    const [client, crashed] = await Promise.all([newClient(), newClient()]);
    const release = await hold(client);
    const waiters = Promise.allSettled(range(100).map(() => withLock(crashed, "a", assert.fail)));
    await untilDue(client);
    await crashed.close();
    await Promise.all([waiters, release()]);
    await until("the lock is free", async () => (await client.exists("lock:a")) === 0);
    for (const _ of range(3)) await withLock(client, "a", () => sleep(100), { wait: 0 });
    assert.equal(await client.dbsize(), 0);
    assert.match(await client.info("commandstats"), /cmdstat_pexpire:calls=1,/);
  });

  test("a free lock takes two requests, and wait: 0 on a taken lock takes one", async (t) => {
    const client = await (await slim(t))();
    let requests = 0;
    client.trace((_, run) => (requests++, run()));
    await withLock(client, "a", () => assert.rejects(withLock(client, "a", assert.fail, { wait: 0 })));
    assert.equal(requests, 3);
  });

  test("the second key has a TTL and the lock's hash slot, and is text that no printable name equals", async (t) => {
    const { link } = await redis(undefined, "--cluster-enabled", "yes");
    for (const name of ["a", "é", "{tag}a", "a{tag}{b"]) {
      const client = await (await slim(t))();
      const release = await hold(client, name);
      const waiter = withLock(client, name, () => {});
      await until(async () => (await client.dbsize()) === 2);
      const keys = await client.binary().keys("lock:*");
      const slots = [];
      for (const key of keys) {
        assert.ok((await client.pttl(key)) > 0);
        slots.push(await link.call("CLUSTER", "KEYSLOT", key));
      }
      assert.deepEqual(slots, [slots[0], slots[0]]);
      const other = (await client.keys("*")).find((key) => key !== `lock:${name}`);
      assert.equal(await client.exists(other), 1);
      await withLock(client, other.replace(/\p{C}/gu, ""), () => {}, { prefix: "", wait: 0 });
      await Promise.all([release(), waiter]);
    }
  });

  test("a user who may access only the lock's key gets a warning, and still the lock", async (t) => {
    const warn = t.mock.method(console, "warn", () => {});
    const client = await (await server(t, redis, "resetkeys", "~lock:a", "-watch"))();
    const release = await hold(client);
    const waiter = withLock(client, "a", () => "ran");
    await until(() => warn.mock.callCount() > 0);
    await release();
    assert.equal(await waiter, "ran");
    assert.match(warn.mock.calls[0].arguments[0], /cannot serve waiters in order: NOPERM/);
    assert.equal(await client.dbsize(), 0);
  });

  test("binary clients take turns too", async (t) => {
    const client = (await (await slim(t))()).binary();
    const workers = loops([client], 200);
    assert.equal(await withLock(client, "a", () => workers.isBusy).finally(workers.stop), false);
  });

  for (const start of [slim, withPrefixAcl]) {
    test(`${start.name}: locks of 0.4.0 and current ones exclude each other`, async (t) => {
      const released = await importBuild("7b237e98", "lock");
      const clients = await Promise.all(range(6).map(await start(t)));
      const mixed = (client, ...args) => (clients.indexOf(client) % 2 ? released.withLock : withLock)(client, ...args);
      const workers = loops(clients, 60, mixed);
      await until(() => workers.served.size === 6 && workers.jobs >= 30).finally(workers.stop);
      assert.equal(await clients[0].dbsize(), 0);
    });
  }
});
