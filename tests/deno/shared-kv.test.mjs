// Tests `cachelet/deno` on an in-memory KV, under conflicts, lost replies, compaction and failures.
import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { openShared } from "../../dist/deno/index.js";
import { encodeCommand } from "../../dist/resp/codec.js";
import { fail, Fleet, isAppend, module, once } from "./fleet.mjs";
import { FakeKv } from "../support/fake-kv.mjs";
import { sleep, until } from "../support/wait.mjs";
import { Chance } from "../js/oracle/generate.mjs";

const range = (length) => Array.from({ length }, (_, at) => at);
const chance = new Chance(1);
const POOL = new Uint8Array(Uint32Array.from({ length: 6 << 18 }, () => chance.next()).buffer);
/** Bytes that do not compress. */
const noise = (length, start = chance.below(1 << 19)) => POOL.slice(start, start + length);
const isRead = (op) => op.kind === "list";
const blockedClients = async (db) => Number(/blocked_clients:(\d+)/.exec(await db.info("clients"))[1]);

/** A fleet with two instances. */
async function pair(t, options) {
  const fleet = new Fleet(t, options);
  return [await fleet.open(), await fleet.open(), fleet];
}

describe("cost", () => {
  test("an uncontended write is one commit, and a read is one request", async (t) => {
    const [a, , fleet] = await pair(t);
    assert.deepEqual(await fleet.count(() => a.set("k", 1)), { commits: 1, failedChecks: 0, reads: 0 });
    assert.deepEqual(await fleet.count(() => a.get("k")), { commits: 0, failedChecks: 0, reads: 1 });
    assert.deepEqual(await fleet.count(() => a.set("k", 2, { nx: true })), { commits: 0, failedChecks: 0, reads: 1 });
  });

  for (const shards of [1, 4]) {
    test(`concurrent writes of several clients are one commit for each of ${shards} shards`, async (t) => {
      const [a, , fleet] = await pair(t, { shards });
      const clients = [a, a.client(), a.client()];
      const { commits } = await fleet.count(() => Promise.all(range(50).map((at) => clients[at % 3].incr(`k${at}`))));
      assert.equal(commits, shards);
    });
  }

  test("writes to a key that is too large to copy stop causing reloads", async (t) => {
    const [a, b] = await pair(t, { memoryLimit: "8mb" });
    for (let at = 0; at < 90; at++) await a.binary().call("HSET", "large", at, noise(50_000));
    let received = 0;
    const write = (db) => db.multi().hincrby("large", "count", 1).publish("news", "changed").exec();
    const writeAll = async () => {
      for (let round = 0; round < 5; round++) await Promise.all([write(a), write(b)]);
      for (const db of [a, a, b, b, a, b]) await write(db);
    };
    await writeAll();
    let subscriptions = 0;
    for (const db of [a, b]) await db.subscribe("news", () => received++, { onSubscribe: () => subscriptions++ });
    await writeAll();
    assert.deepEqual([await a.hget("large", "count"), await b.hget("large", "count"), subscriptions], ["32", "32", 2]);
    await until(() => received === 32);
  });

  test("the log stays short, and only one snapshot remains", async (t) => {
    const [a, b, fleet] = await pair(t);
    for (let at = 0; at < 400; at++) await (at % 40 < 20 ? a : b).binary().set(`k${at % 10}`, noise(10_000));
    await Promise.all([a.close(), b.close()]);
    assert.ok(fleet.stored("log").length < 60, `${fleet.stored("log").length} entries`);
    assert.equal(new Set(fleet.stored("parts").map(({ key }) => key.at(-2))).size, 1);
    assert.equal(await (await fleet.open()).dbsize(), 10);
  });
});

describe("exactly once", () => {
  for (const when of ["before", "after"]) {
    test(`a commit fails ${when} it takes effect`, async (t) => {
      const [a, b] = await pair(t);
      once(a, when, fail);
      assert.equal(await a.incr("n"), 1);
      once(a, when, () => b.incr("n").then(fail));
      assert.equal(await a.incr("n"), when === "after" ? 2 : 3);
      assert.deepEqual([await a.get("n"), await b.get("n")], ["3", "3"]);
    });

    test(`a commit fails ${when} it takes effect, and the log is compacted before the instance looks`, async (t) => {
      const [a, b] = await pair(t);
      await a.set("other", 1);
      once(a, when, async () => {
        for (let at = 0; at < 3; at++) await b.incr("n");
        await b.compact();
        await fail();
      });
      assert.equal(await a.incr("n"), when === "after" ? 1 : 4);
      assert.equal(await a.get("n"), "4");
    });
  }

  test("no reply or message is sent before the commit", async (t) => {
    const fleet = new Fleet(t, { maxStale: 1000 });
    const a = await fleet.open();
    const seen = [];
    await a.mset({ k: "old", other: "same" });
    await a.subscribe("news", ({ message }) => seen.push(message));
    let read;
    once(a, "before", async () => {
      const reader = a.client();
      read = reader.get("k").then((value) => (seen.push(value), value));
      assert.equal(await a.client().get("other"), "same");
      seen.push("commit");
    });
    await a.multi().set("k", "new").publish("news", "hello").exec();
    assert.equal(await read, "new");
    assert.equal(seen[0], "commit");
    await until(() => seen.length === 3);
  });

  test("when KV keeps failing, a write is interrupted with the cause, and nothing of it remains", async (t) => {
    const [a, b] = await pair(t, { commandTimeout: 400 });
    a.hooks.before = (op) => op.kind === "commit" && Promise.reject(new Error("quota exceeded"));
    await assert.rejects(a.set("k", 1), { name: "InterruptedError", message: /quota exceeded/ });
    assert.equal(await a.get("k"), null);
    a.hooks.before = fail;
    await assert.rejects(a.get("k"), { name: "ClosedError", message: /connection reset/ });
    a.hooks.before = undefined;
    assert.deepEqual([await a.incr("k"), await b.incr("k")], [1, 2]);
  });

  for (const attemptMs of [0, 10]) {
    test(`a write to a file that stays locked is known to have had no effect, at ${attemptMs} ms per attempt`, async (t) => {
      const [a] = await pair(t, { commandTimeout: 400 });
      a.hooks.before = async (op) => {
        if (op.kind !== "commit") return;
        if (attemptMs > 0) await sleep(attemptMs);
        throw new TypeError("database is locked");
      };
      await assert.rejects(a.set("k", 1), { name: "ClosedError", message: /database is locked/ });
    });
  }

  test("a commit that arrives after the instance gave up is not mistaken for a later one", async (t) => {
    const [a, b, fleet] = await pair(t, { commandTimeout: 400 });
    let late;
    a.hooks.before = (op) => isAppend(op) && ((late = op), fail());
    await assert.rejects(a.rpush("list", "first"), { name: "InterruptedError" });
    once(a, "before", () => {
      const commit = fleet.kv.atomic().check(...late.checks);
      for (const { key, value } of late.mutations) commit.set(key, value);
      return commit.commit();
    });
    assert.equal(await a.rpush("list", "second"), 2);
    for (const db of [a, b]) assert.deepEqual(await db.lrange("list", 0, -1), ["first", "second"]);
  });

  test("close() finishes the commands in progress, and later ones are rejected", async (t) => {
    for (const shards of [1, 2]) {
      const [a, b] = await pair(t, { shards });
      const other = a.client();
      const writes = Promise.all(range(20).map((at) => a.set(`k${at}`, "x".repeat(100_000))));
      const waiting = assert.rejects(other.blpop("never", 0), { name: "ClosedError" });
      await a.close();
      await Promise.all([writes, waiting]);
      assert.equal(await b.dbsize(), 20);
      await assert.rejects(other.get("k0"), { name: "ClosedError" });
      await assert.rejects(a.compact(), { name: "ClosedError" });
    }
  });
});

describe("contention", () => {
  test("an instance that commits without a pause does not starve the others", async (t) => {
    const [a, b, fleet] = await pair(t);
    const c = await fleet.open();
    const tick = () => new Promise(setImmediate);
    a.hooks.before = tick;
    // Whatever these two read is out of date by the time they commit.
    b.hooks.before = c.hooks.before = () => tick().then(tick).then(tick);
    let [isDone, busy] = [false, 0];
    const loop = (async () => {
      for (; !isDone; busy++) await a.incr("n");
    })();
    for (let at = 0; at < 5; at++) await Promise.all([b.incr("n"), c.incr("n"), b.set("large", "x".repeat(1 << 20))]);
    isDone = true;
    await loop;
    assert.equal(await b.get("n"), String(busy + 10));
  });

  test("a write that takes longer than its ticket's first timeout gets through", async (t) => {
    const [a, b] = await pair(t);
    a.hooks.before = () => new Promise(setImmediate);
    b.hooks.before = (op) => isAppend(op) && sleep(400);
    let isDone = false;
    const loop = (async () => {
      while (!isDone) await a.incr("n");
    })();
    assert.equal(await b.incr("slow"), 1);
    isDone = true;
    await loop;
  });

  test("commands that arrive during the wait for a turn share its commit", async (t) => {
    const [a, b] = await pair(t);
    await b.set("k", 0);
    const isTicket = (op) => op.kind === "commit" && !isAppend(op);
    let resume;
    await new Promise((hasTurn) => {
      once(b, "before", () => (hasTurn(), new Promise((resolve) => (resume = resolve))));
      b.flushall();
    });
    const replies = [a.incr("n")];
    await new Promise((isQueued) => once(a, "before", () => (isQueued(), new Promise(setImmediate)), isTicket));
    replies.push(a.get("n"), a.incr("n"));
    let appends = 0;
    a.hooks.before = (op) => void (appends += isAppend(op));
    resume();
    assert.deepEqual([await Promise.all(replies), appends], [[1, "1", 2], 1]);
  });

  test("with a distant KV, a full batch ends its turn without a further commit", async (t) => {
    const [a, , fleet] = await pair(t);
    const ticketChanges = [];
    a.hooks.after = (op) => {
      fleet.now += 100;
      for (const { key, type } of op.mutations ?? [])
        if (key.at(-4) === "log" && key.at(-3) === 2) ticketChanges.push([type, isAppend(op)]);
    };
    for (const _ of range(3)) await a.get("k");
    // FLUSHALL takes a ticket, and an instance that has just committed expects further commands.
    const clients = range(20).map(() => a.client());
    let batch;
    once(a, "before", () => void (batch = Promise.all([a.flushall(), ...clients.map((db) => db.incr("n"))])));
    await a.set("k", 1);
    await batch;
    await a.durable();
    assert.deepEqual(ticketChanges, [
      ["set", false],
      ["delete", true],
    ]);
  });

  test("the ticket of an instance that has died is removed", async (t) => {
    const [a, b, fleet] = await pair(t, { commandTimeout: 0 });
    await b.set("k", 0);
    let revive;
    await new Promise((isDead) => {
      once(b, "before", () => (isDead(), new Promise((resolve) => (revive = resolve))));
      b.flushall();
    });
    await a.set("k", 1);
    await a.set("k", 2);
    const tickets = fleet.stored("log").filter(({ key }) => key.at(-3) === 2);
    revive();
    assert.ok(tickets.every(({ key }) => key.at(-2) > 1));
    await b.durable();
    assert.equal(await a.dbsize(), 0);
  });

  test("a transaction is retried after an unrelated conflict, and aborted after a related one", async (t) => {
    const [a, b] = await pair(t);
    for (const [key, expected] of [
      ["unrelated", [1]],
      ["watched", null],
    ]) {
      await a.watch("watched");
      once(a, "before", () => b.incr(key));
      assert.deepEqual(await a.multi().incr("watched").exec(), expected);
    }
    assert.equal(await b.get("watched"), "2");
  });

  test("MULTI and SELECT that span requests survive a conflict", async (t) => {
    const [a, b] = await pair(t);
    await a.call("MULTI");
    await a.call("INCR", "n");
    await a.call("SELECT", 3);
    await a.call("INCR", "n");
    once(a, "before", () => b.incr("n"));
    assert.deepEqual(await a.call("EXEC"), [2, "OK", 1]);
    await b.select(3);
    assert.equal(await b.get("n"), "1");
  });

  test("random and muted writes of a script are the same everywhere", async (t) => {
    const [a, b] = await pair(t);
    await a.sadd("pool", ...range(500));
    once(a, "before", () => b.spop("pool"));
    const script = "redis.set_repl(redis.REPL_NONE) return redis.call('RPUSH', 'drawn', redis.call('SPOP', 'pool'))";
    assert.equal(await a.call("EVAL", script, 0), 1);
    assert.deepEqual(await a.lrange("drawn", 0, -1), await b.lrange("drawn", 0, -1));
    assert.deepEqual((await a.smembers("pool")).sort(), (await b.smembers("pool")).sort());
    assert.equal(await b.scard("pool"), 498);
  });

  test("a flush or a function in a conflicting script or command is not left behind", async (t) => {
    const [a, b, fleet] = await pair(t);
    await a.set("kept", 1);
    once(a, "before", () => b.set("guard", 1));
    await a.call("EVAL", "if not redis.call('GET', 'guard') then redis.call('FLUSHALL') end", 0);
    assert.equal(await a.get("kept"), "1");
    await a.call("FUNCTION", "LOAD", "#!lua name=lib\nredis.register_function('one', function() return 1 end)");
    assert.equal(await b.call("FCALL", "one", 0), 1);
    await b.compact();
    assert.equal(await (await fleet.open()).call("FCALL", "one", 0), 1);
  });

  test("with several shards, a script cannot write another shard's key", async (t) => {
    const [a] = await pair(t, { shards: 2 });
    await assert.rejects(a.call("EVAL", "redis.call('SET', 'a', 1)", 1, "b"), /non local key/);
    await assert.rejects(a.multi().set("a", 1).set("b", 1).exec(), /CROSSSLOT/);
  });

  test("with several shards, a transaction publishes on any channel", async (t) => {
    const [a, b] = await pair(t, { shards: 2 });
    const seen = [];
    await b.subscribe("news", ({ message }) => seen.push(message));
    for (const key of ["a", "b"]) await a.multi().set(key, 1).publish("news", key).exec();
    await until(() => seen.length === 2);
    assert.deepEqual(seen.sort(), ["a", "b"]);
  });
});

describe("time and memory", () => {
  test("keys that are smaller than their deletions in the log can be evicted", async (t) => {
    const fleet = new Fleet(t, { memoryLimit: "4mb", config: { "maxmemory-policy": "allkeys-lru" } });
    const db = await fleet.open();
    for (const batch of range(120)) await db.call("MSET", ...range(1000).flatMap((at) => [`${batch}:${at}`, 1]));
    assert.equal(await db.call("SET", "large", new Uint8Array(400_000)), "OK");
    const count = await db.dbsize();
    assert.ok(count > 10_000 && count < 120_000, `${count} keys`);
    assert.equal(await (await fleet.open({ memoryLimit: "16mb" })).dbsize(), count);
  });

  test("a session whose watched keys cannot be copied for a rollback still runs", async (t) => {
    const db = await new Fleet(t, { memoryLimit: "8mb" }).open();
    await db.call("WATCH", ...range(20).map((at) => `{tag}${at}`.padEnd(60_000)));
    const other = db.client();
    await assert.rejects(async () => {
      for (let at = 0; ; at++) await other.set(`key:${at}`, noise(20_000));
    }, /OOM|out of memory/);
    assert.equal(await db.del("key:0"), 1);
  });

  test("a key that one instance has seen expire is gone for an instance with a slower clock", async (t) => {
    const fleet = new Fleet(t);
    const [slow, fast] = [await fleet.open(), await fleet.open({ skew: 60_000 })];
    await slow.set("k", 1, { px: 1000 });
    await slow.hset("h", { a: 1, b: 2 });
    await slow.call("HPEXPIRE", "h", 1000, "FIELDS", 1, "a");
    assert.deepEqual([await fast.get("k"), await fast.hget("h", "a")], [null, null]);
    assert.deepEqual([await slow.get("k"), await slow.hkeys("h")], [null, ["b"]]);
  });

  test("once it has seen a faster clock, an instance's TTLs last about as long as they say", async (t) => {
    const fleet = new Fleet(t);
    const [slow, fast] = [await fleet.open(), await fleet.open({ skew: 3_600_000 })];
    await fast.set("hello", 1);
    await slow.set("lock", 1, { px: 1000 });
    fleet.now += 999;
    assert.deepEqual([await fast.pttl("lock"), await slow.exists("lock")], [1, 1]);
    fleet.now += 60;
    assert.equal(await slow.get("lock"), null);
  });

  test("the effect of a wrong clock wears off, although writes never pause", async (t) => {
    const fleet = new Fleet(t);
    const [a, b, wrong] = [await fleet.open(), await fleet.open(), await fleet.open({ skew: 60_000 })];
    await wrong.set("hello", 1);
    for (let minute = 0; minute < 22; minute++, fleet.now += 60_000) await (minute % 2 ? a : b).incr("n");
    await a.set("k", 1, { pxat: fleet.now + 1000 });
    assert.equal(await b.pttl("k"), 1000);
  });

  test("a key that has expired but is not yet deleted is the same after loading a snapshot", async (t) => {
    const fleet = new Fleet(t, { maxStale: 10_000 });
    const a = await fleet.open();
    await a.set("n", 5, { px: 100 });
    await a.compact();
    fleet.now += 200;
    assert.equal(await a.get("n"), null);
    assert.equal(await (await fleet.open()).incr("n"), 1);
    assert.equal(await a.incr("n"), 2);
  });

  test("expired keys are removed without being accessed", async (t) => {
    const [a, b, fleet] = await pair(t);
    await Promise.all(range(1000).map((at) => a.set(`k${at}`, 1, { px: 100 })));
    fleet.now += 200;
    assert.deepEqual([await b.dbsize(), await a.dbsize()], [0, 0]);
  });

  for (const limit of [{ config: { maxmemory: "2mb" } }, { memoryLimit: "6mb" }]) {
    test(`all instances evict the same keys under ${JSON.stringify(limit)}`, async (t) => {
      const config = { ...limit.config, "maxmemory-policy": "allkeys-lru" };
      const [a, b, fleet] = await pair(t, { ...limit, config });
      const value = noise(5000);
      for (let round = 0; round < 100; round++)
        await Promise.all(range(20).map((at) => (at % 2 ? a : b).binary().set(`k${round}:${at}`, value)));
      const keys = (await a.keys("*")).sort();
      assert.ok(keys.length > 100 && keys.length < 1300, `${keys.length} keys`);
      await a.compact();
      const instances = [a, b, await fleet.open()];
      // Any command can make an instance evict more keys, including these reads.
      const list = async (db) => String((await db.keys("*")).sort());
      await until("all instances have the same keys", async () => {
        const lists = await Promise.all(instances.map(list));
        return new Set(lists).size === 1;
      });
      assert.ok((await a.dbsize()) > 100);
    });
  }

  test("an instance with too little memory fails with a hint to raise memoryLimit", async (t) => {
    const fleet = new Fleet(t);
    const [large, small] = [await fleet.open(), await fleet.open({ memoryLimit: "4mb" })];
    for (let at = 0; at < 6; at++) await large.binary().set(`k${at}`, noise(1 << 20));
    await assert.rejects(small.get("k0"), { name: "StorageError", message: /Raise memoryLimit/ });
    await large.compact();
    await assert.rejects(fleet.open({ memoryLimit: "4mb" }), { name: "StorageError", message: /Raise memoryLimit/ });
    await large.flushall();
    await large.compact();
    assert.equal(await small.dbsize(), 0);
  });

  for (const source of ["log", "snapshot"]) {
    test(`an instance that cannot load the ${source} backs off, and recovers when the data fits`, async (t) => {
      const fleet = new Fleet(t);
      const [large, small] = [await fleet.open(), await fleet.open({ memoryLimit: "4mb" })];
      for (let at = 0; at < 6; at++) await large.binary().set(`k${at}`, noise(1 << 20));
      await (source === "snapshot" ? large.compact() : large.durable());
      let requests = 0;
      small.hooks.before = () => void requests++;
      const usesKv = async (command) => {
        const before = requests;
        await assert.rejects(command(), { name: "StorageError", message: /Raise memoryLimit/ });
        return requests > before;
      };
      const [get, set] = [() => small.get("k0"), () => small.set("k", 1)];
      const attempts = [];
      for (const command of [get, get, get, set, () => small.durable()]) attempts.push(await usesKv(command));
      assert.deepEqual(attempts, [true, true, false, false, false]);

      // The delays are 1 to 2 seconds, and then 2 to 4.
      fleet.now += 2_000;
      assert.equal(await usesKv(get), true);
      fleet.now += 1_999;
      assert.equal(await usesKv(get), false);

      await large.flushall();
      await large.compact();
      fleet.now += 2_001;
      assert.equal(await small.dbsize(), 0);
    });
  }

  test("maxStale reads come from memory until they are too old, and see the instance's own writes", async (t) => {
    const [a, b, fleet] = await pair(t, { maxStale: 1000 });
    await a.set("k", 1);
    fleet.now += 400;
    const { reads } = await fleet.count(async () => {
      assert.deepEqual([await a.get("k"), await b.get("k"), await b.mget("k", "x")], ["1", null, [null, null]]);
    });
    assert.equal(reads, 0);
    fleet.now += 601;
    assert.equal(await b.get("k"), "1");
    b.set("k", 2);
    assert.equal(await b.get("k"), "2");
    b.select(1);
    assert.deepEqual([await b.get("k"), await b.get("k")], [null, null]);
    await b.call("MULTI");
    assert.equal(await b.get("k"), "QUEUED");
    await b.close();
    await assert.rejects(b.get("k"), { name: "ClosedError" });
  });

  for (const shards of [1, 4]) {
    test(`maxStale reads do not wait for writes to other keys or blocking commands, with ${shards} shards`, async (t) => {
      const [a] = await pair(t, { maxStale: 1000, shards });
      await a.mset(Object.fromEntries(range(8).map((at) => [`k${at}`, at])));
      await a.rpush("list", 1);
      const popped = a.blpop("jobs", 0);
      await a.durable();
      let resume;
      const paused = new Promise((resolve) => (resume = resolve));
      a.hooks.before = () => paused;
      const written = Promise.all(range(20).map((at) => a.multi().incr(`other${at}`).exec()));
      await new Promise(setImmediate);
      assert.equal(await a.get("k1"), "1");
      assert.deepEqual(await a.mget(range(8).map((at) => `k${at}`)), range(8).map(String));
      assert.deepEqual(await a.client().pipeline().exists("k2").ttl("k3").exec(), [1, -1]);
      await assert.rejects(a.get("list"), { code: "WRONGTYPE" });
      resume();
      await Promise.all([written, popped, a.rpush("jobs", 1)]);
    });
  }
});

describe("large values and compaction", () => {
  for (const size of [64_900, 65_100, 720_000, 1 << 20, 5 << 20]) {
    test(`a value of ${size} bytes passes through the log and a snapshot, despite a conflict`, async (t) => {
      const [a, b, fleet] = await pair(t);
      const value = noise(size);
      once(a, "before", () => b.set("other", 1));
      await a.binary().set("k", value);
      assert.deepEqual(await b.binary().get("k"), value);
      await b.compact();
      assert.deepEqual(await (await fleet.open()).binary().get("k"), value);
      assert.equal(fleet.stored("blob").length, 0);
    });
  }

  test("an instance that slept through a compaction recovers, with its database and without its watch", async (t) => {
    const [a, b] = await pair(t);
    await a.select(2);
    await b.select(2);
    await a.watch("k");
    for (let at = 0; at < 3; at++) await b.incr("k");
    await b.compact();
    assert.equal(await a.multi().set("k", "lost update").exec(), null);
    assert.equal(await a.incr("k"), 4);
  });

  test("a scan can continue on any instance, while random choices differ between them", async (t) => {
    const [a, b, fleet] = await pair(t);
    await a.mset(Object.fromEntries(range(3000).map((at) => [`{tag}${at}`, at])));
    await a.hset("hash", Object.fromEntries(range(3000).map((at) => [`field ${at}`, at])));
    await a.compact();
    const instances = [a, b, await fleet.open()];
    for (const [command, count] of [
      [["SCAN"], 3001],
      [["HSCAN", "hash"], 6000],
    ]) {
      const found = new Set();
      for (let turn = 0, cursor = "0"; turn === 0 || cursor !== "0"; turn++) {
        const page = await instances[turn % 3].call(...command, cursor, "COUNT", 100);
        cursor = page[0];
        for (const item of page[1]) found.add(item);
      }
      assert.equal(found.size, count);
    }
    const draw = async () => (await fleet.open()).call("HRANDFIELD", "hash", -10);
    assert.notDeepEqual(await draw(), await draw());
  });

  test("a snapshot holds only committed data, whatever is written while it is stored", async (t) => {
    const [a, b, fleet] = await pair(t);
    await Promise.all(range(300).map((at) => a.binary().set(`pad${at}`, noise(10_000))));
    await a.compact();
    await a.set("start", 1);
    const isPart = (op) => op.kind === "commit" && op.mutations[0].key.includes("parts");
    const increment = () => Promise.all(range(100).map((at) => a.incr(`n${at}`)));
    once(a, "after", () => (once(a, "before", () => b.incr("n0")), increment()), isPart);
    await a.compact();
    const values = await (await fleet.open()).mget(range(100).map((at) => `n${at}`));
    assert.deepEqual(values, ["2", ...Array(99).fill("1")]);

    await a.set("start", 2);
    once(a, "after", () => b.flushall().then(() => a.set("after", 1)), isPart);
    await a.compact();
    assert.deepEqual(await (await fleet.open()).keys("*"), ["after"]);
  });

  test("a compaction that stops at any KV call loses nothing, and the next one cleans up", async (t) => {
    for (let last = 0, isComplete = false; !isComplete; last++) {
      const [a, b, fleet] = await pair(t);
      await a.set("n", 0);
      await a.compact();
      await b.binary().set("large", noise(800_000));
      await b.close();
      await a.incr("n");
      let calls = 0;
      a.hooks.before = () => calls++ >= last && Promise.reject(Object.assign(new Error(), { name: "BadResource" }));
      isComplete = await a.compact().then(
        () => true,
        () => false,
      );
      const c = await fleet.open();
      assert.deepEqual([await c.incr("n"), await c.strlen("large")], [2, 800_000]);
      await c.compact();
      assert.equal(new Set(fleet.stored("parts").map(({ key }) => key.at(-2))).size, 1);
    }
  });

  test("a snapshot that is replaced while it is being loaded is loaded again", async (t) => {
    const [a, b] = await pair(t);
    await b.incr("n");
    await b.incr("n");
    await b.compact();
    const replace = () => b.incr("n").then(() => b.compact());
    once(a, "before", replace, (op) => op.kind === "getMany");
    assert.equal(await a.get("n"), "3");
  });

  const DAMAGE = {
    "a snapshot part is missing": (kv, fleet) => kv.delete(fleet.stored("parts")[0].key),
    "a snapshot part is changed": (kv, fleet) => {
      const [{ key, value }] = fleet.stored("parts");
      return kv.set(key, value.with(value.length - 10, 0));
    },
    "the snapshot record is invalid": (kv, fleet) => kv.set(fleet.stored("snapshot")[0].key, "text"),
    "an entry is missing": (kv, fleet) => kv.delete(fleet.stored("log").at(-3).key),
    "an entry is invalid": (kv, fleet) => kv.set(fleet.stored("log").at(-2).key, null),
    "an entry has invalid commands": (kv, fleet) => {
      const { key, value } = fleet.stored("log").at(-2);
      return kv.set(key, { ...value, effects: noise(50) });
    },
  };
  for (const [what, damage] of Object.entries(DAMAGE)) {
    test(`opening fails if ${what}`, async (t) => {
      const [a, , fleet] = await pair(t);
      await a.set("k", "value");
      await a.compact();
      for (let at = 0; at < 2; at++) await a.incr("n");
      await damage(fleet.kv, fleet);
      await assert.rejects(fleet.open(), { name: "StorageError", message: /"app" is corrupt/ });
    });
  }

  test("damaged effects never trap the engine", async (t) => {
    const [a, , fleet] = await pair(t);
    await a.multi().set("k", 1).rpush("list", "a", "b").select(1).expire("k", 10).publish("news", "text").exec();
    const { key, value } = fleet.stored("log")[0];
    for (let round = 0; round < 60; round++) {
      const effects = value.effects.slice(0, chance.percent(20) ? chance.below(value.effects.length) : undefined);
      effects[chance.below(effects.length || 1)] = chance.pick([..."0123456789*$-\r\nx"]).charCodeAt(0);
      await fleet.kv.set(key, { ...value, effects });
      const opened = await fleet.open().catch((error) => assert.match(error.message, /corrupt: log entry 1: [A-Z]+ /));
      await opened?.close();
    }
  });

  test("an instance stops at a logged command that it cannot apply", async (t) => {
    for (const [line, reason] of [
      ["FUTURE.SET memory 1", /unknown command 'FUTURE.SET'/],
      ["SET k 2 FUTURE", /syntax error \(in 'set'\)/],
      ["XADD s FUTURE 1-1 f v", /Invalid stream ID.*\(in 'xadd'\)/],
      ["RESTORE r 0 future", /DUMP payload.*\(in 'restore'\)/],
    ]) {
      const [a, b, fleet] = await pair(t);
      await b.get("k");
      await a.set("k", 1);
      const { key, value } = fleet.stored("log")[0];
      await fleet.kv.set(key, { ...value, effects: encodeCommand(line.split(" ")) });
      for (const attempt of [() => b.get("k"), () => b.set("other", 1), () => fleet.open()]) {
        await assert.rejects(attempt, { name: "StorageError", message: reason });
      }
      await assert.rejects(b.get("k"), /log entry 1: .*upgrade Cachelet/);
      assert.equal(await a.exists("other"), 0);
    }
  });

  test("a command that failed halfway is applied like any other", async (t) => {
    const [a, b] = await pair(t);
    await a.call("PFADD", "h");
    // The registers end halfway, so only an element in the second half finds that the value is corrupt.
    await a.call("SETRANGE", "h", 16, new Uint8Array([0x5f, 0xff]));
    for (const element of range(8)) await a.call("PFADD", "h", element, "x", "y", "z").catch(() => {});
    await assert.rejects(a.call("PFCOUNT", "h"), /INVALIDOBJ/);
    assert.equal(await b.call("DIGEST", "h"), await a.call("DIGEST", "h"));
    assert.ok((await b.strlen("h")) > 18);
  });

  test("an instance does not write to a database that was deleted", async (t) => {
    const [a, , fleet] = await pair(t);
    await a.set("k", 1);
    for (const { key } of fleet.kv.entries()) await fleet.kv.delete(key);
    await assert.rejects(a.set("k", 2), { name: "StorageError", message: /was deleted/ });
    assert.deepEqual(fleet.kv.entries(), []);
  });
});

describe("blocking commands and pub/sub", () => {
  for (const watch of [true, false]) {
    test(`each element goes to exactly one waiter, ${watch ? "with" : "without"} kv.watch`, async (t) => {
      const fleet = new Fleet(t, { shards: 2, pollInterval: watch ? 60_000 : 20 });
      const [a, b, c] = [await fleet.open({ watch }), await fleet.open({ watch }), await fleet.open()];
      const popped = Promise.all(range(20).map((at) => (at % 2 ? a : b).blpop("jobs", 0)));
      for (const at of range(20)) await c.rpush("jobs", at);
      const jobs = (await popped).map(([, job]) => Number(job)).sort((one, other) => one - other);
      assert.deepEqual(jobs, range(20));
      assert.equal(await c.llen("jobs"), 0);
    });
  }

  test("waiters keep their order when their pops are rolled back", async (t) => {
    const [a, b] = await pair(t);
    const waiters = range(3).map(() => a.blpop("jobs", 0));
    await until(async () => (await blockedClients(a)) === 3);
    once(a, "before", () => b.lpop("jobs"));
    await b.rpush("jobs", "stolen", "first");
    assert.deepEqual(await waiters[0], ["jobs", "first"]);
    await b.rpush("jobs", "second", "third");
    assert.deepEqual((await Promise.all(waiters)).flat().join(), "jobs,first,jobs,second,jobs,third");
  });

  test("a blocking command times out, and an aborted one pops nothing", async (t) => {
    const [a, b] = await pair(t, { now: Date.now });
    assert.equal(await a.blpop("jobs", 0.02), null);
    const controller = new AbortController();
    const aborted = a.blpop("jobs", 0, { signal: controller.signal });
    await until(async () => (await blockedClients(a)) === 1);
    controller.abort();
    await assert.rejects(aborted, { name: "AbortError" });
    await b.rpush("jobs", "job");
    assert.equal(await a.llen("jobs"), 1);
  });

  test("XREAD with $ returns only what is added after the call", async (t) => {
    const [a, b] = await pair(t);
    await b.call("XADD", "stream", "1-1", "old", 1);
    const read = a.call("XREAD", "BLOCK", 0, "STREAMS", "stream", "$");
    await until(async () => (await blockedClients(a)) === 1);
    await b.call("XADD", "stream", "2-1", "new", 1);
    assert.deepEqual((await read).stream, [["2-1", ["new", "1"]]]);
  });

  for (const shards of [1, 3]) {
    test(`messages arrive once and in order, despite conflicts, with ${shards} shards`, async (t) => {
      const [a, b] = await pair(t, { shards });
      await b.publish("news", "before the subscription");
      const seen = [[], []];
      for (const [at, db] of [a, b].entries()) await db.subscribe("news", ({ message }) => seen[at].push(message));
      await a.ssubscribe("news", ({ message }) => seen[0].push(`sharded ${message}`));
      await a.call("ZADD", "large", ...range(5000).flatMap((at) => [at, `member ${at}`]));
      const publish = (db, message) =>
        db.call(
          "EVAL",
          "redis.call('ZADD', KEYS[1], 1, ARGV[1]) redis.call('PUBLISH', 'news', ARGV[1])",
          1,
          "large",
          message,
        );
      await publish(a, "one");
      once(a, "before", () => publish(b, "two"));
      await publish(a, "three");
      await until(() => seen.every(({ length }) => length >= 3));
      await b.spublish("news", "four");
      await until(() => seen[0].length >= 4);
      assert.deepEqual(seen, [
        ["one", "two", "three", "sharded four"],
        ["one", "two", "three"],
      ]);
    });
  }

  test("keyspace notifications name the original event on every instance", async (t) => {
    const [a, b, fleet] = await pair(t, { config: { "notify-keyspace-events": "KA" }, pollInterval: 20 });
    const events = [];
    await b.subscribe("__keyspace@0__:k", ({ message }) => events.push(message));
    await a.set("k", 1, { px: 100 });
    fleet.now += 200;
    await until(() => events.length === 3);
    assert.deepEqual(events, ["set", "expire", "expired"]);
  });

  test("a subscriber and a waiter continue after sleeping through a compaction", async (t) => {
    const [a, b] = await pair(t, { pollInterval: 20 });
    const seen = [];
    await a.subscribe("news", ({ message }) => seen.push(message));
    const popped = a.blpop("jobs", 0);
    await until(async () => (await blockedClients(a)) === 1);
    const fallBehind = async () => {
      await b.rpush("jobs", "job");
      await b.incr("n");
      await b.compact();
    };
    once(a, "before", fallBehind, isRead);
    assert.deepEqual(await popped, ["jobs", "job"]);
    await until(async () => (await b.publish("news", "again"), seen.length > 0));
  });
});

describe("bad input", () => {
  test("commands that would act on one instance alone are refused", async (t) => {
    const [a] = await pair(t);
    for (const command of [
      "CONFIG SET hz 1",
      "REPLICAOF NO ONE",
      "DEBUG POPULATE 1",
      "SHUTDOWN",
      "MIGRATE 127.0.0.1 1 k 0 1",
    ])
      await assert.rejects(a.call(...command.split(" ")), /not supported in a shared database/);
    assert.deepEqual((await a.call("CONFIG", "GET", "hz")).hz, "10");
  });

  test("commands report that the kv handle was closed", async () => {
    const kv = new FakeKv();
    const db = await openShared("app", { kv, module });
    kv.close();
    for (const command of [db.set("k", 1), db.get("k")])
      await assert.rejects(command, { name: "StorageError", message: /handle is closed/ });
    await db.close();
  });

  test("invalid options are named", async () => {
    const open = (options) => openShared("app", { kv: new FakeKv(), module, ...options });
    await assert.rejects(openShared("app"), /needs the kv option/);
    await assert.rejects(open({ kv: Promise.resolve() }), /await Deno.openKv/);
    await assert.rejects(open({ module: undefined }), /module option/);
    await assert.rejects(open({ maxStale: -1 }), /maxStale/);
    await assert.rejects(open({ now: () => NaN }), /now\(\) must return/);
    await assert.rejects(open({ pollInterval: 0 }), /pollInterval/);
    await assert.rejects(open({ config: { maxmemory: "much" } }), /config "maxmemory"/);
  });
});
