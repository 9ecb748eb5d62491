// Limits the replies of one call to a shard. Only the shard learns the size of a reply, so it decides where the call ends.
// Each command that it leaves for a later call gets a status reply, and the first one estimates the size of its reply:
//
//   $5 hello    +MARKER 500012    +MARKER    +MARKER
import { isRepeatable } from "../../client/core/traits.js";
import { MAX_BUFFERED_BYTES } from "../../http/isolate-memory.js";
import { dropTails, sizeWithTail } from "../../http/reply-tail.js";
import type { Arg, Reply } from "../../resp/codec.js";
import { encode } from "../../resp/text.js";

/** The window of a call that is not a transaction. */
export interface ReplyWindow {
  readonly maxBytes: number;
  /** Random, so that a script cannot return it and run twice. */
  readonly marker: string;
}

/** If a reply says that its command has not run, returns the expected size of the real one, or 0 if that is unknown. */
export const postponedBytes = (reply: Reply | undefined, marker: string): number | undefined =>
  typeof reply === "string" && reply.startsWith(marker) ? Number(reply.slice(marker.length)) : undefined;

/** Fills a window with the replies of one call. */
export class WindowFiller {
  readonly #window: ReplyWindow;
  #size = 0;
  #lastSize = 0;

  constructor(window: ReplyWindow) {
    this.#window = window;
  }

  /** Counts the next reply, and returns whether it is the last. A larger batch would pause, and block other callers. */
  readonly stopsAt = (reply: Uint8Array): boolean => {
    this.#lastSize = sizeWithTail(reply);
    this.#size += this.#lastSize;
    return this.#size > Math.min(this.#window.maxBytes, MAX_BUFFERED_BYTES);
  };

  /** Returns a reply for each command, given those that were counted. A read that did not fit is postponed too. */
  complete(commands: readonly (readonly Arg[])[], counted: readonly Uint8Array[]): Uint8Array[] {
    const { maxBytes, marker } = this.#window;
    const replies = [...counted];
    if (this.#size > maxBytes && isRepeatable(commands[replies.length - 1]!)) dropTails(replies.splice(-1));
    if (replies.length === commands.length) return replies;
    replies.push(encode(`+${marker} ${this.#lastSize}\r\n`));
    const postponed = encode(`+${marker}\r\n`);
    while (replies.length < commands.length) replies.push(postponed);
    return replies;
  }
}

/** Postpones the reads whose replies exceed a window, after all of them have run. */
export function withinWindow(
  commands: readonly (readonly Arg[])[],
  replies: Uint8Array[],
  window: ReplyWindow,
): Uint8Array[] {
  const filler = new WindowFiller(window);
  const last = replies.findIndex(filler.stopsAt);
  return last < 0 ? replies : filler.complete(commands, replies.slice(0, last + 1));
}
