// Reads the values of named keys: with DUMP from any server, and in replies of bounded size from Cachelet.
import { ReplyError } from "../errors/index.js";
import { isBytes } from "../resp/bytes.js";
import type { Reply } from "../resp/codec.js";
import { BATCH_KEYS, describeKey, type Item, type LargeValue, type Runner, textOf, TransferError } from "./items.js";

export interface ReadOptions {
  /** Returns true to skip a key that could not be read, instead of failing. */
  skips?: ((error: ReplyError) => boolean) | undefined;
  /**
   * The bytes of a large value that are collected before its key is yielded. Until then, a reading that fails can start
   * again. Default: all of them.
   */
  bufferBytes?: number | undefined;
  /** Collects a value that exceeds `bufferBytes` outside memory, and returns its parts. */
  spill?: ((parts: AsyncIterable<Uint8Array>) => Promise<AsyncIterable<Uint8Array>>) | undefined;
}

/** Yields the keys that still exist, in batches. A large value must be consumed before the next batch is requested. */
export interface ValueReader {
  read(db: number, keys: readonly Uint8Array[]): AsyncGenerator<Item[]>;
}

/** The size that {@link WholeReader} aims for in a batch. */
const WHOLE_BATCH_BYTES = 4 << 20;

/** {@link PartReader} requests at most this much in one round trip. A value that takes more than `LARGE_BYTES` is read in parts. */
const BATCH_BYTES = 2 << 20;
const LARGE_BYTES = 512 << 10;

/** The most attempts to read a large value before the export fails. */
const ATTEMPTS = 5;

const isError = (reply: Reply | undefined): reply is ReplyError => reply instanceof ReplyError;

/** How Redis, Upstash and proxies refuse a command that they lack or forbid. */
const UNAVAILABLE = /^(?:ERR )?(?:unknown|unsupported|command\b.*\bnot (?:available|allowed|supported))|^NOPERM/i;

export const isUnavailable = (reply: Reply | undefined): boolean => isError(reply) && UNAVAILABLE.test(reply.message);

const failure = (db: number, key: Uint8Array, { message }: ReplyError) =>
  new TransferError(`${describeKey({ db, key })}: ${message}`);

/** Uses DUMP, in batches whose length adapts to the size of the previous values. */
export class WholeReader implements ValueReader {
  #batchLength = 16;
  /** Servers before 7.0 only have PTTL. */
  #expiryCommand = "PEXPIRETIME";

  constructor(
    readonly runner: Runner,
    readonly options: ReadOptions,
  ) {}

  async *read(db: number, keys: readonly Uint8Array[]): AsyncGenerator<Item[]> {
    for (let at = 0; at < keys.length;) {
      const batch = keys.slice(at, at + this.#batchLength);
      const items = await this.#fetch(db, batch);
      yield items;
      at += batch.length;
      const bytes = items.reduce((sum, { payload }) => sum + payload.length, 1);
      const fitting = Math.floor((WHOLE_BATCH_BYTES * batch.length) / bytes);
      this.#batchLength = Math.max(1, Math.min(BATCH_KEYS, 4 * this.#batchLength, fitting));
    }
  }

  async #fetch(db: number, keys: readonly Uint8Array[]): Promise<(Item & { payload: Uint8Array })[]> {
    const commands = keys.flatMap((key) => ["DUMP", this.#expiryCommand].map((name) => [name, key]));
    const replies = await this.runner.run(db, commands);
    const isRelative = this.#expiryCommand === "PTTL";
    if (!isRelative && isUnavailable(replies[1])) {
      this.#expiryCommand = "PTTL";
      return this.#fetch(db, keys);
    }
    const now = isRelative ? BigInt(Date.now()) : 0n;
    return keys.flatMap((key, at) => {
      const [payload, expiry] = [replies[2 * at], replies[2 * at + 1]];
      const error = [payload, expiry].find(isError);
      if (error && !this.options.skips?.(error)) throw failure(db, key, error);
      if (error || !isBytes(payload) || expiry === -2) return [];
      return [{ db, key, payload, expireAt: expiry === -1 ? "0" : String(now + BigInt(expiry as number)) }];
    });
  }
}

/** A key, and the most bytes that its value may take in a batch. */
interface Request {
  key: Uint8Array;
  allowance: number;
}

const expireAtOf = (reply: Reply | undefined): string => (reply === -1 ? "0" : String(reply));

/** Uses DUMPUPTO and DUMPPART. It falls back to DUMP if the server is too old for them, or the user may not run them. */
export class PartReader implements ValueReader {
  #fallback: WholeReader | undefined;

  constructor(
    readonly runner: Runner,
    readonly options: ReadOptions,
  ) {}

  async *read(db: number, keys: readonly Uint8Array[]): AsyncGenerator<Item[]> {
    const requests = keys.map((key): Request => ({ key, allowance: Math.floor(BATCH_BYTES / BATCH_KEYS) }));
    const large: Uint8Array[] = [];
    let at = 0;
    while (at < requests.length && !this.#fallback) {
      let bytes = 0;
      const batch = requests.slice(at, at + BATCH_KEYS).filter(({ allowance }) => (bytes += allowance) <= BATCH_BYTES);
      const commands = batch.map(({ key, allowance }) => ["DUMPUPTO", key, allowance]);
      const replies = await this.runner.run(db, commands);
      if (replies.some(isUnavailable)) {
        this.#fallback = new WholeReader(this.runner, this.options);
        break;
      }
      at += batch.length;
      const items: Item[] = [];
      for (const [index, { key, allowance }] of batch.entries()) {
        const reply = replies[index];
        if (Array.isArray(reply))
          items.push({ db, key, payload: reply[0] as Uint8Array, expireAt: expireAtOf(reply[1]) });
        else if (typeof reply === "number" && reply > allowance && reply <= LARGE_BYTES)
          requests.push({ key, allowance: Math.ceil(1.25 * reply) });
        // A server that is short of memory may still have room for one part at a time.
        else if (typeof reply === "number" || (isError(reply) && reply.code === "OOM")) large.push(key);
        else if (isError(reply) && !this.options.skips?.(reply)) throw failure(db, key, reply);
      }
      if (items.length > 0) yield items;
    }
    if (this.#fallback) return yield* this.#fallback.read(db, [...large, ...requests.slice(at).map(({ key }) => key)]);
    for (const key of large) {
      const item = await this.readLarge(db, key);
      if (item) yield [item];
    }
  }

  /** Reads a key in parts. Starts again if the server has lost the reading, as after a restart or the migration of its slot. */
  async readLarge(db: number, key: Uint8Array): Promise<(Item & { payload: LargeValue }) | undefined> {
    for (let attempt = 1; ; attempt++) {
      try {
        return await this.#beginLarge(db, key);
      } catch (error) {
        if (!(error instanceof ReplyError)) throw error;
        if (this.options.skips?.(error)) return undefined;
        if (attempt === ATTEMPTS || !["NOCURSOR", "OOM"].includes(error.code)) throw failure(db, key, error);
      }
    }
  }

  async #beginLarge(db: number, key: Uint8Array): ReturnType<PartReader["readLarge"]> {
    const { runner, options } = this;
    let cursor = "0";
    async function next(): Promise<Reply[] | null> {
      const [reply] = await runner.run(db, [["DUMPPART", key, cursor]]);
      if (isError(reply)) throw reply;
      if (Array.isArray(reply)) cursor = textOf(reply[0]);
      return reply as Reply[] | null;
    }
    const nextPart = async () => (await next())![1] as Uint8Array;
    const first = await next();
    if (!first) return undefined;
    const buffered = [first[1] as Uint8Array];
    for (let size = buffered[0]!.length; size < (options.bufferBytes ?? Infinity); size += buffered.at(-1)!.length) {
      if (cursor === "0") break;
      buffered.push(await nextPart());
    }
    async function* parts() {
      while (buffered.length > 0) yield buffered.shift()!;
      while (cursor !== "0")
        yield await nextPart().catch((error: unknown) => {
          // Once a part has been passed on, the reading cannot start again.
          throw error instanceof ReplyError && !options.spill ? failure(db, key, error) : error;
        });
    }
    const payload = cursor === "0" ? buffered : ((await options.spill?.(parts())) ?? parts());
    return { db, key, expireAt: expireAtOf(first[2]), payload: { version: first[3] as number, parts: payload } };
  }
}
