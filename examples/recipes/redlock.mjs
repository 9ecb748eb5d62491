// A lock that holds while more than half of several databases answer, with a number that only grows: whoever is written to keeps the
// highest that it has seen, and refuses lower ones. That is what keeps out a holder who paused and lost the lock.
// Not for a single database: the simple lock does that. Not on databases that forget when they restart: they would grant it twice.

const TAKE =
  "if not redis.call('SET', KEYS[1], ARGV[1], 'NX', 'PX', ARGV[2]) then return 0 end return redis.call('INCR', KEYS[2])";
const RAISE =
  "if redis.call('GET', KEYS[1]) ~= ARGV[1] then return 0 end if tonumber(redis.call('GET', KEYS[2])) < tonumber(ARGV[2]) then redis.call('SET', KEYS[2], ARGV[2]) end return 1";
const RELEASE = "if redis.call('GET', KEYS[1]) ~= ARGV[1] then return 0 end return redis.call('DEL', KEYS[1])";

/**
 * @param {import("cachelet").AsyncClient[]} databases an odd number of them, each on a machine of its own. Each answer may take `timeout` ms.
 * @param {{ ttl?: number, prefix?: string, timeout?: number, patience?: number }} [options]
 *   `patience` is a deprecated alias of `timeout`.
 */
export function redlock(databases, { ttl = 10_000, prefix = "redlock:", patience = 500, timeout = patience } = {}) {
  const most = Math.floor(databases.length / 2) + 1;
  const [take, raise, release] = [TAKE, RAISE, RELEASE].map((text) =>
    databases.map((db) => db.script(text, { keys: 2 })),
  );
  /** Runs a script on all; one that is gone, or does not answer in time, counts as a no. */
  const ask = async (/** @type {typeof take} */ scripts, /** @type {(string | number)[]} */ ...args) => {
    /** @type {ReturnType<typeof setTimeout> | undefined} */
    let timer;
    const late = new Promise((done) => (timer = setTimeout(() => done(0), timeout)));
    const answers = await Promise.all(
      scripts.map((run) => Promise.race([Promise.resolve(run(...args)).then(Number, () => 0), late])),
    );
    clearTimeout(timer);
    return answers;
  };
  /** Takes the lock; null when others have it. `until` is when it ends, by this machine's clock. */
  return async (/** @type {string} */ name) => {
    const [token, keys, begun] = [crypto.randomUUID(), [`${prefix}{${name}}`, `${prefix}{${name}}:fence`], Date.now()];
    const free = () => ask(release, ...keys, token);
    const grants = await ask(take, ...keys, token, ttl);
    const fence = Math.max(...grants);
    // The number is known to more than half before it is used: whoever comes next gets a higher one.
    const known = grants.filter((grant) => grant > 0).length >= most ? await ask(raise, ...keys, token, fence) : [];
    const until = begun + ttl * 0.99 - 2;
    if (known.filter((yes) => yes === 1).length >= most && Date.now() < until) return { fence, until, release: free };
    await free();
    return null;
  };
}
