// Flushes a database's pending writes when its page is hidden or left, because the page may never run again.
import type { Cachelet } from "../client/client.js";
import { absorbShutdownInterrupt } from "../storage/internal/page-exit.js";

/** Calls `flush` when the page is hidden or about to be left, while it can still write. */
export function whenLeft(flush: () => void, signal: AbortSignal): void {
  absorbShutdownInterrupt(signal);
  addEventListener("pagehide", flush, { signal });
  document.addEventListener("visibilitychange", flush, { signal });
  // Only WebKit drops the writes that a page starts from `pagehide` on.
  if (navigator.vendor.startsWith("Apple")) addEventListener("beforeunload", flush, { signal });
}

/** Flushes `db` whenever the page is hidden or left, and returns it. */
export function flushedWhenHidden(db: Cachelet): Cachelet {
  const over = new AbortController();
  whenLeft(() => (db.closed ? over.abort() : db.instance.persistence?.flushEagerly()), over.signal);
  return db;
}
