// A database as a Durable Object: `export class Cache extends CacheletObject {}`. It is kept in the object's own storage, and
// loaded before the first request. Doors: RPC for Workers (`cacheletClient`), Upstash's REST protocol and RESP over WebSocket
// through `fetch`, and `this.db` for methods of one's own.
//
// The log is written once a turn and the output gate holds back what the object sends until that is durable, so
// `appendfsync always` costs no wait. Each object has an engine of its own, also where an isolate has several objects.
//
// Sleep. WebSockets are accepted for hibernation: what a session is (its database, protocol, user, name and subscriptions)
// stands beside its socket and is made again when the object wakes. A transaction, watched keys or a wait are not: such a
// connection is closed with 1012 when the object went meanwhile. What time asks for (expiry, a snapshot's next slice) is an
// alarm's when it is not due at once, so that nothing but work keeps the object awake.
import { DurableObject } from "cloudflare:workers";
import { type Size, warnOnce } from "../errors/options.js";
import type { Arg } from "../engine/types.js";
import { isBytes } from "../resp/bytes.js";
import type { Cachelet } from "../client/client.js";
import { EngineLostError, ReplyError } from "../errors/index.js";
import type { Connection, Transport } from "../database/instance.js";
import { openSync } from "../platform/workerd.js";
import { concat, Decoder, type Reply } from "../resp/codec.js";
import { durableObject, type ObjectStorage } from "../storage/durable-object.js";
import { attach, type Attached, type Remote } from "./attached-session.js";
import { type ClusterName, Member, type MemberCalls, type Membership, membershipOf } from "./cluster/member.js";
import { isOpen } from "../http/guard.js";
import { Following } from "./object-replica.js";
import { bodyOf } from "../http/request.js";
import { Rest } from "../http/rest.js";
import { refusedUpgrade, SUBPROTOCOL } from "../http/websocket.js";

export { cluster, type Cluster, type ClusterCost, type ClusterOptions, type ClusterStatus } from "./cluster/client.js";
export type { Region } from "./cluster/regions.js";
export { cacheletClient, type CacheletStub, type ObjectClientOptions } from "./client.js";
export { ClosedError, InterruptedError, ReplyError } from "../errors/index.js";

/** What is used of an object's `ctx`. */
export interface ObjectContext {
  readonly id: unknown;
  readonly storage: ObjectStorage & { getAlarm(): Promise<number | null>; setAlarm(at: number): Promise<void> };
  blockConcurrencyWhile<T>(work: () => Promise<T>): Promise<T>;
  acceptWebSocket(socket: unknown, tags?: string[]): void;
  getWebSockets(tag?: string): unknown[];
  abort(why?: string): void;
}

type Scalar = string | number | bigint | boolean | null | Uint8Array;
type Nested<T> = Scalar | T[] | { [key: string]: T };

/**
 * The reply of `call()`. It is a `Reply` whose type stops after four levels of nesting, because TypeScript cannot apply Cloudflare's RPC
 * types to a recursive type. Deeper replies are still returned in full.
 */
export type RpcReply = Nested<Nested<Nested<Nested<Scalar>>>>;

/** An object's end of a WebSocket. */
interface ObjectSocket {
  send(bytes: Uint8Array): void;
  close(code?: number, reason?: string): void;
  serializeAttachment(value: unknown): void;
  deserializeAttachment(): unknown;
}

declare const WebSocketPair: new () => { 0: WebSocket; 1: ObjectSocket };

/** What tells the sockets of this class from others that the object may have. */
const TAG = "cachelet";

/** What is due within so many milliseconds is waited for; what comes later is an alarm's. */
const SOON = 1_000;

/** Most bytes of an answer that is sent whole: an RPC carries 32 MiB, with what is around them. */
const ANSWER = 30 << 20;

/** How late an alarm may ring, in milliseconds, before it is looked for. */
const LATE = 60_000;

const encoder = new TextEncoder();

/**
 * Fields that accept more types than they are read as. TypeScript infers `string` for `recover = "salvage"` in a subclass, whatever the
 * base class declares, but widening the field would break code that reads it. A field declared as `this[…][name]` is read with the
 * getter's type, and an override of it is checked against the setter's type.
 */
interface FieldTypes {
  get memoryLimit(): number;
  set memoryLimit(value: Size);
  get recover(): "refuse" | "salvage";
  set recover(value: string);
}

declare const FIELD_TYPES: unique symbol;

/**
 * A database in a SQLite-backed Durable Object. Configure it by setting fields in a subclass. A subclass may add members of any name
 * that does not start with `cachelet`, which is reserved for later releases.
 *
 * @example
 * export class Cache extends CacheletObject<Env> {
 *   memoryLimit = "64mb";
 *   recover = "salvage";
 * }
 */
export class CacheletObject<Env = unknown> extends DurableObject<Env> {
  /** Exists only in the types. */
  declare readonly [FIELD_TYPES]: FieldTypes;
  /** Settings under their CONFIG names; `appendfsync` is `always` unless they say otherwise. */
  config: Readonly<Record<string, string | number>> = {};
  /**
   * The token that requests to {@link fetch} need. Without one `CACHELET_TOKEN` of the environment counts; where that is missing
   * too, only a database with a password answers. `null` asks for none: for objects behind other protection.
   */
  token: string | null | undefined = undefined;
  /** A token for REST requests that only read. */
  readOnlyToken: string | undefined = undefined;
  /**
   * Maximum size of the engine's memory, in bytes or as a string such as `"64mb"`. Default: 96 MB of the isolate's 128 MB.
   * `maxmemory` is half of it unless {@link config} sets it.
   */
  memoryLimit: this[typeof FIELD_TYPES]["memoryLimit"] = 96 << 20;
  /** How to handle corrupt storage: `"refuse"`, the default, fails to load it, and `"salvage"` loads the intact part. */
  recover: this[typeof FIELD_TYPES]["recover"] = "refuse";
  /** Drops keys while loading if the stored data exceeds {@link memoryLimit}. Ignored with `recover = "salvage"`. */
  cacheletEvictOnLoad = false;
  /**
   * A master that the object follows: `redis://user:password@host:port`, to which it also passes on what writes; or `feed`, where
   * `cachelet feed` brings what the master has.
   */
  cacheletReplicaOf: string | undefined = undefined;
  /** Seconds between two calls at that master. */
  cacheletCatchUp = 5;

  #db: Cachelet | undefined;
  #rest: Rest | undefined;
  #following: Following | undefined;
  #member: Member | undefined;
  readonly #sockets = new Map<unknown, { connection: Connection; saved: string }>();
  /** When the alarm rings; Infinity when none is set, -Infinity while that is being read. */
  #alarmAt = Infinity;
  #timer: ReturnType<typeof setTimeout> | undefined;
  #timerAt = Infinity;

  constructor(ctx: ObjectContext, env: Env) {
    super(ctx, env);
    void ctx.blockConcurrencyWhile(async () => {
      // Behind this the subclass has its fields.
      this.#alarmAt = (await ctx.storage.getAlarm()) ?? Infinity;
      this.#open();
      await this.#following?.begin(this.db);
    });
  }

  /** The database, for methods of one's own: synchronous. */
  get db(): Cachelet {
    if (!this.#db) throw new TypeError("this.db is not available in the constructor or field initializers. Use it in methods");
    return this.#db;
  }

  #open(): void {
    const { ctx } = this;
    if (![undefined, "refuse", "salvage", "evict"].includes(this.recover)) warnOnce(`invalid recover "${this.recover}". Use "refuse" or "salvage"`);
    const following = (this.#following = this.cacheletReplicaOf ? new Following(this.cacheletReplicaOf, this.cacheletCatchUp) : undefined);
    const db = openSync({
      storage: durableObject(ctx.storage, { onRollback: (why) => ctx.abort(why) }),
      config: { appendfsync: "always", ...following?.config, ...this.config },
      ...(following ? { prepared: following.prepared } : {}),
      memoryLimit: this.memoryLimit,
      recover: this.cacheletEvictOnLoad && this.recover === "refuse" ? "evict" : this.recover,
    });
    this.#db = db;
    const { instance } = db;
    instance.onSchedule = (at) => this.#arrange(at);
    // The platform ends objects, nobody else; what is kept is loaded again.
    instance.onShutdown = () => ctx.abort("a client sent SHUTDOWN");
    instance.arrange();
    instance.persistence!.onEmptied = (done) => void this.#readAlarm(done);
    const membership = membershipOf(ctx.storage);
    if (membership) this.#join(membership);
    for (const socket of ctx.getWebSockets(TAG) as ObjectSocket[]) {
      const state = socket.deserializeAttachment();
      try {
        if (!isBytes(state)) throw new TypeError("the connection state was not saved");
        this.#connect(socket, state);
      } catch {
        socket.close(1012, "the object restarted and lost this connection's state. Reconnect");
      }
    }
  }

  /** Looks when the alarm rings, which others may have set or deleted, and sets it where time is wanted earlier. */
  async #readAlarm(done?: Promise<void>): Promise<void> {
    this.#alarmAt = -Infinity;
    // Where that fails the program is told.
    await done?.catch(() => {});
    const at = await this.ctx.storage.getAlarm();
    // One that is due rings soon.
    this.#alarmAt = at === null ? Infinity : Math.max(at, Date.now());
    this.db.instance.arrange();
  }

  /** Has time pass at `at`: soon by a timer, later by an alarm. */
  #arrange(at: number): void {
    const wait = at - Date.now();
    if (wait > SOON) {
      if (this.#following) {
        // A timer that was for a turn which is over would keep the object awake.
        clearTimeout(this.#timer);
        this.#timerAt = Infinity;
      }
      this.#ringBy(at);
      return;
    }
    if (at >= this.#timerAt) return;
    clearTimeout(this.#timer);
    this.#timerAt = at;
    this.#timer = setTimeout(() => {
      this.#timerAt = Infinity;
      this.#work(() => this.db.instance.tick());
    }, Math.max(wait, 1));
  }

  /** Sets the alarm, if it does not ring before. */
  #ringBy(at: number): void {
    if (at >= this.#alarmAt) {
      // One whose time is over has rung, or was deleted.
      if (this.#alarmAt > 0 && this.#alarmAt < Date.now() - LATE) void this.#readAlarm();
      return;
    }
    this.#alarmAt = at;
    void this.ctx.storage.setAlarm(at);
  }

  /** Does what time asks for. A subclass with alarms of its own calls this in its `alarm`, and sets none earlier than it needs. */
  async alarm(_info?: unknown): Promise<void> {
    this.#alarmAt = Infinity;
    this.#work(() => this.db.instance.tick());
    await this.#following?.turn();
    await this.#member?.ring();
  }

  /** Is one object of a cluster from now on. */
  #join(membership: Membership): Member {
    if (this.#following) throw new ReplyError("ERR an object with cacheletReplicaOf cannot join a cluster");
    const { ctx, env, db } = this;
    return (this.#member = new Member(
      {
        storage: ctx.storage,
        env,
        id: ctx.id,
        instance: db.instance,
        openInMemory: () => {
          const { instance } = openSync({ memoryLimit: this.memoryLimit, config: { maxmemory: 0 } });
          // A timer would keep the object awake.
          instance.onSchedule = () => {};
          return instance;
        },
        run: (commands, resp2, stopsAt) => this.#run(commands, 0, resp2, stopsAt),
        answer,
        ringBy: (at) => this.#ringBy(at),
      },
      membership,
    ));
  }

  /** RPC of `cluster`: asks what this object is there. */
  async cacheletCluster<M extends keyof MemberCalls>(cluster: ClusterName, call: M, ...args: Parameters<MemberCalls[M]>): Promise<Awaited<ReturnType<MemberCalls[M]>>> {
    if (this.db.instance.closed) this.ctx.abort("the engine stopped");
    const member = this.#member ?? this.#join({ cluster });
    return (member[call] as (...args: unknown[]) => Promise<Awaited<ReturnType<MemberCalls[M]>>>)(...args);
  }

  /** RPC of `cluster`: {@link attach} at a shard; it ends when one of `slots` goes elsewhere. */
  async cacheletAttach(cluster: ClusterName, index: number, epoch: number, slots: readonly number[] | undefined, write: Remote<(bytes: Uint8Array) => unknown>, ended: Remote<() => unknown>): Promise<Attached> {
    let endSession = () => {};
    const member = this.#member ?? this.#join({ cluster });
    const leave = await member.attach(index, epoch, slots, () => endSession());
    return attach(write, ended, (transport) => {
      endSession = transport.close;
      return member.pausedByHolds(this.#openSession(transport));
    }, leave, member.tableUpdates());
  }

  /** Does something; an engine that was lost takes the object with it, and the next request finds what is kept. */
  #work<T>(work: () => T): T {
    try {
      return work();
    } catch (error) {
      if (error instanceof EngineLostError) this.ctx.abort(error.message);
      throw error;
    }
  }

  /** RPC: runs a command, in a session of its own. An error is thrown, with Redis' text as its message. */
  async call(...args: Arg[]): Promise<RpcReply> {
    const [bytes] = (await this.#run([args], 0)) as [Uint8Array];
    if (bytes.length > ANSWER) throw tooLong(bytes);
    const reply = new Decoder().reset(bytes).read();
    if (reply instanceof ReplyError) throw reply;
    return plain(reply) as RpcReply;
  }

  /**
   * RPC: runs commands one after the other, with nothing in between, in a session of their own; their replies in RESP3.
   * {@link cacheletClient} makes a typed client of it, which takes a stream where they are more than an RPC's answer holds.
   */
  async execute(commands: readonly (readonly Arg[])[], database: number | undefined, streams: true): Promise<Uint8Array | ReadableStream<Uint8Array>>;
  async execute(commands: readonly (readonly Arg[])[], database?: number): Promise<Uint8Array>;
  async execute(commands: readonly (readonly Arg[])[], database = 0, streams = false): Promise<Uint8Array | ReadableStream<Uint8Array>> {
    const replies = await this.#run(commands, database);
    if (streams) return answer(replies);
    const whole = concat(replies);
    if (whole.length > ANSWER) throw tooLong(whole);
    return whole;
  }

  /** Runs commands one after the other in a session; the reply of each, or of all. A reply that `stopsAt` accepts is the last one. */
  async #run(commands: readonly (readonly Arg[])[], database: number, resp2 = false, stopsAt?: (reply: Uint8Array) => boolean): Promise<Uint8Array[]> {
    const { instance } = this.db;
    const following = this.#following;
    if (following?.passes(commands)) return [await following.run(commands, database)];
    let owes = false;
    let isRefused = false;
    let isStopped = false;
    const replies = this.#work(() => {
      const session = instance.door.open(true);
      const replies: Uint8Array[] = [];
      try {
        instance.work(() => {
          if (resp2) {
            // Those who speak it here may be Upstash's own programs: see rest.ts.
            instance.door.rarely((engine) => engine.allow_key_locking(session));
            instance.door.callRaw(session, ["HELLO", 2]);
          }
          if (database !== 0) instance.door.callRaw(session, ["SELECT", database]);
          for (const args of commands) {
            let reply = instance.door.callRaw(session, args);
            if (reply.length === 0) {
              // It waits, at most for the store, which answers at once.
              instance.persistence?.pump();
              reply = instance.door.output(session, 1 << 30).slice();
              instance.door.sent(session, reply.length);
            }
            owes ||= instance.door.owes(session);
            isRefused ||= following?.isRefused(reply) ?? false;
            replies.push(reply.length > 0 ? reply : encoder.encode("-ERR blocking commands require a session. Use cacheletClient()\r\n"));
            isStopped = stopsAt?.(reply) ?? false;
            if (reply.length === 0 || isStopped) break;
          }
        });
      } finally {
        instance.door.end(session);
      }
      while (!isStopped && replies.length < commands.length) replies.push(encoder.encode("-ERR not run: an earlier command would block\r\n"));
      return replies;
    });
    if (isRefused) return [await following!.run(commands, database)];
    // All is written by now unless the storage refused it: then nobody may take for done what is not.
    await instance.persistence?.acknowledged(owes);
    return replies;
  }

  /** RPC: opens a session that stays; `write` gets its RESP3, `ended` is called when it ends. */
  async attach(write: Remote<(bytes: Uint8Array) => unknown>, ended: Remote<() => unknown>): Promise<Attached> {
    return attach(write, ended, (transport) => this.#openSession(transport));
  }

  #openSession(transport: Transport): Connection {
    return this.#following?.attach(transport) ?? this.#work(() => this.db.instance.connect(transport, { internal: true }));
  }

  /** RPC: resolves when all so far is durable. */
  async durable(): Promise<void> {
    await this.db.durable();
  }

  /** Upstash's REST protocol, and RESP over WebSocket. */
  async fetch(request: Request): Promise<Response> {
    const { db } = this;
    const token = this.token === undefined ? (this.env as { CACHELET_TOKEN?: string } | undefined)?.CACHELET_TOKEN : this.token;
    if (token === undefined && isOpen(db)) {
      return new Response('{"error":"ERR no token is configured. Set CACHELET_TOKEN, or the token property of the Durable Object class"}', { status: 503, headers: { "content-type": "application/json" } });
    }
    if (request.headers.get("upgrade")?.toLowerCase() === "websocket") return this.#upgrade(request, token ?? undefined);
    this.#rest ??= new Rest(db, { token: token ?? null, asDefaultUser: token === undefined, ...(this.readOnlyToken ? { readOnlyToken: this.readOnlyToken } : {}) });
    const url = new URL(request.url);
    const { status, headers, body } = await this.#rest.answer({
      method: request.method,
      target: url.pathname + url.search,
      host: url.host,
      header: (name) => request.headers.get(name),
      body: (most) => bodyOf(request, most),
    });
    if (db.instance.closed) this.ctx.abort("the engine stopped");
    return new Response(body, { status, headers });
  }

  #upgrade(request: Request, token: string | undefined): Response {
    const isGuarded = token !== undefined || !isOpen(this.db);
    // A password is asked for by AUTH or HELLO, as over TCP.
    const options = { anyOrigin: isGuarded, ...(token !== undefined && isOpen(this.db) ? { token } : {}) };
    const status = refusedUpgrade((name) => request.headers.get(name), new URL(request.url), options);
    if (status !== 0) return new Response(null, { status });
    const offered = (request.headers.get("sec-websocket-protocol") ?? "").split(",").map((name) => name.trim());
    const { 0: client, 1: server } = new WebSocketPair();
    this.ctx.acceptWebSocket(server, [TAG]);
    this.#connect(server);
    this.#save(server);
    const headers = offered.includes(SUBPROTOCOL) ? { "sec-websocket-protocol": SUBPROTOCOL } : {};
    return new Response(null, { status: 101, webSocket: client, headers } as ResponseInit);
  }

  #connect(socket: ObjectSocket, state?: Uint8Array): void {
    const transport: Transport = {
      write(bytes) {
        socket.send(bytes);
        return true;
      },
      close: () => {
        this.#sockets.delete(socket);
        socket.close(1000);
      },
    };
    const connection = this.db.instance.connect(transport, { address: "", local: "" });
    if (state && !this.db.instance.door.rarely((engine) => engine.resume(connection.id!, state))) {
      connection.close();
      throw new TypeError("the connection's user no longer exists");
    }
    this.#sockets.set(socket, { connection, saved: "" });
  }

  /** Puts what the session is beside its socket, where it changed. */
  #save(socket: ObjectSocket): void {
    const entry = this.#sockets.get(socket);
    if (!entry) return;
    const state = this.db.instance.door.rarely((engine) => engine.remember(entry.connection.id!)) ?? null;
    const saved = String(state);
    if (saved === entry.saved) return;
    entry.saved = saved;
    try {
      socket.serializeAttachment(state);
    } catch {
      // More subscriptions than fit there: it ends with the object.
      socket.serializeAttachment(null);
    }
  }

  /** A WebSocket's message. A subclass with sockets of its own calls this for those it does not know. */
  async webSocketMessage(socket: unknown, message: string | ArrayBuffer): Promise<void> {
    const entry = this.#sockets.get(socket);
    if (!entry) return;
    this.#work(() => entry.connection.receive(typeof message === "string" ? encoder.encode(message) : new Uint8Array(message)));
    this.#save(socket as ObjectSocket);
  }

  /** A WebSocket was closed by its client. */
  async webSocketClose(socket: unknown, code: number, _reason?: string, _wasClean?: boolean): Promise<void> {
    const entry = this.#sockets.get(socket);
    if (!entry) return;
    this.#sockets.delete(socket);
    this.#work(() => entry.connection.close());
    try {
      (socket as ObjectSocket).close(code === 1005 || code === 1006 ? 1000 : code);
    } catch {
      // It is closed already.
    }
  }

  /** A WebSocket broke. */
  async webSocketError(socket: unknown, _error?: unknown): Promise<void> {
    await this.webSocketClose(socket, 1006, "", false);
  }
}

/** Replies as an RPC carries them. */
function answer(replies: readonly Uint8Array[]): Uint8Array | ReadableStream<Uint8Array> {
  const whole = concat(replies);
  return whole.length <= ANSWER ? whole : new Response(whole as Uint8Array<ArrayBuffer>).body!;
}

const tooLong = ({ length }: Uint8Array) => new ReplyError(`ERR a reply of ${length} bytes exceeds the RPC limit of ${ANSWER}. Use cacheletClient() for larger replies`);

/** A reply as RPC carries it: objects without a prototype are not, and an error among others becomes a plain one. */
function plain(reply: Reply): Reply {
  if (Array.isArray(reply)) return reply.map(plain);
  if (typeof reply !== "object" || reply === null || isBytes(reply)) return reply;
  if (reply instanceof ReplyError) return { error: reply.message };
  return Object.fromEntries(Object.entries(reply).map(([name, value]) => [name, plain(value)]));
}
