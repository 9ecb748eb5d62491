// Memory that clients occupy in a full database: tracked keys, subscriptions, watched keys, users and messages.
import assert from "node:assert/strict";
import { test } from "node:test";
import { openSync } from "../../dist/platform/node.js";
import { ask, EngineConnection, infoOf, requestBytes } from "../simulator/wire.mjs";
import { MB, range } from "./support/values.mjs";

const nameOf = (index) => `session:${String(index).padStart(24, "0")}`;

/** A cache that has just begun to evict, and a function that returns a new RESP3 connection to it. */
async function fullCache(t, { valueBytes = 1000, maxmemory = 0 } = {}) {
  const db = openSync({ memoryLimit: 16 * MB, seed: 1, config: { maxmemory, "maxmemory-policy": "allkeys-lru" } });
  t.after(() => db.close());
  const value = "v".repeat(valueBytes);
  for (let index = 0; index % 200 > 0 || db.dbsize() === index; index++) db.set(`page:${index}`, value);
  const connect = async () => {
    const connection = new EngineConnection(db);
    await ask(connection, "HELLO", 3);
    return connection;
  };
  return { db, connect };
}

/** Runs a command in process on a connection, and returns everything that the connection receives. */
async function receive(connection, ...command) {
  return [...(await connection.send([command.map(String)])), ...connection.take()].map(({ text }) => text).join("");
}

const FLUSH = ">2\r\n$10\r\ninvalidate\r\n_\r\n";

test("tracked reads that do not fit are invalidated, after their replies", async (t) => {
  const { db, connect } = await fullCache(t);
  const [reader, size] = [await connect(), db.dbsize()];
  await ask(reader, "CLIENT", "TRACKING", "ON");
  let flushes = 0;
  for (let index = 0; index < 30_000; index++) {
    const received = await receive(reader, "GET", nameOf(index));
    assert.ok(received === "_\r\n" || received === `_\r\n${FLUSH}`, received);
    flushes += Number(received.includes(FLUSH));
  }
  assert.ok(flushes > 0);
  assert.equal(db.dbsize(), size);
});

test("the tracking table takes only a share of maxmemory", async (t) => {
  const { db, connect } = await fullCache(t, { maxmemory: 8 * MB });
  const [listener, control, size] = [await connect(), await connect(), db.dbsize()];
  await ask(control, "CLIENT", "TRACKING", "ON", "REDIRECT", await ask(listener, "CLIENT", "ID"));
  for (let first = 0; first < 100_000; first += 100) {
    await ask(control, "MGET", ...range(100, (at) => nameOf(first + at)));
    listener.take();
  }
  db.set("last", "1");
  assert.ok(Number((await infoOf(control, "stats"))("tracking_total_keys")) > 1000);
  assert.ok(db.dbsize() > 0.75 * size, `${db.dbsize()} of ${size} keys are left`);
});

test("a broadcast client is told that all keys changed if one write evicts thousands", async (t) => {
  const { db, connect } = await fullCache(t, { valueBytes: 1 });
  const listener = await connect();
  await ask(listener, "CLIENT", "TRACKING", "ON", "BCAST");
  db.set("large", "x".repeat(MB));
  assert.ok(listener.take().some(({ text }) => text === FLUSH));
  db.set("small", "1");
  assert.match(listener.take().at(-1).text, /small/);
});

for (const command of [["SUBSCRIBE"], ["WATCH"], ["ACL", "SETUSER"]]) {
  test(`${command.join(" ")} of many names evicts or is refused`, async (t) => {
    const { db, connect } = await fullCache(t);
    const [client, size] = [await connect(), db.dbsize()];
    let accepted = 0;
    for (let index = 0; index < 17_000 && index - accepted < 200; index++) {
      const received = await receive(client, ...command, nameOf(index));
      assert.match(received, /^(?:>3|\+OK|-OOM)/);
      accepted += Number(!received.startsWith("-"));
    }
    assert.ok(accepted > 1000, `${accepted} were accepted`);
    assert.ok(db.dbsize() > size / 2, `${db.dbsize()} of ${size} keys are left`);
    assert.equal(db.set("last", "1"), "OK");
  });
}

test("a message evicts keys instead of disconnecting its subscribers", async (t) => {
  const { db, connect } = await fullCache(t);
  const subscribers = await Promise.all(range(40, connect));
  for (const subscriber of subscribers) await receive(subscriber, "SUBSCRIBE", "news");
  const size = db.dbsize();
  assert.equal(db.publish("news", "x".repeat(50_000)), 40);
  for (const subscriber of subscribers) assert.equal(subscriber.take()[0].value[2].length, 50_000);
  assert.ok(db.dbsize() > 0.7 * size, `${db.dbsize()} of ${size} keys are left`);
});

/** Evicting these keys leaves holes that are too small for a session. */
const SMALL_KEYS = { valueBytes: 100 };

test("in-process clients of a cache of small keys open until their share is used", async (t) => {
  const { db } = await fullCache(t, SMALL_KEYS);
  const clients = [];
  assert.throws(() => range(100_000, () => clients.push(db.client())), RangeError);
  assert.ok(clients.length > 4000, `${clients.length} clients have opened`);
  assert.equal(clients.at(-1).set("last", "1"), "OK");
});

for (const [command, expected] of [
  [["PING"], /^\+PONG/],
  [["ECHO", "x".repeat(200)], /^\$200/],
  [["BLPOP", "x".repeat(200), "0"], /^$|^-OOM/],
]) {
  test(`thousands of connections to a cache of small keys can send ${command[0]}`, async (t) => {
    const { db } = await fullCache(t, SMALL_KEYS);
    let reply;
    const transport = { write: (bytes) => Boolean((reply = Buffer.from(bytes).toString())), close() {} };
    for (const connection of range(4000, () => db.instance.connect(transport))) {
      reply = "";
      connection.receive(requestBytes([command]));
      assert.match(reply, expected);
    }
    assert.equal(db.set("last", "1"), "OK");
  });
}

const longName = (index) => `${index}:`.padEnd(15_000, "x");

const LONG_STATE = {
  "blocked commands": [700, (name) => [["BLPOP", name, "0"]]],
  "queued reads": [100, (name) => [["MULTI"], ["GET", name]]],
  "names from HELLO": [100, (name) => [["HELLO", "3", "SETNAME", name]]],
};

/** A full cache whose free memory is in small holes. */
async function fragmentedCache(t) {
  const { db } = await fullCache(t, { valueBytes: 600 });
  for (const index of range(20_000)) db.set(`later:${index}`, "v".repeat(600));
  return db;
}

for (const [state, [clients, commandsFor]] of Object.entries(LONG_STATE)) {
  test(`a fragmented cache takes writes beside long ${state}`, async (t) => {
    const db = await fragmentedCache(t);
    for (const index of range(clients))
      db.instance.connect({ write: () => true, close() {} }).receive(requestBytes(commandsFor(longName(index))));
    for (const index of range(300)) assert.equal(db.set(`last:${index}`, "v".repeat(600)), "OK");
  });
}

test("SWAPDB serves clients that wait for long names in a full cache", async (t) => {
  const db = await fragmentedCache(t);
  const served = [];
  for (const index of range(60)) {
    const write = (bytes) => served.push(Buffer.from(bytes).toString().slice(-7)) > 0;
    const connection = db.instance.connect({ write, close() {} });
    connection.receive(requestBytes([["SELECT", "1"]]));
    served.pop();
    connection.receive(requestBytes([["BLPOP", longName(index), "0"]]));
  }
  db.call("CONFIG", "SET", "maxmemory-policy", "noeviction");
  for (const index of range(2000)) db.del(`later:${index * 10}`);
  for (const index of [0, 9]) db.rpush(longName(index), `job:${index}`);
  assert.throws(() => range(100_000, (index) => db.set(`last:${index}`, "v")), /OOM/);
  db.call("SWAPDB", 0, 1);
  assert.deepEqual(served.toSorted(), ["job:0\r\n", "job:9\r\n"]);
});

test("incomplete requests of many clients leave memory for reads and deletions", async (t) => {
  const db = openSync({ memoryLimit: 8 * MB, seed: 1 });
  t.after(() => db.close());
  const control = new EngineConnection(db);
  assert.throws(() => range(1e6, (index) => db.set(`k${index}`, "v".repeat(20))), /OOM/);
  for (const index of range(18_000)) db.del(`k${5 * index}`);
  const request = requestBytes([["ECHO", "x".repeat(40_000)]]).subarray(0, -9);
  for (let count = 0; count < 60; count++) db.instance.connect({ write: () => true, close() {} }).receive(request);
  assert.match(await receive(control, "CLIENT", "LIST"), /^\$\d+\r\nid=|^-OOM/);
  assert.equal(db.get("k1"), "v".repeat(20));
  assert.equal(db.del("k1"), 1);
});
