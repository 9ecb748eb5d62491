// Blocking waits for a page that is about to be destroyed, where no timer would run.

/** In Firefox 157 on a busy machine, the interrupt usually arrives within 40 ms of `pagehide`. */
const INTERRUPT_WAIT_MS = 100;

/** A navigation that turns into a download ends without an event, so an older one is assumed to be over. */
const NAVIGATION_TIMEOUT_MS = 2_000;

/** Ends a wait if a test has stopped the clock. */
const MAX_ITERATIONS_PER_MS = 200_000;

/** The latest event that has waited, so that a page with several stores waits only once. */
let absorbedIn: Event | undefined;

/** Blocks the thread for `ms`. */
export function busyWait(ms: number): void {
  const end = performance.now() + ms;
  for (let count = 0; count < ms * MAX_ITERATIONS_PER_MS && performance.now() < end; count++);
}

/**
 * When the last tab of a process is closed, Firefox terminates one running script, at about the time of `pagehide`
 * (`dom.abort_script_on_child_shutdown`). If that script is storing a write, the write is lost. Later listeners still
 * run, so this adds a listener that only waits to be terminated. Call it before adding other `pagehide` listeners.
 */
export function absorbShutdownInterrupt(signal: AbortSignal): void {
  if (!globalThis.navigator?.userAgent?.includes("Firefox/")) return;
  const isNavigating = watchSameOriginNavigations(signal);
  const wait = (event: PageTransitionEvent): void => {
    if (event.persisted || !event.isTrusted || event === absorbedIn || isNavigating()) return;
    absorbedIn = event;
    busyWait(INTERRUPT_WAIT_MS);
  };
  addEventListener("pagehide", wait, { signal, capture: true });
}

/**
 * Returns a function that reports whether the page is navigating within its origin. The process then lives on, so a
 * wait would only delay the next page. The Navigation API does not report the browser's reload button.
 */
function watchSameOriginNavigations(signal: AbortSignal): () => boolean {
  const { navigation } = globalThis as { navigation?: EventTarget };
  let startedAt = -Infinity;
  const start = (event: Event): void => {
    const { url } = (event as Event & { destination: { url: string } }).destination;
    startedAt = url.startsWith(`${location.origin}/`) ? performance.now() : -Infinity;
  };
  navigation?.addEventListener("navigate", start, { signal });
  // After these events, the document stays.
  for (const type of ["currententrychange", "navigateerror"])
    navigation?.addEventListener(type, () => (startedAt = -Infinity), { signal });
  return () => performance.now() - startedAt < NAVIGATION_TIMEOUT_MS;
}
