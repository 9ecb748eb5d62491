// @ts-check
// Clients of a starting server never see it without its data, and none of their writes is accepted by a start that fails.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { after, describe, test } from "node:test";
import { openSync } from "cachelet";
import { exportRdb } from "cachelet/rdb";
import { WebSocket } from "ws";
import { encodeCommand } from "../../dist/resp/codec.js";
import { cli, freePort, Raw, startServer } from "../clients/_server.mjs";
import { sleep, until } from "../support/wait.mjs";

const root = mkdtempSync(join(tmpdir(), "cachelet-loading-"));
/** @type {(() => unknown)[]} */
const cleanups = [];
after(async () => {
  await Promise.all(cleanups.map((cleanUp) => cleanUp()));
  rmSync(root, { recursive: true, force: true });
});

/** @typedef {Record<string, string | Uint8Array>} Files */

/** @param {Files} files */
function directoryWith(files) {
  const dir = mkdtempSync(join(root, "dir-"));
  for (const [name, contents] of Object.entries(files)) {
    mkdirSync(dirname(join(dir, name)), { recursive: true });
    writeFileSync(join(dir, name), contents);
  }
  return dir;
}

/** A snapshot with the key `a`, and `megabytes` of other data. */
function snapshot(megabytes = 0) {
  const db = openSync();
  db.set("a", "loaded");
  for (let index = 0; index < 10 * megabytes; index++) db.set(`large:${index}`, randomBytes(100_000));
  const bytes = Buffer.concat([...exportRdb(db)]);
  void db.close();
  return bytes;
}

const SET_A = "*3\r\n$3\r\nSET\r\n$1\r\na\r\n$6\r\nloaded\r\n";
const TRUNCATED = SET_A + SET_A.slice(0, -5);

/** @param {(string | Uint8Array)[]} parts @returns {Files} */
const multiPartLog = (...parts) => ({
  "appendonlydir/appendonly.aof.manifest": parts
    .map((_, at) => `file part-${at} seq ${at + 1} type ${at === 0 ? "b" : "i"}\n`)
    .join(""),
  ...Object.fromEntries(parts.map((part, at) => [`appendonlydir/part-${at}`, part])),
});

/** Each sends a command on a new connection, and returns text that contains the reply. */
const TRANSPORTS = {
  /** @param {number} port @param {string[]} command */
  async tcp(port, command) {
    const raw = await Raw.open(port);
    return String(await raw.call(...command).finally(() => raw.close()));
  },
  /** @param {number} port @param {string[]} command */
  async http(port, command) {
    const init = { method: "POST", body: JSON.stringify(command), headers: { connection: "close" } };
    return (await fetch(`http://127.0.0.1:${port}/`, init)).text();
  },
  /** @param {number} port @param {string[]} command */
  async websocket(port, command) {
    const socket = new WebSocket(`ws://127.0.0.1:${port}/`);
    await once(socket, "open");
    socket.send(encodeCommand(command));
    const [reply] = await once(socket, "message");
    socket.terminate();
    return String(reply);
  },
};

/**
 * Starts a server that pauses at each step of pause-startup.mjs. While it does, each listener gets a write and a read.
 * @param {string} dir @param {string[]} args
 */
async function startPausing(dir, args, { killsAfterWrite = false } = {}) {
  const [port, httpPort] = [await freePort(2), await freePort(2)];
  const preload = ["--import", new URL("./pause-startup.mjs", import.meta.url).href];
  const options = ["--port", String(port), "--http-port", String(httpPort), ...args];
  const child = spawn(process.execPath, [...preload, cli, "serve", ...options], {
    cwd: dir,
    stdio: ["ignore", "pipe", "pipe", "ipc"],
  });
  const server = {
    port,
    output: "",
    /** @type {{ step: string, transport: string, reply: string }[]} */
    replies: [],
    exited: once(child, "close").then(([code]) => code),
    kill: () => (child.kill("SIGKILL"), server.exited),
  };
  cleanups.push(server.kill);
  for (const stream of [child.stdout, child.stderr]) stream?.on("data", (text) => (server.output += text));

  /** @param {string} step */
  async function askAll(step) {
    for (const [transport, ask] of Object.entries(TRANSPORTS)) {
      for (const command of [
        ["SET", "written", "1"],
        ["GET", "a"],
      ]) {
        const reply = await ask(transport === "tcp" ? port : httpPort, command).catch((error) => {
          if ((error.cause ?? error).code !== "ECONNREFUSED") throw error;
        });
        if (reply) server.replies.push({ step, transport, reply });
      }
    }
  }
  function resume() {
    if (killsAfterWrite && server.replies.some(({ reply }) => reply === "OK")) void server.kill();
    else child.send("continue");
  }
  // Listeners close together, so only the first of them is asked about.
  let previous = Promise.resolve();
  let isClosing = false;
  child.on("message", (step) => {
    const asks = !isClosing;
    isClosing ||= step === "close";
    previous = previous.then(() => (asks ? askAll(String(step)) : undefined)).then(resume);
  });
  return server;
}

/** @param {Awaited<ReturnType<typeof startPausing>>} server @param {string} step @param {number} times */
function assertLoading({ replies }, step, times = 1) {
  assert.deepEqual(
    replies.filter(({ reply }) => !reply.includes("LOADING")),
    [],
  );
  for (const transport of Object.keys(TRANSPORTS)) {
    const asked = replies.filter((one) => one.step === step && one.transport === transport);
    assert.equal(asked.length, 2 * times, `replies over ${transport} before ${step}`);
  }
}

/** @type {[name: string, files: Files, args: string[], error: RegExp][]} */
const FAILURES = [
  ["a snapshot that has only a header", { "dump.rdb": "REDIS0011" }, [], /cannot load .*dump\.rdb/],
  ["a truncated snapshot", { "dump.rdb": snapshot().subarray(0, -9) }, ["--save", "60 1"], /cannot load .*dump\.rdb/],
  [
    "a snapshot that does not fit",
    { "dump.rdb": snapshot(4) },
    ["--maxmemory", "1mb", "--maxstorage", "1mb"],
    /memory/,
  ],
  ["a corrupt log", { "appendonly.aof": `${SET_A}*x\r\n${SET_A}` }, [], /cannot load .*appendonly\.aof/],
  ["a truncated log", { "appendonly.aof": TRUNCATED }, ["--aof-load-truncated", "no"], /aof-load-truncated is no/],
  ["a log with a truncated part", multiPartLog(snapshot(), TRUNCATED, SET_A), [], /cannot load .*part-1/],
];

/** Saves a key with a server, and then corrupts the snapshot in `store`. @param {string} store */
async function corruptStore(store, workers = 0) {
  const dir = directoryWith({ "dump.rdb": snapshot() });
  await (await startServer({ args: ["--dir", dir, "--storage", "data"], workers })).stop();
  const chunk = readdirSync(join(dir, store)).find((name) => name.startsWith("chunk_")) ?? assert.fail("no snapshot");
  writeFileSync(join(dir, store, chunk), "corrupt");
  return dir;
}

describe("a starting server", { concurrency: 3 }, () => {
  for (const [name, files, args, error] of FAILURES) {
    test(`replies LOADING until it exits because of ${name}`, async () => {
      const server = await startPausing(directoryWith(files), args);
      assert.equal(await server.exited, 1);
      assert.match(server.output, error);
      assertLoading(server, "close");
    });
  }

  test("replies LOADING until it exits because of a corrupt store", async () => {
    const server = await startPausing(await corruptStore("data"), ["--storage", "data"]);
    assert.equal(await server.exited, 1);
    assertLoading(server, "close");
  });

  test("replies LOADING between the parts of a log, and then has their data", async () => {
    const server = await startPausing(directoryWith(multiPartLog(snapshot(), SET_A, SET_A)), ["--appendonly", "yes"]);
    await until(() => server.output.includes("Ready to accept"));
    assertLoading(server, "read", 3);
    assert.equal(await TRANSPORTS.tcp(server.port, ["MGET", "a", "written"]), "loaded,");
  });

  test("accepts no write after an empty log before it can persist it", async () => {
    const dir = directoryWith({ "appendonly.aof": "" });
    const args = ["--appendonly", "yes", "--appendfsync", "always"];
    const server = await startPausing(dir, args, { killsAfterWrite: true });
    await server.exited;
    const restarted = await startServer({ args: ["--dir", dir, ...args] });
    cleanups.push(() => restarted.stop());
    assert.equal(await TRANSPORTS.tcp(restarted.port, ["GET", "written"]), "1");
  });

  test(
    "replies LOADING until it exits because it cannot save the data",
    { skip: process.platform === "win32" },
    async () => {
      const port = await freePort();
      const saving = ["--save", "60 1", "--appendonly", "no", "--stop-writes-on-bgsave-error", "no"];
      const command = [process.execPath, cli, "serve", "--port", String(port), "--http-port", "none", ...saving];
      // The file size limit fails writes as a full disk does.
      const child = spawn("sh", ["-c", 'ulimit -f 40; exec "$0" "$@"', ...command], {
        cwd: directoryWith({ "dump.rdb": snapshot(4) }),
        stdio: "ignore",
      });
      cleanups.push(() => child.kill("SIGKILL"));
      // The server ends LOADING, saves and closes its connections in one turn of the event loop, so this test has no pauses.
      while (child.exitCode === null) {
        const raw = await Raw.open(port).catch(() => sleep(1));
        while (raw && !raw.ended) {
          const reply = await raw.call("SET", "written", "1").catch(() => undefined);
          if (reply !== undefined) assert.match(String(reply), /LOADING/);
        }
      }
      assert.equal(child.exitCode, 1);
    },
  );

  test("with workers, never listens if Redis' file cannot be loaded", async () => {
    const server = await startPausing(directoryWith({ "dump.rdb": "REDIS0011" }), ["--workers", "2"]);
    assert.equal(await server.exited, 1);
    assert.match(server.output, /cannot load .*dump\.rdb/);
    assert.doesNotMatch(server.output, /worker thread: listen/);
  });

  test("with workers, never listens if one of them cannot load its store", async () => {
    // The key `a` belongs to the second worker.
    const dir = await corruptStore("data/worker-2/data", 2);
    const server = await startPausing(dir, ["--storage", "data", "--workers", "2"]);
    assert.equal(await server.exited, 1);
    assert.match(server.output, /worker-2/);
    assert.doesNotMatch(server.output, /worker thread: listen/);
  });
});
