// The interface between AsyncClient and the code that runs its commands.
import type { Arg, Reply } from "../resp/codec.js";

/** Runs commands on one session. */
export interface CommandRunner {
  /** The selected database. */
  readonly database: number;
  /** Whether `script()` always sends EVAL, and so never has to interpret a NOSCRIPT error. */
  readonly sendsSource?: boolean;
  /** Runs one command. An error reply rejects the promise. */
  run(args: readonly Arg[], binary: boolean): Promise<Reply>;
  /** Runs several commands in order. Errors are among the replies. A transaction returns null if a watched key changed. */
  batch(commands: readonly (readonly Arg[])[], atomic: boolean, binary: boolean): Promise<Reply[] | null>;
  /** Resolves when all writes so far are durable. */
  durable(): Promise<void>;
  /** Ends the session. */
  close(): Promise<void>;
}

/** Receives the events of a subscription. */
export interface Subscriber {
  /** `size` is the length of the push in bytes. */
  push(items: Reply[], size: number): void;
  /** The subscription was confirmed, for the first time or after a reconnection. */
  subscribed(): void;
  /** A confirmed subscription cannot be renewed. */
  ended(error: unknown): void;
}

export interface SubscriptionHandle {
  /** Resolves at the first confirmation or on `close`, and rejects if subscribing fails. */
  readonly confirmed: Promise<void>;
  close(): void;
}

/** Fetches the page of a scan that begins at `cursor`. */
export type ScanPage<T> = (cursor: Arg) => Promise<T>;

/** A database in another thread, tab, object or process. `js/client/core` implements this for any transport. */
export interface Backend extends CommandRunner {
  /** Makes one scan start over if the server may have been replaced by one that misreads its cursor. */
  resumable?<T>(page: ScanPage<T>): ScanPage<T>;
  /** Runs a blocking command without holding up other commands. */
  wait(args: readonly Arg[], binary: boolean, signal?: AbortSignal): Promise<Reply>;
  /** Runs SUBSCRIBE, PSUBSCRIBE or SSUBSCRIBE, and repeats it after each reconnection. */
  listen(args: readonly Arg[], binary: boolean, subscriber: Subscriber): SubscriptionHandle;
  /** Opens an independent session. */
  client(): Backend;
  /** Takes a session from the pool, in the same database and as the same user. Closing it returns it. */
  borrow?(): Promise<Backend>;
}
