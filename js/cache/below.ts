// Finds and deletes the keys with a given prefix, for layers that share a database with other data.
import { type ClientTraits, traitsOf } from "../client/backend.js";
import { isInProcess } from "../client/require-client.js";
import type { Cachelet, AsyncClient } from "../index.js";

/** Keys per round trip. */
const BATCH = 1000;

/** Returns the async client of a database, or the given async client. */
export const asyncClientOf = (db: Cachelet | AsyncClient): AsyncClient => (isInProcess(db) ? db.asyncClient() : db);

/** The traits of a client that belongs to one user's session. */
export interface ScopeTraits extends ClientTraits {
  /** Aborts when the session ends. Nothing may be loaded or shown for the client after that. */
  readonly scope?: AbortSignal;
}

export const scopeOf = (client: AsyncClient): AbortSignal | undefined => (traitsOf(client) as ScopeTraits).scope;

/** Escapes a string for use in a glob pattern. */
export const literally = (text: string): string => text.replace(/[\\*?[\]]/g, "\\$&");

/** Yields the keys that match a pattern, in batches. Like SCAN, it may repeat keys. */
export async function* matching(db: AsyncClient, match: string): AsyncGenerator<string[], void, undefined> {
  let keys: string[] = [];
  for await (const key of db.scanIterator({ match, count: BATCH })) {
    if (keys.push(key) < BATCH) continue;
    yield keys;
    keys = [];
  }
  if (keys.length > 0) yield keys;
}

/** Like {@link matching}, but yields each key once. It holds all of them in memory. */
export async function* distinct(db: AsyncClient, match: string): AsyncGenerator<string[], void, undefined> {
  const seen = new Set<string>();
  for await (const keys of matching(db, match)) yield keys.filter((key) => !seen.has(key) && seen.add(key));
}

/** Deletes the keys that match a pattern. */
export async function remove(db: AsyncClient, match: string): Promise<void> {
  for await (const keys of matching(db, match)) await db.unlink(keys);
}
