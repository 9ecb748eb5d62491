// Many commands in one round trip, for a database in another thread, tab, server or Durable Object.
// Commands of other clients may run in between. Use `multi()` if they must not.

/**
 * Reads many hashes, and returns null for missing ones. Batches keep one large pipeline from delaying other clients.
 * @param {import("cachelet").AsyncClient} db
 * @param {string[]} keys
 */
export async function readAll(db, keys, { batch = 500 } = {}) {
  /** @type {(Record<string, string> | null)[]} */
  const found = [];
  for (let at = 0; at < keys.length; at += batch) {
    const pipeline = db.pipeline();
    for (const key of keys.slice(at, at + batch)) pipeline.hgetall(key);
    const replies = /** @type {Record<string, string>[]} */ (await pipeline.exec());
    for (const fields of replies) found.push(Object.keys(fields).length > 0 ? fields : null);
  }
  return found;
}
