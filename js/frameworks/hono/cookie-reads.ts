// Notes whether the application reads the request's cookies. A handler can depend on a session without using it, by
// forwarding the cookie to an API, as server-side rendering does.
import type { Context } from "hono";
import { type CookieWatch, stateOf } from "./context.js";

/** Whether a call of a method of `Headers` reveals the `Cookie` header. Iterating and copying do. */
const revealsCookie = (method: string | symbol, name: unknown): boolean =>
  method === "get" || method === "has" ? String(name).toLowerCase() === "cookie" : method !== "set";

/** Starts to watch the request's headers, unless earlier middleware has. */
export function watchCookies(c: Context): CookieWatch {
  const state = stateOf(c);
  if (state.cookies) return state.cookies;
  const watch: CookieWatch = { headers: c.req.raw.headers, isRead: false };
  // workerd copies a real Headers object without calling its methods, but must iterate over a proxy.
  const value = new Proxy(watch.headers, {
    get(headers, key) {
      const member: unknown = Reflect.get(headers, key);
      if (typeof member !== "function" || key === "constructor") return member;
      return (...args: unknown[]): unknown => {
        watch.isRead ||= revealsCookie(key, args[0]);
        return member.apply(headers, args);
      };
    },
  });
  // A request whose headers cannot be replaced cannot be watched, so its cookies count as read.
  watch.isRead = !Reflect.defineProperty(c.req.raw, "headers", { value, configurable: true });
  return (state.cookies = watch);
}
