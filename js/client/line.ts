// Sessions whose engine is in another thread or tab: bytes both ways, and replies that belong to commands by their order.
import { type Arg, concat, Decoder, encodeCommand, type Reply } from "../resp/codec.js";
import { transact } from "./chain.js";
import { Inbox } from "./subscription.js";

/** A session's bytes. */
export interface Line {
  /** Sends commands; answers the number of this sending. */
  send(bytes: Uint8Array): number;
  close(): void;
}

/** A session of commands with their replies. */
export interface Session {
  /** Runs commands, as a transaction where `atomic`; errors are among the replies. Answers at once the number of the sending. */
  perform(
    commands: readonly (readonly Arg[])[],
    atomic: boolean,
    binary: boolean,
  ): { number: number; done: Promise<Reply[] | null> };
  close(): void;
}

/** Sendings whose replies are not all there. */
interface Expected {
  count: number;
  binary: boolean;
  replies: Reply[];
  resolve(replies: Reply[]): void;
  reject(error: unknown): void;
}

/** A session over a line: replies belong to commands by their order. */
export class LineSession implements Session {
  readonly #line: Line;
  readonly #inbox: Inbox;
  #expected: Expected[] = [];

  /** @param ended called when the engine ends the session; who waits for replies gets none. */
  constructor(open: (take: (bytes: Uint8Array) => void, ended: () => void) => Line, ended: () => void) {
    this.#inbox = new Inbox(false, (reply, isPush) => isPush || this.#take(reply), ended);
    this.#line = open((bytes) => void this.#inbox.write(bytes), ended);
  }

  #take(reply: Reply): void {
    const first = this.#expected[0];
    if (!first) return;
    if (first.replies.push(reply) < first.count) return;
    this.#expected.shift();
    this.#inbox.binary = this.#expected[0]?.binary ?? false;
    first.resolve(first.replies);
  }

  perform(
    commands: readonly (readonly Arg[])[],
    atomic: boolean,
    binary: boolean,
  ): { number: number; done: Promise<Reply[] | null> } {
    const wire = atomic ? [["MULTI"], ...commands, ["EXEC"]] : commands;
    if (wire.length === 0) return { number: 0, done: Promise.resolve([]) };
    const bytes = wire.length === 1 ? encodeCommand(wire[0]!) : concat(wire.map((args) => encodeCommand(args)));
    const done = new Promise<Reply[]>((resolve, reject) => {
      if (this.#expected.length === 0) this.#inbox.binary = binary;
      this.#expected.push({ count: wire.length, binary, replies: [], resolve, reject });
    });
    const number = this.#line.send(bytes);
    if (!atomic) return { number, done };
    // As a transaction it is read by the same rules as one in this tab.
    return { number, done: done.then((replies) => transact(() => replies.shift()!, commands)) };
  }

  /** Has those who wait for replies know that none come. */
  fail(error: unknown): void {
    for (const { reject } of this.#expected.splice(0)) reject(error);
  }

  close(): void {
    this.#line.close();
  }
}

/** Leaves out the first replies of a session. */
export function skipping(replies: number, take: (bytes: Uint8Array) => void): (bytes: Uint8Array) => void {
  const decoder = new Decoder();
  let held = new Uint8Array();
  return (bytes) => {
    if (replies === 0) return take(bytes);
    const whole = new Uint8Array(held.length + bytes.length);
    whole.set(held);
    whole.set(bytes, held.length);
    decoder.reset(whole);
    while (replies > 0 && decoder.next() !== undefined) replies--;
    held = whole.slice(decoder.at);
    if (replies === 0 && held.length > 0) take(held);
  };
}
