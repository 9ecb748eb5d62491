// Runs the commands of one RPC call as if in a new session.
import { NEEDS_SESSION } from "../../client/blocking.js";
import { skipTransaction } from "../../client/chain.js";
import { word } from "../../client/marks.js";
import { commandName } from "../../client/names.js";
import type { Instance } from "../../database/instance.js";
import { ClosedError } from "../../errors/index.js";
import { BatchSession } from "../../http/batch-session.js";
import { MAX_BUFFERED_BYTES } from "../../http/isolate-memory.js";
import { dropTails } from "../../http/reply-tail.js";
import type { Arg } from "../../resp/codec.js";
import { encode } from "../../resp/text.js";
import type { CallQueue } from "./call-queue.js";

const dataCommands = new Set<string>();

export type Commands = readonly (readonly Arg[])[];

export interface BatchOptions {
  readonly database?: number;
  readonly resp2?: boolean;
  /** Replies up to this size have no tail. */
  readonly maxWholeBytes?: number | undefined;
  /** If it accepts a reply, the remaining commands are not run and get no reply. */
  readonly stopsAt?: ((reply: Uint8Array) => boolean) | undefined;
}

export interface BatchResult {
  readonly replies: Uint8Array[];
  /** Whether a command made a change that must be durable before it is acknowledged. */
  readonly hasWritten: boolean;
  /** Present if the batch has paused. Other calls wait until it has finished or is dropped. */
  readonly rest?: { run(maxBytes: number): BatchResult; drop(): void };
}

/** A batch in progress. It keeps its session between parts, so a transaction still runs in one step, at its EXEC. */
interface Batch {
  readonly commands: Commands;
  readonly options: BatchOptions;
  readonly session: BatchSession;
  isReusable: boolean;
  /** The position of the next command. */
  next: number;
  unblock?: () => void;
}

const RESP_ERROR = 0x2d;

/** Whether a batch asks for RESP2 with its first command, as those of `upstashRequester()` do. */
export const beginsWithHello2 = ([first]: Commands): boolean =>
  first?.length === 2 && word(first[1]) === "2" && word(first[0]) === "hello";

/** The replies to the last `count` commands of a batch, of which the first would block. */
export const refusedToBlock = (count: number): Uint8Array[] =>
  Array.from({ length: count }, (_, at) =>
    encode(at === 0 ? `-${NEEDS_SESSION}\r\n` : "-ERR not run: an earlier command would block\r\n"),
  );

export class BatchRunner {
  readonly #instance: Instance;
  readonly #queue: CallQueue;
  /** A session without any state. Opening and closing one costs about as much as a GET. */
  #spare: BatchSession | undefined;

  constructor(instance: Instance, queue: CallQueue) {
    this.#instance = instance;
    this.#queue = queue;
  }

  /** Runs commands in order, with no other command in between, until their replies are large. Small ones share a buffer. */
  run(commands: Commands, options: BatchOptions): BatchResult {
    const isReusable = !options.database && !options.resp2 && commands.every(this.#leavesNoState);
    const session = this.#takeSession(isReusable, beginsWithHello2(commands) ? { ...options, resp2: true } : options);
    return this.#runPart({ commands, options, session, isReusable, next: 0 }, MAX_BUFFERED_BYTES);
  }

  #runPart(batch: Batch, maxBytes: number): BatchResult {
    const instance = this.#instance;
    const { commands, options, session } = batch;
    const first = batch.next;
    const replies: Uint8Array[] = [];
    let size = 0;
    session.hasWritten = false;
    let isPaused = false;
    try {
      if (first > 0) this.#checkResumable(session);
      instance.work(() => {
        while (batch.next < commands.length) {
          isPaused = size > maxBytes;
          if (isPaused) return;
          const args = commands[batch.next++]!;
          const reply = session.call(args, options.maxWholeBytes);
          if (reply.length === 0) {
            batch.isReusable = false;
            for (const refusal of refusedToBlock(commands.length - batch.next + 1)) replies.push(refusal);
            return;
          }
          replies.push(reply);
          size += reply.length;
          if (options.stopsAt?.(reply)) return;
          if (
            reply[0] === RESP_ERROR &&
            word(args[0]) === "multi" &&
            batch.next === (beginsWithHello2(commands) ? 2 : 1)
          )
            return void skipTransaction(replies, commands.length);
        }
      });
    } catch (error) {
      dropTails(replies);
      this.#finish(batch);
      throw error;
    }
    if (first === 0) this.#queue.produced(size);
    const { hasWritten } = session;
    if (isPaused) return { replies, hasWritten, rest: this.#pause(batch) };
    this.#finish(batch);
    return { replies, hasWritten };
  }

  #open(database = 0, resp2 = false): number {
    const { door } = this.#instance;
    const session = door.open(true);
    if (resp2) {
      // RESP2 callers may be Upstash's libraries, whose scripts have this flag.
      door.rarely((engine) => engine.allow_key_locking(session));
      door.callRaw(session, ["HELLO", 2]);
    }
    if (database !== 0) door.callRaw(session, ["SELECT", database]);
    return session;
  }

  /** During a pause, the application may have rolled the storage back, or a client may have sent CLIENT KILL. */
  #checkResumable(session: BatchSession): void {
    const { closed, persistence } = this.#instance;
    persistence?.store.verify?.();
    if (closed || session.isKilled) throw new ClosedError("the batch's session");
  }

  #pause(batch: Batch): NonNullable<BatchResult["rest"]> {
    batch.unblock ??= this.#queue.block();
    return { run: (maxBytes) => this.#runPart(batch, maxBytes), drop: () => this.#finish(batch) };
  }

  #finish({ session, isReusable, unblock }: Batch): void {
    unblock?.();
    if (isReusable && this.#spare === undefined) this.#spare = session;
    else session.close();
  }

  /** Other commands get a new session, and the spare one is closed so that CLIENT LIST and INFO do not count it. */
  #takeSession(mayReuse: boolean, { database, resp2 }: BatchOptions): BatchSession {
    const spare = this.#spare;
    this.#spare = undefined;
    if (spare !== undefined) {
      // CLIENT KILL on another connection may have hit it.
      if (mayReuse && !spare.isKilled) return spare;
      spare.close();
    }
    return new BatchSession(this.#instance, this.#open(database, resp2));
  }

  /** Whether a command only works on data. */
  readonly #leavesNoState = (args: readonly Arg[]): boolean => {
    const name = commandName(args);
    if (dataCommands.has(name)) return true;
    if (this.#instance.door.rarely((engine) => engine.find(name)) < 0) return false;
    dataCommands.add(name);
    return true;
  };
}
