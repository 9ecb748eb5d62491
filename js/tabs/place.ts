// Where commands run: on the engine in this tab, or on that of the leader tab.
import type { Connection, ConnectionEvents, Exchange, Role } from "../client/core/endpoint.js";
import { RespConnection } from "../client/core/resp-connection.js";
import { mayWrite } from "../client/core/traits.js";
import { LocalExecutor } from "../client/portable.js";
import type { Instance } from "../database/instance.js";
import { ClosedError } from "../errors/index.js";
import type { EarlyReads } from "./early-reads.js";
import type { Lease } from "./lease.js";
import type { Generation } from "./protocol.js";

/** The engine that currently runs commands. */
export interface Place {
  /** No request of this tab with a higher number had an effect on the data that this engine loaded. */
  readonly most: number;
  /** Missing if replies must not be cached: in the leader itself, and under a leader of version 0. */
  readonly lease?: Lease | undefined;
  readonly generation: Generation | undefined;
  /** Starts a generation with this ID, after which the member has a new place. A leader of version 0 cannot. */
  readonly wipe?: ((generation: string) => void) | undefined;
  /** Opens a session. It reports a loss only if the engine ends it. The member reports the loss of the whole place. */
  connect(events: ConnectionEvents, role: Role): Connection;
  durable(): Promise<void>;
}

/** The loss of a session that the engine ended, because of CLIENT KILL or a failing store. */
export const sessionEnded = (events: ConnectionEvents): void => events.lost({ cause: new ClosedError("this session") });

/** How the leader's own requests reach its engine. */
export interface Admission {
  /** Runs work once this tab is certain to be the leader and, for a write, no other tab can serve cached replies. */
  admit(mayWrite: boolean, work: () => void): void;
  /** Numbers a request. */
  count(): number;
  /** Records that the engine has received a request. */
  take(number: number): void;
  wipe(generation: string): void;
  durable(): Promise<void>;
  /** Set if the engine began to serve before it had loaded the store. */
  readonly early: EarlyReads | undefined;
}

/** The engine of this tab. */
export class LocalPlace implements Place {
  readonly #admission: Admission;
  #isOver = false;

  constructor(
    readonly instance: Instance,
    readonly most: number,
    readonly generation: Generation | undefined,
    admission: Admission,
  ) {
    this.#admission = admission;
  }

  wipe(generation: string): void {
    this.#admission.admit(true, () => this.#isOver || this.#admission.wipe(generation));
  }

  /** Drops the requests that have not been admitted yet. */
  end(): void {
    this.#isOver = true;
  }

  connect(events: ConnectionEvents, role: Role): Connection {
    return role === "blocking" || role === "subscription" ? this.#stream(events) : this.#direct(events);
  }

  #admit(batch: readonly Exchange[], work: () => void): void {
    const { admit, count, take } = this.#admission;
    const number = count();
    admit(mayWrite(batch), () => {
      if (this.#isOver) return;
      take(number);
      work();
    });
  }

  #stream(events: ConnectionEvents): Connection {
    return new RespConnection(events, (onData) => {
      const transport = { write: (bytes: Uint8Array) => (onData(bytes), true), close: () => sessionEnded(events) };
      const session = this.instance.connect(transport, { internal: true });
      return {
        send: (bytes, batch) => this.#admit(batch!, () => session.receive(bytes)),
        close: () => session.close(),
      };
    });
  }

  /** Ordinary commands skip the RESP encoding. */
  #direct(events: ConnectionEvents): Connection {
    const executor = new LocalExecutor(this.instance);
    const run = this.#admission.early?.ordered(executor) ?? executor.exchange.bind(executor);
    return {
      isLocal: true,
      send: (batch) =>
        this.#admit(batch, () => {
          for (const { commands, binary, multiAt, resolve, reject } of batch)
            run(commands, binary, multiAt).then(
              (replies) => resolve(replies),
              (error: unknown) => (error instanceof ClosedError ? events.lost({ cause: error }) : reject(error)),
            );
        }),
      close: () => void executor.close(),
    };
  }

  async durable(): Promise<void> {
    // Earlier writes may still be waiting for admission.
    await new Promise<void>((resolve) => this.#admission.admit(false, resolve));
    if (this.#isOver) throw new ClosedError();
    return this.#admission.durable();
  }
}
