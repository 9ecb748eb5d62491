// The in-process client: synchronous methods that return values directly.
import { SESSIONS } from "./tracking-access.js";
import type { Arg, Many } from "../engine/types.js";
import { checkArgs, type Command, isPlain } from "./arguments.js";
import { chain, commands, install, refuseCommands, type Multi, type Pipeline, type Sync, transact } from "./chain.js";
import { platformNow } from "../engine/clock.js";
import type { Copies, Copy } from "../engine/copies.js";
import { isShort, type Short } from "../engine/short.js";
import { ClosedError, ReplyError } from "../errors/index.js";
import { thrownFor } from "../errors/oversized.js";
import type { Commands, HscanOptions, ScanOptions, SscanOptions, ZscanOptions } from "../generated/commands.js";
import type { Instance } from "../database/instance.js";
import type { AttachedStore } from "../database/store/attached.js";
import type { Recovered } from "../engine/recovered.js";
import { LocalExecutor } from "./local-executor.js";
import { sessionsOf } from "./local-sessions.js";
import { executors, AsyncClient } from "./portable.js";
import type { Reply } from "../resp/codec.js";
import { scan, scanPairs, scoreOf } from "./scan.js";
import { isUnknown, keyCountOf, type Script, type ScriptOptions } from "./script.js";
import { type Listener, type SubscribeOptions, Subscription } from "./subscription.js";

/** Every command that does not wait is a method: see {@link Commands}. */
export interface Cachelet<B = string> extends Sync<Commands<B>> {}

/**
 * A client of a database in this program. It has a session of its own: selected database, watched keys, name. `B` is
 * what bulk strings come as: text, or bytes after {@link Cachelet.binary}.
 */
export class Cachelet<B = string> {
  /** The engine and its sessions: what servers are started on. */
  readonly instance: Instance;
  // Plain fields: every command goes through them. A session of -1 is a closed one.
  private session: number;
  private readonly isBinary: boolean;
  /** Values that were read, and which of them this client may be given. */
  private readonly copies: Copies;
  /** @internal */
  live = 0;
  /** The view with the other kind of replies, on the same session. */
  #other: Cachelet<unknown> | undefined;
  #asyncClient: AsyncClient<B> | undefined;
  /** Shared with the binary view. */
  readonly #subscriptions: Set<{ unsubscribe(): void }>;
  readonly #isFirst: boolean;
  #closing: Promise<void> | undefined;

  /** Clients are made by `open`, {@link client} and {@link binary}. The first one of a database closes it. */
  constructor(instance: Instance, role: "first" | "further" | Cachelet<unknown> = "first") {
    const isView = typeof role === "object";
    this.instance = instance;
    this.session = isView ? role.session : instance.door.open(true);
    if (!isView) instance.onClientSession?.(this.session);
    this.isBinary = isView;
    this.#subscriptions = isView ? role.#subscriptions : new Set();
    this.copies = instance.door.copies;
    this.#isFirst = role === "first";
    if (isView) this.#other = role;
  }

  /** Whether this client, or its database, was closed. */
  get closed(): boolean {
    return this.session < 0 || this.instance.closed;
  }

  /**
   * Runs any command; throws a {@link ReplyError} where Redis answers an error. A command that may wait answers what
   * is there, and throws a TypeError where it would have to wait.
   */
  call(...args: Arg[]): Reply {
    return this.run(checkArgs(args));
  }

  /** Runs what is on the wire: the way of all methods that have no shorter one. */
  private run(wire: readonly Arg[]): Reply {
    return this.checked(this.instance.call(this.session, wire, this.isBinary), wire[0]!);
  }

  /** Runs the command at a place in the table, with the first `count` of these arguments. */
  private send(place: number, name: string, count: number, a: Short, b: Short, c: Short, d = 0): Reply {
    const { instance } = this;
    const index = instance.door.find(place, name);
    if (index < 0) return this.run([name, a, b, c, d].slice(0, count + 1));
    const reply = instance.run(this.session, index, this.isBinary, count, a, b, c, d);
    return this.checked(reply, name);
  }

  /** Runs the command at a place in the table with all its arguments; `wire` begins with its name. */
  private sendAll(place: number, wire: readonly Arg[]): Reply {
    const { instance } = this;
    const index = instance.door.find(place, wire[0] as string);
    if (index < 0) return this.run(wire);
    return this.checked(instance.runAll(this.session, index, this.isBinary, wire), wire[0]!);
  }

  /** GET of text. */
  private read(place: number, key: string, copy: Copy | undefined): Reply {
    const { instance } = this;
    const index = instance.door.find(place, "GET");
    return this.checked(index < 0 ? instance.call(this.session, ["GET", key]) : instance.read(this, this.session, index, key, copy), "GET");
  }

  /** What to return for a reply, unless it is to be thrown. */
  private checked(reply: Reply | undefined, name: Arg): Reply {
    if (typeof reply === "string" || typeof reply === "number") return reply;
    if (reply instanceof ReplyError) throw thrownFor(reply);
    return reply === undefined ? this.#noReply(name) : reply;
  }

  /** No reply: the session is gone, or waits, which nobody could end. */
  #noReply(name: Arg): never {
    const { door } = this.instance;
    if (this.session < 0 || door.isToClose(this.session)) {
      this.#end();
      throw new ClosedError("this client");
    }
    const helper = door.open(true);
    this.instance.call(helper, ["CLIENT", "UNBLOCK", door.clientId(this.session)]);
    door.end(helper);
    for (let out = door.output(this.session, 1 << 16); out.length > 0; out = door.output(this.session, 1 << 16)) door.sent(this.session, out.length);
    throw new TypeError(`${name} would block the synchronous client. Use the async client: db.asyncClient()`);
  }

  /** The same client on the same session, whose bulk strings are `Uint8Array`s. Keys of maps and channels stay text. */
  binary(): Cachelet<Uint8Array> {
    if (this.isBinary) return this as Cachelet<unknown> as Cachelet<Uint8Array>;
    this.#other ??= new Cachelet<Uint8Array>(this.instance, this as Cachelet<unknown>) as Cachelet<unknown>;
    return this.#other as Cachelet<Uint8Array>;
  }

  /** Another client of the same database, with a session of its own. */
  client(): Cachelet<B> {
    const client: Cachelet<unknown> = new Cachelet(this.instance, "further");
    return (this.isBinary ? client.binary() : client) as Cachelet<B>;
  }

  /**
   * Returns the async client of this database. Its methods return promises and include the blocking commands, so the
   * same code also runs on a remote server, a Durable Object or a shared database. Every call returns the same client,
   * which has its own session and is closed with this one. If you close it, the next call creates another.
   *
   * @example
   * const client = db.asyncClient();
   * const job = await client.blpop("jobs", 5);
   */
  asyncClient(): AsyncClient<B> {
    if (this.session < 0) throw new ClosedError("this client");
    if (!this.#asyncClient?.[SESSIONS]()) this.#asyncClient = new AsyncClient<B>(executors.get(this.instance)?.() ?? new LocalExecutor(this.instance), this.isBinary);
    return this.#asyncClient!;
  }

  /** Makes a function of a script in Lua. */
  script<const K extends number = 0>(source: string, options: ScriptOptions<K> = {}): Script<K> {
    const keys = keyCountOf(options);
    let sha: Reply = null;
    const run = (...args: Arg[]): Reply => {
      const send = () => this.call("EVALSHA", sha as Arg, keys, ...args);
      try {
        if (sha !== null) return send();
      } catch (error) {
        if (!isUnknown(error)) throw error;
      }
      sha = this.call("SCRIPT", "LOAD", source);
      return send();
    };
    return run as Script<K>;
  }

  /** Gathers commands, to be run one after the other by `exec`. */
  pipeline(...args: []): Pipeline<B> {
    refuseCommands(args);
    return chain<B, { atomic: false; promised: false }>(this.isBinary, (commands) => commands.map((wire) => this.#reply(wire)));
  }

  /** Gathers commands, to be run by `exec` as one transaction that depends on the keys watched before. */
  multi(...args: []): Multi<B> {
    refuseCommands(args);
    return chain<B, { atomic: true; promised: false }>(this.isBinary, (commands) => transact((wire) => this.#reply(wire, true), commands));
  }

  /** A reply with errors as values. */
  #reply(wire: readonly Arg[], isInTransaction = false): Reply {
    const reply = this.instance[isInTransaction ? "callInTransaction" : "call"](this.session, wire, this.isBinary);
    return reply === undefined ? this.#noReply(wire[0]!) : reply;
  }

  /** Listens to channels: iterate over what this returns, or give a listener. */
  subscribe(channels: Many, listener?: Listener<B>, options?: SubscribeOptions): Subscription<B> {
    return this.#listen("SUBSCRIBE", channels, listener, options);
  }

  /** Listens to the channels that fit patterns. */
  psubscribe(patterns: Many, listener?: Listener<B>, options?: SubscribeOptions): Subscription<B> {
    return this.#listen("PSUBSCRIBE", patterns, listener, options);
  }

  /** Listens to shard channels. */
  ssubscribe(channels: Many, listener?: Listener<B>, options?: SubscribeOptions): Subscription<B> {
    return this.#listen("SSUBSCRIBE", channels, listener, options);
  }

  #listen(command: string, channels: Many, listener?: Listener<B>, options?: SubscribeOptions): Subscription<B> {
    if (this.closed) throw new ClosedError("this client");
    return new Subscription(sessionsOf(this.instance), this.#subscriptions, command, channels, this.isBinary, listener, options);
  }

  /** Iterates over keys, with SCAN's guarantees: what is there throughout is met, perhaps more than once. */
  *scanIterator(options?: ScanOptions & { withtype?: false }): Generator<B, void, undefined> {
    yield* scan((cursor) => this.scan(cursor, options));
  }

  /** Iterates over the members of a set. */
  *sscanIterator(key: Arg, options?: SscanOptions): Generator<B, void, undefined> {
    yield* scan((cursor) => this.sscan(key, cursor, options));
  }

  /** Iterates over the fields of a hash with their values. */
  *hscanIterator(key: Arg, options?: HscanOptions & { novalues?: false }): Generator<[field: B, value: B], void, undefined> {
    yield* scanPairs((cursor) => this.hscan(key, cursor, options));
  }

  /** Iterates over the members of a sorted set with their scores. */
  *zscanIterator(key: Arg, options?: ZscanOptions & { noscores?: false }): Generator<[member: B, score: number], void, undefined> {
    for (const [member, score] of scanPairs((cursor) => this.zscan(key, cursor, options))) yield [member, scoreOf(score)];
  }

  /**
   * How old what a replica has may be, in milliseconds: since its master last said something, which it does every ten seconds at
   * least. Infinity before the first data came, 0 for a database that follows nobody.
   */
  lag(): number {
    return this.instance.door.rarely((engine) => engine.lag());
  }

  /** What was found in the storage when the database was opened; nothing where there is none. */
  get recovered(): Recovered | undefined {
    return this.instance.persistence?.recovered;
  }

  /**
   * Resolves when all that was done so far would survive the end of this program; rejects with a `StorageError` when the
   * store fails. A database without storage has nothing to wait for: a TypeError.
   */
  async durable(): Promise<void> {
    return this.#persistence().durable();
  }

  /**
   * Erases all keys and function libraries, from memory at once and from the store by the time it resolves. Then it calls
   * `onCleared`. The database stays open. Rejects with a `StorageError` if the store could not be erased, and with a
   * TypeError if there is none.
   */
  async wipe(): Promise<void> {
    return this.#persistence().wipe();
  }

  #persistence(): AttachedStore {
    const { persistence } = this.instance;
    if (!persistence) throw new TypeError("persistence is disabled. Open the database with the storage option");
    return persistence;
  }

  /** Makes durable what can be without waiting: for the last moment of a page or a program. */
  flush(): void {
    this.instance.persistence?.flush();
  }

  /**
   * Ends this client's session; the client that `open` returned ends the database with it and frees its memory. Where
   * there is storage, that happens when all is durable and the store is given back, as the promise tells; otherwise at
   * once.
   */
  close(): Promise<void> {
    return (this.#closing ??= (this.#other && this.#other.#closing) ?? this.#close());
  }

  #close(): Promise<void> {
    for (const subscription of this.#subscriptions) subscription.unsubscribe();
    void this.#asyncClient?.close();
    const other = this.#other;
    if (other) void other.#asyncClient?.close();
    const { instance } = this;
    const { persistence } = instance;
    // Also where its session is gone: nobody else closes the database.
    const isFirst = this.#isFirst || (other && other.#isFirst);
    if (!isFirst && this.session >= 0) instance.door.end(this.session);
    if (isFirst && !persistence) instance.close();
    this.#end();
    return isFirst && persistence ? persistence.close().finally(() => instance.close()) : Promise.resolve();
  }

  #end(): void {
    this.session = -1;
    this.copies.stop();
    if (this.#other) this.#other.session = -1;
  }

  [Symbol.dispose](): void {
    void this.close();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }
}

/**
 * Creates a command's method. Up to three short values, or two and a numeric option such as a TTL, go straight to the engine.
 * Other arguments are arranged by the command's layout first.
 */
function method(command: Command, place: number) {
  const name = command.words[0]!;
  const isWord = command.words.length === 1;
  const isDirect = isWord && command.isFlat;
  if (command.isBinary) {
    return function (this: Cachelet, ...args: unknown[]): Reply {
      return this.binary()["run"](command.encode(args));
    };
  }
  if (name === "GET") {
    return function (this: Cachelet, key?: unknown): Reply {
      if (arguments.length !== 1 || typeof key !== "string" || key.length > 4096) return this["run"](command.encode([...arguments]));
      if (this["isBinary"]) return this["send"](place, name, 1, key, 0, 0);
      const copies = this["copies"];
      const copy = copies.map.get(key);
      if (copy !== undefined && copy.stamp === this.live && Date.now === platformNow) {
        const { words } = copies;
        if (words[copy.version] === copy.at) {
          if ((++words[copies.counter]! & 31) === 0) copies.pass();
          return copy.value;
        }
      }
      return this["read"](place, key, copy);
    };
  }
  return function (this: Cachelet, a?: unknown, b?: unknown, c?: unknown): Reply {
    if (isDirect) {
      switch (arguments.length) {
        case 0:
          return this["send"](place, name, 0, 0, 0, 0);
        case 1:
          if (isShort(a)) return this["send"](place, name, 1, a, 0, 0);
          break;
        case 2:
          if (isShort(a) && isShort(b)) return this["send"](place, name, 2, a, b, 0);
          break;
        case 3:
          if (!isShort(a) || !isShort(b)) break;
          if (isShort(c)) return this["send"](place, name, 3, a, b, c);
          if (isPlain(c)) {
            let options = 0;
            let word: string | undefined;
            let value: unknown;
            // Unlike Object.keys(), this allocates nothing.
            for (const option in c) {
              if (options++ > 0 || !Object.prototype.hasOwnProperty.call(c, option)) break;
              word = command.optionAfterTwo(option);
              value = c[option];
            }
            if (options === 1 && word && typeof value === "number") return this["send"](place, name, 4, a, b, word, value);
          }
      }
    }
    const args = Array<unknown>(arguments.length);
    for (let i = 0; i < args.length; i++) args[i] = arguments[i];
    const wire = command.encode(args);
    return isWord ? this["sendAll"](place, wire) : this["run"](wire);
  };
}

install(Cachelet.prototype, commands, method);
