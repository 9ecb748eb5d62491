// The thread of redis.mjs: a stack of redis-servers, each with its own folder and a clock that only the test advances.
// Calls go to the newest one, because a trial starts its own server and stops it before the lesson continues.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setImmediate as turn } from "node:timers/promises";
import { workerData } from "node:worker_threads";
import { Decoder, encodeCommand } from "../../../dist/resp/codec.js";
import { FrameReader } from "../../../dist/resp/frames.js";
import { redisJsonServer } from "../../../scripts/servers.mjs";
import { FakeClock } from "../../js/fake-clock.mjs";
import { sleep, until } from "../../support/wait.mjs";

const { program, args: withJson } = await redisJsonServer();
const BEGINS = Date.UTC(2026, 0, 1, 12);
/** A lesson without a disk still gets an AOF, from which the effects are read. */
const WITHOUT_DISK = ["--save", "", "--appendonly", "yes", "--appendfsync", "no"];

/** A RAM disk if there is one, where thousands of fsync calls are cheap. */
const home = existsSync("/dev/shm") ? "/dev/shm" : tmpdir();

/** The current server: its folder, process, clock and connections by name. The connection "" uses NO-TOUCH. */
let server;
const suspended = [];

class Connection {
  /** @type {Buffer[]} */
  #parts = [];
  #reader = new FrameReader(() => this.count++);
  /** The number of replies so far. */
  count = 0;

  static async open() {
    const socket = connect(join(server.folder, "socket"));
    await once(socket, "connect");
    const connection = new Connection(socket);
    connection.id = await connection.ask("CLIENT", "ID");
    return connection;
  }

  constructor(socket) {
    this.socket = socket;
    socket.on("error", () => {});
    socket.on("data", (bytes) => {
      this.#parts.push(bytes);
      this.#reader.write(bytes);
      this.arrived?.();
    });
  }

  /** Returns the bytes received since the last call. */
  take() {
    return Buffer.concat(this.#parts.splice(0));
  }

  /** Sends one request, and returns the bytes of its reply. */
  async bytes(request) {
    const wanted = this.count + 1;
    this.socket.write(request);
    while (this.count < wanted) await new Promise((done) => (this.arrived = done));
    return this.take();
  }

  async ask(...words) {
    return new Decoder().reset(await this.bytes(encodeCommand(words).slice())).read();
  }
}

const hidden = () => server.connections.get("");

/** Waits until a field of INFO satisfies `holds`. */
function untilInfo(field, holds) {
  const read = async () => new RegExp(`^${field}:(.*?)\r?$`, "m").exec(await hidden().ask("INFO", "everything"))?.[1];
  return until(`${field} satisfies ${holds}`, async () => holds(await read()), { intervalMs: 5 });
}

async function untilSaved() {
  await untilInfo("rdb_bgsave_in_progress", (is) => is === "0");
  await untilInfo("aof_rewrite_in_progress", (is) => is === "0");
}

async function launch() {
  const { folder, options, clock } = server;
  server.child = spawn(
    program,
    [
      // Background work, such as noticing a finished save, then waits for 10 ms instead of 100.
      "--hz",
      "100",
      "--port",
      "0",
      "--unixsocket",
      join(folder, "socket"),
      "--dir",
      folder,
      "--logfile",
      join(folder, "log"),
      ...withJson,
      ...options,
    ],
    { stdio: "ignore", env: clock.env },
  );
  server.gone = once(server.child, "exit");
  let isGone = false;
  server.gone.then(() => (isGone = true));
  for (;;) {
    if (isGone) throw new Error(`redis-server did not start:\n${readFileSync(join(folder, "log"), "utf8")}`);
    const connection = await Connection.open().catch(() => undefined);
    if (typeof connection?.id === "number") {
      server.connections = new Map([["", connection]]);
      await connection.ask("CLIENT", "NO-TOUCH", "ON");
      return untilInfo("loading", (is) => is === "0");
    }
    connection?.socket.destroy();
    await sleep(5);
  }
}

async function end() {
  server.child.kill("SIGKILL");
  await server.gone;
  for (const { socket } of server.connections?.values() ?? []) socket.destroy();
  // libfaketime removes these files only if the process exits normally.
  for (const name of ["faketime_shm", "sem.faketime_sem"])
    rmSync(`/dev/shm/${name}_${server.child.pid}`, { force: true });
}

const calls = {
  async start(options) {
    const folder = mkdtempSync(join(home, "lesson-"));
    suspended.push(server);
    server = {
      folder,
      clock: new FakeClock(folder, BEGINS),
      options: options?.map((word) => (word === '""' ? "" : word)) ?? WITHOUT_DISK,
      hasDisk: options !== undefined,
      read: new Map(),
    };
    await launch();
  },

  ask: (request) => hidden().bytes(request),

  /** Sends each request once the previous one has replied or blocked. Returns the bytes that each console received. */
  async send(name, requests) {
    if (!server.connections.has(name)) server.connections.set(name, await Connection.open());
    const connection = server.connections.get(name);
    // Setup commands never block, so they can be pipelined.
    if (name === "given" && requests.length > 1) {
      const wanted = connection.count + requests.length;
      connection.socket.write(Buffer.concat(requests.splice(0)));
      while (connection.count < wanted) await new Promise((done) => (connection.arrived = done));
    }
    for (const request of requests) {
      const wanted = connection.count + 1;
      connection.socket.write(request);
      for (let turns = 1; connection.count < wanted; turns++) {
        await turn();
        if (turns % 100 === 0 && / flags=\w*b/.test(await hidden().ask("CLIENT", "LIST", "ID", connection.id))) break;
      }
    }
    // Output for other connections is written before these PINGs are answered.
    for (let round = 0; round < 3; round++) await hidden().ask("PING");
    if (server.hasDisk) await untilSaved();
    await turn();
    return [...server.connections].map(([console, one]) => [console, one.take()]);
  },

  /** Advances the clock, and waits until the server has read it and finished any save that this triggered. */
  async pass(seconds) {
    server.clock.advance(seconds * 1000);
    await untilInfo("lru_clock", (clock) => Number(clock) === ((server.clock.now / 1000) & 0xffffff));
    await untilSaved();
  },

  async crash() {
    await end();
    if (!server.hasDisk) {
      rmSync(join(server.folder, "appendonlydir"), { recursive: true });
      server.read.clear();
    }
    await launch();
  },

  /** Returns the bytes appended to the AOF since the last call. */
  async logged() {
    const folder = join(server.folder, "appendonlydir");
    if (!existsSync(folder)) return Buffer.alloc(0);
    await untilInfo("aof_buffer_length", (length) => length === undefined || length === "0");
    const found = [];
    for (const file of readdirSync(folder)
      .filter((name) => name.endsWith(".incr.aof"))
      .sort()) {
      const bytes = readFileSync(join(folder, file));
      found.push(bytes.subarray(server.read.get(file) ?? 0));
      server.read.set(file, bytes.length);
    }
    return Buffer.concat(found);
  },

  async stop() {
    if (!server) return;
    await end();
    rmSync(server.folder, { recursive: true, force: true });
    server = suspended.pop();
  },
};

const { port, signal } = workerData;
port.on("message", async ([name, ...args]) => {
  const answer = await calls[name](...args).then(
    (value) => ({ value }),
    (error) => ({ error: String(error.stack) }),
  );
  port.postMessage(answer);
  Atomics.store(signal, 0, 1);
  Atomics.notify(signal, 0);
});
