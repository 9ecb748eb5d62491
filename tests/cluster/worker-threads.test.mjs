// Tests `cachelet serve --workers`, a cluster of worker threads, with the published cluster clients. Covers worker
// crashes and shutdown.
// needs: redis-server
import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { after } from "node:test";
import { Cluster } from "ioredis";
import { createCluster } from "redis";
import { folder } from "../clients/_redis.mjs";
import { until } from "../replication/servers.mjs";
import { Raw, root, startServer } from "../clients/_server.mjs";
import { sleep } from "../support/wait.mjs";
import { sampledTest } from "../memory/support/selection.mjs";

const test = sampledTest(/survives a restart/, /crashed worker restarts/, /^Node: a signal/);

const closing = [];
after(() => Promise.all(closing.map((close) => close())));

async function start(workers, ...args) {
  const server = await startServer({ workers, args: args.map(String) });
  closing.push(() => server.stop("SIGKILL"));
  return server;
}

/** Creates an ioredis cluster client that retries long enough to outlast a failover. */
function clusterClient(server, redisOptions = {}) {
  const client = new Cluster([{ host: "127.0.0.1", port: server.port }], {
    redisOptions,
    maxRedirections: 600,
    retryDelayOnFailover: 50,
    retryDelayOnClusterDown: 50,
    slotsRefreshTimeout: 30_000,
  });
  client.on("error", () => {});
  closing.push(() => client.disconnect());
  return client;
}

const names = Array.from({ length: 200 }, (_, at) => `key:${at}`);

test("cluster clients work at once, other clients get MOVED, and options reach all workers", async () => {
  const server = await start(3, "--dir", folder(), "--requirepass", "secret", "--maxmemory", "100mb");
  assert.match(server.output(), /RESP {2}127\.0\.0\.1:\d+ to \d+: use a cluster client\. Other clients get MOVED/);
  const io = clusterClient(server, { password: "secret" });
  await Promise.all(names.map((name) => io.set(name, name)));
  const other = await createCluster({
    rootNodes: [{ url: `redis://127.0.0.1:${server.port}` }],
    defaults: { password: "secret" },
  }).connect();
  assert.deepEqual(await Promise.all(names.map((name) => other.get(name))), names);
  // Otherwise the client would keep reconnecting after the server stops.
  other.destroy();
  const sizes = [];
  for (let worker = 0; worker < 3; worker++) {
    const raw = await Raw.open(server.port + worker);
    closing.push(() => raw.close());
    assert.match(String(await raw.call("DBSIZE")), /NOAUTH/);
    assert.equal(await raw.call("AUTH", "secret"), "OK");
    assert.deepEqual(await raw.call("CONFIG", "GET", "maxmemory"), ["maxmemory", String(100 * 2 ** 20)]);
    const replies = await Promise.all(names.slice(0, 50).map((name) => raw.call("GET", name).then(String)));
    assert.ok(
      replies.some((reply) => /MOVED \d+ 127\.0\.0\.1:\d+$/.test(reply)) &&
        replies.some((reply) => reply.startsWith("key:")),
    );
    sizes.push(await raw.call("DBSIZE"));
  }
  assert.ok(
    sizes.every((size) => size > 0),
    `${sizes}`,
  );
  assert.equal(sizes[0] + sizes[1] + sizes[2], names.length);
  assert.equal(await server.stop(), 0);
});

test("stored data survives a restart on different ports", async () => {
  const dir = folder();
  const args = ["--dir", dir, "--appendonly", "yes"];
  const first = await start(2, ...args);
  const io = clusterClient(first);
  await Promise.all(names.map((name) => io.set(name, "1")));
  io.disconnect();
  assert.equal(await first.stop("SIGINT"), 0);
  assert.deepEqual(readdirSync(`${dir}/cachelet-data`), [".lock-1", "worker-1", "worker-2"]);

  const second = await start(2, ...args);
  const again = clusterClient(second);
  assert.deepEqual(
    await Promise.all(names.map((name) => again.incr(name))),
    names.map(() => 2),
  );
  const raw = await Raw.open(second.port + 1);
  // SHUTDOWN on any worker stops the whole server.
  raw.send("SHUTDOWN\r\n");
  await raw.closed;
  await until("the process has ended", () => second.child.exitCode !== null);
  assert.equal(second.child.exitCode, 0, second.output());
});

test("a crashed worker restarts with its stored data", async () => {
  const server = await start(2, "--dir", folder(), "--appendonly", "yes", "--enable-debug-command", "yes");
  const io = clusterClient(server);
  await Promise.all(names.map((name) => io.set(name, "1")));
  const raw = await Raw.open(server.port);
  raw.send("DEBUG PANIC\r\n");
  await raw.closed;
  await until("it is there again", () => /worker 1 died[^]*worker 1 restarted/.test(server.output()));
  // ioredis can reject commands with "Connection is closed" while it reconnects.
  await until("the client has reconnected", async () =>
    (await Promise.allSettled(names.map((name) => io.get(name)))).every(({ status }) => status === "fulfilled"),
  );
  assert.deepEqual(
    await Promise.all(names.map((name) => io.incr(name))),
    names.map(() => 2),
  );
  assert.equal(await server.stop(), 0);
});

for (const [runtime, runner] of [
  ["Node", [process.execPath]],
  ["Deno", [`${root}node_modules/.bin/deno`, "run", "--allow-all"]],
]) {
  test(`${runtime}: a signal is handled once, and every worker writes a final snapshot`, async () => {
    const options = { runner, workers: 2, args: ["--dir", folder(), "--appendonly", "no", "--save", "3600 1"] };
    for (const count of [1, 2]) {
      const server = await startServer(options);
      closing.push(() => server.stop("SIGKILL"));
      const io = clusterClient(server);
      assert.deepEqual(
        await Promise.all(names.map((name) => io.incr(name))),
        names.map(() => count),
      );
      io.disconnect();
      assert.equal(await server.stop(), 0);
    }
  });

  test(`${runtime}: workers replicate without sockets, with a password, and with more data than a link buffers`, async () => {
    const server = await startServer({
      runner,
      workers: 2,
      args: ["--cluster-replicas", "1", "--dir", folder(), "--requirepass", "secret", "--masterauth", "secret"],
    });
    closing.push(() => server.stop("SIGKILL"));
    const [master, replica] = await Promise.all([0, 1].map((worker) => Raw.open(server.port + worker)));
    for (const raw of [master, replica]) {
      closing.push(() => raw.close());
      await raw.call("AUTH", "secret");
    }
    assert.match(await master.call("CLIENT", "LIST", "TYPE", "replica"), / addr=127\.0\.0\.1:0 /);
    for (let i = 0; i < 5; i++) await master.call("APPEND", "large", "x".repeat(1_000_000));
    assert.equal(await master.call("WAIT", 1, 60_000), 1);
    await replica.call("READONLY");
    assert.equal(await replica.call("STRLEN", "large"), 5_000_000);
    assert.equal(await server.stop(), 0);
  });
}

test("without persistence, a replica replaces a crashed worker and keeps the writes that WAIT acknowledged", async () => {
  const server = await start(4, "--cluster-replicas", 1, "--enable-debug-command", "yes");
  const written = new Map();
  let acknowledged = 0;
  let isOver = false;
  const write = async (from) => {
    const io = clusterClient(server);
    for (let count = 1; !isOver; count++) {
      const key = `{${from}}${count % 50}`;
      // WAIT covers only the writes of its own connection.
      const replies = await io
        .pipeline()
        .set(key, count)
        .call("WAIT", 1, 1000)
        .exec()
        .catch(() => []);
      if (replies[0]?.[1] === "OK" && replies[1]?.[1] >= 1) {
        written.set(key, count);
        acknowledged++;
      }
      // A refused write fails immediately, so pause to let other tasks run.
      if (replies.length === 0 || replies[0][0]) await sleep(20);
    }
  };
  const writing = Promise.all([0, 1, 2, 3, 4, 5].map(write));
  for (const worker of [0, 1, 0]) {
    const before = acknowledged;
    await until("writes are acknowledged", () => acknowledged > before + 100);
    const raw = await Raw.open(server.port + worker);
    const said = server.output().length;
    raw.send("DEBUG PANIC\r\n");
    await raw.closed;
    await until("it is there again", () =>
      server
        .output()
        .slice(said)
        .includes(`worker ${worker + 1} restarted`),
    );
  }
  isOver = true;
  await writing;
  const io = clusterClient(server);
  for (const [key, count] of written) assert.ok(Number(await io.get(key)) >= count, key);
  assert.ok(written.size > 100);
  assert.equal(await server.stop(), 0);
});
