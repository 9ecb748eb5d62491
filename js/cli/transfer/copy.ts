// Copies keys and function libraries out of and into in-process databases, and encodes them as commands.
import type { Cachelet } from "../../client/client.js";
import { ReplyError } from "../../errors/index.js";
import { addLibraries, keyspaceOf, LIST_LIBRARIES, readKeys } from "../../redis-files/dump.js";
import { importRdb } from "../../redis-files/index.js";
import {
  type Batches,
  describeKey,
  type Item,
  type Libraries,
  type Runner,
  TransferError,
} from "../../redis-files/items.js";
import { batchesOf, expiryCommand, streamCommands, temporaryName } from "../../redis-files/large-key.js";
import { UnknownCommandError } from "../../redis-files/log.js";
import { loadCommands, restoreCommand } from "../../redis-files/send.js";
import type { ReadOptions } from "../../redis-files/values.js";
import { toRdb } from "../../redis-files/writer.js";
import { isBytes } from "../../resp/bytes.js";
import { type Arg, encodeCommand, encodeCommands, type Reply } from "../../resp/codec.js";
import { openSpilling } from "./staging.js";

export type { Item };

/** Whether an import failed on a key or command that `--skip-unsupported` would skip. */
export const isUnsupported = (error: Error): boolean =>
  error instanceof UnknownCommandError || /^(?:ERR Bad data format: )?unsupported (?:module )?type/.test(error.message);

/** The databases that have keys. */
export const databasesIn = (db: Cachelet): number[] => [...keyspaceOf(db.call("INFO", "keyspace")).keys()];

/** Opens a session of an in-process database. */
export function sessionOf(db: Cachelet): Runner & { close(): void } {
  const client = db.client().binary();
  const call = (args: Arg[]): Reply => {
    try {
      return client.call(...(args as [Arg, ...Arg[]]));
    } catch (error) {
      if (error instanceof ReplyError) return error;
      throw error;
    }
  };
  return {
    run(index, commands) {
      const selected = call(["SELECT", index]);
      return Promise.resolve(commands.map((args) => (selected instanceof ReplyError ? selected : call(args))));
    },
    close: () => void client.close(),
  };
}

/**
 * Yields the keys that `accepts` selects. Each batch belongs to one database. A large value is read as it is consumed,
 * unless `options` say otherwise.
 */
export async function* fromDatabase(
  db: Cachelet,
  accepts: (key: Uint8Array) => boolean = () => true,
  options: ReadOptions = { bufferBytes: 0 },
): AsyncGenerator<Item[]> {
  const session = sessionOf(db);
  try {
    yield* readKeys(session, options, accepts);
  } finally {
    session.close();
  }
}

/** Makes {@link fromDatabase} yield values that can be used later, and more than once. */
export const BUFFERED: ReadOptions = { bufferBytes: Infinity };

export function hasKey(db: Cachelet, item: Item): boolean {
  const client = db.client();
  try {
    client.call("SELECT", item.db);
    return client.call("EXISTS", item.key) === 1;
  } finally {
    void client.close();
  }
}

/** Restores keys over those with the same names. */
export async function toDatabase(db: Cachelet, items: readonly Item[]): Promise<void> {
  const client = db.client();
  let selected = 0;
  try {
    for (const item of items) {
      try {
        if (item.db !== selected) client.call("SELECT", (selected = item.db));
        if (isBytes(item.payload)) client.call(...restoreCommand(item, item.payload, true));
        else await importLarge(db, item);
      } catch (error) {
        throw new TransferError(`${describeKey(item)}: ${(error as Error).message}`);
      }
    }
  } finally {
    client.close();
  }
}

/** An RDB file is decoded in pieces, which the payload of RESTORE is not. */
const importLarge = (db: Cachelet, item: Item) => importRdb(db, toRdb([[item]], new Map()), { replace: true });

/** Writes a snapshot. The reply to a failed SAVE gives no reason, so the store is asked for it. */
export async function save(db: Cachelet): Promise<void> {
  try {
    db.call("SAVE");
  } catch {
    const persistence = db.instance.persistence!;
    await persistence.durable();
    throw new TransferError(`cannot save ${persistence.store.description}`);
  }
}

/** Adds the function libraries of a database to `libraries`. */
export const listLibraries = (db: Cachelet, libraries: Libraries = new Map()): Libraries =>
  addLibraries(libraries, db.binary().call(...LIST_LIBRARIES));

/** The reply of FUNCTION DUMP without libraries: a version and a checksum. */
const EMPTY_DUMP_BYTES = 10;

/** The function libraries of a database as one payload for {@link restoreLibraries}, or undefined if it has none. */
export function librariesIn(db: Cachelet): Uint8Array | undefined {
  const dump = db.binary().call("FUNCTION", "DUMP") as Uint8Array;
  return dump.length > EMPTY_DUMP_BYTES ? dump : undefined;
}

export const restoreLibraries = (dump: Uint8Array, replace: boolean): Arg[] => [
  "FUNCTION",
  "RESTORE",
  dump,
  replace ? "REPLACE" : "APPEND",
];

/** Yields an append-only file. `libraries` is read after the last batch. */
export async function* toLog(batches: Batches, libraries: Libraries): AsyncGenerator<Uint8Array> {
  // An empty file could not be imported.
  let selected = 0;
  yield encodeCommand(["SELECT", selected]);
  for await (const items of batches) {
    if (items.length === 0) continue;
    if (items[0]!.db !== selected) yield encodeCommand(["SELECT", (selected = items[0]!.db)]);
    const small = items.flatMap((item) => (isBytes(item.payload) ? [restoreCommand(item, item.payload, false)] : []));
    yield encodeCommands(small);
    for (const item of items) if (!isBytes(item.payload)) yield* largeKeyToLog(item);
  }
  yield encodeCommands(loadCommands(libraries, false));
}

/** The key gets its name last, so that a truncated file does not leave a part of it under that name. */
async function* largeKeyToLog(item: Item): AsyncGenerator<Uint8Array> {
  // The clock stands still, so that no field expires between two pieces.
  const startedAt = Date.now();
  const { db: staging } = await openSpilling(1, () => startedAt);
  try {
    const copy = { ...item, db: 0, expireAt: "0" };
    await importLarge(staging, copy);
    const name = temporaryName(item.key);
    let isSplit = false;
    for (const batch of batchesOf(streamCommands(staging, copy), name)) {
      isSplit = true;
      yield encodeCommands(batch);
    }
    if (!isSplit) {
      const payload = staging.binary().call("DUMP", item.key) as Uint8Array | null;
      if (payload) yield encodeCommand(restoreCommand(item, payload, false));
      return;
    }
    yield encodeCommands([expiryCommand(name, item), ["RENAME", name, item.key]]);
  } finally {
    await staging.close();
  }
}
