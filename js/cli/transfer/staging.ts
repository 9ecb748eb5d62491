// The private databases in which RDB data is decoded, whose large collections move to temporary files.
import type { Cachelet } from "../../client/client.js";
import { isPlainRdb } from "../../redis-files/header.js";
import { FILE_DATABASES } from "../../redis-files/items.js";
import type { Store } from "../../storage/adapter.js";
import { limits } from "../../storage/internal/file-limits.js";
import { openStaging, openStore } from "./directory.js";
import type { DataFile } from "./log-files.js";
import { TemporaryValues } from "./temporary-values.js";

export interface StagingDatabase {
  db: Cachelet;
  /** Must follow each stage. It frees the temporary space of earlier ones. */
  endStage(): void;
}

/** An append-only file is a single stage, whose keys must all stay in memory. */
export async function openStagingFor(files: readonly DataFile[]): Promise<StagingDatabase> {
  if (files.length !== 1 || !isPlainRdb(await firstChunk(files[0]!))) return { db: await openStaging(), endStage() {} };
  return openSpilling(FILE_DATABASES);
}

/** A database that moves large lists, streams and sorted sets to temporary files. `now` replaces its clock. */
export async function openSpilling(databases: number, now?: () => number): Promise<StagingDatabase> {
  const values = new TemporaryValues();
  const description = "a temporary file";
  const store: Store = {
    description,
    limits,
    values,
    synchronous: true,
    atomic: false,
    appends: true,
    logs: true,
    eventual: false,
    get: () => undefined,
    list: () => [],
    // It is never opened again, so it needs no snapshots.
    write() {},
    sync() {},
    close: () => values.clear(),
  };
  const db = await openStore({ description, open: () => store }, databases, Number.MAX_SAFE_INTEGER, now);
  return { db, endStage: () => values.endStage() };
}

async function firstChunk(file: DataFile): Promise<Uint8Array> {
  for await (const chunk of file.bytes()) return chunk;
  return new Uint8Array();
}
