// Keeps the application's `transactionSync()` from undoing Cachelet's rows.
//
// Any command can write: a read may move other keys' values out of memory, and a write may flush the log of earlier
// commands. Memory cannot be rolled back, so the statements that ran inside a transaction are repeated if it throws.
import type { Cursor, Sql } from "./object-table.js";

/** The most bytes that are copied for one transaction. They count towards the isolate's memory. */
const MAX_BYTES = 8 << 20;

type Transact = <T>(work: () => T) => T;
type AsyncWork = (transaction?: { rollback?(): void }) => unknown;
type Statement = [query: string, ...bindings: unknown[]];

interface SqlStorage {
  readonly sql: Sql;
  transactionSync: Transact;
  transaction?(work: AsyncWork, ...options: unknown[]): Promise<unknown>;
}

const logs = new WeakMap<SqlStorage, RedoLog>();

export class RedoLog implements Sql {
  /** Called after a rollback whose statements could not be repeated. */
  onLost: (() => void) | undefined;
  /**
   * Called when an asynchronous transaction begins. It returns a function to call when that has ended. If it was rolled
   * back, its statements are not repeated.
   */
  onAsyncBegin: (() => (isCommitted: boolean) => void) | undefined;
  readonly #storage: SqlStorage;
  readonly #transact: Transact;
  /** The writes of the application's open transaction. Undefined stands for one beyond {@link MAX_BYTES}. */
  #statements: (Statement | undefined)[] | undefined;
  #bytes = 0;

  /** Returns the log of a storage. The first call wraps its transaction methods. */
  static of(storage: SqlStorage): RedoLog {
    if (!logs.has(storage)) logs.set(storage, new RedoLog(storage));
    return logs.get(storage)!;
  }

  private constructor(storage: SqlStorage) {
    this.#storage = storage;
    this.#transact = storage.transactionSync.bind(storage);
    // In a frozen wrapper of the storage, rollbacks are only detected.
    Reflect.set(storage, "transactionSync", (work: () => unknown) => this.#runForApplication(work));
    const { transaction } = storage;
    if (!transaction) return;
    Reflect.set(storage, "transaction", (work: AsyncWork, ...options: unknown[]) =>
      this.#watch(work, (watched) => transaction.call(storage, watched, ...options)),
    );
  }

  async #watch(work: AsyncWork, transact: (work: AsyncWork) => Promise<unknown>): Promise<unknown> {
    let end: ((isCommitted: boolean) => void) | undefined;
    let isCommitted = true;
    try {
      // The rest of the caller's turn is committed before the callback starts.
      return await transact((opened) => {
        end ??= this.onAsyncBegin?.();
        const rollback = opened?.rollback;
        if (rollback) Reflect.set(opened, "rollback", () => ((isCommitted = false), rollback.call(opened)));
        return work(opened);
      });
    } catch (error) {
      isCommitted = false;
      throw error;
    } finally {
      end?.(isCommitted);
    }
  }

  exec(query: string, ...bindings: unknown[]): Cursor {
    const cursor = this.#storage.sql.exec(query, ...bindings);
    if (this.#statements && !query.startsWith("SELECT")) {
      for (const binding of bindings) if (binding instanceof Uint8Array) this.#bytes += binding.length;
      const copy = (binding: unknown) => (binding instanceof Uint8Array ? new Uint8Array(binding) : binding);
      this.#statements.push(this.#bytes > MAX_BYTES ? undefined : [query, ...bindings.map(copy)]);
    }
    return cursor;
  }

  /** A transaction of Cachelet's own, whose statements stay undone if it throws. */
  transaction(work: () => void): void {
    const start = this.#statements?.length ?? 0;
    try {
      this.#transact(work);
    } catch (error) {
      this.#statements?.splice(start);
      throw error;
    }
  }

  #runForApplication(work: () => unknown): unknown {
    const outer = this.#statements;
    const statements = (this.#statements ??= []);
    const start = statements.length;
    try {
      return this.#transact(work);
    } catch (error) {
      if (statements.length > start && !this.#repeat(statements.slice(start))) this.onLost?.();
      throw error;
    } finally {
      this.#statements = outer;
      if (!outer) this.#bytes = 0;
    }
  }

  #repeat(statements: readonly (Statement | undefined)[]): boolean {
    if (statements.includes(undefined)) return false;
    try {
      this.#transact(() => statements.forEach((statement) => this.#storage.sql.exec(...statement!)));
      return true;
    } catch {
      return false;
    }
  }
}
