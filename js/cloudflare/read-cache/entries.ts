// The replies that an isolate has cached, for all of its databases. Entries are plain data, because requests can share
// neither promises nor timers.
import type { Args } from "../../client/core/endpoint.js";
import { isText, readsOneKey } from "../../client/core/cacheable.js";
import { declaredKeys } from "../../client/core/declared-keys.js";
import { ReplyStore, type StoredEntry } from "../../client/core/reply-store.js";
import { isRepeatable } from "../../client/core/traits.js";
import { membersOf, word } from "../../client/names.js";
import { SCRIPTS, SWEEPS } from "../../generated/reads.js";
import type { Reply } from "../../resp/codec.js";
import { readText } from "../../resp/text.js";
import { currentMoment, type Moment } from "../sync-token.js";

/** The replies to a list of reads that ran together. */
export interface Entry extends StoredEntry {
  readonly sent: Moment;
  /** When the first of its keys expires. */
  expiresAt: number;
  /** Missing while the call is outstanding. */
  replies?: Reply[];
  /** In milliseconds. Only the shared level measures it. */
  callDuration?: number;
  /** Set if it will never have replies, so that waiting readers look for another entry. */
  isAbandoned?: boolean;
}

/** An entry whose call is about to be sent. */
export const newEntry = (id: string, keys: readonly string[]): Entry => ({
  id,
  keys,
  size: 0,
  sent: currentMoment(),
  expiresAt: Infinity,
});

export const entries = new ReplyStore<Entry>();

/** A call that is outstanding for this long may have been cancelled with its request, so one reader repeats it. */
const TAKEOVER_MS = 250;

/** The longest that a reader waits for the calls of others. */
export const MAX_WAIT_MS = 1_000;

export const MAX_POLL_INTERVAL_MS = 8;

export const isOverdue = (entry: Entry): boolean => !entry.replies && Date.now() - entry.sent.time >= TAKEOVER_MS;

/** Returns an entry that may be served, or whose call is worth waiting for. */
export function findFresh(id: string, maxStale: number): Entry | undefined {
  const entry = entries.get(id);
  const now = Date.now();
  // The difference is negative if the clock was set back.
  const isFresh = entry && Math.abs(now - entry.sent.time) < maxStale && now < entry.expiresAt;
  return isFresh && !isOverdue(entry) ? entry : undefined;
}

/** Longer keys are not cached, so that a write need not look up its long arguments. */
const MAX_KEY_LENGTH = 1024;

/** A key with these characters can also be written under another spelling. */
const AMBIGUOUS = /[\p{Cs}\uFFFD]/u;

/** A script may write keys that it does not declare, and EXEC runs commands that were sent earlier. */
const mayChangeAnyKey = membersOf(`${SWEEPS} ${SCRIPTS} exec`);

/** The keys that commands read, or undefined if their replies cannot be cached. */
export function keysReadBy(commands: readonly Args[]): string[] | undefined {
  const keys = new Set<string>();
  for (const args of commands) {
    const name = word(args[0]);
    const end = name === "mget" || name === "exists" ? args.length : name === "pttl" || readsOneKey(args) ? 2 : 0;
    if (end === 0 || args.length < 2 || !isText(args)) return undefined;
    for (const key of args.slice(1, end).map(String)) {
      if (key.length > MAX_KEY_LENGTH || AMBIGUOUS.test(key)) return undefined;
      keys.add(key);
    }
  }
  return [...keys];
}

/** The keys that commands may change. Any argument of a write counts as one. */
export function keysWrittenBy(commands: readonly Args[]): Set<string> | "all" {
  const keys = new Set<string>();
  for (const args of commands) {
    const declared = declaredKeys(args);
    if (!declared && mayChangeAnyKey(args)) return "all";
    for (const arg of declared ?? (isRepeatable(args) ? [] : args.slice(1))) {
      if (typeof arg !== "object") {
        if (String(arg).length <= MAX_KEY_LENGTH) keys.add(String(arg));
      } else if (arg.length <= 3 * MAX_KEY_LENGTH) keys.add(readText(arg, 0, arg.length));
    }
  }
  return keys;
}

/** The names under which an entry is indexed: its database, and each key in that database. */
export const indexKeys = (identity: string, keys: Iterable<string>): string[] => [
  identity,
  ...Array.from(keys, (key) => `${identity}\n${key}`),
];

/** Reports writes to write-times.ts, which a bundle may load late or not at all. */
export const writeTracking: {
  record?: (name: string) => void;
  /** The time of the latest write whose keys are unknown. */
  unrecordedAt: number;
} = { unrecordedAt: 0 };

/** Deletes the entries that depend on keys, whichever database number they were read from. */
export function invalidate(identity: string, keys: Iterable<string> | "all"): void {
  for (const name of keys === "all" ? [identity] : indexKeys(identity, keys).slice(1)) {
    entries.invalidate(name);
    writeTracking.record?.(name);
  }
}
