// Reads values from a source: with DUMP, which is atomic, and by type if that is refused or its payload is unreadable.
import { ReplyError } from "../../../errors/index.js";
import type { Item, Runner } from "../../../redis-files/items.js";
import { type ValueReader, WholeReader } from "../../../redis-files/values.js";
import { type ReaderContext, TypedReader } from "./by-type.js";
import { idOf } from "./scratch.js";
import { isCommandRefused } from "./survey.js";

/** The keys of one round of DUMP commands take about this much memory on the source. */
const GROUP_BYTES = 4 << 20;

/** Without MEMORY USAGE, a key counts as this large. It limits the harm of large values that follow small ones. */
const ASSUMED_BYTES = 32 << 10;

/** A larger value is read in pieces, because DUMP would block the source and need several copies here. */
const MAX_DUMP_BYTES = 32 << 20;

/** DUMP is abandoned if this many payloads are unreadable before any is readable, because each one costs quota. */
const MAX_UNREADABLE = 16;

export class SourceReader implements ValueReader {
  readonly #runner: Runner;
  readonly #context: ReaderContext;
  readonly #whole: WholeReader;
  readonly #typed: TypedReader;
  #hasDump = true;
  #hasSizes = true;
  #readable = 0;
  #unreadable = 0;

  constructor(runner: Runner, context: ReaderContext) {
    this.#runner = runner;
    this.#context = context;
    this.#typed = new TypedReader(runner, context);
    // A key that DUMP does not return is read by type, which also finds out whether it is gone or cannot be read.
    const skips = (error: ReplyError) => {
      if (isCommandRefused(error)) this.#hasDump = false;
      return true;
    };
    this.#whole = new WholeReader(runner, { skips });
  }

  async *read(db: number, listed: readonly Uint8Array[]): AsyncGenerator<Item[]> {
    // Even one page of SCAN may repeat a key.
    const keys = [...new Map(listed.map((key) => [idOf(key), key])).values()];
    const missing = new Set(keys);
    for (const group of await this.#groups(db, keys)) {
      if (!this.#hasDump) break;
      for await (const items of this.#whole.read(db, group)) {
        const restored = items.filter((item) => this.#restore(db, item));
        for (const { key } of restored) missing.delete(key);
        yield* this.#context.scratch.take(db, restored);
        if (!this.#hasDump) break;
      }
    }
    yield* this.#typed.read(db, [...missing]);
  }

  /** Divides the keys that suit DUMP into groups of bounded size. */
  async #groups(db: number, keys: readonly Uint8Array[]): Promise<Uint8Array[][]> {
    if (!this.#hasDump) return [];
    const commands = this.#hasSizes ? keys.map((key) => ["MEMORY", "USAGE", key]) : [];
    const sizes = await this.#runner.run(db, commands);
    if (sizes.some(isCommandRefused)) this.#hasSizes = false;
    const groups: Uint8Array[][] = [];
    let bytes = Infinity;
    for (const [at, key] of keys.entries()) {
      const size = typeof sizes[at] === "number" ? sizes[at] : ASSUMED_BYTES;
      if (size > MAX_DUMP_BYTES) continue;
      if (bytes + size > GROUP_BYTES) {
        groups.push([]);
        bytes = 0;
      }
      groups.at(-1)!.push(key);
      bytes += size;
    }
    return groups;
  }

  /** Returns whether the engine could decode the payload. */
  #restore(db: number, { key, payload }: Item): boolean {
    const { scratch, omissions } = this.#context;
    const reply = scratch.attempt("RESTORE", key, 0, payload as Uint8Array);
    if (!(reply instanceof ReplyError)) {
      this.#readable++;
      return true;
    }
    // TYPE calls it a set, so only the payload shows what a read by type loses.
    if (reply.message.includes("set with member TTLs")) omissions.addFlaw(db, key, "its members lose their TTLs");
    else if (++this.#unreadable >= MAX_UNREADABLE && this.#readable === 0) this.#hasDump = false;
    return false;
  }
}
