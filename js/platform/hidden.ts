// The end of a page: it may not come back once it is hidden or left, so what a database has not written is written then.
import type { Cachelet } from "../client/client.js";

/** Calls `flush` when this page is hidden, or about to be left, while there still is time to write. */
export function whenLeft(flush: () => void, signal: AbortSignal): void {
  addEventListener("pagehide", flush, { signal });
  document.addEventListener("visibilitychange", flush, { signal });
  // WebKit drops what a page begins to write from `pagehide` on. Others do not.
  if (navigator.vendor.startsWith("Apple")) addEventListener("beforeunload", flush, { signal });
}

/** Has a database flushed whenever its page is hidden or left. */
export function flushedWhenHidden(db: Cachelet): Cachelet {
  const over = new AbortController();
  whenLeft(() => (db.closed ? over.abort() : db.instance.persistence?.flushEagerly()), over.signal);
  return db;
}
