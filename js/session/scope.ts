// The client of one session. wipe() stops the writes that a tab made before it learned of the wipe. This client stops
// the later ones, and withholds every reply that arrives after the session's end, because it may be the next user's.
import type { ScopeTraits } from "../cache/below.js";
import {
  type Backend,
  type SessionBackend,
  type Subscriber,
  type SubscriptionHandle,
  traitsOf,
} from "../client/backend.js";
import type { Args, Clears, EndpointTraits } from "../client/core/endpoint.js";
import type { AsyncClient } from "../client/portable.js";
import { hookOf } from "../client/trace.js";
import { SESSIONS } from "../client/tracking-access.js";
import { ClosedError } from "../errors/index.js";
import type { Reply } from "../resp/codec.js";

export const clearsOf = (db: AsyncClient): Clears | undefined => (traitsOf(db) as EndpointTraits).clears;

/** The lifetime of a session in this tab. To caches and live stores, its end looks like a wipe. */
export class Scope implements Clears {
  readonly listeners = new Set<() => void>();
  readonly client: AsyncClient;
  readonly #controller = new AbortController();
  readonly #shared: SessionBackend;
  readonly #isStarting: EndpointTraits["isStarting"];
  readonly #confirm: () => Promise<void> | undefined;

  /** `confirm` returns a promise if the session may have expired, and ends the scope before resolving if it has. */
  constructor(db: AsyncClient, confirm: () => Promise<void> | undefined) {
    this.#shared = db[SESSIONS]()!.source as SessionBackend;
    this.#confirm = confirm;
    this.#isStarting = (traitsOf(db) as EndpointTraits).isStarting;
    // Importing the class would add the engine's bindings to this entry point.
    const Client = db.constructor as typeof AsyncClient;
    // Only the database's own connection has a read cache, so sessions share it.
    this.client = new Client(new ScopedBackend(this, this.#shared, false)).trace(hookOf(db));
  }

  get signal(): AbortSignal {
    return this.#controller.signal;
  }

  get count(): number {
    return Number(this.signal.aborted);
  }

  /** Sends without waiting for anything, so that it works in a `pagehide` handler. Only the reply can be delayed. */
  async guard<T>(send: () => Promise<T>): Promise<T> {
    this.signal.throwIfAborted();
    try {
      const reply = await (this.#isStarting?.() ? this.#untilEnd(send()) : send());
      const confirming = this.signal.aborted ? undefined : this.#confirm();
      if (confirming) await confirming;
      return reply;
    } finally {
      this.signal.throwIfAborted();
    }
  }

  /** A command may wait for the engine for much longer than the session lasts. */
  #untilEnd<T>(reply: Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => void reply.then(resolve, reject).finally(this.onEnd(reject)));
  }

  /** Calls `listener` when the scope ends. Returns a function that cancels this. */
  onEnd(listener: () => void): () => void {
    this.listeners.add(listener);
    return () => void this.listeners.delete(listener);
  }

  end(): void {
    // An open MULTI or WATCH would capture the next user's commands.
    if (!this.#shared.isSettled) this.#shared.batch([["DISCARD"], ["UNWATCH"]], false, false).catch(() => {});
    this.#controller.abort(new ClosedError("the user's session"));
    for (const listener of Array.from(this.listeners)) listener();
  }
}

class ScopedBackend implements Backend {
  readonly #scope: Scope;
  readonly #inner: Backend;
  /** Set if this backend owns its connection. */
  readonly #cancelClosing: (() => void) | undefined;

  constructor(scope: Scope, inner: Backend, isOwner: boolean) {
    this.#scope = scope;
    this.#inner = inner;
    if (!isOwner) return;
    if (scope.signal.aborted) void inner.close();
    this.#cancelClosing = scope.onEnd(() => void this.close());
  }

  get database(): number {
    return this.#inner.database;
  }

  get traits(): ScopeTraits & EndpointTraits {
    // Inherited rather than copied, because `isCached` is a getter.
    const own = { clears: { value: this.#scope }, scope: { value: this.#scope.signal } };
    return Object.create(this.#inner.traits ?? null, own) as ScopeTraits;
  }

  run(args: Args, binary: boolean): Promise<Reply> {
    return this.#scope.guard(() => this.#inner.run(args, binary));
  }

  batch(commands: readonly Args[], atomic: boolean, binary: boolean): Promise<Reply[] | null> {
    return this.#scope.guard(() => this.#inner.batch(commands, atomic, binary));
  }

  durable(): Promise<void> {
    return this.#scope.guard(() => this.#inner.durable());
  }

  wait(args: Args, binary: boolean, signal?: AbortSignal): Promise<Reply> {
    const waiting = new AbortController();
    const abort = () => waiting.abort(signal?.reason);
    const cancel = this.#scope.onEnd(abort);
    signal?.addEventListener("abort", abort);
    return this.#scope
      .guard(() => this.#inner.wait(args, binary, waiting.signal))
      .finally(() => {
        cancel();
        signal?.removeEventListener("abort", abort);
      });
  }

  listen(args: Args, binary: boolean, subscriber: Subscriber): SubscriptionHandle {
    const scope = this.#scope;
    scope.signal.throwIfAborted();
    const handle = this.#inner.listen(args, binary, subscriber);
    const close = () => {
      cancel();
      handle.close();
    };
    const cancel = scope.onEnd(() => {
      close();
      // Without an error, it ends as if its client had been closed.
      subscriber.ended(undefined);
    });
    return { confirmed: handle.confirmed, close };
  }

  client(): Backend {
    return new ScopedBackend(this.#scope, this.#inner.client(), true);
  }

  resp2(): Backend {
    return new ScopedBackend(this.#scope, this.#inner.resp2!(), true);
  }

  async borrow(): Promise<Backend> {
    return new ScopedBackend(this.#scope, await (this.#inner.borrow?.() ?? this.#inner.client()), true);
  }

  async close(): Promise<void> {
    if (!this.#cancelClosing) return;
    this.#cancelClosing();
    await this.#inner.close();
  }
}
