// The real redis-server and its benchmark tool, and Cachelet's own server as a process.
import { execFileSync, spawn } from "node:child_process";
import { mkdtempSync, readFileSync } from "node:fs";
import { createConnection } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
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

/** Milliseconds for which a process was computing, in steps of 10; undefined where the system does not tell. */
export function processorTimeOf(pid) {
  try {
    const fields = readFileSync(`/proc/${pid}/stat`, "utf8").split(") ")[1].split(" ");
    return (Number(fields[11]) + Number(fields[12])) * 10;
  } catch {
    return undefined;
  }
}

/** redis-server without persistence on a free port. */
export async function startRedis(options = []) {
  const port = await freePort();
  return start(redisServer, ["--bind", "127.0.0.1", "--port", String(port), "--save", "", "--appendonly", "no", ...options], port);
}

/** `cachelet serve` on a free port. */
export async function startCachelet(options = []) {
  const port = await freePort();
  return start(process.execPath, [join(root, "dist/cli.js"), "serve", "--port", String(port), "--http-port", String(await freePort()), ...options], port);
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

/** Requests a second that redis-benchmark gets: `{ SET, GET }`. */
export function redisBenchmarkRun(port, { pipeline, requests, keys = 10_000, size = 18, clients = 50 }) {
  const text = execFileSync(
    redisBenchmark,
    ["-p", port, "-P", pipeline, "-n", requests, "-c", clients, "-r", keys, "-d", size, "-t", "set,get", "--csv"].map(String),
    { encoding: "utf8", stdio: ["ignore", "pipe", "ignore"] },
  );
  const rows = [...text.matchAll(/^"(SET|GET)","([\d.]+)"/gm)];
  if (rows.length !== 2) throw new Error(`redis-benchmark printed no figures:\n${text}`);
  return Object.fromEntries(rows.map(([, name, figure]) => [name, Number(figure)]));
}
