// Short names for the SCAN cursors of a cluster, which have up to 97 bits. redis-cli parses a cursor as a 64-bit integer,
// and RedisInsight as a double, so they would skip keys or never finish.
import { randomInt } from "node:crypto";
import { word } from "../../client/names.js";
import { type Arg, concat } from "../../resp/codec.js";
import { encode } from "../../resp/text.js";

/** The cursors of a single object are below this. Aliases start here, and stay below 2^53. */
const FIRST_ALIAS = 2 ** 52;

/** A scan needs only its latest cursor, but it may pause while others run. */
const MAX_ALIASES = 100_000;

/** Enough for the lines of a reply up to its cursor. */
const HEAD_BYTES = 64;

/** All connections share one instance, because a scan may continue on another connection. */
export class ShortCursors {
  readonly #cursors = new Map<number, string>();
  /** A random start keeps the aliases of an earlier process from being taken for ours. */
  #next = FIRST_ALIAS + randomInt(2 ** 47);

  /** The cursor that an alias stands for. A forgotten alias becomes a word, which the database refuses as an invalid cursor. */
  expand(cursor: Arg): Arg {
    const alias = Number(word(cursor));
    if (!Number.isSafeInteger(alias) || alias < FIRST_ALIAS) return cursor;
    return this.#cursors.get(alias) ?? "expired";
  }

  /** Replaces a long cursor in the reply to SCAN. */
  shorten(reply: Uint8Array): Uint8Array {
    const [head, cursor] =
      /^\*2\r\n\$\d+\r\n(\d+)\r\n/.exec(String.fromCharCode(...reply.subarray(0, HEAD_BYTES))) ?? [];
    if (head === undefined || Number(cursor) < FIRST_ALIAS) return reply;
    const alias = this.#next++;
    this.#cursors.set(alias, cursor!);
    this.#cursors.delete(alias - MAX_ALIASES);
    return concat([encode(`*2\r\n$${String(alias).length}\r\n${alias}\r\n`), reply.subarray(head.length)]);
  }
}
