// With several connections, a server in Node runs the commands of one turn of the event loop and then replies to all of them.
import assert from "node:assert/strict";
import { test } from "node:test";
import FakeTimers from "@sinonjs/fake-timers";
import { open } from "../../dist/platform/node.js";
import { encodeCommand, encodeCommands } from "../../dist/resp/codec.js";
import { listen } from "../../dist/server/index.js";
import { memory } from "../../dist/storage/memory.js";
import { until } from "../support/wait.mjs";
import { Raw } from "../clients/_server.mjs";

async function setUp(t, count, options) {
  const db = await open(options);
  const server = await listen(db, { port: 0 });
  const clients = await Promise.all(Array.from({ length: count }, () => Raw.open(server.port)));
  t.after(async () => {
    await server.close();
    await db.close();
  });
  await Promise.all(clients.map((client) => client.call("PING")));
  return { db, clients };
}

/** A memory store that reports each write before it happens. */
function observedStorage(onWrite) {
  const storage = memory();
  return {
    async open(...args) {
      const store = await storage.open(...args);
      const write = store.write.bind(store);
      store.write = (...operations) => (onWrite(), write(...operations));
      return store;
    },
  };
}

test("concurrent writes share a write to the log, which precedes their replies", async (t) => {
  let onWrite = () => {};
  const { db, clients } = await setUp(t, 20, { storage: observedStorage(() => onWrite()) });
  await clients[0].call("SET", "first", 1);
  await db.durable();
  const sentBytes = () =>
    Number(/total_net_output_bytes:(\d+)/.exec(db.instance.door.call(db.session, ["INFO", "stats"]))[1]);
  const before = sentBytes();
  const sentAtWrites = [];
  onWrite = () => sentAtWrites.push(sentBytes() - before);
  assert.deepEqual(
    new Set(await Promise.all(clients.map((client, index) => client.call("SET", index, 1)))),
    new Set(["OK"]),
  );
  assert.equal(sentAtWrites[0], 0);
  assert.ok(sentAtWrites.length < clients.length, `${sentAtWrites.length} writes`);
});

test("replies that something else sends early also follow the write to the log", async (t) => {
  const events = [];
  const { db } = await setUp(t, 0, { storage: observedStorage(() => events.push("log")) });
  await db.durable();
  const transport = { write: () => events.push("reply") > 0, close() {} };
  const { instance } = db;
  const connection = instance.connect(transport);
  for (const sendEarly of [() => instance.connect(transport), () => connection.drained()]) {
    events.length = 0;
    instance.door.receive(connection.id, encodeCommand(["INCR", "count"]));
    instance.hasUnsettledInput = true;
    sendEarly();
    assert.deepEqual([events[0], events.at(-1)], ["log", "reply"]);
  }
});

test("a client that closes its side after sending still gets its replies", async (t) => {
  const { clients } = await setUp(t, 10);
  const replies = clients.map((client, index) => {
    client.socket.end(encodeCommand(["ECHO", index]));
    return client.read();
  });
  assert.deepEqual(await Promise.all(replies), [..."0123456789"]);
});

test("a client that reads late gets every reply in order, while others are served", async (t) => {
  const { db, clients } = await setUp(t, 2);
  const [slow, other] = clients;
  const values = Array.from({ length: 40 }, (_, index) => `${index}:`.padEnd(300_000, "x"));
  for (const [index, value] of values.entries()) db.set(index, value);
  slow.socket.pause();
  for (const index of values.keys()) {
    slow.send(encodeCommand(["GET", index]));
    assert.equal(await other.call("PING"), "PONG");
  }
  slow.socket.resume();
  for (const value of values) assert.ok((await slow.read()) === value, value.slice(0, 3));
});

test("requests that arrive in pieces are not mixed up between connections", async (t) => {
  const { db, clients } = await setUp(t, 5);
  const requests = clients.map((_, index) => encodeCommand(["SET", index, String(index).repeat(30)]));
  const receivedBytes = () => Number(/total_net_input_bytes:(\d+)/.exec(db.info("stats"))[1]);
  for (let at = 0; at < requests[0].length; at += 20) {
    const before = receivedBytes();
    const pieces = requests.map((request) => request.subarray(at, at + 20));
    for (const [index, piece] of pieces.entries()) clients[index].send(piece);
    await until("the pieces arrive", () => receivedBytes() === before + pieces.length * pieces[0].length);
  }
  assert.deepEqual(
    db.mget(0, 1, 2, 3, 4),
    [..."01234"].map((digit) => digit.repeat(30)),
  );
});

test("fake timers do not hold back replies", async (t) => {
  const { clients } = await setUp(t, 2);
  const clock = FakeTimers.install({ toFake: ["setImmediate"] });
  try {
    assert.deepEqual(await Promise.all(clients.map((client) => client.call("PING"))), ["PONG", "PONG"]);
  } finally {
    clock.uninstall();
  }
});

test("a pipeline on a database that is large enough for prefetching sees its own changes", async (t) => {
  const { db, clients } = await setUp(t, 1);
  const fill = () => {
    for (let index = 0; index < 20_000; index++) db.set(`key:${index}`, index);
  };
  const commands = Array.from({ length: 3000 }, (_, step) => {
    const key = `key:${(step * 7919) % 11}`;
    const kinds = [
      ["GET", key],
      ["APPEND", key, step],
      ["PING"],
      ["DEL", key],
      ["SET", key, step, "EX", 100],
      ["ECHO", key],
      ["MGET", ...Array(20).fill(key)],
    ];
    return step % 500 === 499 ? ["SWAPDB", 0, 1] : step === 2800 ? ["FLUSHALL"] : kinds[step % kinds.length];
  });
  fill();
  const expected = commands.map((command) => db.call(...command));
  db.flushall();
  fill();
  clients[0].send(encodeCommands(commands));
  for (const [step, reply] of expected.entries()) assert.deepEqual(await clients[0].read(), reply, `step ${step}`);
});
