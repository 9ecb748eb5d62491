// Makes decisions: from a remembered refusal, by one call to the database, or by the fallback if that call fails.
import { asyncClientOf } from "../cache/below.js";
import { checked, type Command, isErrorReply, isReadOnly, Requests } from "../cache/requests.js";
import { requireClient } from "../client/require-client.js";
import { SESSIONS } from "../client/tracking-access.js";
import { checkOptions, warnOnce } from "../errors/options.js";
import type { AsyncClient, Cachelet, Reply } from "../index.js";
import { nameOf } from "./identity.js";
import { keyOf } from "./key.js";
import { countLocally, decideLocally, resetLocally } from "./local.js";
import { checkAmount, type Settings } from "./options.js";
import { applicationReset, isOutage } from "./outage.js";
import { expectDecision, findRefusal, noteReset } from "./refusals.js";
import { DECIDE, type Decision } from "./script.js";

/** The state of one limit. */
export interface LimitStatus {
  limit: number;
  /** The window in seconds. */
  window: number;
  remaining: number;
  /** Seconds until `remaining` grows, or 0 if the quota is unused. */
  refillAfter: number;
}

/** A rate limiter's decision. */
export interface RateLimitResult {
  allowed: boolean;
  /** The lowest remaining quota among the limits. */
  remaining: number;
  /** Seconds until this cost can be allowed: 0 if it is, and `Infinity` if it exceeds a limit. It may be a fraction. */
  retryAfter: number;
  /** The state of each limit, in the order of the options. */
  limits: LimitStatus[];
  /** Set if the `fallback` option decided. With `"allow"` or `"refuse"`, `remaining` is then 0 and `limits` is empty. */
  failure?: "timeout" | "error";
}

/** Options of `limit()` and `check()`. */
export interface CostOptions {
  /** How much quota the request takes, as an integer. Default: 1. */
  cost?: number;
}

/** The length of an outage is unknown, so this only keeps callers from retrying in a tight loop. */
const FALLBACK_RETRY_SECONDS = 1;

let hasWarned = false;

/** The result of `rateLimiter()`. */
export class RateLimiter {
  readonly #requests: Requests;
  readonly #settings: Settings;

  /** @internal */
  constructor(db: Cachelet | AsyncClient, settings: Settings) {
    requireClient("rateLimiter", db);
    this.#requests = new Requests(asyncClientOf(db), settings.timeoutMs);
    this.#settings = settings;
  }

  /**
   * Decides whether a request is allowed, and counts it if so. If the database is down, full or slow, the `fallback` option
   * decides. Any other error rejects the promise.
   *
   * @example
   * const { allowed, retryAfter } = await limiter.limit(userId, { cost: 5 });
   */
  limit(id: string | number, options?: CostOptions): Promise<RateLimitResult> {
    return this.#decide("limit", id, options);
  }

  /**
   * Reports whether a request would be allowed, without counting it.
   *
   * @example
   * const { remaining } = await limiter.check(userId);
   */
  check(id: string | number, options?: CostOptions): Promise<RateLimitResult> {
    return this.#decide("check", id, options);
  }

  /**
   * Restores an identifier's whole quota, or rejects if the database fails. Other isolates may still refuse the
   * identifier for up to ten seconds.
   *
   * @example
   * await limiter.reset(userId);
   */
  async reset(id: string | number): Promise<void> {
    const pending = keyOf(this.#settings, id);
    const key = typeof pending === "string" ? pending : await pending;
    const remembered = this.#refusalId(key);
    if (remembered) noteReset(remembered);
    resetLocally(this.#localId(key));
    try {
      // A repetition could erase requests that were counted after the first attempt.
      checked(await this.#requests.send([["DEL", key]], { isRequired: true, isOnce: true }));
    } finally {
      if (remembered) noteReset(remembered);
    }
  }

  /** @internal Limiters share their counters if all of these values are identical. */
  get scope(): readonly unknown[] {
    const { client, traits } = this.#requests;
    const { prefix, rules } = this.#settings;
    return [traits.identity ?? client, client[SESSIONS]()?.source.database, prefix, rules.join()];
  }

  /** @internal A name for an identifier's counters, which is the same for all limiters that share them. */
  counterName(id: string | number): string {
    const { prefix, rules } = this.#settings;
    return this.#localId(`${prefix} ${rules} ${id}`);
  }

  async #decide(method: "limit" | "check", id: string | number, options: CostOptions = {}): Promise<RateLimitResult> {
    if (typeof options !== "object") throw new TypeError(`${method}() takes the cost as an option: { cost }`);
    checkOptions(method, options, { cost: 1 });
    const cost = checkAmount("cost", options.cost ?? 1);
    const pending = keyOf(this.#settings, id);
    const key = typeof pending === "string" ? pending : await pending;
    const remembered = this.#refusalId(key);
    const refusal = remembered && findRefusal(remembered, cost);
    if (refusal) return this.#resultOf(refusal.decision, cost, refusal.ageMs);

    const remember = remembered && expectDecision(remembered, cost);
    const counts = method === "limit";
    const { rules, fallback } = this.#settings;
    const localId = fallback === "local" ? this.#localId(key) : undefined;
    let decision: Decision;
    try {
      decision = await this.#run(key, cost, counts);
    } catch (error) {
      if (!isOutage(error) || (await this.#cannotStart(error, key))) throw applicationReset(error) ?? error;
      this.#report(error, String(id));
      const failure = (error as Error).name === "TimeoutError" ? "timeout" : "error";
      if (localId) return { ...this.#resultOf(decideLocally(localId, rules, cost, counts), cost, 0), failure };
      const allowed = fallback === "allow";
      return { allowed, remaining: 0, retryAfter: allowed ? 0 : FALLBACK_RETRY_SECONDS, limits: [], failure };
    }
    // An outstanding SELECT may have sent the script to another database.
    if (remember && remembered === this.#refusalId(key)) remember(decision);
    const wasCounted = counts && decision[0] === 0;
    const localRefusal = localId && wasCounted ? countLocally(localId, rules, cost) : undefined;
    return this.#resultOf(localRefusal ?? decision, cost, 0);
  }

  /** A script whose reply is lost may have counted, so only one that a demoted master has refused is repeated. */
  async #run(key: string, cost: number, counts: boolean): Promise<Decision> {
    const command: Command = ["EVAL", DECIDE, 1, key, cost, Number(counts), ...this.#settings.rules.flat()];
    // An open circuit would let a burst through unchecked, although the database may have recovered.
    const send = () => this.#requests.send([command], { isRequired: true, isOnce: true });
    const replies = await send();
    const [reply] = replies.some(isReadOnly) ? await send() : replies;
    if (isErrorReply(reply)) throw reply;
    // A very large quota arrives as a bigint.
    return (reply as Reply[]).map(Number) as [number, ...number[]];
  }

  /** Whether the error came from a Durable Object's constructor, so that a call which counts nothing gets it too. */
  async #cannotStart(error: unknown, key: string): Promise<boolean> {
    const reset = applicationReset(error);
    if (!reset) return false;
    return this.#run(key, 0, false).then(
      () => false,
      (next: unknown) => applicationReset(next)?.message === reset.message,
    );
  }

  /** Returns undefined for a closed client, and for an in-process database, where there is no call to save. */
  #refusalId(key: string): string | undefined {
    const { client, traits, isLocal } = this.#requests;
    const database = isLocal ? undefined : client[SESSIONS]()?.source.database;
    return database === undefined ? undefined : nameOf(traits.identity ?? client, database, key);
  }

  /** A Worker connects to a server in each request, so the address stands for those clients. */
  #localId(key: string): string {
    const { client, traits } = this.#requests;
    return nameOf(traits.identity ?? traits.address ?? client, client[SESSIONS]()?.source.database ?? 0, key);
  }

  #resultOf([waitMs, ...quotas]: Decision, cost: number, ageMs: number): RateLimitResult {
    const secondsLeft = (ms: number) => Math.max(ms - ageMs, 0) / 1000;
    const limits = this.#settings.rules.map(([, limit, windowMs], at) => ({
      limit,
      window: windowMs / 1000,
      remaining: quotas[2 * at]!,
      refillAfter: secondsLeft(quotas[2 * at + 1]!),
    }));
    return {
      allowed: waitMs === 0,
      remaining: Math.min(...limits.map(({ remaining }) => remaining)),
      retryAfter: limits.some(({ limit }) => cost > limit) ? Infinity : secondsLeft(waitMs),
      limits,
    };
  }

  #report(error: unknown, id: string): void {
    const { fallback, onError } = this.#settings;
    if (onError) return onError(error, id);
    // Messages can contain request IDs, so warnOnce() alone would not limit the warnings.
    if (!hasWarned)
      warnOnce(`the rate limiter used its "${fallback}" fallback: ${error}. Pass onError to see further errors`);
    hasWarned = true;
  }
}
