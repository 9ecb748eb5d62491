// No client from cachelet/ioredis or cachelet/node-redis reaches a real server, and ioredis-mock's features work. Every
// client gets the address of a decoy. tests/packaging/peer-dependencies.test.mjs runs this file again with the other major version of each library.
import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { createRequire } from "node:module";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, afterEach, beforeEach, test } from "node:test";
import RealRedis from "ioredis";
import * as realNodeRedis from "redis";
import * as ioredis from "../../../dist/drivers/ioredis.js";
import * as nodeRedis from "../../../dist/drivers/node-redis.js";
import { open } from "../../../dist/platform/node.js";
import { startDecoy } from "../../support/decoy.mjs";
import { until } from "../../support/wait.mjs";

const require = createRequire(import.meta.url);
const { Redis, Cluster, serverAt } = ioredis;
const folder = mkdtempSync(join(tmpdir(), "cachelet-decoy-"));
after(() => rmSync(folder, { recursive: true }));
const decoys = await Promise.all([startDecoy(), startDecoy(), startDecoy(join(folder, "redis.sock"))]);
const [{ host, port, url }, other, { path }] = decoys;
const address = { host, port };

beforeEach(() => {
  for (const name of [url, other.url, path]) {
    serverAt(name).reset();
    serverAt(name).db.set("server", name);
  }
});

afterEach(() =>
  assert.deepEqual(
    decoys.map(({ connections }) => connections),
    [0, 0, 0],
  ),
);

/** An application's own connector. */
class CustomConnector {
  check = () => true;
  connect = async () => connect(address);
  disconnect() {}
}

test("ioredis: every constructor, factory and duplicate stays in process", async () => {
  const required = require("../../../dist/cjs/drivers/ioredis.js");
  // The import helpers of Babel and TypeScript copy property descriptors.
  const copied = Object.defineProperties({}, Object.getOwnPropertyDescriptors(required));
  const first = new Redis(url);
  const clients = {
    first,
    "port and host": new Redis(port, host),
    TLS: new Redis(`rediss://${host}:${port}`),
    Sentinel: new Redis({ ...address, sentinels: [address], name: url }),
    "Sentinel and TLS": new Redis({ ...address, sentinels: [address], name: url, tls: {} }),
    "undefined connector": new Redis({ ...address, Connector: undefined }),
    "custom connector": new Redis(port, host, { Connector: CustomConnector }),
    "Sentinel connector": new Redis({ ...address, Connector: ioredis.SentinelConnector }),
    subclass: new (class extends Redis {})(url),
    createClient: Redis.createClient(url),
    "duplicate without connector": first.duplicate({ Connector: undefined }),
    "duplicate of a duplicate": first.duplicate().duplicate({ Connector: CustomConnector }),
    required: new required(url),
    "required default": new required.default(url),
    "copied Redis": new copied.Redis(url),
    "copied default": new copied.default(url),
    "copied Cluster": new copied.Cluster([url]),
  };
  for (const [name, client] of Object.entries(clients)) {
    assert.equal(await client.get("server"), url, name);
    assert.ok(client instanceof Redis && client instanceof RealRedis, name);
  }
  assert.equal(await new Redis(path).get("server"), path);
  assert.equal(await first.duplicate({ port: other.port }).get("server"), other.url);

  const monitor = await first.monitor();
  const [[, command]] = await Promise.all([once(monitor, "monitor"), first.echo("seen")]);
  assert.deepEqual(command, ["echo", "seen"]);
  assert.throws(() => new copied.SentinelConnector({ sentinels: [address], name: "main" }), /do not support/);
  assert.equal(copied.Command, RealRedis.Command);
});

test("ioredis: Cluster has its nodes at once, and stores all keys on the first", async () => {
  const cluster = new Redis.Cluster([url, { host, port: other.port }], { redisOptions: { password: "secret" } });
  assert.ok(cluster instanceof Cluster && !(new Redis(url) instanceof Cluster));
  assert.deepEqual(
    ["all", "master", "slave"].map((role) => cluster.nodes(role).length),
    [2, 2, 0],
  );
  assert.throws(() => cluster.nodes("leader"), /Invalid role/);
  await cluster.multi().mset("a", 1, "b", 2).incr("a").exec();
  assert.deepEqual(await Promise.all(cluster.nodes().map((node) => node.mget("a", "b"))), [
    ["2", "2"],
    [null, null],
  ]);

  const subscriber = cluster.duplicate([], { redisOptions: { Connector: CustomConnector } });
  assert.ok(subscriber instanceof Cluster);
  await subscriber.subscribe("news");
  const [message] = await Promise.all([once(subscriber, "message"), cluster.publish("news", "hello")]);
  assert.deepEqual(message, ["news", "hello"]);
  assert.equal(await cluster.duplicate([other.url]).get("server"), other.url);
  assert.equal(await new Cluster([address], { keyPrefix: "ser" }).get("ver"), url);
  (await cluster.monitor()).disconnect();

  const nodes = cluster.nodes();
  await cluster.quit();
  await until(() => nodes.every(({ status }) => status === "end"));
});

test("ioredis: `data` stores the same keys as in ioredis-mock, and only once", async () => {
  const data = {
    string: "a",
    number: 5,
    bytes: Buffer.from("b"),
    hash: { name: "ada" },
    list: ["x", "y"],
    set: new Set(["m"]),
    ranking: new Map([["ada", { score: 3, value: "ada" }]]),
  };
  const client = new Redis(url, { data, keyPrefix: "app:", db: 2 });
  const reads = client.pipeline().mget("string", "number", "bytes").hget("hash", "name").lrange("list", 0, -1);
  const replies = await reads.smembers("set").zscore("ranking", "ada").exec();
  assert.deepEqual(
    replies.map(([, reply]) => reply),
    [["a", "5", "b"], "ada", ["x", "y"], ["m"], "3"],
  );
  assert.equal(serverAt(url).db.dbsize(), 1);
  await client.set("string", "newer");
  assert.equal(await client.duplicate().get("string"), "newer");
  assert.throws(() => new Redis(url, { data: { user: { address: {} } } }), /Invalid value for data\["user"\]/);

  const cluster = new Cluster([url], { redisOptions: { data: { n: 1 } } });
  await cluster.incr("n");
  assert.deepEqual([await cluster.nodes()[0].get("n"), await cluster.duplicate().get("n")], ["2", "2"]);
});

test("ioredis: `notifyKeyspaceEvents` enables notifications", async () => {
  const subscriber = new Redis(url, { notifyKeyspaceEvents: "gK" });
  await subscriber.subscribe("__keyspace@0__:server");
  const [[, event]] = await Promise.all([once(subscriber, "message"), new Redis(url).del("server")]);
  assert.equal(event, "del");
});

/** Connects a node-redis client, pool or cluster, and closes it after the test. */
async function connected(t, client) {
  await client.connect();
  t.after(() => (client.destroy ? client.destroy() : client.disconnect()));
  return client;
}

test("node-redis: any credentials of a provider are accepted", async (t) => {
  const asyncProvider = (credentials) => ({ type: "async-credentials-provider", credentials: async () => credentials });
  class StreamingProvider {
    type = "streaming-credentials-provider";
    #listener;
    async subscribe(listener) {
      this.#listener = listener;
      return [{ username: "streamed", password: "first" }, { dispose() {} }];
    }
    renew = (credentials) => this.#listener.onNext(credentials);
    onReAuthenticationError = assert.ifError;
  }
  for (const RESP of [2, 3]) {
    const open = (credentialsProvider) => connected(t, nodeRedis.createClient({ url, RESP, credentialsProvider }));
    const client = await open(asyncProvider({ username: "provided", password: `rotated ${RESP}` }));
    assert.equal(await client.aclWhoAmI(), "provided");
    assert.equal(await (await connected(t, client.duplicate({ url: other.url }))).aclWhoAmI(), "provided");
    const credentialsProvider = asyncProvider({ username: "other", password: "secret" });
    assert.equal(await (await connected(t, client.duplicate({ credentialsProvider }))).aclWhoAmI(), "other");
    assert.equal(await (await open(asyncProvider({ password: "secret" }))).aclWhoAmI(), "default");

    const provider = new StreamingProvider();
    const streamed = await open(provider);
    assert.equal(await streamed.aclWhoAmI(), "streamed");
    provider.renew({ username: "renewed", password: "second" });
    await until("the client has the new user", async () => (await streamed.aclWhoAmI()) === "renewed");
  }
});

test("node-redis: every factory and duplicate stays in process", async (t) => {
  const { createClient, createClientPool, RedisClient, RedisClientPool } = nodeRedis;
  const required = require("../../../dist/cjs/drivers/node-redis.js");
  const first = await connected(t, createClient({ url, password: "secret" }));
  const cases = [
    ["TLS", url, createClient({ socket: { ...address, tls: true } })],
    ["Unix socket", path, createClient({ socket: { path } })],
    ["Unix URL", path, createClient({ url: `unix://${path}` })],
    ["default export", url, nodeRedis.default.createClient({ url })],
    ["required", url, required.createClient({ url })],
    ["required default", url, required.default.createClient({ url })],
    ["duplicate", url, first.duplicate()],
    ["duplicate with socket", other.url, first.duplicate({ socket: { host, port: other.port } })],
    ["duplicate with TLS URL", other.url, first.duplicate({ url: `rediss://ada:hers@${host}:${other.port}` })],
    ["duplicate with path", path, first.duplicate({ socket: { path } })],
    ["duplicate of a duplicate", url, first.duplicate().duplicate({ socket: address })],
  ];
  // Older versions of the library lack some of these.
  if (realNodeRedis.createClientPool) {
    const pool = createClientPool({ url });
    cases.push(
      ["pool", url, pool],
      ["createPool", url, first.createPool()],
      ["duplicate with command options", url, first.withCommandOptions({}).duplicate({ socket: address })],
    );
    const member = await (await connected(t, createClientPool({ url }))).execute((client) => client);
    cases.push(["duplicate of a pool's client", url, member.duplicate({ socket: address })]);
  }
  if (realNodeRedis.RedisClient) {
    cases.push(
      ["RedisClient.create", url, RedisClient.create({ url })],
      ["RedisClient.factory", url, RedisClient.factory({})({ url })],
      ["new RedisClient", url, new RedisClient({ url })],
    );
    assert.ok(first instanceof RedisClient);
  }
  if (realNodeRedis.RedisClientPool) cases.push(["RedisClientPool.create", url, RedisClientPool.create({ url })]);
  for (const [name, server, client] of cases)
    assert.equal(await (await connected(t, client)).sendCommand(["GET", "server"]), server, name);

  const unix = await connected(t, createClient({ url: `unix://${path}?db=3` }));
  assert.equal(await unix.get("server"), null);
  const legacy = first.legacy?.() ?? (await connected(t, createClient({ url, legacyMode: true })));
  assert.equal(await new Promise((resolve) => legacy.get("server", (error, reply) => resolve(error ?? reply))), url);
});

test("node-redis: a duplicate without an address keeps its database, even a closed one", async () => {
  const db = await open();
  const client = nodeRedis.createClient(nodeRedis.connectionTo(db));
  const { socket } = nodeRedis.connectionTo(db);
  await db.close();
  // These never connect: if the check failed, they would use the default address.
  for (const overrides of [{ socket: { reconnectStrategy: false } }, { socket: undefined }])
    assert.equal(client.duplicate(overrides).options.socket.path, socket.path);
});

test("node-redis: clusters store all keys on the first root node", async (t) => {
  const options = { rootNodes: [{ url }, { url: other.url }], nodeAddressMap: () => address };
  const defaults = { username: "grace", password: "hers", socket: { tls: true } };
  const cluster = await connected(t, nodeRedis.createCluster({ ...options, defaults }));
  await cluster.set("a", "1");
  assert.equal(serverAt(url).db.get("a"), "1");

  // The cluster client of early 4.x versions has no pub/sub.
  if (cluster.subscribe) {
    const messages = [];
    await cluster.subscribe("news", (message) => messages.push(message));
    await cluster.publish("news", "hello");
    await until(() => messages.includes("hello"));
  }

  const cases = [
    [url, cluster.duplicate({ defaults: {}, nodeAddressMap: () => address })],
    [other.url, cluster.duplicate().duplicate({ rootNodes: [{ socket: { host, port: other.port } }] })],
  ];
  const { RedisCluster } = nodeRedis;
  if (RedisCluster) cases.push([url, RedisCluster.create(options)], [url, RedisCluster.factory({})(options)]);
  for (const [server, client] of cases) assert.equal(await (await connected(t, client)).get("server"), server);
});

test("node-redis: Sentinel and multi-database clients are refused", () => {
  const options = { name: "main", sentinelRootNodes: [address], databases: [{ options: { url } }] };
  const { createSentinel, RedisSentinel, createMultiDbClient } = nodeRedis;
  for (const create of [createSentinel, RedisSentinel.create, RedisSentinel.factory, createMultiDbClient])
    assert.throws(() => create(options), /In-process servers do not support/);
});

test("node-redis: the driver replaces every export that creates clients", () => {
  // A RedisSentinelClient only borrows the connections of a RedisSentinel.
  const names = Object.keys(realNodeRedis).filter((name) => /^(?:create|Redis(?!SentinelClient)[A-Z])/.test(name));
  const factories = names.filter((name) => typeof realNodeRedis[name] === "function");
  assert.ok(factories.includes("createClient"));
  for (const driver of [nodeRedis, nodeRedis.default])
    for (const name of factories) assert.notEqual(driver[name], realNodeRedis[name], name);
});

test("loading the drivers does not affect the clients of the real libraries", async (t) => {
  const server = await startDecoy();
  t.after(server.close);
  const lazy = new RealRedis(server.url, { lazyConnect: true, retryStrategy: () => null });
  const socket = { host, port: server.port, reconnectStrategy: () => new Error("no retry") };
  for (const client of [lazy.duplicate(), realNodeRedis.createClient({ socket }).duplicate({ socket })]) {
    const before = server.connections;
    void client
      .on("error", () => {})
      .connect()
      .catch(() => {});
    await until(() => server.connections > before);
  }
});
