// Records in localStorage that a session's offline values must be erased. Erasing them needs the engine, and the page
// may be left before that has downloaded. The mark is the session's ID and a random number that identifies the erasure.

/** Returns undefined if localStorage is missing, blocked or full. */
function attempt<T>(work: (storage: Storage) => T): T | undefined {
  try {
    return work(window.localStorage);
  } catch {
    return undefined;
  }
}

export class ErasureMark {
  readonly #key: string;
  readonly #prefix: string;

  constructor(name: string, sessionId = "") {
    this.#key = `cachelet-offline-erased ${name}`;
    this.#prefix = `${sessionId} `;
  }

  get isSet(): boolean {
    return attempt((storage) => storage.getItem(this.#key)?.startsWith(this.#prefix)) === true;
  }

  /** Returns a function that removes the mark, unless a later erasure has replaced it. */
  set(): () => void {
    const mark = this.#prefix + Math.random();
    attempt((storage) => storage.setItem(this.#key, mark));
    return () => void attempt((storage) => storage.getItem(this.#key) === mark && storage.removeItem(this.#key));
  }
}
