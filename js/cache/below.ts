// All keys below a prefix, for what keeps its own beside others'.
import type { Cachelet, AsyncClient } from "../index.js";

/** Keys that are read or removed in one trip. */
const BATCH = 1000;

/** The client that promises, of either. */
export const portableOf = (db: Cachelet | AsyncClient): AsyncClient => ("portable" in db ? db.portable() : db);

/** A pattern that a text fits, and nothing else. */
export const literally = (text: string): string => text.replace(/[\\*?[\]]/g, "\\$&");

/** The keys that fit a pattern, some at a time. */
export async function* matching(db: AsyncClient, match: string): AsyncGenerator<string[], void, undefined> {
  let keys: string[] = [];
  for await (const key of db.scanIterator({ match, count: BATCH })) {
    if (keys.push(key) < BATCH) continue;
    yield keys;
    keys = [];
  }
  if (keys.length > 0) yield keys;
}

/** Removes the keys that fit a pattern. */
export async function remove(db: AsyncClient, match: string): Promise<void> {
  for await (const keys of matching(db, match)) await db.unlink(keys);
}
