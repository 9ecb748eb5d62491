// Verifies the files of an import, and then yields their keys.
//
// A large RDB file is decoded twice, in stages: once to verify it and once to send it. A small file or an append-only
// file, whose commands can change any key, is decoded once and stays in memory.
import type { Cachelet } from "../../client/client.js";
import { keyspaceOf, scanPages } from "../../redis-files/dump.js";
import { importChecked, ImportError, type ImportReport, LateCommandsError } from "../../redis-files/index.js";
import { ask, describeKey, type Item, type Libraries } from "../../redis-files/items.js";
import { encodedCommands } from "../../redis-files/large-key.js";
import { UnknownCommandError } from "../../redis-files/log.js";
import { losesModuleData } from "../../redis-files/losses.js";
import type { Staging } from "../../redis-files/send.js";
import { StagedFile, type StagingOptions } from "../../redis-files/staged-file.js";
import type { ReadOptions } from "../../redis-files/values.js";
import type { Options } from "./arguments.js";
import { databasesIn, fromDatabase, isUnsupported, librariesIn, listLibraries, sessionOf } from "./copy.js";
import type { Input, InputFile } from "./input.js";
import { KeyIndex } from "./key-index.js";
import { warn, watchBytes } from "./report.js";
import type { StagingDatabase } from "./staging.js";

/** The data of files that have been verified. */
export interface Contents {
  keys: number;
  /** The databases that have keys. */
  databases: number[];
  libraries: Libraries;
  /** The libraries as a payload for FUNCTION RESTORE, if there are any. */
  libraryDump: Uint8Array | undefined;
  /** Yields every key. It can be called again after its end. */
  batches(options?: ReadOptions): AsyncGenerator<Item[]>;
  /** Holds the keys of the latest batch. */
  readonly staging: Staging;
}

/** Passes the files' bytes to `decode`, with progress, and reports its result with the name of the current file. */
async function read(
  input: Input,
  options: Options,
  decode: (parts: AsyncIterable<Uint8Array>[]) => Promise<ImportReport>,
): Promise<void> {
  let path = "";
  async function* bytes(file: InputFile) {
    ({ path } = file);
    yield* watchBytes(file.bytes(), `reading ${path}`, file.size, options);
  }
  const report = await decode((await input.files()).map(bytes)).catch((error: unknown) => {
    if (!(error instanceof ImportError) || error instanceof LateCommandsError) throw error;
    const kind = error instanceof UnknownCommandError ? "commands" : "keys";
    const advice = isUnsupported(error) ? `. Use --skip-unsupported to skip such ${kind}` : "";
    throw new ImportError(`${path}: ${error.message}${advice}`);
  });
  const { expired, empty, skipped = {}, skippedCommands = {}, modules, cut } = report;
  if (expired > 0) warn(`skipped ${expired} expired keys`);
  if (empty > 0) warn(`skipped ${empty} empty keys`);
  for (const [type, keys] of Object.entries(skipped)) warn(`skipped ${keys} keys of unsupported type ${type}`);
  for (const [name, count] of Object.entries(skippedCommands))
    warn(`skipped ${count} ${JSON.stringify(name)} commands`);
  const moduleData = `auxiliary module data: ${modules.join(", ")}`;
  if (losesModuleData(report, options)) input.omit(`${moduleData}. Use --skip-unsupported to accept that`);
  else if (modules.length > 0) warn(`skipped ${moduleData}`);
  if (cut)
    input.omit(
      `${path} ends with an incomplete command or transaction: ignored ${cut.bytes} bytes from byte ${cut.at}`,
    );
}

/** Loads the whole files into an empty database. */
export const loadInto = (db: Cachelet, input: Input, options: Options): Promise<void> =>
  read(input, options, (parts) => importChecked(db, parts, { skipUnsupported: options.skipUnsupported }));

/** Throws if the files are corrupt. `staging` is an empty database, which the result goes on to use. */
export async function verify(
  input: Input,
  staging: StagingDatabase,
  options: Options & StagingOptions,
): Promise<Contents> {
  const { db, endStage } = staging;
  const staged = new StagedFile(db, options, endStage);
  const counts = new Map<number, number>();
  try {
    await read(input, options, (parts) => countStages(staged, parts, counts));
  } catch (error) {
    if (!(error instanceof LateCommandsError)) throw error;
    staged.end(false);
    return verify(input, staging, { ...options, hasCommands: true });
  }
  staged.end(true);
  return staged.isSplit ? inStages((await input.files())[0]!, staging, counts, options) : inMemory(db);
}

/** Decodes the file. If it has several stages, this adds their keys to `counts`, by database. */
async function countStages(
  staged: StagedFile,
  parts: AsyncIterable<Uint8Array>[],
  counts: Map<number, number>,
): Promise<ImportReport> {
  // The engine notices a repeated key only within one stage.
  const seen = new KeyIndex();
  try {
    for await (const _ of staged.stages(parts)) {
      if (!staged.isSplit) continue;
      for (const [db, count] of keyspaceOf(await ask(staged, 0, "INFO", "keyspace"))) {
        counts.set(db, (counts.get(db) ?? 0) + count);
        for await (const keys of scanPages(staged, db))
          for (const key of keys)
            if (!seen.add(db, key)) throw new ImportError(`duplicate ${describeKey({ db, key })}`);
      }
    }
    return staged.report;
  } finally {
    seen.close();
  }
}

function inMemory(db: Cachelet): Contents {
  return {
    keys: db.instance.stats().keys,
    databases: databasesIn(db),
    libraries: listLibraries(db),
    libraryDump: librariesIn(db),
    batches: (options) => fromDatabase(db, undefined, options),
    staging: { ...sessionOf(db), commandsOf: (item) => encodedCommands(db, item) },
  };
}

function inStages(
  file: InputFile,
  { db, endStage }: StagingDatabase,
  counts: Map<number, number>,
  options: Options,
): Contents {
  const libraries = listLibraries(db);
  const libraryDump = librariesIn(db);
  db.call("FLUSHALL", "SYNC");
  db.call("FUNCTION", "FLUSH", "SYNC");
  let staged: StagedFile;
  return {
    keys: [...counts.values()].reduce((sum, count) => sum + count, 0),
    databases: [...counts.keys()],
    libraries,
    libraryDump,
    async *batches(reading) {
      staged = new StagedFile(db, options, endStage);
      try {
        for await (const _ of staged.stages([file.bytes()])) yield* staged.keys(reading);
      } finally {
        staged.end(false);
      }
    },
    staging: { run: (index, commands) => staged.run(index, commands), commandsOf: (item) => staged.commandsOf(item) },
  };
}
