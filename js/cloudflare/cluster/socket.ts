// Serves RESP over WebSocket for a whole cluster. The Worker keeps each connection's state, such as its protocol,
// transaction and subscriptions, and forwards commands to the shards. The commands of one message cost one request per
// shard that they touch, unless they or their replies exceed a window.
import { waitUntil } from "#wait-until";
import { takesOver } from "../../client/arguments.js";
import { word } from "../../client/marks.js";
import type { Backend, SubscriptionHandle } from "../../client/backend.js";
import { mayBlock } from "../../client/core/traits.js";
import { ABANDONED } from "../../client/core/unblock.js";
import { textOf } from "../../client/subscription.js";
import type { Reply } from "../../resp/codec.js";
import { encode } from "../../resp/text.js";
import type { Arg } from "../../engine/types.js";
import { InterruptedError, ReplyError } from "../../errors/index.js";
import { encodePush, encodeReply } from "../../resp/encode-reply.js";
import type { Connection, Transport } from "../../database/connection.js";
import { NO_STORE } from "../../http/request.js";
import { type BufferingSocket, socketSender } from "../../http/socket-sender.js";
import { offeredProtocols, plainProtocol, requireToken, upgraded } from "../../http/subprotocol.js";
import { refusedUpgrade } from "../../http/websocket.js";
import { TOKEN_PROTOCOL } from "../../resp/websocket-protocol.js";
import { Backlog, blocksOf } from "./backlog.js";
import { isForCluster } from "./executor.js";
import { PipelineScripts } from "./pipeline-scripts.js";
import { RequestQueue } from "./request-queue.js";
import type { PipelineClient } from "./socket-executor.js";
import { Standalone } from "./socket-standalone.js";
import type { View } from "./view.js";

type Args = readonly Arg[];

/** Requests of this weight are parsed and sent together however busy the Worker is: a thousand small commands, or more. */
const MIN_BATCH_WEIGHT = 2 << 20;

/** The reason in a close frame, which may have 123 bytes. */
const OVERFLOW = "too many bytes are queued for this Worker's clients. Read faster, or send and request less at once";

const SUBREQUEST_LIMIT =
  "this connection has reached the Worker's limit on subrequests. Reconnect, and use pipelines or a larger SCAN COUNT";

/** Creates the backend that runs a connection's commands, for RESP2 or RESP3. It may send a pipeline's first replies early. */
export type Executors = (resp2: boolean, client: PipelineClient) => Backend;

/** The client says itself which command was interrupted. */
const causeOf = (error: Error): Error =>
  error instanceof InterruptedError && error.cause instanceof Error ? error.cause : error;

/** Cloudflare's own message does not say that the limit is per connection. */
const explain = ({ message }: Error): string =>
  /Too many (?:subrequests|API requests)/.test(message) ? SUBREQUEST_LIMIT : message;

/** Shortens a reason to the 123 bytes of a close frame. */
const closeReason = (text: string): string => text.replace(/[^ -~]/g, "?").slice(0, 123);

const isClientCommand = (args: Args, subcommand: string, argument: string): boolean =>
  args.length === 3 && word(args[0]) === "client" && word(args[1]) === subcommand && word(args[2]) === argument;

/**
 * The state of one WebSocket connection to the cluster. It has two extensions for `cachelet/remote`:
 *
 * - `CLIENT UNBLOCK 0` ends the blocking commands that precede it on the same connection.
 * - After `CLIENT CAPA reconnect`, a failed shard or a gap in a subscription ends the connection with the push
 *   `reconnect REASON`. An error reply would wrongly tell the client that its write has not run. An empty message is
 *   then a heartbeat, which the push `alive` answers even while a command blocks.
 *
 * After `CLIENT CAPA standalone`, which `cachelet proxy` sends, it imitates a single server. A failure then closes the
 * WebSocket with its reason, and sends no error reply.
 */
export class ClusterSession implements Connection {
  readonly #transport: Transport;
  readonly #view: View;
  readonly #abort: (code: number, reason: string) => void;
  readonly #backlog: Backlog;
  readonly #executors: Executors;
  #requests = new RequestQueue();
  readonly #client: PipelineClient;
  /** The weight of the requests that have been parsed and not yet served. */
  #parsedWeight = 0;
  #executor: Backend;
  #resp2 = true;
  #queue: Args[] | undefined;
  #isAborted = false;
  readonly #subscriptions = new Map<string, SubscriptionHandle>();
  #tracking: SubscriptionHandle | undefined;
  /** Cancels the blocking commands that have been received so far. */
  #unblock = new AbortController();
  #canReconnect = false;
  #standalone: Standalone | undefined;
  /** Messages are handled one after another, so that replies stay in order. */
  #done: Promise<void> = Promise.resolve();
  /** Further commands wait for the last reply to leave, in case the client does not read. */
  #replySent: Promise<void> | undefined;
  /** What has arrived from the shards for the next reply. */
  #replyBytes = 0;
  #isOpen = true;
  /** Once the client has disconnected, the session runs its remaining commands and discards their replies. */
  #isClientGone = false;
  /** Whether the current command may block. Without a client, it would take an element that nobody receives. */
  #isBlocking = false;

  constructor(executors: Executors, view: View, transport: Transport, abort: (code: number, reason: string) => void) {
    this.#view = view;
    this.#abort = abort;
    this.#executors = executors;
    this.#transport = transport;
    this.#backlog = new Backlog(
      {
        write: (bytes) => this.#isClientGone || transport.write(bytes),
        hasDrained: () => transport.hasDrained?.() ?? false,
      },
      () => {
        this.#end();
        // An error reply could follow half of another reply, or be taken for that of a write that has run.
        if (!this.#isClientGone) abort(1008, OVERFLOW);
      },
      // A socket whose client does not read can outlive its session.
      () => (this.#requests = new RequestQueue()),
    );
    this.#client = {
      backlog: this.#backlog,
      scripts: new PipelineScripts(),
      isGone: () => this.#isClientGone,
      onReplyBytes: (bytes) => this.#countReply(bytes),
      sendEarly: (replies, heldBytes) => {
        this.#reply(replies);
        this.#countReply(heldBytes);
        return this.#replySent!;
      },
    };
    this.#executor = executors(true, this.#client);
  }

  receive(bytes: Uint8Array): void {
    if (bytes.length === 0 && this.#canReconnect) return this.#push([encode("alive")]);
    // A request counts from its first byte until its message has been served.
    if (!this.#backlog.count(bytes.length)) return;
    this.#requests.add(bytes);
    this.#parseAhead();
  }

  drained(): void {
    this.#backlog.drained();
  }

  close(): void {
    if (this.#isClientGone) return;
    this.#isClientGone = true;
    waitUntil(this.#finish());
  }

  /** Runs the remaining commands, up to one that blocks. They stay in the backlog, so its limit and windows still apply. */
  async #finish(): Promise<void> {
    if (this.#isBlocking) this.#end();
    this.#backlog.drained();
    while (this.#isOpen && this.#parsedWeight > 0) await this.#done;
    this.#end();
    this.#backlog.discard();
  }

  /** Parses before earlier requests are served, so that CLIENT UNBLOCK does not wait behind the command that it cancels. */
  #parseAhead(): void {
    while (this.#isOpen && !this.#requests.isEmpty && this.#parsedWeight < MIN_BATCH_WEIGHT) {
      const maxWeight = Math.max(this.#backlog.window, MIN_BATCH_WEIGHT);
      const { requests, weight, finishedBytes, error } = this.#requests.take(maxWeight);
      const signed = requests.map((args): [Args, AbortSignal] => [args, this.#signalFor(args)]);
      this.#parsedWeight += weight;
      this.#enqueue(async () => {
        await this.#serve(signed).finally(() => this.#backlog.count(-finishedBytes));
        if (error) throw error;
        this.#parsedWeight -= weight;
        this.#parseAhead();
        if (this.#parsedWeight === 0 && !this.#queue && !this.#requests.hasPartialRequest)
          this.#client.scripts.shrink();
      });
    }
  }

  /** Returns the signal that cancels a request if it blocks. CLIENT UNBLOCK fires that of the requests before it. */
  #signalFor(args: Args): AbortSignal {
    const { signal } = this.#unblock;
    if (isClientCommand(args, "unblock", "0")) {
      this.#unblock.abort();
      this.#unblock = new AbortController();
    }
    return signal;
  }

  #enqueue(work: () => Promise<void>): void {
    this.#done = this.#done.then(work).catch((error: unknown) => this.#fail(error as Error));
  }

  #fail(error: Error): void {
    if (!this.#isOpen) return;
    const reason = explain(causeOf(error));
    if (this.#standalone) return this.#disconnect(() => this.#abort(1011, closeReason(reason)));
    if (error instanceof ReplyError) this.#reply([error]);
    else if (this.#canReconnect) this.#push([encode("reconnect"), encode(reason)]);
    else this.#reply([new ReplyError(`ERR ${explain(error)}`)]);
    this.#disconnect();
  }

  #disconnect(close = () => this.#transport.close()): void {
    this.#end();
    void this.#backlog.sent().then(close);
  }

  /** Releases the session's subscriptions and connections. */
  #end(): void {
    if (!this.#isOpen) return;
    this.#isOpen = false;
    // The request ends with the socket. A cancellation that takes a round trip could leave the command blocked on its shard.
    this.#unblock.abort(ABANDONED);
    this.#standalone?.close();
    this.#tracking?.close();
    for (const subscription of this.#subscriptions.values()) subscription.close();
    this.#subscriptions.clear();
    void this.#executor.close();
  }

  /** Throwing makes the executor stop reading. */
  #countReply(bytes: number): void {
    this.#replyBytes += bytes;
    if (!this.#backlog.count(bytes, true)) throw new ReplyError(`ERR ${OVERFLOW}`);
  }

  #reply(replies: readonly Reply[]): void {
    this.#backlog.count(-this.#replyBytes, true);
    this.#replyBytes = 0;
    const parts = replies.flatMap((reply) => encodeReply(reply, this.#resp2));
    if (parts.length > 0) this.#send(parts, true);
    this.#replySent = this.#backlog.sent();
  }

  #send(parts: Uint8Array[], isReply = false): void {
    if (this.#isOpen && !this.#isClientGone) for (const block of blocksOf(parts)) this.#backlog.write(block, isReply);
  }

  async #serve(requests: readonly [Args, AbortSignal][]): Promise<void> {
    let together: Args[] = [];
    const send = async () => {
      const commands = together;
      together = [];
      if (commands.length > 0) this.#reply((await this.#executor.batch(commands, false, true))!);
      await this.#replySent;
    };
    for (const [args, signal] of requests) {
      if (!this.#isOpen) return;
      const own = this.#localHandler(args);
      if (!own && !mayBlock(args)) {
        together.push(args);
        // The executor would wait for this command anyway, and later replies must not be sent before its own.
        if (isForCluster(args)) await send();
        continue;
      }
      await send();
      if (!this.#isOpen) return;
      this.#isBlocking = !own;
      if (this.#isBlocking && this.#isClientGone) return this.#end();
      try {
        const reply = own ? await own() : this.#toProtocol(await this.#executor.wait(args, true, signal));
        if (reply !== undefined) this.#reply([reply]);
      } catch (error) {
        if (signal.aborted && error === signal.reason) this.#reply([null]);
        else if (error instanceof ReplyError) this.#reply([error]);
        else throw error;
      } finally {
        this.#isBlocking = false;
      }
    }
    await send();
  }

  /**
   * Converts the reply of a blocking command, which runs in RESP3. A map of streams becomes a list of pairs in RESP2.
   */
  #toProtocol(reply: Reply): Reply {
    if (
      !this.#resp2 ||
      typeof reply !== "object" ||
      reply === null ||
      reply instanceof Uint8Array ||
      Array.isArray(reply) ||
      reply instanceof ReplyError
    )
      return reply;
    return Object.entries(reply).map(([name, value]) => [encode(name), value]);
  }

  /** Returns the handler for a command that the session handles itself, or undefined if the shards run it. */
  #localHandler(args: Args): (() => Promise<Reply | undefined> | Reply | undefined) | undefined {
    const name = word(args[0]);
    // A client that has reconnected may already have reopened its transaction.
    if (isClientCommand(args, "capa", "reconnect")) {
      return () => {
        this.#canReconnect = true;
        return 1;
      };
    }
    if (isClientCommand(args, "capa", "standalone")) {
      return () => {
        this.#standalone ??= new Standalone(this.#view, {
          send: (frame) => this.#send([frame]),
          fail: (error) => this.#fail(error),
        });
        return "OK";
      };
    }
    if (this.#queue && !["exec", "discard", "multi", "watch", "quit", "reset"].includes(name)) {
      return () => {
        if (takesOver(args)) {
          this.#isAborted = true;
          throw new ReplyError("ERR Command not allowed inside a transaction");
        }
        this.#queue!.push(args);
        return "QUEUED";
      };
    }
    if (isClientCommand(args, "unblock", "0")) return () => 0;
    if (name === "client" && word(args[1]) === "tracking") return () => this.#track(args);
    const imitation = this.#standalone?.handlerOf(name, args, this.#resp2);
    if (imitation) return imitation;
    switch (name) {
      case "hello":
        return () => this.#hello(args);
      case "ping":
        return this.#resp2 && this.#subscriptions.size > 0
          ? () => [encode("pong"), args[1] === undefined ? encode("") : (args[1] as Uint8Array)]
          : undefined;
      case "auth":
        return () =>
          new ReplyError(
            "ERR AUTH <password> called without any password configured for the default user. Are you sure your configuration is correct?",
          );
      case "quit":
        return () => {
          this.#reply(["OK"]);
          this.#disconnect();
          return undefined;
        };
      case "reset":
        return () => {
          this.#reset(true);
          return "RESET";
        };
      case "multi":
        return () => {
          if (this.#queue) throw new ReplyError("ERR MULTI calls can not be nested");
          this.#queue = [];
          this.#isAborted = false;
          return "OK";
        };
      case "discard":
        return async () => {
          if (!this.#queue) throw new ReplyError("ERR DISCARD without MULTI");
          this.#queue = undefined;
          await this.#executor.run(["UNWATCH"], true);
          return "OK";
        };
      case "exec":
        return () => {
          const queue = this.#queue;
          if (!queue) throw new ReplyError("ERR EXEC without MULTI");
          this.#queue = undefined;
          if (this.#isAborted) throw new ReplyError("EXECABORT Transaction discarded because of previous errors.");
          return queue.length === 0 ? [] : this.#executor.batch(queue, true, true);
        };
      case "watch":
        return this.#queue ? () => new ReplyError("ERR WATCH inside MULTI is not allowed") : undefined;
      case "subscribe":
      case "psubscribe":
      case "ssubscribe":
        return () => this.#subscribe(name, args.slice(1));
      case "unsubscribe":
      case "punsubscribe":
      case "sunsubscribe":
        return () => this.#unsubscribe(name, args.slice(1));
      default:
        return takesOver(args)
          ? () => new ReplyError(`ERR ${name.toUpperCase()} requires a connection to a single shard`)
          : undefined;
    }
  }

  /** Supports only broadcast mode, because reads leave no session on the shards that could remember their keys. */
  async #track(args: Args): Promise<Reply> {
    const [mode, ...options] = args.slice(2).map(word);
    if (mode !== "off" && (this.#resp2 || !options.includes("bcast")))
      throw new ReplyError("ERR CLIENT TRACKING on a cluster requires RESP3 and BCAST");
    if (mode !== "off" && this.#tracking) throw new ReplyError("ERR turn CLIENT TRACKING off before changing it");
    this.#tracking?.close();
    this.#tracking = undefined;
    if (mode === "off") return "OK";
    let confirmations = 0;
    this.#tracking = this.#executor.listen(args, true, {
      push: (items) => this.#push(items),
      // Any key may have changed while a shard restarted or slots moved.
      subscribed: () => void (confirmations++ > 0 && this.#push([encode("invalidate"), null])),
      ended: () => this.#disconnect(),
    });
    await this.#tracking.confirmed.catch((error: unknown) => {
      this.#tracking = undefined;
      throw error;
    });
    return "OK";
  }

  #reset(resp2: boolean): void {
    this.#tracking?.close();
    this.#tracking = undefined;
    for (const subscription of this.#subscriptions.values()) subscription.close();
    this.#subscriptions.clear();
    this.#queue = undefined;
    this.#resp2 = resp2;
    void this.#executor.close();
    this.#executor = this.#executors(resp2, this.#client);
  }

  async #hello(args: Args): Promise<Reply> {
    const version = args[1] === undefined ? (this.#resp2 ? 2 : 3) : Number(word(args[1]));
    if (version !== 2 && version !== 3)
      throw new ReplyError(
        Number.isInteger(version)
          ? "NOPROTO unsupported protocol version"
          : "ERR Protocol version is not an integer or out of range",
      );
    if ((version === 2) !== this.#resp2) this.#reset(version === 2);
    this.#standalone?.noteHello(args);
    const about = [
      encode("server"),
      encode("redis"),
      encode("version"),
      encode("7.4.1"),
      encode("proto"),
      version,
      encode("id"),
      0,
      encode("mode"),
      encode("standalone"),
      encode("role"),
      encode("master"),
      encode("modules"),
      [],
    ];
    if (this.#resp2) return about;
    return Object.fromEntries(about.flatMap((item, at) => (at % 2 === 0 ? [[word(item as Arg), about[at + 1]!]] : [])));
  }

  /** Subscribes to each channel separately, so that each can be unsubscribed separately. */
  async #subscribe(name: string, channels: Args): Promise<undefined> {
    if (channels.length === 0) throw new ReplyError(`ERR wrong number of arguments for '${name}' command`);
    const kind = name.replace("subscribe", "");
    const outcomes = channels.map((channel) => {
      const key = `${kind} ${textOf(channel)}`;
      // Messages that arrive before the confirmation has been sent wait for it.
      let early: Reply[][] | undefined = [];
      const subscription =
        this.#subscriptions.get(key) ??
        this.#executor.listen([name, channel], true, {
          push: (items) => (early ? early.push(items) : this.#push(items)),
          // As in Redis, a subscriber learns of a gap by being disconnected.
          subscribed: () => void (early || this.#fail(new Error("the subscription may have missed messages"))),
          ended: () => this.#disconnect(),
        });
      this.#subscriptions.set(key, subscription);
      const confirmation = [encode(name), channel as Uint8Array, this.#count(kind)];
      const confirm = () => {
        for (const items of [confirmation, ...early!]) this.#push(items);
        early = undefined;
      };
      const refuse = (error: unknown) => {
        this.#subscriptions.delete(key);
        this.#reply([error instanceof ReplyError ? error : new ReplyError(`ERR ${explain(error as Error)}`)]);
      };
      return subscription.confirmed.then(
        () => confirm,
        (error: unknown) => () => refuse(error),
      );
    });
    for (const report of await Promise.all(outcomes)) report();
    return undefined;
  }

  #unsubscribe(name: string, channels: Args): Reply | undefined {
    const kind = name.replace("unsubscribe", "");
    const all = [...this.#subscriptions.keys()]
      .filter((key) => key.startsWith(`${kind} `))
      .map((key) => encode(key.slice(kind.length + 1)));
    const left = channels.length > 0 ? channels : all;
    for (const channel of left) {
      const key = `${kind} ${textOf(channel)}`;
      const subscription = this.#subscriptions.get(key);
      this.#subscriptions.delete(key);
      subscription?.close();
      this.#push([encode(name), channel as Uint8Array, this.#count(kind)]);
    }
    if (left.length === 0) this.#push([encode(name), null, this.#count(kind)]);
    return undefined;
  }

  /** Counts subscriptions as Redis does: channels and patterns together, and shard channels separately. */
  #count = (kind: string) =>
    [...this.#subscriptions.keys()].filter((key) => key.startsWith("s ") === (kind === "s")).length;

  #push(items: Reply[]): void {
    this.#send(encodePush(items, this.#resp2));
  }
}

declare const WebSocketPair: new () => { 0: WebSocket; 1: WebSocket & BufferingSocket & { accept(): void } };

/** Handles a WebSocket upgrade request in a Worker. The connection closes when the Worker instance stops. */
export function upgrade(
  header: (name: string) => string | null,
  url: URL,
  token: string | null,
  executors: Executors,
  view: View,
): Response {
  const offered = offeredProtocols(header);
  const sendsToken = token !== null && offered.includes(TOKEN_PROTOCOL);
  const status = sendsToken ? 0 : refusedUpgrade(header, url, token === null ? {} : { anyOrigin: true, token });
  if (status !== 0) return new Response(null, { status, headers: NO_STORE });
  const { 0: client, 1: server } = new WebSocketPair();
  server.accept();
  const sender = socketSender(server, () => session.drained());
  const transport: Transport = {
    write: sender.write,
    hasDrained: sender.hasDrained,
    close() {
      end();
      server.close(1000);
    },
  };
  const abort = (code: number, reason: string) => {
    end();
    if (server.readyState !== WebSocket.CLOSED) server.close(code, reason);
  };
  const open = () => new ClusterSession(executors, view, transport, abort);
  const session: Connection = sendsToken ? requireToken(token, transport, open) : open();
  const end = () => {
    sender.stop();
    session.close();
  };
  server.binaryType = "arraybuffer";
  server.addEventListener("message", ({ data }: MessageEvent<string | ArrayBuffer>) =>
    session.receive(typeof data === "string" ? encode(data) : new Uint8Array(data)),
  );
  server.addEventListener("error", end);
  server.addEventListener("close", () => {
    end();
    // Unless this end closes too, workerd reports the request as hung.
    if (server.readyState !== WebSocket.CLOSED) server.close(1000);
  });
  return upgraded(client, sendsToken ? TOKEN_PROTOCOL : plainProtocol(offered));
}
