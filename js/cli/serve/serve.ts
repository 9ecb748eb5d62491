// `cachelet serve`: a database behind a server, or several as a cluster.
import { appendFileSync } from "node:fs";
import { Cachelet } from "../../client/client.js";
import { Instance } from "../../database/instance.js";
import { goIntoBackground, supervisor, tellReady } from "./supervisor.js";
import { configured, readOptions, UsageError } from "../options.js";
import { findData } from "./find-data.js";
import { isSummary, NOTICE, type Role, type Say, stamped, WARNING } from "./log.js";
import { attempt, explain, startServer } from "./server.js";
import { ServerTitle } from "./server-title.js";

const HELP = `cachelet serve [redis.conf] [--name value]...

Pass redis.conf parameters as options, for example --port 7000 --maxmemory 100mb. Common options:

  --port 6380, -p 6380           RESP port (default: 6380). "any" picks a free port, "none" disables it
  --tls-port 6390                TLS port. Configure it with --tls-cert-file, --tls-key-file etc., as in Redis
  --unixsocket path              Also listen on a Unix socket
  --bind 127.0.0.1               Addresses to listen on, or * for all. Non-loopback requires a password and a token
  --cluster-enabled yes          Run as a Redis Cluster node. The bus uses --cluster-port (default: port + 10000)
  --workers 4                    Run a cluster with one thread per node, on consecutive ports. Use a cluster client
  --cluster-replicas 1           Replicas per master, with --workers
  --requirepass secret           Password for clients
  --appendonly yes               Also log every write. By default, data is saved at Redis' save points and at shutdown
  --save ""                      Do not persist data
  --storage directory            Persist data in this directory instead of cachelet-data
  --dir directory                Working directory. Redis' dump.rdb or appendonlydir there is loaded at the first start
  --recover salvage              Load the intact part of corrupt storage instead of refusing to start
  --recover evict                Evict keys while loading if the stored data does not fit in memory
  --http-port 8787               Port for REST, WebSocket, the console and /metrics (default: 8787), "any" or "none"
  --http-token secret            Token for REST requests (Authorization: Bearer secret)
  --http-read-only-token secret  Token for read-only REST requests

To run as a Redis Sentinel (default port: 26379): cachelet serve sentinel.conf --sentinel
`;

/** What differs where a sentinel is started. */
const SENTINEL = { port: 26379, httpPort: "none" } as const;

/** Starts a server as its arguments say; resolves once it listens, or with an exit code when it cannot. */
export async function serveCommand(args: readonly string[], version: string): Promise<number | undefined> {
  if (args[0] === "-h" || args.includes("--help")) {
    process.stdout.write(HELP);
    return 0;
  }
  let db: Cachelet | undefined;
  /** Says what went wrong where the log is not the terminal. */
  let complain: Say = () => {};
  outliveTerminal();
  try {
    const platform = "Deno" in globalThis ? await import("../../platform/deno.js") : await import("../../platform/node.js");
    const isSentinel = args.includes("--sentinel");
    const module = await platform.loadEngine();
    const instance = new Instance(module, { sentinel: isSentinel });
    // Made before its storage is read back: the options may say where that is.
    db = new Cachelet(instance);
    const options = readOptions(args.filter((word) => word !== "--sentinel"), instance.door, isSentinel ? SENTINEL : {});
    const settings = configured(options, instance.door);
    const parameter = (name: string) => instance.door.rarely((engine) => engine.parameter(name)) ?? "";
    const watcher = supervisor(parameter("supervised"));
    if (parameter("daemonize") === "yes" && watcher === "no") {
      if (args[0] === "-") throw new UsageError("daemonize yes cannot read the configuration from standard input. Use a file");
      if (goIntoBackground()) return 0;
    }
    if (settings.dir) enter(settings.dir);
    const { logfile } = settings;
    const write = (line: string) => attempt(() => void (logfile ? appendFileSync(logfile, `${line}\n`) : process.stdout.write(`${line}\n`)));
    let ownRole: Role = isSentinel ? "X" : parameter("replicaof") ? "S" : "M";
    const isTold = parameter("syslog-enabled") === "yes";
    const tell = isTold ? (await import("./syslog.js")).systemLog(parameter("syslog-ident"), parameter("syslog-facility"), (why) => write(stamped(why, WARNING, ownRole))) : undefined;
    const say: Say = (text, level, role = ownRole) => {
      write(!logfile && isSummary(text, level) ? text : stamped(text, level ?? NOTICE, role));
      tell?.(text, level ?? NOTICE);
    };
    if (logfile) complain = say;
    // Programs that start a redis-server wait for words of its log: these, and those behind the last door below.
    say(`cachelet ${version}, PID: ${process.pid}\nServer initialized`);
    const title = new ServerTitle(args, settings, parameter);
    if (!title.show()) say("WARNING: cannot hide the credentials in the command line from other users of this machine. Put them in a configuration file", WARNING);
    if (!isSentinel) await findData({ module, door: instance.door, parameter, settings, say });
    if (settings.workers > 0) {
      if (isSentinel) throw new UsageError("--sentinel cannot be combined with --workers");
      // That one has read the options.
      instance.close();
      await (await import("./workers.js")).serveWorkers(module, options, say);
    } else {
      const sentinel = isSentinel ? await import("./sentinel.js") : undefined;
      sentinel?.checkConfig(settings.configFile);
      const tellEvent = (level: number, name: string, text: string) => instance.work(() => instance.door.rarely((engine) => engine.tell_event(level, name, text)));
      await startServer(db, settings, { say, onRole: (role) => (ownRole = role), watcher, ...(sentinel ? { files: (files) => sentinel.sentinelFiles(settings.configFile, say, tellEvent, files) } : {}) });
      // The port is known now, even if it was "any".
      title.show();
      instance.door.rarely((engine) => engine.set_settings_store((changes: string[]) => title.update(changes)));
    }
    say("Ready to accept connections");
    tellReady(watcher, say);
    return undefined;
  } catch (error) {
    await db?.close().catch(() => {});
    complain(explain(error), WARNING);
    attempt(() => void process.stderr.write(`cachelet: ${explain(error)}\n`));
    return 1;
  }
}

/** A closed terminal, or a reader of its output that is gone, ends no server: what is written to them then is nobody's. */
function outliveTerminal(): void {
  process.on("SIGHUP", () => {});
  for (const stream of [process.stdout, process.stderr]) stream.on("error", () => {});
}

function enter(dir: string): void {
  try {
    process.chdir(dir);
  } catch (error) {
    throw new UsageError(`cannot change to the --dir directory: ${(error as Error).message}`);
  }
}
