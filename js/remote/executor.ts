// Runs a portable client's commands at another server, and answers what was read before from memory, while the server tells of changes
// (CLIENT TRACKING).
import type { Connection, Transport } from "../database/connection.js";
import type { Dial } from "../database/links.js";
import type { Reply } from "../resp/codec.js";
import type { Arg } from "../engine/types.js";
import { ClosedError, ReplyError } from "../errors/index.js";
import type { Executor } from "../client/portable.js";
import { textOf } from "../client/subscription.js";
import { lineTo, type Master, Upstream } from "../client/upstream.js";
import { Kept, question } from "./kept.js";

/** After so long without a word from the server, in milliseconds, it is asked: a connection can be gone without a sign. */
const SILENCE = 10_000;

/** What ends tracking, or the order of replies. */
const TAKEN = /^(?:client (?:tracking|reply|caching)|hello|reset|monitor|sync|psync)\b/i;

/** Whether a command selects a database. */
const selects = (args: readonly Arg[]): boolean => /^select$/i.test(String(args[0]));

/** What a push begins with. */
const PUSH = 0x3e;

/** Where to connect. */
export interface Place extends Master {
  dial: Dial;
  database: number;
  /** Most replies that are kept; 0 for none. */
  kept: number;
  /** Most bytes that they take, about. */
  keptBytes: number;
}

/** A session at a server. */
export class RemoteExecutor implements Executor {
  readonly #place: Place;
  readonly #kept: Kept;
  #there: Upstream | undefined;
  /** The reply to the SELECT that a connection begins with. */
  #selected: Promise<Reply> | undefined;
  #isTracked = false;
  #heardAt = 0;
  /** Keys are watched: what is read now has to be what the server has. */
  #watches = false;
  #isClosed = false;
  database: number;

  constructor(place: Place) {
    this.#place = place;
    this.#kept = new Kept(place.kept, place.keptBytes);
    this.database = place.database;
  }

  /** The connection; another one when it was lost. */
  #line(): Upstream {
    if (this.#isClosed) throw new ClosedError("this client");
    if (this.#there?.isOpen) return this.#there;
    this.#kept.clear();
    this.#isTracked = false;
    this.#watches = false;
    const there = new Upstream(this.#place.dial, this.#place, (push) => this.#hear(push));
    this.#there = there;
    const quietly = (...args: Arg[]) => there.ask(args, false).catch(() => null);
    this.#selected = this.database === 0 ? undefined : quietly("SELECT", this.database);
    if (this.#place.kept > 0)
      void quietly("CLIENT", "TRACKING", "ON").then(
        (reply) => (this.#isTracked = reply === "OK" && this.#there === there),
      );
    return there;
  }

  #hear(push: Reply): void {
    this.#heardAt = Date.now();
    if (!Array.isArray(push) || textOf(push[0]) !== "invalidate") return;
    const [, keys] = push;
    if (Array.isArray(keys)) for (const key of keys) this.#kept.forget(textOf(key));
    else this.#kept.clear();
  }

  async #ask(there: Upstream, args: readonly Arg[], binary: boolean): Promise<Reply> {
    // What is asked after it is asked of another database.
    if (selects(args)) this.#kept.clear();
    else this.#kept.changed(args);
    const [greeting, selected, reply] = await Promise.all([there.greeting, this.#selected, there.ask(args, binary)]);
    if (greeting instanceof ReplyError) throw greeting;
    if (selected instanceof ReplyError) throw selected;
    this.#heardAt = Date.now();
    this.#note(args, reply);
    return reply;
  }

  /** Remembers which database a SELECT that succeeded has selected. */
  #note(args: readonly Arg[], reply: Reply | undefined): void {
    if (reply === "OK" && selects(args)) this.database = Number(args[1]);
  }

  async run(args: readonly Arg[], binary: boolean): Promise<Reply> {
    const there = this.#line();
    const name = `${args[0]} ${args[1] ?? ""}`;
    if (TAKEN.test(name))
      throw new TypeError(
        `${name.trim().toUpperCase()} is not supported because it would take over this client's connection. Use a separate Redis client`,
      );
    const reply = await (this.#known(there, args, binary) ?? this.#ask(there, args, binary));
    if (reply instanceof ReplyError) throw reply;
    if (/^(?:un)?watch /i.test(name)) this.#watches = /^w/i.test(name);
    // Nobody is to change what others are given.
    return typeof reply === "object" && reply !== null ? structuredClone(reply) : reply;
  }

  /** The reply to what is kept, or will be. */
  #known(there: Upstream, args: readonly Arg[], binary: boolean): Promise<Reply> | undefined {
    const asked = this.#isTracked && !this.#watches ? question(args, binary) : undefined;
    if (asked === undefined) return undefined;
    const known = Date.now() - this.#heardAt < SILENCE ? this.#kept.find(asked) : undefined;
    if (known) return known;
    const key = String(args[1]);
    const reply = this.#ask(there, args, binary);
    this.#kept.keep(asked, key, reply, there.ask(["PTTL", key], false));
    return reply;
  }

  async batch(commands: readonly (readonly Arg[])[], atomic: boolean, binary: boolean): Promise<Reply[] | null> {
    const there = this.#line();
    if (!atomic) return Promise.all(commands.map((args) => this.#ask(there, args, binary)));
    this.#watches = false;
    const replies = await Promise.all([["MULTI"], ...commands, ["EXEC"]].map((args) => this.#ask(there, args, binary)));
    const last = replies.at(-1)!;
    if (!(last instanceof ReplyError)) {
      for (const [at, args] of commands.entries()) this.#note(args, (last as Reply[] | null)?.[at]);
      return last as Reply[] | null;
    }
    last.cause = replies.find((reply) => reply instanceof ReplyError && reply !== last);
    throw last;
  }

  async durable(): Promise<void> {
    await this.run(["WAITAOF", 1, 0, 0], false);
  }

  /** A connection of its own, for what waits or listens. */
  connect(transport: Transport): Connection {
    let isOpen = true;
    const end = () => {
      if (!isOpen) return;
      isOpen = false;
      transport.close();
    };
    const take = (bytes: Uint8Array) => {
      // What waited may have changed something; a message has not.
      if (bytes[0] !== PUSH) this.#kept.clear();
      transport.write(bytes);
    };
    const there = lineTo(this.#place.dial, this.#place, take, end);
    return {
      receive: (bytes) => void there.write(bytes),
      drained() {},
      close() {
        isOpen = false;
        there.close();
      },
    };
  }

  whyEnded(): unknown {
    return this.#isClosed ? undefined : new ClosedError("the connection to the server");
  }

  /** Its sockets keep a program that waits. */
  attend(): () => void {
    return () => {};
  }

  client(): Executor {
    return new RemoteExecutor({ ...this.#place, database: this.database });
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#kept.clear();
    this.#there?.close();
  }
}
