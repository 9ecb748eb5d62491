// Routes commands to the nodes of a cluster by the hash slot of their keys. A command that spans nodes is split, and
// its replies are merged as Redis' command tips specify. Any other command with keys in several slots fails with
// CROSSSLOT, even if one node owns them all.
//
//   const scatter = new Scatter({ owner: (slot) => shards[(slot * 4) >> 14], all: () => shards, send: (shard, ...batch) => shard.batch(...batch) });
//   await scatter.run([["MSET", "a", 1, "b", 2], ["DBSIZE"]], false); // ["OK", 2]
//   await scatter.transaction([["INCR", "{a}1"], ["INCR", "{a}2"]], false); // [1, 1]
//
// A batch takes one request for each node that it touches. A Scatter is one session, and tracks its watched slot.
import { GATHERED, PLACES } from "../generated/routes.js";
import { encode } from "../resp/text.js";
import { isBytes } from "../resp/bytes.js";
import type { Arg, Reply } from "../resp/codec.js";
import { ReplyError } from "../errors/index.js";
import { isRepeatable, mayBlock } from "./core/traits.js";
import { Delivery, MAX_REDIRECTS, type Part, type Router, type Transport } from "./delivery.js";
import { isMarked, word } from "./marks.js";
import { commandName } from "./names.js";
import { SendOrder } from "./send-order.js";

type Args = readonly Arg[];

/** A client's view of the nodes of a cluster. */
export interface Nodes<N> extends Transport<N> {
  /** All nodes that own slots. SCAN visits them in this order, so new ones must be appended. */
  all(): readonly N[];
  /** Decides whether a MOVED error for a command on `slot` is a redirect. If so, {@link owner} is up to date and the command is resent. */
  moved?(error: ReplyError, node: N, slot: number): boolean | Promise<boolean>;
  /** Identifies the current assignment of slots to nodes, in 32 bits. A SCAN starts over when it changes. Default: 0. */
  layout?(): number;
  /** The plan for a command that these nodes route in their own way. */
  plan?(args: Args): Plan<N> | undefined;
}

/** The parts of a command, and how to merge their replies. */
export interface Plan<N> {
  readonly parts: readonly Part<N>[];
  join(replies: Reply[]): Reply;
}

/** The reply of a command whose parts all have theirs. */
export const replyOf = <N>({ parts, join }: Plan<N>): Reply => join(parts.map(({ reply }) => reply!));

const CROSS_SLOT = "CROSSSLOT Keys in request don't hash to the same slot";

const NOT_ASCII = /[\u0080-\uffff]/;

let crcs: Uint16Array | undefined;

/** The hash slot of a key: the CRC16 of its hash tag if it has one, and otherwise of the whole key. */
export function keySlot(key: Arg): number {
  crcs ??= Uint16Array.from({ length: 256 }, (_, byte) => {
    let crc = byte << 8;
    for (let bit = 0; bit < 8; bit++) crc = (crc << 1) ^ (crc & 0x8000 ? 0x1021 : 0);
    return crc;
  });
  // Encoding costs more than hashing, and an ASCII string needs none.
  const source = isBytes(key) || (typeof key === "string" && !NOT_ASCII.test(key)) ? key : encode(String(key));
  const isText = typeof source === "string";
  const open = isText ? source.indexOf("{") : source.indexOf(0x7b);
  const close = open < 0 ? -1 : isText ? source.indexOf("}", open) : source.indexOf(0x7d, open);
  const isTagged = close > open + 1;
  let crc = 0;
  for (let at = isTagged ? open + 1 : 0, end = isTagged ? close : source.length; at < end; at++)
    crc = ((crc << 8) & 0xffff) ^ crcs[(crc >> 8) ^ (isText ? source.charCodeAt(at) : source[at]!)]!;
  return crc & 16383;
}

/** Marks a container command, whose subcommands have their own entries. */
const CONTAINER = "|";

/** Inverts a generated table, from the commands of each group to the group of each command. */
function byName(table: Readonly<Record<string, string>>): Map<string, string> {
  const groups = new Map<string, string>();
  for (const [group, names] of Object.entries(table)) {
    for (const name of names.split(" "))
      groups.set(name, group).set(name.replace(/\|.*/, ""), name.includes("|") ? CONTAINER : group);
  }
  return groups;
}

let places: Map<string, string> | undefined;
let gathered: Map<string, string> | undefined;

/** Looks up a command or its subcommand in a table from {@link byName}. */
function lookUp(table: Map<string, string>, args: Args): string | undefined {
  const name = commandName(args);
  const group = table.get(name);
  return group === CONTAINER ? table.get(`${name}|${word(args[1])}`) : group;
}

/** A key specification: where a range of keys is among a command's arguments. */
interface KeyRange {
  /** A keyword that precedes the keys. The search for it starts at `from`. */
  readonly after: string | undefined;
  readonly from: number;
  /** Whether the range starts with the number of keys. */
  readonly isCount: boolean;
  readonly last: number;
  readonly step: number;
  readonly share: number;
}

const parsedPlaces = new Map<string, KeyRange[]>();

function keyRangesOf(args: Args): readonly KeyRange[] {
  const text = lookUp((places ??= byName(PLACES)), args);
  if (text === undefined) return [];
  let ranges = parsedPlaces.get(text);
  if (ranges) return ranges;
  ranges = text.split(" ").map((place) => {
    const [, after, from, isCount, rest] = /^(?:([A-Z]+)>)?(-?\d+)(#?),?(.*)$/.exec(place)!;
    const [last, step, share = 1] = isCount ? [0, Number(rest)] : rest!.split(",").map(Number);
    return { after, from: Number(from), isCount: isCount !== "", last: last!, step: step!, share };
  });
  parsedPlaces.set(text, ranges);
  return ranges;
}

/** The keys after the KEYS option of MIGRATE, which no key specification can find: a password may have that name too. */
function migratedKeys(args: Args): number[] {
  for (let at = 6; at < args.length; at++) {
    const option = word(args[at]);
    if (option === "keys") return Array.from(args.slice(at + 1), (_, index) => at + 1 + index);
    at += option === "auth" ? 1 : option === "auth2" ? 2 : 0;
  }
  return [3];
}

/** The indexes of the arguments that are keys or shard channels. */
export function keysOf(args: Args): number[] {
  const keys: number[] = [];
  if (args.length > 7 && word(args[0]) === "migrate" && String(args[3]) === "") return migratedKeys(args);
  for (const { after, from, isCount, last, step, share } of keyRangesOf(args)) {
    let first = from;
    if (after) {
      const found = args.map(
        (arg) => (isBytes(arg) ? arg.length : String(arg).length) === after.length && word(arg) === after.toLowerCase(),
      );
      const at = first < 0 ? found.lastIndexOf(true, args.length + first) : found.indexOf(true, first);
      if (at < 0) continue;
      first = at + 1;
    }
    if (isCount) {
      // An invalid count is left for the node to report.
      const count = Number(word(args[first]));
      for (let key = first + 1, i = 0; i < count && key < args.length; i++, key += step) keys.push(key);
    } else {
      const end =
        last >= 0
          ? first + last
          : share > 1
            ? first + Math.floor((args.length - first) / share) + last
            : args.length + last;
      for (let key = first; key <= end && key < args.length; key += step) keys.push(key);
    }
  }
  return keys;
}

/** The slot of a command's keys, or undefined if it has none. Throws CROSSSLOT if they are in several slots. */
export function slotOf(args: Args, keys = keysOf(args)): number | undefined {
  let slot: number | undefined;
  for (const at of keys) {
    const one = keySlot(args[at]!);
    if (one !== (slot ??= one)) throw new ReplyError(CROSS_SLOT);
  }
  return slot;
}

/** PUBLISH is routed by its channel, but it reaches its subscribers from any node, so it can join any transaction. */
const isPublish = (args: Args) => commandName(args) === "publish";

/** The policy for merging the replies of several nodes, or undefined if the command runs on one node. */
const policyOf = (args: Args) => lookUp((gathered ??= byName(GATHERED)), args);

/** Whether a command without keys is for all nodes. */
export const isForAll = (args: Args): boolean => policyOf(args) !== undefined && keysOf(args).length === 0;

/**
 * Whether a command would give a wrong result if only one node ran it: it counts, lists or changes something on all of
 * them. Commands such as PING, INFO, SCRIPT LOAD and WAIT go to all nodes too, but are also meaningful for one.
 */
export function needsAllNodes(args: Args): boolean {
  const policy = policyOf(args);
  if (isMarked(args, "allKeys")) return true;
  if (policy === undefined || keysOf(args).length > 0) return false;
  return policy === "agg_sum" || policy === "joined" || !(isRepeatable(args) || mayBlock(args));
}

/** The low bits of a SCAN cursor, which hold the node's own cursor. */
const CURSOR_BITS = 52n;

/** The node's index takes the rest of 64 bits. The layout is above them. */
const LAYOUT_SHIFT = 64n;

const sum = (replies: Reply[]) => {
  const total = replies.reduce<bigint>((sum, reply) => sum + BigInt(reply as number), 0n);
  return Number.isSafeInteger(Number(total)) ? Number(total) : total;
};

/** The minimum of the replies. Arrays are compared element by element. A cancelled WAIT has the reply null. */
const least = (replies: Reply[]): Reply =>
  replies.includes(null)
    ? null
    : replies.reduce((one, other) =>
        Array.isArray(one)
          ? one.map((item, at) => least([item, (other as Reply[])[at]!]))
          : other! < one!
            ? other
            : one,
      );

/** Merges the successful replies of several nodes, by policy. */
const JOINS: Readonly<Record<string, (replies: Reply[]) => Reply>> = {
  agg_sum: sum,
  agg_min: least,
  agg_logical_and: least,
  joined: (replies) => (replies.some(Boolean) ? (replies.flat() as Reply[]) : null),
  special(replies) {
    const some = replies.filter((reply) => reply !== null);
    return some[Math.floor(Math.random() * some.length)] ?? null;
  },
};

const firstReply = (replies: Reply[]) => replies[0]!;

/** One session on a cluster. */
export class Scatter<N> implements Router<N> {
  readonly nodes: Nodes<N>;
  readonly order = new SendOrder(() => this.nodes.layout?.() ?? 0);
  /** The slot of the keys that are watched. */
  #watched: number | undefined;
  /** The nodes that have accepted a WATCH. After a slot has moved, that is not its owner. */
  readonly #watchers = new Set<N>();

  constructor(nodes: Nodes<N>) {
    this.nodes = nodes;
  }

  /**
   * Sends commands before it returns. Resolves with their replies in order, errors included. `earlier` are the commands
   * of the same pipeline that have already run. `onBlocked` is called whenever a command starts to block.
   */
  async run(
    commands: readonly Args[],
    binary: boolean,
    earlier: readonly Args[] = [],
    onBlocked?: () => void,
  ): Promise<Reply[]> {
    const plans = this.plan(commands, binary);
    const all = plans.length === 1 ? plans[0]!.parts : plans.flatMap(({ parts }) => parts);
    await new Delivery(this, binary, onBlocked).run(all, earlier);
    return plans.map(replyOf);
  }

  /** Divides each command of a pipeline into its parts. */
  plan(commands: readonly Args[], binary: boolean): Plan<N>[] {
    // The commands between a refused MULTI and its end must not run outside the transaction.
    let refusal: ReplyError | undefined;
    return commands.map((args): Plan<N> => {
      try {
        if (refusal && !/^(?:exec|discard)$/.test(word(args[0]))) throw refusal;
        refusal = undefined;
        return this.nodes.plan?.(args) ?? this.#plan(args, binary);
      } catch (error) {
        if (!(error instanceof ReplyError)) throw error;
        if (word(args[0]) === "multi") refusal = error;
        return { parts: [], join: () => error };
      }
    });
  }

  /** Runs a transaction, whose keys must all be in one slot. Returns null if a watched key has changed. */
  async transaction(commands: readonly Args[], binary: boolean): Promise<Reply[] | null> {
    const watched = this.#watched;
    const watchers = this.#takeWatchers();
    const unwatch = () => Promise.all(watchers.map((node) => this.nodes.send(node, [["UNWATCH"]], false, binary)));
    let slot = watched;
    try {
      for (const args of commands) {
        if (needsAllNodes(args) && this.nodes.all().length > 1) {
          const name = args.slice(0, gathered!.get(word(args[0])) === CONTAINER ? 2 : 1).map(word);
          throw new ReplyError(
            `CROSSSLOT ${name.join(" ").toUpperCase()} applies to all shards, so it cannot run in a transaction. Call it by itself or in a pipeline`,
          );
        }
        const one = isPublish(args) ? undefined : slotOf(args);
        if (one !== undefined && one !== (slot ??= one)) throw new ReplyError(CROSS_SLOT);
      }
      const publish = commands.find(isPublish);
      slot ??= publish && slotOf(publish);
    } catch (error) {
      await unwatch();
      throw error;
    }
    const ticket = this.order.begin();
    try {
      for (let tries = 1; ; tries++) {
        const turn = this.order.turn(ticket, tries > 1);
        if (turn) await turn;
        const node = slot === undefined ? this.nodes.all()[0]! : this.nodes.owner(slot);
        // The new owner of a slot does not know whether the watched keys have changed.
        if (watchers.some((watcher) => watcher !== node)) return unwatch().then(() => null);
        try {
          return await this.nodes.send(node, commands, true, binary);
        } catch (error) {
          const refused = error instanceof ReplyError && error.cause instanceof ReplyError ? error.cause : error;
          if (tries === MAX_REDIRECTS || !(await this.isRedirect(refused, node, slot))) throw error;
          if (watched !== undefined) return null;
        }
      }
    } finally {
      this.order.end();
    }
  }

  #takeWatchers(): N[] {
    const watchers = [...this.#watchers];
    this.#watchers.clear();
    this.#watched = undefined;
    return watchers;
  }

  /** Whether a reply says that `node` did not run a command because another node owns `slot`. */
  async isRedirect(reply: unknown, node: N, slot: number | undefined): Promise<boolean> {
    return (
      slot !== undefined &&
      reply instanceof ReplyError &&
      reply.code === "MOVED" &&
      this.nodes.moved !== undefined &&
      this.nodes.moved(reply, node, slot)
    );
  }

  #plan(args: Args, binary: boolean): Plan<N> {
    const name = commandName(args);
    if (name === "multi" || name === "exec" || name === "discard")
      throw new ReplyError(
        `ERR ${name.toUpperCase()} requires a connection to a single node. Use multi() for transactions`,
      );
    if ((name === "select" && /^[1-9]\d*$/.test(word(args[1]))) || name === "swapdb" || name === "move")
      throw new ReplyError(`ERR ${name.toUpperCase()} is not allowed in cluster mode`);
    if (name === "scan" && args.length > 1) return this.#scan(args, binary);
    if (name === "unwatch" && this.#watched !== undefined) {
      const nodes = new Set([this.nodes.owner(this.#watched), ...this.#takeWatchers()]);
      return joined(
        [...nodes].map((node) => ({ args, node })),
        "all_succeeded",
      );
    }
    const policy = policyOf(args);
    const keys = keysOf(args);
    if (keys.length === 0) {
      // A command that describes a single node goes to the first one.
      if (policy === undefined || (policy === "special" && !isMarked(args, "allKeys")))
        return { parts: [{ args, node: this.nodes.all()[0]! }], join: firstReply };
      return joined(
        this.nodes.all().map((node) => ({ args, node })),
        policy,
      );
    }
    if (policy !== undefined) return split(args, keys, policy);
    const slot = slotOf(args, keys)!;
    if (name !== "watch") return { parts: [{ args, slot }], join: firstReply };
    if ((this.#watched ??= slot) !== slot) throw new ReplyError(CROSS_SLOT);
    const onReply = (reply: Reply, node: N) => {
      if (reply === "OK" && this.#watched === slot) this.#watchers.add(node);
    };
    return { parts: [{ args, slot, onReply }], join: firstReply };
  }

  /**
   * A cursor is the layout, the index of a node, and that node's own cursor. If slots move, keys could pass from a node
   * that is still to come to one that is done, so the scan starts over.
   */
  #scan(args: Args, binary: boolean): Plan<N> {
    const nodes = this.nodes.all();
    const layoutNow = () => BigInt(this.nodes.layout?.() ?? 0);
    const layout = layoutNow();
    const text = word(args[1]);
    const isValid = /^\d{1,30}$/.test(text);
    const given = isValid ? BigInt(text) : 0n;
    const cursor = given >> LAYOUT_SHIFT === layout ? BigInt.asUintN(64, given) : 0n;
    const at = Number(cursor >> CURSOR_BITS);
    const own = cursor & ((1n << CURSOR_BITS) - 1n);
    const page = (next: bigint, keys: Reply): Reply => [binary ? encode(String(next)) : String(next), keys];
    if (at >= nodes.length) return { parts: [], join: () => page(0n, []) };
    return {
      parts: [{ args: isValid ? [args[0]!, own, ...args.slice(2)] : args, node: nodes[at]! }],
      join([reply]) {
        if (!Array.isArray(reply)) return reply!;
        // No layout has this value, so the next call starts from the beginning.
        if (layoutNow() !== layout) return page(1n << (LAYOUT_SHIFT + 32n), reply[1]!);
        const left = BigInt(word(reply[0] as Arg));
        if (left === 0n && at + 1 === nodes.length) return page(0n, reply[1]!);
        const position = left | (BigInt(left === 0n ? at + 1 : at) << CURSOR_BITS);
        return page((layout << LAYOUT_SHIFT) | position, reply[1]!);
      },
    };
  }
}

/** The plan for a command that runs on several nodes. */
function joined<N>(parts: readonly Part<N>[], policy: string): Plan<N> {
  return {
    parts,
    join(replies) {
      const error = replies.find((reply) => reply instanceof ReplyError);
      if (policy === "one_succeeded") return replies.find((reply) => !(reply instanceof ReplyError)) ?? error!;
      return error ?? JOINS[policy]?.(replies) ?? replies[0]!;
    },
  };
}

/** Splits a multi-key command into one command for each slot. */
function split<N>(args: Args, keys: readonly number[], policy: string): Plan<N> {
  // Each key of MSET is followed by a value. The path after the keys of JSON.MGET applies to all of them.
  const { step } = keyRangesOf(args)[0]!;
  const shared = args.slice(keys.at(-1)! + step);
  if (keys.at(-1)! + step > args.length)
    throw new ReplyError(`ERR wrong number of arguments for '${word(args[0])}' command`);
  const slots = new Map<number, { args: Arg[]; places: number[] }>();
  keys.forEach((at, place) => {
    const slot = keySlot(args[at]!);
    const part = slots.get(slot) ?? { args: args.slice(0, keys[0]!), places: [] };
    slots.set(slot, part);
    part.args.push(...args.slice(at, at + step));
    part.places.push(place);
  });
  const parts = [...slots].map(([slot, part]) => ({ slot, args: [...part.args, ...shared], places: part.places }));
  if (policy !== "by_key") return joined(parts, policy);
  return {
    parts,
    join(replies) {
      const error = replies.find((reply) => reply instanceof ReplyError);
      if (error) return error;
      const all: Reply[] = [];
      parts.forEach(({ places }, part) =>
        places.forEach((place, at) => (all[place] = (replies[part] as Reply[])[at]!)),
      );
      return all;
    },
  };
}
