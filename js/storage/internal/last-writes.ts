// Stores the writes that a page makes from its `pagehide` event on. The browser still commits a transaction that begins
// then, but may never report its outcome, and the database starts a write only when the previous one has ended.
//
// So such a write is reported as ended once its transaction has begun. It may still fail, so the next transaction repeats
// its operations, and nothing counts as durable before `confirm()` has resolved.
//
// When a page is destroyed, Chromium may drop a transaction that is queued behind another, even behind a read-only one.
// So the writes of `pagehide` and `visibilitychange` listeners are gathered, and stored in one transaction after the last
// listener. Reads wait until that transaction has begun.
//
// WebKit drops all of these transactions: see exit-record.ts.
import type { Limits, Operation } from "../adapter.js";
import { absorbShutdownInterrupt, busyWait } from "./page-exit.js";

/** Bounds the repetitions, which grow with the square of the number of writes. */
const MAX_UNCONFIRMED_WRITES = 32;

/** How long a page that is about to be destroyed gives the browser to start its last transaction. */
const LINGER_MS = 5;

export interface Transaction {
  readonly operations: readonly Operation[];
  readonly durable: boolean;
  /** Whether it must begin without waiting for the transactions in progress. */
  readonly overtakes: boolean;
  begun(): void;
}

export interface Writer {
  transact(transaction: Transaction): Promise<void>;
  /** Called before the latest transaction is reported as ended while it still runs. */
  endsEarly(operations: readonly Operation[]): void;
  /** Called when all writes that ended early are stored. */
  confirmed(): void;
  /** Called after the last listener of a page that is being left, once its writes have begun. */
  left(): void;
}

export const sizeOf = (operations: readonly Operation[]): number =>
  operations.reduce((sum, operation) => sum + (operation.kind === "delete" ? 0 : operation.bytes.length), 0);

export class LastWrites {
  readonly #writer: Writer;
  readonly #limits: Limits;
  #isLeaving = false;
  /** The writes that were reported as ended, but are not known to be stored. Gathered ones have no transaction yet. */
  #unconfirmed: { operations: readonly Operation[]; writes: number; isGathered?: boolean } | undefined;
  /** The latest transaction, while it runs. Never rejects. */
  #running: Promise<void> | undefined;
  /** Reports the end of that write. Set once its transaction has begun. */
  #release: (() => void) | undefined;
  /** Set while writes are gathered. Resolves when their transaction has begun. */
  #gathering: Promise<void> | undefined;

  /** Begins the transaction for the gathered writes now. */
  flush = (): void => {};

  constructor(writer: Writer, limits: Limits, signal: AbortSignal) {
    this.#writer = writer;
    this.#limits = limits;
    if (!globalThis.document) return;
    absorbShutdownInterrupt(signal);
    addEventListener("pagehide", () => this.#leave(), { signal, capture: true });
    addEventListener("pageshow", () => (this.#isLeaving = false), { signal });
    this.#flushAfterPagehide(signal);
  }

  /**
   * A page that is already hidden gets no `visibilitychange` event when it is left, and Chromium does not call a `pagehide`
   * listener that is added during that event. So this listener is moved behind the application's beforehand.
   */
  #flushAfterPagehide(signal: AbortSignal): void {
    const flush = (): void => void (document.hidden && this.flush());
    const moveLast = (): void => {
      removeEventListener("pagehide", flush);
      addEventListener("pagehide", flush, { signal });
      // A `beforeunload` listener delays navigations, so a visible page has none.
      if (document.hidden) addEventListener("beforeunload", moveLast, { signal });
      else removeEventListener("beforeunload", moveLast);
    };
    addEventListener("visibilitychange", moveLast, { signal, capture: true });
    moveLast();
  }

  #leave(): void {
    this.#isLeaving = true;
    this.#gather();
    this.#release?.();
  }

  /**
   * Returns a promise while writes are gathered. A read must wait for it, or their transaction would be queued behind
   * that read.
   */
  gathering(): Promise<void> | undefined {
    // Chromium calls `pagehide` listeners in the order of registration, even capturing ones, so ours may not have run yet.
    if (!this.#isLeaving && globalThis.document && globalThis.event?.type === "pagehide") this.#leave();
    return this.#gathering;
  }

  #gather(): void {
    this.#gathering ??= new Promise((resolve) => {
      const listening = new AbortController();
      const end = (): void => {
        if (listening.signal.aborted) return;
        listening.abort();
        this.#gathering = undefined;
        resolve();
        if (this.#unconfirmed?.isGathered) {
          // The next write, or confirm(), repeats the operations and reports a failure.
          this.write([], true).catch(() => {});
          busyWait(LINGER_MS);
        }
        this.#writer.left();
      };
      // Listeners that are added now run last. The event reaches the window unless a listener stops it.
      const options = { signal: listening.signal };
      document.addEventListener("visibilitychange", (event) => event.cancelBubble && end(), options);
      addEventListener("visibilitychange", end, options);
      this.flush = end;
      setTimeout(end);
    });
  }

  write(added: readonly Operation[], durable: boolean, mayEndEarly = true): Promise<void> {
    const isGathering = this.gathering() !== undefined;
    const earlier = this.#unconfirmed;
    const operations = earlier ? [...earlier.operations, ...added] : added;
    if (isGathering && this.#mayRepeat(operations, 0)) {
      this.#unconfirmed = { operations, writes: earlier?.writes ?? 0, isGathered: true };
      return Promise.resolve();
    }
    const own = { operations, writes: (earlier?.writes ?? 0) + 1 };
    // A transaction that has not begun would otherwise run after this one, and undo it.
    const overtakes = this.#isLeaving && this.#release !== undefined;
    this.#release = undefined;
    return new Promise((resolve, reject) => {
      const release = (): void => {
        if (!mayEndEarly || !this.#mayRepeat(operations, own.writes)) return;
        this.#unconfirmed = own;
        this.#writer.endsEarly(operations);
        resolve();
      };
      const begun = (): void => {
        this.#release = release;
        if (this.#isLeaving) release();
      };
      const end = (): void => {
        if (this.#running === running) this.#running = this.#release = undefined;
      };
      const stored = (): void => {
        end();
        if (this.#unconfirmed === own || (earlier && this.#unconfirmed === earlier)) {
          this.#unconfirmed = undefined;
          this.#writer.confirmed();
        }
        resolve();
      };
      const transaction = this.#writer.transact({
        operations,
        durable: durable || earlier !== undefined,
        overtakes,
        begun,
      });
      const running = (this.#running = transaction.then(stored, (error: unknown) => (end(), reject(error))));
    });
  }

  #mayRepeat(operations: readonly Operation[], writes: number): boolean {
    const limits = this.#limits;
    return (
      writes <= MAX_UNCONFIRMED_WRITES && operations.length < limits.operations && sizeOf(operations) < limits.bytes / 4
    );
  }

  get isLeaving(): boolean {
    return this.#isLeaving;
  }

  get hasUnconfirmed(): boolean {
    return this.#unconfirmed !== undefined;
  }

  /** Resolves when the writes that have ended are stored. Returns undefined if they already are. */
  confirm(): Promise<void> | undefined {
    if (!this.#unconfirmed) return undefined;
    return (this.#gathering ?? this.#running)?.then(() => this.confirm()) ?? this.write([], true, false);
  }

  /** The store is being emptied, so nothing may be repeated. */
  forget(): void {
    this.#unconfirmed = this.#release = undefined;
  }
}
