// Which data `cachelet serve` loads at startup and where it saves, its process title and its log.
// CACHELET_ALL_KILLS=1 kills a conversion before each of its renames, instead of before two.
// needs: redis-server
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { once } from "node:events";
import {
  appendFileSync,
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { encodeCommand } from "../../dist/resp/codec.js";
import { until } from "../support/wait.mjs";
import { folder as temporary, startRedis } from "../clients/_redis.mjs";
import { Raw, root, startServer } from "../clients/_server.mjs";

const parent = temporary();
const folder = () => mkdtempSync(join(parent, "dir-"));

const running = [];
after(() => Promise.all(running.map((server) => server.stop("SIGKILL"))));

const LIBRARY = "#!lua name=lib\nredis.register_function('one', function() return 1 end)";
const KEYS = Array.from({ length: 30 }, (_, at) => `key:${at}`);
const NO_SAVE = ["--save", ""];
const DEFAULT_SAVE = "3600 1 300 100 60 10000";

/** Starts a server in `dir`. `ask` follows MOVED, and `each` asks every worker. */
async function start(dir, args = [], options = {}) {
  const server = await startServer({ ...options, args: ["--dir", dir, ...args] });
  running.push(server);
  const askAt = async (port, command) => {
    const raw = await Raw.open(port);
    const reply = await raw.call(...command).finally(() => raw.close());
    const moved = /^MOVED .*:(\d+)$/.exec(reply?.message)?.[1];
    return moved ? askAt(Number(moved), command) : reply instanceof Error ? reply.message : reply;
  };
  const ports = Array.from({ length: options.workers || 1 }, (_, at) => server.port + at);
  return {
    ...server,
    ask: (...command) => askAt(server.port, command),
    each: (...command) => Promise.all(ports.map((port) => askAt(port, command))),
  };
}

function configIn(dir, text, name = "redis.conf") {
  writeFileSync(join(dir, name), text);
  return { before: [join(dir, name)] };
}

const killedAt = (point) => ({
  runner: [process.execPath, "--import", new URL("./kill-at-rename.mjs", import.meta.url).href],
  env: { KILL_AT_RENAME: String(point) },
});

/** A Redis directory: `source` is "rdb" in dump.rdb and "aof" in the log. */
let redisDir;

function copyOf(...names) {
  const dir = folder();
  for (const name of names) cpSync(join(redisDir, name), join(dir, name), { recursive: true });
  return dir;
}

async function assertContents(server, source) {
  assert.deepEqual(await Promise.all(KEYS.map((key) => server.ask("GET", key))), KEYS);
  assert.equal(await server.ask("GET", "source"), source);
  assert.equal(await server.ask("EXPIRETIME", "expiring"), 4_000_000_000);
  assert.equal(await server.ask("FCALL", "one", 0), 1);
}

before(async () => {
  const redis = await startRedis(undefined, "--appendonly", "yes");
  for (const key of KEYS) await redis.link.call("SET", key, key);
  await redis.link.call("SET", "expiring", "1", "EXAT", 4_000_000_000);
  await redis.link.call("FUNCTION", "LOAD", LIBRARY);
  await redis.link.call("SET", "source", "rdb");
  await redis.link.call("SAVE");
  await redis.link.call("MSET", "source", "aof", "in another slot", "1");
  await redis.stop();
  redisDir = redis.dir;
});

describe("startup", { concurrency: 3 }, () => {
  test("loads the file that Redis loads, and saves it", async () => {
    for (const appendonly of ["no", "yes"]) {
      const dir = copyOf("dump.rdb", "appendonlydir");
      const redis = await startRedis(dir, "--appendonly", appendonly);
      const expected = String(await redis.link.call("GET", "source"));
      await redis.stop();
      const server = await start(dir, ["--appendonly", appendonly]);
      await assertContents(server, expected);
      assert.match(server.output(), / # Not loading .*takes precedence/);
      assert.equal(await server.stop(), 0);
      assert.ok(existsSync(join(dir, "cachelet-data/manifest")));
    }
  });

  test("a killed import is repeated, and a finished one is not", async () => {
    const dir = copyOf("dump.rdb");
    const config = configIn(dir, "hz 20\n");
    await assert.rejects(start(dir, [], { ...config, ...killedAt("chunk_") }), /ended before/);
    assert.ok(existsSync(join(dir, "cachelet-data/manifest")));
    let server = await start(dir, [], config);
    await assertContents(server, "rdb");
    assert.deepEqual(await server.ask("CONFIG", "GET", "save"), ["save", DEFAULT_SAVE]);
    assert.deepEqual(await server.ask("CONFIG", "GET", "appendonly"), ["appendonly", "no"]);
    await server.ask("SET", "source", "newer");
    assert.equal(await server.stop(), 0);
    server = await start(dir, [], config);
    await assertContents(server, "newer");
    assert.match(server.output(), /Not loading .*dump\.rdb.*cachelet import/);
    assert.deepEqual(readFileSync(join(dir, "dump.rdb")), readFileSync(join(redisDir, "dump.rdb")));
  });

  test("replays a log under other names, whatever the server's role, slots and memory limit", async () => {
    const dir = folder();
    mkdirSync(join(dir, "logs"));
    const log = join(dir, "logs/mine.1.incr.aof");
    cpSync(join(redisDir, "appendonlydir/appendonly.aof.1.incr.aof"), log);
    writeFileSync(join(dir, "logs/mine.2.incr.aof"), "");
    writeFileSync(
      join(dir, "logs/mine.manifest"),
      "file mine.1.incr.aof seq 1 type i\nfile mine.2.incr.aof seq 2 type i\n",
    );
    for (const args of [
      ["--replicaof", "feed", "0", "--maxmemory", "1"],
      ["--cluster-enabled", "yes", "--min-replicas-to-write", "1"],
    ]) {
      const server = await start(dir, ["--save", "", "--appenddirname", "logs", "--appendfilename", "mine", ...args]);
      assert.equal(await server.ask("DBSIZE"), KEYS.length + 3);
      assert.doesNotMatch(server.output(), /ignored parameters/);
      await server.stop();
    }
  });

  test("a single log file may be truncated, and a snapshot may not", async () => {
    const dir = folder();
    writeFileSync(join(dir, "appendonly.aof"), encodeCommand(["SET", "a", "1"]));
    appendFileSync(join(dir, "appendonly.aof"), "*3\r\n$3\r\nSE");
    await assert.rejects(start(dir, ["--aof-load-truncated", "no"]), /cannot load .*appendonly\.aof.*incomplete/);
    writeFileSync(join(dir, "mine.rdb"), readFileSync(join(redisDir, "dump.rdb")).subarray(0, -20));
    await assert.rejects(start(dir, ["--dbfilename", "mine.rdb"]), /cannot load .*mine\.rdb.*move /);
    const server = await start(dir, ["--appendonly", "yes"]);
    assert.equal(await server.ask("GET", "a"), "1");
    assert.match(server.output(), / # Ignored the last 10 bytes/);
  });

  for (const workers of [0, 2])
    test(`by default, a clean stop saves writes and deletions, with ${workers} workers`, async () => {
      const dir = copyOf("dump.rdb");
      let server = await start(dir, [], { workers });
      assert.deepEqual(await server.ask("CONFIG", "GET", "save"), ["save", DEFAULT_SAVE]);
      for (const [at, how] of ["SIGTERM", "SIGINT", "SHUTDOWN"].entries()) {
        assert.deepEqual([await server.ask("SET", how, "1"), await server.ask("DEL", KEYS[at])], ["OK", 1]);
        if (how === "SHUTDOWN") await Promise.allSettled([once(server.child, "exit"), server.ask(how)]);
        assert.equal(await server.stop(how), 0);
        server = await start(dir, [], { workers });
        assert.deepEqual([await server.ask("GET", how), await server.ask("GET", KEYS[at])], ["1", null]);
      }
      assert.deepEqual(await server.ask("CONFIG", "GET", "appendonly"), ["appendonly", "no"]);
    });

  for (const [kind, args, workers] of [
    ["a store with a log", ["--appendonly", "yes"], 0],
    ["a store with a log, for workers", ["--appendonly", "yes"], 2],
    ["a store with maxstorage", ["--maxstorage", "1gb", "--maxmemory", "4mb"], 0],
    ["Redis' append-only file", undefined, 0],
  ])
    test(`without options, a key that is deleted from ${kind} stays deleted after a crash`, async () => {
      const dir = copyOf("appendonlydir");
      if (args) {
        const first = await start(dir, args);
        for (const key of KEYS) assert.equal(await first.ask("SETRANGE", key, 300_000, "x"), 300_001);
        await first.ask("SAVE");
        await first.ask("SET", "source", "logged");
        await first.stop();
      }
      let server = await start(dir, ["--appendfsync", "always"], { workers });
      assert.equal(await server.ask("DEL", "source"), 1);
      await server.stop("SIGKILL");
      server = await start(dir, [], { workers });
      assert.equal(await server.ask("GET", "source"), null);
      for (const key of KEYS) assert.equal(await server.ask("GETRANGE", key, 0, key.length - 1), key);
    });

  for (const workers of [0, 2])
    test(`without options, a store keeps its log although the log is empty, with ${workers} workers`, async () => {
      const dir = folder();
      let server = await start(dir, ["--appendonly", "yes"], { workers });
      await server.ask("SET", "key", "value");
      await server.ask("SAVE");
      await server.stop();
      server = await start(dir, [], { workers });
      assert.deepEqual(await server.ask("CONFIG", "GET", "appendonly"), ["appendonly", "yes"]);
    });

  test("with an empty save, it writes nothing until it is asked to, and reloads what it saved", async () => {
    const dir = folder();
    let server = await start(dir, NO_SAVE);
    await server.ask("SET", "unsaved", "1");
    await server.ask("FLUSHALL");
    assert.equal(await server.stop(), 0);
    assert.deepEqual(readdirSync(dir), []);
    const finished = (field) => until(async () => (await server.ask("INFO", "persistence")).includes(field));
    const ways = [
      async () => assert.equal(await server.ask("SAVE"), "OK"),
      () => server.ask("BGSAVE").then(() => finished("rdb_saves:1")),
      () => server.ask("CONFIG", "SET", "appendonly", "yes").then(() => finished("aof_rewrites:1")),
      () => server.ask("CONFIG", "SET", "save", "3600 1").then(() => server.stop()),
      () => Promise.allSettled([once(server.child, "exit"), server.ask("SHUTDOWN", "SAVE")]),
    ];
    for (const [count, save] of [...ways, () => {}].entries()) {
      server = await start(dir, NO_SAVE);
      assert.equal(await server.ask("INCR", "count"), count + 1);
      await save();
      await server.stop("SIGKILL");
    }
  });

  test("a directory that another server uses is refused, and is never replaced", async () => {
    const dir = folder();
    const config = configIn(dir, "hz 20\n");
    const early = await start(dir, NO_SAVE);
    const owner = await start(dir, [], config);
    await owner.ask("SET", "owner", "1");
    await owner.ask("SAVE");
    for (const options of [{}, config, { workers: 1 }])
      await assert.rejects(start(dir, [], options), /is open in process.* --dir or --storage, or pass --save ""/);
    const late = await start(dir, NO_SAVE);
    assert.match(late.output(), / # Not loading any data .* is open in process/);
    assert.match(await late.ask("SAVE"), /^ERR cannot save: .* is open in process/);
    assert.match(await late.ask("CONFIG", "SET", "appendonly", "yes"), /Unable to use the data directory/);
    assert.equal(await owner.ask("CONFIG", "REWRITE"), "OK");
    assert.doesNotMatch(readFileSync(join(dir, "redis.conf"), "utf8"), /^(?:save|appendonly)/m);
    assert.equal(await owner.stop(), 0);
    for (const server of [early, late]) {
      assert.equal(await server.ask("SET", "intruder", "1"), "OK");
      assert.match(await server.ask("BGSAVE"), /holds data that this server did not load/);
      assert.match(await server.ask("SHUTDOWN", "SAVE"), /Errors trying to SHUTDOWN/);
      assert.equal(await server.stop(), 0);
    }
    // A server that only loads the data does not keep out one that persists it.
    const reader = await start(dir, NO_SAVE);
    assert.deepEqual(await reader.ask("KEYS", "*"), ["owner"]);
    const writer = await start(dir, ["--appendonly", "yes"]);
    assert.equal(await writer.stop(), 0);
    assert.match(await reader.ask("SAVE"), /did not load/);
    await until(() => / # Cannot save: .*did not load/.test(reader.output()));
  });

  test("an unusable directory is refused, and each dbfilename has its own store", async () => {
    const dir = copyOf("dump.rdb");
    // Permissions do not stop root.
    writeFileSync(join(dir, "cachelet-data"), "");
    const config = configIn(dir, "hz 20\n");
    await assert.rejects(start(dir), /cannot make .*cachelet-data.* --dir or --storage, or pass --save ""/);
    const server = await start(dir, NO_SAVE);
    await assertContents(server, "rdb");
    assert.match(await server.ask("SAVE"), /^ERR cannot save: cannot make .*cachelet-data/);
    const other = await start(dir, ["--dbfilename", "other.rdb"], config);
    assert.match(other.output(), /persisting to .*cachelet-data-other:/);
    await other.ask("CONFIG", "SET", "save", "");
    await other.ask("CONFIG", "REWRITE");
    assert.match(readFileSync(join(dir, "redis.conf"), "utf8"), /^appendonly no$[^]*^save ""$/m);
  });

  test("data follows the server from Redis to workers, to fewer workers and to a single server", async () => {
    const dir = copyOf("dump.rdb");
    let source = "rdb";
    for (const workers of [3, 2, 0, 2]) {
      const args = ["--save", "3600 1", ...(workers === 2 && source === "3" ? ["--cluster-replicas", "1"] : [])];
      const server = await start(dir, args, { workers });
      await assertContents(server, source);
      await server.ask("SET", "source", (source = String(workers)));
      assert.equal(await server.stop(), 0);
    }
    const backups = readdirSync(join(dir, "cachelet-data")).filter((name) => name.startsWith("previous-"));
    assert.equal(backups.length, 3);
    await assertContents(await start(dir, ["--storage", join("cachelet-data", backups.sort()[2])]), "0");
  });

  test("workers without persistence reload what they saved, and cannot be converted while they run", async () => {
    const dir = folder();
    let server = await start(dir, NO_SAVE, { workers: 2 });
    for (const key of KEYS) await server.ask("SET", key, key);
    assert.deepEqual(await server.each("SAVE"), ["OK", "OK"]);
    await assert.rejects(start(dir, ["--appendonly", "yes"]), /is open in process/);
    await server.stop("SIGKILL");
    for (const workers of [2, 0]) {
      server = await start(dir, [], { workers });
      assert.deepEqual(await Promise.all(KEYS.map((key) => server.ask("GET", key))), KEYS);
      await server.stop();
    }
  });

  test("a killed conversion loses nothing, and keys outside database 0 are not dropped", async () => {
    const original = copyOf("dump.rdb");
    const args = ["--storage", "data"];
    const single = await start(original, args);
    await single.stop();
    rmSync(join(original, "dump.rdb"));
    const every = Array.from({ length: 100 }, (_, at) => at + 1);
    for (const point of process.env.CACHELET_ALL_KILLS ? every : ["plan\\.json", "data/worker-1$"]) {
      const dir = folder();
      cpSync(original, dir, { recursive: true, preserveTimestamps: true });
      const survivor = await start(dir, args, { workers: 2, ...killedAt(point) }).catch(() => undefined);
      if (survivor) {
        assert.ok(point > 10, `it was not killed at ${point}`);
        break;
      }
      const server = await start(dir, args);
      await assertContents(server, "rdb");
      await server.stop();
    }
    const dir = folder();
    writeFileSync(
      join(dir, "appendonly.aof"),
      Buffer.concat(
        [
          ["SELECT", 2],
          ["SET", "a", 1],
        ].map((command) => encodeCommand(command)),
      ),
    );
    await assert.rejects(start(dir, args, { workers: 2 }), /has keys in database 2.*Nothing was changed/);
  });

  for (const [runtime, runner] of [
    ["Node", [process.execPath]],
    ["Deno", [`${root}node_modules/.bin/deno`, "run", "--allow-all"]],
  ]) {
    const skip = process.platform === "win32" || (runtime === "Deno" && process.platform !== "linux");
    test(`${runtime}: the process title shows no credentials`, { skip }, async () => {
      const title = (pid) => spawnSync("ps", ["-ww", "-o", "args=", "-p", pid], { encoding: "utf8" }).stdout.trim();
      const secrets = ["--masterauth", "--http-token", "--http-read-only-token", "--tls-key-file-pass"];
      const args = [...secrets.flatMap((name) => [name, `secret${name}`]), "--user", "ada", "on", ">secret"];
      const server = await start(folder(), args, { runner });
      assert.equal(title(server.pid), `cachelet serve 127.0.0.1:${server.port}`);
      await server.ask("CONFIG", "SET", "proc-title-template", "{title} on {port}");
      assert.equal(title(server.pid), `cachelet serve on ${server.port}`);
      const plain = await start(folder(), [...args, "--requirepass", "secret", "--set-proc-title", "no"], {
        runner,
        workers: 1,
      });
      assert.match(title(plain.pid), /--workers 1 .*--requirepass \*\*\* --set-proc-title no$/);
      assert.doesNotMatch(title(plain.pid), /secret/);
    });
  }

  test("log lines have the format of Redis' lines", async () => {
    const LINE = /^(\d+):([MS]) (\d\d [A-Z][a-z]{2} \d{4} \d\d:\d\d:\d\d\.\d{3}) [.*#-] /;
    const redis = await startRedis(undefined, "--loglevel", "notice");
    await until(() => redis.output().includes("Ready to accept"));
    assert.match(/.*Ready to accept/.exec(redis.output())[0], LINE);
    const server = await start(folder());
    await server.ask("REPLICAOF", "127.0.0.1", redis.port);
    await until(() => /:S .* \* Connecting to MASTER.*\n/.test(server.output()));
    await server.stop();
    await redis.stop();
    const lines = server.output().trimEnd().split("\n");
    for (const line of lines.filter((line) => !line.startsWith("  "))) assert.match(line, LINE);
    const [, pid, role, date] = LINE.exec(lines[0]);
    assert.deepEqual([Number(pid), role], [server.pid, "M"]);
    assert.ok(Math.abs(Date.parse(date) - Date.now()) < 600_000, date);
    assert.match(server.output(), /^ {2}RESP {2}127\.0\.0\.1:\d+$/m);
  });
});
