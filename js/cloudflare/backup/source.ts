// The database that a backup reads: an object's own engine, or the shards of a cluster.
import type { Instance } from "../../database/instance.js";
import { ClosedError } from "../../errors/index.js";
import type { Runner } from "../../redis-files/items.js";
import { type Arg, Decoder, type Reply } from "../../resp/codec.js";
import { SLOTS } from "../cluster/table.js";
import type { BackupStatus } from "./status.js";

/** The keys of a range of hash slots, from a position on. It is valid in any engine that owns those slots. */
export interface Cursor {
  readonly first: number;
  readonly last: number;
  readonly db: number;
  /** See src/rdb/file/range.rs. */
  readonly position: number;
}

/** The next keys of a cursor. */
export interface Piece {
  readonly db: number;
  /** The keys as an RDB file has them, except for the large ones. */
  readonly items: Uint8Array;
  /** The names of the large keys. */
  readonly large: readonly Uint8Array[];
  readonly next: Cursor;
}

/** An engine that has some of the slots. */
export interface SourceNode extends Runner {
  /** It also has the slots up to this one. */
  readonly lastSlot: number;
  /** Returns undefined if the cursor has no more keys. */
  read(cursor: Cursor): Promise<Piece | undefined>;
}

export interface BackupSource {
  /** Names the database for people, if it has a name. */
  readonly name: string | undefined;
  /** The current owner of a slot. */
  nodeOf(slot: number): Promise<SourceNode>;
  /** Absent if the answer would wake other objects. */
  isEmpty?(): boolean;
  /** Passes the status on, if clients read the INFO of another object. */
  share?(status: BackupStatus): Promise<void>;
}

/** Reads the next keys from an engine that owns the cursor's slots. */
export function readPiece(instance: Instance, cursor: Cursor): Piece | undefined {
  const { door } = instance;
  if (instance.closed) throw new ClosedError();
  // After a rollback, the engine has data that was never stored.
  instance.persistence?.store.verify?.();
  let result: unknown[] = [];
  instance.work(() => {
    const { first, last, db, position } = cursor;
    result = door.rarely((engine) => engine.backup_piece(first, last, db, position, door.now()));
  });
  if (result.length === 0) return undefined;
  const [db, position, items, ...large] = result as [number, number, Uint8Array, ...Uint8Array[]];
  const next = position < 0 ? { ...cursor, db: db + 1, position: 0 } : { ...cursor, db, position };
  return { db, items, large, next };
}

/** Decodes the RESP3 replies to commands, with strings as bytes. */
export function repliesIn(bytes: Uint8Array, commands: readonly unknown[]): Reply[] {
  const decoder = new Decoder().reset(bytes);
  decoder.binary = true;
  return commands.map(() => decoder.read());
}

/** An object's own database. */
export function ownSource(
  name: string | undefined,
  instance: Instance,
  execute: (commands: readonly Arg[][], db: number) => Promise<Uint8Array>,
): BackupSource {
  const node: SourceNode = {
    lastSlot: SLOTS - 1,
    read: async (cursor) => readPiece(instance, cursor),
    run: async (db, commands) => repliesIn(await execute(commands, db), commands),
  };
  return { name, nodeOf: async () => node, isEmpty: () => instance.door.figures().keys === 0 };
}
