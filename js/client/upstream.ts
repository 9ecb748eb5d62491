// Sessions at other servers: a replica's at its master, a remote client's at its server.
import type { Connection, Transport } from "../database/connection.js";
import { type Dial, link } from "../database/links.js";
import { concat, Decoder, encodeCommand, type Reply } from "../resp/codec.js";
import type { Arg } from "../engine/types.js";
import { ClosedError, ReplyError } from "../errors/index.js";
import { Inbox } from "./subscription.js";

/** Where a server is, and who asks. */
export interface Master {
  host: string;
  port: number;
  user: string;
  password: string;
}

/** The first command of a session, which says who asks. */
const greeting = ({ user, password }: Master): Arg[] => [
  "HELLO",
  3,
  ...(password ? ["AUTH", user || "default", password] : []),
];

/** A session for who speaks RESP3 itself: what comes behind the greeting goes to `take`. Ended, too, for who is not let in. */
export function lineTo(
  dial: Dial | undefined,
  master: Master,
  take: (bytes: Uint8Array) => void,
  ended: () => void,
): Transport {
  let held: Uint8Array | undefined = new Uint8Array();
  const receive = (bytes: Uint8Array) => {
    if (!held) return take(bytes);
    held = concat([held, bytes]);
    const decoder = new Decoder().reset(held);
    const reply = decoder.next();
    if (reply === undefined) return;
    const rest = held.subarray(decoder.at);
    held = undefined;
    if (reply instanceof ReplyError) {
      there.close();
      ended();
    } else if (rest.length > 0) take(rest);
  };
  const there = link(dial, master.host, master.port, { receive, drained() {}, close: ended });
  there.write(encodeCommand(greeting(master)));
  return there;
}

/** A session at another server. */
export class Upstream implements Connection {
  readonly #transport: Transport;
  readonly #inbox: Inbox;
  readonly #asked: { binary: boolean; done: (reply: Reply) => void; fail: (error: unknown) => void }[] = [];
  /** The reply to the first command, an error for who is not let in. */
  readonly greeting: Promise<Reply>;
  database = 0;
  isOpen = true;

  /** @param pushed is told of what comes without having been asked for */
  constructor(dial: Dial | undefined, master: Master, pushed: (push: Reply) => void = () => {}) {
    this.#inbox = new Inbox(
      false,
      (reply, isPush) => (isPush ? pushed(reply) : this.#take(reply)),
      () => this.#end(),
    );
    this.#transport = link(dial, master.host, master.port, this);
    this.greeting = this.ask(greeting(master), false);
    // Whoever is not let in hears of it by what is asked next, too, where the server has a password.
    this.greeting.catch(() => {});
  }

  ask(args: readonly Arg[], binary: boolean): Promise<Reply> {
    return new Promise((done, fail) => {
      if (!this.isOpen) return fail(new ClosedError("the connection to the server"));
      if (this.#asked.push({ binary, done, fail }) === 1) this.#inbox.binary = binary;
      this.#transport.write(encodeCommand(args));
    });
  }

  #take(reply: Reply): void {
    this.#asked.shift()?.done(reply);
    this.#inbox.binary = this.#asked[0]?.binary ?? false;
  }

  #end(): void {
    this.isOpen = false;
    for (const { fail } of this.#asked.splice(0)) fail(new ClosedError("the connection to the server"));
  }

  /** Whether nothing is to come. */
  get isIdle(): boolean {
    return this.#asked.length === 0;
  }

  receive(bytes: Uint8Array): void {
    this.#inbox.write(bytes);
  }

  drained(): void {}

  close(): void {
    if (!this.isOpen) return;
    this.#end();
    this.#transport.close();
  }
}
