// The refusals that an isolate remembers, for all of its limiters. Only time or a reset frees quota, so the database
// would repeat them. They are plain data, because the requests of a Worker can share neither promises nor timers.
import { ReplyStore, type StoredEntry } from "../client/core/reply-store.js";
import type { Decision } from "./script.js";

/** The longest that a refusal is remembered, and so the longest that a reset by another isolate goes unnoticed. */
export const MAX_AGE_MS = 10_000;

const LIMITS = { maxEntries: 5_000, maxBytes: Infinity };

interface Refusal extends StoredEntry {
  readonly cost: number;
  readonly decision: Decision;
  readonly receivedAt: number;
  readonly expiresAt: number;
  /** The latest reading of the clock while it applied. */
  seenAt: number;
}

const refusals = /* @__PURE__ */ new ReplyStore<Refusal>();

/** The number of resets so far. A reply that was under way during a reset may be out of date. */
let resets = 0;

/**
 * Between tests, `reset()` of `cloudflare:test` deletes the objects' storage but keeps the isolate, which only a call
 * could notice. A remembered refusal would then fail the next test, and saving calls is worth nothing there.
 */
export const isVitest = (): boolean => "__vitest_worker__" in globalThis;

/** Returns a refusal that still applies to this cost. */
export function findRefusal(id: string, cost: number): { decision: Decision; ageMs: number } | undefined {
  const refusal = refusals.get(id);
  if (!refusal || cost < refusal.cost) return undefined;
  const now = Date.now();
  // A clock that was set back would prolong the refusal.
  if (now < refusal.seenAt || now >= refusal.expiresAt) return void refusals.delete(refusal);
  refusal.seenAt = now;
  return { decision: refusal.decision, ageMs: now - refusal.receivedAt };
}

/** Call this before asking the database, and pass its decision to the returned function. */
export function expectDecision(id: string, cost: number): (decision: Decision) => void {
  const sentAt = Date.now();
  const resetsBefore = resets;
  return (decision) => {
    const [waitMs] = decision;
    // After a lower cost was allowed, a refusal would overstate the remaining quota.
    if (waitMs === 0) return forget(id);
    const receivedAt = Date.now();
    if (resets !== resetsBefore || receivedAt < sentAt || isVitest()) return;
    // Counting from the request means that a slow reply cannot prolong the refusal.
    const expiresAt = sentAt + Math.min(waitMs, MAX_AGE_MS);
    refusals.add({ id, keys: [], size: 0, cost, decision, receivedAt, expiresAt, seenAt: receivedAt }, LIMITS);
  };
}

export function noteReset(id: string): void {
  resets++;
  forget(id);
}

function forget(id: string): void {
  const refusal = refusals.get(id);
  if (refusal) refusals.delete(refusal);
}
