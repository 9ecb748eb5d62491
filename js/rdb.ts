// `cachelet/rdb`: imports and exports Redis files, with any client.
import type { Cachelet } from "./client/client.js";
import { openWith } from "./client/open.js";
import type { AsyncClient } from "./client/portable.js";
import { checkDatabase, checkParts } from "./redis-files/arguments.js";
import { joinChunks } from "./redis-files/chunks.js";
import { importClient } from "./redis-files/import-client.js";
import {
  checkImportOptions,
  type ImportOptions,
  importParts as importInProcess,
  type ImportReport,
  type Source,
} from "./redis-files/index.js";
import { FILE_DATABASES } from "./redis-files/items.js";

export type { ExportOptions, ExportProgress } from "./redis-files/export-client.js";
export { exportRdb, ImportError, importRdbSync } from "./redis-files/index.js";
export type { ImportOptions, ImportProgress, ImportReport, Source } from "./redis-files/index.js";
export type { PartialImport } from "./redis-files/log.js";

/**
 * Imports an RDB or append-only file into a database, which must be empty unless `replace` or `match` is set. If the
 * import fails, the `imported` property of the `ImportError` says what it has left there.
 *
 * An in-process database replies `LOADING` to other commands meanwhile, and is empty again after a failure if it was
 * before. Through an async client, the keys are ordinary writes, which stay.
 *
 * @example
 * const response = await fetch("https://example.com/dump.rdb");
 * await importRdb(db, response.body, { onProgress: ({ keys }) => console.log(keys) });
 */
export function importRdb(
  db: Cachelet | AsyncClient | AsyncClient<Uint8Array>,
  source: Source,
  options: ImportOptions = {},
): Promise<ImportReport> {
  return importFiles("importRdb", db, [source], options);
}

/** Like {@link importRdb}, for a multi-part append-only file: the base file, then the incremental files in order. */
export function importParts(
  db: Cachelet | AsyncClient | AsyncClient<Uint8Array>,
  parts: readonly Source[],
  options: ImportOptions = {},
): Promise<ImportReport> {
  return importFiles("importParts", db, parts, options);
}

async function importFiles(
  caller: string,
  db: Cachelet | AsyncClient | AsyncClient<Uint8Array>,
  parts: readonly Source[],
  options: ImportOptions,
): Promise<ImportReport> {
  checkDatabase(caller, db);
  checkParts(caller, parts);
  checkImportOptions(options);
  const sources = options.match === undefined ? parts : parts.map(joinChunks);
  if ("instance" in db) return importInProcess(db, sources, options);
  return importClient(db as AsyncClient<unknown>, sources, options, () => openStaging(options.module));
}

async function openStaging(module: WebAssembly.Module | undefined): Promise<Cachelet> {
  if (module) return openWith(module, { databases: FILE_DATABASES });
  // The package's own name resolves to the entry point of this platform, which knows how to load the engine.
  const { open } = await import("cachelet");
  return open({ databases: FILE_DATABASES, config: { maxmemory: 0 } });
}
