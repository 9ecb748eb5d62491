// What tabs that share a keyspace say to each other, and how long they wait for an answer.
//
// All of them hear the notices on one BroadcastChannel. The tab that leads and each other one have a channel of their own, in
// which order is kept; a tab without commands on their way says nothing there. Web Locks say who lives:
//
//   cachelet-tabs:NAME          held by the one that leads; the others stand in its queue, or steal it from one that is silent
//   cachelet-tabs:NAME:heir     held by the one that is about to steal
//   cachelet-tabs:NAME:MEMBER   held by each, so that the leader learns of its end
//
// Chromium gives the pages that open after `Clear-Site-Data` a new set of locks, while older pages keep theirs. Channels and the store
// stay shared. Each set then has its own holder of the leader's lock, so the later claim wins. The other holder follows, and keeps
// its lock so that the tabs in its queue follow too.
//
// Tabs of different releases meet after every deploy. A tab ignores messages and fields that it does not know. It neither follows
// nor serves a tab with another version of the protocol.
import type { Invalidation } from "../client/core/endpoint.js";
import type { Cleared } from "../database/store/attached.js";
import type { HeldOutput } from "./held-replies.js";
import type { InvalidationRecord } from "./invalidation-records.js";
import type { Summary } from "./summary.js";

/** Raise this only for a change that the previous release would misread. */
export const VERSION = 4;

/** The life of the data between two clearings. A store that an earlier release created has none until it is first cleared. */
export interface Generation extends Cleared {
  id: string;
  /** Why the wipe that began it could not erase the store. */
  error?: string;
  /** When the leader began to accept commands again, in milliseconds since 1970. */
  emptyUntil?: number;
}

/** The state of the store, as far as it can be read without an engine. */
export interface Preview {
  readonly generation: Generation | undefined;
  readonly isEmpty: boolean;
  /** Present only if it is valid. */
  readonly summary: Summary | undefined;
  /** The store has data, and the leader's engine is not in the browser's cache. */
  readonly needsDownload?: boolean;
}

/** Who took a leader's lock, and when, in milliseconds since 1970. */
export interface Claim {
  member: string;
  at: number;
}

/** What became of the requests on a link to an earlier leader. */
export interface Outcome {
  /** The last of that leader's effects that is stored. */
  effect: number;
  /** How many of its messages on the link it takes to have the replies for all stored effects. */
  messages: number;
}

/** Said to all. */
export type Notice =
  /** Who leads? */
  | { say: "who" }
  /** I do; `ready` once the keyspace is read back. `store` is the description of the leader's store. */
  | {
      say: "lead";
      term: string;
      ready: boolean;
      /** An erasure names none: see `eraser.ts`. */
      version?: number;
      /** Equal to `version`. Tabs of lower versions report an error when they see it. */
      oldestFollower?: number;
      isSlim?: boolean;
      claim: Claim;
      store?: string;
      /** From a leader that has opened the store and is not ready. */
      preview?: Preview | undefined;
    }
  /** A tab has replaced the generation `previous` without an engine, so no leader may follow to report it. */
  | { say: "erased"; previous: string; generation: Generation; preview?: Preview | undefined }
  /** See `invalidations.ts`. There are `records` if the tab has no engine. */
  | { say: "invalidated"; invalidation: Invalidation; records?: InvalidationRecord[]; isStored?: boolean }
  /** A tab with the full engine asks a slim leader to step down. */
  | { say: "yield"; term: string }
  /**
   * A member asks the leader of a term for a link. Each link has an ID, so a member can replace its link. `undecided` lists its
   * earlier links that have unanswered writes.
   */
  | { say: "join"; term: string; member: string; link: string; undecided: string[]; version: number };

/** From a member to the leader. Sessions are numbered by the member, commands too, over all its sessions. */
export type Ask =
  | ["open", session: number, waits: boolean]
  | ["send", session: number, command: number, bytes: Uint8Array, onlyReads: boolean]
  | ["close", session: number]
  /** A session's bytes were taken by whom they are for. */
  | ["took", session: number, bytes: number]
  | ["durable", id: number]
  | ["ping", id: number]
  /** The member wants to serve cached replies, or has stopped. A `send` that may write also stops it. */
  | ["lease"]
  | ["release"]
  /** Start a generation with this ID. The leader answers by beginning a new term. */
  | ["wipe", generation: string]
  /** The page is being left, and may still send its last writes. */
  | ["leaving"]
  | ["leave"];

/** The requests that need no sign of life in return. */
export const UNANSWERED: readonly Ask[0][] = ["close", "took", "lease", "release", "leaving"];

/** From the leader to a member. */
export type Answer =
  /** The link stands. No command of the member above that number has had an effect on what the leader read back. */
  | ["welcome", most: number, generation: Generation | undefined, outcomes: Record<string, Outcome>]
  | ["bytes", session: number, bytes: Uint8Array]
  /** See `held-replies.ts`. */
  | ["held", session: number, output: HeldOutput]
  /** This leader may acknowledge writes before they are stored. */
  | ["lossy"]
  /** The engine has ended a session. */
  | ["ended", session: number]
  | ["durable", id: number, error?: string]
  | ["pong", id: number]
  /** A command came, and its reply will take a while. */
  | ["got"]
  /** A write is waiting for the member to release its lease. */
  | ["revoke"]
  /**
   * The leader goes, having taken commands up to that number. `clean`: all replies are out, so that what has none still
   * waited and had no effect.
   */
  | ["bye", taken: number, clean: boolean];

/** How a leader was lost: what its `bye` said, or nothing. */
export interface Loss {
  taken: number;
  clean: boolean;
  /** This tab went away itself. */
  away?: boolean;
}

/** Most bytes of a session that its member has not taken. More wait in the engine, within its limits for connections. */
export const WINDOW = 1 << 20;

/** How long a tab waits for a successor after a leader's goodbye, and between its questions of who leads, in milliseconds. */
export const SILENCE = 300;

/** After this long without an answer a leader is suspected. A page that is merely busy usually responds sooner. */
export const UNRESPONSIVE_MS = 1850;

/** The suspected has this long to answer those who ask who leads. */
export const PROBE = 150;

/** While commands are on their way, a leader that said nothing for so long is asked for a sign of life. */
export const QUIET = 150;

/** The same while there are only waits and subscriptions. */
export const CALM = 1000;

/** A leader that did nothing for so long makes sure that it still leads before it answers. */
export const LEASE = 200;

/** How long a follower may serve cached replies after asking to, and so the longest that it can delay a write. */
export const READ_LEASE_MS = 100;

const prefix = "cachelet-tabs:";

/** Names of locks and channels. */
export const names = (name: string) => ({
  lead: prefix + name,
  heir: `${prefix}${name}:heir`,
  member: (id: string) => `${prefix}${name}:${id}`,
  link: (term: string, id: string) => `${prefix}${name}:${term}:${id}`,
});

export type Names = ReturnType<typeof names>;

export const newId = () => crypto.randomUUID().slice(0, 18);
