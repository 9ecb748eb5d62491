// Both ends of a worker thread that has an engine. Over one channel, in order:
//
//   to the thread     { id, order, opening? }   open the engine, say when all is durable, close it
//                     [session, bytes]          a third part says that the session begins; null instead of bytes ends it
//   from the thread   { id, error? }            it is done, or why not
//                     [session, bytes]          the same
import type { Connection as ClientConnection, ConnectionEvents, Endpoint } from "../client/core/endpoint.js";
import { RespConnection } from "../client/core/resp-connection.js";
import type { Connection } from "../database/connection.js";
import { encodeCommand } from "../resp/codec.js";
import { afterFirstFrame } from "../resp/frames.js";
import { ClosedError, StorageError, StorageTakenError } from "../errors/index.js";
import type { Cachelet } from "../index.js";

/** What a thread's engine is opened with. */
export interface Opening {
  module: WebAssembly.Module;
  config: Readonly<Record<string, string | number>>;
  memoryLimit: number;
  /** The name of the whole storage; without one the keys are kept nowhere. */
  storage?: string | undefined;
  /** Which part of the keys it has, from 1 on, and of how many. */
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

/** What is said to a thread, and what it says. */
export type ToThread = Question | Piece;
export type FromThread = Answer | Piece;

/** An error of another thread: cloned, it would have lost its class. */
function revived({ name, message }: { name: string; message: string }): Error {
  if (name === "StorageTakenError") return new StorageTakenError(message);
  if (name === "StorageError") return new StorageError(message);
  return name === "RangeError" ? new RangeError(message) : new Error(message);
}

/** The engine of a thread, as the program sees it. */
export class Thread implements Endpoint {
  readonly name = "a worker thread";
  readonly #say: (message: ToThread) => void;
  readonly #lines = new Map<number, { take(bytes: Uint8Array): void; ended(): void }>();
  readonly #asked = new Map<number, { done(): void; fail(error: unknown): void }>();
  #last = 0;
  /** Why it serves no more. */
  error: unknown;

  constructor(say: (message: ToThread) => void) {
    this.#say = say;
  }

  /** Takes what the thread says. */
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

  /** The thread is gone, and with it its sessions. */
  lose(error: unknown): void {
    this.error ??= error;
    for (const { fail } of this.#asked.values()) fail(error);
    const lines = [...this.#lines.values()];
    this.#lines.clear();
    for (const { ended } of lines) ended();
  }

  /** Has it do something beside commands. */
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

/** The thread's side; answers what takes the program's messages. */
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
      // A clone of a part takes the whole along.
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
