// The session middleware: reads the cookie, loads the session, and saves it with and after the response.
import type { Context, MiddlewareHandler } from "hono";
import { asyncClientOf } from "../../cache/below.js";
import { timeoutOf } from "../../cache/breaker.js";
import { type Duration, milliseconds } from "../../errors/duration.js";
import { checkOptions, type OptionNames } from "../../errors/options.js";
import { beforeBodyEnds, isStreaming } from "./body.js";
import { addVary, type Database, editableHeaders, inBackground, replaceResponse, stateOf } from "./context.js";
import { clientSource } from "./database.js";
import { isPublic, makePrivate } from "./http-caching.js";
import { watchRequest, watchSession } from "./request-watch.js";
import { sessionIdsIn } from "./session-id.js";
import { lookUp } from "./session-lookup.js";
import { SessionStore } from "./session-store.js";
import { Session } from "./session.js";

/** Options of {@link session}. */
export interface SessionOptions {
  /** Idle timeout. Default: 30 minutes. */
  ttl?: Duration;
  /** Cookie name. Default: `session`. */
  cookie?: string;
  /** Cookie path. Default: `/`. */
  path?: string;
  /** Cookie domain. Default: the current host, without subdomains. */
  domain?: string;
  /** The cookie's `SameSite` attribute. Default: `Lax`. */
  sameSite?: "Strict" | "Lax" | "None";
  /** Whether the cookie is sent only over HTTPS. Default: true. */
  secure?: boolean;
  /** Key prefix. Default: `hono:session:`. */
  prefix?: string;
  /** How long to wait for the database before failing with a TimeoutError. Default: 2 seconds. 0 disables it. */
  timeout?: Duration;
}

/** Types `c.var.session`, as in `new Hono<SessionEnv>()`. */
export interface SessionEnv {
  Variables: { session: Session };
}

const SESSION_OPTIONS: OptionNames<SessionOptions> = {
  ttl: 1,
  cookie: 1,
  path: 1,
  domain: 1,
  sameSite: 1,
  secure: 1,
  prefix: 1,
  timeout: 1,
};

/** The TTL is renewed once this fraction of it has passed, so that most requests only read. */
const RENEW_AFTER = 0.1;

/** Headers that describe a handler's response, and would be wrong on the error response that replaces it. */
const RESPONSE_HEADERS = /^content-(?!security)|(?:cache|surrogate)-control$|^(?:etag|expires|last-modified|location)$/;

/** Drops the handler's response. Hono copies the remaining headers, such as those for CORS, to the error response. */
function discardResponse(c: Context): void {
  c.res.body?.cancel().catch(() => {});
  const headers = [...c.res.headers].filter(([name]) => !RESPONSE_HEADERS.test(name));
  replaceResponse(c, new Response(null, { status: 500, headers }));
}

/**
 * Saves the changes that a stream, a WebSocket or an outer middleware makes after `first`, the save that determines the
 * cookie. Returns a function that saves any outstanding changes.
 */
function saveLateChanges(c: Context, current: Session, first: Promise<unknown>): () => Promise<void> {
  let previous: Promise<unknown> = first.catch(() => {});
  let pending: Promise<void> | undefined;
  const flush = () => {
    if (pending) return pending;
    const saving = previous.then(async () => {
      pending = undefined;
      // If the first save failed, the visitor has been told so, and its changes must not be applied after all.
      const [{ status }] = await Promise.allSettled([first]);
      if (status === "fulfilled") await current.save();
    });
    previous = saving.catch((error: unknown) =>
      console.error("cachelet: cannot save changes made to a session after the response headers were sent", error),
    );
    inBackground(c, previous);
    return (pending = saving);
  };
  current.onUse = () => void flush();
  return flush;
}

/**
 * Provides the visitor's session as `c.var.session`. The first `set()` creates it.
 *
 * @example
 * app.use(session(db, { ttl: "7d" }));
 * app.get("/", (c) => c.text(`hello ${c.var.session.get("name") ?? "guest"}`));
 */
export function session(db: Database, options: SessionOptions = {}): MiddlewareHandler<SessionEnv> {
  checkOptions("session", options, SESSION_OPTIONS);
  const clientOf = clientSource("session", db);
  const { cookie = "session", path = "/", domain, sameSite = "Lax", secure = true, prefix = "hono:session:" } = options;
  const ttl = milliseconds(options.ttl ?? "30m", "ttl");
  const timeout = timeoutOf(options.timeout);
  if (ttl < 1000 || ttl === Infinity)
    throw new RangeError(`session ttl must be finite and at least 1 second, got ${ttl} ms`);
  if (!/^[\w-]+$/.test(cookie) || /[\s;,]/.test(path + (domain ?? "")))
    throw new RangeError(
      `invalid cookie options ${JSON.stringify({ cookie, path, domain })}: the name allows only letters, digits, _ and -, and path and domain cannot contain whitespace, commas or semicolons`,
    );
  const attributes = `Path=${path}${domain ? `; Domain=${domain}` : ""}; HttpOnly; SameSite=${sameSite}${secure ? "; Secure" : ""}`;
  const settings = JSON.stringify([cookie, attributes, prefix, ttl]);

  /** Saves the session and completes the response's headers. */
  async function finish(c: Context, current: Session, isDue: boolean): Promise<void> {
    // The headers of a WebSocket upgrade cannot be changed.
    const canSetCookie = c.res.status !== 101;
    const isShared = isPublic(c.res.headers);
    // Without a session or a public response, later use of the session affects neither the database nor a CDN.
    const streams = canSetCookie && (current.exists || isShared) && (await isStreaming(c));
    const saving = current.save({ canSetCookie, renew: isDue && canSetCookie && !isShared });
    const flush = saveLateChanges(c, current, saving);
    const value = await saving.catch((error: unknown) => {
      discardResponse(c);
      throw error;
    });
    if (!canSetCookie) return;

    if (value !== undefined) {
      const headers = editableHeaders(c);
      headers.append("Set-Cookie", `${cookie}=${value}; Max-Age=${value ? Math.ceil(ttl / 1000) : 0}; ${attributes}`);
      makePrivate(headers);
    }
    // A stream may yet use the session. cache() sees whether it does, but caches further downstream cannot.
    const state = stateOf(c);
    if (current.isUsed || (streams && state.waitingCaches === 0)) addVary(c, ["Cookie"]);
    else if (streams) state.isVaryDeferred = true;
    // Values that are changed in place give no other signal.
    if (streams && current.exists) beforeBodyEnds(c, flush);
  }

  return async function session(c, next) {
    const { sessions } = stateOf(c);
    const same = sessions.find((each) => each.db === db && each.settings === settings);
    if (same) {
      c.set("session", same.session);
      return next();
    }

    const store = new SessionStore(asyncClientOf(clientOf(c)), prefix, ttl, timeout);
    const lookup = await lookUp(store, sessionIdsIn(watchRequest(c).request.header("Cookie") ?? "", cookie));
    const current = new Session(store, lookup, cookie);
    sessions.push({ session: current, cookie, db, settings });
    c.set("session", current);
    // Workers cancel a request whose visitor has left, as one who signs out and closes the tab has.
    const handled = Promise.withResolvers<void>();
    current.onDestroy = () => inBackground(c, handled.promise);
    const stopWatching = lookup.session && watchSession(c, lookup.session.id);
    try {
      await next();
      // Hono reports a missing response, unless reading c.res and replacing it hides the mistake.
      if (c.finalized) await finish(c, current, (lookup.session?.ttl ?? ttl) < ttl * (1 - RENEW_AFTER));
    } finally {
      stopWatching?.();
      handled.resolve();
    }
  };
}
