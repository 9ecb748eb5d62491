// @ts-check
// A replica whose master sends something that it cannot apply, load or persist.
// needs: redis-server
import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import { after, describe, test } from "node:test";
import { open } from "cachelet";
import { encodeCommand } from "../../dist/resp/codec.js";
import { folder } from "../clients/_redis.mjs";
import { connected, follow, served, standing, until } from "./servers.mjs";

const { redis, cachelet } = served();
const start = process.env.CACHELET_REFERENCE ? redis : cachelet;

const EMPTY_RDB = `REDIS0010\xff${"\0".repeat(8)}`;

/** Listens as a master that answers PSYNC with `master.answer()`, a full synchronization of `master.rdb` by default. */
async function mockMaster() {
  const master = {
    port: 0,
    rdb: EMPTY_RDB,
    answer: () => `+FULLRESYNC ${"a".repeat(40)} 0\r\n$${master.rdb.length}\r\n${master.rdb}`,
    /** All that replicas have sent. */
    received: "",
    /** @type {(...commands: string[]) => void} */
    send: () => {},
  };
  const server = createServer((socket) => {
    master.send = (...commands) => socket.write(Buffer.concat(commands.map((line) => encodeCommand(line.split(" ")))));
    socket.on("error", () => {}).unref();
    socket.setEncoding("latin1").on("data", (/** @type {string} */ text) => {
      master.received += text;
      for (const [, name] of text.matchAll(/\n(PING|PSYNC|REPLCONF)\r\n(?!\$3\r\nACK)/g)) {
        socket.write(name === "PSYNC" ? master.answer() : "+OK\r\n", "latin1");
      }
    });
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  after(() => server.close());
  master.port = /** @type {import("node:net").AddressInfo} */ (server.address()).port;
  return master;
}

const logged = (/** @type {any} */ server, /** @type {RegExp} */ pattern) =>
  until(`the log matches ${pattern}`, () => pattern.exec(server.output()));

describe("a replica", { concurrency: true }, () => {
  test("logs and counts the commands that fail, and stops at one if propagation-error-behavior says so", async () => {
    const [master, replica] = await Promise.all([mockMaster(), start()]);
    await follow(replica, master);
    master.send("SET a 1", "NEW.COMMAND a secret", "NEW.COMMAND b secret", "LPUSH a x", "SET b 1");
    await until("the stream continues", async () => (await replica.call("GET", "b")) === "1");
    await logged(replica, /CRITICAL.*new\.command/i);
    await logged(replica, /CRITICAL(?=.*'lpush').*WRONGTYPE/);
    assert.match(await replica.call("INFO", "stats"), /unexpected_error_replies:3\r/);

    await replica.call("CONFIG", "SET", "propagation-error-behavior", "panic-on-replicas", "replica-read-only", "no");
    master.send("LPUSH a x", "SET b 2");
    await until("a writable replica continues", async () => (await replica.call("GET", "b")) === "2");

    await replica.call("CONFIG", "SET", "replica-read-only", "yes");
    const offset = Number((await standing(replica)).slave_repl_offset);
    const closed = once(replica.link.socket, "close");
    master.send("OTHER.COMMAND a", "REPLCONF GETACK *");
    await closed;
    await logged(replica, /CRITICAL.*other\.command/i);
    for (const [, acknowledged] of master.received.matchAll(/\nACK\r\n\$\d+\r\n(\d+)/g)) {
      assert.ok(Number(acknowledged) <= offset, "WAIT does not count the failed command");
    }
    if (replica.kind === "redis") return;
    await until("it has exited", () => replica.child.exitCode !== null);
    assert.equal(replica.child.exitCode, 1);
    assert.equal(replica.output().match(/new\.command/g).length, 1, "repetitions are not logged");
    assert.doesNotMatch(replica.output(), /secret/);
  });

  test("does not load a log with a failing command if propagation-error-behavior is panic", async () => {
    const options = ["--dir", folder(), "--appendonly", "yes"];
    const server = await start(...options);
    await server.call("SET", "a", 1);
    await server.call("WAITAOF", 1, 0, 0);
    const script = `redis.set_repl(redis.REPL_NONE) redis.call('DEL', 'a')
      redis.set_repl(redis.REPL_ALL) redis.call('LPUSH', 'a', 1)`;
    await server.call("EVAL", script, 0);
    await server.stop();
    await assert.rejects(start(...options, "--propagation-error-behavior", "panic"), /lpush/i);
  });

  test("keeps its data, says why and backs off while it cannot synchronize", async () => {
    const [master, replica] = await Promise.all([mockMaster(), cachelet()]);
    await replica.call("SET", "old", "data");
    const fullResync = master.answer;
    const retry = () => replica.call("REPLICAOF", "127.0.0.1", master.port);
    master.answer = () => "-NOPERM this user has no permissions to run the 'psync' command\r\n";
    await retry();
    await logged(replica, /replied to PSYNC with '-NOPERM.* in 1 s/);
    assert.doesNotMatch(master.received, /\nSYNC/);

    master.rdb = "REDIS0099";
    master.answer = fullResync;
    for (const seconds of [2, 4, 8, 16, 32, 64, 128, 256, 300]) {
      await retry();
      await logged(replica, new RegExp(`version 99.*Next attempt in ${seconds} s`));
    }
    assert.match((await standing(replica)).master_sync_last_error, /version 99/);

    master.rdb = "REDIS0010\xfe\x02\x63\x05weird";
    await retry();
    await logged(replica, /type.* 99(?=.*'weird').*database 2/);
    assert.equal(await replica.call("GET", "old"), "data");

    master.rdb = EMPTY_RDB;
    await retry();
    await connected(replica);
    assert.equal((await standing(replica)).master_sync_last_error, undefined);
  });

  test("keeps its data if the snapshot is larger than its memory limit", async () => {
    const master = await redis("--repl-diskless-sync", "no", "--rdbcompression", "no");
    await master.call("DEBUG", "POPULATE", 200, "key", 100_000);
    const db = await open({ memoryLimit: "16mb" });
    after(() => db.close());
    db.set("old", "data");
    db.call("REPLICAOF", "127.0.0.1", master.port);
    await until("it gives up", () => /master_sync_last_error:.*memory/.test(String(db.call("INFO", "replication"))));
    assert.equal(db.get("old"), "data");
  });

  test("applies the commands about slots that Redis 8 and Valkey replicate", async () => {
    const [master, replica] = await Promise.all([mockMaster(), cachelet("--propagation-error-behavior", "panic")]);
    await follow(replica, master);
    // The slots are 15495, 3300, 7365 and 11298.
    master.send("MSET a 1 b 1 c 1 d 1", "CLUSTER SETSLOT 1 STABLE", "CLUSTER SYNCSLOTS CONF ASM-TASK x");
    master.send("TRIMSLOTS RANGES 2 3000 3300 15495 15495", "CLUSTER FLUSHSLOT 7365 ASYNC", "SET done 1");
    await until("the stream is applied", async () => (await replica.call("GET", "done")) === "1");
    assert.equal(await replica.call("MGET", "a", "b", "c", "d"), ",,,1");
  });

  test("suspends replication while its storage fails, unless replica-ignore-disk-write-errors is set", async () => {
    const dir = folder();
    const store = join(dir, "data");
    mkdirSync(store);
    const options = ["--dir", dir, "--storage", "data", "--appendonly", "no", "--save", "3600 1"];
    const [master, replica] = await Promise.all([redis(), cachelet(...options)]);
    await follow(replica, master);
    const has = (/** @type {string} */ key) =>
      until(`${key} arrives`, async () => (await replica.call("EXISTS", key)) === "1");
    const breakStore = async () => {
      renameSync(store, `${store}.moved`);
      writeFileSync(store, "not a directory");
      await assert.rejects(replica.call("SAVE"));
    };
    await breakStore();
    await master.call("SET", "a", 1);
    await logged(replica, /Replication is suspended/);
    assert.equal(await master.call("WAIT", 1, 50), "0");
    rmSync(store);
    renameSync(`${store}.moved`, store);
    await replica.call("SAVE");
    await has("a");

    await replica.call("CONFIG", "SET", "replica-ignore-disk-write-errors", "yes");
    await breakStore();
    await master.call("SET", "b", 1);
    await has("b");
    await logged(replica, /although it cannot write to its storage/);
    assert.match(await master.call("INFO", "stats"), /sync_full:1\r/);
  });
});
