// The WebSocket client for Node, against servers that close, stall or refuse.
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { test } from "node:test";
import { WebSocketServer } from "ws";
import { connectWebSocket, RefusedError } from "../../../dist/client/core/websocket-node.js";
import { until } from "../../support/wait.mjs";

async function listen(t, onUpgrade) {
  const server = createServer().on("upgrade", (request, socket, head) => {
    t.after(() => socket.destroy());
    onUpgrade(
      request,
      socket.on("error", () => {}),
      head,
    );
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close());
  return new URL(`ws://user:password@127.0.0.1:${server.address().port}/cache#fragment`);
}

/** Connects to a server that never ends the TCP connection, like workerd. */
async function connected(t) {
  const peer = {};
  const url = await listen(t, (request, socket, head) =>
    new WebSocketServer({ noServer: true }).handleUpgrade(request, socket, head, (webSocket) => {
      socket.end = () => socket;
      Object.assign(peer, { request, webSocket });
    }),
  );
  const seen = { bytes: 0, drains: 0, why: undefined };
  const listener = {
    message: (bytes) => (seen.bytes += bytes.length),
    drained: () => seen.drains++,
    closed: (why) => (seen.why = why),
  };
  const client = await connectWebSocket(url, { protocols: ["resp", "other"] }, listener);
  t.after(() => client.close());
  return { client, seen, ...peer };
}

test("the handshake has the subprotocols, and neither the URL's login nor extensions", async (t) => {
  const { headers } = (await connected(t)).request;
  assert.equal(headers["sec-websocket-protocol"], "resp, other");
  assert.equal(headers["authorization"], undefined);
  assert.equal(headers["sec-websocket-extensions"], undefined);
});

test("a close frame is reported at once, even if the server has stopped reading", async (t) => {
  const { client, seen, webSocket } = await connected(t);
  webSocket.pause();
  assert.equal(client.send(new Uint8Array(16 << 20)), false);
  webSocket.close(1012, "restart");
  await until(() => seen.why);
  assert.equal(seen.why, "closed with 1012: restart");
});

test("after end(), a paused client still receives the outstanding messages", async (t) => {
  const { client, seen, webSocket } = await connected(t);
  client.setPaused(true);
  webSocket.send(new Uint8Array(1 << 20));
  client.end();
  await until(() => webSocket.readyState !== webSocket.OPEN);
  assert.equal(seen.bytes, 0);
  client.setPaused(false);
  await until(() => seen.why);
  assert.deepEqual([seen.bytes, seen.why], [1 << 20, "closed with 1000"]);
});

test("a full socket reports when it has drained, and the data is not modified", async (t) => {
  const { client, seen } = await connected(t);
  const data = new Uint8Array(16 << 20);
  assert.equal(client.send(data), false);
  await until(() => seen.drains > 0);
  assert.deepEqual(data.subarray(0, 64), new Uint8Array(64));
});

for (const [status, message, isRefused] of [
  ["401 Unauthorized\r\nContent-Length: 0", /HTTP 401$/, true],
  ["503 Unavailable\r\nContent-Length: 0", /HTTP 503$/, false],
  ["101 Switching Protocols\r\nUpgrade: websocket\r\nConnection: Upgrade", /invalid WebSocket handshake/, true],
])
  test(`a handshake that fails with ${status.slice(0, 3)} is ${isRefused ? "permanent" : "temporary"}`, async (t) => {
    const url = await listen(t, (_, socket) => socket.write(`HTTP/1.1 ${status}\r\n\r\n`));
    const error = await connectWebSocket(url, {}, {}).catch((error) => error);
    assert.match(error.message, message);
    assert.equal(error instanceof RefusedError, isRefused);
  });
