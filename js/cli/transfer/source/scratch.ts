// The private in-process database in which values from a source are checked or rebuilt, and then encoded.
import type { Cachelet } from "../../../client/client.js";
import { ReplyError } from "../../../errors/index.js";
import type { Item } from "../../../redis-files/items.js";
import { PartReader } from "../../../redis-files/values.js";
import type { Arg, Reply } from "../../../resp/codec.js";
import { sessionOf } from "../copy.js";
import { openStaging } from "../directory.js";

/** A key whose value is in the scratch database, where it has no TTL. */
export type StagedKey = Pick<Item, "key" | "expireAt">;

/** Identifies a key in a Map. */
export const idOf = (key: Uint8Array): string => Buffer.from(key.buffer, key.byteOffset, key.length).toString("latin1");

export class Scratch {
  readonly #db: Cachelet;
  readonly #reader: PartReader;
  /** It stands still between commands, so that no field expires while its hash is encoded. */
  readonly #clock: { now: number };

  private constructor(db: Cachelet, clock: { now: number }) {
    this.#db = db;
    this.#clock = clock;
    this.#reader = new PartReader(sessionOf(db), { bufferBytes: 0 });
  }

  static async open(): Promise<Scratch> {
    const clock = { now: Date.now() };
    return new Scratch(await openStaging(1, () => clock.now), clock);
  }

  /** Runs a command, and returns its error. */
  attempt(...args: Arg[]): Reply {
    try {
      return this.call(args);
    } catch (error) {
      if (error instanceof ReplyError) return error;
      throw error;
    }
  }

  /** Runs a command, and throws its error. */
  call(args: readonly Arg[]): Reply {
    this.#clock.now = Date.now();
    return this.#db.call(...(args as [Arg, ...Arg[]]));
  }

  /** Yields the keys as those of database `db`, and deletes them. */
  async *take(db: number, staged: readonly StagedKey[]): AsyncGenerator<Item[]> {
    if (staged.length === 0) return;
    const keys = staged.map(({ key }) => key);
    const deadlines = new Map(staged.map(({ key, expireAt }) => [key, expireAt]));
    for await (const items of this.#reader.read(0, keys))
      yield items.map((item) => ({ ...item, db, expireAt: deadlines.get(item.key)! }));
    this.call(["DEL", ...keys]);
  }

  close(): Promise<void> {
    return this.#db.close();
  }
}
