// Opens a shared database before its engine has arrived.
import { openClient, type Shared, type SharedOptions } from "./client.js";
import { importDeferredCode } from "./import-deferred.js";

/**
 * Like `openShared()`, but resolves without waiting for the engine, which downloads in the background together with the
 * JavaScript that runs it. Commands wait for it in order, and reject if the engine or the data cannot be loaded.
 * Browser sessions work meanwhile.
 *
 * @example
 * const sessions = await openSessions(openSharedLazy("app", { storage: indexedDB("app") }));
 */
export function openSharedLazy(name: string, options: SharedOptions): Promise<Shared> {
  return openClient(name, options, importDeferredCode);
}
