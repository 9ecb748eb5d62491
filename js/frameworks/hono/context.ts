// Access to Hono's context, and the state that the middleware share during a request.
import type { Context } from "hono";
import type { AsyncClient, Cachelet } from "../../index.js";
import { listOf } from "./http-caching.js";
import type { Session } from "./session.js";

/** A database, or a function that returns it for a request: `(c) => cacheletClient(c.env.CACHE, "app")`. */
export type Database = Cachelet | AsyncClient | ((c: Context) => Cachelet | AsyncClient);

/** A decision of `rateLimit()` that let the request pass. */
export interface Admission {
  readonly middleware: object;
  readonly id: string;
  /** The limiter's scope and the cost, followed by the fallback if that decided. */
  readonly charge: readonly unknown[];
}

export interface RequestWatch {
  /** The `c.req` from before the watch began. Using it does not count. */
  readonly request: Context["req"];
  /** The `c.env` from before the watch began. */
  readonly env: unknown;
  /** The IDs of the open sessions, each with whether it counts as taken. */
  readonly sessionIds: Map<string, boolean>;
  /** Whether the application may have read the `Cookie` header, other than through `c.req.raw`. */
  hasRevealedCookies: boolean;
}

export interface RequestState {
  watch?: RequestWatch;
  /** The decisions of all `rateLimit()` middleware so far. */
  admissions?: Admission[];
  /** The sessions of all middleware so far. `c.var.session` is only the last of them. */
  readonly sessions: { session: Session; cookie: string; db: Database; settings: string }[];
  /** The number of `cache()` middleware that are waiting for the response. */
  waitingCaches: number;
  /** Whether `session()` has left it to `cache()` to add `Vary: Cookie`. */
  isVaryDeferred: boolean;
  /** Whether the response's `Cache-Control` may come from the option of an inner `cache()`, not from the handler. */
  hasDefaultControl?: boolean;
}

/** A registered symbol, because an application may load both the ES module and the CommonJS copy of the package. */
const STATE = Symbol.for("cachelet.hono");

export function stateOf(c: Context): RequestState {
  return ((c as { [STATE]?: RequestState })[STATE] ??= { sessions: [], waitingCaches: 0, isVaryDeferred: false });
}

/** Lets work continue after the response. Only Workers need to be told about it. */
export function inBackground(c: Context, work: Promise<unknown>): void {
  try {
    c.executionCtx.waitUntil(work);
  } catch {
    // Hono throws on platforms without an execution context.
  }
}

/** Replaces the response. A plain assignment would overwrite its headers with those of the previous one. */
export function replaceResponse(c: Context, response: Response): void {
  c.res = undefined;
  c.res = response;
}

/** Returns the response's headers for editing. They are copied first, because they may be immutable or shared. */
export function editableHeaders(c: Context): Headers {
  if (!c.res.bodyUsed && !c.res.body?.locked) replaceResponse(c, new Response(c.res.body, c.res));
  return c.res.headers;
}

/** Adds the request headers that the response's `Vary` does not list yet. */
export function addVary(c: Context, names: readonly string[]): void {
  const listed = listOf(c.res.headers.get("Vary"));
  const missing = names.filter((name) => !listed.includes(name.toLowerCase()));
  if (missing.length > 0 && !listed.includes("*")) editableHeaders(c).append("Vary", missing.join(", "));
}
