// A session in a Durable Object that a Worker uses over RPC, for subscriptions, blocking commands and WATCH.
import { RpcTarget } from "cloudflare:workers";
import type { Connection, Transport } from "../database/connection.js";

/** A callback received over RPC. To outlive the call it must be duplicated, and the duplicate must be disposed. */
export type Remote<F> = F & Partial<Disposable> & { dup?(): Remote<F> };

/** The Worker's handle to its session. */
export class Attached extends RpcTarget {
  readonly #session: Pick<Connection, "receive" | "close">;

  constructor(session: Pick<Connection, "receive" | "close">) {
    super();
    this.#session = session;
  }

  /** Accepts RESP input. */
  receive(bytes: Uint8Array): void {
    this.#session.receive(bytes);
  }

  close(): void {
    this.#session.close();
  }

  /** Called when the Worker disposes its stub or its request ends. */
  [Symbol.dispose](): void {
    this.close();
  }
}

/**
 * Opens a session with `connect`. `write` receives its output, and `ended` is called if the object ends it.
 * `onClose` is called once, whichever side ends the session. The result of `metadata` accompanies each block of output.
 */
export function attach(
  write: Remote<(bytes: Uint8Array, metadata?: unknown) => unknown>,
  ended: Remote<() => unknown>,
  connect: (transport: Transport) => Connection,
  onClose?: () => void,
  metadata?: () => unknown,
): Attached {
  const [send, end] = [write.dup?.() ?? write, ended.dup?.() ?? ended];
  let isOpen = true;
  const close = () => {
    if (!isOpen) return;
    isOpen = false;
    send[Symbol.dispose]?.();
    end[Symbol.dispose]?.();
    onClose?.();
    connection.close();
  };
  const connection = connect({
    write(bytes) {
      if (isOpen) Promise.resolve(metadata ? send(bytes, metadata()) : send(bytes)).catch(close);
      return true;
    },
    close() {
      if (isOpen) Promise.resolve(end()).catch(() => {});
      close();
    },
  });
  return new Attached({ receive: (bytes) => void (isOpen && connection.receive(bytes)), close });
}
