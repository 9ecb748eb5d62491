// The cheapest rate limiter: one counter for each client and time window.
// It allows up to twice the limit around the end of a window. If such bursts matter, use the sliding window.
// Needs Lua.

/** @param {import("cachelet").AsyncClient} db */
export function fixedWindow(db, { limit = 100, seconds = 60, prefix = "fixed:" } = {}) {
  if (!(limit >= 0 && seconds > 0)) throw new RangeError("limit must be 0 or more, and seconds must be positive");
  const count = db.script(
    `local count = (redis.call('GET', KEYS[1]) or 0) + 1
     if count == 1 then redis.call('SET', KEYS[1], 1, 'PX', ARGV[1])
     elseif count <= tonumber(ARGV[2]) then redis.call('INCR', KEYS[1]) end
     return { count, redis.call('PTTL', KEYS[1]) }`,
    { keys: 1 },
  );
  /** Counts a request of the client `who`, unless it is rejected. */
  return async (/** @type {string} */ who) => {
    const [made, left] = /** @type {number[]} */ (await count(prefix + who, Math.ceil(seconds * 1000), limit));
    return {
      allowed: made <= limit,
      remaining: Math.max(limit - made, 0),
      retryAfter: made <= limit ? 0 : left / 1000,
    };
  };
}
