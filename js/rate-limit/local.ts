// The "local" fallback: the counters that an isolate keeps for all of its limiters, which may be created per request.
//
// Requests that the database allows are counted too, or each outage would begin with a new quota. The database has those
// counts, so they are evicted freely. A counter that the fallback has used is pinned until its quota has returned, so that
// a flood of other identifiers cannot reset it. An identifier that cannot be pinned is refused.
import { ReplyStore, type StoredEntry } from "../client/core/reply-store.js";
import { Counter } from "./counter.js";
import type { Rule } from "./options.js";
import { MAX_AGE_MS } from "./refusals.js";
import type { Decision } from "./script.js";

const RECENT_LIMITS = { maxEntries: 5_000, maxBytes: Infinity };

const MAX_PINNED = 20_000;

/** A search for unused counters visits all of them, so a flood must not cause one for each request. */
const SWEEP_INTERVAL_MS = 1_000;

interface Entry extends StoredEntry {
  readonly counter: Counter;
  /** When the fallback last counted a request, which the database may not know of. */
  fellBackAt: number;
}

const NO_KEYS: readonly string[] = [];

const recent = /* @__PURE__ */ new ReplyStore<Entry>();
const pinned = new Map<string, Entry>();
let sweptAt = -Infinity;

let lastReading = 0;
let elapsedMs = 0;

/** A clock that stands still when the system's is set back. */
function now(): number {
  const reading = Date.now();
  elapsedMs += Math.max(reading - lastReading, 0);
  lastReading = reading;
  return elapsedMs;
}

const find = (id: string): Entry | undefined => pinned.get(id) ?? recent.get(id);

function newEntry(id: string, rules: readonly Rule[]): Entry {
  return { id, keys: NO_KEYS, size: 0, counter: new Counter(rules), fellBackAt: -Infinity };
}

function makeRoom(time: number): boolean {
  if (pinned.size >= MAX_PINNED && time - sweptAt >= SWEEP_INTERVAL_MS) {
    sweptAt = time;
    for (const [id, { counter }] of pinned) if (counter.isUnused(time)) pinned.delete(id);
  }
  return pinned.size < MAX_PINNED;
}

/** Decides in place of the database. With `counts`, an allowed cost is added. */
export function decideLocally(id: string, rules: readonly Rule[], cost: number, counts: boolean): Decision {
  const time = now();
  if (!pinned.has(id) && !makeRoom(time)) return [SWEEP_INTERVAL_MS, ...rules.flatMap(() => [0, SWEEP_INTERVAL_MS])];
  const entry = find(id) ?? newEntry(id, rules);
  const decision = entry.counter.decide(cost, counts, time);
  if (counts && decision[0] === 0) entry.fellBackAt = time;
  if (!entry.counter.isUnused(time)) pinned.set(id, entry);
  return decision;
}

/**
 * Counts a request that the database has allowed. In a burst, some calls fail while others succeed, and each side would
 * grant the whole quota. So this returns a refusal if the fallback has just used it up.
 */
export function countLocally(id: string, rules: readonly Rule[], cost: number): Decision | undefined {
  const time = now();
  let entry = find(id);
  if (!entry) {
    entry = newEntry(id, rules);
    recent.add(entry, RECENT_LIMITS);
  }
  const decision = entry.counter.decide(cost, true, time);
  return decision[0] > 0 && time - entry.fellBackAt < MAX_AGE_MS ? decision : undefined;
}

export function resetLocally(id: string): void {
  pinned.delete(id);
  const entry = recent.get(id);
  if (entry) recent.delete(entry);
}
