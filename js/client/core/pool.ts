// The extra sessions that blocking commands and transactions need, shared by all clients of one endpoint.
import { ClosedError } from "../../errors/index.js";
import type { Reply } from "../../resp/codec.js";
import { afterTicks, atMost, timeoutError } from "../../timing/timeouts.js";
import type { Endpoint, Role } from "./endpoint.js";
import { Session } from "./session.js";
import { SessionState } from "./state.js";

const MAX_IDLE = 8;

/** How long the engine has to confirm that a blocking command was cancelled. Then its connection is closed. */
export const CONFIRM_TIMEOUT_MS = 1_000;

/** How long close() waits for a pipeline, which gets as long again for its remaining commands. */
export const FINISH_TIMEOUT_MS = 2 * CONFIRM_TIMEOUT_MS;

/** A blocking command in progress, or a pipeline that contains one. */
interface BlockingCall {
  readonly client: object;
  readonly controller: AbortController;
  readonly settled: Promise<void>;
  /** Set by the first cancellation, so that a second one does not extend the wait. */
  cancelled?: Promise<void>;
}

export class Pool {
  readonly endpoint: Endpoint;
  #idle: Session[] = [];
  /** Sessions that are lent, or promised to a waiter. */
  #lent = 0;
  readonly #waiters = new Set<() => void>();
  readonly #calls = new Set<BlockingCall>();
  #clients = 0;
  #prober: Session | undefined;

  constructor(endpoint: Endpoint) {
    this.endpoint = endpoint;
  }

  /** Registers a client. Returns a function that unregisters it. Idle sessions are closed after the last client. */
  retain(): () => void {
    this.#clients++;
    return () => {
      if (--this.#clients > 0) return;
      for (const session of this.#idle.splice(0)) session.close();
      this.#prober?.close();
      this.#prober = undefined;
    };
  }

  /** Sends the requests that were collected in this tick, before an action that must not overtake them. */
  flush(): void {
    this.endpoint.collector?.flush();
  }

  /** Implements `SessionHooks.probe`, on a connection that never blocks. */
  readonly probe = async (clientId: number | undefined): Promise<boolean> => {
    const prober = this.#openProber();
    await prober.request([["PING"]], false, false);
    if (clientId === undefined || prober.clientId === undefined) return true;
    const ownId = prober.clientId;
    const [list] = await prober.request([["CLIENT", "LIST", "ID", ownId, clientId]], false, false);
    const flagsOf = (id: number) => new RegExp(`^id=${id} .* flags=(\\S*)`, "m").exec(String(list))?.[1];
    // The list is not evidence if ACLs deny it, or if a proxy makes up client IDs.
    return flagsOf(ownId) === undefined || flagsOf(clientId)?.includes("b") === true;
  };

  /** Ends the blocking command of the connection with this ID. Resolves with the reply to CLIENT UNBLOCK. */
  async unblock(clientId: number): Promise<Reply> {
    const prober = this.#openProber();
    try {
      return (await prober.request([["CLIENT", "UNBLOCK", clientId]], false, false))[0]!;
    } finally {
      if (this.endpoint.closesIdle) prober.disconnectIfIdle();
    }
  }

  /** Runs a client's blocking call. The signal that `work` gets is aborted by `signal` and by {@link cancelCalls}. */
  async cancellable<T>(client: object, work: (signal: AbortSignal) => Promise<T>, signal?: AbortSignal): Promise<T> {
    signal?.throwIfAborted();
    const controller = new AbortController();
    const abort = () => controller.abort(signal!.reason);
    const { promise: settled, resolve: settle } = Promise.withResolvers<void>();
    const call = { client, controller, settled };
    this.#calls.add(call);
    signal?.addEventListener("abort", abort);
    try {
      return await work(controller.signal);
    } finally {
      signal?.removeEventListener("abort", abort);
      this.#calls.delete(call);
      settle();
    }
  }

  /** Cancels the blocking calls of one client, or of all. If there are any, returns a promise to await before closing. */
  cancelCalls(client?: object): Promise<unknown> | undefined {
    const calls = [...this.#calls].filter((call) => !client || call.client === client);
    if (calls.length === 0) return undefined;
    for (const { controller } of calls) controller.abort(new ClosedError("this client"));
    return Promise.all(calls.map((call) => (call.cancelled ??= atMost(FINISH_TIMEOUT_MS, call.settled))));
  }

  /** Lends a session with the database and user of `like`. The result is a promise only if all sessions are in use. */
  acquire(role: Role, like: SessionState, signal?: AbortSignal): Session | Promise<Session> {
    const state = new SessionState(like.database, like.auth);
    if (this.#lent >= (this.endpoint.maxConnections ?? Infinity))
      return this.#turn(signal).then(() => this.#take(role, state));
    this.#lent++;
    return this.#take(role, state);
  }

  /** Takes a session back. One with outstanding requests is closed. */
  release(session: Session): void {
    if (
      !this.endpoint.closesIdle &&
      this.#clients > 0 &&
      session.isIdle &&
      !session.isClosed &&
      !session.state.queued
    ) {
      session.unwatch();
      if (this.#idle.push(session) > MAX_IDLE) this.#idle.shift()!.close();
    } else session.close();
    const [next] = this.#waiters;
    if (next) next();
    else this.#lent--;
  }

  #openProber(): Session {
    return (this.#prober ??= new Session(this.endpoint, "shared"));
  }

  #take(role: Role, state: SessionState): Session {
    const at = this.#idle.findIndex((idle) => idle.role === role && idle.state.equals(state.database, state.auth));
    if (at >= 0) return this.#idle.splice(at, 1)[0]!;
    if (this.#idle.length + this.#lent > (this.endpoint.maxConnections ?? Infinity)) this.#idle.shift()!.close();
    return new Session(this.endpoint, role, state, { probe: this.probe });
  }

  /** Waits, first come first served, until a session is released. */
  #turn(signal: AbortSignal | undefined): Promise<void> {
    const { commandTimeout = Infinity, maxConnections, name } = this.endpoint;
    return new Promise((resolve, reject) => {
      const leave = (error?: unknown) => {
        this.#waiters.delete(grant);
        cancel();
        signal?.removeEventListener("abort", abort);
        if (error === undefined) resolve();
        else reject(error);
      };
      const grant = () => leave();
      const abort = () => leave(signal!.reason);
      const cancel = afterTicks(commandTimeout, () => {
        const cause = timeoutError(`all ${maxConnections} are in use. Increase maxConnections`);
        leave(new ClosedError(`the pool of connections to ${name}`, cause));
      });
      signal?.addEventListener("abort", abort);
      this.#waiters.add(grant);
    });
  }
}
