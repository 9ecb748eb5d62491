// A lock that one holder at a time has, and that frees itself when the holder dies.
// Not as the only guard of what must never happen twice: a holder that pauses for longer than `ttl` goes on without the lock, and does not
// notice. Let what you write to refuse such a late one, by the fencing token of the Redlock recipe, or with a unique key of its own.

const OWNED = "if redis.call('GET', KEYS[1]) ~= ARGV[1] then return 0 end ";

/** @param {import("cachelet").AsyncClient} db */
export function locks(db, { ttl = 10_000, prefix = "lock:" } = {}) {
  const release = db.script(`${OWNED} return redis.call('DEL', KEYS[1])`, { keys: 1 });
  const extend = db.script(`${OWNED} return redis.call('PEXPIRE', KEYS[1], ARGV[2])`, { keys: 1 });
  /** Takes a lock for `ttl` milliseconds; null when another has it. */
  return async (/** @type {string} */ name) => {
    const token = crypto.randomUUID();
    if ((await db.set(prefix + name, token, { nx: true, px: ttl })) === null) return null;
    return {
      /** Keeps it for `ttl` milliseconds from now; false when it was lost. */
      extend: async () => (await extend(prefix + name, token, ttl)) === 1,
      /** Gives it back, unless it is another's by now. */
      release: async () => (await release(prefix + name, token)) === 1,
    };
  };
}
