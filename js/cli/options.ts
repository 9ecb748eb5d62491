// What a server is told on its command line and in redis.conf: which of it is the host's, which the engine's, and
// which of Redis' parameters say nothing here.
import { readFileSync } from "node:fs";
import { dirname, resolve } from "node:path";
import type { Door } from "../engine/door.js";
import type { Port } from "../server/index.js";
import { textOf } from "./input.js";
import { meant } from "./nearest.js";

/** What the person who starts a server has to change; shown without a stack. */
export class UsageError extends Error {}

/** The host's own settings. */
export interface HostSettings {
  port: Port;
  httpPort: Port;
  bind: string[];
  httpToken: string;
  httpReadToken: string;
  /** The configuration file; empty where there is none that can be written. */
  configFile: string;
  /** The file of users, below {@link dir}; empty where there is none. */
  aclFile: string;
  /** Folder that the server works in. */
  dir: string;
  /** File that its messages go to instead of the terminal. */
  logfile: string;
  /** File that its process id is written to. */
  pidfile: string;
  /** The data directory, relative to {@link dir}. If `--storage` names none, it is empty until `findData` has chosen one. */
  storage: string;
  /** Whether the server persists its data, and so must not start without its directory. Only `save ""` turns that off. */
  needsStorage: boolean;
  /** Whether an option asks for persistence, which also turns on the append-only log. */
  asksForStorage: boolean;
  /** Whether the data to load has an append-only log. Set by `findData`. */
  hasLog: boolean;
  /** Why a server that does not need its data directory cannot use it; usually empty. */
  storageError: string;
  /** The RDB file, append-only file or manifest to load at startup; usually empty. */
  redisFile: string;
  /** What to do about damage in it. */
  recover: "refuse" | "salvage" | "evict";
  /** The port behind TLS, 0 for none. */
  tlsPort: number;
  /** The port of the cluster's bus, 0 for who is no node; and the file that holds a node's view of its cluster. */
  clusterPort: number;
  clusterFile: string;
  /** A Unix socket, empty for none, and its file's rights in octal digits. */
  unixSocket: string;
  unixSocketPerm: string;
  /** Threads with a node of a cluster each, 0 for none, and how many replicas each master has among them. */
  workers: number;
  replicas: number;
  /** Whether the port for HTTP was asked for by name. */
  wantsHttp: boolean;
  /** The engine's parameters that were given, by name. */
  given: Record<string, string>;
  /** Names of parameters that were given and say nothing here. */
  ignored: string[];
}

/** What a server is told: the host's part, and the engine's in the order in which it is given to that. */
export interface Options {
  settings: HostSettings;
  directives: Given[];
}

/** One directive and where it was found. */
interface Given {
  name: string;
  args: string[];
  bytes: Uint8Array[];
  where: string;
}

/** Families of parameters of which other versions have more: those are passed over. */
const PASSED_OVER = /^(?:activedefrag|active-defrag|aof|cluster|crash|io-threads|jemalloc|key-load|latency|lfu|oom-score-adj|rdb|repl|replica|set-proc|shutdown|slave|slowlog|stream-node|syslog|tcp|tls|tracking|use-exit)-/;

/** Parameters of the host's that {@link apply} knows. */
const OWN = ["port", "bind", "http-port", "http-token", "http-read-only-token", "http-read-token", "storage", "recover", "dir", "logfile", "pidfile", "aclfile", "include", "unixsocket", "unixsocketperm", "tls-port", "workers", "cluster-replicas"];

/** Lines on a master come behind the one that names it, wherever they stand. */
const rank = ({ name, args }: Given) => (name !== "sentinel" ? 0 : args[0]?.toLowerCase() === "monitor" ? 2 : args.length === 2 ? 1 : 3);

/** Reads a command line (`[redis.conf] [--name value...]...`). `defaults` are for what is not given. */
export function readOptions(line: readonly string[], door: Door, defaults: Partial<HostSettings> = {}): Options {
  const args = line.map((word) => (word === "-p" ? "--port" : word));
  const settings: HostSettings = {
    port: 6380,
    httpPort: 8787,
    bind: ["127.0.0.1"],
    httpToken: "",
    httpReadToken: "",
    configFile: "",
    aclFile: "",
    dir: "",
    logfile: "",
    pidfile: "",
    storage: "",
    needsStorage: true,
    asksForStorage: false,
    hasLog: false,
    storageError: "",
    redisFile: "",
    recover: "refuse",
    tlsPort: 0,
    clusterPort: 0,
    clusterFile: "nodes.conf",
    unixSocket: "",
    unixSocketPerm: "",
    workers: 0,
    replicas: 0,
    wantsHttp: false,
    given: {},
    ignored: [],
    ...defaults,
  };
  const engine: Given[] = [];
  let from = 0;
  if (args[0] !== undefined && !args[0].startsWith("--")) {
    from = 1;
    readFile(args[0], door, settings, engine, []);
    // Before --dir is entered.
    if (args[0] !== "-") settings.configFile = resolve(args[0]);
  }
  for (const given of onCommandLine(args.slice(from))) apply(given, door, settings, engine, []);
  if (settings.workers > 0) engine.push(...forWorkers(settings, engine));
  else if (settings.replicas > 0) throw new UsageError("--cluster-replicas requires --workers");
  for (const { name, args: values } of engine) settings.given[name] = values.join(" ");
  if (settings.given["cluster-enabled"]?.toLowerCase() === "yes") {
    settings.clusterPort = Number(settings.given["cluster-port"]) || Number(settings.port) + 10_000;
    settings.clusterFile = settings.given["cluster-config-file"] || settings.clusterFile;
    if (!(settings.clusterPort + Math.max(settings.workers - 1, 0) <= 65535) || !Number(settings.port)) {
      throw new UsageError("a cluster node requires fixed client and bus ports. Set --port to at most 55535, or also set --cluster-port");
    }
  }
  const save = savePoints(engine);
  if (save) settings.given["save"] = save.args[0]!;
  // What asks for persistence gets it; a Redis user names no folder for that.
  const saves = ({ name, args: words }: Given) => name.startsWith("shutdown-on-") && /\bsave\b/i.test(words.join(" "));
  const isKept = settings.given["save"] || settings.given["appendonly"]?.toLowerCase() === "yes" || engine.some(saves);
  settings.asksForStorage = settings.storage !== "" || !!isKept || /[1-9]/.test(settings.given["maxstorage"] ?? "");
  settings.needsStorage = settings.asksForStorage || !save;
  if (settings.aclFile !== "" && engine.some(({ name }) => name === "user")) {
    throw new UsageError("users cannot be defined in both the configuration and an aclfile. Move them all to one of the two");
  }
  const parameters = engine.filter(({ name }) => name !== "user" && name !== "save").sort((a, b) => rank(a) - rank(b));
  // After requirepass, wherever that stood: what a line says of the default user wins, as in Redis.
  return { settings, directives: [...parameters, ...(save ? [save] : []), ...engine.filter(({ name }) => name === "user")] };
}

/** Gives the engine its part; answers the host's. */
export function configured({ settings, directives }: Options, door: Door): HostSettings {
  door.expectStore();
  for (const given of directives) configure(given, door, settings);
  for (const [name, value] of [
    ["port", shown(settings.port)],
    ["http-port", shown(settings.httpPort)],
    ["bind", settings.bind.join(" ")],
    ["aclfile", settings.aclFile],
    ["dir", settings.dir || process.cwd()],
    ["logfile", settings.logfile],
    ["pidfile", settings.pidfile],
    ["unixsocket", settings.unixSocket],
    ["unixsocketperm", settings.unixSocketPerm || "0"],
    ["tls-port", String(settings.tlsPort)],
  ] as const) {
    door.setHostParameter(name, value);
  }
  return settings;
}

/** A directive that nobody has written. */
const implied = (name: string, value: string): Given => ({ name, args: [value], bytes: [encoder.encode(value)], where: `--${name} ${value}` });

/** What follows from `--workers`: each is a node, and knows the password of the others. */
function forWorkers({ workers, replicas }: HostSettings, engine: readonly Given[]): Given[] {
  if (replicas >= workers) throw new UsageError(`--cluster-replicas ${replicas} requires at least ${replicas + 1} workers`);
  const last = (name: string) => engine.filter((given) => given.name === name).at(-1)?.args[0];
  const password = last("masterauth") === undefined ? last("requirepass") : undefined;
  return [implied("cluster-enabled", "yes"), ...(password ? [implied("masterauth", password)] : [])];
}

/** Parameters that are ports: each worker has the next. */
const PORTS = ["cluster-port", "cluster-announce-port", "cluster-announce-bus-port", "cluster-announce-tls-port"];

/** The options of a worker, from 0 on, which keeps what it has in `folder`. */
export function optionsOf({ settings, directives }: Options, worker: number, folder: string): Options {
  const next = (port: number) => port && port + worker;
  return {
    settings: {
      ...settings,
      port: next(Number(settings.port)),
      httpPort: settings.httpPort === "any" ? "any" : next(Number(settings.httpPort) || 0) || "none",
      tlsPort: next(settings.tlsPort),
      clusterPort: next(settings.clusterPort),
      clusterFile: `${folder}/nodes.conf`,
      storage: `${folder}/data`,
      dir: folder,
      // These are of the whole.
      configFile: "",
      pidfile: "",
      unixSocket: worker === 0 ? settings.unixSocket : "",
    },
    directives: directives.map((given) => (PORTS.includes(given.name) && Number(given.args[0]) > 0 ? implied(given.name, String(next(Number(given.args[0])))) : given)),
  };
}

/** A port as CONFIG GET answers it. */
const shown = (port: Port) => String(Number(port) || 0);

/** All `save` lines as one: each adds to those before it, an empty one takes them back. */
function savePoints(engine: readonly Given[]): Given | undefined {
  let points: string[] = [];
  let last: Given | undefined;
  for (const given of engine) {
    if (given.name !== "save") continue;
    const text = given.args.join(" ").trim();
    points = text === "" ? [] : [...points, text];
    last = given;
  }
  if (!last) return undefined;
  const all = points.join(" ");
  return { ...last, args: [all], bytes: [encoder.encode(all)] };
}

const encoder = new TextEncoder();
const decoder = new TextDecoder();

/** `--name value...` as directives: a name takes all that follows up to the next. */
function* onCommandLine(args: readonly string[]): Generator<Given> {
  for (let at = 0; at < args.length; ) {
    const option = args[at]!;
    if (!option.startsWith("--") || option.length === 2) throw new UsageError(`unexpected argument '${option}'. Options have the form --port 7000`);
    let end = at + 1;
    while (end < args.length && !args[end]!.startsWith("--")) end++;
    const values = args.slice(at + 1, end);
    yield { name: option.slice(2), args: values, bytes: values.map((value) => encoder.encode(value)), where: `${option} ${values.join(" ")}`.trim() };
    at = end;
  }
}

function readFile(path: string, door: Door, settings: HostSettings, engine: Given[], including: readonly string[]): void {
  const file = path === "-" ? path : resolve(path);
  if (including.includes(file)) throw new UsageError(`${file} includes itself`);
  let text: Uint8Array;
  try {
    text = textOf(readFileSync(path === "-" ? 0 : file));
  } catch (error) {
    throw new UsageError(`cannot read the configuration file: ${(error as Error).message}`);
  }
  try {
    for (const { line, name, args } of door.readDirectives(text)) {
      apply({ name, args: args.map((bytes) => decoder.decode(bytes)), bytes: args, where: `${path}, line ${line}: ${name}` }, door, settings, engine, [...including, file]);
    }
  } catch (error) {
    if (error instanceof UsageError) throw error;
    throw new UsageError(`${path}: ${(error as Error).message}`);
  }
}

function apply(given: Given, door: Door, settings: HostSettings, engine: Given[], including: readonly string[]): void {
  const name = given.name.toLowerCase();
  const fail = (why: string): never => {
    throw new UsageError(`${given.where}\n  ${why}`);
  };
  const one = () => (given.args.length === 1 ? given.args[0]! : fail("expected exactly one value"));
  const token = () => one() || fail("the token is empty. Set it to a secret, or remove this setting");
  const port = () => {
    const text = one();
    return /^\d{1,5}$/.test(text) && Number(text) <= 65535 ? Number(text) : fail("expected a port from 0 to 65535");
  };
  // 0 is for none, as Redis has it.
  const portOrWord = (): Port => (given.args[0] === "any" || given.args[0] === "none" ? given.args[0] : port() || "none");
  switch (name) {
    case "port":
      settings.port = portOrWord();
      return;
    case "http-port":
      settings.httpPort = portOrWord();
      settings.wantsHttp = true;
      return;
    case "http-token":
      settings.httpToken = token();
      return;
    case "http-read-only-token":
    case "http-read-token":
      settings.httpReadToken = token();
      return;
    case "bind":
      settings.bind = given.args.flatMap((arg) => arg.split(/\s+/)).filter((arg) => arg !== "");
      if (settings.bind.length === 0) fail("expected at least one address");
      return;
    case "dir":
      settings.dir = one();
      return;
    case "storage":
      settings.storage = one();
      if (settings.storage === "") fail("expected a directory");
      return;
    case "recover": {
      const word = one().toLowerCase();
      settings.recover = word === "refuse" || word === "salvage" || word === "evict" ? word : fail("expected refuse, salvage or evict");
      return;
    }
    case "aclfile":
      settings.aclFile = one();
      return;
    case "logfile":
      settings.logfile = one();
      return;
    case "pidfile":
      settings.pidfile = one();
      return;
    case "include":
      if (including.length > 16) fail("includes are nested more than 16 levels deep");
      for (const path of given.args) readFile(including.length > 0 ? resolve(dirname(including.at(-1)!), path) : path, door, settings, engine, including);
      return;
    case "unixsocket":
      settings.unixSocket = one();
      return;
    case "unixsocketperm":
      settings.unixSocketPerm = /^[0-7]{1,4}$/.test(one()) ? one() : fail("expected octal permissions, such as 700");
      return;
    case "tls-port":
      settings.tlsPort = port();
      return;
    case "workers":
    case "cluster-replicas": {
      const count = /^\d{1,3}$/.test(one()) ? Number(one()) : fail("expected an integer from 0 to 999");
      if (name === "workers") settings.workers = count;
      else settings.replicas = count;
      return;
    }
    case "tls-cluster":
      if (one().toLowerCase() === "no") return;
      return fail("not supported by Cachelet. Remove this setting");
    case "loadmodule":
      // To pass over these silently would leave a server other than the one asked for.
      return fail("not supported by Cachelet. Remove this setting");
  }
  // An alias such as `primaryauth` or `slaveof` must count as the parameter that it stands for.
  engine.push({ ...given, name: door.rarely((own) => own.canonical_name(name)) ?? name });
}

/** The names of the engine's parameters. */
function parameters(door: Door): string[] {
  const session = door.open(true);
  const reply = door.call(session, ["CONFIG", "GET", "*"]);
  door.end(session);
  return Object.keys(reply as object);
}

/** Gives the engine a directive that is its own. */
function configure(given: Given, door: Door, settings: HostSettings): void {
  const { name } = given;
  try {
    door.configure(name, given.bytes);
    if (door.rarely((engine) => engine.is_parameter_idle(name))) settings.ignored.push(name);
  } catch (error) {
    const { message } = error as Error;
    const isUnknown = message.startsWith("Bad directive") && !parameters(door).includes(name);
    if (isUnknown && PASSED_OVER.test(name)) settings.ignored.push(name);
    else throw new UsageError(`${given.where}\n  ${isUnknown ? `unknown parameter '${given.name}'${meant(name, [...OWN, ...parameters(door)])}` : message}`);
  }
}
