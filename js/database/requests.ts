// Helpers for the requests of a Cloudflare Worker. They share an isolate's memory, but a socket, stream or timer
// belongs to the request that created it, and ends silently when that request's client disconnects. Durable Objects and
// other platforms have no such boundary.
import { doublingDelay } from "../timing/backoff.js";
import { realSleep, timer } from "../timing/timers.js";
import type { Instance } from "./instance.js";

/** The part of a Worker's `ctx`, the third argument of its handlers, that Cachelet uses. */
export interface RequestContext {
  /** Keeps the request alive until the promise settles. */
  waitUntil(promise: Promise<unknown>): void;
}

/** Finds the `ctx` among a handler's arguments. */
export const contextOf = (given: readonly unknown[]): RequestContext | undefined =>
  given.find((one): one is RequestContext => typeof (one as RequestContext | undefined)?.waitUntil === "function");

export const isWorkers = "WebSocketPair" in globalThis && !("Deno" in globalThis);

declare const WebSocketPair: new () => { 0: { readonly readyState: number } };

/** A socket whose state only the current request may read. Undefined in global scope, which cannot create one. */
function requestMarker(): { readonly readyState: number } | undefined {
  try {
    return new WebSocketPair()[0];
  } catch {
    return undefined;
  }
}

/**
 * Returns a function that tests whether the current request is still this one. All requests of a Durable Object count
 * as one. Workers have no request ID, so it relies on the error for using another request's I/O object.
 */
export function border(): () => boolean {
  if (!isWorkers) return () => true;
  const marker = requestMarker();
  if (!marker) return () => !requestMarker();
  return () => {
    try {
      return marker.readyState >= 0;
    } catch {
      return false;
    }
  };
}

const first = new WeakMap<Instance, () => boolean>();

/**
 * Whether the database is used by plain Worker requests, which cannot deliver each other's messages, rather than by a
 * Durable Object. The `ctx` shows that at once. Without it, the second request does.
 */
export function isApart(instance: Instance, context?: RequestContext): boolean {
  if (!isWorkers || instance.persistence?.store.hold) return false;
  const isHere = first.get(instance) ?? border();
  first.set(instance, isHere);
  return (
    !isHere() ||
    typeof (context as { passThroughOnException?: unknown } | undefined)?.passThroughOnException === "function"
  );
}

/** The error for WebSockets and subscriptions in such requests. */
export const APART =
  "WebSockets and subscriptions require a Durable Object: Worker requests cannot message each other. Use CacheletObject from cachelet/durable-object";

/** The same, short enough for a WebSocket's close reason. */
export const APART_SHORT =
  "WebSockets and subscriptions require a Durable Object: Worker requests cannot message each other";

/** The interval at which a session checks whether another request has found it unreachable. */
const POLL_MS = 1_000;

/** Polls `isOver`, and then calls `ended` in the current request. Returns a function that stops this. */
export function watchFor(isOver: () => boolean, ended: () => void): () => void {
  if (!isWorkers) return () => {};
  const look = () => {
    if (isOver()) ended();
    else cancel = timer(look, POLL_MS);
  };
  let cancel = timer(look, POLL_MS);
  return () => cancel();
}

/** An open that takes longer is assumed to have been cancelled with its request. */
const OPEN_TIMEOUT_MS = 30_000;

/**
 * Opens something once, at the first request, and shares it with all requests of the isolate. Given the request's
 * `ctx`, opening continues if that client disconnects. After an open that failed or never finished, the next request
 * tries again.
 *
 *     const database = share((env) => open({ storage: workersKV(env.KV) }));
 *     const db = await database(ctx, env);
 */
export function share<T, A extends any[]>(
  open: (...args: A) => T | Promise<T>,
): (context?: RequestContext, ...args: A) => Promise<T> {
  type Opening = { begun: number; value?: { of: T }; error?: { of: unknown } };
  let shared: Opening | undefined;
  const begin = (context: RequestContext | undefined, args: A): Promise<T> => {
    const own: Opening = { begun: Date.now() };
    shared = own;
    const opened = (async () => open(...args))();
    const settled = opened.then(
      (of) => {
        own.value = { of };
        // The first open to succeed wins, even if it was replaced. Otherwise, opens that always take long would never be shared.
        if (!shared?.value) shared = own;
      },
      (of: unknown) => {
        own.error = { of };
        if (shared === own) shared = undefined;
      },
    );
    context?.waitUntil(settled);
    return opened.then(() => shared!.value!.of);
  };
  return async (context, ...args) => {
    // Other requests poll, because the promise of a cancelled request never settles.
    for (let polls = 0; ; polls++) {
      if (shared && !shared.value && Math.abs(Date.now() - shared.begun) > OPEN_TIMEOUT_MS) shared = undefined;
      const found = shared;
      if (!found) return begin(context, args);
      if (found.value) return found.value.of;
      await realSleep(doublingDelay(polls, 1, 50));
      if (found.error) throw found.error.of;
    }
  };
}
