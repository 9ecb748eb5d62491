// A tab as a candidate for leader: its engine, its attempts to open the store, and their outcome.
import type { Instance } from "../database/instance.js";
import { StorageTakenError } from "../errors/index.js";
import { backoff } from "../timing/backoff.js";
import { atMost } from "../timing/timeouts.js";
import { unthrottledSleep } from "../timing/unthrottled.js";
import { isSlim } from "./build.js";
import { type LeaderOptions, openAsLeader, type Term } from "./leader.js";
import type { Engine } from "./leader-code.js";
import type { Locks } from "./locks.js";
import { type Preview, SILENCE } from "./protocol.js";
import type { Reign } from "./reign.js";

/** A tab that lost the lead while it was opening the store may still take the store, and gives it back at once. */
const TAKEN_RETRIES = 2;

/** How long a leader may wait for its engine before another tab gets to try. */
const ENGINE_TIMEOUT_MS = 2_000;

/** The HTTP cache responds late if another tab is downloading the same file. */
const CACHE_TIMEOUT_MS = 1_000;

/** Commands fail until the next download, so this stays short. Jitter can double it. */
const MAX_BACKOFF_MS = 8_000;

export interface Failure {
  readonly error: unknown;
  /** Whether other tabs get to try before the error is reported. */
  readonly isPassed: boolean;
  /** Whether the engine has failed to load, so that this tab cannot replace a leader before {@link retry}. */
  readonly lacksEngine: boolean;
  /** Resolves when this tab should queue for leadership again. */
  readonly retry: Promise<unknown>;
}

export type Opened = { instance: Instance } | Failure;

/** Ends an attempt to lead, while its download continues. The application never sees it. */
class SlowEngineError extends Error {}

export interface EngineSource {
  load(): Promise<Engine>;
  /** Whether {@link load} would have to download the engine. It must be asked first, and never rejects. */
  needsDownload(): Promise<boolean>;
}

export class Candidate {
  readonly #source: EngineSource;
  readonly #options: LeaderOptions;
  #needsDownload = false;
  #asked: Promise<void> | undefined;
  /** Unknown until the engine has loaded. */
  #outranksSlim: boolean | undefined;
  /** Whether the last failure was left to other tabs, none of which has succeeded since. */
  #hasPassed = false;
  /** Whether the last attempt failed. Serving reads early would then only hide the error again. */
  #hasFailed = false;
  /** The attempts in a row in which the engine failed to load. */
  #engineFailures = 0;

  /** `isKnownSlim` saves loading an engine only to find that it is the slim one. */
  constructor(source: EngineSource, options: LeaderOptions, isKnownSlim: boolean) {
    this.#source = source;
    this.#options = options;
    if (isKnownSlim) this.#outranksSlim = false;
  }

  /** The description of this tab's store. */
  get store(): string {
    return this.#options.storage.description;
  }

  get mayOutrankSlim(): boolean {
    return this.#outranksSlim !== false;
  }

  /** Whether this tab should replace a slim leader. */
  async outranksSlim(): Promise<boolean> {
    return (this.#outranksSlim ??= await this.#source.load().then(
      ({ module }) => !isSlim(module),
      () => false,
    ));
  }

  /** Notes that another tab has opened the store. */
  followed(): void {
    this.#hasPassed = false;
  }

  /** Settles like `loading`, unless the reign ends first or other tabs have waited too long. */
  async #awaitEngine(loading: Promise<Engine>, reign: Reign, locks: Locks): Promise<Engine> {
    const deadline = performance.now() + ENGINE_TIMEOUT_MS;
    for (;;) {
      const engine = await Promise.race([loading, reign.released, unthrottledSleep(SILENCE)]);
      if (engine) return engine;
      if (reign.isOver || (performance.now() > deadline && (await locks.hasRivals()))) throw new SlowEngineError();
    }
  }

  /** With stored data, a cache waits for the engine only if the browser has it already. */
  async #withDownload(preview: Preview): Promise<Preview> {
    if (preview.isEmpty) return preview;
    const ask = async () => void (this.#needsDownload = await this.#source.needsDownload());
    await (this.#asked ??= atMost(CACHE_TIMEOUT_MS, ask()));
    return { ...preview, needsDownload: this.#needsDownload };
  }

  async open(reign: Reign, locks: Locks, takeOver: boolean, previewed: Term["previewed"]): Promise<Opened> {
    let previewing: Promise<void> | undefined;
    let settled: Promise<unknown> | undefined;
    let engine: Promise<Engine> | undefined;
    const startEngine = (): Promise<Engine> => {
      if (engine) return engine;
      const loading = this.#source.load();
      settled = loading.then(
        () => (this.#engineFailures = 0),
        () => this.#engineFailures++,
      );
      engine = this.#awaitEngine(loading, reign, locks);
      engine
        .then(({ module, code }) => {
          reign.code = code;
          reign.isSlim = isSlim(module);
        })
        .catch(() => {});
      return engine;
    };
    // Otherwise the engine loads while the store opens.
    if (!previewed) void startEngine();
    // A tab with another engine or release may be able to open the store if this one cannot.
    let passes: Promise<boolean> | undefined;
    const term: Term = {
      takeOver,
      previewed: previewed && ((preview) => void (previewing = this.#withDownload(preview).then(previewed))),
      taken: reign.taken,
      mayPass: () => (passes ??= this.#hasPassed ? Promise.resolve(false) : locks.hasRivals()),
      givesUp: async () => {
        if (!reign.isOver && (this.#hasPassed || !(await locks.hasRivals()))) return false;
        passes = Promise.resolve(true);
        return true;
      },
      prepared: (instance) => reign.prepare(instance),
      readable: this.#hasFailed ? undefined : (instance, early) => reign.beginEarly(instance, early, takeOver),
      lost: () => reign.lost(),
      leaving: () => reign.beginLeaving(),
    };
    for (let retries = TAKEN_RETRIES; ; retries--) {
      try {
        const instance = await openAsLeader(startEngine, this.#options, term);
        this.#hasFailed = this.#hasPassed = false;
        return { instance };
      } catch (error) {
        // A failure that came before the preview would reject openSharedLazy().
        await previewing;
        if (error instanceof SlowEngineError) return { error, isPassed: true, lacksEngine: false, retry: settled! };
        if (error instanceof StorageTakenError && !reign.isOver) {
          // The loss of the lock may be reported later than the loss of the store.
          if (!(await locks.hasLead())) reign.lost();
          else if (retries > 0 && !reign.isOver) continue;
        }
        const isPassed = await term.mayPass();
        if (!reign.isOver) [this.#outranksSlim, this.#hasFailed, this.#hasPassed] = [false, true, isPassed];
        const retry = unthrottledSleep(SILENCE + backoff(this.#engineFailures, SILENCE, MAX_BACKOFF_MS));
        return { error, isPassed, lacksEngine: this.#engineFailures > 0, retry };
      }
    }
  }
}
