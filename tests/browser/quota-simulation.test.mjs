// Seeded simulations of a database in a store with a quota. After any write to the store, a crash must leave each key in
// a state that it has had since its last acknowledged change. CACHELET_SEED is the first seed, and
// CACHELET_SEEDS their number.
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { test } from "node:test";
import { open } from "cachelet";
import { connect } from "cachelet/remote";
import { listen } from "cachelet/server";
import { Random } from "../simulator/random.mjs";
import { until } from "../support/wait.mjs";
import { quotaStore, sizeOf } from "../support/quota-store.mjs";

const KINDS = ["chromium", "firefox", "opfs"];
const KEYS = Array.from({ length: 10 }, (_, index) => `key:${index}`);
const QUOTA = 3 << 20;
const LARGE = 500_000;
const NOISE = randomBytes(2 * QUOTA);

let skipped = 0;
const { now } = Date;
Date.now = () => now() + skipped;

const stateOf = (db, key) => db.call("DEBUG", "DIGEST-VALUE", key)[0];
const MISSING = "0".repeat(40);

const openIn = (disk, kind, config) =>
  open({
    storage: quotaStore(disk, kind),
    config: { appendfsync: "always", "enable-debug-command": "yes", ...config },
  });

/** Opens a copy of the store, as after a crash. */
async function afterCrash(objects, kind, inspect) {
  const db = await openIn({ objects: new Map(objects), quota: Infinity }, kind, { save: "" });
  try {
    return inspect(db);
  } finally {
    await db.close();
  }
}

const resumes = (client) =>
  until("writes resume", () => {
    skipped += 20_000;
    return client.set("resumed", "1").catch(() => false);
  });

function nextCommand(random, step) {
  const key = random.pick(KEYS);
  const value = () => NOISE.subarray(step, step + random.pick([10, 3000, 90_000, LARGE, LARGE, 900_000]));
  const commands = {
    set: () => ["SET", key, value()],
    append: () => ["APPEND", key, value()],
    hash: () => ["HSET", key, `field:${step % 3}`, value()],
    list: () => ["RPUSH", key, `${step}`],
    rename: () => ["RENAME", key, random.pick(KEYS)],
    del: () => [random.pick(["DEL", "UNLINK"]), key],
    flush: () => ["FLUSHALL"],
    save: () => [random.pick(["BGSAVE", "BGREWRITEAOF"])],
  };
  return commands[random.weighted({ set: 30, append: 6, hash: 8, list: 8, rename: 4, del: 14, flush: 1, save: 3 })]();
}

const scratch = await open({ config: { "enable-debug-command": "yes" } });
test.after(() => scratch.close());

/** The states that a command would give its keys. */
function predict(db, command) {
  const keys = KEYS.filter((key) => command.includes(key));
  scratch.flushall();
  for (const key of keys) if (db.exists(key)) scratch.restore(key, 0, db.dump(key));
  try {
    scratch.call(...command);
  } catch {
    return [];
  }
  return keys.map((key) => [key, stateOf(scratch, key)]);
}

async function simulate(seed, counts) {
  const random = new Random(seed);
  const kind = KINDS[seed % KINDS.length];
  const evicts = random.below(4) === 0;
  const isAlways = random.below(3) > 0;
  const config = {
    appendfsync: isAlways ? "always" : "everysec",
    "maxmemory-policy": evicts ? "allkeys-lru" : "noeviction",
    "stop-writes-on-bgsave-error": random.below(4) > 0 ? "yes" : "no",
  };
  let disk = { objects: new Map(), quota: QUOTA };
  let db = await openIn(disk, kind, config);
  // For each key, its states in memory and the position of the last one that was acknowledged.
  const history = new Map(KEYS.map((key) => [key, [MISSING]]));
  const acknowledged = new Map(KEYS.map((key) => [key, 0]));
  const crashes = [];
  const sampling = new Random(-seed);
  const onChange = () => sampling.below(4) === 0 && crashes.push([new Map(disk.objects), new Map(acknowledged)]);
  const check = (recovered, floors) => {
    for (const key of KEYS) {
      const possible = history.get(key).slice(floors.get(key));
      assert.ok([...possible, evicts && MISSING].includes(stateOf(recovered, key)), `${key} has an impossible state`);
    }
  };
  const run = async (command) => {
    // A synchronous store can make the database evict a key before the call that wrote it returns.
    if (evicts) for (const [key, state] of predict(db, command)) history.get(key).push(state);
    const running = db.asyncClient().call(...command);
    const positions = KEYS.map((key) => [key, history.get(key).push(stateOf(db, key)) - 1]);
    try {
      await running;
      if (!isAlways && random.below(2) === 0) return;
      if (!isAlways) await db.durable();
    } catch (error) {
      assert.match(error.message, /quota exceeded|WRONGTYPE|no such key|in progress|is active/);
      if (error.name === "StorageError") counts.rejected++;
      return;
    }
    const isComplete = !isAlways || command[0] === "FLUSHALL";
    for (const [key, position] of positions) if (isComplete || command.includes(key)) acknowledged.set(key, position);
    if (command[0] === "DEL" && db.call("INFO", "persistence").includes("aof_last_write_status:err")) counts.deleted++;
  };

  disk.onChange = onChange;
  for (let step = 0; step < 80; step++) {
    const event = random.weighted({ commands: 40, wait: 4, quota: 2, restart: 2 });
    if (event === "wait") skipped += random.pick([1000, 20_000]);
    else if (event === "quota") disk.quota = random.pick([QUOTA, QUOTA, sizeOf(disk.objects), 4 * QUOTA]);
    else if (event === "commands") {
      const commands = Array.from({ length: random.pick([1, 1, 3]) }, () => nextCommand(random, step));
      // RENAME of a key to itself changes nothing, so its reply says nothing about the store.
      await Promise.all(commands.filter(([name, from, to]) => name !== "RENAME" || from !== to).map(run));
    }
    for (const [objects, floors] of crashes.splice(0)) await afterCrash(objects, kind, (copy) => check(copy, floors));
    if (event === "restart") {
      const old = disk;
      disk = { objects: new Map(old.objects), quota: old.quota, onChange };
      Object.assign(old, { quota: Infinity, onChange: undefined });
      await db.close();
      db = await openIn(disk, kind, config);
      check(db, acknowledged);
      for (const key of KEYS) acknowledged.set(key, history.get(key).push(stateOf(db, key)) - 1);
    }
  }
  Object.assign(disk, { quota: Math.max(QUOTA, sizeOf(disk.objects) + 10_000), onChange: undefined });
  await db.asyncClient().del(...KEYS);
  await resumes(db.asyncClient());
  await db.durable();
  assert.deepEqual(await afterCrash(disk.objects, kind, (copy) => copy.keys("*")), evicts ? db.keys("*") : ["resumed"]);
  await db.close();
}

test("no crash loses an acknowledged write or deletion", async () => {
  const [first, count] = [Number(process.env.CACHELET_SEED ?? 1), Number(process.env.CACHELET_SEEDS ?? 6)];
  const counts = { rejected: 0, deleted: 0 };
  for (let seed = first; seed < first + count; seed++)
    await simulate(seed, counts).catch((cause) => Promise.reject(new Error(`seed ${seed}`, { cause })));
  assert.ok(counts.rejected > 0 && counts.deleted > 0, JSON.stringify(counts));
});

/** Runs a test with each kind of store. */
function each(name, config, body) {
  for (const kind of KINDS) {
    test(`${name} (${kind})`, async () => {
      const disk = { objects: new Map(), quota: QUOTA };
      const db = await openIn(disk, kind, config);
      const stored = () => afterCrash(disk.objects, kind, (copy) => copy.keys("*").toSorted());
      await body({ db, client: db.asyncClient(), disk, stored });
      disk.quota = Infinity;
      await db.wipe();
      await db.close();
    });
  }
}

const large = (index) => NOISE.subarray(index, index + LARGE);

/** Returns the keys that were acknowledged before a write failed. */
async function fill(client, ...options) {
  for (const [index, key] of KEYS.entries()) {
    const error = await client.call("SET", key, large(index), ...options).then(
      () => undefined,
      (reason) => reason,
    );
    if (!error) continue;
    assert.match(`${error.name} ${error.message}`, /^StorageError .*quota exceeded/);
    return KEYS.slice(0, index);
  }
  assert.fail("every write was stored");
}

each("a full store takes only deletions, and resumes after expiration", {}, async ({ db, client, stored }) => {
  const [first, second, ...rest] = await fill(client, "EX", 60);
  await assert.rejects(client.set("small", "1"), /MISCONF store: quota exceeded. Delete keys to free space/);
  await assert.rejects(client.multi().del(first).incr("n").exec(), /EXECABORT|MISCONF/);
  await assert.rejects(db.durable(), /quota exceeded/);
  assert.equal(await client.del(first), 1);
  assert.deepEqual(await client.multi().del(second).exec(), [1]);
  assert.deepEqual(await stored(), rest);
  await assert.rejects(db.durable(), /quota exceeded/);
  await resumes(client);
  assert.deepEqual(await stored(), ["resumed"]);
});

each("a deletion that was not stored is rejected, and can be repeated", {}, async ({ client, disk, stored }) => {
  await client.mset("token", "secret", "other", "1");
  disk.quota = 0;
  const deletion = () => assert.rejects(client.del("token"), /quota exceeded/);
  await Promise.all([deletion(), deletion()]);
  await deletion();
  disk.quota = QUOTA;
  assert.equal(await client.del("token"), 0);
  assert.deepEqual(await stored(), ["other"]);
});

each("an expired field is not logged on top of a dropped write", {}, async ({ db, client, stored }) => {
  await client.mset("key", "string", "other", "1");
  const hash = client.multi().del("key").hset("key", "short", "1", "long", NOISE);
  await assert.rejects(hash.call("HEXPIRE", "key", 1, "FIELDS", 1, "short").exec(), /quota exceeded/);
  skipped += 2000;
  assert.equal(db.hget("key", "short"), null);
  await until(() => client.del("other").then(String, () => false));
  assert.deepEqual(await stored(), ["key"]);
});

each("writes resume when a fifth of the quota is still in use", {}, async ({ client, disk }) => {
  disk.quota = 20 << 20;
  for (let index = 0; index < 7; index++) await client.set(`kept:${index}`, large(index));
  const write = async () => {
    for (let index = 0; index < 100; index++) await client.call("SET", `key:${index}`, large(index), "EX", 60);
  };
  await assert.rejects(write(), /quota exceeded/);
  await resumes(client);
  assert.equal(await client.dbsize(), 8);
});

each("overwriting a key never fills the store", {}, async ({ client }) => {
  for (let round = 0; round < 30; round++) assert.equal(await client.set("key", large(round)), "OK");
});

each("a cache shrinks to fit", { "maxmemory-policy": "allkeys-lru" }, async ({ db, client, stored }) => {
  for (let index = 0; index < 30; index++) {
    assert.equal(await client.set(`key:${index}`, large(index)), "OK");
    assert.ok(db.dbsize() >= Math.min(index + 1, 2));
  }
  assert.equal(await client.set("huge", NOISE), "OK");
  assert.equal(db.exists("huge"), 0);
  assert.deepEqual(await stored(), db.keys("*").toSorted());
});

each("a volatile policy never removes a persistent key", { "maxmemory-policy": "volatile-lru" }, async (context) => {
  const { client, disk } = context;
  await client.set("kept", "1");
  disk.onChange = () => assert.ok(disk.objects.has("manifest"));
  for (let index = 0; index < 30; index++) await client.call("SET", `key:${index}`, large(index), "EX", 600);
  assert.ok((await context.stored()).includes("kept"));
  disk.onChange = undefined;
});

each("a connection never gets the reply to a dropped write", {}, async ({ db, stored }) => {
  const server = await listen(db, { port: 0 });
  const remote = await connect(`redis://127.0.0.1:${server.port}`);
  await remote.set("token", "secret");
  await assert.rejects(remote.set("huge", NOISE), { name: "InterruptedError" });
  assert.equal(await remote.del("token"), 1);
  assert.deepEqual(await stored(), []);
  await remote.close();
  await server.close();
});
