// The CLI never repeats a command, and never continues on a new connection unnoticed.
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:net";
import { test } from "node:test";
import { standard } from "../../../dist/cli/client/connection.js";
import { Connection } from "../../../dist/cli/transfer/connection.js";
import { Decoder } from "../../../dist/resp/codec.js";
import { FrameReader } from "../../../dist/resp/frames.js";
import { until } from "../../support/wait.mjs";
import { run } from "../../persistence/backup/transfer.mjs";

/** Starts a server that records commands, and lets `respond` answer them. */
async function scripted(t, respond) {
  const seen = { connections: 0, closed: 0, commands: [] };
  const server = createServer((socket) => {
    seen.connections++;
    const reader = new FrameReader((bytes, start, end) => {
      const command = new Decoder().reset(bytes, start, end).read().join(" ");
      seen.commands.push(command);
      if (command === "PING") socket.write("+PONG\r\n");
      else respond(socket, command);
    });
    socket.on("data", (bytes) => reader.write(bytes)).on("close", () => seen.closed++);
  }).listen(0, "127.0.0.1");
  await once(server, "listening");
  t.after(() => server.close());
  return { seen, host: "127.0.0.1", port: server.address().port };
}

for (const [name, command, respond, expected] of [
  [
    "a read that loses its connection",
    "GET a",
    (socket) => socket.end(),
    [1, "cachelet: the server closed the connection\n"],
  ],
  [
    "a write that loses its connection",
    "INCR a",
    (socket) => socket.end(),
    [1, "cachelet: the server closed the connection\n"],
  ],
  [
    "a subscription that loses its connection",
    "SUBSCRIBE a",
    (socket) => socket.end(),
    [1, "cachelet: the server closed the connection\n"],
  ],
  ["a write that a replica refuses", "INCR a", (socket) => socket.write("-READONLY no\r\n"), [0, "READONLY no\n"]],
  ["a redirected command", "GET a", (socket) => socket.write("-MOVED 1 :0\r\n"), [0, "MOVED 1 :0\n"]],
  [
    "a command whose reply is not RESP",
    "GET a",
    (socket) => socket.write("HTTP/1.1 400\r\n"),
    [1, 'cachelet: invalid RESP reply: unexpected first byte "H"\n'],
  ],
])
  test(`${name} is sent once`, async (t) => {
    const { seen, host, port } = await scripted(t, respond);
    const { status, output } = await run(["cli", "-h", host, "-p", port, ...command.split(" ")], { REDISCLI_AUTH: "" });
    assert.deepEqual([status, output], expected);
    assert.deepEqual([seen.connections, seen.commands], [1, [command]]);
  });

test("a transfer fails if its connection ended between two requests", async (t) => {
  const { seen, host, port } = await scripted(t, (socket) => socket.end("+OK\r\n"));
  const connection = await Connection.open({ ...standard(), password: "", host, port });
  await connection.run(0, [["SCAN", 0]]);
  await until(() => seen.closed === 1);
  for (const cursor of [1, 2]) await assert.rejects(connection.run(0, [["SCAN", cursor]]), { name: "TransferError" });
  connection.close();
  assert.deepEqual([seen.connections, seen.commands], [1, ["PING", "SCAN 0"]]);
});

test("a transfer reports the error that preceded a disconnection", async (t) => {
  const { host, port } = await scripted(t, (socket) => socket.writable && socket.end("-ERR too large\r\n"));
  const connection = await Connection.open({ ...standard(), password: "", host, port });
  const commands = ["a", "b"].map((key) => ["SET", key, 1]);
  await assert.rejects(connection.run(0, commands), /the server closed the connection, after ERR too large$/);
  connection.close();
});
