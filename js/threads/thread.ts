// Both sides of the protocol between the main thread and a worker thread that has an engine. Messages share one ordered
// channel:
//
//   to the worker     { id, order, opening? }    a control request: open the engine, wait for durability, or close it
//                     [session, bytes, isNew?]   RESP input. `isNew` opens the session, and null bytes close it
//   from the worker   { id, error? }             the result of a control request
//                     [session, bytes]           RESP output. Null bytes mean that the session has ended
import type { Connection as ClientConnection, ConnectionEvents, Endpoint } from "../client/core/endpoint.js";
import { RespConnection } from "../client/core/resp-connection.js";
import type { Connection } from "../database/connection.js";
import { encodeCommand } from "../resp/codec.js";
import { afterFirstFrame } from "../resp/frames.js";
import { ClosedError, StorageError, StorageTakenError } from "../errors/index.js";
import type { Cachelet } from "../index.js";

/** The options for opening a worker's engine. */
export interface Opening {
  module: WebAssembly.Module;
  config: Readonly<Record<string, string | number>>;
  memoryLimit: number;
  /** The cluster's `storage` option. Without it, nothing is persisted. */
  storage?: string | undefined;
  /** This worker's number, starting at 1, and the number of workers. */
  part: number;
  parts: number;
}

interface Question {
  id: number;
  order: "open" | "durable" | "close";
  opening?: Opening;
}

type Answer = { id: number; error?: { name: string; message: string } };
type Piece = [session: number, bytes: Uint8Array | null, isNew?: true];

/** The messages to and from a worker. */
export type ToThread = Question | Piece;
export type FromThread = Answer | Piece;

/** Recreates an error from a worker. Structured cloning would lose its class. */
function revived({ name, message }: { name: string; message: string }): Error {
  if (name === "StorageTakenError") return new StorageTakenError(message);
  if (name === "StorageError") return new StorageError(message);
  return name === "RangeError" ? new RangeError(message) : new Error(message);
}

/** The main thread's endpoint for one worker's engine. */
export class Thread implements Endpoint {
  readonly name = "a worker thread";
  readonly #say: (message: ToThread) => void;
  readonly #lines = new Map<number, { take(bytes: Uint8Array): void; ended(): void }>();
  readonly #asked = new Map<number, { done(): void; fail(error: unknown): void }>();
  #last = 0;
  /** Set once the worker has failed or exited. */
  error: unknown;

  constructor(say: (message: ToThread) => void) {
    this.#say = say;
  }

  /** Handles a message from the worker. */
  hear(message: FromThread): void {
    if (!Array.isArray(message)) {
      const asked = this.#asked.get(message.id);
      this.#asked.delete(message.id);
      return message.error === undefined ? asked?.done() : asked?.fail(revived(message.error));
    }
    const [id, bytes] = message;
    const line = this.#lines.get(id);
    if (bytes) return line?.take(bytes);
    this.#lines.delete(id);
    line?.ended();
  }

  /** Fails all pending requests and ends all sessions, because the worker has failed or exited. */
  lose(error: unknown): void {
    this.error ??= error;
    for (const { fail } of this.#asked.values()) fail(error);
    const lines = [...this.#lines.values()];
    this.#lines.clear();
    for (const { ended } of lines) ended();
  }

  /** Sends a control request, and resolves when the worker has completed it. */
  ask(order: Question["order"], opening?: Opening): Promise<void> {
    if (this.error !== undefined) return Promise.reject(this.error);
    const id = ++this.#last;
    return new Promise((done, fail) => {
      this.#asked.set(id, { done, fail });
      this.#say({ id, order, ...(opening ? { opening } : {}) });
    });
  }

  durable(): Promise<void> {
    return this.ask("durable");
  }

  open(events: ConnectionEvents): ClientConnection {
    if (this.error !== undefined) throw this.error;
    const id = ++this.#last;
    let isNew = true;
    const ended = () => {
      const { error } = this;
      events.lost({ cause: error ?? new ClosedError("this session"), error, isPermanent: error !== undefined });
    };
    return new RespConnection(events, (take) => {
      this.#lines.set(id, { take, ended });
      return {
        send: (bytes) => {
          this.#say(isNew ? [id, bytes, true] : [id, bytes]);
          isNew = false;
        },
        close: () => {
          if (this.#lines.delete(id) && !isNew) this.#say([id, null]);
        },
      };
    });
  }
}

const HELLO = encodeCommand(["HELLO", 3]);

/** The worker's side of the protocol. Returns the handler for messages from the main thread. */
export function host(
  say: (message: FromThread) => void,
  open: (opening: Opening) => Promise<Cachelet>,
): (message: ToThread) => void {
  const sessions = new Map<number, Connection>();
  let db: Cachelet | undefined;
  const obey = async ({ order, opening }: Question) => {
    if (order === "open") db = await open(opening!);
    else if (order === "durable") await db!.durable();
    else await db?.close();
  };
  return (message) => {
    if (!Array.isArray(message)) {
      const { id } = message;
      obey(message).then(
        () => say({ id }),
        ({ name, message }: Error) => say({ id, error: { name, message } }),
      );
      return;
    }
    const [id, bytes, isNew] = message;
    if (bytes === null) {
      sessions.get(id)?.close();
      sessions.delete(id);
      return;
    }
    if (isNew) {
      // Posting a view would clone its whole buffer.
      const write = afterFirstFrame((bytes) => say([id, bytes.slice()]));
      const close = () => {
        if (sessions.delete(id)) say([id, null]);
      };
      const connection = db!.instance.connect({ write: (bytes) => (write(bytes), true), close }, { trusted: true });
      sessions.set(id, connection);
      connection.receive(HELLO);
    }
    sessions.get(id)?.receive(bytes);
  };
}
