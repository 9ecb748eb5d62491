// Runs a server on a configured engine: loads its data, starts its listeners, and sets up its shutdown.
import { rmSync, writeFileSync } from "node:fs";
import { resolve } from "node:path";
import type { Cachelet } from "../../client/client.js";
import { StorageError } from "../../errors/index.js";
import { type Server, serve, type ServeOptions, UnsafeAddressError } from "../../server/index.js";
import { reportingOnce, watchEngine } from "../../server/lost.js";
import { setUpShutdown, onSignals } from "./ending.js";
import { describeData, loadData, type Loading } from "./load.js";
import { type Role, type Say, WARNING } from "./log.js";
import { serverFiles } from "./server-files.js";
import { ServerStore } from "./server-store.js";
import { fromSourceAddress } from "./source-address.js";
import type { supervisor } from "./supervisor.js";
import { type HostSettings, UsageError } from "../options.js";
import type { TlsConfig } from "./tls.js";

/** The maximum size of WebAssembly memory. */
const MAX_WASM_MEMORY = 2 ** 32;

/** The callbacks and flags that a server is started with, besides its settings. */
export interface ServerContext {
  say: Say;
  /** Called when the server becomes a replica or a master. */
  onRole: (role: Role) => void;
  /** Called when the server has locked its data directory. */
  onLocked?: () => void;
  /** Called when the data is loaded. A cluster node listens only once the result has resolved. */
  onLoaded?: () => Promise<void>;
  watcher: ReturnType<typeof supervisor>;
  /** Set for a sentinel. Wraps the handler of the engine's requests. */
  files?: (files: ReturnType<typeof serverFiles>) => ReturnType<typeof serverFiles>;
  /** Called when a shutdown is aborted. */
  onAborted?: () => void;
  /** Registers the signal handler, if another thread listens for signals. */
  signals?: typeof onSignals;
  /** Whether the store's previous owner is known to have exited, so that its lock may be taken over. */
  takeOver?: boolean;
  /** Whether this is one of the threads of `--workers`. */
  isWorker?: boolean;
}

/** Starts a server. The engine must already be configured. */
export async function startServer(db: Cachelet, settings: HostSettings, context: ServerContext): Promise<void> {
  const { instance } = db;
  const { say, onRole, onLocked = () => {}, watcher, files: more } = context;
  const parameter = (name: string) => instance.door.rarely((engine) => engine.parameter(name)) ?? "";
  // A sentinel has no data.
  const store = more ? undefined : new ServerStore(resolve(settings.storage), say, onLocked);
  let implied: Record<string, string> | undefined = more && { save: "", appendonly: "no" };
  const users = settings.aclFile && resolve(settings.aclFile);
  const tls = Object.fromEntries(Object.entries(settings.given).filter(([name]) => name.startsWith("tls-")));
  const replicates = parameter("tls-replication");
  const secured =
    settings.tlsPort || tls["tls-cert-file"] || replicates === "yes"
      ? new (await import("./tls.js")).TlsConfig({ ...tls, "tls-replication": replicates })
      : undefined;
  const cluster = settings.clusterPort ? resolve(settings.clusterFile) : "";
  const files = serverFiles({
    config: settings.configFile,
    users,
    cluster,
    isWorker: context.isWorker ?? false,
    supervisor: watcher,
    settings,
    canonicalName: (name) => instance.door.rarely((engine) => engine.canonical_name(name)) ?? name,
    store: () => store,
    claimStore() {
      try {
        return void store?.claim();
      } catch (error) {
        return explain(error);
      }
    },
    onRole,
    impliedPersistence: () => implied,
    ...(secured ? { tls: secured } : {}),
  });
  instance.door.setFiles(more?.(files) ?? files);
  instance.door.rarely((engine) => engine.set_log((level: number, text: string) => say(text, level)));
  if (users) loadUsers(db);
  // A sentinel's ID must survive a restart.
  if (more) db.call("SENTINEL", "FLUSHCONFIG");
  const limit = Number(parameter("maxmemory"));
  if (limit > MAX_WASM_MEMORY)
    say(
      `maxmemory ${limit} exceeds the WebAssembly memory limit. Eviction starts at ${MAX_WASM_MEMORY} bytes instead`,
      WARNING,
    );
  await run(db, settings, secured, store, context);
  if (settings.needsStorage && !settings.asksForStorage)
    implied = { save: parameter("save"), appendonly: parameter("appendonly") };
}

/** Runs a write whose failure does not matter. */
export function attempt(write: () => void): void {
  try {
    write();
  } catch {
    // The file cannot be written, or the output is closed.
  }
}

function loadUsers(db: Cachelet): void {
  try {
    db.call("ACL", "LOAD");
  } catch (error) {
    throw new UsageError((error as Error).message.replace(/^ERR /, "").replace(/WARNING: ACL errors.*/, ""));
  }
}

async function run(
  db: Cachelet,
  settings: HostSettings,
  secured: TlsConfig | undefined,
  store: ServerStore | undefined,
  { say, onLoaded, onAborted, signals = onSignals, takeOver = false }: ServerContext,
): Promise<void> {
  const warn = (text: string) => say(text, WARNING);
  db.instance.dial = fromSourceAddress(db.instance, warn);
  if (secured) {
    const dial = fromSourceAddress(db.instance, warn, secured.dial);
    db.instance.dialSecured = async (host, port) => {
      try {
        return await dial(host, port);
      } catch (error) {
        say(`TLS connection to ${host}:${port} failed: ${explain(error)}`, WARNING);
        throw error;
      }
    };
  }
  let starting: Promise<Server> | undefined;
  const end = setUpShutdown({
    db,
    say,
    explain,
    signals,
    // The listeners may still be starting.
    close: async () => (await starting?.catch(() => undefined))?.close(),
    removePidFile: () => settings.pidfile && attempt(() => rmSync(settings.pidfile, { force: true })),
    ...(onAborted ? { onAborted } : {}),
  });
  const onLost = reportingOnce((error) => {
    attempt(() => void process.stderr.write(`cachelet: ${explain(error)}\n`));
    if (settings.logfile) warn(explain(error));
    void end("the engine stopped, so all connections were closed", 1);
  });
  // The engine can also stop while it loads, before anything listens.
  watchEngine(db.instance, onLost);
  const options: ServeOptions = {
    port: settings.port,
    httpPort: settings.httpPort,
    bind: settings.bind,
    backlog: Number(db.instance.door.rarely((engine) => engine.parameter("tcp-backlog"))),
    ...(settings.tlsPort ? { tlsPort: settings.tlsPort, tls: secured!.options } : {}),
    ...(settings.clusterPort ? { clusterPort: settings.clusterPort } : {}),
    ...(settings.unixSocket ? { unixSocket: resolve(settings.unixSocket) } : {}),
    ...(settings.unixSocketPerm ? { unixSocketMode: parseInt(settings.unixSocketPerm, 8) } : {}),
    ...(settings.httpToken ? { httpToken: settings.httpToken } : {}),
    ...(settings.httpReadToken ? { httpReadOnlyToken: settings.httpReadToken } : {}),
    ...(store ? { revocationsFile: resolve(store.path, ".revocations") } : {}),
    onLost,
  };
  let noHttp = "";
  const listen = () =>
    (starting = serve(db, options).catch((error: unknown) => {
      // The HTTP port is optional unless the user asked for it.
      if (settings.wantsHttp || !(error as { isHttp?: boolean }).isHttp) throw error;
      noHttp = explain(error);
      return serve(db, { ...options, httpPort: false });
    }));
  if (store) await load(db, { store, settings, say, takeOver }, listen);
  await onLoaded?.();
  const server = await (starting ?? listen());
  if (secured) secured.listeners = server.resp.filter(({ renew }) => renew);
  // With the port `any`, replicas and sentinels must announce the port that was assigned.
  const got = server.resp.find(({ port }) => port > 0);
  if (settings.port === "any" && got) settings.port = got.port;
  // Other nodes can reach it now.
  db.instance.door.rarely((engine) => engine.join_cluster(Date.now()));
  // This connects to the master, if one is configured.
  db.instance.arrange();
  if (settings.pidfile) writeFileSync(settings.pidfile, `${process.pid}\n`);

  if (store) for (const line of describeData(db, store)) say(`  ${line}`);
  else say(`  Sentinel ID ${db.call("SENTINEL", "MYID")}, state saved in ${settings.configFile}`);
  for (const { host, port } of server.resp)
    say(`  RESP  ${port ? `${host}:${port}` : host}${port && port === settings.tlsPort ? "  (TLS)" : ""}`);
  if (settings.clusterPort) say(`  cluster bus on port ${settings.clusterPort}`);
  for (const { host, port } of server.http)
    say(`  HTTP  http://${host.includes(":") ? `[${host}]` : host}:${port}/  (REST, WebSocket, console)`);
  if (noHttp) say(`  no HTTP: ${noHttp}`);
  if (settings.ignored.length > 0) say(`  ignored parameters: ${settings.ignored.join(", ")}`);
}

/**
 * Loads the data. Clients can connect meanwhile and get LOADING, except on a cluster node, which listens only
 * afterwards.
 */
async function load(db: Cachelet, loading: Loading, listen: () => Promise<Server>): Promise<void> {
  let server: Server | undefined;
  let refused: unknown;
  const onLoading = async () => {
    try {
      server = await listen();
    } catch (error) {
      refused = error;
      throw error;
    }
  };
  try {
    await loadData(db, loading.settings.clusterPort ? loading : { ...loading, listen: onLoading });
  } catch (error) {
    await server?.close();
    // A shutdown is in progress, and will exit the process.
    if (db.instance.closed) return new Promise(() => {});
    if (!db.instance.persistence) attempt(() => loading.store.close());
    throw refused ?? error;
  }
}

/** Turns an error into a message for the person who started the server. */
export function explain(error: unknown): string {
  if (error instanceof UsageError || error instanceof UnsafeAddressError) return error.message;
  const { code, message, address, port } = error as Error & { code?: string; address?: string; port?: number };
  if (error instanceof StorageError) return message.replace(/open with recover: "(\w+)"/, "start with --recover $1");
  if (code === "EADDRINUSE")
    return port === undefined || port < 0
      ? `${address} is already in use`
      : `Failed listening on port ${port}: ${address}:${port} is already in use. Choose another port with --port or --http-port`;
  if (code === "EACCES")
    return `permission denied to listen on ${address}:${port}. Choose another port with --port or --http-port`;
  if (code === "EADDRNOTAVAIL") return `${address} is not an address of this machine. Check --bind`;
  return message ?? String(error);
}
