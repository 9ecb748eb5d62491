// Sync tokens with a mock object and a manual clock. object-sync-token.test.mjs covers real isolates and replicas.
import assert from "node:assert/strict";
import { test } from "node:test";
import FakeTimers from "@sinonjs/fake-timers";
import { currentMoment, SyncState } from "../../dist/cloudflare/sync-token.js";
import { withSyncToken } from "../../dist/cloudflare/synced-client.js";
import { randomOf } from "./slot-migration/world.mjs";
import { until } from "../support/wait.mjs";
import { mockObject } from "./mock-object.mjs";

const SAFE = /^[0-9a-z.]{1,22}$/;

/** `write(value)` acts as another isolate, whose clock is ahead by `skew`, and returns its token. */
async function setUp(t) {
  const clock = FakeTimers.install({ toFake: ["Date"], now: Date.now() });
  t.after(() => clock.uninstall());
  const object = await mockObject(t);
  const shared = object.client({ readCache: { maxStale: 600_000 } });
  const write = (value, skew = 0) => {
    object.db.set("key", value);
    const sync = new SyncState();
    clock.setSystemTime(clock.now + skew);
    sync.wrote();
    clock.setSystemTime(clock.now - skew);
    return sync.token;
  };
  write("old");
  await shared.get("key");
  return { object, clock, shared, write, read: (token) => withSyncToken(shared, token).get("key") };
}

test("a token costs one miss, even while the clock stands still", async (t) => {
  const { object, shared, write, read } = await setUp(t);
  const token = write("new");
  assert.deepEqual(await Promise.all([read(token), read(token), shared.get("key")]), ["new", "new", "old"]);
  assert.equal(await read(token), "new");
  assert.equal(object.calls.length, 2);
});

test("an old token accepts entries that were cached before it arrived", async (t) => {
  const { object, clock, shared, write, read } = await setUp(t);
  const token = write("new");
  clock.tick(600_000);
  await shared.get("key");
  assert.deepEqual([await read(token), object.calls.length], ["new", 2]);
});

test("a token does not join a read that was sent before its write", async (t) => {
  const { object, clock, shared, write, read } = await setUp(t);
  clock.tick(600_000);
  const release = object.hold();
  const earlier = shared.get("key");
  await until(() => object.calls.length === 2);
  assert.equal(await read(write("new")), "new");
  release();
  assert.equal(await earlier, "old");
});

test("a forged token neither delays nor evicts the entry of other users", async (t) => {
  const { object, shared, read } = await setUp(t);
  let fail;
  object.once(() => new Promise((_, reject) => (fail = reject)));
  const forged = read("2.zzzzzzzzz.zzzzzzzzzz");
  await until(() => fail);
  assert.equal(await shared.get("key"), "old");
  fail(Object.assign(new Error("overloaded"), { overloaded: true }));
  await assert.rejects(forged, /overloaded/);
  assert.deepEqual([await shared.get("key"), await read("1"), object.calls.length], ["old", "old", 2]);
});

test("a token still holds after a flood of others", async (t) => {
  const { shared, write, read } = await setUp(t);
  const token = write("new");
  withSyncToken(shared, token);
  for (let count = 0; count < 3_000; count++) new SyncState(write("new"));
  assert.equal(await read(token), "new");
});

test("only writes change the token, and only that of their own client", async (t) => {
  const { shared, write } = await setUp(t);
  const token = write("new");
  const [reader, writer] = [withSyncToken(shared, token), withSyncToken(shared, token)];
  const seen = new Set([token]);
  for (const client of [writer, writer.binary(), writer.client()]) {
    await Promise.all([reader.get("key"), reader.pipeline().ttl("key").exec(), client.set("other", 1)]);
    assert.ok(!seen.has(writer.syncToken()));
    seen.add(writer.syncToken());
  }
  assert.deepEqual([reader.syncToken(), withSyncToken(shared).syncToken()], [token, "1"]);
});

test("withSyncToken() refuses a client that cannot honor a token", async (t) => {
  const { object, shared } = await setUp(t);
  for (const client of [object.db.asyncClient(), withSyncToken(shared), "1", undefined])
    assert.throws(
      () => withSyncToken(client, "1"),
      /requires the client that cacheletClient\(\) or cluster\(\) returned/,
    );
});

test("users read their writes while clocks differ by up to five seconds", async (t) => {
  const { object, clock, write, read } = await setUp(t);
  const random = randomOf(1);
  const upTo = (limit) => Math.floor(random() * limit);
  const users = Array.from({ length: 4 }, () => ({ token: write(0), value: 0 }));
  let reads = 0;
  for (let step = 1; step <= 3_000; step++) {
    const user = users[upTo(users.length)];
    clock.tick([0, 0, 1, upTo(500), upTo(8_000)][upTo(5)]);
    if (random() < 0.2) Object.assign(user, { token: write(step, upTo(10_001) - 5_000), value: step });
    else if (++reads) assert.ok(Number(await read(user.token)) >= user.value, `step ${step}`);
  }
  assert.ok(object.calls.length < reads / 2, `${object.calls.length} calls for ${reads} reads`);
});

test("any input yields a safe token, and an unreadable one accepts no earlier copy", () => {
  const random = randomOf(2);
  const pick = (items) => items[Math.floor(random() * items.length)];
  const pieces = [...'019azAZ.-+ ;,="%\r\n\0é', "", "\ud800", "2.", "1e99", "Infinity", "z".repeat(100_000)];
  const issue = () => {
    const sync = new SyncState();
    sync.wrote();
    return sync.token;
  };
  const mutate = (text) => {
    const at = Math.floor(random() * (text.length + 1));
    return text.slice(0, at) + pick(pieces) + text.slice(at + pick([0, 1, 1, 100]));
  };
  const inputs = [0, 1, NaN, true, {}, [issue()], Symbol("token"), Object.create(null), "2.zzzzzzzzz.0000000000"];
  for (let count = 0; count < 10_000; count++) inputs.push(pick([mutate, (text) => mutate(mutate(text))])(issue()));
  let readable = 0;
  for (const input of inputs.filter((input) => input !== "" && input !== "1")) {
    const before = currentMoment();
    const sync = new SyncState(input);
    assert.match(sync.token, SAFE);
    assert.equal(new SyncState(sync.token).token, sync.token);
    assert.ok(sync.accepts(currentMoment()) && sync.maxAge >= 0);
    if (sync.token === input) readable++;
    else assert.ok(!sync.accepts(before));
  }
  assert.ok(readable > 100 && readable < 5_000, `${readable} readable tokens`);
});

test('no token and the token "1" accept every copy', () => {
  const before = currentMoment();
  for (const token of [undefined, null, "", "1"]) {
    const sync = new SyncState(token);
    assert.deepEqual([sync.accepts(before), sync.maxAge, sync.token], [true, Infinity, "1"]);
  }
});

test("the new client has the trace hook of the original", async (t) => {
  const { shared, read } = await setUp(t);
  const commands = [];
  shared.trace(({ command }) => commands.push(command));
  await read("1");
  assert.deepEqual(commands, ["GET"]);
});
