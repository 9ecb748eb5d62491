// Cachelet as a replacement for redis-server: it has the same parameters, INFO fields and command names, and accepts an
// existing redis.conf.
// needs: redis-server
import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { startRedis } from "../clients/_redis.mjs";
import { Raw, startServer } from "../clients/_server.mjs";

const root = mkdtempSync(join(tmpdir(), "cachelet-parity-"));
let redis;
let server;
let ask;
before(async () => {
  redis = await startRedis();
  server = await startServer({ args: ["--enable-debug-command", "local"] });
  const [there, here] = [await Raw.open(redis.port), await Raw.open(server.port)];
  ask = (...command) => Promise.all([there, here].map((raw) => raw.call(...command)));
});
after(async () => {
  await server.stop();
  await redis.stop();
  rmSync(root, { recursive: true });
});

const names = (pairs) => pairs.filter((_, index) => index % 2 === 0).map(String);
const missing = ([there, here]) => there.filter((name) => !here.includes(name));

test("CONFIG GET knows every parameter", async () => {
  assert.deepEqual(missing((await ask("CONFIG", "GET", "*")).map(names)), []);
});

test("CONFIG SET accepts and rejects the same sample values as Redis", async () => {
  const [there, here] = (await ask("CONFIG", "GET", "*")).map((pairs) =>
    Object.fromEntries(names(pairs).map((name, index) => [name, String(pairs[2 * index + 1])])),
  );
  // The listening addresses are set only at startup.
  const apart = /^(?:port|bind|tls-port)$/;
  const different = [];
  for (const name of Object.keys(there).filter((name) => name in here && !apart.test(name))) {
    for (const value of ["@@", "-9999999999", there[name]]) {
      const [expected, found] = (await ask("CONFIG", "SET", name, value)).map(String);
      // These errors list the valid values, which include those of Redis 8.8.
      const listsMore = /^(?:maxmemory-policy|notify-keyspace-events)$/.test(name);
      const comparable = (reply) => (listsMore ? reply.replace(/(?:: volatile-lru|Use ').*/, "") : reply);
      if (comparable(expected) !== comparable(found)) different.push(`${name} ${value}: ${found}, not ${expected}`);
    }
  }
  assert.deepEqual(different, []);
});

test("INFO has every section and field, and compound fields have Redis' format", async () => {
  const fields = (text) => {
    let section = "";
    return String(text)
      .split("\r\n")
      .flatMap((line) => {
        if (line.startsWith("# ")) section = line.slice(2);
        const [name, value] = line.split(":");
        const isWhole = value === undefined || /^(?:cmdstat|errorstat|latency_percentiles|db\d|listener)/.test(name);
        return isWhole ? [`${section} ${line.replace(/[\d.]+(?=,|$)/g, "0")}`] : [`${section} ${name}`];
      });
  };
  await ask("FLUSHALL");
  await ask("CONFIG", "RESETSTAT");
  for (const line of ["SET a 1", "HSET b c d", "GET a", "GET b", "KEYS *", "EXPIRE a 100", "foo", "GET", "CLIENT ID"])
    await ask(...line.split(" "));
  assert.deepEqual(missing((await ask("INFO", "everything")).map(fields)), []);
  const [, text] = await ask("INFO");
  assert.equal(/^process_id:(\d+)\r$/m.exec(String(text))[1], String(server.pid));
  assert.ok(Number(/^used_cpu_user:([\d.]+)\r$/m.exec(String(text))[1]) > 0);
});

test("MEMORY STATS has every field, and CLIENT LIST has every field in Redis' order", async () => {
  assert.deepEqual(missing((await ask("MEMORY", "STATS")).map(names)), []);
  const fields = (line) =>
    String(line)
      .trim()
      .split(" ")
      .map((field) => field.split("=")[0]);
  const [there, here] = await ask("CLIENT", "INFO");
  assert.deepEqual(fields(here), fields(there));
  const running = (line) => /qbuf=\d+|argv-mem=\d+/g[Symbol.match](String(line));
  assert.deepEqual(running(here), running(there));
});

test("every command has a name that ACL rules may use", async () => {
  const lists = await ask("COMMAND", "LIST");
  const unknown = missing(lists.map((list) => list.map(String)));
  assert.deepEqual(unknown, []);
  assert.deepEqual(
    (
      await ask(
        "ACL",
        "SETUSER",
        "hardened",
        "on",
        "+@all",
        "-eval",
        "-script",
        "-cluster",
        "-migrate",
        "-module",
        "-debug",
        "-config|set",
      )
    ).map(String),
    ["OK", "OK"],
  );
});

test("the commands that clients send on connecting get the same replies as from Redis", async () => {
  for (const command of [
    "MODULE LIST",
    "CLUSTER INFO",
    "CLUSTER KEYSLOT a",
    "CLUSTER FOO",
    "READONLY",
    "READWRITE",
    "ASKING",
    "LATENCY RESET",
    "COMMAND COUNT x",
    "CLUSTER",
  ]) {
    const [there, here] = (await ask(...command.split(" "))).map(String);
    assert.equal(here, there, command);
  }
});

test("DEBUG has the subcommands that tools and test suites use", async () => {
  await ask("SET", "a", "hello");
  await ask("HSET", "hash", "a", "1", "b", "2");
  const commands = [
    "CHANGE-REPL-ID",
    "DICT-RESIZING 0",
    "REPLYBUFFER RESIZING 0",
    "REPLYBUFFER x 0",
    "QUICKLIST-PACKED-THRESHOLD 100b",
    "QUICKLIST-PACKED-THRESHOLD x",
    "LOG hello",
    "REPLICATE SET a 1",
    "RELOAD MERGE",
    "RELOAD x",
    "LISTPACK a",
    "LISTPACK none",
    "JMAP",
    "SET-ACTIVE-EXPIRE 1",
  ];
  for (const command of commands) {
    const [there, here] = (await ask("DEBUG", ...command.split(" "))).map(String);
    assert.equal(here, there, command);
  }
  const lengths = async (key) =>
    (await ask("DEBUG", "OBJECT", key)).map((reply) => /encoding:\w+ serializedlength:\d+/.exec(String(reply))[0]);
  for (const key of ["a", "hash"]) {
    const [there, here] = await lengths(key);
    assert.equal(here, there, key);
  }
});

test("DEBUG SLEEP stops the server", async () => {
  const client = await Raw.open(server.port);
  const other = await Raw.open(server.port);
  // The key expires during the sleep, so another client can see it only if the server keeps serving.
  client.send("SET nap 1 PX 250\r\nDEBUG SLEEP 0.3\r\n");
  assert.equal(String(await client.read()), "OK");
  assert.equal(await other.call("EXISTS", "nap"), 0);
  assert.equal(String(await client.read()), "OK");
  await other.close();
  await client.close();
});

test("clients cannot use the old names of commands that redis.conf renames or disables", async () => {
  const path = join(root, "hardened.conf");
  writeFileSync(path, 'rename-command FLUSHALL ""\nrename-command CONFIG "CONFIG-b840fc02"\n');
  const own = await startServer({ before: [path] });
  const raw = await Raw.open(own.port);
  assert.match(String(await raw.call("FLUSHALL")), /unknown command 'FLUSHALL'/);
  assert.match(String(await raw.call("CONFIG", "GET", "hz")), /unknown command 'CONFIG'/);
  assert.deepEqual((await raw.call("config-B840FC02", "GET", "hz")).map(String), ["hz", "10"]);
  assert.match(
    String(await raw.call("EVAL", "return redis.call('FLUSHALL')", "0")),
    /Unknown Redis command called from script/,
  );
  for (const name of ["FLUSHALL", "CONFIG", "CONFIG-b840fc02"]) {
    const response = await fetch(own.url, { method: "POST", body: JSON.stringify([name, "GET", "hz"]) });
    assert.match((await response.json()).error, /unknown command/);
  }
  await raw.close();
  await own.stop();
});

/** The redis.conf that ships with Redis 7.4, without comments. Debian's and the container image's are based on it. */
const distributed = `bind 127.0.0.1 -::1
protected-mode yes
tcp-backlog 511
timeout 0
tcp-keepalive 300
daemonize no
loglevel notice
logfile ""
databases 16
always-show-logo no
set-proc-title yes
proc-title-template "{title} {listen-addr} {server-mode}"
locale-collate ""
stop-writes-on-bgsave-error yes
rdbcompression yes
rdbchecksum yes
dbfilename dump.rdb
rdb-del-sync-files no
replica-serve-stale-data yes
replica-read-only yes
repl-diskless-sync yes
repl-diskless-sync-delay 5
repl-diskless-sync-max-replicas 0
repl-diskless-load disabled
repl-disable-tcp-nodelay no
replica-priority 100
acllog-max-len 128
lazyfree-lazy-eviction no
lazyfree-lazy-expire no
lazyfree-lazy-server-del no
replica-lazy-flush no
lazyfree-lazy-user-del no
lazyfree-lazy-user-flush no
oom-score-adj no
oom-score-adj-values 0 200 800
disable-thp yes
appendonly no
appendfilename "appendonly.aof"
appenddirname "appendonlydir"
appendfsync everysec
no-appendfsync-on-rewrite no
auto-aof-rewrite-percentage 100
auto-aof-rewrite-min-size 64mb
aof-load-truncated yes
aof-use-rdb-preamble yes
aof-timestamp-enabled no
slowlog-log-slower-than 10000
slowlog-max-len 128
latency-monitor-threshold 0
notify-keyspace-events ""
hash-max-listpack-entries 512
hash-max-listpack-value 64
list-max-listpack-size -2
list-compress-depth 0
set-max-intset-entries 512
set-max-listpack-entries 128
set-max-listpack-value 64
zset-max-listpack-entries 128
zset-max-listpack-value 64
hll-sparse-max-bytes 3000
stream-node-max-bytes 4096
stream-node-max-entries 100
activerehashing yes
client-output-buffer-limit normal 0 0 0
client-output-buffer-limit replica 256mb 64mb 60
client-output-buffer-limit pubsub 32mb 8mb 60
hz 10
dynamic-hz yes
aof-rewrite-incremental-fsync yes
rdb-save-incremental-fsync yes
jemalloc-bg-thread yes
`;

for (const [how, bytes] of Object.entries({
  "as it is distributed": distributed,
  "with a byte-order mark and Windows' line ends": `\ufeff${distributed.replaceAll("\n", "\r\n")}`,
  "with carriage returns alone": distributed.replaceAll("\n", "\r"),
  "in UTF-16": Buffer.from(`\ufeff${distributed}`, "utf16le"),
})) {
  test(`a redis.conf ${how} starts the server, and CONFIG REWRITE leaves it as it was`, async () => {
    const path = join(root, "redis.conf");
    writeFileSync(path, bytes);
    const own = await startServer({ before: [path], args: ["--dir", root] });
    const raw = await Raw.open(own.port);
    try {
      assert.deepEqual(
        (
          await raw.call("CONFIG", "GET", "oom-score-adj-values", "jemalloc-bg-thread", "client-output-buffer-limit")
        ).map(String),
        [
          "oom-score-adj-values",
          "0 200 800",
          "jemalloc-bg-thread",
          "yes",
          "client-output-buffer-limit",
          "normal 0 0 0 slave 268435456 67108864 60 pubsub 33554432 8388608 60",
        ],
      );
      assert.equal(String(await raw.call("CONFIG", "SET", "tcp-keepalive", "60", "loglevel", "verbose")), "OK");
      assert.equal(String(await raw.call("CONFIG", "REWRITE")), "OK");
    } finally {
      await raw.close();
      await own.stop();
    }
    const again = await startServer({ before: [path], args: ["--dir", root] });
    const second = await Raw.open(again.port);
    assert.deepEqual((await second.call("CONFIG", "GET", "tcp-keepalive", "loglevel", "appendfilename")).map(String), [
      "tcp-keepalive",
      "60",
      "loglevel",
      "verbose",
      "appendfilename",
      "appendonly.aof",
    ]);
    await second.close();
    await again.stop();
  });
}
