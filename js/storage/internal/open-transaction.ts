// An asynchronous transaction of the application on a Durable Object's storage. The output gate holds nothing back during
// one, so output that the database causes in it must wait until the outcome is known.

export class OpenTransaction {
  /** Resolves when the outermost transaction has ended. */
  readonly ended: Promise<void>;
  readonly outer: OpenTransaction | undefined;
  readonly #ended = Promise.withResolvers<void>();
  #isRolledBack = false;

  constructor(outer: OpenTransaction | undefined) {
    this.outer = outer;
    this.ended = outer?.ended ?? this.#ended.promise;
  }

  /** Whether this transaction or one around it was rolled back. It is final once {@link ended} has resolved. */
  get isRolledBack(): boolean {
    return this.#isRolledBack || this.outer?.isRolledBack === true;
  }

  end(isCommitted: boolean): void {
    this.#isRolledBack = !isCommitted;
    this.#ended.resolve();
  }
}
