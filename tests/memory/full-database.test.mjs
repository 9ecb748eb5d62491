// Connections, scripts, libraries, transactions and logs in a database that has reached its memory limit.
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { test } from "node:test";
import { ask } from "../simulator/wire.mjs";
import { attempt } from "../support/attempt.mjs";
import { built } from "./support/build.mjs";
import { nameOf, openFull, sendRaw } from "./support/full.mjs";
import { Simulation } from "./support/simulation.mjs";
import { slowClient } from "./support/slow-client.mjs";
import { STORES } from "./support/stores.mjs";
import { MB, range } from "./support/values.mjs";

const { open } = await built("platform/node.js");
const { exportRdb } = await built("redis-files/index.js");
const { memory } = await built("storage/memory.js");

const assertKept = ({ db, size }, share) =>
  assert.ok(db.dbsize() >= share * size, `${db.dbsize()} of ${size} keys are left`);

/** A library with a comment that does not compress. */
function library(index, bytes) {
  const comment = createHash("shake128", { outputLength: 0.75 * bytes }).digest("base64");
  return `#!lua name=library${index}\nredis.register_function('f${index}', function() return ${index} end) --${comment}`;
}

for (const policy of ["noeviction", "allkeys-lru"]) {
  for (const [what, request] of [
    ["connections", () => "PING\r\n"],
    ["blocked clients", (index) => `BLPOP queue:${index} 100\r\n`],
  ]) {
    test(`${policy}: ${what} that do not fit are refused`, async (t) => {
      const full = await openFull(t, { policy });
      const clients = range(6000, (index) => sendRaw(full.db, request(index)));
      assert.ok(clients.slice(0, policy === "noeviction" ? 60 : 2000).every(({ output }) => output[0] !== "-"));
      assert.match(clients.at(-1).output, /^-OOM/);
      assertKept(full, 0.5);
      for (const { session } of clients) session.close();
      assert.equal(sendRaw(full.db, "PING\r\n").output, "+PONG\r\n");
    });
  }

  test(`${policy}: in-process clients that do not fit are refused`, async (t) => {
    const full = await openFull(t, { policy });
    assert.throws(() => range(20_000, () => full.db.client()), /^RangeError: out of memory for another client/);
    assertKept(full, 0.5);
  });

  test(`${policy}: the slow log and the ACL log keep their newest entries`, async (t) => {
    const config = { "slowlog-log-slower-than": 0, "slowlog-max-len": 10_000, "acllog-max-len": 10_000 };
    const full = await openFull(t, { policy });
    full.db.call("CONFIG", "SET", ...Object.entries(config).flat());
    const client = full.connect();
    for (let index = 0; index < 1000; index++) {
      await client.send([["AUTH", nameOf(index).repeat(100), "password"]]);
      await ask(client, "EXISTS", ...range(30, () => nameOf(index).repeat(4)));
    }
    for (const log of ["SLOWLOG GET 1", "ACL LOG 1"])
      assert.ok(JSON.stringify(await ask(client, ...log.split(" "))).includes(nameOf(999)), log);
    assertKept(full, 1);
  });

  test(`${policy}: long settings, users and client names are shown or refused`, async (t) => {
    const prepare = (db) => {
      db.call("ACL", "SETUSER", "default", "resetkeys", ...range(600, (at) => `~${nameOf(at).repeat(30)}`));
      db.call("CONFIG", "SET", "masterauth", "x".repeat(600_000), "slowlog-log-slower-than", 0);
      db.call("CLIENT", "SETNAME", "x".repeat(600_000));
      db.call("SLOWLOG", "RESET");
      db.call("CONFIG", "SET", "slowlog-max-len", 1);
    };
    const commands =
      "ACL LIST,ACL GETUSER default,ACL SETUSER default on,CONFIG GET *,CONFIG SET hz 9,CLIENT INFO,CLIENT GETNAME";
    for (const command of commands.split(",")) {
      const full = await openFull(t, { policy, prepare, memoryLimit: 16 * MB, valueBytes: 15_000 });
      assert.doesNotThrow(() => attempt(full.db, ...command.split(" ")), command);
      assertKept(full, 0.3);
    }
  });

  for (const [store, create] of Object.entries(STORES)) {
    test(`${policy}, ${store}: large function libraries are saved and exported`, async (t) => {
      const prepare = (db) => range(3, (index) => db.call("FUNCTION", "LOAD", library(index, 200_000)));
      const { db, simulation, options, connect } = await openFull(t, { policy, prepare, storage: create(t) });
      await simulation.until(
        "the store is idle",
        () => !/in_progress:1|aof_buffer_length:[1-9]/.test(db.info("persistence")),
      );
      assert.ok((await ask(connect(), "FUNCTION", "DUMP")).length > 600_000);
      assert.ok(Buffer.concat([...exportRdb(db)]).length > 600_000);
      assert.equal(await ask(connect(), "SAVE"), "OK");
      const size = db.dbsize();
      await simulation.close(db);
      const reopened = await simulation.open(options);
      assert.deepEqual([reopened.dbsize(), reopened.call("FCALL", "f2", 0)], [size, 2]);
    });
  }
}

for (const maxmemory of [0, 4 * MB]) {
  for (const [what, command] of Object.entries({
    subscriptions: (index) => ["SUBSCRIBE", nameOf(index)],
    "watched keys": (index) => ["WATCH", `missing:${index}`],
    users: (index) => ["ACL", "SETUSER", nameOf(index), "on", ">password", "~page:*", "+get"],
    scripts: (index) => ["SCRIPT", "LOAD", `return '${nameOf(index).repeat(10)}'`],
    libraries: (index) => ["FUNCTION", "LOAD", library(index, 20_000)],
  })) {
    test(`maxmemory ${maxmemory}: ${what} displace only a share of the keys`, async (t) => {
      const full = await openFull(t, { config: { maxmemory } });
      const client = full.connect();
      let [accepted, refused] = [0, 0];
      while (refused < 100) {
        const [reply] = await client.send([command(accepted)]);
        if (reply.isError) refused++;
        else accepted++;
        full.db.set("last", "1");
      }
      assert.ok(accepted > (what === "libraries" ? 20 : 2000), `${accepted} were accepted`);
      assertKept(full, 0.45);
      assert.equal(full.db.set("large", "x".repeat(200_000)), "OK");
    });
  }
}

test("a message whose copies cannot fit is refused, and its subscribers stay connected", async (t) => {
  const full = await openFull(t);
  const subscribers = range(100, () => sendRaw(full.db, "SUBSCRIBE news\r\n"));
  assert.throws(() => full.db.publish("news", "x".repeat(100_000)), /OOM no memory to copy the message/);
  assert.equal(full.db.publish("news", "short"), 100);
  assert.ok(subscribers.every(({ output }) => output.endsWith("short\r\n")));
  assertKept(full, 0.9);
});

test("a burst that subscribers had no chance to read is refused, instead of disconnecting them", async (t) => {
  for (const size of [300, 10_000, 100_000]) {
    const db = await new Simulation(t).open({ memoryLimit: 8 * MB });
    const subscribers = range(40, () => sendRaw(db, "SUBSCRIBE news\r\n"));
    const script = `local text, sent = string.rep("x", ARGV[1]), 0
      while type(redis.pcall("PUBLISH", "news", text)) == "number" do sent = sent + 1 end
      return sent`;
    const sent = db.call("EVAL", script, 0, size);
    assert.ok(sent * size * subscribers.length > 2 * MB, `only ${sent} messages of ${size} bytes were accepted`);
    for (const { output, isClosed } of subscribers) {
      assert.equal(isClosed, false);
      assert.equal(output.split("message").length - 1, sent);
    }
  }
});

test("a subscriber that does not read is disconnected, instead of blocking all publishers", async (t) => {
  const db = await new Simulation(t).open({ memoryLimit: 8 * MB });
  let isClosed = false;
  const stalled = db.instance.connect({ write: () => false, close: () => (isClosed = true) });
  stalled.receive(Buffer.from("SUBSCRIBE news\r\n"));
  range(200, () => db.publish("news", "x".repeat(100_000)));
  assert.equal(isClosed, true);
});

for (const request of ["SUBSCRIBE news", "PSUBSCRIBE n*", "MONITOR"])
  for (const count of [3, 50])
    test(`${count} slow clients of ${request} are closed only when a write needs their memory`, async (t) => {
      const db = await new Simulation(t).open({ memoryLimit: 16 * MB });
      const reading = sendRaw(db, "SUBSCRIBE news\r\n");
      const slow = range(count, () => slowClient(db, request));
      const closed = () => slow.filter(({ isClosed }) => isClosed).length;
      range(Math.floor((5 * MB) / count / 1000), () => db.publish("news", "x".repeat(1000)));
      assert.equal(attempt(db, "SETRANGE", "huge", 20 * MB, "x"), false);
      assert.equal(closed(), 0);
      range(120, (index) => db.call("SETRANGE", `key:${index}`, 100_000, "x"));
      assert.ok(closed() > 0);
      assert.equal(reading.isClosed, false);
    });

test("clients that have stopped reading their replies are closed for a write, but not one that still reads", async (t) => {
  const simulation = new Simulation(t);
  const db = await simulation.open({ memoryLimit: 16 * MB });
  db.call("SETRANGE", "large", MB, "x");
  const stalled = range(7, () => slowClient(db, "GET large"));
  const reading = slowClient(db, "GET large");
  const fill = () => range(200).findIndex((index) => !attempt(db, "SETRANGE", `key:${index}`, 100_000, "x"));
  const before = fill();
  assert.ok(stalled.every(({ isClosed }) => !isClosed));
  for (let second = 0; second < 2; second++) {
    simulation.now += 1000;
    reading.connection.drained();
    await simulation.step();
  }
  assert.ok(fill() > before + 50);
  assert.ok(stalled.every(({ isClosed }) => isClosed));
  assert.equal(reading.isClosed, false);
});

test("a slow subscriber with CLIENT NO-EVICT is not closed for a write", async (t) => {
  const db = await new Simulation(t).open({ memoryLimit: 16 * MB });
  const slow = slowClient(db, "CLIENT NO-EVICT on\r\nSUBSCRIBE news");
  range(30, () => db.publish("news", "x".repeat(100_000)));
  for (let index = 0; attempt(db, "SETRANGE", `key:${index}`, 100_000, "x");) index++;
  assert.equal(slow.isClosed, false);
});

test("a subscriber that is always a little behind does not retain the messages that it has read", async (t) => {
  const db = await new Simulation(t).open({ memoryLimit: 8 * MB });
  const slow = slowClient(db, "SUBSCRIBE news");
  const block = "x".repeat(256 << 10);
  db.publish("news", block);
  for (let count = 0; count < 100; count++) {
    db.publish("news", block);
    slow.connection.drained();
  }
  assert.equal(slow.isClosed, false);
});

test("a large message needs no memory for copies that nobody gets", async (t) => {
  const { db } = await openFull(t);
  assert.equal(db.publish("news", "x".repeat(2.4 * MB)), 0);
});

test("the events of tiny keys do not multiply the eviction for a write", async (t) => {
  const config = { "maxmemory-policy": "allkeys-lru", "notify-keyspace-events": "Ee" };
  const [db, size] = [await new Simulation(t).open({ memoryLimit: 8 * MB, config }), 210_000];
  range(size, (index) => db.set(`${index}`, "v"));
  sendRaw(db, "PSUBSCRIBE __keyevent@*:evicted\r\n");
  const members = range(30_000, (index) => `member:${index}`);
  assert.equal(db.sadd("set", members), members.length);
  assert.ok(db.dbsize() < size);
  assertKept({ db, size }, 0.8);
});

for (const loadOnDemand of [false, true]) {
  test(`a full 2 MB database reopens${loadOnDemand ? " on demand" : ""} within its limit`, async (t) => {
    const simulation = new Simulation(t);
    for (const size of [8000, 16_000, 24_000, 30_000, 60_000]) {
      const options = { memoryLimit: 2 * MB, storage: memory(new Map()), loadOnDemand };
      const db = await simulation.open(options);
      const value = (index) =>
        createHash("shake128", { outputLength: size / 2 })
          .update(`${index}`)
          .digest("hex");
      for (let index = 0; attempt(db, "HSET", `hash:${index}`, "a", value(index)); index++) await simulation.step();
      for (let index = 0; attempt(db, "SET", `{a}${index}`, "v".repeat(200)); index++) await simulation.step();
      const keys = db.dbsize();
      await simulation.close(db);
      const reopened = await simulation.open(options);
      assert.deepEqual([reopened.keys("none"), reopened.dbsize()], [[], keys]);
    }
  });
}

test("blocked readers of one large entry are served in turns", async (t) => {
  const full = await openFull(t);
  const readers = range(60, () => sendRaw(full.db, "XREAD BLOCK 20 STREAMS jobs $\r\n"));
  full.db.call("XADD", "jobs", "*", "body", "x".repeat(200_000));
  await full.simulation.until("all have a reply", () => readers.every(({ output }) => output.endsWith("\r\n")));
  assert.ok(readers.every(({ output }) => output.length > 200_000));
  assertKept(full, 0.7);
});

test("a subscriber hears of every key when all expire at once", async (t) => {
  const config = { "notify-keyspace-events": "Ex" };
  const { db, simulation } = await openFull(t, { valueBytes: 100, ttl: 1e6, config, storage: STORES.memory(t) });
  const subscriber = sendRaw(db, "SUBSCRIBE __keyevent@0__:expired\r\n");
  simulation.now += 2e6;
  await simulation.until("all have expired", () => db.dbsize() === 0);
  assert.equal(subscriber.isClosed, false);
  assert.ok(db.info("stats").includes(`expired_keys:${subscriber.output.split("session:").length - 1}\r`));
});

test("keys are evicted for the values of a script, but only a few for a runaway one", async (t) => {
  const json = JSON.stringify(range(1000, (id) => ({ id, name: nameOf(id) })));
  const fill = "local list = {} for i = 1, tonumber(ARGV[1]) do list[i] = 'a longer string ' .. i end return #list";
  const open = () => openFull(t, { memoryLimit: 16 * MB });
  assert.equal((await open()).db.call("EVAL", "return #cjson.decode(ARGV[1])", 0, json), 1000);
  const full = await open();
  assert.equal(full.db.call("EVAL", fill, 0, 10_000), 10_000);
  for (let run = 0; run < 10; run++) assert.throws(() => full.db.call("EVAL", fill, 0, 1e9), /memory limit/);
  assertKept(full, 0.7);
});

test("a transaction that cannot fit keeps the floor", async (t) => {
  const full = await openFull(t, { storage: STORES.memory(t) });
  const transaction = full.db.multi();
  for (let index = 0; index < 10_000; index++) transaction.set(`page:${index}`, "x".repeat(1000));
  assert.throws(() => transaction.exec(), /EXECABORT/);
  assertKept(full, 0.5);
});

for (const store of ["files", "async store with small objects"]) {
  test(`${store}: keys that are mostly names make room for large commands, durably`, async (t) => {
    const { db, simulation, options } = await openFull(t, { valueBytes: 1, storage: STORES[store](t) });
    await simulation.until("the store is idle", () => !/in_progress:1/.test(db.info("persistence")));
    assert.equal(db.mget(...range(5000, nameOf)).length, 5000);
    assert.equal(db.set("large", "x".repeat(500_000)), "OK");
    const digest = db.call("DEBUG", "DIGEST");
    await simulation.close(db);
    assert.equal((await simulation.open(options)).call("DEBUG", "DIGEST"), digest);
  });
}

test("field events need no memory for a large value", async (t) => {
  const { db } = await openFull(t, { config: { "notify-keyspace-events": "KEAST" } });
  const subscriber = sendRaw(db, "PSUBSCRIBE *:hset\r\n");
  assert.equal(db.call("HSET", "page", "body", "x".repeat(1.2e6)), 1);
  assert.match(subscriber.output, /body/);
});

const READ = "redis.call('GET', KEYS[1])";
for (const [what, run] of Object.entries({
  "a script": (db) => db.call("EVAL_RO", `return #${READ}`, 1, "large"),
  "a script that returns it": (db) => db.call("EVAL_RO", `return ${READ}`, 1, "large"),
  "a script that keeps copies": (db) =>
    db.call("EVAL_RO", `local t = {} for i = 1, 20 do t[i] = redis.call('GETRANGE', KEYS[1], i, -1) end`, 1, "large"),
  "a transaction": (db) => db.multi().get("large").get("large").get("large").ping().exec(),
})) {
  test(`${what} reads a large key without emptying the cache`, async (t) => {
    for (const bytes of [3, 6, 7.5, 8.5, 10, 12].map((size) => size * MB)) {
      const db = await new Simulation(t).open({
        memoryLimit: 32 * MB,
        config: { maxmemory: 16 * MB, "maxmemory-policy": "allkeys-lru" },
      });
      db.set("large", "x".repeat(bytes));
      for (let index = 0; index < (15e6 - bytes) / 1e4; index++) db.set(nameOf(index), "x".repeat(1e4));
      const size = db.dbsize();
      try {
        run(db);
      } catch (error) {
        assert.match(error.message, /OOM|memory limit/);
      }
      assert.equal(db.strlen("large"), bytes);
      assertKept({ db, size }, 0.6);
      db.close();
    }
  });
}

test("eviction for a large write takes old keys, however few share their segment", async (t) => {
  const { db, simulation } = await openFull(t, {
    memoryLimit: 32 * MB,
    config: { maxmemory: 8 * MB },
    valueBytes: 4000,
  });
  simulation.now += 60_000;
  const recent = range(60, (index) => `recent:${index}`);
  for (const key of recent) db.set(key, "1");
  db.call("SETRANGE", "large", 5 * MB, "x");
  await simulation.step();
  assert.ok(db.dbsize() < 1000);
  assert.equal(db.exists("large", ...recent), 61);
});

test("a SORT that repeats its elements beyond the limit evicts nothing", async (t) => {
  const prepare = (db) => range(11_000, (index) => db.rpush("list", String(index).padEnd(200)));
  const full = await openFull(t, { prepare, policy: "volatile-lru", ttl: 1e6 });
  assert.throws(() => full.db.call("SORT_RO", "list", "ALPHA", "GET", "#", "GET", "#"), /OOM/);
  assertKept(full, 1);
});

test("idle connections do not keep the buffers of their last commands", async (t) => {
  const full = await openFull(t, { config: { maxmemory: 4 * MB } });
  const page = "x".repeat(30_000);
  for (let index = 0; index < 400; index++) {
    const client = sendRaw(full.db, `*2\r\n$4\r\nECHO\r\n$${page.length}\r\n${page}`);
    client.session.receive(Buffer.from(`\r\nEXISTS ${"key ".repeat(1000)}\r\n`));
    assert.ok(client.output.endsWith("x\r\n:0\r\n"));
  }
  full.db.set("last", "1");
  assertKept(full, 0.8);
});

for (const [what, steps] of Object.entries({ short: 1, suspended: 5e6 })) {
  test(`keys are evicted for the whole reply of a ${what} script`, async (t) => {
    const full = await openFull(t, { memoryLimit: 16 * MB });
    const script = `for i = 1, ${steps} do end local t = {} for i = 1, 400 do t[i] = ARGV[1] end return t`;
    assert.equal((await ask(full.connect(), "EVAL", script, 0, "x".repeat(5000))).length, 400);
    assertKept(full, 0.7);
  });
}

test("a request of many strings needs memory only for their bytes", async (t) => {
  const { db } = await openFull(t, { storage: STORES.memory(t) });
  const items = [
    ...range(2400, (index) => `${["", "é", "€", "😀"][index % 4]}${index}`.padEnd(280)),
    "x".repeat(50_000),
  ];
  assert.equal(db.rpush("list", ...items), items.length);
  assert.deepEqual(db.lrange("list", 0, -1), items);
});

test("writes that outrun an asynchronous store are refused before their log evicts the cache", async (t) => {
  const storage = STORES["async store with small objects"](t);
  const full = await openFull(t, { storage, memoryLimit: 16 * MB, config: { maxmemory: 6 * MB } });
  const { db, simulation } = full;
  const value = "x".repeat(20_000);
  assert.throws(() => range(2000, () => db.set("draft", value)), { code: "OOM" });
  assertKept(full, 0.9);
  await simulation.finish("the log", db.durable());
  assert.equal(db.set("draft", value), "OK");
});

for (const kind of ["synchronous", "async"]) {
  test(`the ${kind} client stores a transaction's evictions with it, not one by one`, async (t) => {
    const config = { maxmemory: 2 * MB, "maxmemory-policy": "allkeys-lru", appendfsync: "always", save: "" };
    const storage = memory();
    // On a running clock, periodic housekeeping would add writes of its own.
    const db = await open({ storage, config, seed: 1, now: () => 1e12 });
    const value = "v".repeat(600);
    for (let at = 0; at < 4000; at++) db.set(`old:${at}`, value);
    const write = t.mock.method(db.instance.persistence.store, "write");
    const transaction = (kind === "async" ? db.asyncClient() : db).multi();
    for (let at = 0; at < 200; at++) transaction.set(`new:${at}`, value);
    await transaction.exec();
    const writes = write.mock.callCount();
    assert.ok(writes >= 1 && writes <= 3, `${writes} writes`);
    const keys = db.keys("*").sort();
    await db.close();
    const reopened = await open({ storage });
    t.after(() => reopened.close());
    assert.deepEqual(reopened.keys("*").sort(), keys);
  });
}

for (const ticks of [0, 1, 3])
  test(`a snapshot's copies of expired keys do not block large writes, after ${ticks} ticks`, async (t) => {
    const { db, simulation } = await openFull(t, {
      policy: "noeviction",
      ttl: 600_000,
      storage: memory(),
      config: { appendfsync: "always", save: "", "auto-aof-rewrite-percentage": 0 },
      prepare: ({ instance }) => instance.door.rarely((engine) => engine.defer_expiry(true)),
    });
    await simulation.until("the store is idle", () => !/in_progress:1/.test(db.info("persistence")));
    db.call("BGREWRITEAOF");
    simulation.now += 660_000;
    for (let tick = 0; tick < ticks; tick++) await simulation.step();
    for (const index of range(3)) db.set(`new:${index}`, "x".repeat(0.75 * MB));
    assert.equal(db.dbsize(), 3);
  });
