// Detects that SQLite has undone changes to a Durable Object's store, after a failed commit or the application's rollback.
//
// A rollback undoes the most recent changes. So if every change, in any table, first checks that the previous one still
// holds, the store always has a prefix of them, as after a crash.
import { StorageError } from "../../errors/index.js";

/** The name of an object, or the ID of a value. */
type Subject = string | number;

interface Change {
  readonly subject: Subject;
  holds(): boolean;
}

export const ROLLED_BACK = "an earlier write was rolled back";

export class RollbackGuard {
  readonly #description: string;
  readonly #onRollback: (why: string) => void;
  #last: Change | undefined;
  /** The write to another subject before that, in case the last one is deleted. */
  #previous: Change | undefined;
  /** The last deletion since. It does not replace the write, because a row is also missing if its insertion was undone. */
  #deletion: (() => boolean) | undefined;
  #failure: string | undefined;

  constructor(description: string, onRollback: (why: string) => void) {
    this.#description = description;
    this.#onRollback = onRollback;
  }

  wrote(subject: Subject, holds: () => boolean): void {
    if (this.#last?.subject !== subject) this.#previous = this.#last;
    this.#last = { subject, holds };
    this.#deletion = undefined;
  }

  deleted(isDeleted: (subject: Subject) => boolean, holds: () => boolean): void {
    [this.#last, this.#previous] = [this.#last, this.#previous].filter((write) => write && !isDeleted(write.subject));
    this.#deletion = holds;
  }

  get hasFailed(): boolean {
    return this.#failure !== undefined;
  }

  /** The caller checks the last write to `exempt` by itself. */
  isRolledBack(exempt?: Subject): boolean {
    const last = this.#last?.subject === exempt ? undefined : this.#last;
    return this.hasFailed || last?.holds() === false || this.#deletion?.() === false;
  }

  /** Throws after a rollback. */
  check(exempt?: Subject): void {
    if (this.isRolledBack(exempt)) this.fail(ROLLED_BACK);
  }

  /** Refuses all further changes, because memory and the store differ. Returns their error message. */
  refuse(reason: string): string {
    return (this.#failure ??= `${this.#description}: ${reason}, so the object must restart`);
  }

  /** Like {@link refuse}, and asks for the restart. */
  fail(reason: string): never {
    const message = this.refuse(reason);
    this.#onRollback(message);
    throw new StorageError(message);
  }

  /** Runs a transaction, and forgets its changes if it throws. */
  attempt(transaction: () => void): void {
    const before = [this.#last, this.#previous, this.#deletion] as const;
    try {
      transaction();
    } catch (error) {
      [this.#last, this.#previous, this.#deletion] = before;
      throw error;
    }
  }

  /** Starts over in an empty store. */
  reset(): void {
    this.#last = this.#previous = this.#deletion = this.#failure = undefined;
  }
}
