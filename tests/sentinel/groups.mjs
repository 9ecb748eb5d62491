// Starts groups of Cachelet and Redis sentinels that monitor one master.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { redisProgram } from "../../scripts/servers.mjs";
import { folder, Link } from "../clients/_redis.mjs";
import { until as poll } from "../support/wait.mjs";
import { cli, freePort } from "../clients/_server.mjs";

/** A failover can take several tries on a slow machine. */
export const until = (what, holds) => poll(what, holds, { timeoutMs: 300_000 });

const text = (reply) =>
  reply instanceof Uint8Array ? Buffer.from(reply).toString() : Array.isArray(reply) ? reply.map(text) : reply;

/**
 * Starts a `cachelet` or `redis` sentinel. Each of `lines` is configured with the prefix `sentinel`, and each of `more`
 * as it is.
 */
export async function startSentinel(kind, lines, more = []) {
  const port = await freePort();
  const file = join(folder(), "sentinel.conf");
  writeFileSync(
    file,
    `${[`port ${port}`, "bind 127.0.0.1", ...more, ...lines.map((line) => `sentinel ${line}`)].join("\n")}\n`,
  );
  const command =
    kind === "cachelet"
      ? [process.execPath, cli, "serve", file, "--sentinel"]
      : [redisProgram("redis-server"), file, "--sentinel"];
  const start = async () => {
    const child = spawn(command[0], command.slice(1), { stdio: ["ignore", "pipe", "pipe"] });
    let output = "";
    for (const stream of [child.stdout, child.stderr])
      stream.setEncoding("utf8").on("data", (more) => (output += more));
    const gone = once(child, "exit");
    const link = await until(`${kind} sentinel listens`, async () => {
      if (child.exitCode !== null) throw new Error(`the sentinel ended:\n${output}`);
      return Link.open(port).catch(() => undefined);
    });
    return { child, gone, link, output: () => output };
  };
  let running = await start();
  const call = async (...args) => {
    const reply = await running.link.call(...args).catch((error) => {
      throw /connection was closed/.test(error.message)
        ? new Error(`a ${kind} sentinel hung up:\n${running.output()}`)
        : error;
    });
    return text(reply);
  };
  /** Converts a flat list of names and values to an object. */
  const fields = (list) => Object.fromEntries(list.flatMap((name, at) => (at % 2 === 0 ? [[name, list[at + 1]]] : [])));
  return {
    kind,
    port,
    call,
    output: () => running.output(),
    file: () => readFileSync(file, "utf8"),
    master: async () => fields(await call("SENTINEL", "MASTER", "mymaster")),
    replicas: async () => (await call("SENTINEL", "REPLICAS", "mymaster")).map(fields),
    /** The port of the master, according to this sentinel. */
    address: async () => Number((await call("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster"))[1]),
    signal: (signal) => running.child.kill(signal),
    stop: async (signal = "SIGKILL") => {
      running.link.close();
      running.child.kill(signal);
      await running.gone;
    },
    restart: async () => void (running = await start()),
  };
}

/**
 * Starts one sentinel for each entry of `kinds`, monitoring the master as `mymaster`. Resolves when all know each other
 * and the replicas. `more()` returns additional configuration lines for each sentinel.
 */
export async function startGroup(
  kinds,
  master,
  {
    replicas,
    quorum = Math.floor(kinds.length / 2) + 1,
    downAfter = 2000,
    host = "127.0.0.1",
    lines = [],
    more = () => [],
  },
) {
  const config = [
    `monitor mymaster ${host} ${master.port} ${quorum}`,
    `down-after-milliseconds mymaster ${downAfter}`,
    "failover-timeout mymaster 10000",
    ...lines,
  ];
  const group = await Promise.all(kinds.map(async (kind) => startSentinel(kind, config, await more())));
  // A busy machine can pause a process for seconds, which must not cause 30 seconds of TILT mode.
  for (const sentinel of group) await sentinel.call("SENTINEL", "DEBUG", "tilt-trigger", 60_000, "tilt-period", 1000);
  for (const sentinel of group) {
    await until(`a ${sentinel.kind} sentinel knows all`, async () => {
      const { "num-slaves": found, "num-other-sentinels": others } = await sentinel.master();
      const ready = (await sentinel.replicas()).filter((replica) => replica["master-link-status"] === "ok");
      return Number(found) === replicas && ready.length === replicas && Number(others) === kinds.length - 1;
    });
  }
  return group;
}

/** Waits until all sentinels name the same new master, and returns its port. */
export const switched = (sentinels, old) =>
  until("all name a new master", async () => {
    const ports = await Promise.all(sentinels.map((sentinel) => sentinel.address()));
    return new Set(ports).size === 1 && ports[0] !== old && ports[0];
  });
