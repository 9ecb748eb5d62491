// Many commands in one trip to the database: as fast as one, where the database is in another thread, another tab or a Durable Object.
// Not for what must happen together: others may come in between. `multi()` is the same with that promise. And not with `open()`'s own
// client, whose commands cost no trip.

/**
 * Reads the hashes of many keys, `batch` in a trip, so that no single one holds up everybody else; null for those that are not there.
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
