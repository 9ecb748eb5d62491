// Parameters and INFO fields act at once, and as they do in Redis. Each scenario runs on both servers.
// needs: redis-server, openssl
import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import { describe, test } from "node:test";
import { createServer as createTlsServer } from "node:tls";
import { until } from "../support/wait.mjs";
import { certify } from "../support/certificates.mjs";
import { folder } from "../clients/_redis.mjs";
import { served } from "../replication/servers.mjs";
import { startSentinel } from "../sentinel/groups.mjs";
import { freePort, Raw } from "../clients/_server.mjs";

const start = served();

/** Linux routes all of 127.0.0.0/8 to the loopback interface. Other systems need an alias. */
const needsLinux = { skip: process.platform !== "linux" && "needs 127.0.0.2" };

const field = async (server, name) => new RegExp(`^${name}:(.*)\r`, "m").exec(await server.call("INFO"))[1];
const fieldBecomes = (server, name, value) =>
  until(`${name} is ${value}`, async () => (await field(server, name)) === value, { timeoutMs: 20_000 });

/** Listens in place of a peer, and checks the address from which it is called. */
async function startPeer(t, create = createServer) {
  const sources = new Set();
  const peer = create((socket) => {
    sources.add(socket.remoteAddress);
    socket.destroy();
  });
  await once(peer.listen(0, "127.0.0.1"), "listening");
  t.after(() => peer.close());
  const calledFrom = (source) => until(`a connection from ${source}`, () => sources.has(source), { timeoutMs: 20_000 });
  return { port: peer.address().port, sources, calledFrom };
}

for (const kind of ["redis", "cachelet"]) {
  describe(kind, () => {
    let shared;
    /** The shared server, without data, and a new connection to it. */
    const prepare = async (t) => {
      const server = await (shared ??= start[kind]());
      await server.call("FLUSHALL");
      const client = await Raw.open(server.port);
      t.after(() => client.close());
      const set = async (name, value) => {
        const [, previous] = await server.link.call("CONFIG", "GET", name);
        await server.call("CONFIG", "SET", name, value);
        t.after(() => server.call("CONFIG", "SET", name, previous));
      };
      return { server, client, set };
    };

    test("a lower tracking-table-max-keys invalidates keys without another command", async (t) => {
      const { server, client, set } = await prepare(t);
      await client.call("HELLO", 3);
      await client.call("CLIENT", "TRACKING", "ON");
      await client.call("MGET", ...Array.from({ length: 250 }, (_, index) => `key:${index}`));
      let received = "";
      client.socket.on("data", (bytes) => (received += bytes));
      await set("tracking-table-max-keys", 10);
      await until(() => received.split("invalidate").length - 1 === 240, { timeoutMs: 20_000 });
      assert.equal(await field(server, "tracking_total_keys"), "10");
    });

    test("CLIENT CACHING lasts until a long script ends, and no longer", async (t) => {
      const { server, client } = await prepare(t);
      await client.call("HELLO", 3);
      await client.call("CLIENT", "TRACKING", "ON", "OPTIN");
      await client.call("CLIENT", "CACHING", "YES");
      const before = Number(await field(server, "tracking_total_keys"));
      await client.call("EVAL", "redis.call('GET', 'a') for i = 1, 3e6 do end redis.call('GET', 'b')", 0);
      await client.call("GET", "c");
      assert.equal(await field(server, "tracking_total_keys"), String(before + 2));
    });

    for (const threshold of ["0", "9223372036854775807"]) {
      test(`with busy-reply-threshold ${threshold}, clients wait for a script instead of getting BUSY`, async (t) => {
        const { server, client, set } = await prepare(t);
        await set("busy-reply-threshold", threshold);
        let isDone = false;
        const script = "local start = os.clock() while os.clock() - start < 0.2 do end";
        const running = client.call("EVAL", script, 0).finally(() => (isDone = true));
        await until(async () => (await server.call("PING")) === "PONG" && isDone);
        assert.equal(await running, null);
      });
    }

    test("a lower maxmemory evicts without another write", async (t) => {
      const { server, set } = await prepare(t);
      await server.call("DEBUG", "POPULATE", 100);
      await set("maxmemory-policy", "allkeys-random");
      await set("maxmemory", 1);
      await until(async () => (await server.call("DBSIZE")) === "0");
    });

    test("client-query-buffer-limit applies to an open connection", async (t) => {
      const { client, set } = await prepare(t);
      await client.call("PING");
      await set("client-query-buffer-limit", "1mb");
      client.send(`*2\r\n$4\r\nECHO\r\n$3000000\r\n${"x".repeat(2_000_000)}`);
      await client.closed;
    });

    test("latency-tracking-info-percentiles chooses the percentiles", async (t) => {
      const { server, set } = await prepare(t);
      await set("latency-tracking-info-percentiles", "25 75.5");
      assert.match(await server.call("INFO", "latencystats"), /usec_flushall:p25=[\d.]+,p75\.5=[\d.]+\r/);
    });

    test("total_blocking_keys_on_nokey counts the keys of XREADGROUP", async (t) => {
      const { server, client } = await prepare(t);
      const other = await Raw.open(server.port);
      t.after(() => other.close());
      for (const key of ["a", "b"]) await server.call("XGROUP", "CREATE", key, "g", "$", "MKSTREAM");
      const blocked = client.call("XREADGROUP", "GROUP", "g", "c", "BLOCK", 0, "STREAMS", "a", "b", ">", ">");
      other.send("XREAD BLOCK 0 STREAMS b c $ $\r\n");
      await fieldBecomes(server, "total_blocking_keys", "3");
      await fieldBecomes(server, "blocked_clients", "2");
      assert.equal(await field(server, "total_blocking_keys_on_nokey"), "2");
      await server.call("DEL", "a");
      await blocked;
      assert.equal(await field(server, "total_blocking_keys_on_nokey"), "0");
    });

    test("avg_ttl finds a rare expiring key", async (t) => {
      const { server } = await prepare(t);
      await server.call("DEBUG", "POPULATE", 20_000);
      await server.call("SET", "rare", 1, "EX", 1000);
      await until(async () => /avg_ttl=9\d{5},/.test(await field(server, "db0")), { timeoutMs: 20_000 });
    });

    test("bind-source-addr is the source of a replica's next connection", needsLinux, async (t) => {
      const { server, set } = await prepare(t);
      const master = await startPeer(t);
      t.after(() => server.call("REPLICAOF", "NO", "ONE"));
      await set("bind-source-addr", "127.0.0.2");
      await server.call("REPLICAOF", "127.0.0.1", master.port);
      await master.calledFrom("127.0.0.2");
      assert.deepEqual([...master.sources], ["127.0.0.2"]);
      // An IPv6 source cannot reach this master, so it is not used.
      await server.call("CONFIG", "SET", "bind-source-addr", "::1");
      await master.calledFrom("127.0.0.1");
      if (kind === "cachelet") await until(() => server.output().includes("bind-source-addr ::1 is not used"));
    });

    test("MIGRATE uses bind-source-addr only in Cachelet", needsLinux, async (t) => {
      const { server, client, set } = await prepare(t);
      const target = await startPeer(t);
      await set("bind-source-addr", "127.0.0.3");
      await server.call("SET", "a", 1);
      await client.call("MIGRATE", "127.0.0.1", target.port, "a", 0, 5000);
      await target.calledFrom(kind === "cachelet" ? "127.0.0.3" : "127.0.0.1");
    });

    test(
      "bind-source-addr applies to the cluster bus, and announced addresses change at once",
      needsLinux,
      async (t) => {
        const cluster = ["--cluster-enabled", "yes", "--cluster-port", await freePort(), "--dir", folder()];
        const node = await start[kind](...cluster, "--bind-source-addr", "127.0.0.4");
        await node.call("CLUSTER", "ADDSLOTS", 0);
        const announced = { ip: "127.0.0.9", port: 1, "bus-port": 2, hostname: "node.test" };
        for (const [name, value] of Object.entries(announced))
          await node.call("CONFIG", "SET", `cluster-announce-${name}`, value);
        assert.match(await node.call("CLUSTER", "NODES"), / 127\.0\.0\.9:1@2,node\.test/);
        await node.call("CONFIG", "SET", "cluster-preferred-endpoint-type", "hostname");
        assert.match(await node.call("CLUSTER", "SLOTS"), /^0,0,node\.test,1,/);

        const peer = await startPeer(t);
        await node.call("CLUSTER", "MEET", "127.0.0.1", peer.port, peer.port);
        await peer.calledFrom("127.0.0.4");
        await node.stop("SIGKILL");
      },
    );

    test("bind-source-addr applies to Sentinel", needsLinux, async (t) => {
      const master = await startPeer(t);
      const monitor = `monitor main 127.0.0.1 ${master.port} 1`;
      const sentinel = await startSentinel(kind, [monitor], ["bind-source-addr 127.0.0.5"]);
      t.after(() => sentinel.stop());
      await master.calledFrom("127.0.0.5");
    });
  });
}

test("bind-source-addr applies to replication over TLS", needsLinux, async (t) => {
  const dir = folder();
  certify(dir);
  const [cert, key, ca] = ["server.crt", "server.key", "ca.crt"].map((name) => join(dir, name));
  const master = await startPeer(t, (accept) =>
    createTlsServer({ cert: readFileSync(cert), key: readFileSync(key) }).on("connection", accept),
  );
  const tls = ["--tls-replication", "yes", "--tls-cert-file", cert, "--tls-key-file", key, "--tls-ca-cert-file", ca];
  await start.cachelet(...tls, "--bind-source-addr", "127.0.0.6", "--replicaof", "127.0.0.1", master.port);
  await master.calledFrom("127.0.0.6");
});
