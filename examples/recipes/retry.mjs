// Error handling for the recipes that continue after a disconnect, restart or failover. The client reconnects by itself,
// but it never repeats a write whose reply was lost, because only the caller knows whether that is safe.

/** Replies of a server that is starting, busy or no longer the master. */
const TEMPORARY_CODES = ["READONLY", "UNBLOCKED", "LOADING", "BUSY", "MASTERDOWN", "TRYAGAIN", "CLUSTERDOWN"];

const PAUSE_MS = 250;

/**
 * Whether the same client may succeed later.
 * @param {any} error
 */
export function isTemporary(error) {
  // Without a cause, the application closed the client. With `retryable`, it needs a new Durable Object stub.
  if (error.name === "ClosedError") return error.cause !== undefined && !error.retryable;
  return error.name === "InterruptedError" || TEMPORARY_CODES.includes(error.code);
}

/**
 * Runs a request, and once more after a temporary error. It must be safe to run twice.
 * @template T
 * @param {() => Promise<T>} request
 * @param {() => Promise<T>} [retry] The second attempt, if it differs from the first.
 */
export async function retryOnce(request, retry = request) {
  try {
    return await request();
  } catch (error) {
    if (!isTemporary(error)) throw error;
    return retry();
  }
}

/**
 * Repeats a request until it succeeds, and logs each outage once. Returns undefined if `signal` aborts it.
 * @template T
 * @param {() => Promise<T>} request
 * @param {AbortSignal} signal
 */
export async function retryUntilAborted(request, signal) {
  for (let attempt = 1; ; attempt++) {
    try {
      return await request();
    } catch (error) {
      if (signal.aborted) return undefined;
      if (!isTemporary(error)) throw error;
      // A single failure is usually a reconnection, after which the next attempt succeeds.
      if (attempt === 2) console.error(`the database is unavailable, retrying: ${error}`);
      if (attempt > 1) await new Promise((resolve) => setTimeout(resolve, PAUSE_MS));
    }
    if (signal.aborted) return undefined;
  }
}
