// Replication and Sentinel with `tls-replication`, between Cachelet and Redis.
// needs: openssl, redis-server
import assert from "node:assert/strict";
import { join } from "node:path";
import { after, test } from "node:test";
import { certify } from "../support/certificates.mjs";
import { folder, Link } from "../clients/_redis.mjs";
import { connected, served } from "./servers.mjs";
import { startGroup, switched, until } from "../sentinel/groups.mjs";
import { freePort } from "../clients/_server.mjs";

const { redis, cachelet } = served();

test("replication and Sentinel failover work over TLS between Cachelet and Redis", async () => {
  const dir = folder();
  certify(dir);
  const options = {
    "tls-replication": "yes",
    "tls-cert-file": join(dir, "server.crt"),
    "tls-key-file": join(dir, "server.key"),
    "tls-ca-cert-file": join(dir, "ca.crt"),
  };
  const secured = async (start, ...more) => {
    const port = await freePort();
    return Object.assign(
      await start(
        ...Object.entries(options).flatMap(([name, value]) => [`--${name}`, value]),
        "--tls-port",
        port,
        ...more,
      ),
      { tlsPort: port },
    );
  };
  const master = await secured(redis);
  const replicas = [await secured(cachelet, "--replicaof", "127.0.0.1", master.tlsPort), await secured(redis)];
  await replicas[1].call("REPLICAOF", "127.0.0.1", replicas[0].tlsPort);
  for (const replica of replicas) await connected(replica);
  await master.call("SET", "a", "1");
  await until("both have it", async () =>
    (await Promise.all(replicas.map((replica) => replica.call("GET", "a")))).every((value) => value === "1"),
  );
  await replicas[1].call("REPLICAOF", "127.0.0.1", master.tlsPort);
  await connected(replicas[1]);
  const more = async () => [...Object.entries(options).map((line) => line.join(" ")), `tls-port ${await freePort()}`];
  const sentinels = await startGroup(
    ["cachelet", "cachelet", "redis"],
    { port: master.tlsPort },
    { replicas: 2, more },
  );
  after(() => Promise.all(sentinels.map((sentinel) => sentinel.stop())));
  await master.stop("SIGKILL");
  const port = await switched(sentinels, master.tlsPort);
  const next = replicas.find(({ tlsPort }) => tlsPort === port);
  await until("it is the master", async () => {
    // A server disconnects its clients when its role changes.
    const link = await Link.open(next.port);
    const role = await link.call("ROLE").catch(() => []);
    link.close();
    return String(role[0]) === "master";
  });
});

test("tls-replication is refused without certificates", async () => {
  const server = await cachelet();
  await assert.rejects(server.call("CONFIG", "SET", "tls-replication", "yes"), /Unable to update TLS configuration/);
});
