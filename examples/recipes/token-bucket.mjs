// A rate limiter that allows `perSecond` requests on average, and bursts of `size`. It stores two numbers per client.
// It does not enforce a strict quota: a full bucket and its refill together exceed the average rate.
// Needs Lua.

/** @param {import("cachelet").AsyncClient} db */
export function tokenBucket(db, { size = 20, perSecond = 5, prefix = "bucket:" } = {}) {
  if (!(size >= 0 && perSecond > 0)) throw new RangeError("size must be 0 or more, and perSecond must be positive");
  const take = db.script(
    `local time = redis.call('TIME')
     local now = time[1] + time[2] / 1000000
     local size, rate, cost = tonumber(ARGV[1]), tonumber(ARGV[2]), tonumber(ARGV[3])
     local kept = redis.call('HMGET', KEYS[1], 'tokens', 'at')
     local tokens = math.min(size, (kept[1] or size) + math.max(now - (kept[2] or now), 0) * rate)
     if not (tokens >= cost) then return { 0, math.floor(tokens), math.ceil((cost - tokens) / rate * 1000) } end
     tokens = tokens - cost
     redis.call('HSET', KEYS[1], 'tokens', string.format('%.6f', tokens), 'at', string.format('%.6f', now))
     redis.call('EXPIRE', KEYS[1], math.ceil(size / rate) + 1)
     return { 1, math.floor(tokens), 0 }`,
    { keys: 1 },
  );
  /** Takes `cost` tokens for the client `who`. A request that costs more than `size` is never allowed. */
  return async (/** @type {string} */ who, cost = 1) => {
    const [allowed, remaining, wait] = /** @type {number[]} */ (await take(prefix + who, size, perSecond, cost));
    return { allowed: allowed === 1, remaining, retryAfter: wait / 1000 };
  };
}
