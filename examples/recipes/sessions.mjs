// Web sessions with sliding expiration: each expires when it has not been used for `ttl` seconds.
// Do not store data here that must outlive the database, such as orders. If servers must accept a session without
// asking the database, use a signed token instead.
// write() needs Lua.
import { retryOnce } from "./retry.mjs";

/** @param {import("cachelet").AsyncClient} db */
export function sessions(db, { ttl = 1800, prefix = "session:" } = {}) {
  const update = db.script(
    "if redis.call('EXISTS', KEYS[1]) == 0 then return 0 end redis.call('HSET', KEYS[1], unpack(ARGV)) return 1",
    { keys: 1 },
  );
  return {
    /** Creates a session and returns its ID, for a cookie. Create a new one at each login, to prevent session fixation. */
    async begin(/** @type {Record<string, string | number>} */ data) {
      const id = crypto.randomUUID();
      const key = prefix + id;
      await retryOnce(() => db.multi().hset(key, data).expire(key, ttl).exec());
      return id;
    },
    /** Returns a session's fields and renews it for `ttl` seconds. Returns null if it has expired. */
    async read(/** @type {string} */ id) {
      const key = prefix + id;
      const [data] = (await retryOnce(() => db.multi().hgetall(key).expire(key, ttl).exec())) ?? [{}];
      return Object.keys(data).length > 0 ? data : null;
    },
    /** Changes some fields. If the session has expired, it returns false and does not create it again. */
    async write(/** @type {string} */ id, /** @type {Record<string, string | number>} */ data) {
      return (await retryOnce(() => update(prefix + id, ...Object.entries(data).flat()))) === 1;
    },
    end: (/** @type {string} */ id) => retryOnce(() => db.del(prefix + id)),
  };
}
