// A real redis-server with RedisJSON behind a proxy, and the events that its clients can meet.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Redis } from "ioredis";
import { redisJsonServer } from "../../scripts/servers.mjs";
import { freePort } from "../js/ports.mjs";
import { until } from "../support/wait.mjs";
import { Proxy } from "./proxy.mjs";
import { started } from "./scenario.mjs";

const { program: PROGRAM, args: WITH_JSON } = await redisJsonServer();

const SETTINGS = [
  WITH_JSON,
  ["--bind", "127.0.0.1"],
  ["--save", ""],
  ["--appendfsync", "no"],
  ["--repl-diskless-sync-delay", "0"],
  ["--repl-diskless-load", "swapdb"],
  ["--repl-ping-replica-period", "1"],
  ["--user", "limited", "on", ">secret", "~*", "resetchannels", "+@all"],
].flat();

const running = new Set();
process.on("exit", () => running.forEach((child) => child.kill("SIGKILL")));

/** Concurrent calls of freePort() would each reserve a whole block of ports. */
let lastPort = Promise.resolve();
const nextPort = () => (lastPort = lastPort.then(() => freePort()));

class Server {
  #directory = mkdtempSync(join(tmpdir(), "cachelet-contract-"));
  #child;
  /** Resolves with an ioredis client, so that checks do not depend on the code under test. */
  #admin;

  constructor(port, ...options) {
    this.port = port;
    this.options = options;
  }

  async start() {
    const args = ["--port", this.port, "--dir", this.#directory, ...SETTINGS, ...this.options].map(String);
    const child = (this.#child = spawn(PROGRAM, args, { stdio: ["ignore", "pipe", "inherit"] }));
    running.add(child.once("exit", () => running.delete(child)));
    let log = "";
    this.#admin = new Promise((resolve, reject) => {
      child.once("error", reject).once("exit", () => reject(new Error(`redis-server exited:\n${log}`)));
      child.stdout.on("data", (text) => (log += text).includes("Ready to accept connections") && resolve());
    }).then(() => {
      const options = { retryStrategy: null, enableReadyCheck: false, disableClientInfo: true };
      return new Redis(this.port, "127.0.0.1", options).on("error", () => {});
    });
    await this.call("PING");
    return this;
  }

  async call(...args) {
    return (await this.#admin).call(...args);
  }

  /** Makes the server an empty master without clients. Rejects if it is not running. */
  async reset() {
    await this.call("REPLICAOF", "NO", "ONE");
    for (const type of ["normal", "pubsub", "replica"]) await this.call("CLIENT", "KILL", "TYPE", type);
    await this.call("FLUSHALL");
    await this.call("SCRIPT", "FLUSH");
  }

  async kill() {
    if (!running.has(this.#child)) return;
    (await this.#admin).disconnect();
    this.#child.kill("SIGKILL");
    await once(this.#child, "exit");
  }

  async remove() {
    await this.kill();
    rmSync(this.#directory, { recursive: true, force: true, maxRetries: 5 });
  }
}

/** Timeouts are short only where they are meant to expire. */
export const timeoutsFor = (event) =>
  event === "silence"
    ? { connectTimeout: 2_000, commandTimeout: 1_000 }
    : { connectTimeout: 60_000, commandTimeout: 60_000 };

/** Empty servers for reuse, by their `appendonly` setting. Starting a process costs more than a scenario. */
const spare = { yes: [], no: [] };

async function borrowServer(appendonly, defer) {
  const reused = spare[appendonly].pop();
  const server = reused ?? new Server(await nextPort(), "--appendonly", appendonly);
  defer(() =>
    server.reset().then(
      () => spare[appendonly].push(server),
      () => server.remove(),
    ),
  );
  return reused ?? server.start();
}

export const stopServers = () => Promise.all([...spare.yes, ...spare.no].map((server) => server.remove()));

/** Starts the servers that `event` needs. Clients connect to `url`. */
export async function startRedis(event, defer) {
  const master = await borrowServer(event === "restart" ? "yes" : "no", defer);
  const standby = event === "failover" ? await borrowServer("no", defer) : undefined;
  await standby?.call("REPLICAOF", "127.0.0.1", master.port);
  const proxy = await Proxy.start(master.port);
  defer(() => proxy.close());
  let current = master;
  // A scenario that hangs must not reach a server that another one has borrowed.
  defer(() => (current = undefined));
  const isInSync = async (replica, source) => {
    const [[, offset], [, , , state, reached]] = [await source.call("ROLE"), await replica.call("ROLE")];
    return state === "connected" && Number(reached) >= Number(offset);
  };
  if (standby) await until("the standby is in sync", () => isInSync(standby, master));
  return {
    url: `redis://127.0.0.1:${proxy.port}`,
    proxy,
    master,
    peer: async (...args) => current.call(...args),
    /** Promotes the standby without losing a write, and points the proxy at it. */
    async promote() {
      await until("the standby is in sync", () => isInSync(standby, master));
      await standby.call("REPLICAOF", "NO", "ONE");
      current = standby;
      proxy.target = standby.port;
    },
    async demote() {
      await master.call("REPLICAOF", "127.0.0.1", standby.port);
      await until("the old master is in sync", () => isInSync(master, standby));
    },
  };
}

/** Causes the event, and then sends the request. */
export const between = (cause, flags) => ({
  ...flags,
  async run(deployment, request) {
    await cause(deployment);
    // One round trip, in which the client finishes handling its closed sockets.
    await deployment.peer("PING");
    return request();
  },
});

/** Causes the event once the proxy has lost part of the exchange. A request that needs no server simply finishes. */
export const inFlight = (lose, cause) => ({
  inFlight: true,
  async run(deployment, request, command) {
    const intercepted = deployment.proxy.intercept(command, lose);
    const result = started(request());
    await Promise.race([intercepted, result]);
    await cause(deployment);
    return result;
  },
});

const cut = ({ proxy }) => proxy.cut();

async function killClients({ peer, proxy }) {
  for (const type of ["normal", "pubsub", "replica"]) await peer("CLIENT", "KILL", "TYPE", type);
  await proxy.cut();
}

async function restart({ master, proxy }) {
  await master.kill();
  await master.start();
  await proxy.cut();
}

async function failOver({ master, proxy, promote }) {
  await promote();
  await master.kill();
  await proxy.cut();
}

export const REDIS_EVENTS = {
  disconnect: {
    "CLIENT KILL between requests": between(killClients),
    "the request is lost": inFlight("request", cut),
    "half of the reply is lost": inFlight("half of the reply", cut),
  },
  silence: {
    "the server stops responding": {
      inFlight: true,
      timesOut: true,
      keepsSessions: true,
      run({ proxy }, request) {
        proxy.freeze();
        return request().finally(() => proxy.thaw());
      },
    },
    "open connections are dropped silently": between(({ proxy }) => proxy.abandon(), {
      inFlight: true,
      timesOut: true,
    }),
  },
  restart: {
    "the request is made while the server is down": {
      async run({ master, proxy }, request) {
        await master.kill();
        await proxy.cut();
        return (await Promise.all([master.start(), request()]))[1];
      },
    },
    "the server dies before its reply arrives": inFlight("reply", restart),
  },
  failover: {
    "the master dies between requests": between(failOver),
    "the master dies before its reply arrives": inFlight("reply", failOver),
    "the master is demoted and keeps its connections": between(
      async ({ promote, demote }) => {
        await promote();
        await demote();
      },
      { keepsSessions: true },
    ),
  },
};
