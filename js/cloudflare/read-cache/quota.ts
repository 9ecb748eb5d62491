// Limits the calls that one request makes to the Cache API, through all of its clients. On the free plan, a request has
// 50 such calls, and shares them with the application's fetch().
//
// Requests have no ID. A handler's `ctx` leads to its request's count at once. Without it, finding the count means
// testing the recent requests one by one, which is slow, so their number is bounded.
import { border, isWorkers, type RequestContext } from "../../database/requests.js";

const MAX_CALLS = 20;

/** Less than `MAX_CALLS`, because a request whose lookups all miss must still be able to store replies. */
const MAX_LOOKUPS = 12;

/** All requests of a Durable Object look like one request without a `ctx`, so such a count must start again. */
const RENEWAL_MS = 60_000;

/** The end of a request cannot be observed. Beyond `MIN_TRACKED`, one that is idle for this long counts as ended. */
const IDLE_MS = 10_000;
const IDLE_WHEN_FULL_MS = 2_000;
const MIN_TRACKED = 16;
const MAX_TRACKED = 256;

interface Usage {
  readonly isCurrent: () => boolean;
  /** Whether the request has presented its own `ctx`. */
  hasContext: boolean;
  calls: number;
  lookups: number;
  startedAt: number;
  usedAt: number;
}

interface Ledger {
  /** Least recently used first. */
  readonly recent: Set<Usage>;
  /** The request that last used each context. */
  readonly byContext: WeakMap<RequestContext, Usage>;
}

/** A Worker can contain several copies of this module, as those built by OpenNext do. */
const LEDGER = Symbol.for("cachelet.cacheApiUsage");

/** Counts a call for the current request. Returns false if the call must be skipped. */
export function admitCall(context: RequestContext, kind: "lookup" | "update"): boolean {
  if (!isWorkers) return true;
  const usage = currentUsage(context);
  if (!usage) return false;
  if (!usage.hasContext && usage.usedAt - usage.startedAt >= RENEWAL_MS)
    Object.assign(usage, { calls: 0, lookups: 0, startedAt: usage.usedAt });
  if (usage.calls >= MAX_CALLS || (kind === "lookup" && usage.lookups >= MAX_LOOKUPS)) return false;
  usage.calls++;
  if (kind === "lookup") usage.lookups++;
  return true;
}

/** Returns undefined if too many requests are active to keep track of this one. */
function currentUsage(context: RequestContext): Usage | undefined {
  const ledgers = globalThis as { [LEDGER]?: Ledger };
  const { recent, byContext } = (ledgers[LEDGER] ??= { recent: new Set(), byContext: new WeakMap() });
  const now = Date.now();
  const last = byContext.get(context);
  // A client can outlive the request whose `ctx` it holds, so a `ctx` identifies a request only at its first use.
  const isOwnContext = !last && "passThroughOnException" in context;
  const isMatch = (other: Usage) => !(isOwnContext && other.hasContext) && other.isCurrent();
  let usage = last?.isCurrent() ? last : [...recent].reverse().find(isMatch);
  if (!usage) {
    forgetIdle(recent, now);
    if (recent.size >= MAX_TRACKED && !isOwnContext) return undefined;
    usage = { isCurrent: border(), hasContext: false, calls: 0, lookups: 0, startedAt: now, usedAt: now };
  }
  usage.hasContext ||= isOwnContext;
  usage.usedAt = now;
  byContext.set(context, usage);
  recent.delete(usage);
  if (recent.size < MAX_TRACKED) recent.add(usage);
  return usage;
}

function forgetIdle(recent: Set<Usage>, now: number): void {
  for (const usage of recent) {
    const idleMs = recent.size < MAX_TRACKED ? IDLE_MS : IDLE_WHEN_FULL_MS;
    if (recent.size <= MIN_TRACKED || Math.abs(now - usage.usedAt) < idleMs) return;
    recent.delete(usage);
  }
}
