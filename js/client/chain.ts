// Several commands as one: a pipeline, or a transaction. A chain only gathers; `exec` sends.
import { checkArgs, Command, commandsOf, isPlain } from "./arguments.js";
import { blockingCommands, hasBlockingForm, isTransfer } from "./blocking.js";
import { rethrow, withCallerStack } from "./caller-stack.js";
import { ReplyError } from "../errors/index.js";
import { isOversized, thrownFor } from "../errors/oversized.js";
import { COMMANDS, type Commands, type Waiting } from "../generated/commands.js";
import type { Arg, Reply } from "../resp/codec.js";
import { keyCountOf, type ScriptArgs, type ScriptOptions } from "./script.js";

/** The commands as methods that return their reply. */
export type Sync<C> = { [K in keyof C]: Direct<C[K]> };
type Direct<F> = F extends readonly [infer First, ...infer Rest] ? Direct<First> & Direct<Rest> : F extends (...args: infer A) => infer R ? WithFields<A, R> & F : unknown;

/** The commands as methods that promise their reply. */
export type Promised<C> = { [K in keyof C]: Promising<C[K]> };
type Promising<F> = F extends readonly [infer First, ...infer Rest]
  ? Promising<First> & Promising<Rest>
  : F extends (...args: infer A) => infer R
    ? WithFields<A, Promise<R>> & ((...args: A) => Promise<R>)
    : unknown;

/**
 * An extra overload for a signature that takes a record, such as `hset`. An interface has no index signature, so it is not assignable to
 * `Record<string, Arg>`, and only a generic signature can check its properties. It is added here because `infer` would erase a type
 * parameter declared in `Commands`.
 */
type WithFields<A extends unknown[], R> = true extends IsRecord<A[number]>
  ? <T extends object>(...args: { [I in keyof A]: true extends IsRecord<A[I]> ? T & Fields<T> : A[I] }) => R
  : unknown;

type IsRecord<P> = P extends unknown ? (string extends keyof P ? true : false) : never;

/** The type that `T` must have to be sent as names and values. */
type Fields<T> = T extends readonly unknown[] | ((...args: never[]) => unknown) ? never : { [Name in keyof T]: Arg };

/** What distinguishes chains: whether they are transactions, whether they promise. */
export interface ChainKind {
  atomic: boolean;
  promised: boolean;
}

/** Replies in the order of the commands. A chain that was built in a loop does not know their types. */
export type Replies<T extends unknown[]> = T extends [] ? Reply[] : T;

/** The same, with errors in their places. */
export type RepliesOrErrors<T extends unknown[]> = T extends [] ? Reply[] : { [I in keyof T]: T[I] | ReplyError };

type Outcome<R, K extends ChainKind> = K["promised"] extends true ? Promise<K["atomic"] extends true ? R | null : R> : K["atomic"] extends true ? R | null : R;

type Step<F, B, K extends ChainKind, T extends unknown[]> = F extends readonly [infer First, ...infer Rest]
  ? Step<First, B, K, T> & Step<Rest, B, K, T>
  : F extends (...args: infer A) => infer R
    ? WithFields<A, Chain<B, K, [...T, R]>> & ((...args: A) => Chain<B, K, [...T, R]>)
    : unknown;

/** Commands gathered to be run together: every command method of the client, and `exec`. */
export interface Chain<in out B, in out K extends ChainKind, in out T extends unknown[] = []> extends Steps<B, K, T> {
  /** Number of commands gathered. */
  readonly length: number;
  /** Adds any command. */
  call(...args: Arg[]): Chain<B, K, [...T, Reply]>;
  /** Makes a function of a script in Lua, which adds a call of it. Its text is sent each time: what follows must not wait for it. */
  script<const N extends number = 0>(source: string, options?: ScriptOptions<N>): <R = Reply>(...args: ScriptArgs<N>) => Chain<B, K, [...T, R]>;
  /** Forgets what was gathered. */
  clear(): Chain<B, K>;
  /**
   * Runs the commands and answers their replies in order. All of them run; then the first error among the replies is
   * thrown, unless `keepErrors` leaves errors in their places. A transaction answers null, and nothing ran, when a
   * watched key has changed; when one of its commands could not be queued it throws EXECABORT, and nothing ran
   * (`cause` has that command's error). Afterwards the chain is empty.
   */
  exec(options: { keepErrors: boolean }): Outcome<RepliesOrErrors<T>, K>;
  exec(): Outcome<Replies<T>, K>;
}

// The variances above are given because finding them out costs compilers seconds.
type Steps<B, K extends ChainKind, T extends unknown[]> = { [Name in keyof Commands<B> as Exclude<Name, keyof Waiting>]: Step<Commands<B>[Name], B, K, T> } & {
  [Name in keyof Waiting<B>]: K["promised"] extends true ? Step<Waiting<B>[Name], B, K, T> : Name extends keyof Commands<B> ? Step<Commands<B>[Name], B, K, T> : never;
};

/** Commands sent together. */
export type Pipeline<B = string, T extends unknown[] = []> = Chain<B, { atomic: false; promised: false }, T>;
/** Commands that run as one, or not at all. */
export type Multi<B = string, T extends unknown[] = []> = Chain<B, { atomic: true; promised: false }, T>;
/** Commands sent together, through the async client. */
export type AsyncPipeline<B = string, T extends unknown[] = []> = Chain<B, { atomic: false; promised: true }, T>;
/** Commands that run as one, or not at all, through the async client. */
export type AsyncMulti<B = string, T extends unknown[] = []> = Chain<B, { atomic: true; promised: true }, T>;

/** Runs commands; errors are among the replies, null says that a watched key changed. `mayBlock` is false if none of them blocks. */
export type Runner = (commands: readonly (readonly Arg[])[], mayBlock: boolean) => (Reply[] | null) | Promise<Reply[] | null>;

class Gathered {
  #commands: Arg[][] = [];
  readonly #run: Runner;
  readonly #isBinary: boolean;
  protected mayBlock = false;

  constructor(run: Runner, isBinary: boolean) {
    this.#run = run;
    this.#isBinary = isBinary;
  }

  get length(): number {
    return this.#commands.length;
  }

  call(...args: unknown[]): this {
    this.#commands.push(checkArgs(args).slice());
    return this;
  }

  script(source: string, options: ScriptOptions = {}): (...args: Arg[]) => this {
    const keys = keyCountOf(options);
    return (...args) => this.call("EVAL", source, keys, ...args);
  }

  /** Adds a command with its arguments. */
  add(command: Command, args: readonly unknown[]): this {
    // The replies of a chain are decoded alike.
    if (command.isBinary && !this.#isBinary) throw new TypeError(`${command.method} returns bytes. Use binary().pipeline() or binary().multi()`);
    this.#commands.push(command.encode(args));
    return this;
  }

  clear(): this {
    this.#commands = [];
    return this;
  }

  exec({ keepErrors = false } = {}): unknown {
    const commands = this.#commands;
    this.#commands = [];
    const finish = (replies: Reply[] | null) => {
      const error = keepErrors ? undefined : replies?.find((reply) => reply instanceof ReplyError);
      if (error) throw withCallerStack(thrownFor(error as ReplyError));
      return replies;
    };
    const replies = this.#run(commands, this.mayBlock);
    this.mayBlock = false;
    return replies instanceof Promise ? replies.then(finish, rethrow) : finish(replies);
  }
}

/** The chain of an async client, which also has the blocking commands. */
class AsyncGathered extends Gathered {
  override call(...args: unknown[]): this {
    this.mayBlock ||= hasBlockingForm(args[0]);
    return super.call(...args);
  }

  addBlocking(command: Command, args: readonly unknown[]): this {
    if (isPlain(args.at(-1)) && "signal" in (args.at(-1) as object)) throw new TypeError(`${command.method} takes no signal in a pipeline or transaction`);
    this.mayBlock = true;
    return this.add(command, args);
  }
}

/** ioredis takes the commands as an argument. Ignoring it would lose them. */
export function refuseCommands(args: readonly unknown[]): void {
  if (args.length > 0) throw new TypeError("multi() and pipeline() take no arguments. Chain the commands");
}

/** A chain whose commands `run` runs. */
export function chain<B, K extends ChainKind>(isBinary: boolean, run: Runner, isAsync = false): Chain<B, K> {
  return new (isAsync ? AsyncGathered : Gathered)(run, isBinary) as unknown as Chain<B, K>;
}

/** Gives `prototype` a method for each command, which does with it what `make` says. */
export function install(prototype: object, commands: readonly Command[], make: (command: Command, place: number) => (...args: never[]) => unknown): void {
  commands.forEach((command, place) => {
    Object.defineProperty(prototype, command.method, { value: make(command, place), writable: true, configurable: true });
  });
}

/** The commands that do not wait. */
export const commands: readonly Command[] = commandsOf(COMMANDS);

/** The commands that may block, each with all of its options. */
export const blockingMethods: readonly Command[] = [...commands.filter(({ words }) => isTransfer(words[0]!)), ...blockingCommands];

install(Gathered.prototype, commands, (command) => function (this: Gathered, ...args: unknown[]) {
  return this.add(command, args);
});

install(AsyncGathered.prototype, blockingMethods, (command) => function (this: AsyncGathered, ...args: unknown[]) {
  return this.addBlocking(command, args);
});

/** If MULTI is refused, the rest of its transaction must not run. This adds MULTI's error to `replies` for each such command. */
export function skipTransaction<R>(replies: R[], count: number): R[] {
  while (replies.length < count) replies.push(replies.at(-1)!);
  return replies;
}

/** Runs commands as a transaction on a session that `call` stands for. */
export function transact(call: (args: readonly Arg[]) => Reply, commands: readonly (readonly Arg[])[]): Reply[] | null {
  const opened = call(["MULTI"]);
  if (opened instanceof ReplyError) throw opened;
  let refused: ReplyError | undefined;
  for (const args of commands) {
    const queued = call(args);
    if (queued instanceof ReplyError) refused ??= queued;
  }
  const replies = call(["EXEC"]);
  if (replies instanceof ReplyError) {
    if (isOversized(refused)) throw thrownFor(refused!);
    if (refused) replies.cause = refused;
    throw replies;
  }
  return replies as Reply[] | null;
}
