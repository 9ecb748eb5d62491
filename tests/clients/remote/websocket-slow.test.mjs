// Clients of Durable Objects that stop reading. Their output must neither fill the isolate's memory nor be lost silently.
import assert from "node:assert/strict";
import { once } from "node:events";
import { get } from "node:http";
import { describe, test } from "node:test";
import { open } from "cachelet";
import { connect } from "cachelet/remote";
import WebSocket from "ws";
import { Sockets } from "../../../dist/cloudflare/object/sockets.js";
import { STATE_LOST } from "../../../dist/resp/websocket-protocol.js";
import { Proxy } from "../../contract/proxy.mjs";
import { startDeployment, TOKEN } from "../../support/deployment.mjs";
import { sleep, until } from "../../support/wait.mjs";

const MEGABYTE = "x".repeat(1_000_000);

/** The limit of a cluster. That of an object is lower. */
const LIMIT_MB = 48;

/** More than the operating system buffers for a connection. */
const KERNEL_MB = 16;

const sequence = (length) => Array.from({ length }, (_, index) => index);

/** Collects the text that `source` receives, without the padding. Messages are numbered as `<1>`. */
function record(source, event) {
  const seen = { text: "", isClosed: false };
  source.on(event, (bytes) => (seen.text += bytes.toString("latin1").replaceAll(/x{100,}/g, "")));
  source.on("close", (_code, reason = "") => Object.assign(seen, { isClosed: true, reason: String(reason) }));
  seen.numbers = () => Array.from(seen.text.matchAll(/<(\d+)>/g), ([, number]) => Number(number));
  return seen;
}

async function setUp(t, kind) {
  // Each object has the default memoryLimit, and so needs an isolate of its own.
  const deployment = await startDeployment();
  const database = deployment.database(kind);
  const client = await connect(database.url, { token: TOKEN });
  t.after(() => client.close());
  t.after(deployment.stop);

  /** Opens a third-party WebSocket, which stops reading after the reply to `command`. */
  async function stalledSocket(command, reply) {
    // Compressed, the padding would fill no buffer.
    const socket = new WebSocket(database.url, ["cachelet.token"], { perMessageDeflate: false });
    t.after(() => socket.terminate());
    const seen = record(socket, "message");
    await once(socket, "open");
    socket.send(`*3\r\n$4\r\nAUTH\r\n$7\r\ndefault\r\n$${TOKEN.length}\r\n${TOKEN}\r\n${command}\r\n`);
    await until(() => seen.text.includes(reply));
    socket.pause();
    return { seen, socket, resume: () => socket.resume() };
  }

  async function stalledEventStream() {
    const path = database.path.replace("?", "/subscribe/news?");
    const request = get(`http://127.0.0.1:${database.port}${path}`, { headers: { authorization: `Bearer ${TOKEN}` } });
    t.after(() => request.destroy());
    const [response] = await once(request, "response");
    const seen = record(response, "data");
    await until(() => seen.text.includes("subscribe,news"));
    response.pause();
    return { seen, resume: () => response.resume() };
  }

  /** Publishes `count` megabytes, at the pace of a subscriber that reads. That one must stay connected. */
  async function publish(count) {
    let confirmations = 0;
    let onMessage;
    const news = await client.subscribe("news", ({ message }) => onMessage(message), {
      onSubscribe: () => confirmations++,
    });
    for (const number of sequence(count)) {
      const received = new Promise((resolve) => (onMessage = resolve));
      await client.publish("news", `<${number}>${MEGABYTE}`);
      assert.ok((await received).startsWith(`<${number}>`));
    }
    assert.equal(confirmations, 1);
    await news.unsubscribe();
  }

  const subscribers = { socket: () => stalledSocket("SUBSCRIBE news", ":1"), events: stalledEventStream };
  return { database, client, stalledSocket, subscribers, publish };
}

for (const [kind, transport] of [
  ["object", "socket"],
  ["object", "events"],
  ["own", "socket"],
  ["cluster", "socket"],
  ["cluster", "events"],
])
  describe(`a subscriber of ${kind} over ${transport}`, () => {
    test("gets every message if it catches up in time", async (t) => {
      const { subscribers, publish } = await setUp(t, kind);
      const { seen, resume } = await subscribers[transport]();
      await publish(KERNEL_MB);
      resume();
      await until(() => seen.numbers().length >= KERNEL_MB);
      assert.deepEqual(seen.numbers(), sequence(KERNEL_MB));
      assert.equal(seen.isClosed, false);
    });

    test("is disconnected at the limit, and its backlog is dropped", async (t) => {
      const { client, subscribers, publish } = await setUp(t, kind);
      const { seen, resume } = await subscribers[transport]();
      await publish(LIMIT_MB + KERNEL_MB);
      await until(async () => (await client.publish("news", "")) === 0);
      resume();
      await until(() => seen.isClosed);
      const numbers = seen.numbers();
      assert.deepEqual(numbers, sequence(numbers.length));
      assert.ok(numbers.length < KERNEL_MB, `${numbers.length} MB stayed in buffers`);
      if (kind === "cluster") assert.match(seen.reason || seen.text, /are queued/);
    });

    test("shares the limit with other stalled ones, and writes continue", async (t) => {
      const { client, subscribers, publish } = await setUp(t, kind);
      const stalled = await Promise.all(sequence(16).map(subscribers[transport]));
      await publish(KERNEL_MB + 4);
      const remaining = await client.publish("news", "");
      assert.ok(remaining < stalled.length / 2, `${remaining} subscribers hold their backlog`);
      for (const key of sequence(20)) await client.set(`key:${key}`, MEGABYTE);
    });
  });

for (const kind of ["object", "own", "cluster"]) {
  test(`${kind}: commands wait for a client that does not read their replies`, async (t) => {
    const { client, stalledSocket } = await setUp(t, kind);
    const count = LIMIT_MB + KERNEL_MB;
    await client.set("large", MEGABYTE);
    const { seen, socket, resume } = await stalledSocket("PING", "PONG");
    for (const number of sequence(count)) socket.send(`GET large\r\nINCR ran\r\nECHO <${number}>\r\n`);
    socket.send("QUIT\r\n");
    await until(() => client.get("ran"));
    await sleep(500);
    const ran = Number(await client.get("ran"));
    assert.ok(ran < KERNEL_MB, `${ran} commands ran`);
    resume();
    await until(() => seen.isClosed);
    assert.deepEqual(seen.numbers(), sequence(count));
    assert.equal(await client.get("ran"), String(count));
  });

  test(`${kind}: many clients that leave their replies unread do not stop others`, async (t) => {
    const { client, stalledSocket } = await setUp(t, kind);
    await client.set("large", MEGABYTE);
    for (let count = 0; count < 40; count++) {
      const { socket } = await stalledSocket("PING", "PONG");
      socket.send("GET large\r\n".repeat(KERNEL_MB));
    }
    // An object closes them once they have read nothing for a second.
    const write = (key) => client.set(`key:${key}`, MEGABYTE).catch((error) => assert.equal(error.code, "OOM"));
    for (const key of sequence(20)) await until(() => write(key));
  });

  test(`${kind}: a client that keeps sending without reading is disconnected`, async (t) => {
    const { client, stalledSocket } = await setUp(t, kind);
    await client.set("large", MEGABYTE);
    const { seen, socket, resume } = await stalledSocket("PING", "PONG");
    socket.send("GET large\r\n".repeat(KERNEL_MB));
    const request = `*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$${MEGABYTE.length}\r\n${MEGABYTE}\r\n`;
    for (let count = 0; count < 150; count++) await new Promise((sent) => socket.send(request, sent));
    resume();
    await until(() => seen.isClosed);
    assert.equal(await client.strlen("large"), MEGABYTE.length);
  });

  test(`${kind}: connect() renews a subscription that fell behind`, async (t) => {
    const { database, client, publish } = await setUp(t, kind);
    const proxy = await Proxy.start(database.port);
    t.after(() => proxy.close());
    const slow = await connect(`ws://127.0.0.1:${proxy.port}${database.path}`, { token: TOKEN });
    t.after(() => slow.close());
    let confirmations = 0;
    let last;
    await slow.subscribe("news", ({ message }) => (last = message), { onSubscribe: () => confirmations++ });
    const resume = proxy.stall();
    await publish(LIMIT_MB + KERNEL_MB);
    resume();
    await until(() => confirmations === 2);
    await client.publish("news", "again");
    await until(() => last === "again");
  });
}

test("cluster: a single reply that exceeds the limit ends its connection with the reason", async (t) => {
  const { client, stalledSocket } = await setUp(t, "cluster");
  await client.set("large", MEGABYTE);
  const { seen, socket, resume } = await stalledSocket("PING", "PONG");
  resume();
  socket.send(`MGET${" large".repeat(LIMIT_MB + 4)}\r\n`);
  await until(() => seen.isClosed);
  assert.match(seen.reason, /request less at once/);
  assert.equal(await client.strlen("large"), MEGABYTE.length);
});

for (const [what, header] of [
  ["requests", (size) => `*2\r\n$4\r\nECHO\r\n$${size}\r\n`],
  ["partial requests", (size, count) => (count === 0 ? `*2\r\n$4\r\nECHO\r\n$${31 * size}\r\n` : "")],
])
  test(`cluster: the ${what} of disconnected clients are released`, async (t) => {
    const { client, stalledSocket } = await setUp(t, "cluster");
    await client.set("large", MEGABYTE);
    // The deployment fails the test if the isolate exceeds its memory limit.
    for (let clients = 0; clients < 7; clients++) {
      const { socket } = await stalledSocket("PING", "PONG");
      socket.send("GET large\r\n".repeat(KERNEL_MB));
      for (const count of sequence(30))
        await new Promise((sent) => socket.send(`${header(MEGABYTE.length, count)}${MEGABYTE}\r\n`, sent));
      await until(() => client.strlen("large"));
    }
  });

test("cluster: connect() sends any amount of concurrent writes", async (t) => {
  const { client } = await setUp(t, "cluster");
  await Promise.all(sequence(150).map((number) => client.set("key", `${MEGABYTE}${number}`)));
  assert.equal(await client.getrange("key", MEGABYTE.length, -1), "149");
});

/** An object's socket with an open session, and a function that wakes the object in another engine. */
async function hibernatingSocket(t) {
  const [before, woken] = [await open(), await open()];
  t.after(() => Promise.all([before.close(), woken.close()]));
  const session = before.instance.connect({ write: () => true, close() {} });
  let attachment = before.instance.door.rarely((engine) => engine.remember(session.id));
  const socket = {
    readyState: 1,
    bufferedAmount: 0,
    send: (bytes) => (socket.bufferedAmount += bytes.length),
    close: t.mock.fn(),
    serializeAttachment: (value) => (attachment = value),
    deserializeAttachment: () => attachment,
  };
  const ctx = { getWebSockets: () => [socket] };
  const sockets = new Sockets(ctx, before.instance);
  sockets.resume();
  const wake = () => {
    new Sockets(ctx, woken.instance).resume();
    return woken;
  };
  return { db: before, socket, send: (text) => sockets.receive(socket, text), wake };
}

test("a closed socket is left alone after hibernation, although it appears open until its peer responds", async (t) => {
  const { db, socket, send, wake } = await hibernatingSocket(t);
  send("SUBSCRIBE news\r\n");
  assert.equal(db.call("CLIENT", "KILL", "TYPE", "pubsub"), 1);
  assert.equal(wake().publish("news", "hello"), 0);
  assert.equal(socket.close.mock.callCount(), 1);
});

test("an object that has lost unsent replies does not tell the client to resend its writes", async (t) => {
  const { db, socket, send, wake } = await hibernatingSocket(t);
  db.set("large", MEGABYTE);
  send("GET large\r\n");
  send("INCR ran\r\n");
  assert.equal(db.get("ran"), "1");
  wake();
  const [code, reason] = socket.close.mock.calls[0].arguments;
  assert.equal(code, 1012);
  assert.ok(!reason.startsWith(STATE_LOST));
});

test("a subscriber that reads a burst keeps up without timers, and can hibernate afterwards", async (t) => {
  const { db, socket, send, wake } = await hibernatingSocket(t);
  send("SUBSCRIBE news\r\n");
  for (const bytes of [100_000, 100_000, 10]) {
    socket.bufferedAmount = 0;
    db.publish("news", "x".repeat(bytes));
    assert.ok(socket.bufferedAmount > bytes);
  }
  assert.equal(wake().publish("news", "hello"), 1);
});

test("a client that has read a large reply may resend its writes if its state is lost", async (t) => {
  const { db, socket, send, wake } = await hibernatingSocket(t);
  db.set("large", "x".repeat(100_000));
  send("WATCH large\r\nGET large\r\n");
  socket.bufferedAmount = 0;
  send("PING\r\n");
  wake();
  assert.deepEqual(socket.close.mock.calls[0].arguments, [1012, STATE_LOST]);
});

test("cluster: a client that vanishes leaves no blocked command on its shard", async (t) => {
  const { database, client, stalledSocket } = await setUp(t, "cluster");
  const blockedClients = async () =>
    Array.from((await database.info()).matchAll(/^blocked_clients:(\d+)/gm)).reduce((sum, [, n]) => sum + Number(n), 0);
  const sockets = await Promise.all(sequence(20).map(() => stalledSocket("PING\r\nBLPOP jobs 0", "PONG")));
  await until(async () => (await blockedClients()) === sockets.length);
  for (const { socket } of sockets) socket.terminate();
  await until(async () => (await blockedClients()) === 0, { timeoutMs: 20_000 });
  await client.rpush("jobs", "job");
  assert.equal(await client.llen("jobs"), 1);
});
