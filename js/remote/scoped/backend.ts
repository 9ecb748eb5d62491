// The backend of a client with a scoped token. Its commands, live stores and subscriptions share one session.
import type { Backend, Subscriber, SubscriptionHandle } from "../../client/backend.js";
import { asReplies } from "../../client/blocking.js";
import { rethrow } from "../../client/caller-stack.js";
import { type Args, type EndpointTraits, timeoutOption } from "../../client/core/endpoint.js";
import { copyOf } from "../../client/core/cacheable.js";
import { Session } from "../../client/core/session.js";
import { textOf } from "../../client/subscription.js";
import { ReplyError } from "../../errors/index.js";
import { warnOnce } from "../../errors/options.js";
import { Decoder, encodeCommand, type Reply } from "../../resp/codec.js";
import { MAX_REQUEST_BYTES } from "../../resp/scoped-protocol.js";
import type { RemoteOptions } from "../options.js";
import { Channels } from "./channels.js";
import { ScopedConnection, type ScopedEndpoint } from "./connection.js";
import { type FollowedHost, FollowedKeys } from "./followed.js";
import type { OfflineValues } from "./offline.js";
import { ownerOf, SignedOutError, Tokens } from "./tokens.js";

/** Each attempt of each page is a billed request. */
const MAX_BACKOFF_MS = 15_000;

const PAGE_EVENTS = ["online", "offline", "visibilitychange"];

const sessionEnded = (): SignedOutError => new SignedOutError("its browser session has ended");

export interface ScopedTraits extends EndpointTraits {
  signOut?(): Promise<void>;
}

export class ScopedBackend implements Backend, FollowedHost, ScopedEndpoint {
  readonly database = 0;
  readonly url: string;
  readonly tokens: Tokens;
  readonly timeout: number;
  isConnected = false;
  offline: OfflineValues | undefined;
  readonly #options: RemoteOptions;
  readonly #session: Session;
  readonly #keys = new FollowedKeys(this);
  readonly #channels = new Channels(this);
  readonly #clears = { count: 0, listeners: new Set<() => void>() };
  /** The backend from `connect()`, which has the offline values. It signs out together with all that derive from it. */
  readonly #root: ScopedBackend;
  /** In the root: the open backends from `client()`, at any depth. */
  readonly #derived = new Set<ScopedBackend>();
  #connection: ScopedConnection | undefined;
  #owner: string | undefined;
  #signedOut: SignedOutError | undefined;
  readonly traits: ScopedTraits = {
    keySource: this.#keys,
    clears: this.#clears,
    signOut: async () => {
      this.end(new SignedOutError("signOut() was called"));
      await this.#root.offline?.destroy();
    },
  };

  constructor(url: string, options: RemoteOptions, token?: string, root?: ScopedBackend) {
    if (options.session?.signal.aborted) throw sessionEnded();
    this.#root = root ?? this;
    if (root) root.#derived.add(this);
    this.url = url;
    this.#options = options;
    this.tokens = new Tokens(options.token, token);
    this.timeout = timeoutOption("commandTimeout", options.commandTimeout ?? 10_000);
    const isListening = () => this.#keys.size + this.#channels.size > 0;
    this.#session = new Session(
      {
        name: "the server",
        connectTimeout: timeoutOption("connectTimeout", options.connectTimeout ?? 5_000),
        commandTimeout: this.timeout,
        maxBackoff: MAX_BACKOFF_MS,
        hasHeartbeats: true,
        open: (events) => (this.#connection = new ScopedConnection(this, events)),
      },
      "shared",
      undefined,
      {
        get staysConnected() {
          return isListening();
        },
        disconnected: () => {
          this.isConnected = false;
          this.#keys.refresh();
        },
        unreachable: (error) => {
          if (error instanceof SignedOutError) this.end(error);
          else if (error instanceof ReplyError && isListening()) warnOnce(`live values are stale: ${error.message}`);
        },
        push: ([kind, name, ...rest], size) => {
          if (textOf(kind) === "changed") this.#keys.changed(textOf(name), rest);
          else if (textOf(kind) === "message") this.#channels.deliver(textOf(name), rest[0]!, size);
        },
      },
    );
    options.session?.signal.addEventListener("abort", this.#onSessionEnd);
    // Workers allow no global listeners during a request.
    for (const type of PAGE_EVENTS) globalThis.window?.addEventListener?.(type, this.#onPageEvent);
  }

  readonly #onSessionEnd = (): void => this.end(sessionEnded());

  readonly #onPageEvent = ({ type }: Event): void => {
    if (type === "offline") this.#session.reconnect(new Error("the browser is offline"));
    else if (this.isConnected) this.#connection!.probe();
    else this.#session.skipBackoff();
  };

  connect(): void {
    if (!this.#session.isClosed) this.#session.connect();
  }

  presenting(token: string): void {
    const owner = ownerOf(token);
    if (owner === undefined) return;
    if (this.offline?.claim(owner) || (this.#owner ?? owner) !== owner) this.#forgetValues();
    this.#owner = owner;
  }

  connected(): void {
    this.offline?.abandonReads();
    this.isConnected = true;
    this.#keys.refresh();
    this.#channels.renew();
  }

  revoked(): void {
    this.isConnected = false;
    this.offline?.erase();
    this.#forgetValues();
  }

  #forgetValues(): void {
    this.#keys.refresh(true);
    this.#clears.count++;
    for (const listener of this.#clears.listeners) listener();
  }

  /** Signs the client out for good. */
  end(error: SignedOutError): void {
    if (this.#signedOut) return;
    this.#signedOut = error;
    this.revoked();
    void this.close();
    this.#channels.end();
    for (const backend of [this.#root, ...this.#derived]) backend.end(error);
  }

  async send(args: Args, binary = true): Promise<Reply> {
    if (this.#signedOut) throw this.#signedOut;
    // The server would close the connection.
    if (encodeCommand(args).length > MAX_REQUEST_BYTES)
      throw new ReplyError(`LIMIT a request exceeds ${MAX_REQUEST_BYTES} bytes`);
    const [reply] = await this.#session.request([args], false, binary);
    if (reply instanceof ReplyError) throw reply;
    return reply!;
  }

  post(args: Args): void {
    if (this.isConnected || !this.#session.isIdle) this.send(args).catch(() => {});
  }

  async #reply(args: Args, binary: boolean): Promise<Reply> {
    const encoded = this.#keys.reply(args);
    if (encoded)
      return Object.assign(new Decoder(), { binary })
        .reset(await encoded)
        .read();
    // Stores repeat failed reads every second, which must not defeat the backoff.
    if (!this.#keys.isReading(args)) this.#session.skipBackoff();
    return this.send(args, binary);
  }

  run(args: Args, binary: boolean): Promise<Reply> {
    return this.#reply(args, binary).then((reply) => copyOf(reply, Object.prototype), rethrow);
  }

  async batch(commands: readonly Args[], atomic: boolean, binary: boolean): Promise<Reply[]> {
    if (atomic) throw new ReplyError("NOPERM a scoped token cannot run transactions");
    return Promise.all(
      commands.map((args) => this.#reply(args, binary).catch(async (error: unknown) => (await asReplies(error))[0]!)),
    );
  }

  /** The server refuses blocking commands. */
  wait(args: Args, binary: boolean): Promise<Reply> {
    return this.run(args, binary);
  }

  /** This client writes nothing. */
  async durable(): Promise<void> {}

  listen(args: Args, binary: boolean, subscriber: Subscriber): SubscriptionHandle {
    this.#session.skipBackoff();
    return this.#channels.listen(args, binary, subscriber);
  }

  client(): Backend {
    if (this.#root.#signedOut) throw this.#root.#signedOut;
    return new ScopedBackend(this.url, this.#options, this.tokens.current, this.#root);
  }

  async close(): Promise<void> {
    for (const type of PAGE_EVENTS) globalThis.window?.removeEventListener?.(type, this.#onPageEvent);
    this.#options.session?.signal.removeEventListener("abort", this.#onSessionEnd);
    this.#root.#derived.delete(this);
    this.#session.close(this.#signedOut);
    this.offline?.close();
  }
}
