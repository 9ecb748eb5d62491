// The building blocks of a read by type. A read is a generator of requests, so that many keys can share a round trip.
import { ReplyError } from "../../../errors/index.js";
import { isBytes } from "../../../resp/bytes.js";
import type { Arg, Reply } from "../../../resp/codec.js";
import { isTooLarge } from "./limits.js";

export interface Request {
  commands: Arg[][];
  /** The expected size of the replies. */
  bytes: number;
}

/** It receives the replies to each request. It throws a ReplyError if the key cannot be read. */
export type Steps<T = void> = Generator<Request, T, Reply[]>;

/** One attempt to rebuild a key in the scratch database. */
export interface Copy {
  readonly key: Uint8Array;
  /** Runs a command in the scratch database. */
  write(args: readonly Arg[]): Reply;
  /** The ways in which the copy differs from the source. */
  readonly flaws: Set<string>;
  /** The errors of the optional commands that the source has refused, by name. All copies share it. */
  readonly refusals: Map<string, ReplyError>;
}

/** The flaw of a value whose pieces do not belong together. It is read again. */
export const CHANGED = "it kept changing while it was read in pieces";

/** The size to aim for in one reply. It is below the 1 MB of Upstash's oldest plans, even in Base64. */
export const PIECE_BYTES = 512 << 10;

/** The expected size of a reply about which nothing is known yet. */
export const SMALL_BYTES = 16 << 10;

/** Elements can be large, so the first piece has few. */
const FIRST_COUNT = 16;
const MAX_COUNT = 4096;

/** The bytes that an element costs in addition to its contents. */
const ELEMENT_BYTES = 16;

export function sizeOf(reply: Reply | undefined): number {
  if (Array.isArray(reply)) return reply.reduce<number>((sum, item) => sum + sizeOf(item), 0);
  return ELEMENT_BYTES + (isBytes(reply) ? reply.length : 0);
}

export function checked<T = Reply>(reply: Reply | undefined): T {
  if (reply instanceof ReplyError) throw reply;
  return reply as T;
}

/** Runs one command, and returns its error. */
export function* attempt(args: Arg[], bytes = SMALL_BYTES): Steps<Reply> {
  return (yield { commands: [args], bytes })[0]!;
}

/** Runs one command, and throws its error. */
export function* call<T = Reply>(...args: Arg[]): Steps<T> {
  return checked<T>(yield* attempt(args));
}

/** Chooses the number of elements in each piece of a value, from the size of the previous piece. */
export class Pager {
  /** The number of elements that the last piece asked for. */
  asked = 0;
  #count = FIRST_COUNT;
  #maxBytes = PIECE_BYTES;
  #expectedBytes = SMALL_BYTES;

  /** Asks for fewer elements until the source accepts the size. */
  *next<T = Reply>(command: (count: number) => Arg[]): Steps<T> {
    for (;;) {
      this.asked = this.#count;
      const reply = yield* attempt(command(this.asked), this.#expectedBytes);
      if (isTooLarge(reply) && this.asked > 1) {
        this.#count = Math.ceil(this.asked / 2);
        this.#maxBytes /= 2;
        continue;
      }
      const bytes = sizeOf(checked(reply));
      // A piece of this size was accepted.
      this.#maxBytes = Math.min(PIECE_BYTES, Math.max(this.#maxBytes, bytes));
      this.#count = Math.max(1, Math.min(MAX_COUNT, Math.floor((this.asked * this.#maxBytes) / (bytes || 1))));
      this.#expectedBytes = (bytes * this.#count) / this.asked;
      return reply as T;
    }
  }
}
