// Client-side caching on top of the client core. The server reports changed keys through CLIENT TRACKING.
import type { Backend, ClientTraits, ScanPage, Subscriber, SubscriptionHandle } from "../client/backend.js";
import type { Args, Endpoint, EndpointTraits } from "../client/core/endpoint.js";
import { onlyReply, SessionExecutor } from "../client/core/executor.js";
import { listen } from "../client/core/listen.js";
import type { Pool } from "../client/core/pool.js";
import { cacheId, ReplyCache } from "../client/core/reply-cache.js";
import { copyOf } from "../client/core/cacheable.js";
import { Session } from "../client/core/session.js";
import { SessionState } from "../client/core/state.js";
import { word } from "../client/marks.js";
import { textOf } from "../client/subscription.js";
import type { Reply } from "../resp/codec.js";
import { rethrow } from "../client/caller-stack.js";

/** A connection can die without notice, so cached replies are served only this long after the server was last heard. */
const MAX_SILENCE_MS = 10_000;

/** The settings in which a WebSocket differs from TCP. */
export interface RemoteEndpoint extends Endpoint {
  /** Milliseconds of silence before a subscription sends PING, and then before it reconnects. Default: `commandTimeout`. */
  readonly heartbeatInterval?: number | undefined;
  /** Counts the disconnections that may have invalidated SCAN cursors. By default, all of them count. */
  readonly cursorResets?: () => number;
  /** Whether the URL leads to a cluster of Durable Objects. It is known after the first handshake. */
  isCluster?(): boolean;
}

const isCluster = (endpoint: RemoteEndpoint): boolean => endpoint.isCluster?.() === true;

/** Throws for a command that would interfere with the client's own tracking. */
function checkSupported([name, subcommand]: Args): void {
  if (word(name) === "client" && /^(?:tracking|caching)$/.test(word(subcommand)))
    throw new TypeError(
      `CLIENT ${word(subcommand).toUpperCase()} is not supported because it would take over this client's connection. Use a separate Redis client`,
    );
}

const plainCopy = (reply: Reply): Reply => copyOf(reply, Object.prototype);

/** A further client of the server. It caches nothing, but its writes invalidate the main client's cache. */
class InvalidatingExecutor implements Backend {
  readonly traits: ClientTraits = { isServer: true };
  protected readonly executor: SessionExecutor;
  protected readonly cache: ReplyCache;

  constructor(executor: SessionExecutor, cache: ReplyCache) {
    this.executor = executor;
    this.cache = cache;
  }

  get database(): number {
    return this.executor.database;
  }

  get auth(): Args | undefined {
    return this.executor.auth;
  }

  resumable<T>(page: ScanPage<T>): ScanPage<T> {
    const { session, pool } = this.executor;
    const { cursorResets = () => session.disconnections }: RemoteEndpoint = pool.endpoint;
    let seen = cursorResets();
    return async (cursor) => {
      let result = await page(cursor);
      while (seen !== cursorResets()) {
        seen = cursorResets();
        result = await page(0);
      }
      return result;
    };
  }

  run(args: Args, binary: boolean): Promise<Reply> {
    return this.batch([args], false, binary).then(onlyReply, rethrow).then(plain);
  }

  async batch(commands: readonly Args[], atomic: boolean, binary: boolean): Promise<Reply[] | null> {
    commands.forEach(checkSupported);
    return this.send(commands, atomic, binary);
  }

  /** The invalidation for a write on another connection may arrive after the write's reply. */
  protected send(commands: readonly Args[], atomic: boolean, binary: boolean): Promise<Reply[] | null> {
    return this.executor.batch(commands, atomic, binary).finally(() => this.invalidate(commands));
  }

  protected invalidate(commands: readonly Args[]): void {
    for (const args of commands) this.cache.changed(args);
  }

  wait(args: Args, binary: boolean, signal?: AbortSignal): Promise<Reply> {
    return this.executor.wait(args, binary, signal).finally(() => this.invalidate([args]));
  }

  listen(args: Args, binary: boolean, subscriber: Subscriber): SubscriptionHandle {
    const endpoint: RemoteEndpoint = this.executor.pool.endpoint;
    const commandTimeout = endpoint.heartbeatInterval;
    if (commandTimeout === undefined) return this.executor.listen(args, binary, subscriber);
    return listen({ ...endpoint, commandTimeout }, args, binary, subscriber, this.executor.auth);
  }

  durable(): Promise<void> {
    return this.executor.durable();
  }

  client(): Backend {
    return new RemoteExecutor(this.executor.pool, this.database, new ReplyCache(this.cache.limits));
  }

  resp2(): Backend {
    return new InvalidatingExecutor(this.executor.resp2(), this.cache);
  }

  async borrow(): Promise<Backend> {
    return new InvalidatingExecutor(await this.executor.borrow(), this.cache);
  }

  close(): Promise<void> {
    return this.executor.close();
  }
}

/** A single command returns a map as an ordinary object, with a prototype. */
const plain = (reply: Reply): Reply =>
  typeof reply === "object" && reply !== null && !(reply instanceof Uint8Array) && hasMap(reply)
    ? plainCopy(reply)
    : reply;

const hasMap = (reply: Reply): boolean =>
  Array.isArray(reply)
    ? reply.some(hasMap)
    : typeof reply === "object" && reply !== null && !Object.getPrototypeOf(reply);

/** Whether the server reports changes on the current connection, and when it was last heard. */
interface Tracking {
  isOn: boolean;
  heardAt: number;
}

/** Servers before Redis 7, which can send an invalidation in the middle of a reply and so corrupt it. */
const untrackable = new WeakSet<Pool>();

function trackedSession(pool: Pool, database: number, cache: ReplyCache, tracking: Tracking): Session {
  const session: Session = new Session(pool.endpoint, "shared", new SessionState(database), {
    probe: pool.probe,
    get setup() {
      return cache.limits.maxEntries > 0 && !untrackable.has(pool) ? ["CLIENT", "TRACKING", "ON"] : undefined;
    },
    // A server or user without tracking is usable, without a cache.
    acceptSetup(reply, hello) {
      if (Number.parseInt(textOf((hello as { version?: Reply } | null)?.version)) < 7) {
        untrackable.add(pool);
        session.request([["CLIENT", "TRACKING", "OFF"]], false, false).catch(() => {});
      }
      tracking.isOn = reply === "OK" && !untrackable.has(pool);
      return true;
    },
    disconnected() {
      tracking.isOn = false;
      cache.clear();
    },
    push(items) {
      tracking.heardAt = Date.now();
      cache.applyPush(items);
    },
  });
  return session;
}

export class RemoteExecutor extends InvalidatingExecutor {
  override readonly traits: EndpointTraits = {
    ...this.executor.traits,
    isServer: true,
    isClusterProxy: () => isCluster(this.executor.pool.endpoint),
    // Its presence makes other layers send more requests.
    ...(this.cache.limits.maxEntries > 0 && {
      isCached: (key: string) => this.#tracking.isOn && this.#wasHeard && this.cache.hasString(key),
    }),
  };
  readonly #tracking: Tracking;
  readonly #maxSilence: number;

  constructor(pool: Pool, database: number, cache: ReplyCache) {
    const tracking = { isOn: false, heardAt: 0 };
    super(new SessionExecutor(pool, trackedSession(pool, database, cache, tracking)), cache);
    this.#tracking = tracking;
    this.#maxSilence = Math.min(MAX_SILENCE_MS, pool.endpoint.commandTimeout!);
  }

  override run(args: Args, binary: boolean): Promise<Reply> {
    const { cache, executor } = this;
    const id = this.#tracking.isOn && executor.session.isSettled ? cacheId(args, binary) : undefined;
    if (id === undefined) return super.run(args, binary);
    const reply =
      (this.#wasHeard && cache.find(id)) ||
      cache.fetch(id, args, (commands) => this.#heard(executor.request(commands, false, binary)));
    return reply.then(plainCopy, rethrow);
  }

  /** Requests on this connection run in order, so later reads see a write as soon as it is sent. */
  protected override send(commands: readonly Args[], atomic: boolean, binary: boolean): Promise<Reply[] | null> {
    // Cached replies belong to one database and one user.
    if (commands.some(([name]) => /^(?:select|auth)$/.test(word(name)))) this.cache.clear();
    else this.invalidate(commands);
    return this.#heard(this.executor.batch(commands, atomic, binary));
  }

  get #wasHeard(): boolean {
    return Date.now() - this.#tracking.heardAt < this.#maxSilence;
  }

  #heard<T>(request: Promise<T>): Promise<T> {
    return request.then((replies) => ((this.#tracking.heardAt = Date.now()), replies));
  }
}
