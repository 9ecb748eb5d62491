// At most so many requests in any stretch of time, to the millisecond.
// Not for limits of many thousands: every allowed request is remembered until its time is over. Use a token bucket for those.

/** @param {import("cachelet").AsyncClient} db */
export function slidingWindow(db, { limit = 100, seconds = 60, prefix = "sliding:" } = {}) {
  const take = db.script(
    `local time = redis.call('TIME')
     local now = time[1] * 1000000 + time[2]
     redis.call('ZREMRANGEBYSCORE', KEYS[1], '-inf', now - ARGV[2] * 1000000)
     local made = redis.call('ZCARD', KEYS[1])
     if made >= tonumber(ARGV[1]) then
       local first = redis.call('ZRANGE', KEYS[1], 0, 0, 'WITHSCORES')[2]
       return { 0, 0, math.ceil((first + ARGV[2] * 1000000 - now) / 1000) }
     end
     redis.call('ZADD', KEYS[1], now, ARGV[3])
     redis.call('EXPIRE', KEYS[1], ARGV[2])
     return { 1, ARGV[1] - made - 1, 0 }`,
    { keys: 1 },
  );
  /** Asks for a request of somebody; a refused one does not count. */
  return async (/** @type {string} */ who) => {
    const [allowed, remaining, wait] = /** @type {number[]} */ (
      await take(prefix + who, limit, seconds, crypto.randomUUID())
    );
    return { allowed: allowed === 1, remaining, retryAfter: wait / 1000 };
  };
}
