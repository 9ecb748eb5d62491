// Combines the reads that live stores make in one tick.
import { batchesOf } from "../cache/bulk.js";
import type { AsyncClient } from "../index.js";

/**
 * Returns a function that collects the keys that are requested from an owner in one tick, and passes them to `read`
 * without duplicates. A request never joins a read that has begun, because that may predate a change.
 */
export function batched<Owner extends object, Extra, T>(
  read: (owner: Owner, requests: Map<string, Extra>) => Map<string, Promise<T>>,
): (owner: Owner, key: string, extra: Extra) => Promise<T> {
  const pending = new WeakMap<Owner, { requests: Map<string, Extra>; results: Promise<Map<string, Promise<T>>> }>();
  return (owner, key, extra) => {
    let batch = pending.get(owner);
    if (!batch) {
      const requests = new Map<string, Extra>();
      const results = Promise.resolve().then(() => (pending.delete(owner), read(owner, requests)));
      pending.set(owner, (batch = { requests, results }));
    }
    batch.requests.set(key, extra);
    return batch.results.then((results) => results.get(key)!);
  };
}

/** Like GET, but all keys of a tick are read by MGET in one round trip. */
export const getBatched = batched<AsyncClient, void, string | null>((client, requests) => {
  const results = new Map<string, Promise<string | null>>();
  for (const keys of batchesOf([...requests.keys()])) {
    const found = keys.length > 1 ? readStrings(client, keys) : Promise.resolve([]);
    for (const [at, key] of keys.entries())
      results.set(
        key,
        found.then((values) => (values[at] === undefined ? client.get(key) : values[at])),
      );
  }
  return results;
});

/** Leaves a value undefined if GET may fail for its key. MGET hides WRONGTYPE, and fails as a whole with NOPERM. */
async function readStrings(client: AsyncClient, keys: string[]): Promise<(string | null | undefined)[]> {
  const [values, existing] = await client.pipeline().mget(keys).exists(keys).exec({ keepErrors: true });
  if (!Array.isArray(values)) return [];
  const areStrings = values.filter((value) => value !== null).length === existing;
  return areStrings ? values : values.map((value) => value ?? undefined);
}
