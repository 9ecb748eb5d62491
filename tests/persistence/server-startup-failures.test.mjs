// @ts-check
// `cachelet serve` and `cachelet import` with a full disk, unsupported keys, a shared directory or a changed configuration.
// needs: redis-server
import assert from "node:assert/strict";
import { spawn, spawnSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, describe, test } from "node:test";
import { open } from "cachelet";
import { serve } from "cachelet/server";
import { redisProgram } from "../../scripts/servers.mjs";
import { until } from "../support/wait.mjs";
import { folder, startRedis } from "../clients/_redis.mjs";
import { cli, freePort, Raw, startServer } from "../clients/_server.mjs";
import { sampleFile, succeeds } from "./backup/transfer.mjs";

/** @type {(() => unknown)[]} */
const cleanups = [];
after(() => Promise.all(cleanups.map((cleanUp) => cleanUp())));

/** @param {string} dir @param {string[]} args @param {Parameters<typeof startServer>[0]} options */
async function start(dir, args = [], options = {}) {
  const server = await startServer({ ...options, args: ["--dir", dir, ...args] });
  cleanups.push(() => server.stop("SIGKILL"));
  const raw = await Raw.open(server.port);
  return { ...server, ask: raw.call.bind(raw) };
}

/** @param {string} dir @param {string} text */
function configIn(dir, text) {
  writeFileSync(join(dir, "redis.conf"), text);
  return { before: [join(dir, "redis.conf")] };
}

/** Runs Node with a file size limit, which fails writes as a full disk does. */
const FULL_DISK = ["sh", "-c", 'ulimit -f 40; exec "$0" "$@"', process.execPath];

describe("startup", { concurrency: 3 }, () => {
  test(
    "a full disk is named, and stops only a server that needs it",
    { skip: process.platform === "win32" },
    async () => {
      const dir = folder();
      const dump = join(dir, "dump.rdb");
      writeFileSync(
        dump,
        sampleFile(9, (db) => db.set("large", randomBytes(100_000))),
      );
      const importing = spawnSync("sh", [...FULL_DISK.slice(1), cli, "import", dump, "--storage", join(dir, "other")]);
      assert.match(String(importing.stderr), /cannot write .*EFBIG/);
      assert.equal(importing.status, 1);
      const full = { runner: FULL_DISK };
      await assert.rejects(
        start(dir, ["--appendonly", "yes"], { ...full, workers: 1 }),
        /cannot convert .*EFBIG.*Nothing was changed/,
      );

      await assert.rejects(start(dir, [], full), /EFBIG.* --dir or --storage, or pass --save ""/);
      assert.equal(await (await start(dir, ["--save", ""], full)).ask("DBSIZE"), 10);
      assert.equal(await (await start(dir)).ask("DBSIZE"), 10);
    },
  );

  test("the error about an unsupported key names a command that keeps the other keys", async () => {
    const dir = folder();
    // The string "a", then the key "m" of a module type without contents. A checksum of zero is not checked.
    const contents = "REDIS0010\x00\x01a\x011\x07\x01m\x81\x01\x02\x03\x04\x05\x06\x07\x00\x00\xff";
    writeFileSync(join(dir, "dump.rdb"), contents + "\0".repeat(8), "latin1");
    const message = await start(dir, [], { workers: 1 }).then(() => "it started", String);
    const [, command] = /unsupported module type.*run "cachelet (.*?)"/.exec(message) ?? assert.fail(message);
    assert.match(await succeeds(...command.split(" ")), /skipped 1 keys/);
    assert.deepEqual(await (await start(dir)).ask("KEYS", "*"), ["a"]);
  });

  test("data that a changed configuration no longer loads is named", async () => {
    const dir = folder();
    const first = await start(dir, [], configIn(dir, "dbfilename mine.rdb\nsave 60 1\n"));
    await first.ask("SELECT", 1);
    await first.ask("SET", "a", "1");
    await first.stop();
    const second = await start(dir, [], configIn(dir, "dbfilename mine.rdb\n"));
    assert.match(second.output(), / # Not loading .*cachelet-data, .*add --storage cachelet-data$/m);
    await assert.rejects(start(dir, ["--cluster-enabled", "yes"]), /has keys outside database 0/);
  });

  test("two servers with workers in one directory have different nodes", async () => {
    const dir = folder();
    const first = await start(dir, [], { workers: 1 });
    for (const workers of [0, 1]) await assert.rejects(start(dir, [], { workers }), /is open in process.*--save ""/);
    const second = await start(dir, ["--save", ""], { workers: 1 });
    assert.notEqual(await first.ask("CLUSTER", "MYID"), await second.ask("CLUSTER", "MYID"));
    assert.match(second.output(), /Not loading any data .* is open in process/);
    assert.match(String(await second.ask("SAVE")), /cannot save/);
    assert.equal(await first.ask("SAVE"), "OK");
  });

  test("workers keep an aliased password for masters, and report replicas that they cannot have", async () => {
    const dir = folder();
    const first = await start(dir, ["--requirepass", "one", "--primaryauth", "two"], { workers: 2 });
    await first.ask("AUTH", "one");
    assert.deepEqual(await first.ask("CONFIG", "GET", "masterauth"), ["masterauth", "two"]);
    await first.stop();
    const second = await start(dir, ["--cluster-replicas", "1"], { workers: 2 });
    assert.match(second.output(), /too few are left for --cluster-replicas 1\. Start with --workers 4/);
  });

  test("CONFIG REWRITE replaces the lines of aliases, as Redis does", async () => {
    const [old, next] = [await freePort(), await freePort()];
    const text = `lua-time-limit 100\nslave-read-only no\nslaveof 127.0.0.1 ${old}\n`;
    const [theirs, ours] = [folder(), folder()];
    const server = await start(ours, [], configIn(ours, text));
    const [path] = configIn(theirs, text).before;
    const redis = await startRedisWith(path);
    const linesIn = (/** @type {string} */ dir) =>
      readFileSync(join(dir, "redis.conf"), "utf8").match(/^(?:lua-|busy-|slave|replica).*/gm);
    for (const command of [
      ["CONFIG", "SET", "busy-reply-threshold", "5000", "replica-read-only", "yes"],
      ["REPLICAOF", "127.0.0.1", next],
      ["REPLICAOF", "NO", "ONE"],
    ]) {
      for (const ask of [server.ask, redis]) {
        assert.equal(await ask(...command), "OK");
        assert.equal(await ask("CONFIG", "REWRITE"), "OK");
      }
      assert.deepEqual(linesIn(ours), linesIn(theirs));
    }
  });
});

/** Starts Redis with a configuration file, and returns a function that runs a command there. @param {string} path */
async function startRedisWith(path) {
  const port = await freePort();
  const args = [path, "--port", String(port), "--bind", "127.0.0.1", "--save", ""];
  const child = spawn(redisProgram("redis-server"), args, { cwd: folder(), stdio: "ignore" });
  cleanups.push(() => child.kill("SIGKILL"));
  const raw = await until(() => Raw.open(port).catch(() => undefined));
  return raw.call.bind(raw);
}

test("serve() reports a crash once, whether or not a client caused it, and does not report close()", async () => {
  for (const cause of ["application", "client", "close"]) {
    const db = await open({ config: { "enable-debug-command": "yes" } });
    /** @type {unknown[]} */
    const errors = [];
    const server = await serve(db, { port: "any", httpPort: "none", onLost: (error) => errors.push(error) });
    cleanups.push(() => server.close());
    const raw = await Raw.open(server.resp[0].port);
    await raw.call("PING");
    if (cause === "application") assert.throws(() => db.call("DEBUG", "PANIC"));
    else if (cause === "client") raw.send("DEBUG PANIC\r\n");
    else await db.close();
    await raw.closed;
    // Timers run in order, so this one follows any that reports the crash.
    await new Promise((resolve) => setTimeout(resolve));
    assert.deepEqual(
      errors.map((error) => /** @type {Error} */ (error).name),
      cause === "close" ? [] : ["EngineLostError"],
    );
  }
});

test("total_commands_processed counts the commands that Redis counts", async () => {
  const redis = await startRedis();
  cleanups.push(() => redis.stop());
  const db = await open();
  const server = await serve(db, { port: "any", httpPort: "none" });
  cleanups.push(() => server.close().then(() => db.close()));
  const batches = [
    [["NOSUCH"], ["GET"], ["SET", "a", "1"], ["LPUSH", "a", "wrong type"]],
    [["EVAL", "redis.call('GET', 'a') redis.pcall('GET') return redis.call('GET', 'a')", 0]],
    [["MULTI"], ["GET", "a"], ["GET", "a"], ["EXEC"], ["MULTI"], ["GET", "a"], ["DISCARD"]],
    [["BLPOP", "list", "0.01"]],
  ];
  const countsAt = async (/** @type {number} */ port) => {
    const raw = await Raw.open(port);
    const counts = [];
    for (const batch of batches) {
      for (const command of [["CONFIG", "RESETSTAT"], ...batch]) await raw.call(...command);
      counts.push(/total_commands_processed:(\d+)/.exec(await raw.call("INFO", "stats"))?.[1]);
    }
    await raw.close();
    return counts;
  };
  assert.deepEqual(await countsAt(server.resp[0].port), await countsAt(redis.port));
});
