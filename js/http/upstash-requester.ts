// Connects @upstash/redis to any client, without HTTP. The REST router parses its requests and encodes the replies.
import { type ClientTraits, type CommandRunner, traitsOf } from "../client/backend.js";
import type { Cachelet } from "../client/client.js";
import { CommandTracer } from "../client/command-tracer.js";
import { isStateful } from "../client/core/traits.js";
import { word } from "../client/names.js";
import type { AsyncClient } from "../client/portable.js";
import { isInProcess, requireClient } from "../client/require-client.js";
import { hookOf } from "../client/trace.js";
import { SESSIONS } from "../client/tracking-access.js";
import { ClosedError, ReplyError } from "../errors/index.js";
import type { Reply } from "../resp/codec.js";
import { encode } from "../resp/text.js";
import { eventText } from "./events.js";
import { BadBody } from "./json.js";
import { withoutUpstashOptions } from "./rest-protocol.js";
import { Router } from "./router.js";
import { type Commands, RunnerRequest, subscribeForEvents } from "./runner-request.js";
import { NO_SYNC_TOKEN } from "./sync-header.js";

/** The parts of a request of `@upstash/redis` that a requester uses. */
interface UpstashRequest {
  path?: string[] | undefined;
  body?: unknown;
  onMessage?: ((data: string) => void) | undefined;
  signal?: AbortSignal | undefined;
}

interface UpstashResponse<T> {
  result?: T;
  error?: string;
}

/** The argument of `new Redis()` from `@upstash/redis`. */
export interface UpstashRequester {
  request: <T = unknown>(request: UpstashRequest) => Promise<UpstashResponse<T>>;
  /** The value of `redis.readYourWritesSyncToken`. */
  upstashSyncToken?: string;
}

type Client<B> = AsyncClient<B> | Cachelet<B>;

/** A client's backend, and the set of things that end when the client is closed. */
interface Source {
  readonly source: CommandRunner;
  readonly subscriptions: Set<{ unsubscribe(): void }>;
}

/** A RESP2 session, with the AUTH command that its client had sent when it was opened. */
interface SharedSession extends Pick<CommandRunner, "auth"> {
  readonly session: CommandRunner;
  /** Closes the session. */
  unsubscribe(): void;
}

/** By backend and database. They do not belong to a requester, because applications often create a requester for each request. */
const sharedSessions = new WeakMap<CommandRunner, Map<number, SharedSession>>();

/**
 * Creates a requester with which `@upstash/redis` runs its commands on a Cachelet client. It needs no URL or token, and
 * never calls `fetch`. Replies are those of the REST API. Closing `client` ends its sessions and subscriptions.
 *
 * @example
 * import { Redis } from "@upstash/redis";
 * const redis = new Redis(upstashRequester(cacheletClient(env.CACHE, "app")));
 * await redis.incr("visits");
 */
export function upstashRequester(client: Client<string> | Client<Uint8Array>): UpstashRequester {
  return new Requester(client as Client<string>);
}

class Requester<B> implements UpstashRequester {
  readonly #client: AsyncClient<B>;
  readonly #router: Router;
  /** Replaces the client's backend once the application has set a sync token. */
  #synced: CommandRunner | undefined;

  constructor(client: Client<B>) {
    this.#client = asyncClientOf(client);
    const request = new RunnerRequest((...batch) => this.#run(...batch), refuseEventStream);
    this.#router = new Router({ open: () => request }, { token: null });
  }

  get upstashSyncToken(): string {
    return this.#traits.syncToken?.() ?? NO_SYNC_TOKEN;
  }

  set upstashSyncToken(token: string | undefined) {
    if (!token || token === NO_SYNC_TOKEN) return;
    const { withSyncToken, requireFreshReads } = traitsOf(this.#client);
    if (withSyncToken) this.#synced = withSyncToken(token);
    else requireFreshReads?.();
  }

  get #traits(): ClientTraits {
    return this.#synced?.traits ?? traitsOf(this.#client);
  }

  async request<T>(request: UpstashRequest): Promise<UpstashResponse<T>> {
    const { path = [], body } = request;
    const endpoint = word(path[0]);
    if (endpoint === "subscribe" || endpoint === "psubscribe") {
      await this.#subscribe(endpoint, path.slice(1), request);
      return { result: 1 as T };
    }
    try {
      const answer = await this.#router.answerTrusted({
        method: "POST",
        target: `/${path.map(encodeURIComponent).join("/")}`,
        host: "",
        header: () => null,
        body: () => Promise.resolve(encode(JSON.stringify(body) ?? "")),
      });
      return JSON.parse(answer.body as string) as UpstashResponse<T>;
    } catch (error) {
      // A failed connection keeps its class, which tells whether a write may have run.
      if (!(error instanceof ReplyError || error instanceof BadBody)) throw error;
      // The library expects a list here, and would fail on anything else without showing the message.
      if (endpoint === "pipeline" || endpoint === "multi-exec") throw new ReplyError(error.message);
      return { error: error.message };
    }
  }

  /** Settles when the subscription ends, because a rejection is the only way to reach the library's error listeners. */
  async #subscribe(
    command: "subscribe" | "psubscribe",
    channels: readonly string[],
    { onMessage, signal }: UpstashRequest,
  ): Promise<void> {
    const send = (parts: Reply[]) => {
      if (!signal?.aborted) onMessage?.(eventText(parts));
    };
    const subscription = await subscribeForEvents(this.#client, command, channels, send, signal ? { signal } : {});
    await subscription.done;
  }

  async #run(commands: Commands, atomic: boolean, binary: boolean): Promise<Reply[]> {
    const run = () => runInResp2(this.#source(), commands, atomic, binary);
    const hook = hookOf(this.#client);
    if (!hook) return run();
    const tracer = new CommandTracer(hook, this.#source().source);
    if (atomic || commands.length > 1) return (await tracer.batch(commands, atomic, run))!;
    return [await tracer.command(commands[0]!, async () => (await run())[0]!)];
  }

  #source(): Source {
    const sessions = this.#client[SESSIONS]();
    if (!sessions) throw new ClosedError("this client");
    // The connections of a synced backend end with their requests, so the client need not retain it.
    return this.#synced ? { source: this.#synced, subscriptions: new Set() } : sessions;
  }
}

function asyncClientOf<B>(given: Client<B>): AsyncClient<B> {
  requireClient("upstashRequester", given);
  const client = isInProcess(given) ? given.asyncClient() : given;
  requireClient("upstashRequester", client, SESSIONS);
  const source = client[SESSIONS]()?.source;
  if (source && !source.resp2)
    throw new TypeError(
      "upstashRequester() does not support a client with a scoped token. Use the client's own methods",
    );
  return client;
}

/** `request()` handles subscriptions before the router sees them. */
function refuseEventStream(): never {
  throw new ReplyError("ERR a requester has no event streams");
}

/** Runs one request, which leaves no state behind and does not see the client's own transactions. */
async function runInResp2(owner: Source, given: Commands, atomic: boolean, binary: boolean): Promise<Reply[]> {
  const { source } = owner;
  // A replica is in this thread too, but its writes run on its master.
  const isInThread = !("listen" in source) && !source.traits?.isServer;
  const commands = isInThread || source.acceptsUpstashScripts ? given : given.map(withoutUpstashOptions);
  // An engine in this thread opens a session cheaply, and has no round trips to save.
  const needsOwnSession = isInThread || commands.some(isStateful);
  const session = needsOwnSession ? source.resp2!() : sharedSession(owner);
  try {
    // No request can watch keys, so a transaction never returns null.
    return (await session.batch(commands, atomic, binary))!.map(withOwnErrorClass);
  } finally {
    // The commands have run, so a failure to close must not replace their replies.
    if (needsOwnSession) await session.close().catch(() => {});
  }
}

/** Concurrent requests share one session, so that they travel together and need no connection each. */
function sharedSession({ source, subscriptions }: Source): CommandRunner {
  const { database, auth } = source;
  const byDatabase = sharedSessions.get(source) ?? new Map<number, SharedSession>();
  const known = byDatabase.get(database);
  if (known && known.auth === auth) return known.session;
  known?.unsubscribe();
  const session = source.resp2!();
  const shared: SharedSession = {
    session,
    auth,
    unsubscribe() {
      subscriptions.delete(shared);
      // Outstanding requests report their own failures.
      session.close().catch(() => {});
    },
  };
  sharedSessions.set(source, byDatabase.set(database, shared));
  subscriptions.add(shared);
  return session;
}

/** The client may come from the package's other module format, whose errors the router would encode as values. */
const withOwnErrorClass = (reply: Reply): Reply =>
  reply instanceof Error && !((reply as Error) instanceof ReplyError) ? new ReplyError(reply.message) : reply;
