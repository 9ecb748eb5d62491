// The part that all live stores share: subscribers, the current state, and reading again when a key changes.
import type { AsyncClient, Cachelet } from "../index.js";
import { isEqual } from "./equal.js";
import { type Feed, feedOf } from "./feed.js";

/** A snapshot of a live value. The object is replaced whenever one of its properties changes. */
export interface LiveState<T> {
  /** The latest value. Until there is one, it is the `initial` option. */
  readonly data: T | undefined;
  /** Why the last read or load failed. `data` keeps its value. */
  readonly error: unknown;
  /** Whether the first value, or the result of a load, is awaited. */
  readonly loading: boolean;
  /** Present while a client with a scoped token cannot confirm that `data` is current. */
  readonly stale?: true | undefined;
}

/** A value that stays current while it has subscribers. It is a Svelte store. Its methods need no `this`. */
export interface LiveStore<T> {
  /** Calls `listener` with the current state, and again after each change. Returns a function that unsubscribes. */
  subscribe(this: void, listener: (state: LiveState<T>) => void): () => void;
  /** Returns the current state. */
  get(this: void): LiveState<T>;
  /** Reads or loads the value again. Resolves when the state has the result or the error. */
  refresh(this: void): Promise<void>;
}

export abstract class BaseStore<T> implements LiveStore<T> {
  protected state: LiveState<T>;
  readonly #db: Cachelet | AsyncClient;
  readonly #key: string;
  readonly #initialState: LiveState<T>;
  readonly #subscribers = new Set<{ listener: (state: LiveState<T>) => void }>();
  #feed: Feed | undefined;
  #unfollow = () => {};
  #cancelRetry = () => {};
  /** The running read. There is one at a time, so that results cannot overtake each other. */
  #reading: Promise<void> | undefined;
  /** The read that waits for the running one. */
  #next: Promise<void> | undefined;
  #isOutdated = false;
  #stopClearing = () => {};
  /** How often the value was dropped or overwritten here. A read that spans such a change is discarded. */
  protected clears = 0;

  constructor(db: Cachelet | AsyncClient, key: string, initial: T | undefined) {
    if (typeof key !== "string") throw new TypeError(`the key must be a string, got ${typeof key}`);
    this.#db = db;
    this.#key = key;
    this.state = this.#initialState = { data: initial, error: undefined, loading: true };
  }

  /** Reads the key and updates the state. It must not reject. */
  protected abstract read(): Promise<void> | undefined;

  /** Implements `refresh()`. */
  protected abstract reload(): Promise<void>;

  /** Called before the state is handed out. */
  protected prepare(): void {}

  /** Called when the database was flushed or changes may have been missed, before the next read. */
  protected reset(): void {}

  /** Called when the database was wiped or deleted, before the value is dropped. A reset and a read follow. */
  protected cleared(): void {}

  /** Called when the first subscriber arrives. */
  protected started(): void {}

  /** Called when the last subscriber has left. */
  protected stopped(): void {}

  readonly get = (): LiveState<T> => {
    this.prepare();
    return this.state;
  };

  readonly refresh = (): Promise<void> => this.reload();

  readonly subscribe = (listener: (state: LiveState<T>) => void): (() => void) => {
    const subscriber = { listener };
    const unsubscribe = () => {
      if (this.#subscribers.delete(subscriber) && this.#subscribers.size === 0) this.#stop();
    };
    this.prepare();
    if (this.#subscribers.size === 0) this.#start();
    this.#subscribers.add(subscriber);
    try {
      listener(this.state);
    } catch (error) {
      unsubscribe();
      throw error;
    }
    return unsubscribe;
  };

  /** The client's feed, while there are subscribers. */
  protected get feed(): Feed | undefined {
    return this.#feed;
  }

  /** Whether the key has changed since the running read began. */
  protected get isOutdated(): boolean {
    return this.#isOutdated;
  }

  #start(): void {
    try {
      this.#feed = feedOf(this.#db);
    } catch (error) {
      return this.fail(error);
    }
    this.#unfollow = this.#feed.follow(this.#key, (isReset) => {
      if (isReset) this.reset();
      void this.readAgain();
    });
    this.#stopClearing = this.#feed.whenCleared(() => this.dropValue());
    this.started();
  }

  /** Returns to the initial state, because the value may no longer be shown. */
  protected dropValue(): void {
    this.clears++;
    this.cleared();
    this.update({ ...this.#initialState, stale: undefined });
  }

  /** Stops watching the key. The value is dropped too, because a later deletion, such as a sign-out, would go unnoticed. */
  #stop(): void {
    this.#feed = undefined;
    this.state = this.#initialState;
    this.#unfollow();
    this.#stopClearing();
    this.#cancelRetry();
    this.stopped();
  }

  /** Resolves after a read that began after this call. */
  protected readAgain(): Promise<void> {
    this.#cancelRetry();
    if (!this.#reading) {
      this.#isOutdated = false;
      const reading = this.read();
      return reading ? (this.#reading = reading.then(() => void (this.#reading = undefined))) : Promise.resolve();
    }
    this.#isOutdated = true;
    return (this.#next ??= this.#reading.then(() => {
      this.#next = undefined;
      return this.#isOutdated ? this.readAgain() : this.#reading;
    }));
  }

  /** Reads again after a pause, because no change will be reported when the database becomes available. */
  protected retryLater(): void {
    this.#cancelRetry();
    if (this.#feed) this.#cancelRetry = this.#feed.retry(() => void this.readAgain());
  }

  protected fail(error: unknown, stale?: true): void {
    // A sign-out is not an error, and must not reach the error boundary of a component that is still mounted.
    if (this.#feed?.hasEnded) return;
    this.update({ error: error ?? new Error("failed without an error"), loading: false, stale });
  }

  protected update(changes: Partial<LiveState<T>>): void {
    const previous = this.state;
    const state = { ...previous, ...changes };
    if (isEqual(state.data, previous.data)) state.data = previous.data;
    if (!state.stale) delete state.stale;
    if ((["data", "error", "loading", "stale"] as const).every((name) => Object.is(state[name], previous[name])))
      return;
    this.state = state;
    for (const subscriber of Array.from(this.#subscribers)) {
      // A listener may have unsubscribed another, or caused a newer state that all have received.
      if (this.state !== state || !this.#subscribers.has(subscriber)) continue;
      try {
        subscriber.listener(state);
      } catch (error) {
        queueMicrotask(() => {
          throw error;
        });
      }
    }
  }
}
