// Notes whether the application may have read the request's cookies. A handler can depend on a session without using it, by
// forwarding the cookie to an API, as server-side rendering does.
//
// Any use of `c.req.raw` counts, because workerd copies the cookies of a Request without running any JavaScript.
import type { Context } from "hono";
import { type RequestWatch, stateOf } from "./context.js";

/** `header()` without a name returns all headers. */
const revealsCookie = (method: string | symbol, name: unknown): boolean =>
  method === "header" && (!name || String(name).toLowerCase() === "cookie");

/** Starts to watch `c.req`, unless earlier middleware has. */
export function watchRequest(c: Context): RequestWatch {
  const state = stateOf(c);
  if (state.watch) return state.watch;
  const watch: RequestWatch = { request: c.req, followsMiddleware: c.req.routeIndex > 0, hasRevealedCookies: false };
  // Hono's own methods get the real object, so that their uses of `raw` do not count.
  const value = new Proxy(watch.request, {
    get(request, key) {
      watch.hasRevealedCookies ||= key === "raw";
      const member: unknown = Reflect.get(request, key);
      if (typeof member !== "function" || key === "constructor") return member;
      return (...args: unknown[]): unknown => {
        watch.hasRevealedCookies ||= revealsCookie(key, args[0]);
        return member.apply(request, args);
      };
    },
    set: (request, key, member) => Reflect.set(request, key, member),
  });
  Object.defineProperty(c, "req", { value, configurable: true });
  return (state.watch = watch);
}

/** Whether `c.env` holds the request too, as Node's `incoming` does. Reads through it cannot be watched. */
export const hasRequestInEnv = (c: Context): boolean =>
  Object.values<{ headers?: unknown } | undefined>(c.env ?? {}).some((value) => typeof value?.headers === "object");

/** Returns `c.req.raw` for Cachelet's own use, which does not count as reading the cookies. */
export const rawRequest = (c: Context): Request => (stateOf(c).watch?.request ?? c.req).raw;
