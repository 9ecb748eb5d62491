// The keys and channels that one scoped client follows, and the commands that it runs.
import { readsOneKey } from "../../client/core/cacheable.js";
import { word } from "../../client/names.js";
import { keySlot } from "../../client/scatter.js";
import { textOf } from "../../client/subscription.js";
import { concat } from "../../resp/codec.js";
import { encodeReply } from "../../resp/encode-reply.js";
import { countBytes, encode } from "../../resp/text.js";
import { type Budget, nameCost, readsCost } from "./budget.js";
import { isError, isPushable, type Listener, type ScopedEngine } from "./engine.js";
import * as limits from "./limits.js";
import { encodeScope } from "./scope.js";
import type { Claims } from "./token.js";

/** The keys with the IDs of their reads, and the channels. */
export type SavedInterests = readonly [keys: [string, string[]][], channels: string[]];

const OK = encode("+OK\r\n");

const error = (message: string): Uint8Array => encode(`-${message}\r\n`);
const jsonSize = (value: unknown): number => countBytes(JSON.stringify(value));

export class Interests {
  /** Set when {@link save} would return something new. */
  hasChanged = true;
  readonly #engine: ScopedEngine;
  readonly #budget: Budget;
  readonly #listener: Listener;
  readonly #claims: Claims;
  readonly #isSharded: boolean;
  readonly #keys = new Map<string, readonly string[]>();
  readonly #channels = new Set<string>();
  #encodedScope: Uint8Array | undefined;

  constructor(engine: ScopedEngine, budget: Budget, listener: Listener, claims: Claims, isSharded: boolean) {
    this.#engine = engine;
    this.#budget = budget;
    this.#listener = listener;
    this.#claims = claims;
    this.#isSharded = isSharded;
  }

  get #scope(): Uint8Array {
    return (this.#encodedScope ??= encodeScope(this.#claims.read, this.#claims.subscribe));
  }

  save(): SavedInterests {
    this.hasChanged = false;
    return [[...this.#keys] as SavedInterests[0], [...this.#channels]];
  }

  restore([keys, channels]: SavedInterests): void {
    for (const [key, reads] of keys) this.#addKey(key, reads);
    for (const channel of channels) this.#addChannel(channel);
    this.hasChanged = false;
  }

  clear(): void {
    for (const key of this.#keys.keys()) this.#unfollow(key);
    for (const channel of this.#channels) this.#unsubscribe(channel);
  }

  /** Runs a request, and returns its encoded reply. */
  run(args: readonly Uint8Array[]): Uint8Array {
    const name = word(args[0]);
    if (name === "follow" && args.length >= 2) return this.#follow(textOf(args[1]), args.slice(2).map(textOf));
    if (name === "unfollow" && args.length === 2) return this.#unfollow(textOf(args[1]));
    if (name === "subscribe" && args.length === 2) return this.#subscribe(textOf(args[1]));
    if (name === "unsubscribe" && args.length === 2) return this.#unsubscribe(textOf(args[1]));
    return this.#engine.run(this.#scope, args);
  }

  /** The `changed` push for a key, if it is still followed. */
  pushFor(key: string): Uint8Array | undefined {
    const reads = this.#keys.get(key);
    if (!reads) return undefined;
    const update = this.#engine.update(this.#scope, key, reads);
    if (update.reads.length < reads.length) this.#setReads(key, update.reads);
    return update.push;
  }

  #follow(key: string, read: readonly string[]): Uint8Array {
    if (!this.#keys.has(key)) {
      if (!this.#engine.includes(this.#scope, key, false)) return error("NOPERM No permissions to access a key");
      if (this.#keys.size >= limits.MAX_FOLLOWED_KEYS)
        return error(`LIMIT a connection can follow at most ${limits.MAX_FOLLOWED_KEYS} keys`);
      const refusal = this.#refuseName(key);
      if (refusal) return refusal;
      this.#addKey(key, []);
    }
    if (read.length === 0) return encode(`:${this.#engine.timeToExpiry(this.#scope, key)}\r\n`);
    // Clients with other scopes share the result, so it must depend on this key alone.
    if (!readsOneKey(read)) return error("ERR FOLLOW needs a command that reads one key");
    const reply = this.#engine.read(this.#scope, key, read);
    if (isPushable(reply)) this.#addRead(key, JSON.stringify(read));
    return isError(reply) ? reply : concat(encodeReply(reply));
  }

  #addKey(key: string, reads: readonly string[]): void {
    this.#budget.addLasting(nameCost(key));
    this.#setReads(key, reads);
    this.#engine.follow(key, this.#listener);
  }

  /** A read that does not fit is left out of pushes, so the client repeats it after each change. */
  #addRead(key: string, id: string): void {
    const reads = this.#keys.get(key)!;
    if (reads.includes(id) || !this.#budget.fits(readsCost([id]))) return;
    if (jsonSize([...this.#keys.values(), id]) <= limits.MAX_READS_BYTES)
      this.#setReads(key, [...reads, id].slice(-limits.MAX_READS_PER_KEY));
  }

  #setReads(key: string, reads: readonly string[]): void {
    this.#budget.addLasting(readsCost(reads) - readsCost(this.#keys.get(key) ?? []));
    this.#keys.set(key, reads);
    this.hasChanged = true;
  }

  #unfollow(key: string): Uint8Array {
    const reads = this.#keys.get(key);
    if (!reads) return OK;
    this.#keys.delete(key);
    this.hasChanged = true;
    this.#budget.addLasting(-nameCost(key) - readsCost(reads));
    this.#engine.unfollow(key, this.#listener);
    return OK;
  }

  #subscribe(channel: string): Uint8Array {
    if (this.#channels.has(channel)) return OK;
    if (!this.#engine.includes(this.#scope, channel, true)) return error("NOPERM No permissions to access a channel");
    if (this.#isSharded && keySlot(channel) !== this.#claims.slot)
      return error("CROSSSLOT on a cluster, a channel needs the same hash tag as the token's keys");
    if (this.#channels.size >= limits.MAX_SUBSCRIPTIONS)
      return error(`LIMIT a connection can subscribe to at most ${limits.MAX_SUBSCRIPTIONS} channels`);
    const refusal = this.#refuseName(channel);
    if (!refusal) this.#addChannel(channel);
    return refusal ?? OK;
  }

  #addChannel(channel: string): void {
    this.#budget.addLasting(nameCost(channel));
    this.#channels.add(channel);
    this.hasChanged = true;
    this.#engine.subscribe(channel, this.#listener);
  }

  #unsubscribe(channel: string): Uint8Array {
    if (!this.#channels.delete(channel)) return OK;
    this.hasChanged = true;
    this.#budget.addLasting(-nameCost(channel));
    this.#engine.unsubscribe(channel, this.#listener);
    return OK;
  }

  /** Returns an error if no further key or channel can be added now. */
  #refuseName(name: string): Uint8Array | undefined {
    if (jsonSize([...this.#keys.keys(), ...this.#channels, name]) > limits.MAX_NAMES_BYTES)
      return error(`LIMIT the names of a connection's keys and channels exceed ${limits.MAX_NAMES_BYTES} bytes`);
    if (!this.#budget.fits(nameCost(name))) return error(this.#budget.refusal);
    // A busy engine would refuse the connection that all clients share.
    const reply = this.#engine.run(this.#scope, ["PING"]);
    return isError(reply) ? reply : undefined;
  }
}
