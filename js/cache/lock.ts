// `withLock()`: mutual exclusion through a key that holds its owner's random token, and expires unless it is renewed.
import { backoff } from "../client/core/retry.js";
import { after, sleep } from "../client/core/watchdog.js";
import { type Duration, milliseconds } from "../errors/duration.js";
import { checkOptions, warnOnce } from "../errors/options.js";
import type { AsyncClient, Cachelet } from "../index.js";
import { asyncClientOf } from "./below.js";
import { MAX_DELAY_MS } from "./breaker.js";
import { checked, type Command, Requests } from "./requests.js";

/** Options of {@link withLock}. */
export interface LockOptions {
  /** How long the lock outlasts a holder that has crashed, and the timeout of each request. Default: 10 seconds. */
  ttl?: Duration;
  /** How long to wait for another holder. Default: 30 seconds. 0 tries once. */
  wait?: Duration;
  /** Stops the waiting, or aborts the callback's signal. The lock is held until the callback settles. */
  signal?: AbortSignal;
  /** Key prefix. Default: `lock:`. */
  prefix?: string;
}

/** The share of the TTL after which the lock is renewed. */
const RENEW_AT = 1 / 3;

/** The share of the TTL after which the lock counts as lost. The rest allows for late timers and clock drift. */
const LOST_AT = 0.9;

const FIRST_RETRY_MS = 10;
const MAX_RETRY_MS = 125;

const retryDelay = (failures: number): number => backoff(failures + 1, FIRST_RETRY_MS, MAX_RETRY_MS);

const lockError = (name: "LockTimeoutError" | "LockLostError", message: string, cause?: unknown): Error =>
  Object.assign(new Error(message, cause === undefined ? {} : { cause }), { name });

class Lock {
  readonly #requests: Requests;
  readonly #key: string;
  readonly #ttl: number;
  readonly #onLost: (error: Error) => void;
  readonly #token = crypto.randomUUID();
  #isHeld = false;
  #validUntil = 0;
  #renewalError: unknown;
  #cancelRenewal: (() => void) | undefined;
  #cancelExpiry: (() => void) | undefined;

  constructor(client: AsyncClient, key: string, ttlMs: number, onLost: (error: Error) => void) {
    this.#requests = new Requests(client, ttlMs);
    this.#key = key;
    this.#ttl = ttlMs;
    this.#onLost = onLost;
  }

  async acquire(waitMs: number, signal: AbortSignal | undefined): Promise<void> {
    const deadline = Date.now() + waitMs;
    for (let attempt = 1; ; attempt++) {
      signal?.throwIfAborted();
      if (await this.#tryAcquire()) return;
      const left = deadline - Date.now();
      if (left <= 0) throw lockError("LockTimeoutError", `could not acquire "${this.#key}" within ${waitMs} ms`);
      await sleep(Math.min(retryDelay(attempt), left));
    }
  }

  async #tryAcquire(): Promise<boolean> {
    const sentAt = Date.now();
    const take: Command = ["SET", this.#key, this.#token, "NX", "PX", this.#ttl];
    try {
      // The request is repeated if its reply is lost. GET then shows whether the first attempt took the lock.
      const [reply, holder] = checked(await this.#requests.send([take, ["GET", this.#key]], { isRequired: true }));
      if (reply === null && holder !== this.#token) return false;
    } catch (error) {
      // SET may still run. If this fails too, the lock expires.
      this.#delete().catch(() => {});
      throw error;
    }
    this.#isHeld = Date.now() < sentAt + LOST_AT * this.#ttl;
    if (this.#isHeld) this.#extend(sentAt);
    else await this.#delete();
    return this.#isHeld;
  }

  /** The TTL counts from the request, because the database may have started it at any time before the reply. */
  #extend(sentAt: number): void {
    const now = Date.now();
    this.#validUntil = sentAt + LOST_AT * this.#ttl;
    this.#renewalError = undefined;
    this.#cancelExpiry?.();
    this.#cancelExpiry = after(Math.max(this.#validUntil - now, 0), () => this.#lose("it was not renewed in time"));
    this.#cancelRenewal = after(Math.max(sentAt + RENEW_AT * this.#ttl - now, 0), () => void this.#renew(1));
  }

  async #renew(attempt: number): Promise<void> {
    const sentAt = Date.now();
    try {
      const swap = { key: this.#key, expected: this.#token, value: this.#token, px: this.#ttl };
      const [isRenewed] = checked(await this.#requests.unguarded([swap]));
      if (!this.#isHeld) return;
      if (isRenewed) this.#extend(sentAt);
      else this.#lose();
    } catch (error) {
      this.#renewalError = error;
      if (this.#isHeld) this.#cancelRenewal = after(retryDelay(attempt), () => void this.#renew(attempt + 1));
    }
  }

  /** Never rejects, because the work is done and the lock expires by itself. */
  async release(): Promise<void> {
    const isOverdue = Date.now() >= this.#validUntil;
    this.#stop();
    try {
      // Only a first attempt proves a loss. A repetition may find the key deleted by that attempt.
      if (!(await this.#delete(true))) this.#lose();
    } catch (error) {
      if (isOverdue) this.#lose("it was not renewed in time");
      const warn = () => warnOnce("withLock() could not release a lock, which will expire after its ttl");
      if ((error as Error).name === "TimeoutError") warn();
      else await this.#delete().catch(warn);
    }
  }

  /** Returns whether the key held this lock's token. */
  async #delete(isOnce = false): Promise<boolean> {
    const swap = { key: this.#key, expected: this.#token };
    const [reply] = checked(await this.#requests.send([swap], { isRequired: true, isOnce }));
    return Boolean(reply);
  }

  #lose(reason = "its key expired or was deleted"): void {
    this.#stop();
    this.#onLost(lockError("LockLostError", `lost "${this.#key}" because ${reason}`, this.#renewalError));
  }

  #stop(): void {
    this.#isHeld = false;
    this.#cancelRenewal?.();
    this.#cancelExpiry?.();
  }
}

/**
 * Waits for a lock, renews it while `work` runs, releases it, and returns the result of `work`. If the wait is too long,
 * it rejects with an error named `LockTimeoutError`. If the lock is lost, the signal aborts with an error named
 * `LockLostError`, which replaces the result. The lock is not reentrant.
 *
 * @example
 * await withLock(db, "report", (signal) => fetch(url, { method: "POST", signal }));
 */
export async function withLock<T>(
  db: Cachelet | AsyncClient,
  name: string,
  work: (signal: AbortSignal) => T | PromiseLike<T>,
  options: LockOptions = {},
): Promise<T> {
  if (typeof db?.pipeline !== "function" || typeof name !== "string" || typeof work !== "function")
    throw new TypeError("withLock(db, name, work) requires a database or client, a string and a function");
  checkOptions("withLock", options, { ttl: 1, wait: 1, signal: 1, prefix: 1 });
  const { ttl = "10s", wait = "30s", prefix = "lock:", signal } = options;
  const ttlMs = milliseconds(ttl, "ttl");
  if (ttlMs === 0 || ttlMs > MAX_DELAY_MS) throw new RangeError(`ttl must be between 1 ms and 24 days, got ${ttl}`);

  const controller = new AbortController();
  let loss: Error | undefined;
  const lock = new Lock(asyncClientOf(db), prefix + name, ttlMs, (error) => controller.abort((loss ??= error)));
  await lock.acquire(milliseconds(wait, "wait"), signal);
  const forwardAbort = () => controller.abort(signal!.reason);
  let result: T;
  try {
    signal?.throwIfAborted();
    signal?.addEventListener("abort", forwardAbort);
    result = await work(controller.signal);
  } finally {
    signal?.removeEventListener("abort", forwardAbort);
    await lock.release();
  }
  if (loss) throw loss;
  return result;
}
