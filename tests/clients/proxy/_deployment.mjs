// A deployment in workerd, and `cachelet proxy` processes in front of it.
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { promisify } from "node:util";
import { redisProgram } from "../../../scripts/servers.mjs";
import { until } from "../../support/wait.mjs";
import { bundleWorker, startWorker } from "../../support/workerd.mjs";
import { cli, Raw } from "../_server.mjs";

export const TOKEN = "the-production-token";

// The path is /object/NAME or /cluster/NAME. A query calls a method instead, as in ?stats.
const SOURCE = `
import { CacheletObject, cluster } from "cachelet/durable-object";

export class Cache extends CacheletObject {
  #stats = { id: crypto.randomUUID(), messages: 0, largestMessage: 0, upgrades: 0 };
  stats() {
    return this.#stats;
  }
  restart() {
    this.ctx.abort("restart");
  }
  fetch(request) {
    this.#stats.upgrades++;
    return super.fetch(request);
  }
  webSocketMessage(socket, message) {
    this.#stats.messages++;
    this.#stats.largestMessage = Math.max(this.#stats.largestMessage, message.byteLength ?? 0);
    return super.webSocketMessage(socket, message);
  }
}

export default {
  async fetch(request, env) {
    const url = new URL(request.url);
    const [, kind, name] = url.pathname.split("/");
    if (!name) return new Response(null, { status: 404 });
    const target = kind === "object" ? env.CACHE.getByName(name) : cluster(env.CACHE, { name, shards: 4, token: env.CACHELET_TOKEN });
    const [[method, argument] = []] = url.searchParams;
    if (!method) return target.fetch(request);
    return Response.json((await target[method](...(argument ? [JSON.parse(argument)] : [])).catch(String)) ?? null);
  },
};
`;

/** Starts workerd. `source` replaces parts of the Worker. */
export async function startDeployment({ source = (text) => text, ...options } = {}) {
  const worker = startWorker(await bundleWorker(source(SOURCE)), {
    durableObjects: { CACHE: "Cache" },
    bindings: { CACHELET_TOKEN: TOKEN },
    ...options,
  });
  const { host } = await worker.ready;
  return {
    worker,
    url: (path) => `ws://${host}/${path}`,
    call: (path, method) => fetch(`http://${host}/${path}?${method}`).then((response) => response.json()),
  };
}

/** Starts a program that ends with the test, and collects its output. */
export function startProgram(t, program, args, env = {}) {
  const child = spawn(program, args, { env: { ...process.env, REDISCLI_AUTH: undefined, ...env } });
  const run = { child, stdout: "", stderr: "", closed: once(child, "close") };
  child.stdout.setEncoding("utf8").on("data", (text) => (run.stdout += text));
  child.stderr.setEncoding("utf8").on("data", (text) => (run.stderr += text));
  t.after(() => child.kill());
  return run;
}

export const runProxy = (t, args, env) =>
  startProgram(t, process.execPath, [cli, "proxy", ...args], { CACHELET_TOKEN: TOKEN, ...env });

/** Starts a proxy, and resolves when it listens. */
export async function startProxy(t, args, env) {
  const run = runProxy(t, args, env);
  await until(() => run.stdout.endsWith("\n") || run.child.exitCode !== null);
  if (run.stdout === "") throw await run.closed.then(() => new Error(run.stderr));
  const url = run.stdout.trim();
  const { password, port } = new URL(url);
  const cliArgs = ["--no-auth-warning", "-u", url];
  const connect = async () => {
    const raw = await Raw.open(Number(port));
    t.after(() => raw.close());
    return raw;
  };
  return Object.assign(run, {
    url,
    password,
    port: Number(port),
    connect,
    async login() {
      const raw = await connect();
      const reply = await raw.call("AUTH", password);
      if (reply !== "OK") throw reply;
      return raw;
    },
    /** Runs redis-cli to its end, and resolves with its output. */
    redisCli: async (...more) =>
      (await promisify(execFile)(redisProgram("redis-cli"), [...cliArgs, ...more], { maxBuffer: 1 << 26 })).stdout,
    startRedisCli: (...more) => startProgram(t, redisProgram("redis-cli"), [...cliArgs, ...more]),
  });
}

/** Writes the keys `key:0` and so on. */
export async function fill(raw, count, value = "value") {
  for (let from = 0; from < count; from += 1_000) {
    const pairs = Array.from({ length: Math.min(count - from, 1_000) }, (_, at) => [`key:${from + at}`, value]);
    const reply = await raw.call("MSET", ...pairs.flat());
    if (reply !== "OK") throw reply;
  }
}
