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

interface ControlRequest {
  id: number;
  order: "open" | "durable" | "close";
  opening?: Opening;
}

type ControlResult = { id: number; error?: { name: string; message: string } };
type SessionData = [session: number, bytes: Uint8Array | null, isNew?: true];

/** The messages to and from a worker. */
export type ToThread = ControlRequest | SessionData;
export type FromThread = ControlResult | SessionData;

/** Recreates an error from a worker. Structured cloning would lose its class. */
function revived({ name, message }: { name: string; message: string }): Error {
  if (name === "StorageTakenError") return new StorageTakenError(message);
  if (name === "StorageError") return new StorageError(message);
  return name === "RangeError" ? new RangeError(message) : new Error(message);
}

/** The main thread's endpoint for one worker's engine. */
export class Thread implements Endpoint {
  readonly name = "a worker thread";
  readonly #post: (message: ToThread) => void;
  readonly #sessions = new Map<number, { take(bytes: Uint8Array): void; ended(): void }>();
  readonly #pending = new Map<number, { done(): void; fail(error: unknown): void }>();
  #lastId = 0;
  /** Set once the worker has failed or exited. */
  error: unknown;

  constructor(post: (message: ToThread) => void) {
    this.#post = post;
  }

  /** Handles a message from the worker. */
  hear(message: FromThread): void {
    if (!Array.isArray(message)) {
      const pending = this.#pending.get(message.id);
      this.#pending.delete(message.id);
      return message.error === undefined ? pending?.done() : pending?.fail(revived(message.error));
    }
    const [id, bytes] = message;
    const session = this.#sessions.get(id);
    if (bytes) return session?.take(bytes);
    this.#sessions.delete(id);
    session?.ended();
  }

  /** Fails all pending requests and ends all sessions, because the worker has failed or exited. */
  lose(error: unknown): void {
    this.error ??= error;
    for (const { fail } of this.#pending.values()) fail(error);
    const sessions = [...this.#sessions.values()];
    this.#sessions.clear();
    for (const { ended } of sessions) ended();
  }

  /** Sends a control request, and resolves when the worker has completed it. */
  ask(order: ControlRequest["order"], opening?: Opening): Promise<void> {
    if (this.error !== undefined) return Promise.reject(this.error);
    const id = ++this.#lastId;
    return new Promise((done, fail) => {
      this.#pending.set(id, { done, fail });
      this.#post({ id, order, ...(opening ? { opening } : {}) });
    });
  }

  durable(): Promise<void> {
    return this.ask("durable");
  }

  open(events: ConnectionEvents): ClientConnection {
    if (this.error !== undefined) throw this.error;
    const id = ++this.#lastId;
    let isNew = true;
    const ended = () => {
      const { error } = this;
      events.lost({ cause: error ?? new ClosedError("this session"), error, isPermanent: error !== undefined });
    };
    return new RespConnection(events, (take) => {
      this.#sessions.set(id, { take, ended });
      return {
        send: (bytes) => {
          this.#post(isNew ? [id, bytes, true] : [id, bytes]);
          isNew = false;
        },
        close: () => {
          if (this.#sessions.delete(id) && !isNew) this.#post([id, null]);
        },
      };
    });
  }
}

const HELLO = encodeCommand(["HELLO", 3]);

/** The worker's side of the protocol. Returns the handler for messages from the main thread. */
export function host(
  post: (message: FromThread) => void,
  open: (opening: Opening) => Promise<Cachelet>,
): (message: ToThread) => void {
  const sessions = new Map<number, Connection>();
  let db: Cachelet | undefined;
  const handleControl = async ({ order, opening }: ControlRequest) => {
    if (order === "open") db = await open(opening!);
    else if (order === "durable") await db!.durable();
    else await db?.close();
  };
  return (message) => {
    if (!Array.isArray(message)) {
      const { id } = message;
      handleControl(message).then(
        () => post({ id }),
        ({ name, message }: Error) => post({ id, error: { name, message } }),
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
      const write = afterFirstFrame((bytes) => post([id, bytes.slice()]));
      const close = () => {
        if (sessions.delete(id)) post([id, null]);
      };
      const connection = db!.instance.connect({ write: (bytes) => (write(bytes), true), close }, { trusted: true });
      sessions.set(id, connection);
      connection.receive(HELLO);
    }
    sessions.get(id)?.receive(bytes);
  };
}
