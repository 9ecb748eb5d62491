// `cachelet import SOURCE_URL` and `cachelet export SOURCE_URL FILE`, from real Redis and from stand-ins for hosted services.
// needs: redis-server, redis-json, openssl
import assert from "node:assert/strict";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { createServer as createHttpServer } from "node:http";
import { createServer } from "node:net";
import { join } from "node:path";
import { createServer as createTlsServer } from "node:tls";
import { openSync } from "../../../dist/platform/node.js";
import { importRdbSync } from "../../../dist/rdb.js";
import { redisJsonModule } from "../../../scripts/redis-json.mjs";
import { referenceServer } from "../../../scripts/servers.mjs";
import { folder, Link, servedRedis } from "../../clients/_redis.mjs";
import { freePort, startServer } from "../../clients/_server.mjs";
import { runsAllCases, sampledTest } from "../../memory/support/selection.mjs";
import { certify } from "../../support/certificates.mjs";
import { startDecoy } from "../../support/decoy.mjs";
import { until } from "../../support/wait.mjs";
import { listen, notAvailable, startProxy, startUpstash, textOf } from "./hosted.mjs";
import { addLargeKey, addSmallKeys, FAR_FUTURE, fileOf, MB, stateOfFile, TYPES } from "./large-keys.mjs";
import { relabelled } from "./relabelled.mjs";
import { BINARY_KEY, library } from "./sample-data.mjs";
import { fails, run, succeeds } from "./transfer.mjs";

const test = sampledTest(/size and rate limits/, /vanish, repeat or change/, /own credentials/, /is incomplete/);

const { servers, redis } = servedRedis();
const jsonModule = await redisJsonModule();
const TOKEN = "source-secret";
const withToken = { CACHELET_SOURCE_TOKEN: TOKEN };
const newFile = () => join(folder(), "copy.rdb");
const urlOf = ({ port }, login = "") => `redis://${login}127.0.0.1:${port}`;

/** Starts Redis with the data of an RDB file. */
function redisWith(file, ...options) {
  const directory = folder();
  writeFileSync(join(directory, "dump.rdb"), file);
  return redis(directory, "--loadmodule", jsonModule, ...options);
}

/** Every type, large and small, and the values and stream states that are easy to get wrong. */
function addSample(db) {
  for (const type of TYPES) addLargeKey(db, type, 0.6 * MB, `large:${type}`);
  for (const type of TYPES) addLargeKey(db, type, 3_000);
  addSmallKeys(db, 120);
  db.pexpireat("large:list", FAR_FUTURE);
  db.set("binary", BINARY_KEY, { pxat: FAR_FUTURE + 1 });
  db.mset({ "": "", ok: "OK", "\ufeffé": "\ufeff" });
  db.call("ZADD", "scores", "inf", "a", "-inf", BINARY_KEY, "0.1", "c");
  db.call("JSON.SET", "large:json", "$.numbers", '{"big":9007199254740993,"float":1.0,"a b":[]}');
  db.call("XGROUP", "CREATE", "empty", "group", "$", "MKSTREAM");
  db.call("XGROUP", "CREATECONSUMER", "empty", "group", "idle");
  for (let id = 1; id <= 5; id++) db.call("XADD", "trimmed", id, "field", id);
  db.call("XGROUP", "CREATE", "trimmed", "group", 0);
  db.call("XREADGROUP", "GROUP", "group", "reader", "STREAMS", "trimmed", ">");
  db.call("XTRIM", "trimmed", "MAXLEN", 3);
  db.call("XDEL", "trimmed", 5);
}

const textSample = fileOf(addSample);
const fullSample = fileOf((db) => {
  importRdbSync(db, textSample);
  db.call("FUNCTION", "LOAD", library());
  db.select(3);
  db.set(BINARY_KEY, "in database 3", { pxat: FAR_FUTURE });
});

/** A read by type derives delivery times from idle times, so they are set to 0 before the comparison. */
const comparable = (file) =>
  stateOfFile(
    fileOf((db) => {
      importRdbSync(db, typeof file === "string" ? readFileSync(file) : file);
      for (const key of ["stream", "large:stream", "trimmed"]) {
        const deliveries = db.call("XPENDING", key, "group", "-", "+", 10_000);
        db.call("XGROUP", "DESTROY", key, "group");
        db.set(`pending:${key}`, deliveries.map(([id, consumer, , count]) => [id, consumer, count]).join());
      }
      db.select(3);
      if (db.exists(BINARY_KEY)) db.rename(BINARY_KEY, "the binary key");
    }),
  );

/** The counters and consumers of the groups that {@link comparable} removes. */
function groupsOf(file) {
  const db = openFile(file);
  const groups = ["stream", "large:stream", "trimmed"].map((key) => db.call("XINFO", "GROUPS", key));
  void db.close();
  return groups;
}

function openFile(file) {
  const db = openSync();
  importRdbSync(db, typeof file === "string" ? readFileSync(file) : file);
  return db;
}

function assertSame(file, sample) {
  assert.deepEqual(comparable(file), comparable(sample));
  assert.deepEqual(groupsOf(file), groupsOf(sample));
}

async function savedFile({ link, dir }) {
  await link.call("SAVE");
  return join(dir, "dump.rdb");
}

/** Checks with Redis' own flags that no command can write. */
async function assertOnlyReads(commands, link) {
  const harmless = ["AUTH", "HELLO", "INFO", "SELECT", "FUNCTION|LIST"];
  const nameOf = ([name, sub]) => (["FUNCTION", "MEMORY", "XINFO"].includes(name) ? `${name}|${sub}` : name);
  const names = new Set(commands.map(nameOf));
  assert.ok(names.has("SCAN"));
  for (const name of names) {
    const [[, , flags]] = await link.call("COMMAND", "INFO", name);
    assert.ok(flags.includes("readonly") || harmless.includes(name), name);
  }
}

test("an import copies every type, database and library, and only reads the source", async () => {
  const [source, target] = await Promise.all([redisWith(fullSample), redis(folder(), "--loadmodule", jsonModule)]);
  const proxy = await startProxy(source.port);
  const output = await succeeds("import", proxy.url, "-p", target.port, "--progress");
  assert.match(output, /^142 keys imported into/);
  assert.match(output, /reading 127.0.0.1:\d+ {2}\[#{20}\] 100 %[^]*read 142 keys .* not a snapshot/);
  assertSame(await savedFile(target), fullSample);
  assert.equal((await target.link.call("FUNCTION", "LIST")).length, 1);
  await assertOnlyReads(proxy.commands, source.link);
  assert.ok(!proxy.commands.some(([name]) => name === "TYPE"), "DUMP was enough");

  proxy.commands.length = 0;
  await fails(/holds 142 keys/, "import", proxy.url, "-p", target.port);
  assert.deepEqual(proxy.commands, []);
});

test("a source that forbids DUMP, INFO and others is read by type", async () => {
  const source = await redisWith(fullSample, "--rename-command", "MEMORY", "");
  const rules = ["+@all", "-@write", "-@admin", "-dump", "-info", "-ping", "-function", "-cluster"];
  await source.link.call("ACL", "SETUSER", "reader", "on", `>${TOKEN}`, "~*", ...rules);
  const file = newFile();
  const url = urlOf(source, `reader:${TOKEN}@`);
  await fails(/incomplete: 142 keys[^]*not copied: any function libraries .*NOPERM/, "export", url, file);
  await source.link.call("ACL", "SETUSER", "reader", "+function|list");
  assert.match(await succeeds("export", url, file), /142 keys/);
  assertSame(file, fullSample);
  const db = openFile(file);
  assert.ok(db.call("XPENDING", "trimmed", "group", "-", "+", 1)[0][2] > 0, "the idle time is kept");
  await db.close();
});

test("a REST source is copied within its size and rate limits, although its DUMP is unreadable", async () => {
  const source = await redisWith(textSample);
  const refusals = {
    4: [429, "slow down"],
    9: [200, "Your database has been temporarily rate-limited, please contact support"],
    12: [503, "unavailable"],
  };
  let count = 0;
  const upstash = await startUpstash(source.port, {
    token: TOKEN,
    maxBytes: 12_000,
    refuse: (number) => refusals[number],
    intercept([name], forward) {
      if (["MEMORY", "FUNCTION"].includes(name)) return notAvailable(name);
      if (++count === 200) return new Error("ERR rate limit exceeded");
      return name === "DUMP" ? Buffer.from("a format of its own") : forward();
    },
  });
  const file = newFile();
  const { status, output } = await run(["export", upstash.url, file], withToken);
  assert.equal(status, 0, output);
  assert.match(output, /refusing requests, so the copy slows down/);
  assertSame(file, textSample);
  await assertOnlyReads(upstash.commands, source.link);
  assert.ok(upstash.commands.filter(([name]) => name === "DUMP").length < 40, "DUMP is abandoned");
});

test("an exhausted quota stops the import, and the target is unchanged", async () => {
  const [source, target] = await Promise.all([redis(), redis()]);
  await source.link.call("DEBUG", "POPULATE", 2_000);
  let count = 0;
  const exhausted = new Error("ERR max requests limit exceeded. Limit: 2500, Usage: 2500");
  const intercept = (_, forward) => (++count > 2_500 ? exhausted : forward());
  const upstash = await startUpstash(source.port, { token: TOKEN, intercept });
  const message = /exhausted its quota \(ERR max requests limit exceeded.*Nothing was imported/;
  await fails(message, "import", `${upstash.url}?_token=${TOKEN}`, "-p", target.port);
  assert.equal(await target.link.call("DBSIZE"), 0);
  assert.ok(count <= 3_500, "no request follows the refusal");
});

test("keys may vanish, repeat or change during the copy, and those that cannot be read are named", async () => {
  const source = await redis();
  const { link } = source;
  await link.call("MSET", "gone", 1, "expires", 1, "retyped", 1, "secret", 1, "bloom", 1, "twice", 1);
  const elements = Array.from({ length: 6_000 }, (_, at) => at);
  for (const key of ["queue", "busy"]) await link.call("RPUSH", key, ...elements);
  let hasPopped = false;
  const proxy = await startProxy(source.port, async ([name, key, start], forward) => {
    if (name === "DUMP") return notAvailable(name);
    if (name === "SCAN") {
      const [, keys] = await forward();
      return [Buffer.from(key === "0" ? "1" : "0"), [...keys, ...keys]];
    }
    if (key === "secret") return new Error("NOPERM No permissions to access a key");
    if (name === "TYPE" && key === "bloom") return "MBbloom--";
    if (name === "TYPE" && key === "gone") await link.call("DEL", key);
    if (name === "GETRANGE" && key === "expires") await link.call("PEXPIREAT", key, 1);
    if (name === "GETRANGE" && key === "retyped") await Promise.all([link.call("DEL", key), link.call("SADD", key, 2)]);
    if (name === "LRANGE" && start !== "0" && (key === "busy" || !hasPopped)) {
      hasPopped ||= key === "queue";
      await link.call("LPOP", key);
    }
    return forward();
  });
  const file = newFile();
  writeFileSync(file, "previous");
  const { status, output } = await run(["export", proxy.url, file]);
  assert.equal(status, 1, output);
  assert.deepEqual(output.match(/(?:not copied|incomplete): key.*/g).sort(), [
    'incomplete: key "busy" of database 0: it kept changing while it was read in pieces',
    'not copied: key "bloom" of database 0: unsupported type MBbloom--',
    'not copied: key "secret" of database 0: NOPERM No permissions to access a key',
  ]);
  assert.match(output, /copy.rdb.incomplete: 4 keys[^]*2 keys expired or were deleted/);
  assert.equal(readFileSync(file, "utf8"), "previous");
  const db = openFile(`${file}.incomplete`);
  assert.deepEqual(db.keys("*").sort(), ["busy", "queue", "retyped", "twice"]);
  assert.deepEqual(db.call("SMEMBERS", "retyped"), ["2"]);
  assert.deepEqual(db.lrange("queue", 0, -1), elements.slice(1).map(String));
  await db.close();
});

test("the source and the target each get only their own credentials", async () => {
  const directory = folder();
  certify(directory);
  const path = (name) => join(directory, name);
  const pem = (name) => readFileSync(path(name));
  const [source, target] = await Promise.all([redis(), redis()]);
  await source.link.call("SET", "key", "value");
  const accept = ([name], forward) => (name === "AUTH" ? "OK" : forward());
  /** Terminates TLS before a recording proxy, and notes the client certificates. */
  async function secure({ port }) {
    const proxy = await startProxy(port, accept);
    const certificates = [];
    const tls = { key: pem("server.key"), cert: pem("server.crt"), requestCert: true, rejectUnauthorized: false };
    const server = createTlsServer(tls, async (socket) => {
      certificates.push(socket.getPeerCertificate().subject?.CN);
      const { socket: plain } = await Link.open(proxy.port);
      plain.removeAllListeners("data");
      socket
        .on("error", () => {})
        .pipe(plain)
        .pipe(socket);
    });
    const logins = () => [...new Set(proxy.commands.filter(([name]) => name === "AUTH").map(String))];
    return { port: await listen(server), certificates, logins, tls };
  }
  const [from, to] = [await secure(source), await secure(target)];
  const toTarget = ["-u", `rediss://127.0.0.1:${to.port}`, "--replace", "--insecure", "--user", "writer"];
  toTarget.push("--cert", path("client.crt"), "--key", path("client.key"));
  const env = { REDISCLI_AUTH: "target-secret", CACHELET_TOKEN: "target-token" };
  const trusting = { ...env, NODE_EXTRA_CA_CERTS: path("ca.crt") };
  const importFrom = (url, variables) => run(["import", url, ...toTarget], variables);

  const url = `rediss://127.0.0.1:${from.port}`;
  assert.match((await importFrom(url, env)).output, /cannot connect to the source .*certificate/);
  assert.match((await importFrom(url, trusting)).output, /^1 keys imported/);
  assert.deepEqual(from.logins(), []);
  assert.match((await importFrom(url, { ...trusting, ...withToken })).output, /^1 keys imported/);
  assert.deepEqual(from.logins(), [`AUTH,${TOKEN}`]);
  assert.deepEqual(from.certificates, [undefined, undefined]);

  const upstash = await startUpstash(source.port, { token: TOKEN, tls: from.tls });
  const upstashEnv = { ...trusting, UPSTASH_REDIS_REST_TOKEN: TOKEN, UPSTASH_REDIS_REST_URL: upstash.url };
  const other = await importFrom(upstash.url, { ...upstashEnv, UPSTASH_REDIS_REST_URL: `${upstash.url}/other` });
  assert.match(other.output, /refused the login.*CACHELET_SOURCE_TOKEN/);
  assert.equal(upstash.requests[0].headers.authorization, undefined);
  assert.match((await importFrom(upstash.url, upstashEnv)).output, /^1 keys imported/);
  assert.doesNotMatch(JSON.stringify(upstash.requests), /target-/);
  assert.deepEqual(to.logins(), ["AUTH,writer,target-secret"]);
  assert.deepEqual([...new Set(to.certificates)], ["client"]);
});

test("neither a redirect nor an error message leaks a credential", async () => {
  const decoy = await startDecoy();
  const location = `http://127.0.0.1:${decoy.port}/?_token=${TOKEN}`;
  const redirecting = await listen(createHttpServer((_, response) => response.writeHead(307, { location }).end()));
  const source = await redis(folder(), "--rename-command", "AUTH", "", "--rename-command", "SCAN", "");
  const upstash = await startUpstash(source.port, { token: "another" });
  for (const [url, message] of [
    [`http://:${TOKEN}@127.0.0.1:${redirecting}`, /Redirects are not followed/],
    [`${upstash.url}/?_token=${TOKEN}`, /refused the login \(NOAUTH WRONGPASS Bearer …\)/],
    [urlOf(source, `:${TOKEN}@`), /cannot connect to the source .*AUTH failed/],
    [urlOf(source), /cannot list the keys/],
    [`redis://user:${TOKEN}/x@127.0.0.1`, /invalid source URL/],
  ]) {
    const { status, output } = await run(["export", url, newFile()]);
    assert.match(output, message);
    assert.ok(status === 1 && !output.includes(TOKEN), output);
  }
  assert.equal(decoy.connections, 0);
  await decoy.close();
});

test("a REST source names the binary keys and the databases that it cannot address", async () => {
  const source = await redis();
  await source.link.call("MSET", BINARY_KEY, 1, "text", BINARY_KEY);
  await source.link.call("HSET", "hash", BINARY_KEY, 1, "field", 2);
  await source.link.call("HPEXPIREAT", "hash", FAR_FUTURE, "FIELDS", 1, "field");
  await source.link.call("COPY", "text", "text", "DB", 2);
  const intercept = ([name], forward) => (name === "DUMP" ? notAvailable(name) : forward());
  const upstash = await startUpstash(source.port, { token: TOKEN, intercept });
  const storage = join(folder(), "data");
  const { status, output } = await run(["import", upstash.url, "--storage", storage], withToken);
  assert.equal(status, 1, output);
  assert.ok(output.includes(String.raw`not copied: key "\x00\xff\xc3(\x0d\x0a" of database 0: ERR a REST API cannot`));
  assert.match(output, /holds 2 keys[^]*not copied: database 2 with 1 keys/);
  assert.match(output, /incomplete: key "hash" of database 0: a field was copied without its TTL/);
  const file = newFile();
  await succeeds("export", file, "--storage", storage);
  const db = openFile(file);
  assert.deepEqual(db.call("HPEXPIRETIME", "hash", "FIELDS", 2, "field", BINARY_KEY), [FAR_FUTURE, -1]);
  await db.close();
});

test("Cachelet's REST API is a source, and its cluster is a target and a source", async () => {
  const sample = newFile();
  writeFileSync(sample, textSample);
  const args = ["--cluster-port", String(await freePort(2))];
  const [single, cluster] = [await startServer(), await startServer({ workers: 2, args })];
  servers.push(single, cluster);
  await succeeds("import", sample, "-p", single.port);
  assert.match(await succeeds("import", single.url, "-p", cluster.port), /^141 keys imported into the cluster/);
  const file = newFile();
  await succeeds("export", urlOf(cluster), file, "--aof");
  assertSame(file, textSample);
  await fails(/not copied: the keys of any other masters/, "export", cluster.url, file);
});

test("a node that forbids CLUSTER does not pass for the whole cluster", async () => {
  const node = await redis(folder(), "--cluster-enabled", "yes", "--cluster-port", await freePort());
  await node.link.call("CLUSTER", "ADDSLOTSRANGE", 0, 16383);
  await until(async () => textOf(await node.link.call("CLUSTER", "INFO")).includes("state:ok"));
  await node.link.call("MSET", "{a}1", 1, "{a}2", 2);
  await node.link.call("ACL", "SETUSER", "default", "-cluster", "-info");
  await fails(/2 keys[^]*not copied: the keys of any other masters/, "export", urlOf(node), newFile());
});

test("a URL can select a database, and export -u also falls back to reads by type", async () => {
  const source = await redisWith(fullSample, "--rename-command", "DUMP", "");
  const file = newFile();
  assert.match(await succeeds("export", `${urlOf(source)}/3`, file), /: 1 keys[^]*skipped database 0 with 141 keys/);
  await succeeds("export", file, "-u", urlOf(source));
  assertSame(file, fullSample);
  await source.link.call("ACL", "SETUSER", "default", "-select", "-function");
  await fails(/not copied: database 3 with 1 keys: NOPERM[^]*not copied: 1 function/, "export", urlOf(source), file);
});

test("--skip-unsupported makes an unsupported type a warning", async () => {
  const source = await redis();
  await source.link.call("MSET", "bloom", 1, "other", 2);
  const proxy = await startProxy(source.port, ([name, key], forward) => {
    if (key !== "bloom") return forward();
    return name === "TYPE" ? "MBbloom--" : notAvailable(name);
  });
  const output = await succeeds("import", proxy.url, "--storage", join(folder(), "data"), "--skip-unsupported");
  assert.match(output, /holds 1 keys[^]*skipped key "bloom" of database 0 of unsupported type MBbloom--/);
});

test("the newer encodings of hashes and sets are read by type, and lost member TTLs are named", async () => {
  const source = await redis();
  await source.link.call("HSET", "hash", "field", "value");
  await source.link.call("SADD", "set", "member");
  const types = { hash: 29, set: 34 };
  const proxy = await startProxy(source.port, ([name, key], forward) =>
    name === "DUMP" ? relabelled([types[key], ...Buffer.alloc(10)], 17) : forward(),
  );
  const file = newFile();
  await fails(/incomplete: key "set" of database 0: its members lose their TTLs/, "export", proxy.url, file);
  const db = openFile(`${file}.incomplete`);
  assert.deepEqual([db.hget("hash", "field"), db.sismember("set", "member")], ["value", 1]);
  await db.close();
});

/** Only the long form needs other versions. */
const versions = runsAllCases ? await Promise.all(["redis6", "redis8", "valkey"].map(referenceServer)) : [];
const [redis6, ...newest] = versions.map((program) => servedRedis(program).redis);

test("Redis 6 keeps its TTLs and streams without DUMP", async () => {
  const { link, port } = await redis6(folder(), "--rename-command", "DUMP", "");
  await link.call("HSET", "hash", "field", "value");
  await link.call("PEXPIREAT", "hash", FAR_FUTURE);
  await link.call("XADD", "stream", "1-1", "field", "value");
  await link.call("XGROUP", "CREATE", "stream", "group", 0);
  await link.call("XREADGROUP", "GROUP", "group", "reader", "STREAMS", "stream", ">");
  const file = newFile();
  await succeeds("export", urlOf({ port }), file);
  const db = openFile(file);
  assert.equal(Math.round(db.pexpiretime("hash") / 1e6), FAR_FUTURE / 1e6);
  assert.deepEqual(db.call("XPENDING", "stream", "group").slice(0, 2), [1, "1-1"]);
  await db.close();
});

test("the newest servers are sources, with or without DUMP", async () => {
  for (const start of newest) {
    const { link, port } = await start();
    await link.call("HSETEX", "hash", "PXAT", FAR_FUTURE, "FIELDS", 1, "field", "value");
    await link.call("XADD", "stream", "1-1", "field", "value");
    for (const rule of ["+dump", "-dump"]) {
      await link.call("ACL", "SETUSER", "default", rule);
      const file = newFile();
      await succeeds("export", urlOf({ port }), file);
      const db = openFile(file);
      assert.deepEqual([db.call("HPEXPIRETIME", "hash", "FIELDS", 1, "field"), db.xlen("stream")], [[FAR_FUTURE], 1]);
      await db.close();
    }
  }
});

test("a very large key is read in pieces, although DUMP is allowed", async () => {
  const sample = fileOf((db) => addLargeKey(db, "list", 40 * MB));
  const proxy = await startProxy((await redisWith(sample)).port);
  const file = newFile();
  await succeeds("export", proxy.url, file);
  assert.deepEqual(stateOfFile(file), stateOfFile(sample));
  assert.ok(!proxy.commands.some(([name]) => name === "DUMP"));
});

test("a source that is silent, absent or always throttled fails instead of hanging", async () => {
  const silent = await listen(createServer((socket) => socket.resume()));
  const throttled = await startUpstash((await redis()).port, { token: TOKEN, refuse: () => [429, "slow down"] });
  const file = newFile();
  const absent = urlOf({ port: await freePort() });
  const check = (message, url) => fails(message, "export", url, file, "--wait", 1);
  await Promise.all([
    ...["redis", "rediss", "http"].map((scheme) =>
      check(/no reply within 5 seconds/, `${scheme}://127.0.0.1:${silent}`),
    ),
    check(/has refused requests for 1 seconds .*raise --wait/, `${throttled.url}?_token=${TOKEN}`),
    check(/cannot connect to the source .*ECONNREFUSED/, absent),
  ]);
  assert.ok(!existsSync(file));
});

test("a source URL cannot be combined with another source", async () => {
  const url = urlOf({ port: await freePort() });
  await fails(/-a does not apply to a source URL/, "export", url, newFile(), "-a", "password");
  await fails(/expected a file or a source URL/, "import", url, newFile());
  await fails(/expected one source URL/, "import", url, url);
  await fails(/must start with redis:/, "import", url.replace("redis", "ftp"));
});

test("a rate limit on requests or on commands costs few additional requests", async () => {
  const source = await redis();
  await source.link.call("DEBUG", "POPULATE", 1_000);
  /** Admits `limit` units in each window. A refused request costs nothing. */
  async function copy(limit, windowMs, costOf) {
    let windowEnd = 0;
    let used = 0;
    let accepted = 0;
    function refuse(_, commands) {
      if (Date.now() >= windowEnd) {
        windowEnd = Date.now() + windowMs;
        used = 0;
      }
      if (used + costOf(commands) > limit) return [429, "slow down"];
      used += costOf(commands);
      accepted++;
    }
    const upstash = await startUpstash(source.port, { token: TOKEN, refuse });
    assert.match(await succeeds("export", `${upstash.url}?_token=${TOKEN}`, newFile()), /: 1000 keys/);
    return { accepted, sent: upstash.requests.length };
  }
  const [free, byRequest, byLongWindow, byCommand] = await Promise.all([
    copy(Infinity, 1_000, () => 1),
    copy(2, 1_000, () => 1),
    copy(5, 5_000, () => 1),
    copy(200, 1_000, (commands) => commands),
  ]);
  const counts = JSON.stringify({ free, byRequest, byLongWindow, byCommand });
  assert.equal(byRequest.accepted, free.sent, counts);
  assert.ok(byRequest.sent <= 2 * free.sent, counts);
  assert.ok(byLongWindow.accepted <= 2 * free.sent, counts);
  // Each key takes three commands, and halving may settle on half of the limit.
  const minimum = free.sent + 3_000 / 200;
  assert.ok(byCommand.accepted <= 2 * minimum && byCommand.sent <= 3 * minimum, counts);
});

test("a malformed or misplaced URL is not quoted with its password", async () => {
  const host = `127.0.0.1:${await freePort()}`;
  const url = `redis://user:${TOKEN}@${host}`;
  async function check(message, ...args) {
    const { status, output } = await run(args);
    assert.match(output, message);
    assert.ok(status === 1 && !output.includes(TOKEN), output);
  }
  for (const text of [` ${url}`, `"${url}"`, url.replace("//", "/"), `'http://${host}/?_token=${TOKEN}'`]) {
    await check(/neither a valid source URL/, "import", text);
    await check(/neither a valid source URL/, "export", text, newFile());
  }
  await check(/neither a valid source URL/, "import", `user:${TOKEN}@${host}`);
  await check(/expected one file/, "export", `user:${TOKEN}@${host}`, newFile());
  await check(/-u: invalid URL/, "export", newFile(), "-u", url.replace("//", "/"));
  await check(/unknown option/, "export", newFile(), `-uredis://:${TOKEN}=@${host}`);
  await check(/does not exist/, "export", newFile(), "--storage", url);
  await check(/ENOENT/, "export", newFile(), "--cacert", url);

  const oddFile = join(folder(), "redis:1@noon.rdb");
  await succeeds("export", urlOf(await redis()), oddFile);
  await succeeds("import", oddFile, "--storage", join(folder(), "data"));
});

test("a refused login fails the copy, although the default user is open", async () => {
  const [source, target] = await Promise.all([redis(), redis()]);
  await source.link.call("SET", "key", "value");
  await source.link.call("ACL", "SETUSER", "reader", "on", `>${TOKEN}`, "~*", "+@all");
  for (const login of ["reader:wrong@", "reader@", ":wrong@"])
    await fails(/AUTH failed.*Nothing was imported/, "import", urlOf(source, login), "-p", target.port);
  assert.equal(await target.link.call("DBSIZE"), 0);
  await succeeds("import", urlOf(source, `reader:${TOKEN}@`), "-p", target.port);
});

test("a database number in -u is refused", async () => {
  const [source, target] = await Promise.all([redis(), redis()]);
  await source.link.call("SET", "key", "value");
  const url = `${urlOf(target)}/3`;
  await fails(/remove the database number 3 from the -u URL: each key/, "import", urlOf(source), "-u", url);
  assert.equal(await target.link.call("DBSIZE"), 0);
  await fails(/remove the database number 3 .* all databases/, "export", newFile(), "-u", url);
  await succeeds("export", newFile(), "-u", `${urlOf(target)}/0`);
});

test("an export of a server that hides its function libraries is incomplete", async () => {
  const source = await redis();
  await source.link.call("FUNCTION", "LOAD", "#!lua name=lib\nredis.register_function('one', function() return 1 end)");
  await source.link.call("ACL", "SETUSER", "default", "-function|list");
  await fails(/\.incomplete: 0 keys[^]*not copied: 1 function libraries/, "export", newFile(), "-p", source.port);
  await source.link.call("FUNCTION", "FLUSH");
  await succeeds("export", newFile(), "-p", source.port);
});

test("a source without INFO and SELECT is incomplete, unless its URL names the database", async () => {
  const source = await redis();
  await source.link.call("SET", "key", "value");
  await source.link.call("COPY", "key", "key", "DB", 2);
  await source.link.call("ACL", "SETUSER", "default", "-info", "-select");
  await fails(/: 1 keys[^]*not copied: any other databases .* with \/0/, "export", urlOf(source), newFile());
  assert.match(await succeeds("export", `${urlOf(source)}/0`, newFile()), /: 1 keys/);
});

test("only a full TCP target gets the advice to use --storage", async () => {
  const [source, target] = await Promise.all([redis(), startServer()]);
  servers.push(target);
  await source.link.call("SET", "key", "value");
  const link = await Link.open(target.port);
  await link.call("CONFIG", "SET", "maxmemory-policy", "noeviction", "maxmemory", 1);
  link.close();
  await fails(/OOM[^]*--storage/, "import", urlOf(source), "-p", target.port);
  const { output } = await run(["import", urlOf(source), "-u", target.url.replace("http", "ws")]);
  assert.match(output, /OOM/);
  assert.doesNotMatch(output, /--storage/);
});

test("entries released by XNACK stay released without DUMP", async () => {
  const { link, port } = await newest[0](folder(), "--rename-command", "DUMP", "");
  for (const id of [1, 2, 3]) await link.call("XADD", "stream", id, "field", "value");
  await link.call("XGROUP", "CREATE", "stream", "group", 0);
  await link.call("XREADGROUP", "GROUP", "group", "reader", "STREAMS", "stream", ">");
  for (const [at, mode] of ["FAIL", "FATAL", "SILENT"].entries())
    await link.call("XNACK", "stream", "group", mode, "IDS", 1, at + 1);
  await link.call("XDEL", "stream", 3);
  const pending = ["XPENDING", "stream", "group", "-", "+", 10];
  const upstash = await startUpstash(port, {
    token: TOKEN,
    // JSON.parse() rounds the largest delivery count in the same way.
    async intercept([name], forward) {
      const reply = await forward();
      return name === "XPENDING" ? reply.map((row) => row.with(3, Number(row[3]))) : reply;
    },
  });
  for (const url of [urlOf({ port }), `${upstash.url}?_token=${TOKEN}`]) {
    const file = newFile();
    await succeeds("export", url, file);
    const db = openFile(file);
    assert.equal(String(db.call(...pending)), String(await link.call(...pending)));
    assert.equal(db.call("XINFO", "CONSUMERS", "stream", "group").length, 1);
    await db.close();
  }
});

test("a large sorted set keeps scores of -0 without DUMP", async () => {
  const { link, port } = await redis6(folder(), "--rename-command", "DUMP", "");
  const members = Array.from({ length: 300 }, (_, at) => `member:${at}`);
  await link.call("ZADD", "large", ...members.flatMap((member) => ["-0", member]));
  await link.call("ZADD", "small", "-0", "member");
  const file = newFile();
  await succeeds("export", urlOf({ port }), file);
  const db = openFile(file);
  const scoresOf = (key) => db.call("ZSCAN", key, 0, "COUNT", 10_000)[1].filter((_, at) => at % 2 === 1);
  assert.deepEqual(scoresOf("large"), Array(members.length).fill("-0"));
  assert.deepEqual(scoresOf("small"), ["0"]);
  await db.close();
});
