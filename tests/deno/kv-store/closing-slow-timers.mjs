// Runs closing.mjs with slow timers. A short timer that `close()` fails to cancel usually fires before Deno checks for
// leaks, which hides it.
const MIN_DELAY_MS = 100;

const { setTimeout } = globalThis;
globalThis.setTimeout = (work, ms = 0, ...args) => setTimeout(work, Math.max(ms, MIN_DELAY_MS), ...args);

// Cachelet captures `setTimeout` when it loads.
await import("./closing.mjs");
