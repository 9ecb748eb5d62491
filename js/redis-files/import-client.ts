// Imports a file through an async client, whose engines are elsewhere.
//
// A private in-process database decodes the file, and its keys are sent in stages of a few megabytes.
import { traitsOf } from "../client/backend.js";
import type { Cachelet } from "../client/client.js";
import type { AsyncClient } from "../client/portable.js";
import { ClientSession } from "./client-session.js";
import { countKeys, isCachelet, totalKeys } from "./dump.js";
import type { ImportOptions, ImportReport, Source } from "./index.js";
import type { Item } from "./items.js";
import { CLOCK_MARGIN_MS } from "./large-key.js";
import { ImportError, type PartialImport } from "./log.js";
import { checkComplete } from "./losses.js";
import { countMissing, mayEvict, Sender } from "./send.js";
import { StagedFile } from "./staged-file.js";

export async function importClient(
  db: AsyncClient<unknown>,
  parts: readonly Source[],
  options: ImportOptions,
  openStaging: () => Promise<Cachelet>,
): Promise<ImportReport> {
  let session: ClientSession | undefined;
  let staging: Cachelet | undefined;
  let job: ClientImport | undefined;
  try {
    session = await ClientSession.open("importRdb", db);
    const keys = options.replace || options.match !== undefined ? 0 : await totalKeys([session]);
    if (keys > 0)
      throw new ImportError(
        `the database holds ${keys} keys. Import into an empty database, or use the replace option`,
      );
    // A replica describes itself in INFO, but its writes go to a master that may be Redis.
    const { isServer, reads } = traitsOf(db);
    const splitsKeys = !(isServer && reads) && (await isCachelet(session));
    staging = await openStaging();
    job = new ClientImport(session, staging, options, splitsKeys);
    return await job.run(parts);
  } catch (error) {
    throw explain(error, job?.imported);
  } finally {
    await staging?.close();
    await session?.close();
  }
}

/** The private database and the invocation of a Worker have limits that the command does not have. */
const BEYOND_LIMITS = /^out of memory\b|too many (?:subrequests|api requests)/i;
const OTHER_WAYS = "Use cachelet import, which has no such limit";

/** Turns any failure into an error that says what was imported. */
function explain(error: unknown, imported: PartialImport = { keys: 0, functions: 0, unconfirmed: 0 }): unknown {
  const { keys, functions, unconfirmed } = imported;
  const isUnchanged = keys + functions + unconfirmed === 0;
  if (isUnchanged && error instanceof TypeError) return error;
  const message = error instanceof Error ? error.message : String(error);
  const failure = error instanceof ImportError ? error : new ImportError(message, { cause: error });
  const libraries = functions > 0 ? ` and ${functions} function libraries` : "";
  const unknown = unconfirmed > 0 ? `, and up to ${unconfirmed} more may have been` : "";
  const state = isUnchanged ? "Nothing was imported" : `${keys} keys${libraries} were imported${unknown}`;
  const advice = BEYOND_LIMITS.test(message) ? `. ${OTHER_WAYS}` : "";
  failure.message = `${message.replace(/\.$/, "")}${advice}. ${state}`;
  failure.imported = imported;
  return failure;
}

class ClientImport {
  readonly #session: ClientSession;
  readonly #file: StagedFile;
  readonly #sender: Sender;
  readonly #options: ImportOptions;
  readonly #deadlines = new Deadlines();
  readonly #hasPattern: boolean;

  constructor(session: ClientSession, db: Cachelet, options: ImportOptions, splitsKeys: boolean) {
    const { replace = false } = options;
    this.#hasPattern = options.match !== undefined;
    const keepsExisting = this.#hasPattern && !replace;
    this.#session = session;
    this.#file = new StagedFile(db, options);
    this.#options = options;
    this.#sender = new Sender(session, { replace, keepsExisting, splitsKeys, onReplies: () => this.#checkReplies() });
  }

  get imported(): PartialImport {
    const { keys, functions, unconfirmed } = this.#sender;
    return { keys, functions, unconfirmed };
  }

  async run(parts: readonly Source[]): Promise<ImportReport> {
    const file = this.#file;
    for await (const _ of file.stages(parts, () => this.#reportProgress())) {
      checkComplete(file.report, this.#options);
      // A target that lacks one of the databases fails here, before it gets any of these keys.
      for (const index of (await countKeys(file)).keys()) await this.#session.run(index, []);
      await this.#sender.sendKeys(this.#stagedKeys(), file);
    }
    await this.#sender.sendLibraries(await file.libraries());
    await this.#checkNotEvicted();
    const { keys, existing } = this.#sender;
    return this.#hasPattern ? { ...file.report, keys, existing } : file.report;
  }

  async *#stagedKeys(): AsyncGenerator<Item[]> {
    for await (const items of this.#file.keys()) {
      for (const item of items) this.#deadlines.add(item);
      yield items;
    }
  }

  /** Stops at the first rejection, because a full database would reject the rest of the file too. */
  #checkReplies(): void {
    const [first] = this.#sender.rejections;
    if (first) throw new ImportError(`${first.subject}: ${first.error.message}`, { cause: first.error });
    this.#reportProgress();
  }

  #reportProgress(): void {
    this.#options.onProgress?.({ bytes: this.#file.bytes, keys: this.#sender.keys });
  }

  async #checkNotEvicted(): Promise<void> {
    if (!(await mayEvict([this.#session]))) return;
    // A key that has stayed has its own TTL.
    const missing = (await this.#countMissing()) - this.#sender.existing;
    if (missing > 0)
      throw new ImportError(
        `the database has already evicted or deleted at least ${missing} of the imported keys. Raise maxmemory, then import again with the replace option`,
      );
  }

  /** Only the names of the last stage are still known. Otherwise this compares numbers, and older keys can hide a loss. */
  async #countMissing(): Promise<number> {
    if (this.#hasPattern && !this.#file.isSplit) return countMissing(this.#session, this.#file.keys());
    return this.#deadlines.countAfter(Date.now() + CLOCK_MARGIN_MS) - (await totalKeys([this.#session]));
  }
}

const MINUTE_MS = 60_000;
const DAY_MS = 24 * 60 * MINUTE_MS;

/** Counts keys by the minute in which they expire. Those that outlast the next day share one counter. */
class Deadlines {
  readonly #latest = Date.now() + DAY_MS;
  readonly #counts = new Map<number, number>();

  add({ expireAt }: Item): void {
    const minute = Math.floor(Math.min(Number(expireAt) || Infinity, this.#latest) / MINUTE_MS);
    this.#counts.set(minute, (this.#counts.get(minute) ?? 0) + 1);
  }

  /** The number of keys that certainly expire after `time`, or never. */
  countAfter(time: number): number {
    let total = 0;
    for (const [minute, count] of this.#counts) if (minute * MINUTE_MS > time) total += count;
    return total;
  }
}
