// Loads the engine in a follower before it is needed, so that a failover is quick and works offline.
import { timer } from "../timing/timers.js";

/** Leaves the network and the processor to the page while it starts. */
const FIRST_DELAY_MS = 1_000;
const MAX_DELAY_MS = 60_000;

/**
 * Calls `load` until it succeeds. A failure is reported only if this tab has to lead, which loads the engine again.
 * The delay quadruples with each failure, unlike `doublingDelay()`.
 */
export function preload(load: () => Promise<unknown>, signal: AbortSignal, delayMs = FIRST_DELAY_MS): void {
  if (signal.aborted) return;
  const attempt = () => {
    signal.removeEventListener("abort", cancel);
    load().catch((error: unknown) => {
      if (!(error instanceof WebAssembly.CompileError)) preload(load, signal, Math.min(4 * delayMs, MAX_DELAY_MS));
    });
  };
  const cancel = timer(attempt, delayMs, true);
  signal.addEventListener("abort", cancel);
}
