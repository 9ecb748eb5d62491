// Writes one backup, in steps. After an error, a new job continues from the last checkpoint.
//
// The keys of each slot are read in a fixed order, so a cursor says which are in the file, and no set of names is needed. A
// range of slots that has several owners is split, and each part keeps the position.
import { addLibraries, LIST_LIBRARIES } from "../../redis-files/dump.js";
import { ask } from "../../redis-files/items.js";
import { PartReader } from "../../redis-files/values.js";
import { ending, FUNCTIONS_VERSION, header, selection, startOfItem } from "../../redis-files/writer.js";
import { sleep } from "../../timing/timers.js";
import { SLOTS } from "../cluster/table.js";
import { type Checkpoint, saveCheckpoint } from "./checkpoint.js";
import type { BackupFolder } from "./folder.js";
import type { BucketObject } from "./options.js";
import type { BackupSource, Cursor, Piece, SourceNode } from "./source.js";
import { emptyUpload, Upload } from "./upload.js";

/** A read returns at most a megabyte, so a step stays far below the limits on subrequests and CPU time. */
const READS_PER_STEP = 32;

/**
 * What follows a read. A shard that wakes calls the map back, which deepens the map's later calls, so each shard gets
 * its own step.
 */
type Pause = "read" | "step";

/** A database without keys gets no file, so that a flush displaces no backups. */
type Outcome = BucketObject | "empty";

/** The checkpoint of a backup that has not begun. */
export const firstCheckpoint = (key: string): Checkpoint => ({
  ...emptyUpload(key),
  remaining: [{ first: 0, last: SLOTS - 1, db: 0, position: 0 }],
});

export class BackupJob {
  /** Whether the job has stored a later checkpoint than the one that it began with. */
  hasAdvanced = false;
  readonly #source: BackupSource;
  readonly #folder: BackupFolder;
  readonly #upload: Upload;
  readonly #remaining: Cursor[];
  readonly #work = this.#writeFile();

  constructor(source: BackupSource, folder: BackupFolder, start: Checkpoint) {
    const { key, remaining } = start;
    this.#source = source;
    this.#folder = folder;
    this.#remaining = [...remaining];
    // The first large key can take many parts, which must not be left behind.
    const onCreated = (uploadId: string) => saveCheckpoint(folder, { ...firstCheckpoint(key), uploadId });
    this.#upload = new Upload(folder.bucket, start, onCreated);
  }

  get heldBytes(): number {
    return this.#upload.heldBytes;
  }

  /** Returns the file once it is complete. */
  async step(): Promise<Outcome | undefined> {
    for (let reads = 0; reads < READS_PER_STEP; reads++) {
      const { done, value } = await this.#work.next();
      if (done) return value;
      if (value === "step") break;
      // Requests run in between.
      await sleep(0);
    }
    return undefined;
  }

  async *#writeFile(): AsyncGenerator<Pause, Outcome> {
    const upload = this.#upload;
    const remaining = this.#remaining;
    let hasKeys = !upload.isEmpty;
    if (upload.isEmpty) await upload.write(header(FUNCTIONS_VERSION));
    for (;;) {
      const node = await this.#ownerOfNext();
      const piece = await node.read(remaining[0]!);
      if (piece) {
        hasKeys ||= piece.items.length + piece.large.length > 0;
        yield* this.#writePiece(node, piece);
        continue;
      }
      remaining.shift();
      if (remaining.length > 0) {
        yield "step";
        continue;
      }
      if (!hasKeys) return "empty";
      await upload.write(ending(addLibraries(new Map(), await ask(node, 0, ...LIST_LIBRARIES))));
      return upload.complete();
    }
  }

  /** Limits the next cursor to the slots of one node, and returns that node. */
  async #ownerOfNext(): Promise<SourceNode> {
    const cursor = this.#remaining[0]!;
    const node = await this.#source.nodeOf(cursor.first);
    if (node.lastSlot < cursor.last)
      this.#remaining.splice(0, 1, { ...cursor, last: node.lastSlot }, { ...cursor, first: node.lastSlot + 1 });
    return node;
  }

  async *#writePiece(node: SourceNode, { db, items, large, next }: Piece): AsyncGenerator<Pause, void> {
    const upload = this.#upload;
    const partsBefore = upload.parts;
    if (items.length + large.length > 0) await upload.write([...selection(db), items]);
    for (const key of large) yield* this.#writeLargeKey(node, db, key);
    this.#remaining[0] = next;
    if (upload.parts > partsBefore) {
      await saveCheckpoint(this.#folder, { ...upload.state, remaining: this.#remaining });
      this.hasAdvanced = true;
    }
    yield "read";
  }

  /** The file gets the value as it was at the first read. */
  async *#writeLargeKey(node: SourceNode, db: number, key: Uint8Array): AsyncGenerator<Pause, void> {
    const item = await new PartReader(node, { bufferBytes: 0 }).readLarge(db, key);
    if (!item) return yield "read";
    let isFirst = true;
    for await (const part of item.payload.parts) {
      await this.#upload.write(isFirst ? startOfItem(item, part, FUNCTIONS_VERSION) : [part]);
      isFirst = false;
      yield "read";
    }
  }
}
