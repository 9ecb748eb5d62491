// What runs a portable client's commands on the engines of several threads: each has the keys of its range of slots.
import { LineSession } from "../client/line.js";
import type { Executor } from "../client/portable.js";
import { isForAll, Scatter, slotOf } from "../client/scatter.js";
import type { Connection, Transport } from "../database/connection.js";
import { concat, Decoder, type Reply } from "../resp/codec.js";
import { encode } from "../resp/text.js";
import type { Arg } from "../engine/types.js";
import { ClosedError, ReplyError } from "../errors/index.js";
import type { Thread } from "./thread.js";

const SLOTS = 16384;

/** Who has the keys of a slot. */
const ownerOf = (threads: readonly Thread[], slot: number): Thread =>
  threads[Math.floor((slot * threads.length) / SLOTS)]!;

/** One session at all threads. */
export class ClusterExecutor implements Executor {
  readonly #threads: readonly Thread[];
  readonly #closed: () => Promise<void>;
  readonly #sessions = new Map<Thread, LineSession>();
  readonly #scatter: Scatter<Thread>;
  #isClosed = false;
  #why: unknown;
  /** A cluster has this one. */
  readonly database = 0;

  /** @param closed called at its end: the first one ends the threads */
  constructor(threads: readonly Thread[], closed: () => Promise<void> = async () => {}) {
    this.#threads = threads;
    this.#closed = closed;
    this.#scatter = new Scatter({
      owner: (slot) => ownerOf(threads, slot),
      all: () => threads,
      send: (thread, ...batch) => this.#session(thread).perform(...batch).done,
    });
  }

  /** The session at a thread; another one where the engine has ended it. */
  #session(thread: Thread): LineSession {
    if (this.#isClosed) throw new ClosedError("this client");
    if (thread.error !== undefined) throw thread.error;
    const there = this.#sessions.get(thread);
    if (there) return there;
    const session: LineSession = new LineSession(thread.line.bind(thread), () => {
      this.#sessions.delete(thread);
      session.fail(thread.error ?? new ClosedError("this session"));
    });
    this.#sessions.set(thread, session);
    return session;
  }

  async run(args: readonly Arg[], binary: boolean): Promise<Reply> {
    const [reply] = await this.#scatter.run([args], binary);
    if (reply instanceof ReplyError) throw reply;
    return reply!;
  }

  batch(commands: readonly (readonly Arg[])[], atomic: boolean, binary: boolean): Promise<Reply[] | null> {
    return atomic ? this.#scatter.transaction(commands, binary) : this.#scatter.run(commands, binary);
  }

  async durable(): Promise<void> {
    await Promise.all(this.#threads.map((thread) => thread.ask("durable")));
  }

  connect(transport: Transport): Connection {
    const end = (error: unknown) => {
      this.#why = error;
      transport.close();
      this.#why = undefined;
    };
    return new Router(this.#threads, transport, end);
  }

  whyEnded(): unknown {
    return this.#why ?? (this.#isClosed ? undefined : new ClosedError("this session"));
  }

  /** The threads keep the program. */
  attend(): () => void {
    return () => {};
  }

  client(): Executor {
    return new ClusterExecutor(this.#threads);
  }

  async close(): Promise<void> {
    if (this.#isClosed) return;
    this.#isClosed = true;
    for (const session of this.#sessions.values()) {
      session.close();
      session.fail(new ClosedError("this client"));
    }
    await this.#closed();
  }
}

/** A connection for what waits, or listens: each command goes where its keys are, and who listens does so at all threads. */
class Router implements Connection {
  readonly #threads: readonly Thread[];
  readonly #transport: Transport;
  readonly #end: (error: unknown) => void;
  readonly #lines = new Map<Thread, ReturnType<Thread["line"]>>();
  #isOver = false;

  constructor(threads: readonly Thread[], transport: Transport, end: (error: unknown) => void) {
    this.#threads = threads;
    this.#transport = transport;
    this.#end = end;
  }

  receive(bytes: Uint8Array): void {
    const args = new Decoder().reset(bytes).read() as Arg[];
    const answer = (text: string) => void (this.#isOver || this.#transport.write(encode(text)));
    const refuse = (error: Error) => answer(`-${error instanceof ReplyError ? "" : "ERR "}${error.message}\r\n`);
    // A message is published at one thread, whichever that is.
    if (/^P?SUBSCRIBE$/i.test(String(args[0])))
      for (const thread of this.#threads) this.#line(thread).send(bytes.slice());
    else if (isForAll(args)) {
      // It may take its time: on sessions of its own.
      const executor = new ClusterExecutor(this.#threads);
      executor
        .run(args, false)
        .then((reply) => answer(wire(reply)), refuse)
        .finally(() => executor.close());
    } else {
      try {
        this.#line(ownerOf(this.#threads, slotOf(args) ?? 0)).send(bytes);
      } catch (error) {
        // Whoever sends is not ready for the reply yet.
        queueMicrotask(() => refuse(error as Error));
      }
    }
  }

  #line(thread: Thread): ReturnType<Thread["line"]> {
    const there = this.#lines.get(thread);
    if (there) return there;
    const line = thread.line(
      whole((bytes) => void this.#transport.write(bytes)),
      () => {
        if (this.#isOver) return;
        this.close();
        this.#end(thread.error);
      },
    );
    this.#lines.set(thread, line);
    return line;
  }

  drained(): void {}

  close(): void {
    this.#isOver = true;
    for (const line of this.#lines.values()) line.close();
  }
}

/** A reply of WAIT, WAITAOF or SAVE as it is sent. */
const wire = (reply: Reply): string =>
  Array.isArray(reply)
    ? `*${reply.length}\r\n${reply.map(wire).join("")}`
    : `${typeof reply === "number" ? ":" : "+"}${reply}\r\n`;

/** Passes on what is whole: between two parts of a message another thread's would be a part of it. */
function whole(take: (bytes: Uint8Array) => void): (bytes: Uint8Array) => void {
  const decoder = new Decoder();
  let held = new Uint8Array();
  return (bytes) => {
    const all = held.length === 0 ? bytes : concat([held, bytes]);
    decoder.reset(all);
    while (decoder.next() !== undefined);
    held = all.slice(decoder.at);
    if (decoder.at > 0) take(all.subarray(0, decoder.at));
  };
}
