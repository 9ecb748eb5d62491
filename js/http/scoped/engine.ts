// The engine, as scoped clients use it. They have no sessions of their own, so that idle pages take none of its memory: reads
// run in temporary sessions, and one connection receives the changed keys and the messages for all of them.
import { inbox, textOf } from "../../client/subscription.js";
import type { Connection, Instance } from "../../database/instance.js";
import { ReplyError } from "../../errors/index.js";
import { type Arg, concat, encodeCommand, type Reply } from "../../resp/codec.js";
import { encodePush } from "../../resp/encode-reply.js";
import { encode } from "../../resp/text.js";
import { soon } from "../../timing/timers.js";
import { MAX_PUSHED_REPLY_BYTES } from "./limits.js";

/** These are called while the engine delivers its output, so they must not run commands. */
export interface Listener {
  changed(key: string): void;
  /** Takes an encoded push. */
  published(push: Uint8Array): void;
  /** Changes or messages may have been missed. */
  interrupted(): void;
}

/** The time after which a client asks again, if the engine is too busy to report an expiry. */
const UNKNOWN_EXPIRY_MS = 1_000;

type Index = Map<string, Set<Listener>>;

/** Returns whether the name is new. */
function add(index: Index, name: string, listener: Listener): boolean {
  if (index.get(name)?.add(listener)) return false;
  index.set(name, new Set([listener]));
  return true;
}

/** Returns whether that was the name's last listener. */
function remove(index: Index, name: string, listener: Listener): boolean {
  const listeners = index.get(name);
  return listeners !== undefined && listeners.delete(listener) && listeners.size === 0 && index.delete(name);
}

export const isError = (reply: Uint8Array): boolean => reply[0] === 0x2d;

export const isPushable = (reply: Uint8Array): boolean => !isError(reply) && reply.length <= MAX_PUSHED_REPLY_BYTES;

/** A `changed` push, and the IDs of the reads whose replies it contains. */
interface Update {
  readonly push: Uint8Array;
  readonly reads: readonly string[];
}

export class ScopedEngine {
  readonly #instance: Instance;
  readonly #keys: Index = new Map();
  readonly #channels: Index = new Map();
  /** Clients with the same reads share an update, until the next change or microtask. */
  readonly #updates = new Map<string, Update>();
  #changes = 0;
  #connection: Connection | undefined;

  constructor(instance: Instance) {
    this.#instance = instance;
  }

  /** Runs a command within a scope, and returns its encoded reply. */
  run(scope: Uint8Array, args: readonly Arg[]): Uint8Array {
    const { door } = this.#instance;
    const session = door.open(true);
    let reply: Uint8Array | undefined;
    try {
      door.rarely((engine) => engine.set_scope(session, scope));
      this.#instance.work(() => (reply = door.callRaw(session, args)));
    } finally {
      door.end(session);
    }
    return reply?.length ? reply : encode("-TRYAGAIN the database is paused\r\n");
  }

  /** Runs `command key args…`. */
  read(scope: Uint8Array, key: string, [command, ...args]: readonly string[]): Uint8Array {
    return this.run(scope, [command!, key, ...args]);
  }

  /**
   * Milliseconds until the key or one of its fields expires, or -1. Clients read it again then, so that a Durable Object
   * need not wake and write a row for every key that expires.
   */
  timeToExpiry(scope: Uint8Array, key: string): number {
    // This loads the key.
    if (isError(this.read(scope, key, ["EXISTS"]))) return UNKNOWN_EXPIRY_MS;
    return this.#instance.door.rarely((engine) => engine.time_to_expiry(encode(key)));
  }

  /** Repeats the reads of a key. Those that fail or have become too large are left out. */
  update(scope: Uint8Array, key: string, reads: readonly string[]): Update {
    const name = `${reads}\n${key}`;
    const known = this.#updates.get(name);
    if (known) return known;
    const changes = this.#changes;
    const ttl = this.timeToExpiry(scope, key);
    const replies = reads
      .map((id) => [id, this.read(scope, key, JSON.parse(id))] as const)
      .filter(([, reply]) => isPushable(reply));
    const items = ["changed", encode(key), ttl, ...replies.flatMap(([id, reply]) => [encode(id), reply])];
    const update = { push: concat(encodePush(items)), reads: replies.map(([id]) => id) };
    if (this.#updates.size === 0) soon(() => this.#updates.clear());
    // A read can expire or evict the key.
    if (changes === this.#changes) this.#updates.set(name, update);
    return update;
  }

  includes(scope: Uint8Array, name: string, isChannel: boolean): boolean {
    return this.#instance.door.rarely((engine) => engine.scope_includes(scope, encode(name), isChannel));
  }

  follow(key: string, listener: Listener): void {
    // The engine compares each written key with every prefix, so one lookup here is faster than a prefix for each user.
    if (add(this.#keys, key, listener) && this.#keys.size === 1) this.#send("CLIENT", "TRACKING", "ON", "BCAST");
  }

  unfollow(key: string, listener: Listener): void {
    if (remove(this.#keys, key, listener) && this.#keys.size === 0) this.#send("CLIENT", "TRACKING", "OFF");
  }

  subscribe(channel: string, listener: Listener): void {
    if (add(this.#channels, channel, listener)) this.#send("SUBSCRIBE", channel);
  }

  unsubscribe(channel: string, listener: Listener): void {
    if (remove(this.#channels, channel, listener)) this.#send("UNSUBSCRIBE", channel);
  }

  #send(...args: Arg[]): void {
    if (this.#keys.size + this.#channels.size === 0) return this.#disconnect();
    if (!this.#connection) {
      const transport = inbox(true, this.#receive, () => this.#disconnect());
      const { id } = (this.#connection = this.#instance.connect(transport, { internal: true, remote: true }));
      this.#instance.door.rarely((engine) => engine.hide(id!));
    }
    this.#connection.receive(encodeCommand(args));
  }

  readonly #receive = (reply: Reply, isPush: boolean): void => {
    if (reply instanceof ReplyError) return this.#disconnect();
    if (!isPush) return;
    const [kind, subject] = reply as Reply[];
    if (textOf(kind) === "invalidate") {
      this.#changes++;
      if (this.#updates.size > 0) this.#updates.clear();
      for (const key of Array.isArray(subject) ? subject.map(textOf) : this.#keys.keys())
        this.#keys.get(key)?.forEach((listener) => listener.changed(key));
    } else if (textOf(kind) === "message") {
      const push = concat(encodePush(reply as Reply[]));
      this.#channels.get(textOf(subject))?.forEach((listener) => listener.published(push));
    }
  };

  #disconnect(): void {
    const connection = this.#connection;
    this.#connection = undefined;
    for (const index of [this.#keys, this.#channels]) {
      for (const listeners of index.values()) listeners.forEach((listener) => listener.interrupted());
      index.clear();
    }
    connection?.close();
  }
}
