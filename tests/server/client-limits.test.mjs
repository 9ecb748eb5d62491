// Output buffer limits and client eviction. Each scenario runs on Cachelet and on Redis.
// needs: redis-server
import assert from "node:assert/strict";
import { after, describe, test } from "node:test";
import { encodeCommand } from "../../dist/resp/codec.js";
import { until } from "../support/wait.mjs";
import { servedRedis } from "../clients/_redis.mjs";
import { Raw, startServer } from "../clients/_server.mjs";

const MB = 1 << 20;
const VALUE = "x".repeat(MB);
const { redis, servers } = servedRedis();
const ours = await startServer();
servers.push(ours);

/** @param {number} count @param {string} prefix */
const names = (count, prefix) => Array.from({ length: count }, (_, at) => `${prefix}:${at}`);

for (const [name, { port }] of Object.entries({ Cachelet: ours, Redis: await redis() })) {
  let admin = await Raw.open(port);
  after(() => admin.close());
  await admin.call("SET", "large", VALUE);
  const configure = async (/** @type {string[]} */ ...args) =>
    assert.equal(await admin.call("CONFIG", "SET", ...args), "OK");
  const stat = async (/** @type {string} */ field) =>
    Number(new RegExp(`^${field}:(\\d+)`, "m").exec(await admin.call("INFO"))[1]);

  /** Resets the limits and opens a client. `field()` reads its line in CLIENT LIST, and is NaN once it is closed. */
  async function begin(/** @type {import("node:test").TestContext} */ t) {
    await configure("maxmemory-clients", "0", "client-output-buffer-limit", "normal 0 0 0 replica 0 0 0 pubsub 0 0 0");
    // Redis counts the buffers of NO-EVICT clients too, and shrinks them only after seconds. Those of an earlier test
    // would make it evict every other client.
    const [previous, previousId] = [admin, await admin.call("CLIENT", "ID")];
    admin = await Raw.open(port);
    await admin.call("CLIENT", "KILL", "ID", previousId);
    previous.close();
    await admin.call("CLIENT", "NO-EVICT", "ON");
    await admin.call("CONFIG", "RESETSTAT");
    const client = await Raw.open(port);
    t.after(() => client.close());
    const id = await client.call("CLIENT", "ID");
    const field = async (/** @type {string} */ wanted) =>
      Number(new RegExp(` ${wanted}=(\\d+)`).exec(await admin.call("CLIENT", "LIST", "ID", id))?.[1]);
    const isClosed = async () => Number.isNaN(await field("db"));
    return { client, field, isClosed };
  }

  /** Runs `produce` until the kernel's buffers are full and the server holds `bytes` for the client. */
  const fill = (field, produce, bytes) =>
    until(async () => (await produce()) && !((await field("omem")) < bytes), { intervalMs: 1 });
  const publish = () => admin.call("PUBLISH", "news", VALUE).then(() => true);

  describe(name, () => {
    test("omem and tot-mem grow by what a subscriber does not read, and shrink when it reads", async (t) => {
      const { client, field } = await begin(t);
      await client.call("SUBSCRIBE", "news");
      client.socket.removeAllListeners("data").pause();
      await fill(field, publish, 4 * MB);
      assert.ok((await field("tot-mem")) >= (await field("omem")));
      client.socket.resume();
      await until(async () => (await field("omem")) === 0 && (await field("tot-mem")) < 200_000);
    });

    if (port === ours.port)
      test("omem includes output that has left the engine and waits in the socket", async (t) => {
        const { client } = await begin(t);
        await client.call("SUBSCRIBE", "news");
        client.socket.pause();
        // `rbp` is the length of the engine's own buffer. The kernel may have taken part of the message.
        const isOnlyInSocket = async () => {
          await admin.call("PUBLISH", "news", VALUE.slice(0, 100_000));
          return / rbp=0 obl=0 oll=1 omem=[1-9]\d{4,5} /.test(await admin.call("CLIENT", "LIST", "TYPE", "pubsub"));
        };
        await until(isOnlyInSocket, { intervalMs: 1, timeoutMs: 10_000 });
      });

    for (const [kind, subscribe, produce] of [
      ["pubsub", ["SUBSCRIBE", "news"], publish],
      ["normal", ["MONITOR"], () => admin.call("SET", "large", VALUE)],
      ["replica", ["SYNC"], () => admin.call("SET", "large", VALUE)],
    ]) {
      test(`the hard limit of the class ${kind} closes a client that does not read`, async (t) => {
        const { client, field, isClosed } = await begin(t);
        await configure("repl-diskless-sync-delay", "0", "client-output-buffer-limit", `${kind} 6mb 0 0`);
        client.socket.removeAllListeners("data").pause();
        client.send(encodeCommand(subscribe));
        await fill(field, produce, 2 * MB);
        assert.equal(await isClosed(), false);
        await fill(field, produce, 8 * MB);
        assert.deepEqual([await isClosed(), await stat("client_output_buffer_limit_disconnections")], [true, 1]);
      });
    }

    test("the soft limit closes a client that stays above it, without further output", async (t) => {
      const { client, field, isClosed } = await begin(t);
      await configure("client-output-buffer-limit", "pubsub 0 1mb 3600");
      await client.call("SUBSCRIBE", "news");
      client.socket.pause();
      await fill(field, publish, 4 * MB);
      assert.equal(await isClosed(), false);
      await configure("client-output-buffer-limit", "pubsub 0 1mb 0");
      await until(isClosed);
    });

    for (const [parameter, value, counter] of [
      ["client-output-buffer-limit", "normal 8mb 0 0", "client_output_buffer_limit_disconnections"],
      ["maxmemory-clients", "8mb", "evicted_clients"],
    ]) {
      test(`${parameter} closes a client that pipelines without reading`, async (t) => {
        const { client, isClosed } = await begin(t);
        await configure(parameter, value);
        client.socket.pause();
        client.send("GET large\r\n".repeat(64));
        await until(isClosed);
        assert.equal(await stat(counter), 1);
      });
    }

    for (const [what, commands] of Object.entries({
      "watched keys": names(5, "batch").map((batch) => ["WATCH", ...names(1_000, batch)]),
      subscriptions: names(10, "batch").map((batch) => ["SUBSCRIBE", ...names(1_000, batch)]),
      "queued commands": [["MULTI"], ...names(2_000, "key").map((key) => ["SET", key, VALUE.slice(0, 1_000)])],
    })) {
      test(`${what} count towards maxmemory-clients`, async (t) => {
        const { client, isClosed } = await begin(t);
        const bystander = await Raw.open(port);
        t.after(() => bystander.close());
        await configure("maxmemory-clients", "250000");
        client.socket.removeAllListeners("data").resume();
        for (const command of commands) client.send(encodeCommand(command));
        await until(isClosed);
        assert.deepEqual([await stat("evicted_clients"), await stat("total_watched_keys")], [1, 0]);
        assert.equal(await bystander.call("PING"), "PONG");
      });
    }

    test("lowering maxmemory-clients evicts idle clients, except those with NO-EVICT", async (t) => {
      const [plain, exempt] = [await begin(t), await begin(t)];
      await exempt.client.call("CLIENT", "NO-EVICT", "ON");
      for (const { client } of [plain, exempt]) await client.call("WATCH", ...names(4_000, "key"));
      assert.ok((await plain.field("tot-mem")) > 200_000);
      await configure("maxmemory-clients", "200000");
      await until(plain.isClosed);
      assert.equal(await exempt.client.call("UNWATCH"), "OK");
      await until(async () => (await exempt.field("tot-mem")) < 200_000);
    });

    test("a write releases all keys of the clients that watch it", async (t) => {
      const { client, field } = await begin(t);
      await client.call("WATCH", "a", "b", "a");
      assert.equal(await field("watch"), 2);
      await admin.call("SET", "a", "1");
      await client.call("WATCH", "c");
      assert.deepEqual([await field("watch"), await stat("total_watched_keys")], [0, 0]);
      await client.call("MULTI");
      assert.equal(await client.call("EXEC"), null);
    });
  });
}
