// The real redis-server and its benchmark tool, and Cachelet's own server as a process.
import { execFileSync, spawn } from "node:child_process";
import { mkdtempSync, readdirSync, readFileSync } from "node:fs";
import { createConnection } from "node:net";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { redisProgram } from "../../scripts/servers.mjs";
import { freePort } from "../js/ports.mjs";
import { sleep } from "../support/wait.mjs";

const redisServer = redisProgram("redis-server");
const redisBenchmark = redisProgram("redis-benchmark");
const root = fileURLToPath(new URL("../..", import.meta.url));

/** Whether redis-server can be run here. */
export function haveRedis() {
  try {
    execFileSync(redisServer, ["--version"]);
    return true;
  } catch {
    return false;
  }
}

export { freePort };

async function whenListening(port, child) {
  for (let tries = 0; tries < 200; tries++) {
    if (child.exitCode !== null) throw new Error("the server ended before it listened");
    const up = await new Promise((resolve) => {
      const socket = createConnection(port, "127.0.0.1");
      socket.once("connect", () => resolve(true)).once("error", () => resolve(false));
      socket.once("connect", () => socket.destroy());
    });
    if (up) return;
    await sleep(50);
  }
  throw new Error("the server does not listen");
}

async function start(command, args, port) {
  const child = spawn(command, args, { stdio: "ignore", cwd: mkdtempSync(join(tmpdir(), "cachelet-bench-")) });
  await whenListening(port, child);
  return { port, stop: () => child.kill(), processorTime: () => processorTimeOf(child.pid) };
}

/** Milliseconds for which a process was computing, in the threads that it still has; undefined where the system does not tell. */
export function processorTimeOf(pid) {
  try {
    const nanoseconds = readdirSync(`/proc/${pid}/task`).map((thread) => parseInt(readFileSync(`/proc/${pid}/task/${thread}/schedstat`, "utf8")));
    return nanoseconds.reduce((sum, time) => sum + time) / 1e6;
  } catch {
    return undefined;
  }
}

/** redis-server without persistence on a free port. */
export async function startRedis(options = [], program = redisServer) {
  const port = await freePort();
  return start(program, ["--bind", "127.0.0.1", "--port", String(port), "--save", "", "--appendonly", "no", ...options], port);
}

/** A Node server that answers each SET with OK and does nothing else: the cost of Node's sockets. */
export async function startEcho() {
  const port = await freePort();
  const source = `const ok = Buffer.from("+OK\\r\\n".repeat(4096));
    require("node:net").createServer({ noDelay: true }, (socket) => socket.on("error", () => {}).on("data", (bytes) => {
      let count = 0;
      for (let at = 0; at < bytes.length; at++) if (bytes[at] === 42) count++;
      socket.write(ok.subarray(0, 5 * count));
    })).listen(${port}, "127.0.0.1");`;
  return start(process.execPath, ["-e", source], port);
}

/** `cachelet serve` without persistence on a free port. */
export async function startCachelet(options = [], dist = join(root, "dist")) {
  const port = await freePort();
  return start(process.execPath, [resolve(dist, "cli.js"), "serve", "--port", String(port), "--http-port", String(await freePort()), "--save", "", ...options], port);
}

/** Requests a second that redis-benchmark gets with one command, given as words, in which `__rand_int__` stands for a number below `keys`, and `{tag}` in a `cluster` for one of its nodes. */
export function redisBenchmarkCommand(port, { command, pipeline, requests, keys, clients = 50, cluster = false }) {
  const args = [...(cluster ? ["--cluster"] : []), "-p", port, "-P", pipeline, "-n", requests, "-c", clients, "-r", keys, "--csv", ...command];
  const text = execFileSync(redisBenchmark, args.map(String), { encoding: "utf8", stdio: ["ignore", "pipe", "ignore"] });
  const figure = /^"[^"]*","([\d.]+|inf)"/m.exec(text.replace(/^"test".*$/m, ""));
  if (!figure) throw new Error(`redis-benchmark printed no figures:\n${text}`);
  // Less than a millisecond for all requests.
  return figure[1] === "inf" ? Infinity : Number(figure[1]);
}
