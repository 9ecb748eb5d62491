// One logical connection that outlives the physical ones. It runs requests in order, restores its state after a
// reconnection, resends what is safe to resend, and rejects the rest.
import { ClosedError, InterruptedError, ReplyError } from "../../errors/index.js";
import type { Reply } from "../../resp/codec.js";
import { timeoutError } from "../../timing/timeouts.js";
import { Watchdog } from "../../timing/watchdog.js";
import { isMarked, word } from "../marks.js";
import { Connector, type Handshake } from "./connector.js";
import {
  type Args,
  clearedCause,
  type Endpoint,
  type Exchange,
  type Loss,
  pageLeft,
  type Role,
  snapshot,
} from "./endpoint.js";
import { batchesOf, Collector } from "./pipelining.js";
import { changedNothing, isExec, isMulti, isReadOnlyError, MAX_RETRIES, mayResend } from "./retry.js";
import { SessionState } from "./state.js";
import { blockingTime, isStateful, mayWrite } from "./traits.js";

/** Optional behavior that a session's user adds. */
export interface SessionHooks {
  /** The last command of each connection's handshake, such as SUBSCRIBE or CLIENT TRACKING. */
  readonly setup?: Args | undefined;
  /** Takes its reply and the handshake's first. Returns false if the connection is useless because of an error. */
  acceptSetup?(reply: Reply, hello: Reply): boolean;
  /** Whether to stay connected, with heartbeats, even when there are no requests. */
  readonly staysConnected?: boolean;
  /** Whether pushes are decoded as bytes. */
  readonly binary?: boolean;
  /** The connection was lost or closed. */
  disconnected?(): void;
  /** There is no connection, and waiting requests were rejected with `error`. */
  unreachable?(error: unknown, isPermanent: boolean): void;
  push?(items: Reply[], size: number): void;
  /** Asks on another connection whether this one may still be blocked. Rejects if the endpoint does not respond. */
  probe?(clientId: number | undefined): Promise<boolean>;
}

interface Request {
  commands: readonly Args[];
  readonly atomic: boolean;
  readonly binary: boolean;
  readonly isStateful: boolean;
  resolve: (replies: Reply[]) => void;
  reject: (error: unknown) => void;
  /** How often the database had been cleared when the request was made. */
  readonly clears: number;
  readonly visit: number | undefined;
  retries: number;
  isRetry: boolean;
  /** The position of an EXEC that was replaced by DISCARD, because its watch was lost. */
  discardedAt: number;
  wasRedirected: boolean;
}

/** After a reconnection for READONLY, further such errors are reported for this long: the server may be meant to be a replica. */
const READ_ONLY_PAUSE_MS = 1_000;

const hasBytes = (args: Args): boolean => args.some((arg) => typeof arg === "object");

const queuesAfter = (isQueueing: boolean, args: Args): boolean =>
  isQueueing ? !/^(?:exec|discard|reset)$/.test(word(args[0])) : isMulti(args);

const nameOf = ({ atomic, commands }: Request): string => (atomic ? "EXEC" : word(commands[0]![0]).toUpperCase());

export class Session {
  readonly role: Role;
  readonly state: SessionState;
  /** How many connections were lost or closed. */
  disconnections = 0;
  /** The server's ID for the latest connection, if the handshake or CLIENT ID reported one. */
  clientId: number | undefined;
  /** For a blocking session that had to ask for {@link clientId}: resolves when the latest connection has replied. */
  identified: Promise<void> | undefined;
  /** Whether a command such as WATCH or AUTH has ever needed a connection that keeps state. */
  hasState: boolean;
  readonly #endpoint: Endpoint;
  readonly #hooks: SessionHooks;
  readonly #connector: Connector;
  readonly #watchdog: Watchdog;
  #unsent: Request[] = [];
  /** In the order of sending. */
  readonly #inFlight = new Map<Exchange, Request>();
  /** The unanswered requests of a lost connection, while their fate is undecided. */
  #undecided: { requests: [Exchange, Request][]; loss: Loss } | undefined;
  /** While the connection is being replaced because of READONLY: the requests to resend on the next one. */
  #redirected: Request[] | undefined;
  #redirectedAt = -Infinity;
  #statefulRequests = 0;
  /** Whether a transaction will be open once the outstanding stateful requests have succeeded. */
  #willQueue = false;
  /** Whether the unsent requests are waiting for a paused connection. */
  #isPaused = false;
  #isProbing = false;
  #stopIdentifying: (() => void) | undefined;
  /** A blocking exchange that the server no longer has blocked, so that its reply is due. */
  #unblocked: Exchange | undefined;
  /** How often the database had been cleared when the last connection was made. */
  #connectedClears: number;
  #isClosed = false;

  constructor(endpoint: Endpoint, role: Role, state = new SessionState(), hooks: SessionHooks = {}) {
    this.role = role;
    this.state = state;
    this.hasState = role !== "shared" || state.auth !== undefined;
    this.#endpoint = endpoint;
    this.#hooks = hooks;
    this.#connectedClears = this.#clears;
    this.#watchdog = new Watchdog(
      endpoint.commandTimeout ?? Infinity,
      (timeouts) => this.#checkSilence(timeouts),
      (error) => this.reconnect(error),
    );
    this.#connector = new Connector(endpoint, role, {
      needsConnection: () => !this.isIdle || (hooks.staysConnected === true && !this.#isClosed),
      prepare: () => this.#prepare(),
      connected: () => this.#connected(),
      unreachable: (error, isPermanent) => this.#unreachable(error, isPermanent),
      active: () => this.#watchdog.reset(),
      push: (items, size) => hooks.push?.(items, size),
      lost: (loss) => this.#lost(loss),
      unanswered: () => [...this.#inFlight.keys()],
    });
  }

  get isIdle(): boolean {
    return this.#inFlight.size === 0 && this.#unsent.length === 0 && !this.#undecided;
  }

  /** Whether a request has been sent on the current connection, and not answered. */
  get isAwaitingReply(): boolean {
    return this.#inFlight.size > 0;
  }

  /** Whether a request may have run without its reply having arrived, on this connection or a lost one. */
  get hasUnansweredRequest(): boolean {
    return this.isAwaitingReply || this.#undecided !== undefined;
  }

  /** Whether closing now would lose the reply to a command that may have changed data. */
  get awaitsWrite(): boolean {
    return !this.#connector.connection?.canDrain && mayWrite([...this.#inFlight.keys()]);
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** Whether a command sent now runs outside any transaction, in the state that {@link state} describes. */
  get isSettled(): boolean {
    return this.#statefulRequests === 0 && !this.state.isInTransaction;
  }

  /** Whether a command sent now follows a MULTI, and is therefore queued. */
  get isQueueing(): boolean {
    return this.#statefulRequests > 0 ? this.#willQueue : this.state.queued !== undefined;
  }

  get #sendsHeartbeats(): boolean {
    return this.#hooks.staysConnected === true && !this.#endpoint.hasHeartbeats;
  }

  get #clears(): number {
    return this.#endpoint.traits?.clears?.count ?? 0;
  }

  /** Runs commands, wrapped in MULTI and EXEC if `atomic`. Resolves with a reply for each, errors included. */
  request(commands: readonly Args[], atomic: boolean, binary: boolean): Promise<Reply[]> {
    return new Promise((resolve, reject) => {
      if (this.#isClosed) throw new ClosedError("this client");
      if (commands.length === 0 && !atomic) return resolve([]);
      const { visits, maxRetries = MAX_RETRIES } = this.#endpoint;
      if (visits?.isAway && mayWrite([{ commands }])) throw pageLeft();
      const copies = commands.some(hasBytes) ? commands.map(snapshot) : commands;
      const request: Request = {
        commands: atomic ? [["MULTI"], ...copies, ["EXEC"]] : copies,
        atomic,
        binary,
        isStateful: atomic || commands.some(isStateful),
        resolve,
        reject,
        clears: this.#clears,
        visit: visits?.count,
        retries: maxRetries,
        isRetry: false,
        discardedAt: -1,
        wasRedirected: false,
      };
      if (request.isStateful) {
        this.#willQueue = atomic ? this.isQueueing : commands.reduce(queuesAfter, this.isQueueing);
        this.#statefulRequests++;
        this.hasState ||= !atomic && commands.some((args) => isMarked(args, "state"));
      }
      this.#unsent.push(request);
      if (this.#connector.connection?.isLocal) this.#sendUnsent();
      else (this.#endpoint.collector ??= new Collector()).schedule(this.#sendUnsent);
    });
  }

  /** Resolves when the requests made so far have their replies or have failed. */
  async answered(): Promise<void> {
    const last = this.#unsent.at(-1) ?? this.#undecided?.requests.at(-1)?.[1] ?? [...this.#inFlight.values()].at(-1);
    if (!last) return;
    await new Promise<void>((done) => {
      const { resolve, reject } = last;
      last.resolve = (replies) => (resolve(replies), done());
      last.reject = (error) => (reject(error), done());
    });
  }

  /** Drops any watch without waiting. If UNWATCH fails, the connection is gone, and the watch with it. */
  unwatch(): void {
    if (this.state.watch === "active") this.request([["UNWATCH"]], false, false).catch(() => {});
    this.state.watch = "none";
  }

  /** Connects without a request, for a session that stays connected. */
  connect(): void {
    this.#endpoint.collector?.flush();
    this.#connector.connect();
  }

  /** Connects now if an attempt is scheduled for later. */
  skipBackoff(): void {
    this.#connector.skipBackoff();
  }

  /** Abandons the connection as if it had been lost. */
  reconnect(cause: unknown): void {
    this.#endpoint.collector?.flush();
    if (this.#connector.connection) this.#connector.drop({ cause });
  }

  /** Closes the connection if nothing depends on it. The next request opens another. */
  disconnectIfIdle(): void {
    if (this.isIdle && this.isSettled) this.#disconnect(false);
  }

  /**
   * Rejects outstanding requests with `error`, unless the transport can finish them. By default that is a ClosedError, or
   * an InterruptedError for a write that was sent.
   */
  close(error?: unknown): void {
    if (this.#isClosed) return;
    this.#endpoint.collector?.flush();
    this.#isClosed = true;
    if (!this.isIdle && this.#connector.connection?.canDrain) return;
    const sent = [...this.#inFlight.values(), ...(this.#undecided?.requests ?? []).map(([, request]) => request)];
    const unsent = [...(this.#redirected ?? []), ...this.#unsent.splice(0)];
    this.#inFlight.clear();
    this.#undecided = this.#redirected = undefined;
    this.#disconnect(false);
    const closed = error ?? new ClosedError("this client");
    for (const request of sent)
      this.#fail(request, error ?? (mayWrite([request]) ? new InterruptedError(nameOf(request), closed) : closed));
    for (const request of unsent) this.#fail(request, closed);
  }

  #disconnect(abort: boolean): void {
    this.#connector.close(abort);
    this.#forgetConnection();
  }

  #forgetConnection(): void {
    this.disconnections++;
    this.#stopIdentifying?.();
    this.#watchdog.close();
    if (this.state.watch === "active") this.state.watch = "lost";
    this.#hooks.disconnected?.();
  }

  #prepare(): Handshake {
    this.#decide();
    const { setup, acceptSetup, binary = false } = this.#hooks;
    const { queued } = this.state;
    // A transaction that began before the database was cleared must not be committed after it.
    if (queued && this.#connectedClears !== this.#clears) this.state.watch = "lost";
    const commands = [...(this.#endpoint.handshake ?? []), ...this.state.restore()];
    if (setup) commands.push(setup);
    if (queued) commands.push(["MULTI"]);
    const required = commands.length;
    const isRefusal = (reply: Reply, at: number, [hello]: Reply[]) =>
      commands[at] === setup ? !acceptSetup!(reply, hello!) : reply instanceof ReplyError;
    return {
      commands: commands.concat(queued ?? []),
      multiAt: queued && required - 1,
      binary,
      check: (replies) => {
        this.clientId = (replies[0] as { id?: number } | null | undefined)?.id;
        return replies.slice(0, required).find(isRefusal) as ReplyError | undefined;
      },
    };
  }

  #connected(): void {
    this.#connectedClears = this.#clears;
    try {
      if (this.#sendsHeartbeats) this.#watchdog.start();
    } catch (error) {
      return this.#connector.drop({ error, isPermanent: true });
    }
    const { isServer, cancelsByClosing } = this.#endpoint;
    if (this.role === "blocking" && !isServer && !cancelsByClosing) this.#identify();
    this.#sendUnsent();
  }

  /** CLIENT UNBLOCK needs the ID. This is no part of the handshake, so that the blocking command need not wait for it. */
  #identify(): void {
    this.identified = new Promise((done) => {
      this.#stopIdentifying = done;
      const resolve = ([id]: Reply[]) => {
        if (typeof id === "number") this.clientId = id;
        done();
      };
      const exchange = { commands: [["CLIENT", "ID"]], atomic: false, binary: false, resolve, reject: () => done() };
      this.#connector.connection!.send([exchange]);
    });
  }

  readonly #sendUnsent = (): void => {
    if (this.#unsent.length === 0) return;
    if (!this.#connector.connection) return this.#connector.connect();
    const { clears, visit } = this.#unsent[0]!;
    if (clears !== this.#clears || visit !== this.#endpoint.visits?.count) this.#rejectObsolete();
    for (const batch of batchesOf(this.#unsent.splice(0))) {
      // A transport may report a loss while it is sending.
      const { connection } = this.#connector;
      this.#isPaused = this.#inFlight.size > 0 && connection?.isPaused === true;
      if (connection && !this.#redirected && !this.#isPaused) this.#send(batch);
      else {
        for (const request of batch) this.#unsent.push(request);
        this.#connector.connect();
      }
    }
  };

  /** Writes that were requested before the database was cleared, or the page was left, must not bring old data back. */
  #rejectObsolete(): void {
    for (const request of this.#unsent.splice(0)) {
      const isOfEarlierVisit = request.visit !== this.#endpoint.visits?.count && this.role !== "blocking";
      if (!mayWrite([request])) this.#unsent.push(request);
      else if (request.clears !== this.#clears)
        this.#fail(request, new InterruptedError(nameOf(request), clearedCause()));
      else if (isOfEarlierVisit) this.#fail(request, pageLeft());
      else this.#unsent.push(request);
    }
  }

  #send(requests: readonly Request[]): void {
    const batch = requests.map((request) => this.#beginExchange(request));
    try {
      this.#watchdog.start();
      this.#connector.connection!.send(batch);
    } catch (error) {
      for (const exchange of batch) exchange.reject(error);
    }
  }

  #beginExchange(request: Request): Exchange {
    if (this.state.watch === "lost" && request.isStateful) this.#discardUnwatched(request);
    const exchange: Exchange = {
      commands: request.commands,
      atomic: request.atomic,
      multiAt: request.atomic ? 0 : undefined,
      binary: request.binary,
      isStateful: request.isStateful,
      isRetry: request.isRetry,
      resolve: (replies) => void (this.#inFlight.delete(exchange) && this.#answered(exchange, request, replies)),
      reject: (error) => {
        if (!this.#inFlight.delete(exchange)) return;
        this.#fail(request, error);
        this.#afterRequest();
      },
    };
    this.#inFlight.set(exchange, request);
    return exchange;
  }

  /** The watched keys may have changed unnoticed, so the transaction fails as if they had. */
  #discardUnwatched(request: Request): void {
    let isQueueing = this.state.queued !== undefined;
    for (const [at, args] of request.commands.entries()) {
      isQueueing ||= isMulti(args);
      if (!(isQueueing ? /^(?:exec|discard)$/ : /^unwatch$/).test(word(args[0]))) continue;
      this.state.watch = "none";
      if (!isExec(args)) return;
      request.commands = request.commands.map((one, index) => (index === at ? ["DISCARD"] : one));
      request.discardedAt = at;
      return;
    }
  }

  #answered(exchange: Exchange, request: Request, replies: Reply[]): void {
    this.#connector.succeeded();
    this.#watchdog.reset();
    if (this.#shouldRedirect(request, replies)) this.#redirected = [];
    if (this.#redirected && !request.wasRedirected && !this.state.queued && changedNothing(exchange, replies)) {
      request.wasRedirected = true;
      this.#redirected.push(request);
    } else {
      const wasSkipped = request.atomic && replies[0] instanceof ReplyError;
      if ((request.isStateful || this.state.queued) && !wasSkipped)
        request.commands.forEach((args, at) => this.state.record(args, replies[at]!));
      if (replies[request.discardedAt] === "OK") replies[request.discardedAt] = null;
      if (request.isStateful) this.#statefulRequests--;
      request.resolve(replies);
    }
    this.#afterRequest();
  }

  /** A master that was demoted keeps its connections, while its address may already lead to the new master. */
  #shouldRedirect(request: Request, replies: readonly Reply[]): boolean {
    if (!this.#endpoint.isServer || this.#redirected || request.wasRedirected || !replies.some(isReadOnlyError))
      return false;
    if (Math.abs(Date.now() - this.#redirectedAt) < READ_ONLY_PAUSE_MS) return false;
    this.#redirectedAt = Date.now();
    return true;
  }

  #afterRequest(): void {
    if (this.#inFlight.size > 0) return;
    if (this.#redirected) this.reconnect(undefined);
    else if (this.#isPaused && this.#unsent.length > 0) this.#sendUnsent();
    else if (this.#isClosed && this.isIdle) this.#disconnect(false);
    else if (!this.#sendsHeartbeats) this.#watchdog.stop();
  }

  #fail(request: Request, error: unknown): void {
    if (request.isStateful) this.#statefulRequests--;
    if (request.discardedAt >= 0 || request.commands.some(isExec)) this.state.endTransaction();
    request.reject(error);
  }

  #lost(loss: Loss): void {
    this.#undecided = this.#inFlight.size > 0 ? { requests: [...this.#inFlight], loss } : undefined;
    this.#inFlight.clear();
    if (!loss.hadNoEffect) this.#decide();
    this.#unsent = [...(this.#redirected ?? []), ...this.#unsent];
    this.#redirected = undefined;
    this.#forgetConnection();
    if (loss.error !== undefined) this.#unreachable(loss.error, loss.isPermanent ?? false);
  }

  /** Queues the undecided requests that may be resent, and rejects the others. */
  #decide(canAsk = true): void {
    if (!this.#undecided) return;
    const { requests, loss } = this.#undecided;
    this.#undecided = undefined;
    const verdicts = mayResend(
      requests.map(([exchange]) => exchange),
      this.state.queued !== undefined,
      (exchange) => loss.changedNothing || (canAsk && loss.hadNoEffect?.(exchange) === true),
    );
    const resent: Request[] = [];
    for (const [at, [, request]] of requests.entries()) {
      const cause = request.clears === this.#clears ? loss.cause : clearedCause();
      // A command that times out is probably slow, and would only add load.
      if ((cause as Error | undefined)?.name === "TimeoutError") request.retries = Math.min(request.retries, 1);
      // A blocking command may outlast any number of handovers, and others any number of orderly ones.
      if (this.role === "blocking" ? loss.hadNoEffect : loss.failover === "orderly") request.retries++;
      if (verdicts[at] && request.retries-- > 0) {
        request.isRetry = true;
        resent.push(request);
        continue;
      }
      const what = `the connection to ${this.#endpoint.name}`;
      this.#fail(request, verdicts[at] ? new ClosedError(what, cause) : new InterruptedError(nameOf(request), cause));
    }
    this.#unsent = [...resent, ...this.#unsent];
  }

  #unreachable(error: unknown, isPermanent: boolean): void {
    this.#decide(false);
    for (const request of this.#unsent.splice(0)) this.#fail(request, error);
    this.#hooks.unreachable?.(error, isPermanent);
  }

  #checkSilence(timeouts: number): void {
    const timeout = this.#endpoint.commandTimeout!;
    const [first] = this.#inFlight.keys();
    if (!first) {
      this.#watchdog.reset();
      // A heartbeat that fails has already caused a reconnection.
      return void this.request([["PING"]], false, this.#hooks.binary ?? false).catch(() => {});
    }
    const blocked =
      first.atomic || first === this.#unblocked ? 0 : first.commands.reduce((sum, args) => sum + blockingTime(args), 0);
    if ((timeouts - 1) * timeout >= blocked) this.reconnect(timeoutError(`no reply within ${timeout} ms`));
    else if (Number.isInteger(timeouts) && !this.#isProbing) void this.#probe(first);
  }

  /** A blocked connection is silent whether or not it still works, and cannot be pinged. */
  async #probe(blocked: Exchange): Promise<void> {
    this.#isProbing = true;
    try {
      if ((await this.#hooks.probe?.(this.clientId)) !== false || !this.#inFlight.has(blocked)) return;
      this.#unblocked = blocked;
      this.#watchdog.reset();
    } catch (error) {
      if (this.#inFlight.has(blocked) && !(error instanceof ReplyError))
        this.reconnect((error as Error).cause ?? error);
    } finally {
      this.#isProbing = false;
    }
  }
}
