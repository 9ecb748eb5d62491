// Subscribers of Durable Objects that stop reading. Workers report no `bufferedAmount`, so the limits rely on acknowledgements.
import assert from "node:assert/strict";
import { after, test } from "node:test";
import { open } from "cachelet";
import { connect } from "cachelet/remote";
import { Sockets } from "../../dist/cloudflare/object/sockets.js";
import { Proxy } from "../contract/proxy.mjs";
import { startDeployment, TOKEN } from "../support/deployment.mjs";
import { until } from "../support/wait.mjs";

const MESSAGE = "x".repeat(1_000_000);

const deployment = await startDeployment();
after(deployment.stop);

async function subscriber(t, url) {
  const client = await connect(url, { token: TOKEN });
  t.after(() => client.close());
  const seen = { messages: 0, confirmations: 0 };
  await client.subscribe("news", () => seen.messages++, { onSubscribe: () => seen.confirmations++ });
  return seen;
}

for (const [kind, limitInMegabytes] of Object.entries({ object: 32, own: 32, cluster: 8 })) {
  test(`${kind}: a subscriber that stops reading is disconnected, and one that reads is not`, async (t) => {
    const { url, port, path } = deployment.database(kind);
    const proxy = await Proxy.start(port);
    t.after(() => proxy.close());
    const publisher = await connect(url, { token: TOKEN });
    t.after(() => publisher.close());
    const reading = await subscriber(t, url);
    const stalled = await subscriber(t, `ws://127.0.0.1:${proxy.port}${path}`);
    proxy.freeze();
    const count = limitInMegabytes + 10;
    for (let sent = 1; sent <= count; sent++) {
      await publisher.publish("news", MESSAGE);
      await until(() => reading.messages === sent);
    }
    await until(async () => (await publisher.publish("news", "")) === 1);
    assert.equal(reading.confirmations, 1);

    proxy.thaw();
    await until(() => stalled.confirmations === 2);
    const { messages } = stalled;
    assert.ok(messages >= limitInMegabytes && messages <= limitInMegabytes + 2, `${messages} messages were buffered`);
    assert.equal(await publisher.publish("news", "again"), 2);
    await until(() => stalled.messages === messages + 1);
  });
}

test("a closed socket is left alone after hibernation, although it appears open until its peer responds", async (t) => {
  const [before, woken] = [await open(), await open()];
  t.after(() => Promise.all([before.close(), woken.close()]));
  const session = before.instance.connect({ write: () => true, close() {} });
  let attachment = before.instance.door.rarely((engine) => engine.remember(session.id));
  const socket = {
    readyState: 1,
    send() {},
    close: t.mock.fn(),
    serializeAttachment: (value) => (attachment = value),
    deserializeAttachment: () => attachment,
  };
  const ctx = { getWebSockets: () => [socket] };
  const sockets = new Sockets(ctx, before.instance);
  sockets.resume();
  sockets.receive(socket, "SUBSCRIBE news\r\n");
  assert.equal(before.call("CLIENT", "KILL", "TYPE", "pubsub"), 1);

  new Sockets(ctx, woken.instance).resume();
  assert.equal(woken.publish("news", "hello"), 0);
  assert.equal(socket.close.mock.callCount(), 1);
});
