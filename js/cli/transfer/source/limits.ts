// Keeps the requests to a source within its size and rate limits. All commands are reads, so any can be repeated.
import { setTimeout as sleep } from "node:timers/promises";
import { ReplyError } from "../../../errors/index.js";
import { BATCH_KEYS, type Runner, TransferError } from "../../../redis-files/items.js";
import { isUnavailable } from "../../../redis-files/values.js";
import type { Arg, Reply } from "../../../resp/codec.js";
import { backoff } from "../../../timing/backoff.js";
import { warn } from "../report.js";

const QUOTA = /\bmax (?:daily |monthly )?(?:requests?|bandwidth) limit exceeded|\bquota\b/i;
const TOO_LARGE = /\bmax (?:request|response) size exceeded|^OOM /i;
const TEMPORARY = /rate.?limit|too many requests|throttl|max concurrent|^(?:TRYAGAIN|LOADING|BUSY) /i;
const UNAUTHORIZED = /^(?:NOAUTH|WRONGPASS)\b/;

const MAX_COMMANDS = 2 * BATCH_KEYS;
const FIRST_DELAY_MS = 100;
const MAX_DELAY_MS = 5_000;

/** A little more than the usual window of a rate limit, which is one second. */
const WINDOW_MS = 1_100;

/** Each failed attempt at a longer batch makes the next one this many times rarer. */
const PROBE_BACKOFF = 4;

/** After a size error, the limit on commands doubles again after so many requests without an error, because values vary in size. */
const RECOVERY_REQUESTS = 32;

/** These errors quote a key or a path, which can contain any words. */
const quotesArguments = (error: ReplyError) => isUnavailable(error) || /^(?:NOGROUP|ERR Path) /.test(error.message);

const matches = (reply: Reply | undefined, pattern: RegExp): boolean =>
  reply instanceof ReplyError && !quotesArguments(reply) && pattern.test(reply.message);

/** Whether a command may succeed if it asks for less. */
export const isTooLarge = (reply: Reply | undefined): boolean => matches(reply, TOO_LARGE);

type NamedRunner = Runner & { readonly name: string };

/**
 * The batch length that a rate limit admits. A limit on commands may never admit a long batch, but under a limit on
 * requests, shorter batches only make the copy slower. The errors do not tell the two apart.
 */
class AdmittedLength {
  max = MAX_COMMANDS;
  /** A batch up to this length has been accepted, so it only needs to wait. */
  #proven = 1;
  #probeInterval = 1;
  #successes = 0;

  accept(length: number): void {
    if (length > this.#proven) {
      this.#proven = length;
      this.#probeInterval = 1;
    }
    if (length < this.max || ++this.#successes < this.#probeInterval) return;
    this.max = Math.min(MAX_COMMANDS, 2 * this.max);
    this.#successes = 0;
  }

  /** Reacts to a batch that was refused even after a whole window. Returns whether the next one is shorter. */
  shrink(length: number): boolean {
    if (length <= this.#proven) return false;
    this.max = Math.max(this.#proven, Math.ceil(length / 2));
    if (this.max === this.#proven) this.#probeInterval *= PROBE_BACKOFF;
    this.#successes = 0;
    return true;
  }

  /** Starts again from one command, because other clients may have taken most of the limit. */
  reset(): void {
    this.max = 1;
    this.#proven = 1;
    this.#probeInterval = 1;
  }
}

export class LimitedRunner implements Runner {
  readonly name: string;
  readonly #runner: Runner;
  readonly #waitMs: number;
  #maxCommands = MAX_COMMANDS;
  #successes = 0;
  readonly #admitted = new AdmittedLength();
  /** One quick retry suits a passing error. Once that has failed, every pause lasts at least a window. */
  #isThrottled = false;
  #hasWarned = false;

  /** `waitMs` is how long the source may refuse every command. */
  constructor(runner: NamedRunner, waitMs: number) {
    this.name = runner.name;
    this.#runner = runner;
    this.#waitMs = waitMs;
  }

  /** A size error among the replies is about that command alone. */
  async run(db: number, commands: readonly Arg[][]): Promise<Reply[]> {
    const replies: Reply[] = [];
    let pending = [...commands.keys()];
    let failures = 0;
    let pausedMs = 0;
    let deadline = Date.now() + this.#waitMs;
    while (pending.length > 0) {
      const batch = pending.slice(0, Math.min(this.#maxCommands, this.#admitted.max));
      const answers = await this.#send(
        db,
        batch.map((at) => commands[at]!),
      );
      if (batch.length > 1 && answers.every(isTooLarge)) {
        this.#shrink(batch.length);
        continue;
      }
      for (const [index, at] of batch.entries()) replies[at] = answers[index]!;
      const refused = batch.filter((at) => matches(replies[at], TEMPORARY));
      pending = [...refused, ...pending.slice(batch.length)];
      if (refused.length < batch.length) {
        failures = 0;
        deadline = Date.now() + this.#waitMs;
      }
      if (refused.length === 0) {
        this.#admitted.accept(batch.length);
        this.#recover();
        pausedMs = 0;
        continue;
      }
      const error = replies[refused[0]!] as ReplyError;
      const isRefusedAfterWindow = refused.length === batch.length && pausedMs >= WINDOW_MS;
      if (Date.now() >= deadline) this.#prepareLastAttempt(batch.length, error);
      // A shorter batch is a new attempt, so the pause before it does not grow.
      else if (isRefusedAfterWindow && !this.#admitted.shrink(batch.length)) failures++;
      this.#isThrottled ||= pausedMs > 0;
      pausedMs = await this.#pause(error, failures, deadline);
    }
    return replies;
  }

  async #send(db: number, commands: readonly Arg[][]): Promise<Reply[]> {
    const replies = await this.#runner.run(db, commands).catch((error: Error) => {
      // The SELECT before the commands was refused.
      const { cause } = error;
      if (cause instanceof ReplyError) return commands.map((): Reply => cause);
      throw error;
    });
    for (const reply of replies) {
      if (matches(reply, QUOTA))
        throw this.#failure("has exhausted its quota", reply, "Raise it, or wait for its reset");
      if (matches(reply, UNAUTHORIZED))
        throw this.#failure("refused the login", reply, "Set CACHELET_SOURCE_TOKEN to its password or token");
    }
    return replies;
  }

  #shrink(length: number): void {
    this.#maxCommands = Math.ceil(length / 2);
    this.#successes = 0;
  }

  #recover(): void {
    if (++this.#successes % RECOVERY_REQUESTS === 0) this.#maxCommands = Math.min(MAX_COMMANDS, 2 * this.#maxCommands);
  }

  /** The copy fails only if a single command is refused too. */
  #prepareLastAttempt(length: number, error: ReplyError): void {
    if (length > 1) return this.#admitted.reset();
    throw this.#failure(`has refused requests for ${this.#waitMs / 1000} seconds`, error, "Try later, or raise --wait");
  }

  /** Returns the length of the pause. */
  async #pause(error: ReplyError, failures: number, deadline: number): Promise<number> {
    if (!this.#hasWarned) warn(`${this.name} is refusing requests, so the copy slows down (${error.message})`);
    this.#hasWarned = true;
    const longerMs = Math.min(backoff(failures + 1, WINDOW_MS, MAX_DELAY_MS), deadline - Date.now());
    const pauseMs = Math.max(this.#isThrottled ? WINDOW_MS : FIRST_DELAY_MS, longerMs);
    await sleep(pauseMs);
    return pauseMs;
  }

  #failure(what: string, reply: Reply, advice: string): TransferError {
    return new TransferError(`${this.name} ${what} (${(reply as ReplyError).message}). ${advice}`);
  }
}
