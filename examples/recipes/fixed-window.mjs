// At most so many requests in each stretch of time: one counter, and the cheapest limit there is.
// Not where a burst matters: around the end of a window there can be twice as many. The sliding window has no such gap.

/** @param {import("cachelet").AsyncClient} db */
export function fixedWindow(db, { limit = 100, seconds = 60, prefix = "fixed:" } = {}) {
  const count = db.script(
    `local count = redis.call('INCR', KEYS[1])
     if count == 1 then redis.call('EXPIRE', KEYS[1], ARGV[1]) end
     return { count, redis.call('PTTL', KEYS[1]) }`,
    { keys: 1 },
  );
  /** Counts a request of somebody. */
  return async (/** @type {string} */ who) => {
    const [made, left] = /** @type {number[]} */ (await count(prefix + who, seconds));
    return {
      allowed: made <= limit,
      remaining: Math.max(limit - made, 0),
      retryAfter: made <= limit ? 0 : left / 1000,
    };
  };
}
