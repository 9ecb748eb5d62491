// The part of Deno KV that a shared database uses, its limits, and retries of its transient errors.
import { ClosedError, StorageError } from "../errors/index.js";
import { afterTicks, timeoutError } from "../timing/timeouts.js";
import { realTimer } from "../timing/timers.js";
import type { Read, ReadAhead } from "./read-ahead.js";

export type Key = readonly (string | number)[];

export interface KvEntry {
  readonly key: readonly unknown[];
  readonly value: unknown;
  readonly versionstamp: string | null;
}

export interface Commit {
  check(entry: { key: Key; versionstamp: string | null }): Commit;
  set(key: Key, value: unknown): Commit;
  delete(key: Key): Commit;
  commit(): Promise<{ ok: boolean; versionstamp?: string }>;
}

/** The methods of `Deno.Kv` that Cachelet calls. */
export interface Kv {
  get(key: Key): Promise<KvEntry>;
  getMany(keys: readonly Key[]): Promise<readonly KvEntry[]>;
  list(
    selector: { start: Key; end: Key } | { prefix: Key },
    options?: { limit?: number; batchSize?: number; reverse?: boolean },
  ): AsyncIterable<KvEntry>;
  atomic(): Commit;
  watch(keys: readonly Key[]): ReadableStream<readonly KvEntry[]>;
}

/** The size limit of a KV value that is a plain `Uint8Array`. */
export const MAX_VALUE_BYTES = 65_536;

/** This many of the largest values fit in a commit of 819,200 bytes, with their keys and a log entry. */
export const PARTS_PER_COMMIT = 11;

export const MAX_GET_MANY = 10;

/** The keys of a commit may take 81,920 bytes, and ours take less than 800 each. */
export const DELETES_PER_COMMIT = 100;

export const DEFAULT_TIMEOUT_MS = 10_000;

const FIRST_DELAY_MS = 5;
const MAX_DELAY_MS = 500;

/** Errors that another attempt would only repeat: the handle is closed, or Deno denies a permission. */
const PERMANENT = /^(?:BadResource|NotCapable|PermissionDenied)$/;

/** Another process is writing to the same file. The call had no effect, and the lock is usually free again at once. */
const LOCKED = /database is (?:locked|busy)/;

/** A KV call has failed, and will not be repeated. */
export class KvError extends StorageError {
  /** Whether KV may recover. */
  readonly isTransient: boolean;
  /** Whether some attempt may have taken effect. */
  readonly mayHaveRun: boolean;

  constructor(message: string, cause: unknown, isTransient: boolean, mayHaveRun: boolean) {
    super(`Deno KV: ${message}`, cause);
    this.isTransient = isTransient;
    this.mayHaveRun = mayHaveRun;
  }
}

/** Runs KV calls, and repeats those that fail or do not respond. */
export class Retrier {
  readonly #timeout: number;
  readonly #pending = new Set<(error: unknown) => void>();
  #isClosed = false;

  /** A call may take `timeout` milliseconds. Failed calls are repeated for half as long. */
  constructor(timeout: number) {
    this.#timeout = timeout;
  }

  /** `work` must be safe to repeat, even if it has taken effect. Rejects with a {@link KvError} in the end. */
  async run<T>(work: () => Promise<T>): Promise<T> {
    let [waited, mayHaveRun, isLastAttempt] = [0, false, false];
    let cancelDeadline: (() => void) | undefined;
    let endPause: (() => void) | undefined;
    try {
      for (;;) {
        let delay: number;
        try {
          return await this.#attempt(work);
        } catch (error) {
          if (this.#isClosed || error instanceof StorageError) throw error;
          const { name = "", message = String(error) } = (error ?? {}) as Partial<Error>;
          if (PERMANENT.test(name))
            throw new KvError(name === "BadResource" ? "the kv handle is closed" : message, error, false, mayHaveRun);
          const isLocked = LOCKED.test(message);
          mayHaveRun ||= !isLocked;
          if (isLastAttempt) throw new KvError(message, error, true, mayHaveRun);
          // Unlike backoff(), this grows with the time waited, and more slowly while the file is only locked.
          delay = Math.min(isLocked ? 1 + waited / 32 : FIRST_DELAY_MS + waited, MAX_DELAY_MS);
        }
        // The client's watchdog counts ticks of the same length. So even on a busy thread, the command fails with KV's
        // error before it times out with an unknown outcome.
        cancelDeadline ??= afterTicks(this.#timeout / 2, () => {
          isLastAttempt = true;
          endPause?.();
        });
        delay *= 0.5 + Math.random() / 2;
        waited += Math.max(1, delay);
        await new Promise<void>((resolve) => (endPause = this.#pause(delay, resolve)));
      }
    } finally {
      cancelDeadline?.();
    }
  }

  /** Calls `resume` after a delay, or earlier on `close()` or a call of the returned function. */
  #pause(milliseconds: number, resume: () => void): () => void {
    const wake = () => (cancel(), this.#pending.delete(wake), resume());
    const cancel = realTimer(wake, milliseconds);
    this.#pending.add(wake);
    return wake;
  }

  /** Rejects the calls in progress, and all later ones. */
  close(): void {
    this.#isClosed = true;
    for (const fail of this.#pending) fail(new ClosedError());
  }

  #attempt<T>(work: () => Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      if (this.#isClosed) throw new ClosedError();
      const result = work();
      const finish = () => (cancel(), this.#pending.delete(fail));
      const fail = (error: unknown) => (finish(), reject(error));
      const cancel = realTimer(() => fail(timeoutError(`no reply within ${this.#timeout} ms`)), this.#timeout);
      this.#pending.add(fail);
      result.then((value) => (finish(), resolve(value)), fail);
    });
  }
}

/** Runs an idempotent KV call with the default timeout and retries. */
export const retrying = <T>(work: () => Promise<T>): Promise<T> => new Retrier(DEFAULT_TIMEOUT_MS).run(work);

/** One shard's keys in a KV database. Every call is retried, so every commit must be safe to repeat. */
export class KvRange {
  /** Names the database in errors. */
  readonly description: string;
  readonly readAhead: ReadAhead;
  readonly #kv: Kv;
  readonly #prefix: Key;
  readonly #retrier: Retrier;

  constructor(kv: Kv, prefix: Key, description: string, retrier: Retrier, readAhead: ReadAhead) {
    this.readAhead = readAhead;
    this.description = description;
    this.#kv = kv;
    this.#prefix = prefix;
    this.#retrier = retrier;
  }

  key(...parts: Key): Key {
    return [...this.#prefix, ...parts];
  }

  get(key: Key): Promise<KvEntry> {
    return this.#retrier.run(() => this.#kv.get(key));
  }

  getMany(keys: readonly Key[]): Promise<readonly KvEntry[]> {
    return this.#retrier.run(() => this.#kv.getMany(keys));
  }

  /** Reads the first or last `limit` entries of a range in one request, and therefore as of one instant. */
  list(start: Key, end: Key, limit: number, reverse = false): Promise<KvEntry[]> {
    return this.#retrier.run(async () => {
      const entries: KvEntry[] = [];
      for await (const entry of this.#kv.list({ start, end }, { limit, batchSize: limit, reverse }))
        entries.push(entry);
      return entries;
    });
  }

  /**
   * Returns the commit's versionstamp, or `undefined` if a check failed. The check may have failed because an earlier
   * attempt succeeded: Deno's own client also resends a commit whose reply was lost.
   */
  async commit(fill: (commit: Commit) => void): Promise<string | undefined> {
    const { ok, versionstamp } = await this.#retrier.run(() => {
      const commit = this.#kv.atomic();
      fill(commit);
      return commit.commit();
    });
    return ok ? versionstamp : undefined;
  }

  watch(key: Key): ReadableStream<readonly KvEntry[]> {
    return this.#kv.watch([key]);
  }

  /** The reads for values of about `partBytes` each. One rejects with {@link MissingPart} if a value is gone. */
  *partReads(keys: Iterable<Key>, partBytes: number): Generator<Read<Uint8Array[]>, void, undefined> {
    const readOf = (batch: Key[]) => ({
      bytes: Math.ceil(batch.length * partBytes),
      start: async () => {
        const values = (await this.getMany(batch)).map(({ value }) => value);
        if (values.every((value) => value instanceof Uint8Array)) return values;
        throw new MissingPart();
      },
    });
    const pending: Key[] = [];
    for (const key of keys) if (pending.push(key) === MAX_GET_MANY) yield readOf(pending.splice(0));
    if (pending.length > 0) yield readOf(pending);
  }

  /** Deletes a range. Deno KV lists values along with their keys, so this reads everything that it deletes. */
  async deleteRange(start: Key, end: Key): Promise<void> {
    for (;;) {
      const entries = await this.list(start, end, DELETES_PER_COMMIT);
      if (entries.length > 0) await this.commit((commit) => entries.forEach(({ key }) => commit.delete(key as Key)));
      if (entries.length < DELETES_PER_COMMIT) return;
    }
  }

  corrupt(what: string, cause?: unknown): StorageError {
    return new StorageError(`${this.description} is corrupt: ${what}`, cause);
  }
}

/** A stored object is incomplete, normally because a compaction has deleted it. */
export class MissingPart extends Error {}
