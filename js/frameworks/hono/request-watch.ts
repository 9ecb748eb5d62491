// Notes whether the application may have read the request's cookies. A handler can depend on a session without using it, by
// forwarding the cookie to an API, as server-side rendering does.
//
// Any use of `c.req.raw` counts, because workerd copies the cookies of a Request without running any JavaScript.
import type { Context } from "hono";
import { type RequestWatch, stateOf } from "./context.js";
import { PER_REQUEST_VARIABLES } from "./variables.js";

/** The variables of Hono's own middleware that say nothing about the visitor. */
const IMPERSONAL_VARIABLES = [...PER_REQUEST_VARIABLES, "language"];

/** The requests that an application has taken from `c.req.raw`, possibly to pass them to another application. */
const taken = new WeakSet<Request>();

/** For each session ID, how many running requests have been taken. `mount()` passes on a copy, which has only the ID in common. */
const takenSessions = new Map<string, number>();

function take({ request, sessionIds }: RequestWatch): void {
  taken.add(request.raw);
  for (const [id, isCounted] of sessionIds) {
    if (!isCounted) takenSessions.set(id, (takenSessions.get(id) ?? 0) + 1);
    sessionIds.set(id, true);
  }
}

/** Lets inner applications see whether a request with this session has been taken, until the returned function is called. */
export function watchSession(c: Context, id: string): () => void {
  const { sessionIds } = watchRequest(c);
  if (!sessionIds.has(id)) sessionIds.set(id, false);
  return () => {
    const count = (takenSessions.get(id) ?? 0) - (sessionIds.get(id) ? 1 : 0);
    sessionIds.delete(id);
    if (count > 0) takenSessions.set(id, count);
    else takenSessions.delete(id);
  };
}

/** Whether an outer application may have passed this session's user on. */
export const isSessionTaken = (id: string): boolean => takenSessions.has(id);

/** `header()` without a name returns all headers. */
const revealsCookie = (method: string | symbol, name: unknown): boolean =>
  method === "header" && (!name || String(name).toLowerCase() === "cookie");

/** Earlier middleware cannot be watched. If it has authenticated the visitor, it has left the result in a variable. */
const hasVariables = (c: Context): boolean => Object.keys(c.var).some((name) => !IMPERSONAL_VARIABLES.includes(name));

/** Whether a member of `c.env` is the request in another form, as Node's `incoming` is. */
const isRequest = (value: unknown): boolean => typeof (value as { headers?: unknown } | null)?.headers === "object";

/** Earlier middleware may also have chosen the renderer by the cookie. */
function watchRenderer(c: Context, watch: RequestWatch): void {
  const { render, setRenderer } = c;
  let isFromEarlier = true;
  const replace = (name: string, value: unknown) =>
    Object.defineProperty(c, name, { value, configurable: true, writable: true });
  replace("setRenderer", (renderer: Parameters<typeof setRenderer>[0]) => {
    isFromEarlier = false;
    setRenderer(renderer);
  });
  replace("render", (...args: Parameters<typeof render>) => {
    watch.hasRevealedCookies ||= isFromEarlier;
    return render(...args);
  });
}

/** Starts to watch `c.req` and `c.env`, unless earlier middleware has. */
export function watchRequest(c: Context): RequestWatch {
  const state = stateOf(c);
  if (state.watch) return state.watch;
  const watch: RequestWatch = {
    request: c.req,
    env: c.env,
    sessionIds: new Map(),
    hasRevealedCookies: hasVariables(c),
  };
  // Hono's own methods get the real object, so that their uses of `raw` do not count.
  const value = new Proxy(watch.request, {
    get(request, key) {
      if (key === "raw") take(watch);
      const member: unknown = Reflect.get(request, key);
      if (typeof member !== "function" || key === "constructor") return member;
      return (...args: unknown[]): unknown => {
        watch.hasRevealedCookies ||= revealsCookie(key, args[0]);
        return member.apply(request, args);
      };
    },
    set(request, key, member) {
      watch.hasRevealedCookies ||= key === "raw";
      return Reflect.set(request, key, member);
    },
  });
  Object.defineProperty(c, "req", { value, configurable: true });
  watchRenderer(c, watch);
  if (Object.values(c.env ?? {}).some(isRequest))
    c.env = new Proxy(c.env, {
      get(env, key) {
        const member: unknown = Reflect.get(env, key);
        watch.hasRevealedCookies ||= isRequest(member);
        return member;
      },
    });
  return (state.watch = watch);
}

/** Returns `c.req.raw` for Cachelet's own use, which does not count as reading the cookies. */
export const rawRequest = (c: Context): Request => (stateOf(c).watch?.request ?? c.req).raw;

/** Returns `c.env` for Cachelet's own use, which does not count as reading the cookies. */
export const rawEnv = (c: Context): unknown => stateOf(c).watch?.env ?? c.env;

/** Whether this application or an outer one has used `c.req.raw`. */
export const isRequestTaken = (c: Context): boolean => taken.has(rawRequest(c));

/** Whether the application may have read the request's cookies so far. */
export const mayKnowCookies = (c: Context): boolean => watchRequest(c).hasRevealedCookies || isRequestTaken(c);
