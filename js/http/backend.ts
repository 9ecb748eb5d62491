// The interface between the REST router and the database behind it: one engine, or a cluster.
import type { RequestContext } from "../database/requests.js";
import { ReplyError } from "../errors/index.js";
import type { Arg, Reply } from "../resp/codec.js";

/** The permissions of an authenticated request. */
export interface Access {
  /** Whether the request is read-only. The engine enforces this, in addition to any ACL rules. */
  reads: boolean;
  /** If present, the request runs as the default user, with this password. Otherwise no ACL rule applies. */
  password?: string;
}

/** A command to run, or the error that takes the place of its reply because it was refused. */
export type Step = readonly Arg[] | ReplyError;

export type Awaitable<T> = T | Promise<T>;

/** Like `then()`, but synchronous if the value is not a promise. */
export const andThen = <T, U>(value: Awaitable<T>, next: (value: T) => Awaitable<U>): Awaitable<U> =>
  value instanceof Promise ? value.then(next) : next(value);

/** JSON, JSON with strings in Base64, or RESP2. */
export type Format = "json" | "base64" | "resp2";

export interface Backend {
  /** Whether the default user has a password. Only the `asDefaultUser` option needs it. */
  requiresPassword?(context: RequestContext | undefined): Promise<boolean>;
  /** Checks the default user's password. Only the `asDefaultUser` option needs it. */
  acceptsPassword?(password: string, context: RequestContext | undefined): Promise<boolean>;
  /** Prepares to serve one authenticated request. */
  open(access: Access, context: RequestContext | undefined): Awaitable<BackendRequest>;
}

/**
 * Serves one request. After checking its commands with `refuse`, the router calls at most one other method, which
 * releases whatever it acquires. Replies have RESP2's shapes. With `binary`, bulk strings are bytes.
 */
export interface BackendRequest {
  /** Returns the reason why a command may not run, if there is one. */
  refuse(args: readonly Arg[]): ReplyError | undefined;
  /** Returns one reply for each step, including errors. */
  run(steps: readonly Step[], binary: boolean): Awaitable<Reply[]>;
  /** Like `run`, but returns the replies encoded as RESP2. */
  runRaw(steps: readonly Step[]): Awaitable<Uint8Array>;
  /** Runs the steps as a transaction. Throws a {@link ReplyError} if it is discarded. */
  transact(steps: readonly Step[], binary: boolean): Awaitable<Reply[]>;
  /** Returns a stream of server-sent events. */
  subscribe(command: "subscribe" | "psubscribe", channels: readonly Arg[]): ReadableStream<Uint8Array>;
  /** Returns metrics in Prometheus' text format. */
  metrics?(): Awaitable<string>;
  /** Opens a RESP2 session with the request's permissions, if the engine is in this process. The caller closes it. */
  openSession?(): number;
}

/** The checked commands of a request. */
export interface Job {
  readonly request: BackendRequest;
  readonly kind: "command" | "pipeline" | "transaction";
  readonly steps: readonly Step[];
  readonly format: Format;
}

/** The error for a transaction that was discarded because one of its commands could not be queued. */
export function discarded(reason: ReplyError): ReplyError {
  return new ReplyError(`EXECABORT Transaction discarded because of: ${reason.message}`);
}
