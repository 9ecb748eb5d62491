// Reads and writes any number of string keys, for the Keyv and unstorage adapters. The keys may be in any hash slots.
import type { AsyncClient } from "../index.js";

/** Keys per round trip. It limits the size of a message, and how long other clients wait. */
const BATCH = 250;

export interface Write {
  key: string;
  value: string | Uint8Array;
  ttlMs: number | undefined;
}

export function* batchesOf<T>(items: readonly T[]): Generator<T[], void, undefined> {
  for (let start = 0; start < items.length; start += BATCH) yield items.slice(start, start + BATCH);
}

/** The options of SET for a TTL. 0 and Infinity mean no expiry, and a negative TTL has already expired. */
export function expiryOf(ttlMs: number | undefined): { px?: number } | { pxat: number } {
  if (!ttlMs || ttlMs > Number.MAX_SAFE_INTEGER) return {};
  return ttlMs < 0 ? { pxat: 1 } : { px: Math.ceil(ttlMs) };
}

export async function readMany(db: AsyncClient, keys: readonly string[]): Promise<(string | null)[]> {
  const values: (string | null)[] = [];
  for (const batch of batchesOf(keys)) values.push(...(await db.mget(batch)));
  return values;
}

export async function writeMany(db: AsyncClient, writes: readonly Write[]): Promise<void> {
  for (const batch of batchesOf(writes)) {
    const pipeline = db.pipeline();
    for (const { key, value, ttlMs } of batch) pipeline.set(key, value, expiryOf(ttlMs));
    await pipeline.exec();
  }
}

/** Runs EXISTS or UNLINK for each key, and returns which keys existed. */
export async function forEachKey(
  db: AsyncClient,
  command: "exists" | "unlink",
  keys: readonly string[],
): Promise<boolean[]> {
  const existed: boolean[] = [];
  for (const batch of batchesOf(keys)) {
    const pipeline = db.pipeline();
    for (const key of batch) pipeline[command](key);
    for (const count of (await pipeline.exec()) as unknown[]) existed.push(count === 1);
  }
  return existed;
}
