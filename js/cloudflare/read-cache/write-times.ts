// When this isolate last wrote each key. A write cannot remove entries from the shared level, because another isolate
// may store an older reply at any time. Their times are compared with these instead.
//
// Memory is bounded by making old records coarser: from a key to its prefix, and from there to all keys. A rate limiter
// that writes a key for each visitor therefore affects only its own prefix.
import { writeTracking } from "./entries.js";

const MAX_KEYS = 2_048;
const MAX_PREFIXES = 256;

/** By the names of `indexKeys()`, oldest first. */
const byKey = new Map<string, number>();
const byPrefix = new Map<string, number>();

/** The database, and the key up to its first colon. Keys without a colon have the empty prefix. */
const prefixOf = (name: string) => /^[^\n]*\n?(?:[^:]*:)?/.exec(name)![0];

/** Returns the record that was removed to make space, if any. */
function add(times: Map<string, number>, record: [string, number], limit: number): [string, number] | undefined {
  times.delete(record[0]);
  times.set(...record);
  const oldest = times.size > limit ? times.entries().next().value : undefined;
  if (oldest) times.delete(oldest[0]);
  return oldest;
}

// This runs at load time, because middleware can write before the first call of dataCenterCache().
writeTracking.record = (name) => {
  const key = add(byKey, [name, Date.now()], MAX_KEYS);
  const prefix = key && add(byPrefix, [prefixOf(key[0]), key[1]], MAX_PREFIXES);
  if (prefix) writeTracking.unrecordedAt = prefix[1];
};

/** A time since which none of the names has been written. */
export const lastWrite = (names: readonly string[]): number =>
  names.reduce(
    (latest, name) => Math.max(latest, byKey.get(name) ?? byPrefix.get(prefixOf(name)) ?? latest),
    writeTracking.unrecordedAt,
  );
