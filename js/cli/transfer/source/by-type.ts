// Reads keys with the ordinary commands of their types, and rebuilds them in the scratch database.
import { ReplyError } from "../../../errors/index.js";
import type { KeySet } from "../../../redis-files/dump.js";
import { type Item, type Runner, textOf } from "../../../redis-files/items.js";
import { isUnavailable, type ReadOptions, type ValueReader } from "../../../redis-files/values.js";
import type { Reply } from "../../../resp/codec.js";
import { readHash, readList, readSet, readSortedSet, readString } from "./core-types.js";
import { readJson } from "./json.js";
import type { Omissions } from "./omissions.js";
import type { Scratch, StagedKey } from "./scratch.js";
import { attempt, call, CHANGED, checked, type Copy, type Request, sizeOf, type Steps } from "./steps.js";
import { readStream } from "./streams.js";
import { isCommandRefused } from "./survey.js";

export interface ReaderContext extends Pick<ReadOptions, "skips"> {
  scratch: Scratch;
  omissions: Omissions;
  /** A key that cannot be read is added, so that it is named only once. */
  seen: KeySet;
}

/** By the reply to TYPE. Upstash calls a document `json`. */
const READERS = new Map<string, (copy: Copy) => Steps>([
  ["string", readString],
  ["list", readList],
  ["set", readSet],
  ["zset", readSortedSet],
  ["hash", readHash],
  ["stream", readStream],
  ["ReJSON-RL", readJson],
  ["json", readJson],
]);

/** The expected size of the replies in one round trip. */
const ROUND_BYTES = 2 << 20;

/** Once the unfinished keys hold this much, only the first of them proceeds. */
const UNFINISHED_BYTES = 4 << 20;

/** The most attempts to read a key that changes meanwhile. */
const ATTEMPTS = 3;

/** Whether a read failed because its key was written, replaced or deleted meanwhile. */
const hasChanged = ({ message }: ReplyError): boolean =>
  message === CHANGED || /^(?:WRONGTYPE|NOGROUP|ERR no such key)|wrong Redis type|key that doesn't exist/.test(message);

/** The read of one key. */
interface Job {
  steps: Steps<StagedKey | undefined>;
  request: Request;
  receivedBytes: number;
}

function nextRound(jobs: ReadonlySet<Job>): Job[] {
  let held = 0;
  for (const job of jobs) held += job.receivedBytes;
  const round: Job[] = [];
  let bytes = 0;
  for (const job of jobs) {
    bytes += job.request.bytes;
    if (round.length > 0 && (bytes > ROUND_BYTES || held > UNFINISHED_BYTES)) break;
    round.push(job);
  }
  return round;
}

export class TypedReader implements ValueReader {
  readonly #runner: Runner;
  readonly #context: ReaderContext;
  readonly #refusals = new Map<string, ReplyError>();

  constructor(runner: Runner, context: ReaderContext) {
    this.#runner = runner;
    this.#context = context;
  }

  /** The keys must be distinct. */
  async *read(db: number, keys: readonly Uint8Array[]): AsyncGenerator<Item[]> {
    const jobs = new Set<Job>();
    for (const key of keys) {
      const steps = this.#readKey(db, key);
      jobs.add({ steps, request: steps.next().value as Request, receivedBytes: 0 });
    }
    while (jobs.size > 0) {
      const round = nextRound(jobs);
      const commands = round.flatMap(({ request }) => request.commands);
      const replies = await this.#runner.run(db, commands);
      const finished: StagedKey[] = [];
      for (const job of round) {
        const own = replies.splice(0, job.request.commands.length);
        job.receivedBytes += sizeOf(own);
        const step = job.steps.next(own);
        if (!step.done) job.request = step.value;
        else if (jobs.delete(job) && step.value) finished.push(step.value);
      }
      yield* this.#context.scratch.take(db, finished);
    }
  }

  /** Returns nothing if the key is gone or cannot be read. */
  *#readKey(db: number, key: Uint8Array): Steps<StagedKey | undefined> {
    const { scratch, omissions, seen, skips } = this.#context;
    for (let attempts = 1; ; attempts++) {
      const isLast = attempts === ATTEMPTS;
      try {
        return yield* this.#attempt(db, key, isLast);
      } catch (error) {
        if (!(error instanceof ReplyError)) throw error;
        scratch.call(["DEL", key]);
        if (hasChanged(error) && !isLast) continue;
        if (!skips?.(error) && seen.add(db, key)) omissions.addKey(db, key, error.message);
        return undefined;
      }
    }
  }

  /** The last attempt accepts a list that has changed, because most of its elements are better than none. */
  *#attempt(db: number, key: Uint8Array, isLast: boolean): Steps<StagedKey | undefined> {
    const { scratch, omissions, seen } = this.#context;
    const type = textOf(yield* call("TYPE", key));
    if (type === "none") return this.#vanish(key);
    const readValue = READERS.get(type);
    if (!readValue) {
      if (seen.add(db, key)) omissions.addUnsupported(db, key, type);
      return undefined;
    }
    const copy: Copy = { key, write: (args) => scratch.call(args), flaws: new Set(), refusals: this.#refusals };
    yield* readValue(copy);
    // The TTL is read last, because that also shows whether the key has outlived the read.
    const expireAt = yield* this.#readExpiry(key);
    if (expireAt === undefined) return this.#vanish(key);
    if (!scratch.call(["EXISTS", key]) || (copy.flaws.has(CHANGED) && !isLast)) throw new ReplyError(CHANGED);
    for (const flaw of copy.flaws) omissions.addFlaw(db, key, flaw);
    return { key, expireAt };
  }

  #vanish(key: Uint8Array): undefined {
    this.#context.scratch.call(["DEL", key]);
    this.#context.omissions.vanished++;
  }

  /** Returns nothing if the key is gone. Servers before 7.0 only have PTTL. */
  *#readExpiry(key: Uint8Array): Steps<string | undefined> {
    let reply: Reply = this.#refusals.get("PEXPIRETIME") ?? (yield* attempt(["PEXPIRETIME", key]));
    if (isCommandRefused(reply)) this.#refusals.set("PEXPIRETIME", reply as ReplyError);
    const isRelative = isUnavailable(reply);
    if (isRelative) reply = yield* attempt(["PTTL", key]);
    const time = checked<number | bigint>(reply);
    if (time === -2) return undefined;
    return time === -1 ? "0" : String(BigInt(time) + BigInt(isRelative ? Date.now() : 0));
  }
}
