// Runs the leader tab's own commands on its engine.
import type { ConnectionEvents, Exchange, Role } from "../client/core/endpoint.js";
import { RespConnection } from "../client/core/resp-connection.js";
import { mayWrite } from "../client/core/traits.js";
import { LocalExecutor } from "../client/local-executor.js";
import type { Instance } from "../database/instance.js";
import { ClosedError } from "../errors/index.js";
import type { Reply } from "../resp/codec.js";
import type { EarlyReads, RunBatch } from "./early-reads.js";
import { type HeldOutputs, lastEffect } from "./held-outputs.js";
import { type Effects, SessionOutput, useStored } from "./held-replies.js";
import { type Place, type PlaceConnection, recoverable, sessionEnded, waits } from "./place.js";
import { type Generation, newId, type Outcome } from "./protocol.js";

/** How the leader's own requests reach its engine. */
export interface Admission {
  /** Runs work once this tab is certain to be the leader and, for a write, no other tab can serve cached replies. */
  admit(mayWrite: boolean, work: () => void): void;
  /** Numbers a request. */
  count(): number;
  /** Records that the engine has received a request. */
  take(number: number, mayWrite: boolean): void;
  outcome(place: string): Outcome | undefined;
  readonly outputs: HeldOutputs;
  wipe(generation: string): void;
  durable(): Promise<void>;
  /** Set if the engine began to serve before it had loaded the store. */
  readonly early: EarlyReads | undefined;
}

/** The engine of this tab. */
export class LocalPlace implements Place {
  readonly id = newId();
  readonly #admission: Admission;
  #isOver = false;
  #isSilent = false;

  constructor(
    readonly instance: Instance,
    readonly most: number,
    readonly generation: Generation | undefined,
    admission: Admission,
  ) {
    this.#admission = admission;
  }

  get isLossy(): boolean {
    return this.#admission.outputs.isLossy;
  }

  outcome(place: string): Outcome | undefined {
    return this.#admission.outcome(place);
  }

  whenHeard(_: number, callback: (hasAll: boolean) => void): void {
    callback(true);
  }

  wipe(generation: string): void {
    this.#admission.admit(true, () => this.#isOver || this.#admission.wipe(generation));
  }

  /** Gives no more replies, because this tab can no longer check that it is the leader. */
  silence(): void {
    this.#isSilent = true;
  }

  /** Also drops the requests that have not been admitted yet. */
  end(): void {
    this.#isOver = this.#isSilent = true;
  }

  connect(events: ConnectionEvents, role: Role): PlaceConnection {
    return waits(role) ? this.#stream(events) : this.#direct(events);
  }

  #admit(batch: readonly Exchange[], work: () => void): void {
    const { admit, count, take, outputs } = this.#admission;
    const number = count();
    const writes = mayWrite(batch);
    admit(writes, () => {
      if (this.#isOver) return;
      take(number, writes);
      if (writes) outputs.write(work);
      else work();
    });
  }

  #stream(events: ConnectionEvents): PlaceConnection {
    let output!: SessionOutput;
    const connection = new RespConnection(events, (onData) => {
      output = new SessionOutput(onData);
      const transport = {
        write: (bytes: Uint8Array) => (this.#isSilent || output.receive(bytes), true),
        close: () => this.#isSilent || sessionEnded(events),
      };
      const session = this.#admission.outputs.connect(transport, true, (held) => output.hold(held));
      return {
        send: (bytes, batch) => this.#admit(batch!, () => session.receive(bytes)),
        close: () => session.close(),
      };
    });
    return recoverable(connection, output);
  }

  /** Ordinary commands skip the RESP encoding. */
  #direct(events: ConnectionEvents): PlaceConnection {
    const { instance } = this;
    const executor = new LocalExecutor(instance);
    const held = new Map<Exchange, Effects & { answer(): void }>();
    let from = 0;
    const runNow: RunBatch = (...request) => {
      from = lastEffect(instance);
      return executor.exchange(...request);
    };
    const run = this.#admission.early?.ordered(runNow) ?? runNow;
    const start = (exchange: Exchange): void => {
      const hold = (replies: Reply[], isHeld: boolean): void => {
        const to = lastEffect(instance);
        if (isHeld || to > from) held.set(exchange, { from, to, answer: () => exchange.resolve(replies) });
      };
      const mayReply = (): boolean => !this.#isSilent && (held.delete(exchange), true);
      run(exchange.commands, exchange.binary, exchange.multiAt, hold).then(
        (replies) => mayReply() && exchange.resolve(replies),
        (error: unknown) =>
          mayReply() && (error instanceof ClosedError ? events.lost({ cause: error }) : exchange.reject(error)),
      );
    };
    return {
      isLocal: true,
      send: (batch) => this.#admit(batch, () => batch.forEach(start)),
      close: () => void executor.close(),
      recover: (stored) => useStored(held.values(), stored, ({ answer }) => answer()),
    };
  }

  async durable(): Promise<void> {
    // Earlier writes may still be waiting for admission.
    await new Promise<void>((resolve) => this.#admission.admit(false, resolve));
    if (this.#isOver) throw new ClosedError();
    return this.#admission.durable();
  }
}
