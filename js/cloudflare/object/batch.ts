// Runs the commands of one RPC call as if in a new session.
import { NEEDS_SESSION } from "../../client/blocking.js";
import { skipTransaction } from "../../client/chain.js";
import { word } from "../../client/names.js";
import type { Instance } from "../../database/instance.js";
import { ClosedError } from "../../errors/index.js";
import { MAX_BUFFERED_BYTES } from "../../http/reply-streams.js";
import type { Arg } from "../../resp/codec.js";
import { encode } from "../../resp/text.js";
import type { CallQueue } from "./call-queue.js";

export type Commands = readonly (readonly Arg[])[];

export interface BatchOptions {
  readonly database?: number;
  readonly resp2?: boolean;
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
  readonly session: number;
  isReusable: boolean;
  /** The position of the next command. */
  next: number;
  unblock?: () => void;
}

/** Bounds the cache of command names, which callers choose. */
const MAX_NAMES = 256;

const RESP_ERROR = 0x2d;

export class BatchRunner {
  readonly #instance: Instance;
  readonly #queue: CallQueue;
  /** By command name, whether it only works on data and so leaves no state in its session. */
  readonly #isStateless = new Map<string, boolean>();
  /** A session without any state. Opening and closing one costs about as much as a GET. */
  #spare: number | undefined;

  constructor(instance: Instance, queue: CallQueue) {
    this.#instance = instance;
    this.#queue = queue;
  }

  /** Runs commands in order, with no other command in between, until their replies are large. Small ones share a buffer. */
  run(commands: Commands, options: BatchOptions): BatchResult {
    const isReusable = !options.database && !options.resp2 && commands.every(this.#leavesNoState);
    const session = this.#takeSession(isReusable);
    return this.#runPart({ commands, options, session, isReusable, next: 0 }, MAX_BUFFERED_BYTES);
  }

  #runPart(batch: Batch, maxBytes: number): BatchResult {
    const instance = this.#instance;
    const { door } = instance;
    const { commands, options, session } = batch;
    const first = batch.next;
    const replies: Uint8Array[] = [];
    let size = 0;
    let hasWritten = false;
    let isPaused = false;
    try {
      if (first > 0) this.#checkResumable(session);
      instance.work(() => {
        if (first === 0) this.#configure(session, options);
        while (batch.next < commands.length) {
          isPaused = size > maxBytes;
          if (isPaused) return;
          const args = commands[batch.next++]!;
          let reply = door.callRaw(session, args, true);
          if (reply.length === 0) reply = replyAfterStorage(instance, session);
          hasWritten ||= door.owes(session);
          if (reply.length === 0) {
            batch.isReusable = false;
            replies.push(encode(`-${NEEDS_SESSION}\r\n`));
            while (first + replies.length < commands.length)
              replies.push(encode("-ERR not run: an earlier command would block\r\n"));
            return;
          }
          replies.push(reply);
          size += reply.length;
          if (options.stopsAt?.(reply)) return;
          if (batch.next === 1 && reply[0] === RESP_ERROR && word(args[0]) === "multi")
            return void skipTransaction(replies, commands.length);
        }
      });
    } catch (error) {
      this.#finish(batch);
      throw error;
    }
    if (first === 0) this.#queue.produced(size);
    if (isPaused) return { replies, hasWritten, rest: this.#pause(batch) };
    this.#finish(batch);
    return { replies, hasWritten };
  }

  #configure(session: number, { database = 0, resp2 }: BatchOptions): void {
    const { door } = this.#instance;
    if (resp2) {
      // RESP2 callers may be Upstash's libraries, whose scripts have this flag.
      door.rarely((engine) => engine.allow_key_locking(session));
      door.callRaw(session, ["HELLO", 2]);
    }
    if (database !== 0) door.callRaw(session, ["SELECT", database]);
  }

  /** During a pause, the application may have rolled the storage back, or a client may have sent CLIENT KILL. */
  #checkResumable(session: number): void {
    const { closed, door, persistence } = this.#instance;
    persistence?.store.verify?.();
    if (closed || door.isToClose(session)) throw new ClosedError("the batch's session");
  }

  #pause(batch: Batch): NonNullable<BatchResult["rest"]> {
    batch.unblock ??= this.#queue.block();
    return { run: (maxBytes) => this.#runPart(batch, maxBytes), drop: () => this.#finish(batch) };
  }

  #finish({ session, isReusable, unblock }: Batch): void {
    unblock?.();
    if (isReusable && this.#spare === undefined) this.#spare = session;
    else this.#instance.door.end(session);
  }

  /** Other commands get a new session, and the spare one is closed so that CLIENT LIST and INFO do not count it. */
  #takeSession(mayReuse: boolean): number {
    const { door } = this.#instance;
    const spare = this.#spare;
    this.#spare = undefined;
    if (spare !== undefined) {
      // CLIENT KILL on another connection may have hit it.
      if (mayReuse && !door.isToClose(spare)) return spare;
      door.end(spare);
    }
    return door.open(true);
  }

  readonly #leavesNoState = (args: readonly Arg[]): boolean => {
    const name = args[0];
    if (typeof name !== "string") return false;
    let isStateless = this.#isStateless.get(name);
    if (isStateless === undefined) {
      isStateless = this.#instance.door.rarely((engine) => engine.find(name.toLowerCase())) >= 0;
      if (this.#isStateless.size < MAX_NAMES && name.length <= 32) this.#isStateless.set(name, isStateless);
    }
    return isStateless;
  };
}

/** A command such as SAVE waits only for the storage, which is synchronous. The result is empty for any other wait. */
function replyAfterStorage({ door, persistence }: Instance, session: number): Uint8Array {
  persistence?.pump();
  const reply = door.output(session, 1 << 30).slice();
  door.sent(session, reply.length);
  return reply;
}
