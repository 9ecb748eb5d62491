// Runs the commands of a batch, and leaves a huge reply in the engine until it is sent. A Durable Object has no memory
// for a second copy.
//
// The reply of a direct call is gone at the engine's next call, and its size is not known in advance. Commands that can
// return much data are therefore sent as on a connection, whose output stays until it is taken. A huge reply then takes
// the engine's session with it, and the batch continues in a new one with the same state.
import { blockingTime, isStateful, isWrite } from "../client/core/traits.js";
import { commandName } from "../client/names.js";
import type { Instance } from "../database/instance.js";
import { type Door, SMALL_REQUEST } from "../engine/door.js";
import { ClosedError } from "../errors/index.js";
import { isBytes } from "../resp/bytes.js";
import type { Arg } from "../resp/codec.js";
import { CHUNK_BYTES, MAX_BUFFERED_BYTES } from "./reply-streams.js";
import { type Tail, withTail } from "./reply-tail.js";
import { sendCommand } from "./send-command.js";

type Args = readonly Arg[];

const RESP_ERROR = 0x2d;

/** The commands that return the replies of other commands. */
const RUNS_COMMANDS = /^(?:exec$|eval|fcall)/;

const dataCommands = new Set<string>();

/** Whether a command only works on data, and so leaves no state in its session. */
export function isDataCommand(door: Door, args: Args): boolean {
  const name = commandName(args);
  if (dataCommands.has(name)) return true;
  if (door.rarely((engine) => engine.find(name)) < 0) return false;
  dataCommands.add(name);
  return true;
}

export class BatchSession {
  /** Set when a command makes a change that must be durable before it is acknowledged. */
  hasWritten = false;
  readonly #instance: Instance;
  readonly #open: () => number;
  #id: number | undefined;
  #select: Args | undefined;
  /** MULTI and the commands that it has queued. */
  #transaction: Args[] = [];
  /** Whether those commands restore all of the session's state. */
  #isReplaceable = true;

  /** @param open opens and configures an internal session of the engine */
  constructor(instance: Instance, open: () => number) {
    this.#instance = instance;
    this.#open = open;
  }

  get isKilled(): boolean {
    return this.#id !== undefined && this.#instance.door.isToClose(this.#id);
  }

  /** Returns a command's reply, which is empty if it blocks. Beyond `maxWholeBytes`, it may have a tail. */
  call(args: Args, maxWholeBytes = MAX_BUFFERED_BYTES): Uint8Array {
    const reply = (this.#mayHaveTail(args) && this.#send(args, maxWholeBytes)) || this.#callDirectly(args);
    if (this.#isReplaceable) this.#trackState(args, reply[0] === RESP_ERROR);
    return reply;
  }

  close(): void {
    if (this.#id !== undefined) this.#instance.door.end(this.#id);
    this.#id = undefined;
  }

  #session(): number {
    if (this.#id !== undefined) return this.#id;
    const { door } = this.#instance;
    const id = (this.#id = this.#open());
    for (const args of this.#select ? [this.#select, ...this.#transaction] : this.#transaction) {
      const reply = door.call(id, args);
      if (reply instanceof Error) throw reply;
    }
    return id;
  }

  #trackState(args: Args, hasFailed: boolean): void {
    const name = commandName(args);
    if (this.#transaction.length > 0) {
      if (name === "exec" && !hasFailed) this.#transaction = [];
      else if (hasFailed || isStateful(args)) this.#isReplaceable = false;
      else this.#transaction.push(args);
      return;
    }
    if (hasFailed || !isStateful(args)) return;
    if (name === "multi") this.#transaction = [args];
    else if (name === "select") this.#select = args;
    else this.#isReplaceable = false;
  }

  /** `#send` relies on this to accept only commands that reply at once if they run. */
  #mayHaveTail(args: Args): boolean {
    if (!this.#isReplaceable) return false;
    if (this.#transaction.length > 0) return commandName(args) === "exec";
    if (RUNS_COMMANDS.test(commandName(args))) return true;
    return isDataCommand(this.#instance.door, args) && blockingTime(args) === 0;
  }

  /** Returns undefined if the command has not run, and needs a direct call. */
  #send(args: Args, maxWholeBytes: number): Uint8Array | undefined {
    const { door } = this.#instance;
    const length = lengthOf(args);
    // A direct call stores a large value with fewer copies.
    if (length === undefined || (length > SMALL_REQUEST && isWrite(args))) return undefined;
    const id = this.#session();
    sendCommand(door, id, args);
    const size = door.unsent(id);
    if (size === 0) {
      if (this.isKilled) throw new ClosedError("the batch's session");
      // A write pause or a slot migration has postponed the command. Closing withdraws it, and a direct call is refused.
      this.close();
      return undefined;
    }
    // Unlike a direct call, input does not update the status that owes() reads.
    door.replies();
    this.hasWritten ||= door.owes(id);
    // The first bytes alone exceed every budget, so that a batch pauses behind them.
    const head = takeOutput(door, id, size <= maxWholeBytes ? size : MAX_BUFFERED_BYTES + 1);
    if (head.length === size) return head;
    this.#id = undefined;
    return withTail(head, new SessionTail(door, id));
  }

  #callDirectly(args: Args): Uint8Array {
    const { door, persistence } = this.#instance;
    const id = this.#session();
    let reply = door.callRaw(id, args, true);
    if (reply.length === 0) {
      // A command such as SAVE waits only for the storage, which is synchronous.
      persistence?.pump();
      reply = takeOutput(door, id, Infinity);
      if (reply.length === 0) this.#isReplaceable = false;
    }
    this.hasWritten ||= door.owes(id);
    return reply;
  }
}

/** The approximate size of a request, or undefined if an RPC caller has passed an object as an argument. */
function lengthOf(args: Args): number | undefined {
  let length = 0;
  for (const arg of args) {
    if (typeof arg === "string" || isBytes(arg)) length += arg.length;
    else if (typeof arg === "object") return undefined;
  }
  return length + args.length;
}

function takeOutput(door: Door, id: number, maxBytes: number): Uint8Array {
  const bytes = door.output(id, maxBytes);
  door.sent(id, bytes.length);
  return bytes;
}

/** The unsent output of a session, which it closes at the end. */
class SessionTail implements Tail {
  size: number;
  readonly #door: Door;
  #id: number | undefined;

  constructor(door: Door, id: number) {
    this.size = door.unsent(id);
    this.#door = door;
    this.#id = id;
  }

  read(): Uint8Array {
    const chunk = this.#id === undefined ? undefined : takeOutput(this.#door, this.#id, CHUNK_BYTES);
    if (!chunk?.length) {
      this.drop();
      throw new ClosedError("the session of a large reply");
    }
    this.size -= chunk.length;
    if (this.size === 0) this.drop();
    return chunk;
  }

  drop(): void {
    if (this.#id !== undefined) this.#door.end(this.#id);
    this.#id = undefined;
  }
}
