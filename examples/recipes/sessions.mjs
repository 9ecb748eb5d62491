// Sessions of a web program: each ends when nobody has used it for a while.
// Not for what must outlive the database, such as orders; nor where every server must honour a session without asking: sign a token then.

/** @param {import("cachelet").AsyncClient} db */
export function sessions(db, { ttl = 1800, prefix = "session:" } = {}) {
  return {
    /** Begins a session; answers its id, for a cookie. Make a new one when somebody signs in, so that nobody can plant an id. */
    async begin(/** @type {Record<string, string | number>} */ data) {
      const id = crypto.randomUUID();
      await db
        .multi()
        .hset(prefix + id, data)
        .expire(prefix + id, ttl)
        .exec();
      return id;
    },
    /** What a session holds, and another `ttl` seconds for it; null when it is over. */
    async read(/** @type {string} */ id) {
      const [data] = (await db
        .multi()
        .hgetall(prefix + id)
        .expire(prefix + id, ttl)
        .exec()) ?? [{}];
      return Object.keys(data).length > 0 ? data : null;
    },
    /** Changes some fields; false when the session is over, which this does not begin again. */
    async write(/** @type {string} */ id, /** @type {Record<string, string | number>} */ data) {
      const write = db.script(
        "if redis.call('EXISTS', KEYS[1]) == 0 then return 0 end redis.call('HSET', KEYS[1], unpack(ARGV)) return 1",
        { keys: 1 },
      );
      return (await write(prefix + id, ...Object.entries(data).flat())) === 1;
    },
    end: (/** @type {string} */ id) => db.del(prefix + id),
  };
}
