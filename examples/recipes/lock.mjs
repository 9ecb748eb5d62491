// A lock with one holder at a time. It expires, so a holder that crashes does not block the others.
// A holder that pauses for longer than `ttl` loses the lock without noticing. If work must never run twice, also use the
// fencing token of the Redlock recipe, or a unique constraint where you write.
// Needs Lua.
import { retryOnce } from "./retry.mjs";

const OWNED = "if redis.call('GET', KEYS[1]) ~= ARGV[1] then return 0 end ";

/** @param {import("cachelet").AsyncClient} db */
export function locks(db, { ttl = 10_000, prefix = "lock:" } = {}) {
  const release = db.script(`${OWNED} return redis.call('DEL', KEYS[1])`, { keys: 1 });
  const extend = db.script(`${OWNED} return redis.call('PEXPIRE', KEYS[1], ARGV[2])`, { keys: 1 });
  // If the reply to SET is lost, the caller may hold the lock already. It then gets the full TTL again.
  const acquireAgain = db.script(
    `local holder = redis.call('GET', KEYS[1])
     if holder and holder ~= ARGV[1] then return false end
     return redis.call('SET', KEYS[1], ARGV[1], 'PX', ARGV[2])`,
    { keys: 1 },
  );
  /** Acquires a lock for `ttl` milliseconds. Returns null if it has another holder. */
  return async (/** @type {string} */ name) => {
    const [key, token] = [prefix + name, crypto.randomUUID()];
    const reply = await retryOnce(
      () => db.set(key, token, { nx: true, px: ttl }),
      () => acquireAgain(key, token, ttl),
    );
    if (reply === null) return null;
    return {
      /** Holds the lock for `ttl` milliseconds from now. Returns false if it was lost. */
      extend: async () => (await retryOnce(() => extend(key, token, ttl))) === 1,
      /** Releases the lock. Returns false if it had expired, or was released by an attempt whose reply was lost. */
      release: async () => (await retryOnce(() => release(key, token))) === 1,
    };
  };
}
