// An exact rate limiter: at most `limit` requests in any period of `seconds`.
// It stores every allowed request for that period, so use the token bucket for limits of many thousands.
// Needs Lua.

/** @param {import("cachelet").AsyncClient} db */
export function slidingWindow(db, { limit = 100, seconds = 60, prefix = "sliding:" } = {}) {
  if (!(limit >= 0 && seconds > 0)) throw new RangeError("limit must be 0 or more, and seconds must be positive");
  const take = db.script(
    `local time = redis.call('TIME')
     local now = time[1] * 1000000 + time[2]
     redis.call('ZREMRANGEBYSCORE', KEYS[1], '-inf', now - ARGV[2] * 1000000)
     local made = redis.call('ZCARD', KEYS[1])
     if made >= tonumber(ARGV[1]) then
       local excess = math.floor(made - ARGV[1])
       local first = redis.call('ZRANGE', KEYS[1], excess, excess, 'WITHSCORES')[2] or now
       return { 0, 0, math.ceil((first + ARGV[2] * 1000000 - now) / 1000) }
     end
     redis.call('ZADD', KEYS[1], now, ARGV[3])
     redis.call('PEXPIRE', KEYS[1], math.ceil(ARGV[2] * 1000))
     return { 1, ARGV[1] - made - 1, 0 }`,
    { keys: 1 },
  );
  /** Counts a request of the client `who`, unless it is rejected. */
  return async (/** @type {string} */ who) => {
    const [allowed, remaining, wait] = /** @type {number[]} */ (
      await take(prefix + who, limit, seconds, crypto.randomUUID())
    );
    return { allowed: allowed === 1, remaining, retryAfter: wait / 1000 };
  };
}
