// Passes a store's objects to the engine during recovery or on demand, holding only a bounded part of them in memory.
import type { Door } from "../engine/door.js";
import { StorageError } from "../errors/index.js";
import type { Awaitable, Store } from "../storage/adapter.js";

/** Bytes per ranged read. */
const READ_SIZE = 1 << 19;

/** Listing the next objects costs more than replaying a small log piece, so it waits until this few are left. */
const MIN_PREFETCHED = 8;

type Bytes = Uint8Array | undefined;

/**
 * Reads until the recovery is complete. Each value that it yields is to be awaited and passed back.
 * @param between runs before each piece is passed to the engine, and returns something to wait for
 * @param after does the same after each piece
 */
export function* readStore(
  door: Door,
  store: Store,
  between: () => Awaitable<void>,
  after?: () => Awaitable<void>,
): Generator<Awaitable<unknown>, void, unknown> {
  const buffer = store.read && new Uint8Array(READ_SIZE);
  const prefetches = !buffer && !store.synchronous;
  let pending = new Map<string, Awaitable<Bytes>>();
  for (
    let names, isFirst = true;
    (names = door.wanted(prefetches && pending.size < MIN_PREFETCHED)).length > 0;
    isFirst = false
  ) {
    const name = names[0]!;
    let start = 0;
    let bytes: Bytes;
    if (buffer) {
      const length = (yield store.read!(name, (start = door.wantedOffset()), buffer)) as number | undefined;
      bytes = length === undefined ? length : buffer.subarray(0, length);
    } else {
      // A long frame is read twice, so recovery can return to an earlier object.
      if (prefetches && names.length === 1 && !pending.has(name)) names = door.wanted(true);
      if (names.length > 1 || !pending.has(name)) {
        const next = new Map(names.map((each) => [each, pending.get(each) ?? store.get(each)]));
        const later = [...pending].filter(([each]) => !next.has(each)).slice(0, names.length);
        pending = new Map([...next, ...later]);
        // A failure is reported when its object's turn comes.
        if (prefetches) for (const each of pending.values()) Promise.resolve(each).catch(() => {});
      }
      bytes = (yield pending.get(name)) as Bytes;
      pending.delete(name);
    }
    let isEnd = !buffer || bytes?.length !== READ_SIZE;
    // The manifest comes first and may be absent. The objects it names may be slow to appear.
    if (!bytes && !isFirst && store.late) [bytes, start, isEnd] = [(yield store.late(name)) as Bytes, 0, true];
    yield between();
    door.recover(bytes, start, isEnd);
    yield after?.();
  }
}

/** Lets the engine read chunks while it runs commands. */
export function readOnDemand(door: Door, store: Store): void {
  if (!store.synchronous || store.eventual)
    throw new StorageError(`${store.description} does not support loadOnDemand, which requires synchronous storage`);
  const read = (name: string, offset: number, target: Uint8Array): number | string | undefined => {
    try {
      if (store.read) return store.read(name, offset, target) as number | undefined;
      const bytes = (store.get(name) as Bytes)?.subarray(offset, offset + target.length);
      if (bytes) target.set(bytes);
      return bytes?.length;
    } catch (error) {
      return String((error as Error | undefined)?.message ?? error);
    }
  };
  if (!door.rarely((engine) => engine.load_on_demand(read)))
    throw new StorageError("loadOnDemand requires the full build of Cachelet");
}
