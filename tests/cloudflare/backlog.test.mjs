// The output that waits in a Worker for the slow clients of a cluster, under random reads, messages and disconnects.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Backlog } from "../../dist/cloudflare/cluster/backlog.js";
import { Random } from "../simulator/random.mjs";

const LIMIT_BYTES = 32 << 20;

/** A client whose socket is full after `room` writes. Only the length of its output matters to the backlog. */
function createClient() {
  const client = { produced: [], received: [], room: 0, overflowed: false, closes: 0, isOpen: true };
  const write = (output) => {
    assert.equal(client.closes, 0);
    client.received.push(output);
    return --client.room > 0;
  };
  client.end = () => {
    if (!client.isOpen) return;
    client.isOpen = false;
    client.backlog.close();
  };
  client.backlog = new Backlog({ write, close: () => client.closes++ }, () => {
    client.overflowed = true;
    client.end();
  });
  client.read = (room) => {
    client.room = room;
    client.backlog.drained();
  };
  return client;
}

for (let seed = 1; seed <= 20; seed++)
  test(`seed ${seed}: replies always arrive, and messages are lost only with the connection`, () => {
    const random = new Random(seed);
    const clients = Array.from({ length: 8 }, createClient);
    for (let step = 0; step < 1000; step++) {
      const client = random.pick(clients);
      const action = random.weighted({ push: 80, reply: 10, read: 9.8, end: 0.2 });
      if (action === "read") client.read(random.pick([1, 1, 5]));
      else if (action === "end") client.end();
      else if (client.isOpen) {
        const output = { action, length: random.pick([10, 10_000, 1_000_000]) };
        client.produced.push(output);
        client.backlog[action](output);
      }
    }
    let waitingBytes = 0;
    for (const client of clients) {
      const sent = client.received.length;
      client.read(Infinity);
      const { produced, received, overflowed, closes, isOpen } = client;
      for (const { action, length } of received.slice(sent)) waitingBytes += action === "push" ? length : 0;
      const firstLost = produced.findIndex((output) => !received.includes(output));
      const expected = produced.filter(({ action }, at) => action === "reply" || firstLost < 0 || at < firstLost);
      assert.deepEqual(
        received.map((output) => produced.indexOf(output)),
        expected.map((output) => produced.indexOf(output)),
      );
      // A connection that was already ending needs no second reason.
      if (isOpen || overflowed) assert.equal(overflowed, firstLost >= 0);
      assert.equal(closes, isOpen ? 0 : 1);
    }
    assert.ok(waitingBytes <= LIMIT_BYTES);
    assert.ok(clients.some(({ overflowed }) => overflowed));
  });

test("the largest backlog is dropped, even if its request has vanished", () => {
  const [vanished, small] = [createClient(), createClient()];
  for (let count = 0; count < 30; count++) vanished.backlog.push({ length: 1 << 20 });
  for (let count = 0; count < 10; count++) small.backlog.push({ length: 1 << 20 });
  small.read(Infinity);
  assert.deepEqual([small.received.length, small.overflowed], [10, false]);
  assert.equal(vanished.overflowed, false, "another request must not use its socket");
  vanished.read(Infinity);
  assert.deepEqual([vanished.received.length, vanished.closes], [1, 1]);
});

test("a client that reads each block of a burst keeps up without a timer", () => {
  let bufferedBytes = 0;
  let writes = 0;
  const write = ({ length }) => {
    writes++;
    return (bufferedBytes += length) < 16_000;
  };
  const backlog = new Backlog({ write, hasDrained: () => bufferedBytes === 0 }, assert.fail);
  for (let block = 0; block < 100; block++) {
    for (let count = 0; count < 200; count++) backlog.push({ length: 1000 });
    bufferedBytes = 0;
  }
  assert.ok(writes >= 99 * 200);
  backlog.discard();
});
