// Checks the options of sessions.
import { type Duration, milliseconds } from "../errors/duration.js";
import { checkOptions } from "../errors/options.js";
import type { SessionsOptions, SignInOptions, Timeouts } from "./types.js";

const DEFAULT_WARNING_MS = 60_000;

export interface Lifetime {
  readonly idleMs: number;
  readonly absoluteMs: number;
}

function timeout(given: Duration, name: string): number {
  const ms = milliseconds(given, name);
  if (ms === 0) throw new RangeError(`${name} must be more than 0. Use Infinity to disable it`);
  return ms;
}

/** Combines the timeouts of a sign-in with the defaults, and checks them. */
export function lifetimeOf(defaults: SessionsOptions, own: Timeouts = {}): Lifetime {
  const idleMs = timeout(own.idleTimeout ?? defaults.idleTimeout ?? "30m", "idleTimeout");
  const absoluteMs = timeout(own.absoluteTimeout ?? defaults.absoluteTimeout ?? Infinity, "absoluteTimeout");
  if (milliseconds(defaults.warnBefore ?? 0, "warnBefore") >= Math.min(idleMs, absoluteMs))
    throw new RangeError("warnBefore must be shorter than idleTimeout and absoluteTimeout");
  return { idleMs, absoluteMs };
}

/** The length of the warning. Another tab may have started the session with timeouts that `warnBefore` exceeds. */
export function warningMs({ warnBefore }: SessionsOptions, { idleMs, absoluteMs }: Lifetime): number {
  const shorter = Math.min(idleMs, absoluteMs);
  const given = milliseconds(warnBefore ?? Infinity, "warnBefore");
  return given < shorter ? given : Math.min(DEFAULT_WARNING_MS, shorter / 2);
}

export function checkSessionsOptions(options: SessionsOptions): void {
  const known = {
    idleTimeout: 1,
    absoluteTimeout: 1,
    warnBefore: 1,
    onWarning: 1,
    activityEvents: 1,
    cache: 1,
  } as const;
  checkOptions("openSessions", options, known);
  lifetimeOf(options);
  const { onWarning, activityEvents = [] } = options;
  if (onWarning !== undefined && typeof onWarning !== "function") throw new TypeError("onWarning must be a function");
  if (!Array.isArray(activityEvents) || activityEvents.some((type) => typeof type !== "string"))
    throw new TypeError('activityEvents must be an array of event types, such as ["keydown"]');
}

export function checkSignIn(user: string, options: SignInOptions<unknown>): void {
  if (typeof user !== "string" || user === "")
    throw new TypeError("signIn() needs the user's ID as a non-empty string");
  checkOptions("signIn", options, { data: 1, idleTimeout: 1, absoluteTimeout: 1 });
}
