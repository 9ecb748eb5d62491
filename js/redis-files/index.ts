// Files of Redis: databases read from RDB files and append logs, and written as RDB files.
import { checkOptions } from "../errors/options.js";
import { ReplyError } from "../errors/index.js";
import { isBytes } from "../resp/bytes.js";
import type { Cachelet } from "../client/client.js";
import type { AsyncClient } from "../client/portable.js";
import type { Instance } from "../database/instance.js";
import { type Arg, concat, Decoder, type Reply } from "../resp/codec.js";
import { encode, readText } from "../resp/text.js";
import { FILE_BEGIN, FILE_CANCEL, FILE_END, FILE_EXPORT, FILE_FEED, FILE_FOUND, FILE_LAST, FILE_MATCH, FILE_PIECE, FILE_REPLACE, FILE_SKIP, FILE_SUSPEND_LOG } from "../generated/numbers.js";
import { checkChunk, checkDatabase, checkPattern, checkProgress, checkSource } from "./arguments.js";
import { explainDamage, isRdbTrailer, mayBeRdbTrailer } from "./damage.js";
import { countEvictions, liftMaxmemory } from "./eviction.js";
import { exportClient, type ExportOptions } from "./export-client.js";
import { HEADER_BYTES, isPlainRdb } from "./header.js";
import { saveLibraries } from "./libraries.js";
import { ImportError, LogReader } from "./log.js";
import { checkComplete } from "./losses.js";
import { checkMatched, type Pattern } from "./match.js";

export { ImportError } from "./log.js";

/** The bytes of a file: all of them, or in pieces of any size. A stream of the web is one where it can be iterated over. */
export type Source = Uint8Array | Iterable<Uint8Array> | AsyncIterable<Uint8Array>;

/** How a file is read. */
export interface ImportOptions {
  /**
   * The database need not be empty: keys of the file take the place of those of the same name. An append log, which is made of
   * changes, wants an empty database all the same.
   */
  replace?: boolean;
  /**
   * Imports only the keys that match this glob pattern, as in `KEYS`, and no function libraries. The database need not be empty.
   * A key that exists already stays unless `replace` is set. The import fails if no key matches, or all that match have expired.
   *
   * @example
   * await importRdb(db, backup.body, { match: "user:42", replace: true });
   */
  match?: string | Uint8Array;
  /**
   * Skips the types, AOF commands and module data that Cachelet does not have, instead of failing. {@link ImportReport.skipped},
   * {@link ImportReport.skippedCommands} and {@link ImportReport.modules} report them.
   */
  skipUnsupported?: boolean;
  /** Called repeatedly during the import, and last with the totals. */
  onProgress?: (progress: ImportProgress) => void;
  /** The compiled engine that decodes the file for an async client. Default: the result of `loadEngine()` of `cachelet`. */
  module?: WebAssembly.Module;
}

/** How far an import has come. */
export interface ImportProgress {
  /** Bytes of the file that have been read. */
  bytes: number;
  /** Keys that have been imported. */
  keys: number;
}

/** @internal */
export function checkImportOptions(options: ImportOptions): void {
  checkOptions("importRdb", options, { replace: 1, match: 1, skipUnsupported: 1, onProgress: 1, module: 1 });
  checkProgress("importRdb", options);
  // As a string, "false" would overwrite keys.
  if (typeof options.replace === "string") throw new TypeError("importRdb() expects a boolean as replace. Got string");
  checkPattern(options);
}

/** What an import came to. */
export interface ImportReport {
  /** Version of the RDB file, or of the one that an append log begins with; 0 where there was none. */
  version: number;
  /** Keys of it that were read. */
  keys: number;
  /** With `match`: the number of matching keys that exist already and have stayed, because `replace` was not set. */
  existing?: number;
  /** Keys that were left out because their time had come. */
  expired: number;
  /** Keys without elements, which a bug of old servers wrote; they were left out. */
  empty: number;
  /** With `skipUnsupported`: the number of skipped keys, by type name. */
  skipped?: Record<string, number>;
  /** The number of AOF commands that `skipUnsupported` skipped, by uppercase name. Absent if there were none. */
  skippedCommands?: Record<string, number>;
  /** Libraries of functions that were read, and commands of the append log about such. */
  functions: number;
  /** Modules whose data beside the keys was left out. */
  modules: string[];
  /** Commands of the append log that were run. */
  commands: number;
  /** @internal Where the append log was cut because it ended within a command or a transaction, and how many bytes that cost. */
  cut?: { at: number; bytes: number };
}

/** Bytes handed in at once, and bytes of a piece at least. */
const BLOCK = 64 << 10;

/** An import of more bytes than this is stored as a snapshot, and not in the append-only log. */
const MAX_LOGGED_BYTES = 512 << 10;

/** The first bytes of an RDB file: REDIS, or VALKEY. */
const SIGNATURES = ["REDIS", "VALKE"];
const SIGNATURE_BYTES = 5;
const EMPTY = new Uint8Array();

/** Databases that read a file. */
const reading = new WeakSet<Instance>();

/** Commands have appeared after keys that they may need were deleted or skipped. */
export class LateCommandsError extends ImportError {
  constructor() {
    super("commands follow RDB data that is not marked as the start of an append-only file. Use cachelet import");
  }
}

/** @internal An import that is under way; it has to be ended. */
export class Import {
  readonly report: ImportReport = { version: 0, keys: 0, expired: 0, empty: 0, functions: 0, modules: [], commands: 0 };
  /** The session that has the database to itself. */
  #session: number;
  readonly #isFresh: boolean;
  /** Whether keys and function libraries of the same name are overwritten. */
  readonly #replaces: boolean;
  /** What the file is, once that is known. */
  #stage: "unknown" | "rdb" | "log" = "unknown";
  #head: Uint8Array = EMPTY;
  #log: LogReader | undefined;
  /** The bytes after the RDB data, until it is clear whether they are commands. */
  #trailer: Uint8Array | undefined;
  readonly #skippedCommands = new Map<string, number>();
  #bytes = 0;
  #parts = 0;
  #totalBytes = 0;
  /** The database's count of evicted keys before the import. */
  readonly #evictions: number;
  #expectsCommands = false;
  #restoreMaxmemory: (() => void) | undefined;
  readonly #restoreLibraries: () => ReplyError | undefined;
  /** The error that {@link explain} has passed on. */
  #failure: unknown;
  readonly #onProgress: ImportOptions["onProgress"];
  readonly #match: Pattern | undefined;
  /** Whether the engine skips the keys that do not match. */
  #skipsKeys = false;

  /** A private database takes all of an append-only file in spite of `match`, and its owner selects the keys afterwards. */
  constructor(readonly instance: Instance, options: ImportOptions, readonly isPrivate = false) {
    checkImportOptions(options);
    this.#onProgress = options.onProgress;
    const { replace = false, skipUnsupported = false, match } = options;
    this.#match = match;
    if (skipUnsupported) this.report.skipped = {};
    const { keys } = instance.stats();
    if (reading.has(instance)) throw new ImportError("another import into this database is in progress");
    if (keys > 0 && !replace && match === undefined) throw new ImportError(`the database holds ${keys} keys. Import into an empty database, or use the replace option`);
    instance.door.rarely((engine) => engine.load_all());
    this.#isFresh = keys === 0;
    this.#replaces = replace;
    this.#evictions = countEvictions(instance.door);
    this.#session = instance.door.open(true);
    this.#restoreLibraries = match === undefined ? saveLibraries((args) => this.call(args)) : () => undefined;
    reading.add(instance);
  }

  /** Whether the file has had commands, which may change any key before them. */
  get hasCommands(): boolean {
    return this.#expectsCommands;
  }

  /** Whether keys that do not match have been skipped while reading. */
  get skipsKeys(): boolean {
    return this.#skipsKeys;
  }

  /** Runs a command in the session of the import. Strings in the reply are bytes, and an error is returned. */
  call(args: readonly Arg[]): Reply {
    const decoder = new Decoder().reset(this.instance.door.callRaw(this.#session, args));
    decoder.binary = true;
    return decoder.read();
  }

  /** The number of keys that have been imported so far. */
  #countKeys(): number {
    if (this.#isFresh) return this.instance.stats().keys;
    return this.report.keys + (this.#stage === "rdb" ? (this.#step(FILE_FOUND) as number[])[1]! : 0);
  }

  #reportProgress(unread = 0): void {
    this.#onProgress?.({ bytes: this.#totalBytes - unread, keys: this.#countKeys() });
  }

  /** Adds to an error which keys stay in the database. */
  explain(error: unknown): unknown {
    this.#failure = error;
    if (this.#isFresh || !(error instanceof ImportError)) return error;
    const keys = (error.imported.keys = this.#countKeys());
    if (keys > 0) error.message += `. ${keys} keys were imported before the failure`;
    return error;
  }

  /** Leaves the file behind, and any transaction that it has left open, but keeps the database to itself. */
  restart(): void {
    this.#freshSession();
    this.begin();
  }

  /** Runs one step of the engine's door; its reply. */
  #step(number: number, bytes?: Uint8Array, figure?: number): Reply {
    const decoder = new Decoder().reset(this.instance.door.file(number, bytes, figure));
    decoder.binary = true;
    const reply = decoder.read();
    if (!Array.isArray(reply) || number === FILE_FOUND) return reply;
    const [text, db, key] = reply as [Uint8Array, number?, Uint8Array?];
    throw new ImportError(textOf(text) + (key ? `, in database ${db} at key ${JSON.stringify(textOf(key.subarray(0, 128)))}` : ""));
  }

  /** Begins the file, or its next part. */
  begin(): void {
    this.#step(this.#replaces ? FILE_REPLACE : FILE_BEGIN, undefined, this.#session);
    if (this.report.skipped) this.#step(FILE_SKIP);
    this.#stage = "unknown";
    this.#head = EMPTY;
    this.#log = undefined;
    this.#parts++;
  }

  /** Reads all parts of the file. Other clients get LOADING from the first one until {@link end}, even after a failure. */
  async readParts(parts: readonly Source[]): Promise<void> {
    if (parts.length > 1) this.expectCommands();
    for (const [at, part] of parts.entries()) {
      this.begin();
      if (isBytes(part)) this.feed(part);
      else for await (const bytes of part) this.feed(bytes);
      this.endPart(at + 1 === parts.length);
    }
    this.finish();
  }

  /** Takes the next bytes of the file. */
  feed(bytes: Uint8Array): void {
    checkChunk(bytes);
    this.#totalBytes += bytes.length;
    for (let at = 0; at < bytes.length; at += BLOCK) {
      if (this.#importedBytes() > MAX_LOGGED_BYTES) this.#step(FILE_SUSPEND_LOG);
      this.#feedBlock(bytes.subarray(at, at + BLOCK));
      this.#reportProgress(Math.max(0, bytes.length - at - BLOCK));
    }
  }

  /** A few keys of a large file are logged like other writes, and do not cost a snapshot of the whole database. */
  #importedBytes(): number {
    if (this.#match === undefined) return this.#totalBytes;
    return this.#skipsKeys ? (this.#step(FILE_FOUND) as number[])[8]! : 0;
  }

  #feedBlock(bytes: Uint8Array): void {
    this.#bytes += bytes.length;
    if (this.#stage !== "unknown") return this.#decode(bytes);
    this.#head = concat([this.#head, bytes]);
    if (this.#head.length >= (this.#match === undefined ? SIGNATURE_BYTES : HEADER_BYTES)) this.#decodeHead();
  }

  /** Chooses the format from the first bytes. */
  #decodeHead(): void {
    const head = this.#head;
    if (this.#match !== undefined) this.#select(this.#match);
    if (SIGNATURES.includes(textOf(head.subarray(0, SIGNATURE_BYTES)))) this.#stage = "rdb";
    else this.#beginLog(0);
    this.#decode(head);
  }

  #select(match: Pattern): void {
    if (this.#expectsCommands || !isPlainRdb(this.#head)) return this.expectCommands();
    const probe = this.call(["DUMP"]);
    if (probe instanceof ReplyError && probe.message.startsWith("ERR unknown command")) throw new ImportError("cachelet/slim does not support the match option");
    this.#step(FILE_MATCH, isBytes(match) ? match : encode(match));
    this.#skipsKeys = true;
  }

  #decode(bytes: Uint8Array): void {
    if (this.#log) return this.#logged(bytes);
    const rest = this.#step(FILE_FEED, bytes);
    if (rest) this.#endRdb(rest as Uint8Array);
  }

  /** The RDB file is over; `rest` stands behind it. */
  #endRdb(rest: Uint8Array): void {
    const [version, keys, expired, empty, functions, modules, skipped, existing] = this.#step(FILE_FOUND) as [number, number, number, number, number, Uint8Array[], Reply[], number?];
    const { report } = this;
    report.version = version;
    report.keys += keys;
    if (existing !== undefined) report.existing = existing;
    report.expired += expired;
    report.empty += empty;
    for (let at = 0; report.skipped && at < skipped.length; at += 2) {
      const type = textOf(skipped[at] as Uint8Array);
      report.skipped[type] = (report.skipped[type] ?? 0) + (skipped[at + 1] as number);
    }
    report.functions += functions;
    report.modules = [...new Set([...report.modules, ...modules.map(textOf)])];
    this.#beginLog(this.#bytes - rest.length);
    this.#trailer = EMPTY;
    this.#logged(rest);
  }

  #beginLog(offset: number): void {
    this.#stage = "log";
    this.#log = new LogReader(this.instance.door, this.#session, offset, this.report.skipped && this.#skippedCommands);
  }

  /** Takes bytes of an append log. */
  #logged(bytes: Uint8Array): void {
    if (this.#trailer) {
      bytes = concat([this.#trailer, bytes]);
      this.#trailer = mayBeRdbTrailer(bytes) ? bytes : undefined;
    }
    if (bytes.length === 0 || this.#trailer) return;
    if (this.#skipsKeys) throw new LateCommandsError();
    if (!this.#isFresh) throw new ImportError("an append-only file can only be imported into an empty database");
    this.expectCommands();
    try {
      this.#log!.feed(bytes);
    } finally {
      // This takes precedence, because a command may have failed for lack of an evicted key.
      this.#checkNothingEvicted();
    }
  }

  /** Postpones eviction until {@link finish}. */
  expectCommands(): void {
    if (this.#match !== undefined && !this.isPrivate) throw new ImportError(`with match, an in-process database imports only a plain RDB file${explainDamage(this.#head) || ". For an append-only file, pass db.asyncClient()"}`);
    if (!this.#expectsCommands) this.#restoreMaxmemory = liftMaxmemory(this.instance.door);
    this.#expectsCommands = true;
  }

  #checkNothingEvicted(): void {
    const { door } = this.instance;
    if (door.closed || countEvictions(door) <= this.#evictions) return;
    throw new ImportError("the append-only file does not fit in memory, and evicting keys before its end could leave them incomplete. Raise maxmemory or memoryLimit");
  }

  /** Evicts the keys that exceed `maxmemory`, now that they are complete. */
  finish(): void {
    this.#reportProgress();
    if (this.#match !== undefined) checkMatched(this.#match, this.report.keys + this.report.existing!, this.report);
    if (!this.#restoreMaxmemory) return;
    this.#restoreMaxmemory();
    this.restart();
    try {
      // The engine evicts a batch of keys after each piece of an RDB file, even an empty one.
      for (let before = -1, count; (count = countEvictions(this.instance.door)) > before; before = count) this.#step(FILE_FEED, EMPTY);
    } catch (error) {
      if (!(error instanceof ImportError)) throw error;
      throw new ImportError("out of memory: the keys that the eviction policy cannot evict exceed maxmemory");
    }
  }

  /** Ends the file, or a part of it; the last one may end within a command. */
  endPart(isLast: boolean): void {
    // The parts of a log may be empty: the last one is, after every rewrite.
    if (isLast && this.#parts === 1 && this.#bytes === 0) throw new ImportError("the file is empty");
    if (this.#stage === "unknown") this.#decodeHead();
    if (this.#stage === "rdb") this.#endRdb(this.#step(FILE_LAST) as Uint8Array);
    const trailer = this.#trailer;
    this.#trailer = undefined;
    if (trailer && !isRdbTrailer(trailer)) this.#logged(trailer);
    if (this.#skippedCommands.size > 0) this.report.skippedCommands = Object.fromEntries(this.#skippedCommands);
    const { commands, functions, cut } = this.#log!.end();
    if (cut && !isLast) throw new ImportError(`the file ends at byte ${cut.at + cut.bytes}, inside a command or transaction that starts at byte ${cut.at}. Only the last file of a log may be truncated`);
    this.report.commands += commands;
    this.report.functions += functions;
    if (cut) this.report.cut = cut;
    this.#bytes = 0;
    if (!isLast) this.#freshSession();
  }

  /** The next part starts in database 0, outside of transactions. */
  #freshSession(): void {
    this.instance.door.end(this.#session);
    this.#session = this.instance.door.open(true);
  }

  /** Restores the libraries, and empties the database if it was empty. Other clients still get LOADING. */
  undo(): void {
    this.restart();
    if (this.#isFresh) this.instance.door.callRaw(this.#session, ["FLUSHALL", "ASYNC"]);
    const refusal = this.#restoreLibraries();
    if (refusal && this.#failure instanceof Error) this.#failure.message += `. The previous function libraries could not be restored: ${refusal.message}`;
  }

  /** Hands the database back; empty, where it was and the import failed. */
  end(isDone: boolean): void {
    const { door } = this.instance;
    reading.delete(this.instance);
    this.#restoreMaxmemory?.();
    this.instance.work(() => {
      if (!isDone) this.undo();
      const hasSuspendedLog = this.#step(FILE_END) === 1;
      door.end(this.#session);
      // Later writes are not durable before this snapshot is. A synchronous store completes it here.
      if (hasSuspendedLog) this.instance.persistence?.flush();
    });
  }
}

/** An import bypasses the checks of commands, so it would make a replica differ from its master. */
function checkWritable({ instance }: Cachelet): void {
  const parameter = (name: string) => instance.door.rarely((engine) => engine.parameter(name));
  if (parameter("replicaof") && parameter("replica-read-only") === "yes") throw new ImportError("READONLY this database is a replica. Import into its master");
}

const textOf = (bytes: Uint8Array): string => readText(bytes, 0, bytes.length);

/**
 * Reads an RDB file or an append log into `db`, whose databases have to be empty unless `replace` or `match`. Until it is done, other
 * commands are answered LOADING. When it fails, with an {@link ImportError}, what was empty is empty again; with `replace` the
 * keys that were read before stay. The function libraries are as they were.
 */
export function importRdb(db: Cachelet, source: Source, options: ImportOptions = {}): Promise<ImportReport> {
  return importParts(db, [source], options);
}

/** As {@link importRdb}, for an append log in several files: the base and what was appended since, in order. */
export function importParts(db: Cachelet, parts: readonly Source[], options: ImportOptions = {}): Promise<ImportReport> {
  return importChecked(db, parts, options, checkComplete);
}

/** @internal As {@link importParts}. `check` fails the import by throwing. */
export async function importChecked(db: Cachelet, parts: readonly Source[], options: ImportOptions, check?: typeof checkComplete): Promise<ImportReport> {
  checkWritable(db);
  const work = new Import(db.instance, options);
  let isDone = false;
  try {
    await work.readParts(parts);
    check?.(work.report, options);
    isDone = true;
  } catch (error) {
    throw work.explain(error);
  } finally {
    work.end(isDone);
  }
  return work.report;
}

/** As {@link importRdb}, at once. */
export function importRdbSync(db: Cachelet, source: Uint8Array | Iterable<Uint8Array>, options: ImportOptions = {}): ImportReport {
  checkDatabase("importRdbSync", db, false);
  checkSource("importRdbSync", source, false);
  checkWritable(db);
  const work = new Import(db.instance, options);
  let isDone = false;
  try {
    work.begin();
    for (const bytes of isBytes(source) ? [source] : source) work.feed(bytes);
    work.endPart(true);
    work.finish();
    checkComplete(work.report, options);
    isDone = true;
  } catch (error) {
    throw work.explain(error);
  } finally {
    work.end(isDone);
  }
  return work.report;
}

/** The export that an engine works on; another that begins takes its place. */
const exports = new WeakMap<Instance, object>();

/**
 * Writes all databases of `db` as an RDB file, in pieces of about 64 KB: redis-server 7.0 and later load it; 7.4 and
 * later, where hashes have fields that expire. Taken without letting others run in between, it is of one instant; otherwise every
 * key is whole and there once, and those that are written meanwhile are as they were before or after.
 */
export function exportRdb(db: Cachelet, options?: ExportOptions): Generator<Uint8Array, void, undefined>;
/**
 * Exports the database of an async client, such as a shared Deno database, a Durable Object or a server. Every key that exists
 * throughout the export is included once. Writes during the export may or may not be included.
 *
 * @example
 * await Deno.writeFile("dump.rdb", ReadableStream.from(exportRdb(await openShared("app", { kv }))));
 */
export function exportRdb(db: AsyncClient | AsyncClient<Uint8Array>, options?: ExportOptions): AsyncGenerator<Uint8Array, void, undefined>;
export function exportRdb(db: Cachelet | AsyncClient | AsyncClient<Uint8Array>, options: ExportOptions = {}) {
  checkDatabase("exportRdb", db);
  checkOptions("exportRdb", options, { onProgress: 1 });
  checkProgress("exportRdb", options);
  return "instance" in db ? exportInstance(db.instance, options) : exportClient(db as AsyncClient<unknown>, options);
}

function* exportInstance(instance: Instance, { onProgress }: ExportOptions): Generator<Uint8Array, void, undefined> {
  const mine = {};
  exports.set(instance, mine);
  instance.door.rarely((engine) => engine.load_all());
  instance.door.file(FILE_EXPORT);
  try {
    for (let bytes = 0; ; ) {
      const piece = instance.door.file(FILE_PIECE, undefined, BLOCK);
      if (piece.length === 0) return;
      onProgress?.({ bytes: (bytes += piece.length) });
      yield piece;
      if (exports.get(instance) !== mine) throw new Error("export cancelled because another export of this database started");
    }
  } finally {
    if (exports.get(instance) === mine && !instance.closed) instance.door.file(FILE_CANCEL);
  }
}
