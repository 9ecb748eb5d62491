// Waiting in tests. This file imports nothing, so that it runs in Node, Deno, workerd and browsers.

/**
 * Resolves with `value` after `ms` milliseconds. To wait for something to happen, use {@link until}.
 * @template [T=void]
 * @param {number} ms
 * @param {T} [value]
 * @returns {Promise<T>}
 */
export function sleep(ms, value) {
  return new Promise((resolve) => setTimeout(resolve, ms, value));
}

/** Thrown by {@link until} when its timeout expires. */
export class TimeoutError extends Error {}

/**
 * Polls `condition` and returns its first truthy result. If the condition throws, so does this.
 *
 * The timeout only turns a hang into an error. That error quotes `what`, or the condition's source if `what` is omitted.
 * @param {string | (() => any)} what
 * @param {(() => any) | UntilOptions} [condition]
 * @param {UntilOptions} [options]
 * @returns {Promise<any>}
 * @typedef {{ timeoutMs?: number, intervalMs?: number }} UntilOptions
 * @example
 * await until(() => messages.length === 2);
 * await until("the replica is in sync", isInSync, { timeoutMs: 300_000 });
 */
export async function until(what, condition, options) {
  if (typeof what === "function") return until(String(what), what, condition);
  const { timeoutMs = 60_000, intervalMs = 20 } = options ?? {};
  // Not Date.now(), which some tests freeze.
  const deadline = performance.now() + timeoutMs;
  for (;;) {
    const result = await condition();
    if (result) return result;
    if (performance.now() > deadline) throw new TimeoutError(`Timed out waiting until ${what}`);
    await sleep(intervalMs);
  }
}
