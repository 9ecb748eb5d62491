// The backend of openSharedLazy(). It queues calls until the code of the real one has arrived, and then forwards them.
import type { ClientTraits, SessionBackend, Subscriber, SubscriptionHandle } from "../client/backend.js";
import { type Args, clearedCause, type Clears, pageLeft, snapshot, type Visits } from "../client/core/endpoint.js";
import { isStateful, mayWrite } from "../client/core/traits.js";
import { word } from "../client/names.js";
import { ClosedError, InterruptedError } from "../errors/index.js";
import type { Reply } from "../resp/codec.js";
import type { User } from "./member.js";

interface Call {
  readonly caller: DeferredBackend;
  run(): void;
  reject(error: unknown): void;
}

export interface DeferralHost {
  readonly traits: ClientTraits & { readonly clears: Clears; isStarting(): boolean };
  readonly visits: Visits;
  /** Downloads the code, and calls {@link Deferral.resume}. */
  load(): Promise<unknown>;
  /** Closes the database, if the real backend does not exist yet. */
  close(): Promise<void>;
}

/** The calls that wait for the code, in one order for all sessions of a client. */
export class Deferral implements User {
  readonly host: DeferralHost;
  readonly backend: DeferredBackend;
  /** The main session's real backend. */
  #real: SessionBackend | undefined;
  readonly #calls = new Set<Call>();
  #isClosed = false;

  constructor(host: DeferralHost) {
    this.host = host;
    this.backend = new DeferredBackend(this, () => this.#real);
  }

  get isWaiting(): boolean {
    return !this.#real && !this.#isClosed;
  }

  resume(real: SessionBackend): void {
    this.#real = real;
    for (const call of this.#calls) if (this.#calls.delete(call)) call.run();
  }

  add(call: Call): void {
    if (this.#isClosed) return call.reject(new ClosedError("this client"));
    this.#calls.add(call);
    this.host.load().catch((error: unknown) => this.failed(error));
  }

  cancel(call: Call, error: unknown): void {
    if (this.#calls.delete(call)) call.reject(error);
  }

  async close(caller: DeferredBackend): Promise<void> {
    const isMain = caller === this.backend;
    this.#isClosed ||= isMain;
    for (const call of this.#calls)
      if (isMain || call.caller === caller) this.cancel(call, new ClosedError("this client"));
    if (isMain) await this.host.close();
  }

  failed(error: unknown): void {
    for (const call of this.#calls) this.cancel(call, error);
  }

  lost(): void {}

  moved(): void {}
}

export class DeferredBackend implements SessionBackend {
  readonly traits: ClientTraits;
  readonly #deferral: Deferral;
  /** Returns undefined until the code has arrived. */
  readonly #create: () => SessionBackend | undefined;
  #created: SessionBackend | undefined;
  #isClosed = false;
  #hasState = false;
  /** The argument of the last SELECT before the engine arrived. */
  #selected = 0;

  constructor(deferral: Deferral, create: () => SessionBackend | undefined) {
    this.#deferral = deferral;
    this.#create = create;
    // A cache reads the traits only once.
    let realTraits: ClientTraits | undefined;
    const isCached = { get: () => (realTraits ??= this.#created?.traits)?.isCached };
    this.traits = Object.defineProperty({ ...deferral.host.traits }, "isCached", isCached);
  }

  get #real(): SessionBackend | undefined {
    return (this.#created ??= this.#isClosed ? undefined : this.#create());
  }

  /** An invalidation is recorded for the database in which a command would run now. */
  get database(): number {
    return this.#deferral.host.traits.isStarting() ? this.#selected : (this.#real?.database ?? 0);
  }

  get auth(): Args | undefined {
    return this.#real?.auth;
  }

  get isIdle(): boolean {
    return this.#real?.isIdle ?? false;
  }

  get isSettled(): boolean {
    return this.#real?.isSettled ?? !this.#hasState;
  }

  run(args: Args, binary: boolean): Promise<Reply> {
    this.#note([args]);
    return this.#real?.run(args, binary) ?? this.#defer([args], (real, [copy]) => real.run(copy!, binary));
  }

  batch(commands: readonly Args[], atomic: boolean, binary: boolean): Promise<Reply[] | null> {
    this.#note(commands);
    return (
      this.#real?.batch(commands, atomic, binary) ??
      this.#defer(commands, (real, copies) => real.batch(copies, atomic, binary))
    );
  }

  wait(args: Args, binary: boolean, signal?: AbortSignal): Promise<Reply> {
    return (
      this.#real?.wait(args, binary, signal) ??
      this.#defer([args], (real, [copy]) => real.wait(copy!, binary, signal), signal)
    );
  }

  durable(): Promise<void> {
    return this.#real?.durable() ?? this.#defer([], (real) => real.durable());
  }

  listen(args: Args, binary: boolean, subscriber: Subscriber): SubscriptionHandle {
    if (this.#real) return this.#real.listen(args, binary, subscriber);
    const closed = new AbortController();
    const copy = snapshot(args);
    let handle: SubscriptionHandle | undefined;
    const subscribe = (real: SessionBackend) => (handle = real.listen(copy, binary, subscriber)).confirmed;
    return {
      confirmed: this.#defer([], subscribe, closed.signal).catch((error: unknown) => {
        if (!closed.signal.aborted) throw error;
      }),
      close: () => (handle ? handle.close() : closed.abort()),
    };
  }

  client(): SessionBackend {
    return new DeferredBackend(this.#deferral, () => this.#create()?.client());
  }

  resp2(): SessionBackend {
    return new DeferredBackend(this.#deferral, () => (this.#real ?? this.#create())?.resp2!() as SessionBackend);
  }

  borrow(): Promise<SessionBackend> {
    return this.#real?.borrow!() ?? this.#defer([], (real) => real.borrow!());
  }

  async close(): Promise<void> {
    if (this.#real) return this.#real.close();
    if (this.#isClosed) return;
    this.#isClosed = true;
    await this.#deferral.close(this);
  }

  #note(commands: readonly Args[]): void {
    if (!this.#deferral.host.traits.isStarting()) return;
    for (const args of commands) {
      this.#hasState ||= isStateful(args);
      if (word(args[0]) === "select") this.#selected = Number(word(args[1]));
    }
  }

  /** As in a session, a write must not bring old data back after a clearing, or during a later visit. */
  #defer<T>(
    commands: readonly Args[],
    send: (real: SessionBackend, copies: readonly Args[]) => Promise<T>,
    signal?: AbortSignal,
  ): Promise<T> {
    const { traits, visits } = this.#deferral.host;
    const clears = traits.clears.count;
    const visit = visits.count;
    const writes = mayWrite([{ commands }]);
    const copies = commands.map(snapshot);
    return new Promise((resolve, reject) => {
      if (this.#isClosed) throw new ClosedError("this client");
      if (writes && visits.isAway) throw pageLeft();
      const run = (): void => {
        if (writes && clears !== traits.clears.count)
          reject(new InterruptedError(word(copies[0]![0]).toUpperCase(), clearedCause()));
        else if (writes && visit !== visits.count) reject(pageLeft());
        else send(this.#real!, copies).then(resolve, reject);
      };
      const call = { caller: this, run, reject };
      signal?.addEventListener("abort", () => this.#deferral.cancel(call, signal.reason), { once: true });
      this.#deferral.add(call);
    });
  }
}
