// Keeps one connection open while it is needed: connecting, the handshake, the connect timeout and backoff.
import { ClosedError, type ReplyError } from "../../errors/index.js";
import type { Reply } from "../../resp/codec.js";
import { backoff } from "../../timing/backoff.js";
import { afterTicks, timeoutError } from "../../timing/timeouts.js";
import { realTimer } from "../../timing/timers.js";
import type { Args, Connection, ConnectionEvents, Endpoint, Loss, Role } from "./endpoint.js";

const FIRST_BACKOFF_MS = 50;
const MAX_BACKOFF_MS = 1_000;

/** The session that a connector works for. */
export interface ConnectorOwner extends ConnectionEvents {
  /** Whether the owner has requests or a subscription, and so needs a connection. */
  needsConnection(): boolean;
  /** Called when the transport is ready. */
  prepare(): Handshake;
  /** The connection is ready for requests. */
  connected(): void;
  /** No connection could be made in time. */
  unreachable(error: unknown, isPermanent: boolean): void;
}

/** The commands that a new connection runs before any request. */
export interface Handshake {
  readonly commands: readonly Args[];
  /** The position of the MULTI that reopens an interrupted transaction. */
  readonly multiAt?: number | undefined;
  readonly binary: boolean;
  /** Takes the replies. Returns the error that makes the connection unusable, if there is one. */
  check(replies: Reply[]): ReplyError | undefined;
}

/** Refusals that another attempt would only repeat. */
const DENIED = /^(?:WRONGPASS|NOAUTH|NOPERM)$/;

export class Connector {
  /** The open connection, once its handshake has succeeded. */
  connection: Connection | undefined;
  readonly #endpoint: Endpoint;
  readonly #role: Role;
  readonly #owner: ConnectorOwner;
  /** Identifies the current attempt, so that late events of earlier connections are ignored. */
  #attempt: { connection?: Connection } | undefined;
  #failures = 0;
  #lastCause: unknown;
  #cancelRetry: (() => void) | undefined;
  #cancelDeadline: (() => void) | undefined;

  constructor(endpoint: Endpoint, role: Role, owner: ConnectorOwner) {
    this.#endpoint = endpoint;
    this.#role = role;
    this.#owner = owner;
  }

  /** Starts connecting, unless a connection exists or is on its way. */
  connect(): void {
    if (this.#attempt || this.#cancelRetry) return;
    const attempt: { connection?: Connection } = (this.#attempt = {});
    const isCurrent = () => this.#attempt === attempt;
    const owner = this.#owner;
    const failed = (cause: unknown) => void (isCurrent() && this.#failed({ cause }));
    try {
      const connection = (attempt.connection = this.#endpoint.open(
        {
          active: () => void (isCurrent() && owner.active()),
          push: (items, size) => void (isCurrent() && owner.push(items, size)),
          unanswered: () => (isCurrent() ? owner.unanswered() : []),
          lost: (loss) => void (isCurrent() && (this.connection ? this.drop(loss) : this.#failed(loss))),
        },
        this.#role,
      ));
      const greet = () => void (isCurrent() && this.#greet(connection, isCurrent));
      if (connection.ready) connection.ready.then(greet).catch(failed);
      else greet();
    } catch (error) {
      if (isCurrent()) this.#failed({ error });
    }
    if (isCurrent() && !this.connection) this.#withTimers(() => this.#startDeadline());
  }

  /** Makes a scheduled attempt now. */
  skipBackoff(): void {
    if (!this.#cancelRetry) return;
    this.#cancelRetry();
    this.#cancelRetry = undefined;
    this.connect();
  }

  /** Notes that the connection has answered a request, which ends the backoff. */
  succeeded(): void {
    this.#failures = 0;
  }

  /** Gives up an open connection, tells the owner, and reconnects if the owner still needs it. */
  drop(loss: Loss): void {
    this.close(true);
    this.#lastCause = loss.cause;
    if (loss.failover) this.#failures = 0;
    this.#owner.lost(loss);
    this.#retry();
  }

  /** Closes the connection and stops connecting. `connect` may be called again. */
  close(abort: boolean): void {
    this.#cancelRetry?.();
    this.#cancelRetry = undefined;
    this.#stopDeadline();
    this.#endAttempt(abort);
  }

  #endAttempt(abort: boolean): void {
    const connection = this.#attempt?.connection;
    this.#attempt = this.connection = undefined;
    connection?.close(abort);
  }

  /** Requests wait for the handshake, or they could run as the wrong user or in the wrong database. */
  #greet(connection: Connection, isCurrent: () => boolean): void {
    const { commands, multiAt, binary, check } = this.#owner.prepare();
    const resolve = (replies: Reply[]) => {
      if (!isCurrent()) return;
      const error = check(replies);
      if (error) return this.#failed({ error, isPermanent: DENIED.test(error.code) });
      if (replies.length > 0) this.succeeded();
      this.#stopDeadline();
      this.#endpoint.isDown = false;
      this.#lastCause = undefined;
      this.connection = connection;
      this.#owner.connected();
    };
    const reject = (error: unknown) => void (isCurrent() && this.#failed({ error }));
    if (commands.length === 0) resolve([]);
    else connection.send([{ commands, atomic: false, multiAt, binary, resolve, reject }]);
  }

  #failed({ cause, error, isPermanent, failover }: Loss): void {
    if (failover) this.#failures = 0;
    this.#endAttempt(true);
    this.#lastCause = cause;
    if (error !== undefined || this.#endpoint.isDown) this.#giveUp(error ?? this.#closedError(cause), isPermanent);
    this.#retry();
  }

  #retry(): void {
    if (this.#attempt || this.#cancelRetry) return;
    if (!this.#owner.needsConnection()) return this.#stopDeadline();
    const delay = backoff(++this.#failures, FIRST_BACKOFF_MS, this.#endpoint.maxBackoff ?? MAX_BACKOFF_MS);
    if (delay === 0) return this.connect();
    this.#withTimers(() => {
      this.#startDeadline();
      this.#cancelRetry = realTimer(() => this.skipBackoff(), delay);
    });
  }

  /** If the platform refuses a timer, nothing would end the wait, so the waiting requests fail with its error. */
  #withTimers(start: () => void): void {
    try {
      start();
    } catch (error) {
      this.close(true);
      this.#giveUp(error, true);
    }
  }

  #startDeadline(): void {
    const { connectTimeout = Infinity } = this.#endpoint;
    if (this.#cancelDeadline || connectTimeout === Infinity) return;
    this.#cancelDeadline = afterTicks(connectTimeout, () => {
      this.#endAttempt(true);
      this.#endpoint.isDown = true;
      this.#giveUp(this.#closedError(this.#lastCause ?? timeoutError(`could not connect within ${connectTimeout} ms`)));
      // A retry that is already scheduled must survive, because its delay may exceed the timeout.
      if (this.#owner.needsConnection()) this.#retry();
      else this.close(true);
    });
  }

  #stopDeadline(): void {
    this.#cancelDeadline?.();
    this.#cancelDeadline = undefined;
  }

  #giveUp(error: unknown, isPermanent = false): void {
    this.#stopDeadline();
    this.#lastCause = undefined;
    this.#owner.unreachable(error, isPermanent);
  }

  #closedError(cause: unknown): ClosedError {
    return new ClosedError(`the connection to ${this.#endpoint.name}`, cause);
  }
}
