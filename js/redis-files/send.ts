// Writes keys and function libraries to a running database, for `cachelet import` and for importRdb() with an async client.
import { ReplyError } from "../errors/index.js";
import { isBytes } from "../resp/bytes.js";
import type { Arg, Reply } from "../resp/codec.js";
import { infoOf } from "./dump.js";
import { type Batches, describeKey, type Item, type Libraries, type Runner, type Target } from "./items.js";
import { CLOCK_MARGIN_MS, EXISTS, sendLargeKey } from "./large-key.js";
import { shouldDeleteFirst } from "./replace.js";
import { payloadOf } from "./writer.js";

/** The most rejections that are listed. */
const MAX_LISTED = 10;

/** The in-process database that holds the keys to send. */
export interface Staging extends Runner {
  /** The encoded commands that rebuild a large key. They can be iterated more than once. */
  commandsOf(item: Item): Iterable<Uint8Array>;
}

export interface SenderOptions {
  replace: boolean;
  /** Whether a key that exists already is counted as `existing`, and not as a rejection. */
  keepsExisting: boolean;
  /**
   * Whether large keys are sent as commands. Redis takes a value of any size at once, and older versions lack some of the
   * commands that rebuild one.
   */
  splitsKeys: boolean;
  /** Called after the replies to each batch have been counted. It may throw to stop the import. */
  onReplies?(): void;
}

const replacing = (replace: boolean) => (replace ? ["REPLACE"] : []);

export function restoreCommand({ key, expireAt }: Item, payload: Uint8Array, replace: boolean): Arg[] {
  return ["RESTORE", key, expireAt, payload, "ABSTTL", ...replacing(replace)];
}

export const loadCommands = (libraries: Libraries, replace: boolean): Arg[][] =>
  Array.from(libraries.values(), (code) => ["FUNCTION", "LOAD", ...replacing(replace), code]);

/** A database with an eviction policy accepts every key, even if they do not all fit. */
export async function mayEvict(masters: readonly Runner[]): Promise<boolean> {
  const memories = await Promise.all(masters.map((master) => infoOf(master, "memory")));
  return memories.some((info) => Number(info.get("maxmemory")) > 0 && info.get("maxmemory_policy") !== "noeviction");
}

/** The number of these keys that the target lacks, although they cannot have expired. */
export async function countMissing(target: Runner, batches: Batches): Promise<number> {
  let missing = 0;
  for await (const items of batches) {
    const lasting = items.filter(({ expireAt }) => expireAt === "0" || Number(expireAt) > Date.now() + CLOCK_MARGIN_MS);
    const commands = lasting.map(({ key }) => ["EXISTS", key]);
    missing += (await target.run(items[0]!.db, commands)).filter((reply) => reply === 0).length;
  }
  return missing;
}

/** Counts what the target accepts and rejects. Its methods throw only if the target could not be reached. */
export class Sender {
  keys = 0;
  /** Libraries that were loaded, counted once for each master. */
  functions = 0;
  existing = 0;
  rejected = 0;
  /** Keys or libraries that have been sent and not answered. */
  unconfirmed = 0;
  /** The first rejections. */
  readonly rejections: { subject: string; error: ReplyError }[] = [];
  readonly #target: Target;
  readonly #options: SenderOptions;

  constructor(target: Target, options: SenderOptions) {
    this.#target = target;
    this.#options = options;
  }

  async sendKeys(batches: Batches, staging: Staging): Promise<void> {
    let sending = Promise.resolve();
    for await (const items of batches) {
      // One batch is in transit while the next is prepared.
      await sending;
      this.unconfirmed = items.length;
      sending = this.#send(items, staging).then((replies) => {
        this.keys += this.#countAccepted(replies, (at) => describeKey(items[at]!));
        this.#options.onReplies?.();
      });
      // The next `await` reports a failure.
      sending.catch(() => {});
      // A large value is alone in its batch, and can only be read until the next batch is requested.
      if (!isBytes(items[0]!.payload)) await sending;
    }
    await sending;
  }

  async sendLibraries(libraries: Libraries): Promise<void> {
    const commands = loadCommands(libraries, this.#options.replace);
    for (const master of await this.#target.masters()) {
      this.unconfirmed = commands.length;
      const replies = await master.run(0, commands);
      this.functions += this.#countAccepted(replies, () => `function libraries at ${master.name}`);
      this.#options.onReplies?.();
    }
  }

  async #send(items: Item[], staging: Staging): Promise<(Reply | undefined)[]> {
    const [target, { replace, keepsExisting, splitsKeys }] = [this.#target, this.#options];
    const [first] = items as [Item];
    // A large value would be refused only after all of it has arrived, and has perhaps evicted other keys.
    if (keepsExisting && !isBytes(first.payload)) {
      const [exists] = await target.run(first.db, [["EXISTS", first.key]]);
      if (exists === 1) return [new ReplyError(EXISTS)];
    }
    const pieces = splitsKeys && !isBytes(first.payload) ? staging.commandsOf(first) : [];
    let longestPiece = 0;
    for (const { length } of pieces) longestPiece = Math.max(longestPiece, length);
    if (longestPiece > 0) {
      const deletesFirst = replace && (await shouldDeleteFirst(target, staging, first, longestPiece));
      if (typeof deletesFirst !== "boolean") return [deletesFirst];
      const error = await sendLargeKey(target, first, pieces, { replace, deletesFirst });
      // A user who may only run RESTORE can still import a value that the server has room for.
      if (error?.code !== "NOPERM") return [error];
    }
    const commands: Arg[][] = [];
    for (const item of items) commands.push(restoreCommand(item, await payloadOf(item), replace));
    return target.run(first.db, commands);
  }

  /** Records the errors among the replies, and returns the number of the others. */
  #countAccepted(replies: readonly (Reply | undefined)[], subjectOf: (at: number) => string): number {
    this.unconfirmed = 0;
    let accepted = 0;
    for (const [at, reply] of replies.entries()) {
      if (!(reply instanceof ReplyError)) accepted++;
      else if (this.#options.keepsExisting && reply.code === "BUSYKEY") this.existing++;
      else if (++this.rejected <= MAX_LISTED) this.rejections.push({ subject: subjectOf(at), error: reply });
    }
    return accepted;
  }
}
