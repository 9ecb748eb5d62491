// The cheapest rate limiter: one counter for each client and time window.
// It allows up to twice the limit around the end of a window. If such bursts matter, use the sliding window.
// Needs Lua.

/** @param {import("cachelet").AsyncClient} db */
export function fixedWindow(db, { limit = 100, seconds = 60, prefix = "fixed:" } = {}) {
  const count = db.script(
    `local count = redis.call('INCR', KEYS[1])
     if count == 1 then redis.call('PEXPIRE', KEYS[1], ARGV[1]) end
     return { count, redis.call('PTTL', KEYS[1]) }`,
    { keys: 1 },
  );
  /** Counts a request of the client `who`. */
  return async (/** @type {string} */ who) => {
    const [made, left] = /** @type {number[]} */ (await count(prefix + who, Math.ceil(seconds * 1000)));
    return {
      allowed: made <= limit,
      remaining: Math.max(limit - made, 0),
      retryAfter: made <= limit ? 0 : left / 1000,
    };
  };
}
