// Timeouts and a circuit breaker for requests to a database that the application can do without.
//
// After three timeouts in a row the circuit opens, and requests fail at once. After a pause of twice the timeout, one
// request is let through, and the circuit closes when a request settles in time.
//
// The state belongs to the database rather than to a cache, because a Worker creates a new cache and client for
// each request. It holds no promises or timers, which requests of a Worker cannot share.
import { traitsOf } from "../client/backend.js";
import { type Duration, milliseconds } from "../errors/duration.js";
import { timeoutException, withTimeout } from "../timing/timeouts.js";

const TIMEOUTS_TO_OPEN = 3;

/** Limits the state of databases that time out and are never used again. */
const MAX_CIRCUITS = 1000;

interface Circuit {
  timeouts: number;
  /** When the next request is let through. */
  retryAt: number;
}

/** The circuits of databases whose last request timed out. */
const byName = new Map<string, Circuit>();
const byObject = new WeakMap<object, Map<string, Circuit>>();

/** Converts the `timeout` option to milliseconds. 0 and Infinity disable the timeout. */
export const timeoutOf = (timeout: Duration = "2s"): number => milliseconds(timeout, "timeout") || Infinity;

/** The errors of requests that were not run because the circuit was open. */
const skipped = new WeakSet<object>();

export const wasSkipped = (error: unknown): boolean => skipped.has(error as object);

/**
 * Guards the requests to one database. All breakers with the same database and timeout share their state.
 *
 * @example
 * const value = await new Breaker(client, timeoutOf(options.timeout)).run(() => client.get(key));
 */
export class Breaker {
  readonly #circuits: Map<string, Circuit>;
  readonly #name: string;
  readonly #timeout: number;

  /** `database` is an async client, or any other object that stands for a database. */
  constructor(database: object, timeoutMs: number) {
    const { identity = database } = traitsOf(database);
    if (typeof identity === "object" && !byObject.has(identity)) byObject.set(identity, new Map());
    this.#circuits = typeof identity === "object" ? byObject.get(identity)! : byName;
    this.#name = typeof identity === "object" ? `${timeoutMs}` : `${timeoutMs} ${identity}`;
    this.#timeout = timeoutMs;
  }

  /** Runs a request with the timeout. While the circuit is open, it rejects with a TimeoutError without running it. */
  run<T>(request: () => Promise<T>): Promise<T> {
    const circuit = this.#circuits.get(this.#name);
    if (circuit && circuit.timeouts >= TIMEOUTS_TO_OPEN) {
      const wait = circuit.retryAt - Date.now();
      // A longer wait means that the clock was set back.
      if (wait > 0 && wait <= 2 * this.#timeout) {
        const error = timeoutException(`the database is skipped because ${circuit.timeouts} requests timed out`);
        skipped.add(error);
        return Promise.reject(error);
      }
      circuit.retryAt = Date.now() + 2 * this.#timeout;
    }
    return this.force(request);
  }

  /** Runs a request with the timeout, even if the circuit is open. An invalidation must never be skipped. */
  async force<T>(request: () => Promise<T>): Promise<T> {
    let isLate = false;
    try {
      return await withTimeout(request(), this.#timeout, () => {
        isLate = true;
        return timeoutException(`the database did not respond within ${this.#timeout} ms`);
      });
    } finally {
      if (isLate) this.#countTimeout();
      else this.#circuits.delete(this.#name);
    }
  }

  #countTimeout(): void {
    const timeouts = (this.#circuits.get(this.#name)?.timeouts ?? 0) + 1;
    this.#circuits.set(this.#name, { timeouts, retryAt: Date.now() + 2 * this.#timeout });
    if (this.#circuits.size > MAX_CIRCUITS) this.#circuits.delete(this.#circuits.keys().next().value!);
  }
}
