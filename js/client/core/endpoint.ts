// The contract between the client core and a transport. A transport moves commands and replies, and reports when it
// has lost a connection. The core decides everything else.
import { ClosedError } from "../../errors/index.js";
import { isBytes } from "../../resp/bytes.js";
import type { Arg, Reply } from "../../resp/codec.js";
import type { ClientTraits } from "../backend.js";
import { type Duration, milliseconds } from "../../errors/duration.js";

export type Args = readonly Arg[];

/** A request may be sent later or twice, and the caller is free to reuse its buffers. */
export const snapshot = (args: Args): Args => args.map((arg) => (isBytes(arg) ? new Uint8Array(arg) : arg));

/**
 * What a connection is used for, so that a transport can choose the cheapest kind. `shared` carries a client's ordinary
 * commands, and `exclusive` those of `client()` or `transaction()`.
 */
export type Role = "shared" | "exclusive" | "blocking" | "subscription";

/** One attempt to run the commands of a request. */
export interface Exchange {
  readonly commands: readonly Args[];
  /** Whether the commands are one whole transaction, from MULTI to EXEC. */
  readonly atomic: boolean;
  /** The position of a MULTI that the core added. If it is refused, later commands must not run, and get its error. */
  readonly multiAt?: number | undefined;
  readonly binary: boolean;
  /** False if no command concerns the state of the connection, which lets a transport skip looking. */
  readonly isStateful?: boolean;
  /** Whether an earlier attempt was lost with its connection. */
  readonly isRetry?: boolean;
  /** Takes one reply for each command, errors included. */
  resolve(replies: Reply[]): void;
  /** Fails this exchange alone. The connection stays usable. */
  reject(error: unknown): void;
}

/** How a connection was lost. */
export interface Loss {
  readonly cause?: unknown;
  /** If set, commands that could be sent again reject with this error instead of waiting for another connection. */
  readonly error?: unknown;
  /** Whether reconnecting is pointless, so that subscriptions end with `error` too. */
  readonly isPermanent?: boolean;
  /** Set if another engine takes over, so that reconnecting needs no delay. An orderly one cannot be a request's fault. */
  readonly failover?: "orderly" | "abrupt";
  /** Whether it is already certain that no unanswered exchange had an effect. */
  readonly changedNothing?: boolean;
  /** Whether an unanswered exchange certainly left no effect. Asked once the next connection is ready. */
  hadNoEffect?(exchange: Exchange): boolean;
}

export interface ConnectionEvents {
  /** Data arrived, or a large request made progress. */
  active(): void;
  /** A push arrived, such as a message or an invalidation. `size` is its length in bytes. */
  push(items: Reply[], size: number): void;
  /** The connection is gone. Its unanswered exchanges are neither resolved nor rejected. */
  lost(loss: Loss): void;
  /** The exchanges of requests that are waiting for replies. */
  unanswered(): Exchange[];
}

export interface Connection {
  /** If present, nothing may be sent before it resolves. */
  readonly ready?: Promise<void> | undefined;
  /** Whether outstanding exchanges can finish after the client is closed, because they hold no resource open. */
  readonly canDrain?: boolean;
  /** Whether the engine runs on this thread, so that nothing is gained by collecting requests. */
  readonly isLocal?: boolean | undefined;
  /** Whether further requests must wait until the outstanding exchanges have ended. */
  readonly isPaused?: boolean;
  /** Sends exchanges in one write or call. If there are several, none of them is stateful, blocking or large. */
  send(batch: readonly Exchange[]): void;
  /** `abort` means that unsent data need not be flushed. No events follow. */
  close(abort: boolean): void;
}

/** The times that a database was erased for good, as at a logout. Nothing from before may be written or shown again. */
export interface Clears {
  readonly count: number;
  /** Called as soon as the client learns of one. They must not throw. */
  readonly listeners: Set<() => void>;
  /** Wipes a shared database, unless it turns out to have been cleared without this client's knowledge. */
  wipeKnown?(seed?: StringValues): Promise<void>;
}

/** String keys and their values. As a seed, they are the initial contents of a database that is wiped without an engine. */
export type StringValues = Readonly<Record<string, string>>;

/** Access to a few keys of a shared database while no engine serves this tab. */
export interface StartupAccess {
  /** Selects the keys. `listener` is called when {@link values} or {@link runEarly} have news. Returns a function that stops it. */
  watch(keys: readonly string[], listener: () => void): () => void;
  /** Those of the keys that exist. Undefined if the engine has to be asked. */
  readonly values: StringValues | undefined;
  /**
   * Replaces the whole database with `seed`, if the store is still in the state that {@link values} describe. After
   * `"changed"`, read again. After `"unavailable"`, use the engine.
   */
  replace(seed: StringValues): Promise<"replaced" | "changed" | "unavailable">;
  /** Set while {@link replace} runs. */
  readonly replacing: Promise<unknown> | undefined;
  /** Runs a command once, if there is a leader but the client's own code has yet to arrive. */
  runEarly(args: Args): Promise<Reply> | undefined;
  /** Whether the engine has to come over the network. */
  readonly needsDownload: boolean;
  /** Resolves when commands can run for the first time. */
  readonly started: Promise<void>;
}

/** Keys of a cache whose values are outdated. */
export interface Invalidation {
  readonly database: number;
  readonly keys: readonly string[];
  /** A glob pattern for further keys. */
  readonly pattern?: string | undefined;
  /** If set, only the stored value and the results of loads that began before this time are outdated. */
  readonly replacesBefore?: number | undefined;
}

/** The invalidations of the caches in a shared database, from all tabs. */
export interface InvalidationLog {
  /** They get each invalidation, also from this tab. They must not throw. */
  readonly listeners: Set<(invalidation: Invalidation) => void>;
  /** Whether an engine may have run invalidations that the listeners did not get. */
  readonly mayHaveMissed: boolean;
  readonly hasEngine: boolean;
  /** Reports an invalidation that the caller sends to the engine. */
  announce(invalidation: Invalidation): void;
  /** Also makes the next engine run it, before any command. Returns false if that holds only while a tab stays open. */
  record(invalidation: Invalidation): boolean;
}

/** The cause of the `InterruptedError` of a write that a clearing has made obsolete. */
export const clearedCause = (): Error => Object.assign(new Error("the database was cleared"), { name: "ClearedError" });

/** The visits to a page. A write must not be sent during a later visit, when the user may have changed the data elsewhere. */
export interface Visits {
  /** How often the page was left. */
  readonly count: number;
  readonly isAway: boolean;
}

export const pageLeft = (): Error =>
  new ClosedError("the database", new Error("the page was left before the command was sent"));

export interface EndpointTraits extends ClientTraits {
  /** The network address of a server, which is the same for all of its clients. */
  readonly address?: string;
  readonly clears?: Clears;
  readonly startup?: StartupAccess;
  readonly invalidations?: InvalidationLog;
  /** Whether the client was opened without an engine, and none has served it yet. */
  readonly isStarting?: () => boolean;
  /** Whether commands are waiting for an engine, and the store has no data. It ignores the writes that are waiting. */
  readonly isColdStart?: () => boolean;
}

/** A database that connections can be opened to. */
export interface Endpoint {
  /** Names it in errors, as in "the server". */
  readonly name: string;
  /** Passed on to the clients of this endpoint. */
  readonly traits?: EndpointTraits;
  /** Opens a connection that speaks RESP3 after the handshake. No event is reported before this returns. */
  open(events: ConnectionEvents, role: Role): Connection;
  /** Commands that must succeed on each new connection before any other is sent. */
  readonly handshake?: readonly Args[];
  /** How long commands wait for a connection, in milliseconds. Default: no limit. */
  readonly connectTimeout?: number;
  /** How long a connection may be silent while a reply is due, in milliseconds. Default: no limit. */
  readonly commandTimeout?: number;
  /** How often a request is resent, if not the default. */
  readonly maxRetries?: number;
  /** The longest delay between attempts to connect, before jitter, if not the default. */
  readonly maxBackoff?: number;
  /** Whether the transport notices a dead connection itself, so that an idle session sends no PING. */
  readonly hasHeartbeats?: boolean;
  readonly visits?: Visits;
  /** Limit on the connections that blocking commands and transactions use at once. Default: no limit. */
  readonly maxConnections?: number;
  /** Whether pooled connections are closed after each use, instead of staying open for the next. */
  readonly closesIdle?: boolean;
  /** Whether a shared connection answers a command that would block with `NEEDS_SESSION`, instead of blocking. */
  readonly refusesBlocking?: boolean;
  /** Whether the engine is in this thread, so that closing a connection cancels its blocking command at once. */
  readonly cancelsByClosing?: boolean;
  /** Set while such an engine holds replies back until a commit. Closing would drop them. It never rejects. */
  readonly pendingCommit?: Promise<void> | undefined;
  /** Whether this is a server at a network address, which may lead to another server after a failover. */
  readonly isServer?: boolean;
  /** Maintained by the core: the last attempts to connect failed. Commands then fail with their first attempt. */
  isDown?: boolean;
  /** Maintained by the core: the requests of the current tick. */
  collector?: { schedule(send: () => void): void; flush(): void };
  /** Resolves when all writes so far are durable. `answered` waits for the caller's requests so far. Default: WAITAOF. */
  durable?(answered?: () => Promise<void>): Promise<void>;
}

/** Checks a timeout option. Returns Infinity for 0, which disables the timeout. */
export function timeoutOption(name: string, given: Duration): number {
  return milliseconds(given, name) || Infinity;
}
