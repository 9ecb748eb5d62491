// Handles the engine's requests to its host: the ACL file (ACL LOAD and ACL SAVE), the configuration file (CONFIG
// REWRITE), nodes.conf, the store, TLS changes, and the process fields of INFO.
import { existsSync, readFileSync } from "node:fs";
import { machine, release, type } from "node:os";
import { performance } from "node:perf_hooks";
import { encode } from "../../resp/text.js";
import { replaceFile } from "../../server/replace-file.js";
import type { Store } from "../../storage/adapter.js";
import { textOf } from "../input.js";
import type { HostSettings } from "../options.js";
import { quote } from "../../resp/print.js";
import type { Role } from "./log.js";
import type { TlsConfig } from "./tls.js";

/** A parameter with its current value in the engine. */
interface Parameter {
  name: string;
  value: Uint8Array;
  isDefault: boolean;
}

/** Parameters whose value is several words. */
const WORDS = new Set([
  "save",
  "replicaof",
  "client-output-buffer-limit",
  "bind-source-addr",
  "ignore-warnings",
  "latency-tracking-info-percentiles",
  "oom-score-adj-values",
  "shutdown-on-sigint",
  "shutdown-on-sigterm",
]);

const decoder = new TextDecoder();

/** The parts of the server that the engine's requests use. */
export interface HostContext {
  /** The paths of the configuration file, the ACL file and nodes.conf. Each is empty if there is no such file. */
  config: string;
  users: string;
  cluster: string;
  /** Whether this is one of the threads of `--workers`, which share a configuration file. */
  isWorker: boolean;
  /** The value of `process_supervised` in INFO. */
  supervisor: string;
  settings: HostSettings;
  /** Resolves the alias of a parameter. Other names are returned unchanged. */
  canonicalName(name: string): string;
  /** The database's store, if it has one. */
  store(): Store | undefined;
  /** Locks the data directory for writing. Returns the reason if that fails. */
  claimStore(): string | undefined;
  onRole(role: Role): void;
  /** The values of `save` and `appendonly` at startup, unless the options chose them. */
  impliedPersistence(): Readonly<Record<string, string>> | undefined;
  /** The TLS configuration, if TLS is used. */
  tls?: TlsConfig;
}

/**
 * Returns the request handler. Its result is the requested bytes, an error message, or undefined if the request does
 * not apply.
 */
export function serverFiles(host: HostContext): (what: string, text: Uint8Array) => Uint8Array | string | undefined {
  const { config, users, cluster } = host;
  const turns = eventLoop();
  return (what, text) => {
    if (what === "sleep") {
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, Number(decoder.decode(text)) * 1000 || 0);
      return new Uint8Array();
    }
    if (what === "info") {
      const section = decoder.decode(text);
      const lines = section === "stats" ? turns() : processInfo(section, host);
      return lines.length > 0 ? Buffer.from(lines.join("\n")) : undefined;
    }
    if (what === "tls") return reconfigureTls(host.tls, decoder.decode(text).split("\0"));
    if (what === "role") return void host.onRole(decoder.decode(text) as Role);
    if (what === "store claim") return host.claimStore() ?? new Uint8Array();
    if (what.startsWith("store")) return fromStore(host.store(), what, decoder.decode(text));
    if (what === "config rewrite" && host.isWorker) return "not supported with --workers";
    const path = what === "config rewrite" ? config : what.startsWith("cluster") ? cluster : users;
    if (path === "") return undefined;
    try {
      if (what === "acl load") return textOf(readFileSync(path));
      if (what === "cluster load") return existsSync(path) ? readFileSync(path) : new Uint8Array();
      replaceFile(
        path,
        what === "acl save" || what === "cluster save"
          ? text
          : // Latin-1 preserves the bytes of existing lines in any encoding. New lines are ASCII.
            Buffer.from(
              rewritten(
                Buffer.from(textOf(readFileSync(path))).toString("latin1"),
                withPersistence(parametersOf(text), host.impliedPersistence()),
                users !== "",
                host.canonicalName,
              ),
              "latin1",
            ),
      );
      return new Uint8Array();
    } catch (error) {
      const { code, message } = error as NodeJS.ErrnoException;
      const why = code === "ENOENT" ? "No such file or directory" : message;
      return what === "acl load" ? `Error loading ACLs, opening file '${path}': ${why}` : why;
    }
  };
}

let operatingSystem: string | undefined;

/** The lines that describe this process in a section of INFO. */
function processInfo(section: string, { config, supervisor, settings }: HostContext): string[] {
  if (section === "server")
    return [
      `os:${(operatingSystem ??= `${type()} ${release()} ${machine()}`)}`,
      `process_id:${process.pid}`,
      `executable:${process.argv[1] ?? ""}`,
      `config_file:${config}`,
      `process_supervised:${supervisor}`,
      ...listeners(settings),
    ];
  if (section !== "cpu") return [];
  const { system, user } = process.cpuUsage();
  const [sys, own] = [(system / 1e6).toFixed(6), (user / 1e6).toFixed(6)];
  return [
    `used_cpu_sys:${sys}`,
    `used_cpu_sys_main_thread:${sys}`,
    `used_cpu_user:${own}`,
    `used_cpu_user_main_thread:${own}`,
  ];
}

/** The `listenerN` lines of INFO. As in Redis, N identifies the kind of listener. */
function listeners({ port, tlsPort, unixSocket, bind }: HostSettings): string[] {
  const hosts = bind.map((host) => `bind=${host}`).join();
  const kinds = [
    Number(port) > 0 && `name=tcp,${hosts},port=${port}`,
    unixSocket && `name=unix,bind=${unixSocket}`,
    tlsPort > 0 && `name=tls,${hosts},port=${tlsPort}`,
  ];
  return kinds.flatMap((line, at) => (line ? [`listener${at}:${line}`] : []));
}

/**
 * Returns a function that produces the `eventloop_*` lines of INFO, if the runtime has the metrics. The instantaneous
 * values cover the time since an earlier call, at least a second ago.
 */
function eventLoop(): () => string[] {
  type Sample = [at: number, cycles: number, micros: number];
  const sample = (): Sample => {
    const { uvMetricsInfo } = performance.nodeTiming as { uvMetricsInfo?: { loopCount: number } };
    return [
      performance.now(),
      uvMetricsInfo?.loopCount ?? 0,
      Math.round(performance.eventLoopUtilization().active * 1000),
    ];
  };
  let before: Sample = [0, 0, 0];
  let last = before;
  return () => {
    const now = sample();
    if (now[0] - last[0] >= 1000) [before, last] = [last, now];
    const [passed, cycles, micros] = now.map((value, at) => value - before[at]!) as Sample;
    if (now[1] === 0) return [];
    return [
      `eventloop_cycles:${now[1]}`,
      `eventloop_duration_sum:${now[2]}`,
      `instantaneous_eventloop_cycles_per_sec:${Math.round((cycles * 1000) / passed)}`,
      `instantaneous_eventloop_duration_usec:${Math.round(micros / Math.max(cycles, 1))}`,
    ];
  };
}

/**
 * Applies new `tls-*` parameters, given as alternating names and values. Returns an error message if they are invalid.
 */
function reconfigureTls(tls: TlsConfig | undefined, words: readonly string[]): Uint8Array | string | undefined {
  try {
    tls?.renew(Object.fromEntries(words.flatMap((name, at) => (at % 2 === 0 && name ? [[name, words[at + 1]!]] : []))));
    return tls && new Uint8Array();
  } catch (error) {
    return (error as Error).message;
  }
}

/** Lists the objects of a synchronous store, or reads one. */
function fromStore(store: Store | undefined, what: string, name: string): Uint8Array | string | undefined {
  if (!store?.synchronous) return undefined;
  if (what === "store list") return encode((store.list("") as string[]).join("\n"));
  return store.get(name) as Uint8Array | undefined;
}

function parametersOf(text: Uint8Array): Parameter[] {
  const parameters: Parameter[] = [];
  for (let at = 0; at < text.length;) {
    const name = text.indexOf(0, at);
    const end = text.indexOf(0, name + 1);
    parameters.push({
      name: decoder.decode(text.subarray(at + 1, name)),
      value: text.subarray(name + 1, end),
      isDefault: text[at] === 0x3d,
    });
    at = end + 1;
  }
  return parameters;
}

/**
 * The defaults of `save` and `appendonly` depend on each other and on the stored data. So a rewrite
 * adds neither while both have their implied values, and otherwise writes both.
 */
function withPersistence(parameters: Parameter[], implied: Readonly<Record<string, string>> | undefined): Parameter[] {
  const pair = parameters.filter(({ name }) => name === "save" || name === "appendonly");
  const isDefault = pair.every(({ name, value }) => implied?.[name] === decoder.decode(value));
  return parameters.map((parameter) => (pair.includes(parameter) ? { ...parameter, isDefault } : parameter));
}

/**
 * Rewrites a configuration. Each parameter replaces its first line, or is appended if it has none and differs from the
 * default. Comments and unknown lines are preserved. With `usersApart`, users are in an ACL file and are left out.
 */
function rewritten(
  text: string,
  parameters: readonly Parameter[],
  usersApart: boolean,
  canonicalName: (name: string) => string,
): string {
  const lines = new Map<string, string[]>();
  for (const { name, value, isDefault } of parameters) {
    const own = lines.get(name) ?? [];
    lines.set(name, own);
    if (name === "user" && usersApart) continue;
    // Without a password or a master, there is no line.
    if ((name === "requirepass" || name === "replicaof") && value.length === 0) continue;
    own.push(`${isDefault ? "=" : ""}${name} ${WORDS.has(name) || name === "user" ? wordsOf(value) : quoted(value)}`);
  }
  const written = new Set<string>();
  const kept = text.split("\n").flatMap((line) => {
    const name = canonicalName(/^\s*([^\s#]+)/.exec(line)?.[1]?.toLowerCase() ?? "");
    const own = lines.get(name);
    if (!own) return [line];
    if (written.has(name)) return [];
    written.add(name);
    return own.map((line) => line.replace(/^=/, ""));
  });
  const missing = [...lines]
    .filter(([name]) => !written.has(name))
    .flatMap(([, own]) => own.filter((line) => !line.startsWith("=")));
  while (kept.at(-1) === "") kept.pop();
  if (missing.length > 0 && !text.includes(GENERATED)) kept.push("", GENERATED);
  return `${[...kept, ...missing].join("\n")}\n`;
}

const GENERATED = "# Generated by CONFIG REWRITE";

/** Formats a word for a configuration file, with quotes if it would otherwise be misread. */
const quoted = (word: Uint8Array) =>
  word.length > 0 && word.every((byte) => byte > 0x20 && byte < 0x7f && byte !== 0x22 && byte !== 0x27 && byte !== 0x5c)
    ? decoder.decode(word)
    : quote(word);

function wordsOf(value: Uint8Array): string {
  if (value.length === 0) return '""';
  const words: string[] = [];
  for (let at = 0; at <= value.length;) {
    const space = value.indexOf(0x20, at);
    const end = space < 0 ? value.length : space;
    words.push(quoted(value.subarray(at, end)));
    at = end + 1;
  }
  return words.join(" ");
}
