// Cachelet's server as a process, and RESP spoken to it byte by byte.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { Decoder, encodeCommand } from "../../dist/resp/codec.js";
import { FrameScanner } from "../../dist/resp/frames.js";
import { freePort } from "../js/ports.mjs";
import { residentBytes } from "../js/ps.mjs";
import { sleep } from "../support/wait.mjs";

export const root = fileURLToPath(new URL("../..", import.meta.url));
export const cli = `${root}dist/cli.js`;

export { freePort };

/** Starts `cachelet serve`; resolves when it has printed its addresses. `before` stands before all options. `runner` is what runs the program: Node by default. `workers` are threads that are a cluster. It works in a temporary directory, so that servers share no data, and saves nothing there unless it gets a configuration file or an option about persistence. */
export async function startServer({ args: more = [], before = [], runner = [process.execPath], env = {}, workers = 0 } = {}) {
  const [port, httpPort] = [await freePort(workers || 1), await freePort(workers || 1)];
  const persists = before.length > 0 || more.some((arg) => /^--(?:dir|storage|save|appendonly|maxstorage)$/.test(arg));
  const args = [...(workers > 0 ? ["--workers", String(workers)] : []), ...(persists ? [] : ["--save", ""]), ...more];
  const [command, ...options] = runner;
  const cwd = mkdtempSync(join(tmpdir(), "cachelet-server-"));
  const child = spawn(command.includes("/") ? resolve(command) : command, [...options, cli, "serve", ...before, "--port", String(port), "--http-port", String(httpPort), ...args], {
    cwd,
    stdio: ["ignore", "pipe", "pipe"],
    env: { ...process.env, ...env },
  });
  let output = "";
  const collect = (text) => (output += text);
  child.stdout.setEncoding("utf8").on("data", collect);
  child.stderr.setEncoding("utf8").on("data", collect);
  const ended = once(child, "exit");
  child.on("exit", () => rmSync(cwd, { recursive: true, force: true }));
  while (!/^ {2}HTTP /m.test(output)) {
    const over = await Promise.race([ended.then(() => true), sleep(20)]);
    if (over) throw new Error(`the server ended before it listened:\n${output}`);
  }
  return {
    port,
    httpPort,
    url: `http://127.0.0.1:${httpPort}`,
    pid: child.pid,
    child,
    output: () => output,
    /** Resident memory in bytes. */
    memory: () => residentBytes(child.pid),
    /** Ends it; resolves with its exit code. */
    stop: async (signal = "SIGTERM") => {
      if (child.exitCode === null && child.signalCode === null) child.kill(signal);
      const [code] = await ended;
      return code;
    },
  };
}

/** A connection that speaks RESP: `send` bytes, `call` commands, `read` what comes. */
export class Raw {
  #bytes = Buffer.alloc(0);
  #decoder = new Decoder();
  #waiting = [];
  ended = false;

  static async open(port, host = "127.0.0.1") {
    const socket = connect({ port, host, noDelay: true });
    await once(socket, "connect");
    return new Raw(socket);
  }

  constructor(socket) {
    this.socket = socket;
    this.closed = new Promise((done) => socket.on("close", done));
    socket.on("error", () => {});
    socket.on("data", (bytes) => {
      this.#bytes = Buffer.concat([this.#bytes, bytes]);
      this.#serve();
    });
    socket.on("close", () => {
      this.ended = true;
      for (const { fail } of this.#waiting.splice(0)) fail(new Error("the connection was closed"));
    });
  }

  #serve() {
    while (this.#waiting.length > 0) {
      if (new FrameScanner().scan(this.#bytes, 0) < 0) return;
      const reply = this.#decoder.reset(this.#bytes).read();
      this.#bytes = this.#bytes.subarray(this.#decoder.at);
      this.#waiting.shift().done(reply);
    }
  }

  /** The next reply or push. */
  read() {
    return new Promise((done, fail) => {
      if (this.ended) return fail(new Error("the connection was closed"));
      this.#waiting.push({ done, fail });
      this.#serve();
    });
  }

  send(bytes) {
    return this.socket.write(bytes);
  }

  call(...args) {
    this.send(encodeCommand(args));
    return this.read();
  }

  close() {
    this.socket.destroy();
    return this.closed;
  }
}
