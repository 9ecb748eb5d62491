// Removes all data from a store, without the engine.
import { MANIFEST_BLANK, MANIFEST_NAME } from "../generated/numbers.js";
import type { Store } from "../storage/adapter.js";
import type { Steps } from "./steps.js";

/** The manifest is replaced first, so a crash leaves all data or none. The next open removes the remaining objects. */
export function* erase(store: Store): Steps<void> {
  yield* eraseObjects(store);
  store.values?.clear();
}

function* eraseObjects(store: Store): Steps<void> {
  if (store.clear) return void (yield store.clear());
  const names = ((yield store.list("")) as string[]).filter((name) => name !== MANIFEST_NAME);
  try {
    yield store.write([{ kind: "put", name: MANIFEST_NAME, bytes: new Uint8Array(MANIFEST_BLANK) }], true);
  } catch {
    // A full store still accepts deletions. Any other failure happens again.
    names.unshift(MANIFEST_NAME);
  }
  while (names.length > 0) {
    const batch = names.splice(0, store.limits.operations);
    yield store.write(
      batch.map((name) => ({ kind: "delete", name })),
      true,
    );
  }
}
