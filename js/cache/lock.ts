// `withLock()`: mutual exclusion through a key that holds its owner's random token, and expires unless it is renewed.
import { requireClient } from "../client/require-client.js";
import { isWorkers } from "../database/requests.js";
import { type Duration, milliseconds } from "../errors/duration.js";
import { checkOptions, warnOnce } from "../errors/options.js";
import type { AsyncClient, Cachelet } from "../index.js";
import type { Reply } from "../resp/codec.js";
import { backoff } from "../timing/backoff.js";
import { MAX_TIMER_MS, realSleep, realTimer } from "../timing/timers.js";
import { asyncClientOf } from "./below.js";
import { FIRST_RETRY_MS, MAX_RETRY_MS, textOf, Turn } from "./lock-turn.js";
import { checked, type Command, isErrorReply, Requests, type Step } from "./requests.js";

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

const retryDelay = (failures: number): number => backoff(failures + 1, FIRST_RETRY_MS, MAX_RETRY_MS);

const lockError = (name: "LockTimeoutError" | "LockLostError", message: string, cause?: unknown): Error =>
  Object.assign(new Error(message, cause === undefined ? {} : { cause }), { name });

class Lock {
  readonly #requests: Requests;
  readonly #key: string;
  readonly #ttl: number;
  readonly #onLost: (error: Error) => void;
  readonly #token = crypto.randomUUID();
  readonly #turn: Turn;
  /** The request that gives up the place in line after the lock was acquired. */
  #leaving: Promise<void> | undefined;
  #isHeld = false;
  #heldSince = 0;
  #validUntil = 0;
  /** When the next renewal is due, or Infinity while one is outstanding. */
  #renewAt = Infinity;
  #renewalError: unknown;
  #cancelRenewal: (() => void) | undefined;
  #cancelExpiry: (() => void) | undefined;

  constructor(client: AsyncClient, key: string, ttlMs: number, onLost: (error: Error) => void) {
    this.#requests = new Requests(client, ttlMs);
    this.#key = key;
    this.#turn = new Turn(this.#requests, key, this.#token);
    this.#ttl = ttlMs;
    this.#onLost = onLost;
  }

  /** Does the work of overdue timers, which cannot fire while the holder keeps the thread busy. */
  readonly poll = (): void => {
    if (!this.#isHeld) return;
    const now = Date.now();
    if (now >= this.#validUntil) this.#lose("it was not renewed in time");
    else if (now >= this.#renewAt) void this.#renew(1);
  };

  /** Neither a renewal nor an abort listener may run in the middle of the holder's transaction. */
  readonly #pollSoon = (): void => {
    if (Date.now() >= Math.min(this.#renewAt, this.#validUntil)) queueMicrotask(this.poll);
  };

  /** Rejects as soon as the signal aborts, even if a request is outstanding. */
  acquire(waitMs: number, signal: AbortSignal | undefined): Promise<void> {
    return new Promise((resolve, reject) => {
      signal?.throwIfAborted();
      const abandon = () => {
        reject(signal!.reason);
        // A Worker's request may end before the reply arrives, so a deletion follows the attempt at once.
        this.#delete().catch(() => {});
        void this.#turn.leave();
      };
      signal?.addEventListener("abort", abandon);
      this.#wait(waitMs, signal)
        .then(() => {
          signal?.removeEventListener("abort", abandon);
          return signal?.aborted ? this.release() : resolve();
        })
        .catch((error: unknown) => {
          signal?.removeEventListener("abort", abandon);
          reject(error);
        });
    });
  }

  async #wait(waitMs: number, signal: AbortSignal | undefined): Promise<void> {
    const startedAt = Date.now();
    const take: Command = ["SET", this.#key, this.#token, "NX", "PX", this.#ttl];
    const claim: Step = { key: this.#key, expected: this.#turn.reservation, value: this.#token, px: this.#ttl };
    let pollAt = startedAt;
    for (let attempt = 1; ; attempt++) {
      signal?.throwIfAborted();
      // Most locks are free, so the first attempt does not ask who is waiting.
      const [holder, ...line] = await this.#tryAcquire(take, attempt > 1 ? this.#turn.reads : []);
      if (holder === this.#turn.reservation && !signal?.aborted) await this.#tryAcquire(claim);
      if (this.#isHeld) {
        this.#leaving = this.#turn.leave(true);
        return;
      }
      signal?.throwIfAborted();
      if (Date.now() >= startedAt + waitMs) {
        await this.#turn.leave();
        throw lockError("LockTimeoutError", `could not acquire "${this.#key}" within ${waitMs} ms`);
      }
      await this.#turn.request(line, pollAt - startedAt, Date.now() - pollAt);
      const left = Math.max(startedAt + waitMs - Date.now(), 0);
      const pause = Math.min(retryDelay(attempt), this.#turn.maxPauseMs, left);
      pollAt = Date.now() + pause;
      await realSleep(pause);
    }
  }

  /** Holds the lock if `take` succeeds. Returns the value of its key, followed by the replies to `reads`. */
  async #tryAcquire(take: Step, reads: readonly Command[] = []): Promise<Reply[]> {
    const sentAt = Date.now();
    let replies: Reply[];
    try {
      // The request is repeated if its reply is lost. GET then shows whether the first attempt took the lock.
      replies = await this.#requests.send([take, ["GET", this.#key], ...reads], { isRequired: true });
      checked(replies.slice(0, 2));
    } catch (error) {
      // SET may still run. If this fails too, the lock expires.
      this.#delete().catch(() => {});
      void this.#turn.leave();
      throw error;
    }
    const holder = textOf(replies[1]);
    if (replies[0] === "OK" || holder === this.#token) {
      this.#isHeld = Date.now() < sentAt + LOST_AT * this.#ttl;
      if (this.#isHeld) this.#hold(sentAt);
      else await this.#delete();
    }
    return [holder, ...replies.slice(2)];
  }

  #hold(sentAt: number): void {
    const { traits } = this.#requests;
    this.#heldSince = Date.now();
    traits.requireFreshReads?.();
    // In Workers, the clock stands still while the thread is busy, and another request must not take over the timers.
    if (!isWorkers) traits.pollers?.add(this.#pollSoon);
    this.#extend(sentAt);
  }

  /** The TTL counts from the request, because the database may have started it at any time before the reply. */
  #extend(sentAt: number): void {
    const now = Date.now();
    this.#validUntil = sentAt + LOST_AT * this.#ttl;
    this.#renewalError = undefined;
    this.#cancelExpiry?.();
    this.#cancelExpiry = realTimer(() => this.#lose("it was not renewed in time"), Math.max(this.#validUntil - now, 0));
    this.#scheduleRenewal(sentAt + RENEW_AT * this.#ttl, 1);
  }

  #scheduleRenewal(time: number, attempt: number): void {
    this.#renewAt = time;
    this.#cancelRenewal = realTimer(() => void this.#renew(attempt), Math.max(time - Date.now(), 0));
  }

  async #renew(attempt: number): Promise<void> {
    const sentAt = Date.now();
    this.#renewAt = Infinity;
    this.#cancelRenewal?.();
    try {
      const isRenewed = await this.#resetTtl();
      if (!this.#isHeld) return;
      if (isRenewed) this.#extend(sentAt);
      else this.#lose();
    } catch (error) {
      this.#renewalError = error;
      if (this.#isHeld) this.#scheduleRenewal(Date.now() + retryDelay(attempt), attempt + 1);
    }
  }

  /** Returns whether the key held this lock's token. */
  async #resetTtl(): Promise<boolean> {
    const swap = { key: this.#key, expected: this.#token, value: this.#token, px: this.#ttl };
    const replies = await this.#requests.unguarded([swap]);
    const isFull = replies.some((reply) => isErrorReply(reply) && /\bOOM\b/.test(`${reply.message} ${reply.cause}`));
    if (!isFull || !this.#isHeld) return Boolean(checked(replies)[0]);
    // PEXPIRE needs no memory, but cannot compare. At worst, it prolongs the next holder's lock once: GT never shortens it.
    const prolong: Command = ["PEXPIRE", this.#key, this.#ttl, "GT"];
    const [, holder] = checked(await this.#requests.unguarded([prolong, ["GET", this.#key]]));
    return holder === this.#token;
  }

  /** Never rejects, because the work is done and the lock expires by itself. */
  async release(): Promise<void> {
    const isOverdue = Date.now() >= this.#validUntil;
    const heldMs = Date.now() - this.#heldSince;
    this.#stop();
    try {
      if (!(await this.#turn.release(heldMs))) this.#lose();
      await this.#leaving;
    } catch (error) {
      if (isOverdue) this.#lose("it was not renewed in time");
      const warn = () => warnOnce("withLock() could not release a lock, which will expire after its ttl");
      if ((error as Error).name === "TimeoutError") warn();
      else await this.#delete().catch(warn);
    }
  }

  async #delete(): Promise<void> {
    checked(await this.#requests.send([{ key: this.#key, expected: this.#token }], { isRequired: true }));
  }

  #lose(reason = "its key expired or was deleted"): void {
    this.#stop();
    this.#onLost(lockError("LockLostError", `lost "${this.#key}" because ${reason}`, this.#renewalError));
  }

  #stop(): void {
    this.#isHeld = false;
    this.#requests.traits.pollers?.delete(this.#pollSoon);
    this.#cancelRenewal?.();
    this.#cancelExpiry?.();
  }
}

/** Makes a signal call `poll` whenever it is checked. */
function polling(signal: AbortSignal, poll: () => void): AbortSignal {
  const isAborted = () => {
    poll();
    return signal.reason !== undefined;
  };
  const throwIfAborted = () => {
    if (isAborted()) throw signal.reason;
  };
  return Object.defineProperties(signal, { aborted: { get: isAborted }, throwIfAborted: { value: throwIfAborted } });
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
  requireClient("withLock", db);
  if (typeof name !== "string" || typeof work !== "function")
    throw new TypeError("withLock(db, name, work) requires a database or client, a string and a function");
  checkOptions("withLock", options, { ttl: 1, wait: 1, signal: 1, prefix: 1 });
  const { ttl = "10s", wait = "30s", prefix = "lock:", signal } = options;
  const ttlMs = milliseconds(ttl, "ttl");
  if (ttlMs === 0 || ttlMs > MAX_TIMER_MS) throw new RangeError(`ttl must be between 1 ms and 24 days, got ${ttl}`);

  const controller = new AbortController();
  let loss: Error | undefined;
  const lock = new Lock(asyncClientOf(db), prefix + name, ttlMs, (error) => controller.abort((loss ??= error)));
  await lock.acquire(milliseconds(wait, "wait"), signal);
  const forwardAbort = () => controller.abort(signal!.reason);
  let result: T;
  try {
    signal?.throwIfAborted();
    signal?.addEventListener("abort", forwardAbort);
    result = await work(polling(controller.signal, lock.poll));
  } finally {
    signal?.removeEventListener("abort", forwardAbort);
    await lock.release();
  }
  if (loss) throw loss;
  return result;
}
