// Makes a cluster look like one server to the tools behind `cachelet proxy`, which asks for that with `CLIENT CAPA standalone`.
// Tools that found a cluster would try to connect to its nodes, and those that read INFO would see only one shard.
import type { Args } from "../../client/core/endpoint.js";
import { SessionExecutor } from "../../client/core/executor.js";
import { Pool } from "../../client/core/pool.js";
import { word } from "../../client/marks.js";
import { textOf } from "../../client/subscription.js";
import { ReplyError } from "../../errors/index.js";
import type { Reply } from "../../resp/codec.js";
import { encode } from "../../resp/text.js";
import { asksForHistory } from "./history.js";
import { ClusterMonitor, type MonitorOutput } from "./socket-monitor.js";
import type { View } from "./view.js";

/** The fields of INFO that are added up. All others describe the first shard. */
const SUMMED =
  /^(?:used_memory(?:_rss|_peak|_overhead|_startup|_dataset)?|maxmemory|maxstorage|stored_\w+|total_(?:commands_processed|net_\w+|error_replies)|instantaneous_ops_per_sec|(?:expired|evicted)_\w*keys|keyspace_(?:hits|misses)|pubsub_channels|blocked_clients)$/;

const FIXED: Readonly<Record<string, string>> = { redis_mode: "standalone", cluster_enabled: "0" };

/** The subcommands of CLIENT that would describe the Worker's session on one shard, and keep that shard awake. */
const SESSION_SUBCOMMANDS = /^(?:info|list|kill|no-evict|no-touch|pause|unpause)$/;

type Fields = ReadonlyMap<string, string>;

const fieldsOf = (info: string): Fields =>
  new Map(Array.from(info.matchAll(/^(\w+):(.*)$/gm), ([, name, value]) => [name!, value!]));

const total = (numbers: readonly number[]): number => numbers.reduce((sum, number) => sum + number, 0);

/** A size in the format of the fields that end in `_human`. */
function human(bytes: number): string {
  const power = Math.min(Math.floor(Math.log2(Math.max(bytes, 1)) / 10), 4);
  return power === 0 ? `${bytes}B` : `${(bytes / 1024 ** power).toFixed(2)}${"BKMGT"[power]}`;
}

/** The line of database 0, or nothing if no shard has keys. */
function keyspaceLine(shards: readonly Fields[]): string {
  const counts = (name: string) =>
    shards.map((fields) => Number(new RegExp(`\\b${name}=(\\d+)`).exec(fields.get("db0") ?? "")?.[1] ?? 0));
  const keys = total(counts("keys"));
  const expires = counts("expires");
  const averageTtl = Math.round(total(counts("avg_ttl").map((ttl, at) => ttl * expires[at]!)) / (total(expires) || 1));
  if (keys === 0) return "";
  return `db0:keys=${keys},expires=${total(expires)},avg_ttl=${averageTtl},subexpiry=${total(counts("subexpiry"))}\r\n`;
}

function mergeInfo(infos: readonly string[]): string {
  const shards = infos.map(fieldsOf);
  const sum = (name: string) => total(shards.map((fields) => Number(fields.get(name)) || 0));
  return infos[0]!
    .replace(/^(\w+?)(_human)?:(.*)$/gm, (line, name: string, isHuman: string | undefined, value: string) => {
      if (Object.hasOwn(FIXED, name)) return `${name}:${FIXED[name]}`;
      if (!SUMMED.test(name)) return line;
      if (isHuman) return `${name}_human:${human(sum(name))}`;
      return /^\d+$/.test(value) ? `${name}:${sum(name)}` : line;
    })
    .replace(/^(# Keyspace\r\n)(?:db0:.*\r\n)?/m, (_, heading: string) => heading + keyspaceLine(shards));
}

/** The commands of one connection that the Worker answers in this mode. */
export class Standalone {
  readonly #view: View;
  readonly #output: MonitorOutput;
  #name: Reply = null;
  #monitor: ClusterMonitor | undefined;

  constructor(view: View, output: MonitorOutput) {
    this.#view = view;
    this.#output = output;
  }

  close(): void {
    this.#monitor?.close();
  }

  /** Returns the handler of a command, or undefined if it runs as usual. */
  handlerOf(name: string, args: Args, resp2: boolean): (() => Promise<Reply | undefined> | Reply) | undefined {
    if (name === "monitor" && args.length === 1) return () => this.#startMonitor();
    if (!["info", "cluster", "config", "client"].includes(name)) return undefined;
    const subcommand = word(args[1]);
    // The cluster's client merges the history itself.
    if (name === "info" && !asksForHistory(args)) return () => this.#info(args);
    if (name === "cluster" && subcommand !== "keyslot")
      return () => new ReplyError("ERR This instance has cluster support disabled");
    // Tools offer a choice of this many databases.
    if (name === "config" && subcommand === "get" && args.length === 3 && word(args[2]) === "databases")
      return () => (resp2 ? [encode("databases"), encode("1")] : { databases: encode("1") });
    return name === "client" ? this.#clientHandler(subcommand, args) : undefined;
  }

  /** Takes the name from the options of HELLO. */
  noteHello(args: Args): void {
    if (args.length === 4 && word(args[2]) === "setname") this.#setName(args[3] as Uint8Array);
  }

  /** Most clients name themselves when they connect. On the shards, that would open sessions, which prevent hibernation. */
  #clientHandler(subcommand: string, args: Args): (() => Reply) | undefined {
    if (subcommand === "setname" && args.length === 3) return () => this.#setName(args[2] as Uint8Array);
    if (subcommand === "getname") return () => this.#name;
    if (subcommand === "setinfo") return () => "OK";
    if (subcommand === "id") return () => 0;
    if (!SESSION_SUBCOMMANDS.test(subcommand)) return undefined;
    return () => new ReplyError(`ERR CLIENT ${subcommand.toUpperCase()} requires a connection to a single shard`);
  }

  #setName(name: Uint8Array): Reply {
    this.#name = name.length > 0 ? name.slice() : null;
    return "OK";
  }

  /** As in Redis, a second MONITOR gets no reply. */
  async #startMonitor(): Promise<undefined> {
    if (this.#monitor) return;
    this.#monitor = new ClusterMonitor(this.#output);
    await this.#monitor.start(this.#view).catch(this.#output.fail);
  }

  async #info(args: Args): Promise<Reply> {
    const view = this.#view;
    const ask = async (shard: number) => {
      const executor = new SessionExecutor(new Pool(view.endpoint(shard, {})));
      return textOf(await executor.run(args, true).finally(() => executor.close()));
    };
    const { changes } = view.known;
    const infos = await Promise.all(view.known.shards.map(ask));
    // The replies may have brought a table with other shards.
    return encode(mergeInfo(changes === view.known.changes ? infos : await Promise.all(view.known.shards.map(ask))));
  }
}
