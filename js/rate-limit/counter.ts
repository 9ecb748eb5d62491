// One identifier's counters in memory. The algorithms and their lists of numbers are those of script.ts.
import type { Rule } from "./options.js";
import { ALGORITHM_CODES, type Decision, SLICES } from "./script.js";

/** The quota that is in use under one rule. Times are in milliseconds, and never decrease. */
interface Usage {
  /** Returns the quota that is still in use at `now`. The other methods refer to the time of its last call. */
  advance(now: number): number;
  add(cost: number, now: number): void;
  /** The time until `amount` of the used quota has returned. */
  timeToFree(amount: number, now: number): number;
}

class WindowUsage implements Usage {
  readonly #rule: Rule;
  /** Expiry, count, expiry, count, and so on, oldest first. A fixed window has one pair. */
  #entries: number[] = [];

  constructor(rule: Rule) {
    this.#rule = rule;
  }

  advance(now: number): number {
    while (this.#entries.length > 0 && this.#entries[0]! <= now) this.#entries.splice(0, 2);
    return this.#entries.reduce((used, value, at) => (at % 2 === 1 ? used + value : used), 0);
  }

  add(cost: number, now: number): void {
    const [algorithm, , windowMs] = this.#rule;
    const [lastExpiry, lastCount = 0] = this.#entries.slice(-2);
    const expiry = now + windowMs;
    const sliceOf = (time: number) => Math.floor(time / (windowMs / SLICES));
    if (lastExpiry === undefined) this.#entries = [expiry, cost];
    else if (algorithm === ALGORITHM_CODES["fixed-window"]) this.#entries[1] = lastCount + cost;
    else if (sliceOf(expiry) === sliceOf(lastExpiry)) this.#entries.splice(-2, 2, expiry, lastCount + cost);
    else this.#entries.push(expiry, cost);
  }

  timeToFree(amount: number, now: number): number {
    let at = 0;
    for (let freed = this.#entries[1]!; freed < amount; freed += this.#entries[at + 1]!) at += 2;
    return this.#entries[at]! - now;
  }
}

class BucketUsage implements Usage {
  readonly #rule: Rule;
  #time = 0;
  #used = 0;
  #credit = 0;

  constructor(rule: Rule) {
    this.#rule = rule;
  }

  advance(now: number): number {
    const [, limit, windowMs] = this.#rule;
    const credit = this.#credit + (now - this.#time) * limit;
    this.#time = now;
    this.#used = Math.max(this.#used - Math.floor(credit / windowMs), 0);
    this.#credit = this.#used > 0 ? credit % windowMs : 0;
    return this.#used;
  }

  add(cost: number): void {
    this.#used += cost;
  }

  timeToFree(amount: number): number {
    const [, limit, windowMs] = this.#rule;
    return Math.ceil((amount * windowMs - this.#credit) / limit);
  }
}

const newUsage = (rule: Rule): Usage =>
  rule[0] === ALGORITHM_CODES["token-bucket"] ? new BucketUsage(rule) : new WindowUsage(rule);

export class Counter {
  readonly #rules: readonly Rule[];
  readonly #usages: readonly Usage[];

  constructor(rules: readonly Rule[]) {
    this.#rules = rules;
    this.#usages = rules.map(newUsage);
  }

  isUnused(now: number): boolean {
    return this.#usages.every((usage) => usage.advance(now) === 0);
  }

  /** Decides like the script. With `counts`, an allowed cost is added. */
  decide(cost: number, counts: boolean, now: number): Decision {
    let waitMs = 0;
    for (const [at, [, limit, windowMs]] of this.#rules.entries()) {
      const usage = this.#usages[at]!;
      const excess = cost - (limit - usage.advance(now));
      if (excess > 0) waitMs = Math.max(waitMs, cost > limit ? windowMs : usage.timeToFree(excess, now));
    }
    if (counts && waitMs === 0 && cost > 0) for (const usage of this.#usages) usage.add(cost, now);
    const quotas = this.#usages.flatMap((usage, at) => {
      const used = usage.advance(now);
      return [this.#rules[at]![1] - used, used > 0 ? usage.timeToFree(1, now) : 0];
    });
    return [waitMs, ...quotas];
  }
}
