// The transport to a CacheletObject: Workers RPC.
import type { Args, Connection, ConnectionEvents, Endpoint, Exchange, Loss, Role } from "../client/core/endpoint.js";
import { timeoutOption } from "../client/core/endpoint.js";
import { commandsIn } from "../client/core/pipelining.js";
import { RespConnection } from "../client/core/resp-connection.js";
import { isRepeatable, isWrite } from "../client/core/traits.js";
import { isMarked, word } from "../client/marks.js";
import { ClosedError, ReplyError } from "../errors/index.js";
import type { Arg, Decoder, Reply } from "../resp/codec.js";
import { explainStartFailure, isStartFailure, requireRpc, RPC_VERSION, type RpcReplies } from "./rpc.js";
import { readReplies } from "./read-replies.js";
import type { Duration } from "../errors/duration.js";

/** The methods of a CacheletObject's stub, `env.CACHE.getByName("x")`, that a client uses. */
export interface CacheletStub {
  execute(commands: readonly (readonly Arg[])[], database: number, streams: true, version: number): Promise<RpcReplies>;
  attach(write: (bytes: Uint8Array) => void, ended: () => void, version: number): unknown;
  durable(): Promise<void>;
}

/** The stub of a session in the object. It can be called before the session exists. */
export interface SessionStub extends Partial<Disposable> {
  receive(bytes: Uint8Array): Promise<void>;
  close(): Promise<void>;
}

/** How to reach one object. */
export interface ObjectAccess<S extends CacheletStub = CacheletStub> {
  /** With `isRetry`, the runtime does not retry the calls of a new stub. */
  stub(isRetry?: boolean): S;
  /** Whether {@link stub} returns a new stub each time. A stub is unusable once its object has restarted. */
  readonly renews: boolean;
  /** Maintained by the connections: set once a stub that cannot be renewed has broken. */
  closedError?: ClosedError;
  readonly commandTimeout?: Duration | undefined;
  readonly resp2?: boolean;
  readonly newDecoder?: (() => Decoder) | undefined;
  /** Called as replies arrive. If it throws a ReplyError, the rest is not read, and the connection fails for good. */
  readonly onReplyBytes?: ((bytes: number) => void) | undefined;
  /** Called for each error reply. `commands` is the array that was passed to `execute`, if it was used. */
  onError?(error: ReplyError, stub: S, commands?: readonly Args[]): void;
}

/** Cloudflare itself resets an object that blocks for 30 seconds. */
const COMMAND_TIMEOUT_MS = 30_000;

export const commandTimeoutOf = (given: Duration = COMMAND_TIMEOUT_MS): number =>
  timeoutOption("commandTimeout", given);

/** With `sendsHello`, each call begins with HELLO 2. */
export function objectEndpoint<S extends CacheletStub>(access: ObjectAccess<S>, sendsHello = false): Endpoint {
  const commandTimeout = commandTimeoutOf(access.commandTimeout);
  return {
    name: "the Durable Object",
    commandTimeout,
    connectTimeout: commandTimeout,
    // An idle session would keep the object awake, and its request may end before a timer could dispose of its stub.
    closesIdle: true,
    refusesBlocking: true,
    open: (events, role) => new ObjectConnection(access, events, role, sendsHello),
    durable: async () => requireRpc<CacheletStub>(access.stub(), "durable").durable(),
  };
}

/** The properties that Cloudflare sets on the errors of a stub. */
interface StubError extends Error {
  retryable?: boolean;
  overloaded?: boolean;
  remote?: boolean;
  durableObjectReset?: boolean;
}

export const isTransient = (error: StubError): boolean | undefined =>
  !error.overloaded && !isStartFailure(error) && (error.retryable || error.durableObjectReset);

/** Whether a call is known to have failed by itself: it was refused, could not be serialized, or threw in the object. */
const isRefusal = (error: StubError) =>
  !isTransient(error) &&
  (error.overloaded ||
    error.remote ||
    isStartFailure(error) ||
    error.name === "DataCloneError" ||
    /^(?:Serialized RPC|Too many subrequests|Too many API requests|Disallowed operation)/.test(String(error.message)));

/**
 * Whether the object skipped an exchange because an earlier command had to wait, although it is not a blocking one.
 * A script can return the same error after it has written, so its reply proves nothing.
 */
const wasSkipped = ({ commands }: Exchange, [reply]: readonly Reply[]) =>
  reply instanceof ReplyError &&
  reply.message.startsWith("ERR not run:") &&
  (isWrite(commands[0]!) || commands.every(isRepeatable));

const HELLO_2: Exchange = { commands: [["HELLO", 2]], atomic: false, binary: false, resolve() {}, reject() {} };

const needsSession = (args: Args) => isMarked(args, "state");
const isSelect = (args: Args) => args.length === 2 && word(args[0]) === "select";

/**
 * Runs each batch as one `execute` call, which leaves nothing behind in the object. From the first command that needs
 * connection state, it uses a session instead.
 */
class ObjectConnection<S extends CacheletStub> implements Connection {
  readonly #access: ObjectAccess<S>;
  readonly #events: ConnectionEvents;
  readonly #role: Role;
  /** The exchanges that precede those of each call. */
  readonly #preamble: readonly Exchange[];
  /** Calls on one stub arrive in order, so it is kept while calls are outstanding. An idle one may be broken. */
  #stub: S | undefined;
  /** Whether that stub was created for a retry. */
  #isRetry = false;
  #calls = 0;
  #session: { connection: RespConnection; stub: S } | undefined;
  /** The database for `execute`, including the effect of a SELECT that has not been answered. */
  #database = 0;
  #isClosed = false;

  constructor(access: ObjectAccess<S>, events: ConnectionEvents, role: Role, sendsHello: boolean) {
    this.#access = access;
    this.#events = events;
    this.#role = role;
    this.#preamble = sendsHello ? [HELLO_2] : [];
  }

  get canDrain(): boolean {
    return this.#session === undefined;
  }

  /** A new command needs a stub with the runtime's retries, on which it could overtake the outstanding call. */
  get isPaused(): boolean {
    return this.#isRetry && this.#calls > 0;
  }

  send(batch: readonly Exchange[]): void {
    const { closedError } = this.#access;
    // A write that is not sent has certainly not run. A subscription ends only when it loses its connection.
    if (closedError && this.#role !== "subscription") return batch.forEach((exchange) => exchange.reject(closedError));
    const { atomic, isStateful, commands } = batch[0]!;
    const isStateless = atomic || isStateful === false || !commands.some(needsSession);
    if (isStateless && !this.#session && this.#role === "shared") return void this.#execute(batch);
    try {
      this.#session ??= this.#attach();
    } catch (error) {
      // The caller is still sending, so the loss is reported afterwards, like that of a call.
      return queueMicrotask(() => this.#events.lost(this.#lossOf(error as StubError)));
    }
    const { connection, stub } = this.#session;
    connection.send(
      batch.map((exchange) => ({ ...exchange, resolve: (replies) => exchange.resolve(this.#observed(replies, stub)) })),
    );
  }

  close(abort: boolean): void {
    this.#isClosed = true;
    this.#session?.connection.close(abort);
  }

  readonly #onChunk = (bytes: number): void => {
    this.#events.active();
    this.#access.onReplyBytes?.(bytes);
  };

  async #execute(batch: readonly Exchange[], database = this.#database): Promise<void> {
    const { atomic, isStateful } = batch[0]!;
    const preamble = this.#preamble;
    const sent = preamble.length === 0 ? batch : [...preamble, ...batch];
    const commands = commandsIn(sent);
    // A stateful exchange is alone in its batch.
    const own = batch[0]!.commands;
    const selectAt = isStateful === false ? -1 : own.map(isSelect).lastIndexOf(true);
    if (selectAt >= 0) this.#database = Number(word(own[selectAt]![1]));
    this.#calls++;
    try {
      if (!this.#stub || this.#isRetry) {
        this.#isRetry = batch.every(({ isRetry }) => isRetry);
        if (!this.#isRetry) this.#stub = undefined;
      }
      const stub = (this.#stub ??= this.#access.stub(this.#isRetry));
      const body = await requireRpc<S>(stub, "execute").execute(commands, database, true, RPC_VERSION);
      await readReplies(
        body,
        sent,
        this.#onChunk,
        (replies, position) => {
          const at = position - preamble.length;
          if (at < 0) return;
          const exchange = batch[at]!;
          this.#observed(replies, stub, commands);
          if (selectAt >= 0) {
            const outcome = atomic ? (replies.at(-1) as Reply[] | null)?.[selectAt - 1] : replies[selectAt];
            if (outcome !== "OK") this.#database = database;
          }
          if (at > 0 && wasSkipped(exchange, replies) && !this.#isClosed) void this.#execute([exchange], database);
          else exchange.resolve(replies);
        },
        this.#access.newDecoder?.(),
      );
    } catch (error) {
      if (!(error as StubError).remote || isStartFailure(error as StubError)) this.#stub = undefined;
      if (isRefusal(error as StubError)) this.#refused(batch, database, error as StubError);
      else this.#events.lost(this.#lossOf(error as StubError));
      if (selectAt >= 0) this.#database = database;
    }
    if (--this.#calls === 0) this.#stub = undefined;
  }

  /** One exchange may have caused the failure of the whole call, so each that can safely be repeated is tried alone. */
  #refused(batch: readonly Exchange[], database: number, error: StubError): void {
    const mayRepeat = batch.length > 1 && !error.overloaded && !isStartFailure(error) && !this.#isClosed;
    for (const exchange of batch) {
      const isSafe = error.remote ? exchange.commands.every(isRepeatable) : error.name === "DataCloneError";
      if (mayRepeat && isSafe) void this.#execute([exchange], database);
      else exchange.reject(explainStartFailure(error));
    }
  }

  #observed(replies: Reply[], stub: S, commands?: readonly Args[]): Reply[] {
    for (const reply of replies) if (reply instanceof ReplyError) this.#access.onError?.(reply, stub, commands);
    return replies;
  }

  /** Follows Cloudflare's rules: retry only what it calls retryable, never when overloaded, and always on a new stub. */
  #lossOf(cause: StubError): Loss {
    // The next deploy may repair the object, so established subscriptions keep trying.
    if (isStartFailure(cause))
      return { cause, error: explainStartFailure(cause), changedNothing: true, isPermanent: !this.#access.renews };
    // An object that was reset for exceeding a limit counts as overloaded, but its successor can serve those subscriptions.
    const isRenewable = cause.durableObjectReset === true && this.#access.renews;
    if (!isTransient(cause)) return { cause, error: cause, isPermanent: !isRenewable };
    return this.#brokenStub(cause);
  }

  /** A stub stays broken, so only a client that can create another one reconnects. */
  #brokenStub(cause: StubError): Loss {
    if (this.#access.renews) return { cause };
    const what = "the stub (use cacheletClient(namespace, name) to reconnect automatically)";
    const error = Object.assign(new ClosedError(what, cause), { retryable: true });
    // Calls on a session that was closed can fail while the stub still works.
    if (!this.#isClosed) this.#access.closedError = error;
    return { cause, error, isPermanent: true };
  }

  #attach(): { connection: RespConnection; stub: S } {
    const stub = requireRpc<S>(this.#stub ?? this.#access.stub(), "attach");
    const events = this.#events;
    const connection = new RespConnection(
      events,
      (onData) => {
        let received = Promise.resolve();
        // A call that failed explains the end better, so it goes first.
        const ended = () => void received.then(() => events.lost({ cause: new Error("the object ended the session") }));
        // The runtime disposes of the callback if the object restarts, which is the only sign of that.
        const onEnd = Object.assign(ended, { [Symbol.dispose]: ended });
        const write = (bytes: Uint8Array) => {
          this.#access.onReplyBytes?.(bytes.length);
          onData(bytes);
        };
        const session = stub.attach(write, onEnd, RPC_VERSION) as SessionStub;
        return {
          send: (bytes) => {
            received = session.receive(bytes).catch((error: StubError) => {
              // Once a session's object is gone, its calls fail without any of Cloudflare's properties.
              const isGone = !isTransient(error) && !isRefusal(error);
              events.lost(isGone ? this.#brokenStub(error) : this.#lossOf(error));
            });
          },
          close() {
            session.close().catch(() => {});
            // The request may end before the reply arrives. Calls that were already made are still delivered.
            session[Symbol.dispose]?.();
          },
        };
      },
      this.#access.newDecoder?.(),
    );
    const commands: Args[] = this.#access.resp2 || this.#preamble.length > 0 ? [...HELLO_2.commands] : [];
    if (this.#database !== 0) commands.push(["SELECT", this.#database]);
    if (commands.length > 0) connection.send([{ commands, atomic: false, binary: false, resolve() {}, reject() {} }]);
    return { connection, stub };
  }
}
