// Delays that grow between attempts.

/** Exponential backoff without jitter: `firstMs` for attempt 0, and twice as long for each later one, up to `maxMs`. */
export function doublingDelay(attempt: number, firstMs: number, maxMs = Infinity): number {
  return Math.min(firstMs * 2 ** attempt, maxMs);
}

/**
 * Exponential backoff with jitter, after so many consecutive failures. The first failure has no delay. Jitter keeps
 * clients from returning all at once, and makes the delay up to twice as long, also beyond `maxMs`.
 */
export function backoff(failures: number, firstMs: number, maxMs: number): number {
  if (failures <= 1) return 0;
  return doublingDelay(failures - 2, firstMs, maxMs) * (1 + Math.random());
}
