// Opens a shared database with all its code in the same bundle, which also works where import() does not.
import { openClient, type Shared, type SharedOptions } from "./client.js";
import { deferredCode } from "./deferred-code.js";

/**
 * Opens the keyspace that all tabs and workers of this origin share that open the same `name`. One of them leads: it has the
 * engine and the store. The others reach it without noticing; when it is closed, crashes or freezes, another takes over. One that
 * only stops answering is replaced by whoever has a command for it, after about two seconds.
 *
 * ```js
 * const db = await openShared("app", { storage: indexedDB("app") });
 * await db.incr("visits");
 * ```
 *
 * With `appendfsync always`, a write that is in flight then runs exactly once and gets its reply. docs/browser-reference.md lists the few
 * cases that reject with an {@link InterruptedError}. Subscriptions are renewed, and miss the messages published in between. Blocking
 * commands keep waiting. A transaction with watched keys that had not run returns null. The selected database, the client name and an
 * open transaction are restored.
 *
 * A follower caches the replies to repeated reads, and still sees every write that any tab has completed. It loads the engine in the
 * background, after it has opened.
 *
 * `notify-keyspace-events` is `KA` unless `config` says otherwise, so tabs can subscribe to keyspace notifications. That costs nothing
 * without a subscriber.
 *
 * `appendfsync` is `always` unless `config` says otherwise: a tab may be closed or crash at any time, and what was promised
 * to another must outlast it. With `indexedDB(name, { durability: "relaxed" })` that costs no flush of the disk. Under
 * `everysec` what the last moments acknowledged may go with the tab that led.
 *
 * Rejects with a `StorageTakenError` when the store is open elsewhere without being shared, and with a `StorageError` where there
 * are no Web Locks: on pages that did not come over HTTPS, are sandboxed, or may not store site data.
 * It also rejects with a `StorageError` during server rendering.
 */
export function openShared(name: string, options: SharedOptions): Promise<Shared> {
  return openClient(name, options, deferredCode);
}
