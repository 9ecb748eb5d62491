// Removes a database from its store, without the engine.
//
// One atomic step invalidates the manifest before anything is deleted, so a crash leaves all data or none. The next
// open removes the remaining objects.
import { MANIFEST_BLANK, MANIFEST_NAME } from "../generated/numbers.js";
import type { Operation, Store } from "../storage/adapter.js";
import { ERASED_MANIFEST, isDatabaseObject } from "../storage/internal/object-names.js";
import type { Steps } from "./steps.js";

const deletions = (names: readonly string[]): Operation[] => names.map((name) => ({ kind: "delete", name }));

export function* erase(store: Store): Steps<void> {
  if (store.clear) {
    yield store.clear();
    return store.values?.clear();
  }
  const others = (yield* listOwn(store)).filter((name) => name !== MANIFEST_NAME);
  const leftovers = yield* invalidateManifest(store, others);
  // The value store has its objects open, so it must be the one that deletes them.
  store.values?.clear();
  if (store.reclaimer) store.reclaimer.lacking = 0;
  yield* deleteLeftovers(store, leftovers);
}

/** Deletes the snapshot and the log, but no value. The caller's transaction must store another snapshot. */
export function* deleteObjects(store: Store): Steps<void> {
  yield* deleteLeftovers(store, yield* listOwn(store));
}

/** Lists the database's objects for recovery. First it completes an erasure that a crash has interrupted. */
export function* listObjects(store: Store): Steps<string[]> {
  const names = yield* listOwn(store);
  if (!names.includes(ERASED_MANIFEST)) return names;
  // With a manifest, the database was written again after an erasure had failed.
  const isInUse = names.includes(MANIFEST_NAME);
  yield* deleteLeftovers(store, isInUse ? [ERASED_MANIFEST] : names);
  return isInUse ? names.filter((name) => name !== ERASED_MANIFEST) : [];
}

function* listOwn(store: Store): Steps<string[]> {
  return ((yield store.list("")) as string[]).filter(isDatabaseObject);
}

/** Makes the store open as empty. Returns the objects that are left to delete. */
function* invalidateManifest(store: Store, others: string[]): Steps<string[]> {
  const blank: Operation = { kind: "put", name: MANIFEST_NAME, bytes: new Uint8Array(MANIFEST_BLANK) };
  try {
    yield store.write([blank], true);
    return others;
  } catch {
    // A full store still accepts the following. Any other failure happens again.
  }
  // Merely deleting the manifest would leave objects that recovery takes for a corrupt store.
  if (store.rename) {
    yield store.rename(MANIFEST_NAME, ERASED_MANIFEST);
    return [...others, ERASED_MANIFEST];
  }
  const [first, rest] = [others.slice(0, store.limits.operations - 1), others.slice(store.limits.operations - 1)];
  yield store.write(
    store.atomic && rest.length > 0 ? [...deletions(first), blank] : deletions([MANIFEST_NAME, ...first]),
    true,
  );
  return rest;
}

/** The erased manifest goes last, once the other deletions are durable. */
function* deleteLeftovers(store: Store, leftovers: readonly string[]): Steps<void> {
  const names = leftovers.filter((name) => name !== ERASED_MANIFEST);
  while (names.length > 0) yield store.write(deletions(names.splice(0, store.limits.operations)), true);
  if (leftovers.includes(ERASED_MANIFEST)) yield store.write(deletions([ERASED_MANIFEST]), true);
}
