// RDB 13 to 17 and Valkey's 80 and 81, in files, payloads and full synchronization.
// The files in fixtures/ were written by Redis 8.6.2, the only version at hand that writes RDB 13.
// needs: redis8-server, valkey-server
import assert from "node:assert/strict";
import { once } from "node:events";
import { readdirSync, readFileSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import { test } from "node:test";
import * as steps from "../../../dist/generated/numbers.js";
import { openSync } from "../../../dist/platform/node.js";
import { exportRdb, importParts, importRdbSync } from "../../../dist/rdb.js";
import { Decoder } from "../../../dist/resp/codec.js";
import { referenceServer } from "../../../scripts/servers.mjs";
import { until } from "../../support/wait.mjs";
import { relabelled } from "./relabelled.mjs";
import { follow, served, settled } from "../../replication/servers.mjs";

const { redis, cachelet } = served(await referenceServer("redis8"));
const { redis: valkey } = served(await referenceServer("valkey"));

const FAR = 4102444800000;
const fixture = (name) => readFileSync(new URL(`fixtures/${name}`, import.meta.url));
const bytes = (text) => Buffer.from(text, "latin1");
const versionOf = (payload) => Buffer.from(payload).readUInt16LE(payload.length - 10);
const exported = (db) => Buffer.concat([...exportRdb(db)]);

async function run(server, lines) {
  for (const line of lines) await server.call(...line.split(" "));
}

async function saved(server) {
  await server.call("SAVE");
  return readFileSync(join(server.dir, "dump.rdb"));
}

/** Feeds a file to a new engine in pieces of `size` bytes. Returns its report, or its error with the key. */
function load(t, file, { size = file.length, skips = false } = {}) {
  const db = openSync();
  t.after(() => db.close());
  const { door } = db.instance;
  const step = (...args) => new Decoder().reset(door.file(...args)).read();
  step(steps.FILE_BEGIN, undefined, door.open(true));
  if (skips) step(steps.FILE_SKIP);
  let reply = null;
  for (let at = 0; reply === null; at += size) {
    reply = step(at < file.length ? steps.FILE_FEED : steps.FILE_LAST, file.subarray(at, at + size));
  }
  const [version, keys, , , , modules, skipped] = step(steps.FILE_FOUND);
  step(steps.FILE_END);
  if (!Array.isArray(reply)) {
    // A pattern skips every value that can be decoded, and arrives at the checksum.
    const chunks = Array.from(file, (byte) => Uint8Array.of(byte));
    assert.throws(() => importRdbSync(db, chunks, { match: "absent" }), /no key matches/);
  }
  return { db, error: Array.isArray(reply) ? reply : undefined, report: { version, keys, modules, skipped } };
}

const STREAMS = [
  "XADD plain 1-1 a 1",
  "XADD once IDMP p i * a 1",
  "XADD once IDMPAUTO q * a 1",
  "XCFGSET plain IDMP-DURATION 100",
  ...[1, 2, 3].map((id) => `XADD released ${id} a 1`),
  "XGROUP CREATE released g 0",
  "XREADGROUP GROUP g c STREAMS released >",
  "XNACK released g FATAL IDS 2 3 1",
];

test("a file and a payload of Redis 8.6 load", async (t) => {
  for (const size of [1, 1000]) {
    const { db, report } = load(t, fixture("redis-8.6.2.rdb"), { size });
    assert.deepEqual(report, { version: 13, keys: 4, modules: [], skipped: [] });
    assert.deepEqual([db.get("k"), db.xlen("s"), db.xlen("plain")], ["v", 3, 1]);
    assert.deepEqual(db.call("HPEXPIRETIME", "h", "FIELDS", 2, "a", "b"), [FAR, -1]);
    assert.equal(exported(db).toString("latin1", 0, 9), "REDIS0013");
    db.del("s");
    assert.equal(exported(db).toString("latin1", 0, 9), "REDIS0012");
    db.del("h");
    assert.equal(exported(db).toString("latin1", 0, 9), "REDIS0010");
  }
  const [ours, theirs] = await Promise.all([cachelet(), redis()]);
  await ours.call("RESTORE", "s", 0, fixture("redis-8.6.2-stream.dump"));
  await theirs.call("RESTORE", "s", 0, await ours.link.call("DUMP", "s"));
  assert.equal(await theirs.call("XADD", "s", "IDMP", "p", "i", "*", "a", 9), `${FAR}-1`);
  assert.equal(await theirs.call("XADD", "s", "IDMPAUTO", "q", "*", "b", 4, "a", 3), `${FAR}-2`);
});

test("streams of Redis 8.8 return to it unchanged, each in the oldest version that holds it", async (t) => {
  const [ours, theirs, back] = await Promise.all([cachelet(), redis(), redis()]);
  await run(theirs, STREAMS);
  const { db, report } = load(t, await saved(theirs), { size: 1 });
  assert.deepEqual(report, { version: 14, keys: 3, modules: [], skipped: [] });
  assert.equal(exported(db).toString("latin1", 0, 9), "REDIS0014");
  await follow(ours, theirs);
  await follow(back, ours);
  await settled(theirs, ours, back);
  for (const [key, version] of Object.entries({ plain: 10, once: 13, released: 14 })) {
    assert.equal(versionOf(await ours.link.call("DUMP", key)), version, key);
    const full = (server) => server.link.call("XINFO", "STREAM", key, "FULL");
    assert.deepEqual(await full(back), await full(theirs), key);
  }
  assert.deepEqual(await back.link.call("DUMP", "released"), await theirs.link.call("DUMP", "released"));
  assert.match(await ours.call("INFO", "keyspace"), /subexpiry=0/);

  // This leaves a node without live entries, which Redis 8.8 does not load.
  await run(theirs, ["XADD dead 1 a 1", "XADD dead 2 a 1", "XDEL dead 2", "XTRIM dead MINID 2"]);
  await settled(theirs, ours);
  await theirs.call("RESTORE", "copy", 0, await ours.link.call("DUMP", "dead"));
});

for (const preamble of ["yes", "no"]) {
  test(`an append-only file of Redis 8.8 keeps the new stream state, aof-use-rdb-preamble ${preamble}`, async (t) => {
    const theirs = await redis("--aof-use-rdb-preamble", preamble, "--appendfsync", "always");
    await run(theirs, [...STREAMS, "CONFIG SET appendonly yes"]);
    await until(async () => /aof_rewrite_in_progress:0\s+aof_rewrite_scheduled:0/.test(await theirs.call("INFO")));
    const duplicates = ["XADD once IDMP p i * a 1", "XADD once IDMPAUTO q * a 1", "XADD once IDMP p j * a 1"];
    await run(theirs, [...duplicates, ...duplicates, "XNACK released g FAIL IDS 1 2"]);
    const directory = join(theirs.dir, "appendonlydir");
    const names = readdirSync(directory).filter((name) => /base|incr/.test(name));
    const db = openSync();
    t.after(() => db.close());
    await importParts(
      db,
      names.sort().map((name) => readFileSync(join(directory, name))),
    );
    for (const line of duplicates) assert.equal(db.call(...line.split(" ")), await theirs.call(...line.split(" ")));
    assert.equal(db.xlen("once"), 3);
    const { released } = db.call("XREADGROUP", "GROUP", "g", "d", "CLAIM", 1e9, "STREAMS", "released", ">");
    assert.deepEqual(
      released.map(([id]) => id),
      ["3-0", "1-0", "2-0"],
    );
  });
}

test("Valkey's hashes with field TTLs load, and Valkey replicates a stream restored from Redis 8.8", async (t) => {
  const [ours, theirs, latest] = await Promise.all([cachelet(), valkey(), redis()]);
  const fields = Array.from({ length: 600 }, (_, at) => `f${at} ${at}`).join(" ");
  await run(theirs, ["SET k v", "HSET h a 1 b 2", `HPEXPIREAT h ${FAR} FIELDS 1 a`]);
  await run(theirs, [`HSET large ${fields}`, `HPEXPIREAT large ${FAR} FIELDS 1 f7`]);
  const { db, report } = load(t, await saved(theirs), { size: 3 });
  assert.deepEqual(report, { version: 80, keys: 3, modules: [], skipped: [] });
  assert.deepEqual(db.call("HPEXPIRETIME", "large", "FIELDS", 2, "f7", "f8"), [FAR, -1]);
  assert.deepEqual([db.hlen("large"), db.hmget("h", "a", "b")], [600, ["1", "2"]]);

  await ours.call("RESTORE", "h", 0, await theirs.link.call("DUMP", "h"));
  assert.deepEqual(await ours.link.call("HPEXPIRETIME", "h", "FIELDS", 2, "a", "b"), [FAR, -1]);
  await ours.call("DEL", "h");
  await follow(theirs, ours);
  await latest.call("XADD", "s", "1-1", "a", 1);
  await ours.call("RESTORE", "s", 0, await latest.link.call("DUMP", "s"));
  await settled(ours, theirs);
});

test("an unsupported type is reported with its key, or skipped and counted on request", async (t) => {
  const [ours, theirs] = await Promise.all([cachelet("--replica-skip-unsupported-keys", "yes"), redis()]);
  await run(theirs, [`ARSET array 0 hello 1 1.5 -7 ${"long".repeat(50_000)} ${"x".repeat(30)}`, "ARINSERT array x"]);
  await run(theirs, [`PEXPIREAT array ${FAR}`]);
  const [text, , key] = load(t, await saved(theirs)).error;
  assert.match(text, /^unsupported type 'array'/);
  assert.equal(key, "array");
  await run(theirs, ["ARSET second 5 a", "VADD vectors VALUES 3 1 2 3 a", "VADD vectors VALUES 3 3 2 1 b"]);
  await run(
    theirs,
    Array.from({ length: 20 }, (_, at) => `SET key${at} v`),
  );
  for (const size of [1, 7, 10_000]) {
    const { db, report } = load(t, await saved(theirs), { size, skips: true });
    const { skipped } = report;
    assert.deepEqual({ [skipped[0]]: skipped[1], [skipped[2]]: skipped[3] }, { array: 2, vectorset: 1 });
    assert.match(db.info("keyspace"), /keys=20,expires=0/);
  }
  for (const [key, error] of Object.entries({ array: /type 'array'/, vectors: /module type 'vectorset'/ })) {
    assert.match((await ours.link.ask("RESTORE", key, 0, await theirs.link.call("DUMP", key))).message, error);
  }
  await follow(ours, theirs);
  assert.equal(await ours.call("DBSIZE"), "20");
});

test("key metadata and Valkey's slot imports are skipped", (t) => {
  const end = "\0\x01k\x01v\xff\0\0\0\0\0\0\0\0";
  const metadata = "\xf3\x02\x01\x83\x10\x00\x02\x05\x05\x02xy\0\x01\x83\x10\x00\0";
  const { db, report } = load(t, bytes(`REDIS0013\xfc\0\xd8\xc3\x2c\xbb\x03\0\0${metadata}${end}`), { size: 1 });
  assert.deepEqual([report.modules, db.pexpiretime("k")], [["ABCD"], FAR]);
  assert.equal(load(t, bytes(`VALKEY080\xf3\x03job\x02\x01\x02\x05\x7f\xff${end}`), { size: 1 }).report.keys, 1);
  assert.match(load(t, bytes(`VALKEY080\x18\x01k${end}`)).error[0], /type 24 does not exist/);
});

test("a Valkey replica gets hashes with field TTLs in its own format", async () => {
  const [ours, theirs, second] = await Promise.all([cachelet(), valkey(), redis()]);
  const fields = Array.from({ length: 5000 }, (_, at) => `f${at} ${at}`).join(" ");
  await run(ours, ["HSET h a 1 b 2", `HSET large ${fields}`, "HSET persisted a 1"]);
  await run(ours, [`HPEXPIREAT h ${FAR} FIELDS 1 a`, `HPEXPIREAT large ${FAR} FIELDS 1 f7`]);
  await run(ours, [`HPEXPIREAT persisted ${FAR} FIELDS 1 a`, "HPERSIST persisted FIELDS 1 a"]);
  await Promise.all([follow(theirs, ours), follow(second, ours)]);
  for (const { link } of [theirs, second]) {
    assert.deepEqual(await link.call("HPEXPIRETIME", "h", "FIELDS", 2, "a", "b"), [FAR, -1]);
    assert.deepEqual(await link.call("HPEXPIRETIME", "large", "FIELDS", 2, "f7", "f4999"), [FAR, -1]);
    assert.deepEqual(await link.call("HPEXPIRETIME", "persisted", "FIELDS", 1, "a"), [-1]);
  }
});

/** Starts a master that answers every PSYNC with `file`. Returns its port. */
async function serveFile(t, file) {
  const sockets = new Set();
  const server = createServer((socket) => {
    sockets.add(socket.on("error", () => {}));
    socket.on("data", (data) => {
      for (const [command] of data.toString("latin1").matchAll(/PING|REPLCONF(?!\r\n\$3\r\nACK)|PSYNC/g)) {
        if (command !== "PSYNC") socket.write(command === "PING" ? "+PONG\r\n" : "+OK\r\n");
        else socket.write(Buffer.concat([bytes(`+FULLRESYNC ${"a".repeat(40)} 0\r\n$${file.length}\r\n`), file]));
      }
    });
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => {
    for (const socket of sockets) socket.destroy();
    server.close();
  });
  return server.address().port;
}

// No server that writes these versions can be installed, so the data of its predecessor gets their number.
for (const [header, version, start] of [
  ["REDIS0015", 15, redis],
  ["REDIS0017", 17, redis],
  ["VALKEY081", 81, valkey],
]) {
  test(`ordinary types load from ${header}, as a file, as payloads and on a replica`, async (t) => {
    const [ours, replica, theirs] = await Promise.all([cachelet(), cachelet(), start()]);
    await run(theirs, ["SET k v", "RPUSH l a 1", "SADD s a b", "ZADD z 1.5 a", "XADD x 1-1 a 1", "HSET h a 1 b 2"]);
    await run(theirs, [`HPEXPIREAT h ${FAR} FIELDS 1 a`]);
    const file = Buffer.concat([bytes(header), (await saved(theirs)).subarray(9, -8), Buffer.alloc(8)]);
    assert.deepEqual(load(t, file, { size: 1 }).report, { version, keys: 6, modules: [], skipped: [] });
    for (const key of "klszxh") {
      await ours.call("RESTORE", key, 0, relabelled(await theirs.link.call("DUMP", key), version));
    }
    await replica.call("REPLICAOF", "127.0.0.1", await serveFile(t, file));
    await until(async () => /master_link_status:up/.test(await replica.call("INFO", "replication")));
    const reads = ["GET k", "LRANGE l 0 -1", "SMISMEMBER s a b c", "ZSCORE z a", "XRANGE x - +", "HMGET h a b"];
    for (const read of [...reads, "HPEXPIRETIME h FIELDS 2 a b"]) {
      const ask = ({ link }) => link.call(...read.split(" "));
      assert.deepEqual([await ask(ours), await ask(replica)], [await ask(theirs), await ask(theirs)], read);
    }
  });
}

test("the additions of later versions are refused by name, even when unsupported types are skipped", async (t) => {
  const ours = await cachelet();
  for (const [header, number, name] of [
    ["REDIS0015", 30, "type 30 (hash with shared field names)"],
    ["REDIS0015", 242, "opcode 242 (shared field names of hashes)"],
    ["REDIS0017", 33, "type 33 (roaring bitmap)"],
    ["REDIS0017", 34, "type 34 (set with member TTLs)"],
    ["REDIS0017", 40, "type 40 (unknown)"],
    ["REDIS0017", 241, "opcode 241 (protection from eviction)"],
    // In Redis, this number is a hash with field TTLs.
    ["VALKEY081", 23, "type 23 (path hash)"],
    ["VALKEY081", 242, "opcode 242 (unknown)"],
  ]) {
    const version = Number(header.slice(-2));
    const message = `unsupported ${name} of RDB version ${version}`;
    const code = String.fromCharCode(number);
    const { error } = load(t, bytes(`${header}${code}\x01k\x01v\xff${"\0".repeat(8)}`), { skips: true });
    assert.ok(error[0].startsWith(message), error[0]);
    const payload = relabelled(bytes(`${code}\x01v${"\0".repeat(10)}`), version);
    assert.equal((await ours.link.ask("RESTORE", "k", 0, payload)).message, `ERR Bad data format: ${message}`);
  }
});

for (const [name, start] of Object.entries({ "Redis 8.8": redis, "Valkey 9.1": valkey })) {
  test(`listpack entries of exactly 16,383 and 2,097,151 bytes load from ${name}`, async (t) => {
    const [ours, replica, theirs] = await Promise.all([cachelet(), cachelet(), start()]);
    const value = "v".repeat(16_378);
    const huge = "h".repeat(2_097_146);
    await run(
      theirs,
      ["hash", "set", "zset"].map((type) => `CONFIG SET ${type}-max-listpack-value 20000`),
    );
    await run(theirs, [`XADD x 1 a ${value}`, "XADD x 2 a b", `XADD huge 1 a ${huge} b ${value}`]);
    await run(theirs, [`HSET h a ${value} b 1`, `SADD s ${value} b`, `ZADD z 1 ${value} 2 b`]);
    await run(theirs, ["CONFIG SET list-max-listpack-size -5", `RPUSH l a ${value} b`]);
    const { db } = load(t, await saved(theirs), { size: 5000 });
    assert.deepEqual([db.dbsize(), db.hget("h", "a")], [6, value]);
    await follow(replica, theirs);
    for (const key of ["x", "huge", "h", "s", "z", "l"]) {
      await ours.call("RESTORE", key, 0, await theirs.link.call("DUMP", key));
    }
    const reads = ["XRANGE x - +", "XREVRANGE x + -", "XREVRANGE huge + -", "HMGET h a b", `SMISMEMBER s ${value} b`];
    for (const read of [...reads, "ZREVRANGE z 0 -1", "LRANGE l 0 -1", "LINDEX l -3"]) {
      const ask = ({ link }) => link.call(...read.split(" "));
      const expected = await ask(theirs);
      assert.deepEqual([await ask(ours), await ask(replica)], [expected, expected], read.slice(0, 20));
    }
  });
}
