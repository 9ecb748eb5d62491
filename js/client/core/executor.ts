// The backend of an async client for one endpoint: a main session, plus pooled ones for commands that would hold it up.
import { ClosedError, InterruptedError, ReplyError } from "../../errors/index.js";
import { thrownFor } from "../../errors/oversized.js";
import type { Reply } from "../../resp/codec.js";
import { atMost } from "../../timing/timeouts.js";
import type { ClientTraits, SessionBackend, Subscriber, SubscriptionHandle } from "../backend.js";
import { asReplies, blocks, hasBlockingForm, NEEDS_SESSION, outlastsClose, splitAtBlocking } from "../blocking.js";
import { rethrow, withCallerStack } from "../caller-stack.js";
import { transact } from "../chain.js";
import { isMarked, word } from "../marks.js";
import { type Args, clearedCause } from "./endpoint.js";
import { listen } from "./listen.js";
import { CONFIRM_TIMEOUT_MS, type Pool } from "./pool.js";
import { Session } from "./session.js";
import { SessionState } from "./state.js";
import { mayWrite } from "./traits.js";
import { blockUntilAborted } from "./unblock.js";

/** Returns a request's only reply, or throws it if it is an error. */
export function onlyReply(replies: readonly Reply[] | null): Reply {
  const reply = replies![0]!;
  if (reply instanceof ReplyError) throw withCallerStack(thrownFor(reply));
  return reply;
}

/** Turns the replies to MULTI, `commands` and EXEC into the result of the transaction. */
export function transactionReplies(replies: readonly Reply[], commands: readonly Args[]): Reply[] | null {
  let at = 0;
  return transact(() => replies[at++]!, commands);
}

/** Runs `work`, and calls `abort` if the signal fires before it has settled. */
export async function abortable<T>(
  signal: AbortSignal | undefined,
  work: Promise<T>,
  abort: (reason: unknown) => void,
): Promise<T> {
  if (!signal) return work;
  const { promise: aborted, reject } = Promise.withResolvers<never>();
  const onAbort = () => {
    reject(signal.reason);
    abort(signal.reason);
  };
  if (signal.aborted) onAbort();
  signal.addEventListener("abort", onAbort);
  try {
    return await Promise.race([work, aborted]);
  } finally {
    signal.removeEventListener("abort", onAbort);
  }
}

/** A session that is not part of the pool. */
export const newSession = (pool: Pool, role: "shared" | "exclusive", database = 0, auth?: Args): Session =>
  new Session(pool.endpoint, role, new SessionState(database, auth), { probe: pool.probe });

/** Like {@link newSession}, but each of its connections switches to RESP2. */
export const newResp2Session = (pool: Pool, database: number, auth: Args | undefined): Session =>
  new Session(pool.endpoint, "exclusive", new SessionState(database, auth), {
    setup: ["HELLO", 2],
    acceptSetup: (reply) => !(reply instanceof ReplyError),
  });

export class SessionExecutor implements SessionBackend {
  readonly pool: Pool;
  readonly session: Session;
  /** Whether closing this client also disconnects the other clients of its pool. */
  protected readonly closesEndpoint: boolean = false;
  readonly #onClose: () => unknown;
  readonly #unregister: () => void;
  readonly #blocked = new Set<Session>();
  /** From the start of close(). Until `#isClosed`, pipelines that have begun may still send commands. */
  #isClosing = false;
  #isClosed = false;

  /** `onClose` disposes of the session. */
  constructor(pool: Pool, session = newSession(pool, "shared"), onClose: () => unknown = () => session.close()) {
    this.pool = pool;
    this.session = session;
    this.#onClose = onClose;
    this.#unregister = pool.retain();
  }

  get database(): number {
    return this.session.state.database;
  }

  get auth(): Args | undefined {
    return this.session.state.auth;
  }

  get isIdle(): boolean {
    return this.session.isIdle && this.#blocked.size === 0;
  }

  get isSettled(): boolean {
    return this.session.isSettled;
  }

  get traits(): ClientTraits | undefined {
    return this.pool.endpoint.traits;
  }

  run(args: Args, binary: boolean): Promise<Reply> {
    return this.request([args], false, binary).then(onlyReply, rethrow);
  }

  batch(commands: readonly Args[], atomic: boolean, binary: boolean): Promise<Reply[] | null> {
    if (this.#isClosing) return Promise.reject(new ClosedError("this client"));
    if (atomic) return this.request(commands, true, binary).then((replies) => transactionReplies(replies, commands));
    if (!commands.some((args) => hasBlockingForm(args[0])) || this.#firstToRunApart(commands) < 0)
      return this.request(commands, false, binary);
    return this.pool.cancellable(this, (signal) => this.#runInParts(commands, binary, signal));
  }

  /** Like {@link batch}, but never blocks. The replies end before the first command that needs {@link wait}. */
  batchUntilBlocking(commands: readonly Args[], atomic: boolean, binary: boolean): Promise<Reply[] | null> {
    const mayBlock = !atomic && commands.some((args) => blocks(args));
    return mayBlock && !this.#isClosing
      ? this.#runUntilBlocking(commands, binary)
      : this.batch(commands, atomic, binary);
  }

  /** The position of the first command that would hold up the client's other commands, or -1. */
  #firstToRunApart(commands: readonly Args[]): number {
    const { isServer } = this.pool.endpoint;
    if (this.session.isQueueing) return -1;
    let at = 0;
    for (const { commands: part, isBlocking } of splitAtBlocking(commands)) {
      if (isBlocking && blocks(part[0]!, isServer) && !this.#waitsOnOwnSession(part[0]!)) return at;
      at += part.length;
    }
    return -1;
  }

  /** Redis counts only the writes of the connection that sends WAIT or WAITAOF. */
  #waitsOnOwnSession(args: Args): boolean {
    return this.pool.endpoint.isServer === true && /^wait(?:aof)?$/.test(word(args[0]));
  }

  /** Runs a pipeline, with its blocking commands on pooled sessions. */
  async #runInParts(commands: readonly Args[], binary: boolean, signal: AbortSignal): Promise<Reply[]> {
    let done: Reply[] = [];
    const name = word(commands[0]![0]).toUpperCase();
    const clears = this.pool.endpoint.traits?.clears;
    const clearsAtStart = clears?.count;
    const failed = (error: unknown) =>
      outlastsClose(error, commands.slice(0, done.length)) ? [null] : asReplies(error);
    try {
      while (done.length < commands.length) {
        const rest = commands.slice(done.length);
        // A pipeline that began before the database was cleared must not bring old data back.
        if (clears?.count !== clearsAtStart && mayWrite([{ commands: rest }]))
          throw new InterruptedError(name, clearedCause());
        done = done.concat(await this.#runUntilBlocking(rest, binary));
        const blocking = commands[done.length];
        if (blocking) done.push(...(await this.wait(blocking, binary, signal).then((one) => [one], failed)));
      }
      return done;
    } catch (error) {
      // A ClosedError would say that nothing has run.
      const isPartial =
        outlastsClose(error, commands.slice(0, done.length)) ||
        (error instanceof ClosedError && error.cause !== undefined && done.length > 0);
      throw isPartial ? new InterruptedError(name, error) : error;
    }
  }

  /** Returns the replies to the commands before the first one that needs a pooled session. */
  async #runUntilBlocking(commands: readonly Args[], binary: boolean): Promise<Reply[]> {
    // If the endpoint refuses to block, sending everything saves requests whenever an element is already there.
    const sendsAll =
      this.pool.endpoint.refusesBlocking && !this.session.hasState && !commands.some((args) => isMarked(args, "state"));
    const at = sendsAll ? -1 : this.#firstToRunApart(commands);
    const replies = await this.request(at < 0 ? commands : commands.slice(0, at), false, binary);
    const refusedAt = replies.findIndex(
      (reply, index) => reply instanceof ReplyError && reply.message === NEEDS_SESSION && blocks(commands[index]!),
    );
    return refusedAt < 0 ? replies : replies.slice(0, refusedAt);
  }

  /** Returns the reply of every command as it was sent, including MULTI and EXEC. */
  request(commands: readonly Args[], atomic: boolean, binary: boolean): Promise<Reply[]> {
    if (this.#isClosed) return Promise.reject(new ClosedError("this client"));
    return this.session.request(commands, atomic, binary);
  }

  async wait(args: Args, binary: boolean, signal?: AbortSignal): Promise<Reply> {
    // Inside MULTI, a blocking command is queued like any other.
    if (this.session.isQueueing) {
      signal?.throwIfAborted();
      return this.run(args, binary);
    }
    if (this.#waitsOnOwnSession(args))
      return abortable(signal, this.run(args, binary), (reason) => this.session.reconnect(reason));
    if (this.#isClosing) throw new ClosedError("this client");
    return this.pool.cancellable(this, (either) => this.#block(args, binary, either), signal);
  }

  async #block(args: Args, binary: boolean, signal: AbortSignal): Promise<Reply> {
    const acquired = this.pool.acquire("blocking", this.session.state, signal);
    const session = acquired instanceof Session ? acquired : await acquired;
    this.#blocked.add(session);
    try {
      signal.throwIfAborted();
      return onlyReply(await blockUntilAborted(this.pool, session, args, binary, signal));
    } finally {
      this.#blocked.delete(session);
      this.pool.release(session);
    }
  }

  listen(args: Args, binary: boolean, subscriber: Subscriber): SubscriptionHandle {
    return listen(this.pool.endpoint, args, binary, subscriber, this.session.state.auth);
  }

  async durable(): Promise<void> {
    this.pool.flush();
    await (this.pool.endpoint.durable?.(() => this.session.answered()) ?? this.run(["WAITAOF", 1, 0, 0], false));
  }

  client(): SessionExecutor {
    return new SessionExecutor(this.pool, newSession(this.pool, "exclusive"));
  }

  resp2(): SessionExecutor {
    return new SessionExecutor(this.pool, newResp2Session(this.pool, this.database, this.auth));
  }

  async borrow(): Promise<SessionExecutor> {
    const session = await this.pool.acquire("exclusive", this.session.state);
    return new SessionExecutor(this.pool, session, () => this.pool.release(session));
  }

  async close(): Promise<void> {
    if (this.#isClosing) return;
    this.#isClosing = true;
    const cancelled = this.pool.cancelCalls(this.closesEndpoint ? undefined : this);
    if (cancelled) await cancelled;
    this.#isClosed = true;
    this.pool.flush();
    if (this.session.awaitsWrite) await atMost(CONFIRM_TIMEOUT_MS, this.session.answered());
    const closed = this.#onClose();
    this.#unregister();
    await closed;
  }
}
