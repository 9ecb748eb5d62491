// Tracks the invocation that the running code belongs to, and enforces its limits on subrequests.
import { AsyncLocalStorage } from "node:async_hooks";
import { advanceClock } from "./clock.mjs";
import { checkMemoryAfterEvent } from "./memory.mjs";
import { reportViolation, settings } from "./settings.mjs";

/**
 * @typedef {{ depth: number, region: string }} Route The place of a call's receiver. The first Worker has depth 1.
 * @typedef {Route & { subrequests: number, external: number, objectId?: string }} Invocation
 *   An object has only one, which each incoming event resets.
 */

const MAX_DEPTH = 16;
const ROUTE_HEADER = "x-production-route";
const DEFAULT_REGION = "enam";

/** @type {AsyncLocalStorage<Invocation>} */
export const invocations = new AsyncLocalStorage();

/** The highest values in this isolate. A test may reset them. */
export const peaks = { depth: 0, subrequests: 0, external: 0 };

/** @type {(route?: Partial<Route>) => Invocation} */
export const newInvocation = (route) => ({ depth: 1, region: DEFAULT_REGION, subrequests: 0, external: 0, ...route });

export const currentInvocation = () => invocations.getStore() ?? newInvocation();

/**
 * Runs an event handler, and checks memory while its result is alive.
 * @param {Invocation} invocation
 * @param {() => any} handle
 */
export function runEvent(invocation, handle) {
  advanceClock();
  const result = invocations.run(invocation, handle);
  if (result instanceof Promise) return result.finally(checkMemoryAfterEvent);
  checkMemoryAfterEvent();
  return result;
}

/**
 * Counts a subrequest, and throws Cloudflare's error if it exceeds a limit.
 * @param {string} method
 * @param {number} [depth] That of the receiver, if it is a Worker or an object.
 */
export function admitSubrequest(method, depth = 0) {
  const count = ++currentInvocation().subrequests;
  peaks.subrequests = Math.max(peaks.subrequests, count);
  peaks.depth = Math.max(peaks.depth, depth);
  if (count > settings.maxSubrequests && !settings.except.subrequests) {
    if (count === settings.maxSubrequests + 1)
      reportViolation(`${method}() is subrequest ${count}, and the limit is ${settings.maxSubrequests}`);
    throw new Error("Too many subrequests.");
  }
  if (depth > MAX_DEPTH && !settings.except.depth) {
    reportViolation(`${method}() nests ${depth} deep, and the limit is ${MAX_DEPTH}`);
    throw new Error("Subrequest depth limit exceeded. This request recursed through Workers too many times.");
  }
}

/**
 * Counts a call to the Cache API or fetch(). They are subrequests, and also share a quota of their own.
 * @param {string} method
 */
export function admitExternal(method) {
  admitSubrequest(method);
  const count = ++currentInvocation().external;
  peaks.external = Math.max(peaks.external, count);
  if (count <= settings.maxExternal || settings.except.subrequests) return;
  if (count === settings.maxExternal + 1)
    reportViolation(
      `${method}() is call ${count} to the Cache API or fetch(), and the limit is ${settings.maxExternal}`,
    );
  throw new Error("Too many subrequests.");
}

/** @type {(route: Route, ...args: Parameters<typeof fetch>) => Request} */
export function addRoute(route, ...args) {
  const request = new Request(...args);
  request.headers.set(ROUTE_HEADER, JSON.stringify(route));
  return request;
}

/** @type {(event: unknown) => Route | undefined} */
export function routeOf(event) {
  const header = event instanceof Request && event.headers.get(ROUTE_HEADER);
  return header ? JSON.parse(header) : undefined;
}
