// A lock that works while a majority of several independent databases responds. Each holder gets a higher fencing token
// than the last. A receiver that rejects lower tokens keeps out a holder that paused and lost the lock.
// For a single database, use the simple lock.
// Needs Lua, and databases that persist their data and do not evict keys. Otherwise a lock or token can be issued twice.
import { isTemporary } from "./retry.mjs";

const TAKE =
  "if not redis.call('SET', KEYS[1], ARGV[1], 'NX', 'PX', ARGV[2]) then return 0 end return redis.call('INCR', KEYS[2])";
const RAISE =
  "if redis.call('GET', KEYS[1]) ~= ARGV[1] then return 0 end if tonumber(redis.call('GET', KEYS[2])) < tonumber(ARGV[2]) then redis.call('SET', KEYS[2], ARGV[2]) end return 1";
const RELEASE = "if redis.call('GET', KEYS[1]) ~= ARGV[1] then return 0 end return redis.call('DEL', KEYS[1])";

/**
 * @param {import("cachelet").AsyncClient[]} databases An odd number of databases, each on its own machine.
 * @param {{ ttl?: number, prefix?: string, timeout?: number }} [options]
 *   `timeout` limits the wait for each reply, in milliseconds.
 */
export function redlock(databases, { ttl = 10_000, prefix = "redlock:", timeout = 500, ...unknown } = {}) {
  for (const option in unknown)
    throw new TypeError(`redlock() has no option "${option}". Its options are ttl, prefix, timeout`);
  const majority = Math.floor(databases.length / 2) + 1;
  const [take, raise, release] = [TAKE, RAISE, RELEASE].map((text) =>
    databases.map((db) => db.script(text, { keys: 2 })),
  );
  /** Runs a script on every database. One that fails or does not respond in time counts as 0. */
  const ask = async (/** @type {typeof take} */ scripts, /** @type {(string | number)[]} */ ...args) => {
    /** @type {ReturnType<typeof setTimeout> | undefined} */
    let timer;
    /** @type {Error[]} */
    const refusals = [];
    const fail = (/** @type {Error} */ error) => {
      if (error.name === "ReplyError" && !isTemporary(error)) refusals.push(error);
      return 0;
    };
    const late = new Promise((done) => (timer = setTimeout(() => done(0), timeout)));
    const replies = await Promise.all(
      scripts.map((run) => Promise.race([Promise.resolve(run(...args)).then(Number, fail), late])),
    );
    clearTimeout(timer);
    // Errors such as missing Lua support or permissions must not look like a lock that is always taken.
    if (refusals.length > 0 && databases.length - refusals.length < majority) throw refusals[0];
    return replies;
  };
  /** Acquires a lock, or returns null if no majority grants it. `until` is its expiration time on the local clock. */
  return async (/** @type {string} */ name) => {
    const [token, keys, start] = [crypto.randomUUID(), [`${prefix}{${name}}`, `${prefix}{${name}}:fence`], Date.now()];
    const free = () => ask(release, ...keys, token);
    let isHeld = false;
    try {
      const grants = await ask(take, ...keys, token, ttl);
      if (grants.filter((grant) => grant > 0).length < majority) return null;
      // A majority stores the token before it is used, so the next holder gets a higher one.
      const fence = Math.max(...grants);
      const stored = await ask(raise, ...keys, token, fence);
      const until = start + ttl * 0.99 - 2;
      isHeld = stored.filter((reply) => reply === 1).length >= majority && Date.now() < until;
      return isHeld ? { fence, until, release: free } : null;
    } finally {
      if (!isHeld) await free();
    }
  };
}
