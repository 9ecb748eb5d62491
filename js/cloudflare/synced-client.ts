// The two ways in which applications exchange sync tokens: a client, and a header of the REST API.
import { type Backend, type ClientTraits, traitsOf } from "../client/backend.js";
import { isRepeatable } from "../client/core/traits.js";
import { AsyncClient } from "../client/portable.js";
import { hookOf } from "../client/trace.js";
import { ReplyError } from "../errors/index.js";
import type { CallSync } from "../http/sync-header.js";
import { type CreateBackend, PerRequestExecutor } from "./per-request.js";
import { SyncState } from "./sync-token.js";

interface SyncTraits extends ClientTraits {
  /** Creates another backend for the same database and options, which honors and updates `sync`. */
  readonly synced?: (sync: SyncState) => Backend;
}

/** `isDerived` is set for the result of {@link withSyncToken}. */
type CreateFor = (sync: SyncState, isDerived: boolean) => CreateBackend;

/** The backend of a client that {@link withSyncToken} accepts. */
export class SyncableExecutor extends PerRequestExecutor {
  readonly #createFor: CreateFor;

  constructor(createFor: CreateFor) {
    super(createFor(new SyncState(null), false));
    this.#createFor = createFor;
  }

  override get traits(): SyncTraits {
    const synced = (sync: SyncState) => new PerRequestExecutor(this.#createFor(sync, true));
    return { ...super.traits, synced, withSyncToken: (token) => synced(new SyncState(token)) };
  }
}

/** A client for one user's request, whose reads see the writes of that user's earlier requests. */
export class SyncedClient extends AsyncClient {
  readonly #sync: SyncState;

  /** @internal */
  constructor(backend: Backend, sync: SyncState) {
    super(backend);
    this.#sync = sync;
  }

  /**
   * Returns the token for the user's next request. It covers the token that this client was given, and its writes that
   * have succeeded or failed. It needs no escaping in a cookie, header or URL.
   */
  syncToken(): string {
    return this.#sync.token;
  }
}

/**
 * Creates a client whose reads see the writes that `token` covers, even with `readCache` or `readFrom`. Any value from
 * an end user is safe to pass. `client` is a result of `cacheletClient()` or `cluster()`, and is not changed.
 *
 * @example
 * const db = withSyncToken(cluster(env.CACHE, { shards: 4, readFrom: request }), request.headers.get("sync-token"));
 * await db.set("name", "Ada");
 * return new Response("Saved", { headers: { "sync-token": db.syncToken() } });
 */
export function withSyncToken(client: AsyncClient, token?: string | null): SyncedClient {
  const { synced }: SyncTraits = traitsOf(client ?? {});
  if (!synced) throw new TypeError("withSyncToken() requires the client that cacheletClient() or cluster() returned");
  const sync = new SyncState(token);
  return new SyncedClient(synced(sync), sync).trace(hookOf(client));
}

/** Makes a REST response carry a token that covers the request's token and its writes. */
export function restSync(sync: SyncState): CallSync {
  let mayWrite = false;
  return {
    willRun(steps) {
      mayWrite = steps.some((step) => !(step instanceof ReplyError) && !isRepeatable(step));
    },
    token() {
      if (mayWrite) sync.wrote();
      return sync.token;
    },
  };
}
