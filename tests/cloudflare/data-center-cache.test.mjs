// dataCenterCache() on a mock object, a fake Cache API and a manual clock. object-data-center.test.mjs uses workerd.
import assert from "node:assert/strict";
import { test } from "node:test";
import { runInThisContext } from "node:vm";
import FakeTimers from "@sinonjs/fake-timers";
import { withLock } from "cachelet/cache";
import { decodeEntry, encodeEntry } from "../../dist/cloudflare/read-cache/shared-format.js";
import { drain, FakeCaches } from "../support/fake-caches.mjs";
import { NEW_ISOLATE_SOURCE } from "../support/isolates.mjs";
import { until } from "../support/wait.mjs";
import { mockObject, platformError } from "./mock-object.mjs";
import { randomOf } from "./slot-migration/world.mjs";

const newIsolate = runInThisContext(NEW_ISOLATE_SOURCE);
const MAX_STALE = 60_000;
const REFRESH_AGE = 54_000;

/** `isolate().client()` creates a client, as each request does. `get()` also waits for the background work. */
async function setUp(t, { timeout = 0 } = {}) {
  const clock = FakeTimers.install({ toFake: ["Date"], now: Date.now() });
  t.after(() => clock.uninstall());
  const object = await mockObject(t);
  object.db.set("key", "old");
  const caches = new FakeCaches();
  const background = [];
  const ctx = { waitUntil: (work) => background.push(work) };
  const settled = (work) => Promise.resolve(work).finally(() => drain(background));
  function isolate(storage = caches) {
    const api = newIsolate(storage);
    const plain = (options) => api.cacheletClient(object.namespace, "name", options);
    const client = (limits) =>
      plain({ readCache: { maxStale: MAX_STALE, shared: api.dataCenterCache(ctx, { timeout }), ...limits } });
    return { ...api, plain, client, get: (key = "key") => settled(client().get(key)) };
  }
  /** Resolves once a lookup has run. Its result is withheld until the returned function is called. */
  const holdLookup = () =>
    new Promise((onHeld) => {
      caches.intercept = (run) => {
        caches.intercept = (next) => next();
        const response = run();
        return new Promise((resolve) => onHeld(() => resolve(response)));
      };
    });
  return { object, db: object.db, calls: object.calls, clock, caches, settled, isolate, holdLookup };
}

test("maxStale bounds the age across both levels, from when the call was sent", async (t) => {
  const { object, db, clock, isolate } = await setUp(t);
  object.once((execute) => (clock.tick(1_000), execute()));
  await isolate().get();
  db.set("key", "new");
  clock.tick(40_000);
  const second = isolate();
  assert.equal(await second.get(), "old");
  clock.tick(19_000);
  assert.equal(await second.get(), "new");
});

test("a key expires on time in both levels, PTTL counts down, and nothing is refreshed", async (t) => {
  const { db, calls, clock, settled, isolate } = await setUp(t);
  db.pexpire("key", 58_000);
  const read = (client) => settled(Promise.all([client.get("key"), client.pttl("key")]));
  await read(isolate().client());
  clock.tick(57_000);
  const second = isolate();
  assert.deepEqual([await read(second.client()), calls.length], [["old", 1_000], 1]);
  clock.tick(1_001);
  assert.deepEqual(await read(second.client()), [null, -2]);
});

test("an isolate sees its write, even if the entry's clock is ahead, and uses later entries again", async (t) => {
  const { db, clock, isolate } = await setUp(t);
  const [writer, start] = [isolate(), Date.now()];
  clock.tick(4_000);
  await isolate().get();
  clock.setSystemTime(start);
  // No client of this isolate has used a read cache yet.
  await writer.plain().set("key", "new");
  clock.tick(10_000);
  assert.equal(await writer.get(), "new");
  clock.tick(MAX_STALE);
  await isolate().get();
  db.set("key", "newer");
  assert.equal(await writer.get(), "new");
});

test("an isolate sees a write from before it imported dataCenterCache()", async (t) => {
  const { object, caches, clock, isolate } = await setUp(t);
  await isolate().get();
  await object.client().set("key", "new");
  clock.tick(10_000);
  globalThis.caches = caches;
  const { dataCenterCache } = await import("../../dist/cloudflare/durable-object-client.js");
  const readCache = { maxStale: MAX_STALE, shared: dataCenterCache({ waitUntil() {} }, { timeout: 0 }) };
  assert.equal(await object.client({ readCache }).get("key"), "new");
});

test("an entry from the future is not served", async (t) => {
  const { db, clock, isolate } = await setUp(t);
  await isolate().get();
  db.set("key", "new");
  clock.setSystemTime(Date.now() - 1);
  assert.equal(await isolate().get(), "new");
});

test("a write affects only its keys, a script affects all, and forgotten writes still count", async (t) => {
  const { db, clock, isolate } = await setUp(t);
  const many = Array.from({ length: 3_000 }, (_, at) => `other:${at}`);
  for (const [command, expected] of [
    [["INCR", "other"], "old"],
    [["DEL", ...many], "old"],
    [["EVAL", "return 1", 0], "new"],
    [["DEL", "key", ...many], null],
    [["DEL", "key", ...many.map((_, at) => `${at}:other`)], null],
  ]) {
    clock.tick(MAX_STALE);
    db.set("key", "old");
    await isolate().get();
    db.set("key", "new");
    const writer = isolate();
    await writer.plain().call(...command);
    clock.tick(10_000);
    assert.equal(await writer.get(), expected, command[0]);
  }
});

test("a lookup that was outstanding during a write is not used", async (t) => {
  const { isolate, holdLookup } = await setUp(t);
  await isolate().get();
  const writer = isolate();
  const read = writer.get();
  const release = await holdLookup();
  await writer.plain().set("key", "new");
  release();
  assert.deepEqual([await read, await writer.get()], ["new", "new"]);
});

for (const [name, act] of Object.entries({
  SET: (client) => client.set("key", "new"),
  SELECT: (client) => client.select(1),
}))
  test(`${name} does not overtake its client's lookup`, async (t) => {
    const { isolate, holdLookup } = await setUp(t);
    const client = isolate().client();
    const read = client.get("key");
    const release = await holdLookup();
    await act(client);
    release();
    assert.equal(await read, "old");
  });

test("a reader that waits for another's lookup applies its own token and maxStale", async (t) => {
  const { clock, settled, isolate, holdLookup } = await setUp(t);
  await isolate().get();
  const [writer, reader] = [isolate(), isolate()];
  const writing = writer.withSyncToken(writer.client());
  await writing.set("key", "new");
  clock.tick(10_000);
  const strict = [reader.withSyncToken(reader.client(), writing.syncToken()), reader.client({ maxStale: 1_000 })];
  const reads = [reader.client(), ...strict].map((client) => client.get("key"));
  (await holdLookup())();
  assert.deepEqual(await settled(Promise.all(reads)), ["old", "new", "new"]);
});

test("a client with no token or an old one hits, and one with an unreadable token does not", async (t) => {
  const { db, clock, settled, isolate } = await setUp(t);
  const synced = (token, { withSyncToken, client } = isolate()) => withSyncToken(client(), token);
  const writing = synced();
  await writing.set("key", "own");
  clock.tick(5_001);
  await isolate().get();
  db.set("key", "new");
  for (const token of [undefined, writing.syncToken()]) assert.equal(await settled(synced(token).get("key")), "own");
  assert.equal(await settled(synced("garbage").get("key")), "new");
});

test("concurrent readers of a key share one lookup and one call", async (t) => {
  const { calls, caches, settled, isolate } = await setUp(t);
  for (const { client } of [isolate(), isolate()])
    await settled(Promise.all(Array.from({ length: 100 }, () => client().get("key"))));
  assert.deepEqual([caches.operations, calls.length], [["match", "put", "match"], 1]);
});

test("200 concurrent misses take one call", async (t) => {
  const { calls, settled, isolate } = await setUp(t);
  const client = isolate().client();
  await settled(Promise.all(Array.from({ length: 200 }, (_, at) => client.get(`key:${at}`))));
  assert.equal(calls.length, 1);
});

test("one isolate refreshes a hot entry in the background, and the others take it over", async (t) => {
  const { object, db, calls, clock, caches, settled, isolate } = await setUp(t);
  const [first, second, third] = [isolate(), isolate(), isolate()];
  for (const one of [first, second, third]) await one.get();
  db.set("key", "new");
  clock.tick(REFRESH_AGE - 1);
  assert.deepEqual([await first.get(), calls.length], ["old", 1]);
  clock.tick(1);
  const release = object.hold();
  assert.equal(await first.client().get("key"), "old");
  await until(() => calls.length === 2);
  caches.operations.length = 0;
  assert.equal(await second.client().get("key"), "old");
  await until("the second isolate has seen the claim", () => caches.operations.length >= 2);
  await settled(release());
  assert.deepEqual([await first.get(), await third.get(), await third.get()], ["new", "old", "new"]);
  clock.tick(MAX_STALE - REFRESH_AGE);
  assert.deepEqual([await second.get(), await isolate().get(), calls.length], ["new", "new", 2]);
});

test("after a slow call, a refresh starts earlier", async (t) => {
  const { object, calls, clock, isolate } = await setUp(t);
  object.once((execute) => (clock.tick(1_000), execute()));
  await isolate().get();
  clock.tick(REFRESH_AGE - 3_001);
  assert.deepEqual([await isolate().get(), calls.length], ["old", 1]);
  clock.tick(1);
  assert.deepEqual([await isolate().get(), calls.length], ["old", 2]);
});

test("a refresh does not undo a write", async (t) => {
  const { object, calls, clock, settled, isolate } = await setUp(t);
  const { client, get } = isolate();
  await get();
  clock.tick(REFRESH_AGE);
  const release = object.hold();
  await client().get("key");
  await until(() => calls.length === 2);
  await client().set("key", "new");
  await settled(release());
  assert.equal(await get(), "new");
});

for (const command of [["SELECT", 1], ["MULTI"]])
  test(`a client does not refresh after ${command[0]}`, async (t) => {
    const { clock, settled, isolate } = await setUp(t);
    const reader = isolate();
    await reader.get();
    clock.tick(REFRESH_AGE);
    const client = reader.client();
    await settled(Promise.all([client.get("key"), client.call(...command)]));
    assert.equal(await reader.get(), "old");
  });

test("a failed refresh is not repeated, and does not extend the entry's life", async (t) => {
  const { object, calls, clock, isolate } = await setUp(t);
  const { get } = isolate();
  await get();
  object.intercept = () => Promise.reject(platformError({ overloaded: true }));
  clock.tick(REFRESH_AGE);
  assert.deepEqual([await get(), await get(), calls.length], ["old", "old", 2]);
  clock.tick(MAX_STALE - REFRESH_AGE);
  await assert.rejects(get(), /from the platform/);
});

test("wrap() shares neither a miss nor a stale value", async (t) => {
  const { calls, clock, settled, isolate } = await setUp(t);
  const loads = [];
  const options = { ttl: "10s", stale: "1h", tags: ["users"], waitUntil: (load) => loads.push(load) };
  const wrap = (value, { createCache, client } = isolate()) =>
    settled(createCache(client(), options).wrap("user", () => value)).finally(() => drain(loads));
  assert.deepEqual([await wrap(1), await wrap(2)], [1, 1]);
  calls.length = 0;
  assert.deepEqual([await wrap(3), calls.length], [1, 0]);
  clock.tick(11_000);
  assert.deepEqual([await wrap(4), await wrap(5)], [1, 4]);
});

test("errors, replies beyond maxBytes and reads after AUTH are not shared", async (t) => {
  const { db, caches, settled, isolate } = await setUp(t);
  db.set("large", "x".repeat(20_000));
  db.call("ACL", "SETUSER", "user", "on", ">secret", "~*", "+@all");
  const client = isolate().client({ maxBytes: "10kb" });
  await assert.rejects(client.llen("key"), { code: "WRONGTYPE" });
  await client.get("large");
  await client.call("AUTH", "user", "secret");
  await settled(client.get("key"));
  assert.equal(caches.bodies.size, 0);
});

for (const [name, intercept, warnings] of [
  ["does nothing", () => undefined, 0],
  ["fails", () => Promise.reject(new Error(`reference ${crypto.randomUUID()}`)), 1],
  ["returns other content", () => new Response("<html>\n"), 1],
  ["hangs", (_, method) => method === "match" && new Promise(() => {}), 1],
  ["is missing", undefined, 1],
])
  test(`reads and refreshes work if the Cache API ${name}`, async (t) => {
    const { db, calls, clock, caches, isolate } = await setUp(t, { timeout: name === "hangs" ? 5 : 0 });
    const warn = t.mock.method(console, "warn", () => {});
    caches.intercept = (run, method) => intercept(run, method);
    const { get } = isolate(intercept ? caches : null);
    assert.deepEqual([await get(), await get(), calls.length], ["old", "old", 1]);
    db.set("key", "new");
    clock.tick(REFRESH_AGE);
    assert.deepEqual([await get(), await get(), warn.mock.callCount()], ["old", "new", warnings]);
  });

test("the format restores every type of reply, and rejects every truncation", () => {
  const map = Object.fromEntries([
    ["__proto__", "a"],
    ["bytes", Uint8Array.of(10, 255)],
    ["\udc80", "\ufeffé\n"],
  ]);
  const replies = [null, true, -0, 1.5, -Infinity, NaN, 2n ** 63n, [[], map], new Uint8Array(), Uint8Array.of(0)];
  const entry = { sent: { time: 5, order: 0 }, expiresAt: Infinity, callDuration: 20, replies };
  const body = encodeEntry(entry);
  assert.deepEqual(decodeEntry(body), entry);
  for (let end = 0; end < body.length; end++) assert.throws(() => decodeEntry(body.slice(0, end)));
});

test("invalid options are refused", async (t) => {
  const { client, dataCenterCache } = (await setUp(t)).isolate();
  for (const shared of [true, null, {}, dataCenterCache])
    assert.throws(() => client({ shared }), /readCache.shared must be dataCenterCache\(ctx\)/);
  assert.throws(() => client({ shared: dataCenterCache() }), /requires the request's ctx/);
  assert.throws(() => dataCenterCache(undefined, { timeout: "soon" }), /timeout/);
});

test("the guarantees hold while updates of the Cache API are lost, late and repeated", async (t) => {
  const { clock, caches, settled, isolate } = await setUp(t);
  const random = randomOf(Number(process.env.CACHELET_SEED ?? 1));
  const pick = (choices) => choices[Math.floor(random() * choices.length)];
  const updates = [];
  caches.intercept = (run, method) => (method === "match" ? run() : updates.push(run));
  const isolates = [isolate(), isolate(), isolate()];
  const users = [{}, {}, {}];
  const writeTimes = [];
  let staleFirstReads = 0;
  for (let step = 0; step < 800; step++) {
    clock.tick(pick([0, 500, 4_000]));
    pick(updates.slice(-4))?.();
    const at = pick([0, 1, 2]);
    const isNew = random() < 0.15;
    if (isNew) isolates[at] = isolate();
    const [host, user] = [isolates[at], pick(users)];
    const client = host.withSyncToken(host.client(), user.token);
    if (random() < 0.04) {
      writeTimes.push(Date.now());
      host.wrote = user.wrote = await client.incr("version");
      user.token = client.syncToken();
      continue;
    }
    const version = Number(await settled(client.get("version")));
    const due = writeTimes.filter((time) => time + MAX_STALE <= Date.now()).length;
    assert.ok(version >= Math.max(due, host.wrote ?? 0, user.wrote ?? 0), `step ${step}`);
    if (isNew && version < writeTimes.length) staleFirstReads++;
  }
  assert.ok(staleFirstReads > 0);
});

test("a lock's holder reads nothing older than the lock from either level, and other clients keep their entries", async (t) => {
  const { db, settled, isolate } = await setUp(t);
  const warm = isolate();
  await warm.get();
  const reused = warm.client();
  for (const [at, client] of [reused, reused, isolate().client(), warm.withSyncToken(warm.client())].entries()) {
    db.set("key", `new ${at}`);
    assert.equal(await settled(withLock(client, "a", () => client.get("key"))), `new ${at}`);
  }
  assert.equal(await warm.get(), "old");
});
