// The options of a rate limiter, and their validation.
import { timeoutOf } from "../cache/breaker.js";
import { type Duration, milliseconds } from "../errors/duration.js";
import { checkOptions, type OptionNames } from "../errors/options.js";
import { ALGORITHM_CODES } from "./script.js";

/** A quota, such as 100 requests per minute. */
export interface Limit {
  /** The total cost that is allowed per window. For a token bucket, its capacity. */
  limit: number;
  /** The length of the window. For a token bucket, the time that it takes to refill from empty. */
  window: Duration;
  /** Default: `"sliding-window"`. */
  algorithm?: "sliding-window" | "fixed-window" | "token-bucket";
}

interface SeveralLimits extends Pick<Limit, "algorithm"> {
  /** A request counts against all of these, or is refused and counts against none. */
  limits: readonly Limit[];
}

const FALLBACKS = ["local", "allow", "refuse"] as const;

type Fallback = (typeof FALLBACKS)[number];

interface CommonOptions {
  /** Key prefix. Limiters with the same prefix and limits share their counters. Default: `rate:`. */
  prefix?: string;
  /** How long to wait for the database. Default: 2 seconds. 0 disables the timeout. */
  timeout?: Duration;
  /**
   * The decision while the database is down, full or slow. With `"local"`, the default, each isolate or process applies the
   * limits by itself. Other errors, such as those of a wrong configuration, are thrown.
   */
  fallback?: Fallback;
  /** Receives each error that leads to the fallback. Without it, a warning is printed once. */
  onError?: (error: unknown, id: string) => void;
}

/** Options of a rate limiter, with either `limit` and `window`, or `limits`. */
export type RateLimiterOptions = (Limit | SeveralLimits) & CommonOptions;

type AllOptions = Partial<Limit & SeveralLimits> & CommonOptions;

const LIMIT_OPTIONS: OptionNames<Limit> = { limit: 1, window: 1, algorithm: 1 };

const LIMITER_OPTIONS: OptionNames<AllOptions> = {
  limit: 1,
  window: 1,
  algorithm: 1,
  limits: 1,
  prefix: 1,
  timeout: 1,
  fallback: 1,
  onError: 1,
};

/** A limit as the arguments of the script. */
export type Rule = readonly [algorithm: string, limit: number, windowMs: number];

export interface Settings {
  readonly rules: readonly Rule[];
  readonly prefix: string;
  readonly timeoutMs: number;
  readonly fallback: Fallback;
  readonly onError: CommonOptions["onError"];
}

/** A century, which keeps expiry times far below the largest integer that Lua can represent. */
const MAX_WINDOW_MS = 36_500 * 86_400_000;

export function checkAmount(name: string, amount: unknown): number {
  if (typeof amount === "number" && Number.isSafeInteger(amount) && amount >= 0) return amount;
  const shown = typeof amount === "string" ? JSON.stringify(amount) : String(amount);
  throw new RangeError(`${name} must be an integer of 0 or more, got ${shown}`);
}

function ruleOf(given: Partial<Limit>, defaultAlgorithm: Limit["algorithm"] = "sliding-window"): Rule {
  const { algorithm = defaultAlgorithm } = given;
  if (!Object.hasOwn(ALGORITHM_CODES, algorithm))
    throw new RangeError(`algorithm must be one of ${Object.keys(ALGORITHM_CODES).join(", ")}, got "${algorithm}"`);
  const limit = checkAmount("limit", given.limit);
  const windowMs = milliseconds(given.window!, "window");
  if (windowMs === 0 || windowMs > MAX_WINDOW_MS)
    throw new RangeError(`window must be between 1 ms and 100 years, got ${given.window}`);
  return [ALGORITHM_CODES[algorithm], limit, windowMs];
}

function rulesOf(caller: string, options: AllOptions): Rule[] {
  const { limits } = options;
  if (limits === undefined) return [ruleOf(options)];
  if (options.limit !== undefined || options.window !== undefined)
    throw new TypeError(`${caller}() takes either limit and window, or limits`);
  if (!Array.isArray(limits) || limits.length === 0)
    throw new TypeError("limits must be a non-empty array of { limit, window }");
  return limits.map((limit: Limit) => {
    checkOptions(caller, limit, LIMIT_OPTIONS);
    return ruleOf(limit, options.algorithm);
  });
}

/** Validates the options of the function `caller`, and applies their defaults. */
export function settingsOf(caller: string, options: AllOptions = {}): Settings {
  checkOptions(caller, options, LIMITER_OPTIONS);
  const { prefix = "rate:", fallback = "local", timeout, onError } = options;
  if (!FALLBACKS.includes(fallback))
    throw new RangeError(`fallback must be "local", "allow" or "refuse", got ${JSON.stringify(fallback)}`);
  return { rules: rulesOf(caller, options), prefix, timeoutMs: timeoutOf(timeout), fallback, onError };
}
