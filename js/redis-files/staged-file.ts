// Decodes a file in a private in-process database, a few megabytes at a time.
//
// Whenever the database holds enough complete keys, the caller takes them and they are deleted. Commands can change any
// earlier key, so an append-only file is one stage. Nothing expires in the database, because its import stays open.
import type { Cachelet } from "../client/client.js";
import { isBytes } from "../resp/bytes.js";
import type { Arg, Reply } from "../resp/codec.js";
import { blocksOf } from "./chunks.js";
import { addLibraries, LIST_LIBRARIES, parseInfo, readKeys } from "./dump.js";
import { HEADER_BYTES, headerOf, PREAMBLE_FIELD } from "./header.js";
import { Import, type ImportReport, LateCommandsError, type Source } from "./index.js";
import { ask, type Item, type Libraries, textOf } from "./items.js";
import { streamCommands } from "./large-key.js";
import { ImportError } from "./log.js";
import { checkMatched, keepMatching, type Pattern } from "./match.js";
import type { Staging } from "./send.js";
import type { ReadOptions } from "./values.js";

/** A stage ends once the database has grown by this much. */
const STAGED_BYTES = 4 << 20;

/** The size of the database is checked after this many bytes of the file. */
const BLOCK_BYTES = 64 << 10;

/**
 * Beyond this share of `memoryLimit`, the free memory is in holes, and a growing value makes the engine compact for every
 * block. A Worker would reach its CPU limit before the engine gives up.
 */
const USABLE_SHARE = 0.92;

export interface StagingOptions {
  skipUnsupported?: boolean | undefined;
  match?: Pattern | undefined;
  /** The file is known to have commands, whatever its header says. */
  hasCommands?: boolean;
}

/** In bytes. `total` includes the values that have moved to temporary files. */
interface Usage {
  memory: number;
  total: number;
  memoryLimit: number;
}

export class StagedFile implements Staging {
  /** The bytes of the file that have been decoded. */
  bytes = 0;
  readonly #db: Cachelet;
  readonly #file: Import;
  /** The start of the file, as Latin-1. */
  #header = "";
  #isSplit = false;
  readonly #match: Pattern | undefined;
  readonly #onDeleted: (() => void) | undefined;

  /** `db` must be empty. `onDeleted` follows the deletion of each stage's keys. */
  constructor(db: Cachelet, options: StagingOptions, onDeleted?: () => void) {
    const { skipUnsupported = false, match, hasCommands } = options;
    this.#match = match;
    this.#onDeleted = onDeleted;
    this.#db = db;
    this.#file = new Import(db.instance, { skipUnsupported, ...(match !== undefined && { match }) }, true);
    if (hasCommands) this.#file.expectCommands();
  }

  get report(): ImportReport {
    return this.#file.report;
  }

  /** Whether a stage has ended before the end of the file. */
  get isSplit(): boolean {
    return this.#isSplit;
  }

  run(db: number, commands: readonly Arg[][]): Promise<Reply[]> {
    this.#file.call(["SELECT", db]);
    return Promise.resolve(commands.map((args) => this.#file.call(args)));
  }

  commandsOf(item: Item): Iterable<Uint8Array> {
    return { [Symbol.iterator]: () => streamCommands(this.#db, item) };
  }

  /** Yields at the end of each stage. The keys of the last stage stay in the database. */
  async *stages(parts: readonly Source[], onBlock?: () => void): AsyncGenerator<void> {
    const file = this.#file;
    let usage = await this.#usage();
    const limit = usage.total + STAGED_BYTES;
    if (parts.length > 1) file.expectCommands();
    for (const [at, part] of parts.entries()) {
      file.begin();
      for await (const block of blocksOf(part, BLOCK_BYTES)) {
        this.#feed(block);
        onBlock?.();
        if (file.hasCommands || PREAMBLE_FIELD.test(this.#header)) continue;
        const before = usage;
        usage = await this.#usage();
        if (file.instance.stats().keys === 0) {
          this.#checkRoom(before, usage);
          continue;
        }
        if (usage.total < limit) continue;
        this.#isSplit = true;
        yield;
        await ask(this, 0, "FLUSHALL", "SYNC");
        this.#onDeleted?.();
      }
      file.endPart(at + 1 === parts.length);
      this.#checkNoLateCommands();
    }
    file.restart();
    if (this.#match !== undefined) await this.#endMatching(this.#match);
    yield;
  }

  async #endMatching(match: Pattern): Promise<void> {
    const { report, skipsKeys } = this.#file;
    // The counts so far include keys that do not match.
    if (!skipsKeys) Object.assign(report, { keys: await keepMatching(this, match), expired: 0, functions: 0 });
    checkMatched(match, report.keys, report);
  }

  /** Yields the keys of the current stage. By default, a large value is read as it is consumed. */
  async *keys(options: ReadOptions = { bufferBytes: 0 }): AsyncGenerator<Item[]> {
    for await (const items of readKeys(this, options)) {
      yield items;
      // A key that was sent as commands is still being read, and deleting it would make the engine copy the rest.
      const { payload } = items[0]!;
      if (!isBytes(payload)) for await (const _ of payload.parts);
    }
  }

  /** The function libraries that have been decoded. */
  async libraries(): Promise<Libraries> {
    return addLibraries(new Map(), await ask(this, 0, ...LIST_LIBRARIES));
  }

  /** Hands the database back, with the keys of the last stage and the libraries, or else empty. */
  end(keepsData: boolean): void {
    this.#file.end(keepsData);
  }

  #feed(block: Uint8Array): void {
    this.#header += headerOf(block.subarray(0, HEADER_BYTES - this.#header.length));
    this.bytes += block.length;
    try {
      this.#file.feed(block);
    } finally {
      // This takes precedence, because a command may have failed for lack of a deleted key.
      this.#checkNoLateCommands();
    }
  }

  #checkNoLateCommands(): void {
    if (this.#isSplit && this.#file.hasCommands) throw new LateCommandsError();
  }

  /** A string is allocated at once, so it may take all memory. */
  #checkRoom(before: Usage, { memory, memoryLimit }: Usage): void {
    const isGrowing = memory - before.memory > BLOCK_BYTES / 2;
    if (!isGrowing || before.memory < USABLE_SHARE * memoryLimit) return;
    const megabytes = Math.round(memoryLimit / 2 ** 20);
    throw new ImportError(`out of memory: the key at byte ${this.bytes} cannot be decoded within ${megabytes} MB`);
  }

  async #usage(): Promise<Usage> {
    const info = parseInfo(textOf(await ask(this, 0, "INFO", "memory", "persistence")));
    const memory = Number(info.get("used_memory"));
    const total = memory + Number(info.get("stored_values_bytes") ?? 0);
    return { memory, total, memoryLimit: Number(info.get("total_system_memory")) || Infinity };
  }
}
