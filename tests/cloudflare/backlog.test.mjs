// What waits in a Worker for the slow clients of a cluster, under random reads, messages and disconnects.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Backlog, blocksOf } from "../../dist/cloudflare/cluster/backlog.js";
import { backlogLimit, MemoryAccount, shareIsolateMemory } from "../../dist/http/isolate-memory.js";
import { Random } from "../simulator/random.mjs";
import { sleep, until } from "../support/wait.mjs";

const MB = 1 << 20;
const LIMIT_BYTES = 48 * MB;
const BLOCK_BYTES = 256 << 10;
const STALL_TIMEOUT_MS = 5_000;

const endOfTurn = () => new Promise((resolve) => setImmediate(resolve));

/** A client whose socket is full after each write. Only the length of its output matters to the backlog. */
function createClient(t) {
  const client = { produced: [], received: [], overflows: 0, hasDrained: false };
  const write = (output) => {
    client.received.push(output);
    return (client.hasDrained = false);
  };
  client.backlog = new Backlog({ write, hasDrained: () => client.hasDrained }, () => client.overflows++);
  t.after(() => client.backlog.discard());
  client.write = (length) => {
    const output = { length, number: client.produced.length };
    client.produced.push(output);
    client.backlog.write(output);
  };
  return client;
}

const bytesOf = (outputs) => outputs.reduce((sum, { length }) => sum + length, 0);

for (let seed = 1; seed <= 20; seed++)
  test(`seed ${seed}: output stays in order and within the limit, and is lost only with the connection`, async (t) => {
    const random = new Random(seed);
    const clients = Array.from({ length: 8 }, () => createClient(t));
    for (let step = 0; step < 1000; step++) {
      const client = random.pick(clients);
      const action = random.weighted({ write: 80, read: 10, wait: 10 });
      if (action === "write") client.write(random.pick([10, 10_000, MB]));
      else if (action === "read") client.backlog.drained();
      else await endOfTurn();
    }
    let waitingBytes = 0;
    for (const client of clients) {
      const { produced, received, backlog } = client;
      const sent = received.length;
      produced.forEach(() => backlog.drained());
      backlog.count(0);
      waitingBytes += bytesOf(received.slice(sent));
      assert.deepEqual(received, produced.slice(0, received.length));
      assert.equal(client.overflows, Number(received.length < produced.length));
    }
    assert.ok(waitingBytes <= LIMIT_BYTES);
    assert.ok(clients.some(({ overflows }) => overflows > 0));
  });

test("the largest backlog is dropped, and its own request finds out", async (t) => {
  const [large, small] = [createClient(t), createClient(t)];
  large.backlog.count(40 * MB);
  assert.equal(small.backlog.count(10 * MB), true);
  assert.equal(large.overflows, 0, "another request must not use its socket");
  await until(() => large.overflows === 1);
  assert.equal(small.overflows, 0);
});

test("a client that has stopped reading is dropped before a larger one", async (t) => {
  t.mock.timers.enable({ apis: ["Date"] });
  const [stuck, large] = [createClient(t), createClient(t)];
  stuck.write(MB);
  stuck.write(10 * MB);
  const sent = stuck.backlog.sent();
  await endOfTurn();
  t.mock.timers.tick(STALL_TIMEOUT_MS);
  assert.equal(large.backlog.count(40 * MB), true);
  await until(() => stuck.overflows === 1);
  await sent;
});

test("beside large engines, messages behind a full socket end a connection, but requests and replies do not", async (t) => {
  const engine = { door: { memory: 90 * MB, rarely() {} } };
  shareIsolateMemory("large", engine, new MemoryAccount());
  t.after(() => shareIsolateMemory("large", Object.assign(engine, { closed: true }), new MemoryAccount()));
  assert.equal(backlogLimit(), 8 * MB);
  const [reader, subscriber] = [createClient(t), createClient(t)];
  for (let count = 0; count < 10; count++) reader.backlog.write({ length: MB }, true);
  subscriber.write(MB);
  await endOfTurn();
  assert.equal(reader.backlog.count(20 * MB), true);
  subscriber.write(5 * MB);
  assert.equal(subscriber.overflows, 1);
  assert.equal(reader.backlog.count(0), true);
});

test("a pipeline waits for a client that reads, and displaces one that has stalled", async (t) => {
  t.mock.timers.enable({ apis: ["Date"] });
  const [slow, next] = [createClient(t), createClient(t)];
  for (let count = 0; count < 22; count++) slow.backlog.write({ length: MB }, true);
  await endOfTurn();
  const waited = next.backlog.waitForRoom(10 * MB);
  const isWaiting = () => Promise.race([waited.then(() => false), sleep(50).then(() => true)]);
  for (let round = 0; round < 3; round++) {
    t.mock.timers.tick(STALL_TIMEOUT_MS - 1);
    slow.backlog.drained();
    assert.ok(await isWaiting());
  }
  assert.equal(slow.backlog.count(0), true);
  t.mock.timers.tick(STALL_TIMEOUT_MS);
  assert.equal(await waited, true);
  assert.equal(slow.backlog.count(0), false);
});

test("pipelines that hold all the room while they wait for more take turns", async (t) => {
  const clients = [createClient(t), createClient(t), createClient(t)];
  for (const { backlog } of clients) backlog.count(8 * MB, true);
  const finish = async ({ backlog }) => {
    assert.equal(await backlog.waitForRoom(5 * MB), true);
    backlog.reserve(0);
    backlog.count(-8 * MB, true);
  };
  await Promise.all(clients.map(finish));
  assert.equal(clients[0].backlog.window, 6 * MB);
});

test("a client that reads each block of a burst keeps up without a timer", async (t) => {
  const client = createClient(t);
  for (let block = 0; block < 10; block++) {
    for (let count = 0; count < 200; count++) client.write(1000);
    await endOfTurn();
    assert.equal(client.received.length, client.produced.length);
    client.hasDrained = true;
  }
});

test("a client that has stopped reading gets nothing more, and sent() waits for it", async (t) => {
  const client = createClient(t);
  client.write(1000);
  await client.backlog.sent();
  client.write(1000);
  const sent = client.backlog.sent();
  assert.equal(await Promise.race([sent.then(() => "sent"), endOfTurn()]), undefined);
  assert.equal(client.received.length, 1);
  client.backlog.drained();
  await sent;
});

test("blocks hold the same bytes as their parts", () => {
  const random = new Random(1);
  const sizes = [0, 1, 1000, BLOCK_BYTES - 1, BLOCK_BYTES, 2 * BLOCK_BYTES + 1];
  for (let round = 0; round < 50; round++) {
    const parts = Array.from({ length: 5 }, (_, index) => Buffer.alloc(random.pick(sizes), `part ${index}`));
    const blocks = [...blocksOf(parts)];
    assert.ok(blocks.every(({ length }) => length <= BLOCK_BYTES));
    assert.ok(Buffer.concat(blocks).equals(Buffer.concat(parts)));
  }
});
