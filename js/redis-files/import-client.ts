// Imports a file through an async client, whose engines are elsewhere.
//
// A private in-process database decodes the file, and its keys are sent in stages of a few megabytes.
import { traitsOf } from "../client/backend.js";
import type { Cachelet } from "../client/client.js";
import type { AsyncClient } from "../client/portable.js";
import { ClientSession } from "./client-session.js";
import { countKeys, isCachelet, totalKeys } from "./dump.js";
import { checkImportOptions, type ImportOptions, type ImportReport, type Source } from "./index.js";
import type { Item } from "./items.js";
import { CLOCK_MARGIN_MS } from "./large-key.js";
import { ImportError, type PartialImport } from "./log.js";
import { mayEvict, Sender } from "./send.js";
import { StagedFile } from "./staged-file.js";

export async function importClient(
  db: AsyncClient<unknown>,
  parts: readonly Source[],
  options: ImportOptions,
  openStaging: () => Promise<Cachelet>,
): Promise<ImportReport> {
  checkImportOptions(options);
  let session: ClientSession | undefined;
  let staging: Cachelet | undefined;
  let job: ClientImport | undefined;
  try {
    session = await ClientSession.open("importRdb", db);
    const keys = options.replace ? 0 : await totalKeys([session]);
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
  failure.message = `${message.replace(/\.$/, "")}. ${state}`;
  failure.imported = imported;
  return failure;
}

class ClientImport {
  readonly #session: ClientSession;
  readonly #file: StagedFile;
  readonly #sender: Sender;
  readonly #onProgress: ImportOptions["onProgress"];
  readonly #deadlines = new Deadlines();

  constructor(session: ClientSession, db: Cachelet, options: ImportOptions, splitsKeys: boolean) {
    const { replace = false, skipUnsupported = false } = options;
    this.#session = session;
    this.#file = new StagedFile(db, skipUnsupported);
    this.#onProgress = options.onProgress;
    this.#sender = new Sender(session, { replace, splitsKeys, onReplies: () => this.#checkReplies() });
  }

  get imported(): PartialImport {
    const { keys, functions, unconfirmed } = this.#sender;
    return { keys, functions, unconfirmed };
  }

  async run(parts: readonly Source[]): Promise<ImportReport> {
    const file = this.#file;
    for await (const _ of file.stages(parts, () => this.#reportProgress())) {
      // A target that lacks one of the databases fails here, before it gets any of these keys.
      for (const index of (await countKeys(file)).keys()) await this.#session.run(index, []);
      await this.#sender.sendKeys(this.#stagedKeys(), file);
    }
    await this.#sender.sendLibraries(await file.libraries());
    await this.#checkNotEvicted();
    return file.report;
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
    this.#onProgress?.({ bytes: this.#file.bytes, keys: this.#sender.keys });
  }

  /** The names of the keys are no longer known, so this compares their number. Keys that were there before can hide a loss. */
  async #checkNotEvicted(): Promise<void> {
    if (!(await mayEvict([this.#session]))) return;
    const found = await totalKeys([this.#session]);
    const missing = this.#deadlines.countAfter(Date.now() + CLOCK_MARGIN_MS) - found;
    if (missing > 0)
      throw new ImportError(
        `the database has already evicted or deleted at least ${missing} of the imported keys. Raise maxmemory, then import again with the replace option`,
      );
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
