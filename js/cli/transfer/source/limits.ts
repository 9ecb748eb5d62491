// Keeps the requests to a source within its size and rate limits. All commands are reads, so any can be repeated.
import { setTimeout as sleep } from "node:timers/promises";
import { backoff } from "../../../client/core/retry.js";
import { ReplyError } from "../../../errors/index.js";
import { BATCH_KEYS, type Runner, TransferError } from "../../../redis-files/items.js";
import { isUnavailable } from "../../../redis-files/values.js";
import type { Arg, Reply } from "../../../resp/codec.js";
import { warn } from "../report.js";

const QUOTA = /\bmax (?:daily |monthly )?(?:requests?|bandwidth) limit exceeded|\bquota\b/i;
const TOO_LARGE = /\bmax (?:request|response) size exceeded|^OOM /i;
const TEMPORARY = /rate.?limit|too many requests|throttl|max concurrent|^(?:TRYAGAIN|LOADING|BUSY) /i;
const UNAUTHORIZED = /^(?:NOAUTH|WRONGPASS)\b/;

const MAX_COMMANDS = 2 * BATCH_KEYS;
const FIRST_DELAY_MS = 100;
const MAX_DELAY_MS = 5_000;

/** The limit on commands doubles again after so many requests without an error, because values vary in size. */
const RECOVERY_REQUESTS = 32;

/** These errors quote a key or a path, which can contain any words. */
const quotesArguments = (error: ReplyError) => isUnavailable(error) || /^(?:NOGROUP|ERR Path) /.test(error.message);

const matches = (reply: Reply | undefined, pattern: RegExp): boolean =>
  reply instanceof ReplyError && !quotesArguments(reply) && pattern.test(reply.message);

/** Whether a command may succeed if it asks for less. */
export const isTooLarge = (reply: Reply | undefined): boolean => matches(reply, TOO_LARGE);

type NamedRunner = Runner & { readonly name: string };

export class LimitedRunner implements Runner {
  readonly name: string;
  readonly #runner: Runner;
  readonly #waitMs: number;
  #maxCommands = MAX_COMMANDS;
  #successes = 0;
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
    let deadline = Date.now() + this.#waitMs;
    while (pending.length > 0) {
      const batch = pending.slice(0, this.#maxCommands);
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
      if (refused.length === 0) this.#recover();
      else {
        // A limit on commands per second may never admit a request of this length.
        this.#shrink(batch.length);
        await this.#pause(replies[refused[0]!] as ReplyError, ++failures, deadline);
      }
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
    this.#maxCommands = Math.min(this.#maxCommands, length > 1 ? Math.ceil(length / 2) : Infinity);
    this.#successes = 0;
  }

  #recover(): void {
    if (++this.#successes % RECOVERY_REQUESTS === 0) this.#maxCommands = Math.min(MAX_COMMANDS, 2 * this.#maxCommands);
  }

  async #pause(error: ReplyError, failures: number, deadline: number): Promise<void> {
    if (Date.now() >= deadline)
      throw this.#failure(
        `has refused requests for ${this.#waitMs / 1000} seconds`,
        error,
        "Try later, or raise --wait",
      );
    if (!this.#hasWarned) warn(`${this.name} is refusing requests, so the copy slows down (${error.message})`);
    this.#hasWarned = true;
    // backoff() allows one immediate retry, which a rate limit would count against us.
    await sleep(Math.min(backoff(failures + 1, FIRST_DELAY_MS, MAX_DELAY_MS), deadline - Date.now()));
  }

  #failure(what: string, reply: Reply, advice: string): TransferError {
    return new TransferError(`${this.name} ${what} (${(reply as ReplyError).message}). ${advice}`);
  }
}
