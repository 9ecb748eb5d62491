// The portable client: the same commands as promises, over whatever runs them, and those that wait.
import type { Arg, Many, WaitOptions } from "../engine/types.js";
import { checkArgs, Command, isPlain } from "./arguments.js";
import { asReplies, blocks, hasBlockingForm, outlastsClose, splitAtBlocking } from "./blocking.js";
import { rethrow, withCallerStack } from "./caller-stack.js";
import { blockingMethods, chain, commands, install, refuseCommands, type AsyncMulti, type AsyncPipeline, type Promised } from "./chain.js";
import { isRepeatable } from "./core/traits.js";
import { word } from "./names.js";
import { ClosedError, InterruptedError, ReplyError } from "../errors/index.js";
import { checkOptions } from "../errors/options.js";
import { type Commands, type HscanOptions, type ScanOptions, type SscanOptions, type Waiting, type ZscanOptions } from "../generated/commands.js";
import type { Connection, Instance } from "../database/instance.js";
import { encodeCommand, type Reply } from "../resp/codec.js";
import { promisedScan, promisedScanPairs, scoreOf } from "./scan.js";
import { isUnknown, keyCountOf, type PromisedScript, type ScriptOptions } from "./script.js";
import { CommandTracer } from "./command-tracer.js";
import { HOOK, type TraceHook } from "./trace.js";
import { SESSIONS } from "./tracking-access.js";
import { soon } from "../timing/timers.js";
import { type Backend, type ClientTraits, type CommandRunner, type ScanPage, TRAITS } from "./backend.js";
import { inbox, type Listener, type Sessions, type SubscribeOptions, Subscription } from "./subscription.js";

/** Runs an async client's commands, and opens further sessions for blocking commands and subscriptions. */
export interface Executor extends CommandRunner, Sessions {
  /** Resolves when what was sent so far on sessions of `connect` has arrived; where there is none, it has at once. */
  arrived?(): Promise<void>;
  /** @internal Whether MULTI has opened a transaction on the session. */
  readonly isQueueing?: boolean;
  /** Runs a command that waits, where that is not on a session of `connect`. */
  wait?(args: readonly Arg[], binary: boolean, signal?: AbortSignal): Promise<Reply>;
  /** Another one in the same place, with a session of its own. */
  client(): Executor;
  /** @internal See {@link Backend.borrow}. */
  borrow?(): Promise<Executor>;
}

/** What runs the commands of portable clients of a database, where that is not its engine alone. */
export const executors = new WeakMap<Instance, () => Executor>();

/** A wait that is aborted. Who did that knows of it: where nobody looks at the promise, or only later, that is no uncaught error. */
function aborted(waiting: Promise<Reply>): Promise<Reply> {
  waiting.catch(() => {});
  return waiting;
}

/** Sessions for waits that are kept for the next wait. */
const SPARE = 8;

/** A session on which one command waits at a time. */
class Lane {
  readonly connection: Connection;
  #database = 0;
  #skipped = 0;
  #settle: ((reply: Reply | undefined) => void) | undefined;
  isOpen = true;
  /** Called after the reply to a SELECT. */
  onSelected: (() => void) | undefined;

  constructor(sessions: Sessions, binary: boolean) {
    const take = (reply: Reply, isPush: boolean) => {
      if (isPush) return;
      if (this.#skipped === 0) return this.#end(reply);
      this.#skipped--;
      if (this.onSelected) soon(this.onSelected);
    };
    this.connection = sessions.connect(
      inbox(binary, take, () => {
        this.isOpen = false;
        this.#end(undefined);
      }),
    );
  }

  #end(reply: Reply | undefined): void {
    const settle = this.#settle;
    this.#settle = undefined;
    settle?.(reply);
  }

  /** Sends a command; `settle` gets its reply, undefined when the session ended instead. */
  send(args: readonly Arg[], database: number, settle: (reply: Reply | undefined) => void): void {
    this.#settle = settle;
    if (database !== this.#database) {
      this.#skipped++;
      this.#database = database;
      this.connection.receive(encodeCommand(["SELECT", database]));
    }
    this.connection.receive(encodeCommand(args));
  }

  close(): void {
    this.isOpen = false;
    this.#settle = undefined;
    this.connection.close();
  }
}

/** Every command is a method that promises its reply: see {@link Commands} and {@link Waiting}. */
export interface AsyncClient<B = string> extends Promised<Omit<Commands<B>, keyof Waiting>>, Promised<Waiting<B>> {}

// Unless this type has a name, TypeScript 7.1 infers `unknown` for `R`.
/** What the callback of `transaction()` returns: a transaction to run, or nothing. */
type Filled<R> = Promise<{ exec(): Promise<R> } | undefined | null | void>;

/**
 * A client that promises replies, over an engine in this program or elsewhere. A command is on its way, in order,
 * when its method returns. Commands that wait do so on sessions of their own, in the database selected when they
 * are called, so that others go on meanwhile.
 */
export class AsyncClient<B = string> {
  readonly #executor: Executor | Backend;
  readonly #isBinary: boolean;
  readonly #spare: Lane[] = [];
  readonly #busy = new Map<Lane, (error: unknown) => void>();
  readonly #subscriptions = new Set<{ unsubscribe(): void }>();
  #other: AsyncClient<unknown> | undefined;
  #isClosed = false;
  /** How many calls of `#runInParts` are in progress. */
  #pipelines = 0;
  #tracer: CommandTracer | undefined;

  constructor(executor: Executor | Backend, isBinary = false) {
    this.#executor = executor;
    this.#isBinary = isBinary;
  }

  /** Runs any command; rejects with a {@link ReplyError} where Redis answers an error. */
  call(...args: Arg[]): Promise<Reply> {
    return this.#run(undefined, args, hasBlockingForm(args[0]));
  }

  /**
   * Reports each later call to `hook`, without keys, arguments or values. This includes `binary()`, `wrap()` of caches
   * on this client, and the clients that `client()` and `transaction()` create from now on. It replaces the previous
   * hook, and `undefined` removes it.
   *
   * @example
   * client.trace(async ({ command }, run) => console.log(command, await run()));
   */
  trace(hook: TraceHook | undefined): this {
    if (hook !== undefined && typeof hook !== "function") throw new TypeError("trace() expects a function, or undefined to stop tracing");
    this.#tracer = hook && new CommandTracer(hook, this.#executor);
    if (this.#other) this.#other.#tracer = this.#tracer;
    return this;
  }

  /** @internal */
  [HOOK](): TraceHook | undefined {
    return this.#tracer?.hook;
  }

  /** @internal */
  [TRAITS](): ClientTraits | undefined {
    return this.#executor.traits;
  }

  /** @internal */
  [SESSIONS]() {
    return this.#isClosed ? undefined : { source: this.#executor, subscriptions: this.#subscriptions };
  }

  /** @internal */
  static send(client: AsyncClient<unknown>, command: Command, args: unknown[], mayWait: boolean): Promise<Reply> {
    let signal: AbortSignal | undefined;
    if (mayWait && isPlain(args.at(-1))) {
      const { signal: given, ...options } = args.pop() as WaitOptions;
      signal = given;
      if (Object.keys(options).length > 0) args.push(options);
    }
    return (command.isBinary ? client.binary() : client).#run(command, args, mayWait, signal);
  }

  #run(command: Command | undefined, args: unknown[], mayWait: boolean, signal?: AbortSignal): Promise<Reply> {
    return this.#tracer ? this.#runTraced(this.#tracer, command, args, mayWait, signal) : this.#execute(command, args, mayWait, signal);
  }

  // This is not part of #run, where its closures would allocate a context for untraced calls too.
  #runTraced(tracer: CommandTracer, command: Command | undefined, args: unknown[], mayWait: boolean, signal?: AbortSignal): Promise<Reply> {
    const reply: Promise<Reply> = tracer.command(command ? [...command.words, args[0]] : args, () => {
      const sent = this.#execute(command, args, mayWait, signal);
      // The rejections that #wait marks as handled must stay handled in the promise that the caller gets.
      if (mayWait) sent.catch(() => void ((signal?.aborted || this.#executor.wait) && aborted(reply)));
      return sent;
    });
    return reply;
  }

  #execute(command: Command | undefined, args: unknown[], mayWait: boolean, signal?: AbortSignal): Promise<Reply> {
    try {
      if (this.#isClosed) throw new ClosedError("this client");
      const wire = command ? command.encode(args) : checkArgs(args);
      return mayWait ? this.#wait(wire, signal) : this.#executor.run(wire, this.#isBinary);
    } catch (error) {
      return Promise.reject(error);
    }
  }

  #wait(wire: readonly Arg[], signal: AbortSignal | undefined): Promise<Reply> {
    if (signal?.aborted) return aborted(Promise.reject(signal.reason));
    // Inside MULTI, a blocking command is queued like any other. One that does not block keeps its place in the order.
    if ((this.#executor as Executor).isQueueing || !blocks(wire, this.#executor.traits?.isServer)) return this.#executor.run(wire, this.#isBinary);
    if (this.#executor.wait) {
      // It is marked as handled only now, because V8 finds the caller only through a promise with a single handler.
      const reply: Promise<Reply> = this.#executor.wait(wire, this.#isBinary, signal).catch((error: unknown) => {
        const thrown = withCallerStack(error);
        void aborted(reply);
        throw thrown;
      });
      return reply;
    }
    const sessions = this.#executor as Executor;
    const waiting: Promise<Reply> = new Promise<Reply>((resolve, reject) => {
      let spare = this.#spare.pop();
      while (spare && !spare.isOpen) spare = this.#spare.pop();
      const lane = spare ?? new Lane(sessions, this.#isBinary);
      let rest = () => {};
      let isFinished = false;
      const finish = () => {
        isFinished = true;
        rest();
        signal?.removeEventListener("abort", abort);
        this.#busy.delete(lane);
      };
      const fail = (error: unknown) => {
        finish();
        // Its session leaves every queue with it.
        lane.close();
        reject(error);
      };
      // A reply that waits for the store may hold a popped element, so the command is left to finish.
      const cancel = (error: unknown) => {
        if (isFinished) return;
        if (sessions.hasOutput?.(lane.connection)) lane.onSelected = () => cancel(error);
        else fail(error);
      };
      const abort = () => {
        void aborted(waiting);
        cancel(signal!.reason);
      };
      this.#busy.set(lane, cancel);
      lane.send(wire, this.#executor.database, (reply) => {
        finish();
        if (reply === undefined) {
          reject(sessions.whyEnded() ?? new ClosedError());
          return;
        }
        if (lane.isOpen && !this.#isClosed && this.#spare.length < SPARE) this.#spare.push(lane);
        else soon(() => lane.close());
        if (reply instanceof ReplyError) reject(reply);
        else resolve(reply);
      });
      if (!this.#busy.has(lane)) return;
      rest = sessions.attend({ connection: lane.connection, lost: () => fail(new ClosedError("the request that sent this blocking command")) });
      signal?.addEventListener("abort", abort);
    }).catch(rethrow);
    return waiting;
  }

  /** Resolves when all that was done so far would survive the end of the program that holds the database. */
  durable(): Promise<void> {
    return this.#tracer?.operation("durable", () => this.#executor.durable()) ?? this.#executor.durable();
  }

  /** The same client on the same session, whose bulk strings are `Uint8Array`s. Keys of maps and channels stay text. */
  binary(): AsyncClient<Uint8Array> {
    if (this.#isBinary) return this as AsyncClient<unknown> as AsyncClient<Uint8Array>;
    if (!this.#other) {
      this.#other = new AsyncClient<unknown>(this.#executor, true);
      this.#other.#isClosed = this.#isClosed;
      this.#other.#tracer = this.#tracer;
      this.#other.#other = this as AsyncClient<unknown>;
    }
    return this.#other as AsyncClient<Uint8Array>;
  }

  /** Another client of the same database, with a session of its own. */
  client(): AsyncClient<B> {
    return new AsyncClient<B>(this.#executor.client(), this.#isBinary).trace(this.#tracer?.hook);
  }

  /** Makes a function of a script in Lua. Its text is sent until its SHA-1 is known, and where the server has forgotten it. */
  script<const K extends number = 0>(source: string, options: ScriptOptions<K> = {}): PromisedScript<K> {
    const keys = keyCountOf(options);
    let sha: Reply | undefined = this.#executor.sendsSource ? null : undefined;
    const run = (...args: Arg[]): Promise<Reply> => {
      const send = () => this.call("EVAL", source, keys, ...args);
      if (sha) return this.call("EVALSHA", sha as Arg, keys, ...args).catch((error) => (isUnknown(error) ? send() : Promise.reject(error)));
      if (sha === undefined) {
        sha = null;
        // Where that fails the text says the same.
        this.call("SCRIPT", "LOAD", source).then((reply) => (sha = reply), () => {});
      }
      return send();
    };
    return run as PromisedScript<K>;
  }

  /** Gathers commands, to be sent together by `exec`. */
  pipeline(...args: []): AsyncPipeline<B> {
    refuseCommands(args);
    return chain<B, { atomic: false; promised: true }>(this.#isBinary, (commands, mayBlock) => this.#batch(commands, false, mayBlock), true);
  }

  #batch(commands: readonly (readonly Arg[])[], atomic: boolean, mayBlock: boolean): Promise<Reply[] | null> {
    const start = () => (mayBlock && !this.#executor.wait ? this.#runInParts(commands) : this.#executor.batch(commands, atomic, this.#isBinary));
    return this.#tracer ? this.#tracer.batch(commands, atomic, start) : start();
  }

  /** Runs a pipeline on an engine in this thread. Its blocking commands run like single ones, and the rest follows each reply. */
  async #runInParts(commands: readonly (readonly Arg[])[]): Promise<Reply[]> {
    if (this.#isClosed) throw new ClosedError("this client");
    const results: Promise<Reply[] | null>[] = [];
    let ran = 0;
    const failed = (error: unknown) => (this.#isClosed && outlastsClose(error, commands.slice(0, ran)) ? [null] : asReplies(error));
    this.#pipelines++;
    try {
      for (const part of splitAtBlocking(commands)) {
        const blocked = this.#busy.size;
        if (this.#isClosed && part.isBlocking) results.push(Promise.resolve(failed(new ClosedError("this client"))));
        else results.push(part.isBlocking ? this.#wait(part.commands[0]!, undefined).then((reply) => [reply], failed) : this.#executor.batch(part.commands, false, this.#isBinary));
        // The engine has already run the part, unless it blocks.
        if (this.#busy.size > blocked || this.#isClosed) await Promise.all(results);
        ran += part.commands.length;
      }
      return (await Promise.all(results)).flat();
    } catch (error) {
      // A ClosedError would say that nothing has run.
      const isPartial = error instanceof ClosedError && ran < commands.length && !commands.slice(0, ran).every(isRepeatable);
      throw isPartial ? new InterruptedError(word(commands[0]![0]).toUpperCase(), error) : error;
    } finally {
      this.#pipelines--;
      if (this.#isClosed) await this.#closeExecutor();
    }
  }

  /** A pipeline that has written needs the session for its remaining commands, and closes it afterwards. */
  #closeExecutor(): Promise<void> | undefined {
    return this.#pipelines > 0 || (this.#other && this.#other.#pipelines > 0) ? undefined : this.#executor.close();
  }

  /** Gathers commands, to be run by `exec` as one transaction that depends on the keys watched before. */
  multi(...args: []): AsyncMulti<B> {
    refuseCommands(args);
    return chain<B, { atomic: true; promised: true }>(this.#isBinary, (commands) => this.#batch(commands, true, false), true);
  }

  /**
   * Reads and writes as one: watches keys, calls `work` with a client of its own for reading and a transaction to fill
   * and return, and runs that; from the start again when one of the keys was changed meanwhile, at most `tries`
   * times. Answers the transaction's replies, null when `work` returned none.
   */
  async transaction<R>(
    keys: Many,
    work: (client: AsyncClient<B>, multi: AsyncMulti<B>) => Filled<R>,
    options: { tries?: number } = {},
  ): Promise<R | null> {
    checkOptions("transaction", options, { tries: 1 });
    const { tries = 32 } = options;
    const client = new AsyncClient<B>(this.#executor.borrow ? await this.#executor.borrow() : this.#executor.client(), this.#isBinary).trace(this.#tracer?.hook);
    try {
      if (client.#executor.database !== this.#executor.database) await client.select(this.#executor.database);
      for (let i = 0; i < tries; i++) {
        await client.watch(keys);
        const multi = client.multi();
        const filled = await work(client, multi);
        const isMistake = filled ? !("exec" in Object(filled)) : filled === undefined && multi.length > 0;
        if (isMistake) throw new TypeError("Return multi or null from the callback of transaction(), and do not call exec()");
        if (!filled) return null;
        const replies = await filled.exec();
        if (replies !== null) return replies;
      }
      throw new Error(`transaction aborted after ${tries} attempts: other clients modified the watched keys`);
    } finally {
      await client.close();
    }
  }

  /** Listens to channels: iterate over what this promises, or give a listener. */
  subscribe(channels: Many, listener?: Listener<B>, options?: SubscribeOptions): Promise<Subscription<B>> {
    return this.#listen("SUBSCRIBE", channels, listener, options);
  }

  /** Listens to the channels that fit patterns. */
  psubscribe(patterns: Many, listener?: Listener<B>, options?: SubscribeOptions): Promise<Subscription<B>> {
    return this.#listen("PSUBSCRIBE", patterns, listener, options);
  }

  /** Listens to shard channels. */
  ssubscribe(channels: Many, listener?: Listener<B>, options?: SubscribeOptions): Promise<Subscription<B>> {
    return this.#listen("SSUBSCRIBE", channels, listener, options);
  }

  #listen(command: string, channels: Many, listener?: Listener<B>, options?: SubscribeOptions): Promise<Subscription<B>> {
    const subscribe = () => this.#subscribe(command, channels, listener, options);
    return this.#tracer?.operation(command, subscribe) ?? subscribe();
  }

  async #subscribe(command: string, channels: Many, listener?: Listener<B>, options?: SubscribeOptions): Promise<Subscription<B>> {
    if (this.#isClosed) throw new ClosedError("this client");
    const subscription = new Subscription(this.#executor, this.#subscriptions, command, channels, this.#isBinary, listener, options);
    try {
      await (subscription.confirmed ?? (this.#executor as Executor).arrived?.());
    } catch (error) {
      subscription.unsubscribe();
      throw error;
    }
    return subscription;
  }

  #resumable<T>(page: ScanPage<T>): ScanPage<T> {
    return (this.#executor as Backend).resumable?.(page) ?? page;
  }

  /** Iterates over keys, with SCAN's guarantees: what is there throughout is met, perhaps more than once. */
  scanIterator(options?: ScanOptions & { withtype?: false }): AsyncGenerator<B, void, undefined> {
    return promisedScan(this.#resumable((cursor) => this.scan(cursor, options)));
  }

  /** Iterates over the members of a set. */
  sscanIterator(key: Arg, options?: SscanOptions): AsyncGenerator<B, void, undefined> {
    return promisedScan(this.#resumable((cursor) => this.sscan(key, cursor, options)));
  }

  /** Iterates over the fields of a hash with their values. */
  hscanIterator(key: Arg, options?: HscanOptions & { novalues?: false }): AsyncGenerator<[field: B, value: B], void, undefined> {
    return promisedScanPairs(this.#resumable((cursor) => this.hscan(key, cursor, options)));
  }

  /** Iterates over the members of a sorted set with their scores. */
  async *zscanIterator(key: Arg, options?: ZscanOptions & { noscores?: false }): AsyncGenerator<[member: B, score: number], void, undefined> {
    for await (const [member, score] of promisedScanPairs(this.#resumable((cursor) => this.zscan(key, cursor, options)))) yield [member, scoreOf(score)];
  }

  /** Closes this client's sessions and cancels its blocking commands. One that has already popped an element resolves with it. The database stays open. */
  async close(): Promise<void> {
    if (this.#isClosed) return;
    this.#isClosed = true;
    for (const subscription of this.#subscriptions) subscription.unsubscribe();
    for (const lane of this.#spare.splice(0)) lane.close();
    for (const cancel of [...this.#busy.values()]) cancel(new ClosedError("this client"));
    await this.#other?.close();
    await this.#closeExecutor();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }
}

for (const [list, mayWait] of [[commands, false], [blockingMethods, true]] as const) {
  install(AsyncClient.prototype, list, (command) => function (this: AsyncClient<unknown>, ...args: unknown[]) {
    return AsyncClient.send(this, command, args, mayWait);
  });
}
