// A reply that is too large to hold is passed on as its first bytes, with a tail that produces the rest on demand. Code
// that only counts replies or looks at their type need not know. Code that sends or discards one must take its tail.
import { realTimer } from "../timing/timers.js";

export interface Tail {
  /** The number of bytes that it holds. It is zero after the last chunk. */
  readonly size: number;
  /** Returns the next chunk, or throws if the reply has been lost. */
  read(): Uint8Array;
  drop(): void;
}

/** Frees the tail of a call that failed before it could send its replies. */
const UNCLAIMED_TIMEOUT_MS = 60_000;

const tails = new WeakMap<Uint8Array, { tail: Tail; cancelTimer(): void }>();

export function withTail(head: Uint8Array, tail: Tail): Uint8Array {
  tails.set(head, { tail, cancelTimer: realTimer(() => tail.drop(), UNCLAIMED_TIMEOUT_MS) });
  return head;
}

export const hasTail = (reply: Uint8Array): boolean => tails.has(reply);

export const sizeWithTail = (reply: Uint8Array): number => reply.length + (tails.get(reply)?.tail.size ?? 0);

/** The caller must read the tail to its end, or drop it. */
export function takeTail(reply: Uint8Array): Tail | undefined {
  const entry = tails.get(reply);
  if (!entry) return undefined;
  tails.delete(reply);
  entry.cancelTimer();
  return entry.tail;
}

export function dropTails(replies: readonly Uint8Array[]): void {
  for (const reply of replies) takeTail(reply)?.drop();
}
