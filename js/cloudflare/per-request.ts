// Gives each Workers request its own connections, so that concurrent requests can share one client. A stub, a timer or
// an outstanding call is usable only in the request that created it, and ends with that request.
import type { Backend, ClientTraits, SessionBackend, Subscriber, SubscriptionHandle } from "../client/backend.js";
import type { Args } from "../client/core/endpoint.js";
import { isStateful } from "../client/core/traits.js";
import { border } from "../database/requests.js";
import type { Reply } from "../resp/codec.js";

/** Creates a backend, with the database and user of `like`. With `isForRest`, it is one for `resp2()`. */
export type CreateBackend = (
  role: "shared" | "exclusive",
  like?: Pick<SessionBackend, "database" | "auth">,
  isForRest?: boolean,
) => SessionBackend;

interface Scope {
  readonly backend: SessionBackend;
  readonly isCurrent: () => boolean;
}

/**
 * Requests have no ID, so finding one means testing each scope, which is slow. Beyond this many, the least recently
 * used scope is forgotten unless it has a transaction open. Its commands still complete.
 */
const MAX_SCOPES = 16;

/** The same limit for all scopes. A request that was cancelled never ends its transaction. */
const MAX_TRANSACTIONS = 256;

export class PerRequestExecutor implements Backend {
  readonly acceptsUpstashScripts = true;
  readonly #create: CreateBackend;
  readonly #role: "shared" | "exclusive";
  /** Most recently used first. */
  #scopes: Scope[] = [];
  /** The first backend, or the last that ran a command such as SELECT. New requests inherit its settings. */
  #template: SessionBackend;

  constructor(create: CreateBackend, role: "shared" | "exclusive" = "shared") {
    this.#create = create;
    this.#role = role;
    this.#template = create(role);
  }

  /** The backend of the current request. Only I/O may ask for it, because global scope has no request. */
  #current(commands?: readonly Args[]): SessionBackend {
    let scope = this.#scopes.find(({ isCurrent }) => isCurrent());
    if (!scope || scope !== this.#scopes[0]) {
      const backend = scope?.backend ?? (this.#scopes[0] ? this.#create(this.#role, this.#template) : this.#template);
      const others = this.#scopes.filter(
        ({ backend: other }, at) =>
          other !== backend && (other.isSettled ? !other.isIdle && at < MAX_SCOPES : at < MAX_TRANSACTIONS),
      );
      this.#scopes = [(scope ??= { backend, isCurrent: border() }), ...others];
    }
    if (scope.backend !== this.#template && commands?.some(isStateful)) this.#template = scope.backend;
    return scope.backend;
  }

  get traits(): ClientTraits {
    const { traits } = this.#template;
    return { ...traits, readCache: traits?.readCache && (() => this.#current().traits!.readCache!()) };
  }

  get sendsSource(): boolean | undefined {
    return this.#template.sendsSource;
  }

  get database(): number {
    return this.#current().database;
  }

  get auth(): Args | undefined {
    return this.#current().auth;
  }

  run(args: Args, binary: boolean): Promise<Reply> {
    return this.#current([args]).run(args, binary);
  }

  batch(commands: readonly Args[], atomic: boolean, binary: boolean): Promise<Reply[] | null> {
    return this.#current(commands).batch(commands, atomic, binary);
  }

  wait(args: Args, binary: boolean, signal?: AbortSignal): Promise<Reply> {
    return this.#current().wait(args, binary, signal);
  }

  listen(args: Args, binary: boolean, subscriber: Subscriber): SubscriptionHandle {
    return this.#current().listen(args, binary, subscriber);
  }

  durable(): Promise<void> {
    return this.#current().durable();
  }

  client(): Backend {
    return new PerRequestExecutor(this.#create, "exclusive");
  }

  resp2(): Backend {
    const { database, auth } = this.#current();
    return new PerRequestExecutor((role) => this.#create(role, { database, auth }, true));
  }

  borrow(): Promise<Backend> {
    return this.#current().borrow!();
  }

  /** The connections of other requests end with those requests. */
  close(): Promise<void> {
    const { backend = this.#create(this.#role) } = this.#scopes.find(({ isCurrent }) => isCurrent()) ?? {};
    // Later requests must find this client closed too.
    this.#scopes = [{ backend, isCurrent: () => true }];
    return backend.close();
  }
}
