// Copies keys and function libraries out of and into in-process databases, and encodes them as commands.
import type { Cachelet } from "../../client/client.js";
import {
  addLibraries,
  BATCH_BYTES,
  BATCH_KEYS,
  type Batches,
  describeKey,
  type Item,
  keyspaceOf,
  type Libraries,
  LIST_LIBRARIES,
  textOf,
  TransferError,
} from "../../redis-files/dump.js";
import { type Arg, encodeCommand, encodeCommands } from "../../resp/codec.js";

export type { Item };

/** Whether an import failed on a key that `--skip-unsupported` would skip. */
export const isUnsupportedType = ({ message }: Error): boolean => /^unsupported (?:module )?type/.test(message);

/** The databases that have keys. */
export const databasesIn = (db: Cachelet): number[] => [...keyspaceOf(db.call("INFO", "keyspace")).keys()];

/** Yields the keys that `accepts` selects. Each batch belongs to one database. */
export function* fromDatabase(db: Cachelet, accepts: (key: Uint8Array) => boolean = () => true): Generator<Item[]> {
  const client = db.client().binary();
  try {
    for (const index of databasesIn(db)) {
      client.call("SELECT", index);
      let cursor = "0";
      do {
        const [next, keys] = client.call("SCAN", cursor, "COUNT", BATCH_KEYS) as [Uint8Array, Uint8Array[]];
        let items: Item[] = [];
        let bytes = 0;
        for (const key of keys.filter(accepts)) {
          const expireAt = String(client.call("PEXPIRETIME", key));
          const payload = client.call("DUMP", key) as Uint8Array | null;
          if (payload === null) continue;
          items.push({ db: index, key, expireAt: expireAt === "-1" ? "0" : expireAt, payload });
          bytes += payload.length;
          if (bytes < BATCH_BYTES) continue;
          yield items;
          [items, bytes] = [[], 0];
        }
        if (items.length > 0) yield items;
        cursor = textOf(next);
      } while (cursor !== "0");
    }
  } finally {
    client.close();
  }
}

/** Restores keys over those with the same names, and returns their number. */
export function toDatabase(db: Cachelet, batches: Iterable<Item[]>): number {
  const client = db.client();
  let count = 0;
  let selected = 0;
  try {
    for (const items of batches) {
      for (const item of items) {
        try {
          if (item.db !== selected) client.call("SELECT", (selected = item.db));
          client.call(...restoreCommand(item, true));
        } catch (error) {
          throw new TransferError(`${describeKey(item)}: ${(error as Error).message}`);
        }
        count++;
      }
    }
  } finally {
    client.close();
  }
  return count;
}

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

const replacing = (replace: boolean) => (replace ? ["REPLACE"] : []);

export function restoreCommand({ key, expireAt, payload }: Item, replace: boolean): Arg[] {
  return ["RESTORE", key, expireAt, payload, "ABSTTL", ...replacing(replace)];
}

export const loadCommands = (libraries: Libraries, replace: boolean): Arg[][] =>
  Array.from(libraries.values(), (code) => ["FUNCTION", "LOAD", ...replacing(replace), code]);

/** Yields an append-only file. `libraries` is read after the last batch. */
export async function* toLog(batches: Batches, libraries: Libraries): AsyncGenerator<Uint8Array> {
  // An empty file could not be imported.
  let selected = 0;
  yield encodeCommand(["SELECT", selected]);
  for await (const items of batches) {
    if (items.length === 0) continue;
    if (items[0]!.db !== selected) yield encodeCommand(["SELECT", (selected = items[0]!.db)]);
    yield encodeCommands(items.map((item) => restoreCommand(item, false)));
  }
  yield encodeCommands(loadCommands(libraries, false));
}
