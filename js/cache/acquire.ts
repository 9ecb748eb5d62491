// Decides which caller loads a missing value. The others wait for it, in this process or in any other.
import { doublingDelay } from "../timing/backoff.js";
import { timeoutException } from "../timing/timeouts.js";
import { sleep } from "../timing/timers.js";
import type { Encoded } from "./codec.js";
import { decodeOutcome, type Outcome } from "./outcome.js";
import type { CacheRecord, Stamps } from "./record.js";
import type { Contents, Extras, Hints, Lease, Store, Tagging } from "./store.js";

/** How long after its `loadTimeout` the holder of a lock has to report the outcome. */
const GRACE_MS = 500;

const FIRST_POLL_INTERVAL_MS = 2;
const MAX_POLL_INTERVAL_MS = 100;

/** A cached value. `text` is the whole entry. */
export interface Hit {
  readonly kind: "hit";
  readonly value: unknown;
  readonly encoded: Encoded;
  readonly isFresh: boolean;
  readonly text: string;
  /** Whether the caller had to wait for another's load. */
  readonly hasWaited?: boolean;
}

export type Acquired =
  | Hit
  /** The caller holds the lock, and must load the value. */
  | { readonly kind: "locked"; readonly stamps: Stamps }
  | Outcome;

export interface Request {
  readonly lease: Lease;
  readonly hints: Hints;
  readonly tagging: Tagging;
  readonly loadTimeout: number;
  /** What an earlier read found, if there was one. */
  readonly previous: Contents | undefined;
  /** Returns the value in `contents`, if there is a readable one. */
  toHit(contents: Contents): Hit | undefined;
}

/**
 * Returns the cached value, the lock, or the outcome of another caller's load. Rejects only if the database fails.
 *
 * A caller waits for one load at most `loadTimeout`. If that load is abandoned, it waits as long for one more.
 */
export async function acquire(store: Store, request: Request): Promise<Acquired> {
  const { lease, hints, tagging, loadTimeout, previous, toHit } = request;
  const maxWait = loadTimeout + GRACE_MS;
  const start = Date.now();
  /** When each lock of another caller was first seen. */
  const seen = new Map<string | undefined, number>();
  // Until a miss is certain, tags are only read, so that a hit writes nothing.
  let extras: Extras = previous ? {} : { claim: { lock: lease.lock, expected: null } };
  let contents = previous ?? (await store.read(lease.key, hints, extras));

  for (let polls = 0; ;) {
    const { text, record, outcome, refusal } = contents;
    if (text === lease.lock) return { kind: "locked", stamps: contents.stamps ?? (await store.stamp(tagging)) };
    const hit = contents === previous ? undefined : toHit(contents);
    if (hit) return seen.size > 0 ? { ...hit, hasWaited: true } : hit;
    if (outcome && seen.has(outcome.id)) return decodeOutcome(outcome);
    if (refusal) throw refusal;

    const lock = record?.kind === "lock" ? record : undefined;
    const now = Date.now();
    const waited = lock ? now - (seen.get(lock.id) ?? now) : 0;
    const isAbandoned = lock !== undefined && waited > timeoutOf(lock) + GRACE_MS;
    if ((waited > maxWait && !isAbandoned) || now - start > 2 * maxWait) {
      const what = `waiting for another load of ${JSON.stringify(lease.key)}`;
      return { kind: "failed", error: timeoutException(`${what} exceeded loadTimeout (${loadTimeout} ms)`) };
    }

    if (!lock || isAbandoned) {
      // An entry that is not valid UTF-8 never equals the string that was read from it.
      const isStuck = text !== null && text === extras.claim?.expected;
      if (isStuck) await store.delete([lease.key]);
      extras = { claim: { lock: lease.lock, expected: isStuck ? null : text }, tagging };
    } else if (seen.has(lock.id)) {
      await sleep(doublingDelay(polls++, FIRST_POLL_INTERVAL_MS, MAX_POLL_INTERVAL_MS));
      extras = { readsOutcome: true };
    } else {
      seen.set(lock.id, now);
      extras = { readsOutcome: true, awaitsOutcome: maxWait };
    }
    contents = await store.read(lease.key, hints, extras);
  }
}

const timeoutOf = (lock: CacheRecord): number => Number(lock.body) || 0;
