// A database in a Durable Object, stored in the object's own SQLite storage. Workers reach it over RPC, REST or WebSocket,
// and a subclass through `this.db`.
//
// The log is written once per turn of the event loop, and the output gate holds replies until it is durable, so
// `appendfsync always` adds no wait. Each object has its own engine, even if several share an isolate.
import { DurableObject } from "cloudflare:workers";
import type { Cachelet } from "../../client/client.js";
import { membersOf } from "../../client/names.js";
import { type Connection, MAX_OBJECT_TIMER_MS, type Transport } from "../../database/instance.js";
import type { Arg } from "../../engine/types.js";
import { EngineLostError, ReplyError } from "../../errors/index.js";
import { type Size, toBytes } from "../../errors/options.js";
import type { Awaitable } from "../../http/backend.js";
import { isOpen, isSecret } from "../../http/guard.js";
import { MemoryAccount, shareIsolateMemory } from "../../http/isolate-memory.js";
import { type Part, ReplyStreams } from "../../http/reply-streams.js";
import { bodyOf, NO_STORE, queryOf, tokenOf } from "../../http/request.js";
import { Rest } from "../../http/rest.js";
import { hideHostClient } from "../../http/session-control.js";
import { streamedAnswer } from "../../http/streamed-answer.js";
import { offeredProtocols, plainProtocol } from "../../http/subprotocol.js";
import { SYNC_HEADER } from "../../http/sync-header.js";
import { refusedUpgrade } from "../../http/websocket.js";
import { openSync } from "../../platform/workerd.js";
import { SCOPED_PROTOCOL } from "../../resp/scoped-protocol.js";
import { watchEngine } from "../../server/lost.js";
import { durableObject } from "../../storage/durable-object.js";
import { attach, type Attached, type Remote } from "../attached-session.js";
import { Backups } from "../backup/backups.js";
import type { BackupOptions } from "../backup/options.js";
import { ownSource } from "../backup/source.js";
import { Member, type MemberCalls, type Membership, membershipOf } from "../cluster/member.js";
import type { ClusterName } from "../cluster/peers.js";
import { Following } from "../object-replica.js";
import { asStartFailure, checkRpcVersion, type RpcReplies } from "../rpc.js";
import { SyncState } from "../sync-token.js";
import { restSync } from "../synced-client.js";
import { TOKEN_PROTOCOL } from "../../resp/websocket-protocol.js";
import { afterEachUse } from "./after-use.js";
import { AlarmHandler } from "./alarm-handler.js";
import { Alarms } from "./alarms.js";
import { type BatchOptions, BatchRunner, type Commands } from "./batch.js";
import { CallQueue } from "./call-queue.js";
import { committed, type ObjectContext } from "./context.js";
import { checkFields, revealGetters } from "./fields.js";
import { History } from "./history.js";
import { HostInfo } from "./host-info.js";
import { runInParts } from "./parts.js";
import { asBytes, asRpcReplies, asValue, MAX_RESULT_BYTES, type RpcReply } from "./replies.js";
import { RevocationTable } from "./revocations.js";
import { ScopedSockets } from "./scoped-sockets.js";
import { Settings } from "./settings.js";
import { SettingsTable } from "./settings-table.js";
import { Sockets } from "./sockets.js";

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

/** After one of these, a caller would take the next commands for a transaction, or for another database's. */
const affectsLaterCommands = membersOf("multi select watch");

/** A WebSocket close code. */
const TRY_AGAIN_LATER = 1013;

/**
 * A database in a SQLite-backed Durable Object. Configure it by setting fields in a subclass. A subclass may add members of any name
 * that does not start with `cachelet`. An unknown field with that prefix, an invalid value, or `maxmemory` or `maxstorage` outside
 * {@link config} keeps the object from starting.
 *
 * @example
 * export class Cache extends CacheletObject<Env> {
 *   memoryLimit = "64mb";
 *   recover = "salvage";
 * }
 */
export class CacheletObject<Env = unknown> extends DurableObject<Env> {
  /** @hidden Exists only in the types. */
  declare readonly [FIELD_TYPES]: FieldTypes;
  /** Settings by their CONFIG names. `appendfsync` defaults to `always`. Changing a value overrides a stored `CONFIG SET`. */
  config: Readonly<Record<string, string | number>> = {};
  /**
   * The token that {@link fetch} requires. Default: `env.CACHELET_TOKEN`. Without either, the database needs a password.
   * `null` requires no token, for objects that are protected in another way.
   */
  token: string | null | undefined = undefined;
  /** A REST token that can only read the keys that it names. With `token = null`, all REST requests are read-only. */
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
   * Writes RDB files to R2. A cluster writes one file for all its shards.
   *
   * @example
   * cacheletBackup = { bucket: this.env.BACKUPS, interval: "1d", keep: 7 };
   */
  cacheletBackup: BackupOptions | undefined = undefined;
  /** Loads keys when a command needs them. With `false`, the object loads all of them each time it wakes. */
  cacheletLoadOnDemand = true;
  /**
   * A master to replicate and to forward writes to, as `redis://user:password@host:port`. Use `"feed"` if `cachelet feed`
   * pushes the master's changes.
   */
  cacheletReplicaOf: string | undefined = undefined;
  /** Seconds between polls of the master that `cacheletReplicaOf` names. */
  cacheletCatchUp = 5;
  /** Keeps hourly hits, misses, evictions and size for 30 days, for `INFO history`, the console and `/metrics`. */
  cacheletHistory = false;

  readonly #table: SettingsTable;
  readonly #alarms: Alarms;
  readonly #alarmHandler: AlarmHandler;
  readonly #account = new MemoryAccount();
  readonly #info = new HostInfo();
  readonly #queue = new CallQueue(() => committed(this.ctx), this.#account);
  /** REST requests have no order among each other, so they wait for nothing. */
  readonly #restStreams = new ReplyStreams({ account: this.#account, committed: () => committed(this.ctx) });
  #db: Cachelet | undefined;
  #settings: Settings | undefined;
  #batches!: BatchRunner;
  #sockets!: Sockets;
  #scoped!: ScopedSockets;
  #history: History | undefined;
  #rest: Rest | undefined;
  #following: Following | undefined;
  #member: Member | undefined;
  #backups: Backups | undefined;
  #timer: ReturnType<typeof setTimeout> | undefined;
  #timerAt = Infinity;
  /** The `blockConcurrencyWhile()` callbacks of the subclass's constructor that are running. */
  #initializers = 0;

  constructor(ctx: ObjectContext, env: Env) {
    super(ctx, env);
    this.#table = new SettingsTable(ctx.storage);
    revealGetters(this, CacheletObject.prototype);
    const hasHandler = () => this.#alarmHandler.exists;
    this.#alarms = new Alarms(ctx.storage, this.#table, { hasHandler, runInternal: () => this.#runScheduledWork() });
    this.#alarmHandler = new AlarmHandler(this, CacheletObject.prototype.alarm, this.#alarms);
    this.#watchDeleteAll();
    const { blockConcurrencyWhile } = ctx;
    void ctx.blockConcurrencyWhile(async () => {
      // The subclass's fields are initialized after this constructor returns.
      await undefined;
      ctx.blockConcurrencyWhile = blockConcurrencyWhile;
      try {
        checkFields(this, CacheletObject.prototype);
        this.#alarmHandler.check();
      } catch (error) {
        throw asStartFailure(error);
      }
      await this.#alarms.load();
      try {
        this.#open();
        await this.#following?.begin(this.db, this.#table, this.#queue);
      } catch (error) {
        throw asStartFailure(error);
      }
    });
    ctx.blockConcurrencyWhile = <T>(work: () => Promise<T>) =>
      blockConcurrencyWhile.call(ctx, async () => {
        this.#initializers++;
        try {
          return await work();
        } finally {
          this.#initializers--;
          this.#settings?.restoreConstructedUsers();
        }
      }) as Promise<T>;
  }

  /** The synchronous client, for a subclass's own methods. On a shard of a cluster, write with {@link call} instead. */
  get db(): Cachelet {
    if (!this.#db)
      throw new TypeError("this.db is not available in the constructor or field initializers. Use it in methods");
    // After a rollback, even a command that writes nothing would answer from data that is not stored.
    this.#db.instance.persistence?.store.verify?.();
    return this.#db;
  }

  /** Always true, because `alarm()` runs only for the alarm that the subclass set. */
  get cacheletAlarmIsDue(): boolean {
    return true;
  }

  #open(): void {
    const { ctx } = this;
    // This throws for the state of a newer release, before anything is written.
    const membership = membershipOf(ctx.storage);
    const following = this.cacheletReplicaOf ? new Following(this.cacheletReplicaOf, this.cacheletCatchUp) : undefined;
    this.#following = following;
    const config = { appendfsync: "always", ...following?.config, ...this.config };
    const settings = new Settings(this.#table, config);
    this.#db = openSync({
      storage: durableObject(ctx.storage, { onRollback: (why) => ctx.abort(why) }),
      config,
      prepared: (instance) => {
        // The instance must never set a timer of its own. Scheduling starts below, once the store has been accepted.
        instance.onSchedule = () => {};
        instance.onClientSession = (session) => instance.door.rarely((engine) => engine.refuse_shard_writes(session));
        following?.prepared(instance);
        instance.door.beforeRecovery = () => {
          settings.restore(instance.door);
          this.#account.memoryLimit = toBytes("memoryLimit", this.memoryLimit ?? 0) || Infinity;
          shareIsolateMemory(String(ctx.id), instance, this.#account);
        };
      },
      memoryLimit: this.memoryLimit,
      loadOnDemand: this.cacheletLoadOnDemand,
      recover: this.cacheletEvictOnLoad && this.recover === "refuse" ? "evict" : this.recover,
    });
    hideHostClient(this.#db);
    const { instance } = this.#db;
    this.#info.attach(instance.door);
    this.#history = History.start(this.cacheletHistory, instance, ctx.storage, this.#info);
    this.#settings = settings;
    settings.start(() => this.#initializers > 0);
    settings.surviveRollbacks(ctx.storage);
    this.#batches = new BatchRunner(instance, this.#queue);
    instance.onSchedule = (at) => this.#scheduleTick(at);
    // The next request starts a new object from the stored data.
    instance.onShutdown = () => ctx.abort("a client sent SHUTDOWN");
    watchEngine(instance, (error) => ctx.abort(error.message));
    instance.arrange();
    this.#scoped = new ScopedSockets(ctx, {
      instance,
      revocations: new RevocationTable(ctx.storage),
      account: this.#account,
      secret: () => this.#fullToken,
      ownsSlot: (slot) => this.#member?.ownsSlot(slot),
    });
    if (membership) this.#join(membership);
    this.#scoped.resume();
    this.#sockets = new Sockets(ctx, instance);
    this.#sockets.resume();
    if (this.cacheletBackup) this.#startBackups(this.cacheletBackup);
  }

  #startBackups(options: BackupOptions): void {
    const { id } = this.ctx;
    const { instance } = this.db;
    const own = ownSource((id as { name?: string }).name, instance, async (commands, database) =>
      asBytes(await this.#queue.inTurn(() => this.#run(commands, { database }))),
    );
    const backups = (this.#backups = new Backups(options, {
      id: String(id),
      table: this.#table,
      account: this.#account,
      source: () => (this.#member ? this.#member.backupSource : own),
      ringBy: (at) => this.#alarms.ensureBy(at),
    }));
    this.#info.add("persistence", () => backups.infoLines);
    afterEachUse(instance, () => backups.schedule());
    backups.schedule();
  }

  /** The storage adapter wraps `deleteAll()` later, so it empties the keyspace after this wrapper has run. */
  #watchDeleteAll(): void {
    const { storage } = this.ctx;
    const { deleteAll } = storage;
    if (!deleteAll) return;
    storage.deleteAll = (...options) => {
      const done = deleteAll.apply(storage, options);
      this.#alarms.cleared();
      if (this.#db?.instance.closed) return done;
      this.#settings?.reset();
      this.#history?.reset();
      this.#backups?.cleared();
      return done;
    };
  }

  /** Work that is due soon uses a timer. Later work uses the alarm, so that the object can hibernate. */
  #scheduleTick(at: number): void {
    const wait = at - Date.now();
    if (wait > MAX_OBJECT_TIMER_MS) {
      if (this.#following) {
        // The timer of a finished poll would keep the object awake.
        clearTimeout(this.#timer);
        this.#timerAt = Infinity;
      }
      this.#alarms.requestBy(at);
      return;
    }
    // A timer does not survive a restart, and frequent polls would never reach the alarm above.
    if (this.#following?.pollsWithin(2 * MAX_OBJECT_TIMER_MS)) this.#alarms.requestBy(at + MAX_OBJECT_TIMER_MS);
    if (at >= this.#timerAt) return;
    clearTimeout(this.#timer);
    this.#timerAt = at;
    this.#timer = setTimeout(
      () => {
        this.#timerAt = Infinity;
        this.#guard(() => this.db.instance.tick());
      },
      Math.max(wait, 1),
    );
  }

  /**
   * Expires keys and does Cachelet's other scheduled work. A subclass may override it with a method, which runs only for the
   * subclass's own alarm. That method need not call `super.alarm()`.
   */
  async alarm(_info?: unknown): Promise<void> {
    const isWrapped = this.#alarms.isHandling || this.#alarmHandler.exists;
    await (isWrapped ? this.#alarms.runInternal() : this.#alarms.handle(undefined));
  }

  async #runScheduledWork(): Promise<void> {
    this.#guard(() => this.db.instance.tick());
    try {
      await this.#following?.turn();
      await this.#member?.ring();
    } finally {
      await this.#backups?.ring();
    }
  }

  /** Makes this object a member of a cluster. */
  #join(membership: Membership): Member {
    if (this.#following) throw new ReplyError("ERR an object with cacheletReplicaOf cannot join a cluster");
    const { ctx, env, db } = this;
    return (this.#member = new Member(
      {
        storage: ctx.storage,
        env,
        exports: (ctx as { exports?: unknown }).exports,
        id: ctx.id,
        instance: db.instance,
        scoped: this.#scoped.hub,
        settings: this.#settings!,
        openInMemory: () => {
          const { instance } = openSync({ memoryLimit: this.memoryLimit, config: { maxmemory: 0 } });
          // A timer would keep the object awake.
          instance.onSchedule = () => {};
          const account = new MemoryAccount();
          account.memoryLimit = this.#account.memoryLimit;
          shareIsolateMemory(`${ctx.id} replica`, instance, account);
          return instance;
        },
        run: async (commands, resp2, stopsAt) => this.#run(commands, { resp2, stopsAt }),
        queue: this.#queue,
        ringBy: (at) => this.#alarms.ensureBy(at),
        onMapStored: () => this.#backups?.schedule(),
        showBackups: (status) => this.#backups?.adopt(status),
      },
      membership,
    ));
  }

  /** RPC for `cluster()`: calls this object as a shard, a replica or the map. */
  async cacheletCluster<M extends keyof MemberCalls>(
    cluster: ClusterName,
    call: M,
    ...args: Parameters<MemberCalls[M]>
  ): Promise<Awaited<ReturnType<MemberCalls[M]>>> {
    if (this.db.instance.closed) this.ctx.abort("the engine stopped");
    const member = this.#member ?? this.#join({ cluster });
    return member.call(cluster, call, args) as Promise<Awaited<ReturnType<MemberCalls[M]>>>;
  }

  /** RPC for `cluster()`: {@link attach} on a shard. The session ends when one of `slots` moves. */
  async cacheletAttach(
    cluster: ClusterName,
    index: number,
    epoch: number,
    slots: readonly number[] | undefined,
    write: Remote<(bytes: Uint8Array) => unknown>,
    ended: Remote<() => unknown>,
  ): Promise<Attached> {
    let endSession = () => {};
    const member = this.#member ?? this.#join({ cluster });
    const leave = await member.attach(index, epoch, slots, () => endSession(), cluster);
    const connect = (transport: Transport) => {
      endSession = transport.close;
      return member.pausedByHolds(this.#openSession(transport), endSession);
    };
    return attach(write, ended, connect, leave, member.tableUpdates());
  }

  /** Restarts the object if the engine crashes during `work`. */
  readonly #guard = <T>(work: () => T): T => {
    try {
      return work();
    } catch (error) {
      if (error instanceof EngineLostError) this.ctx.abort(error.message);
      throw error;
    }
  };

  /** RPC: runs one command in a temporary session. An error reply is thrown, with Redis' text as its message. */
  async call(...args: Arg[]): Promise<RpcReply> {
    if (affectsLaterCommands(args))
      throw new TypeError(
        `${String(args[0])} has no effect, because each call() has its own session. Use cacheletClient(), or send the commands together with execute()`,
      );
    const check = this.#member?.checkTable();
    if (check) await check;
    const part = await this.#queue.inTurn(() => this.#run([args], { maxWholeBytes: MAX_RESULT_BYTES }));
    return asValue(part.rest ? [await asBytes(part)] : part.replies);
  }

  /**
   * RPC for {@link cacheletClient}: runs commands in a temporary session, and returns their replies in RESP3. No other
   * command runs in between, up to 8 MB of replies. With `streams`, larger ones are a stream, which must be read at once.
   */
  async execute(commands: Commands, database: number, streams: true, version: number): Promise<RpcReplies>;
  async execute(commands: Commands, database?: number): Promise<Uint8Array>;
  async execute(commands: Commands, database = 0, streams = false, version?: number): Promise<RpcReplies> {
    if (streams) checkRpcVersion(version);
    const check = this.#member?.checkTable();
    if (check) await check;
    const queue = this.#queue;
    const maxWholeBytes = streams ? undefined : MAX_RESULT_BYTES;
    const result = queue.inTurn(() => this.#run(commands, { database, maxWholeBytes }));
    const part = result instanceof Promise ? await result : result;
    return streams ? asRpcReplies(part, queue.streams) : asBytes(part);
  }

  #run(commands: Commands, options: BatchOptions): Awaitable<Part> {
    const host = { instance: this.db.instance, following: this.#following, batches: this.#batches, guard: this.#guard };
    return runInParts(host, commands, options);
  }

  /** RPC for {@link cacheletClient}: opens a session. `write` receives its RESP3 output, and `ended` is called when it ends. */
  async attach(
    write: Remote<(bytes: Uint8Array) => unknown>,
    ended: Remote<() => unknown>,
    version: number,
  ): Promise<Attached> {
    checkRpcVersion(version);
    const check = this.#member?.checkTable();
    if (check) await check;
    return this.#queue.inTurn(() => attach(write, ended, (transport) => this.#openSession(transport)));
  }

  #openSession(transport: Transport): Connection {
    return (
      this.#following?.attach(transport) ??
      this.#guard(() => this.db.instance.connect(transport, { internal: true, remote: true }))
    );
  }

  /** RPC: resolves when all writes so far are durable. */
  async durable(): Promise<void> {
    await this.#queue.inTurn(() => this.db.durable());
  }

  get #fullToken(): string | null | undefined {
    return this.token === undefined
      ? (this.env as { CACHELET_TOKEN?: string } | undefined)?.CACHELET_TOKEN
      : this.token;
  }

  /** Serves the Upstash REST API and RESP over WebSocket. */
  async fetch(request: Request): Promise<Response> {
    const { db } = this;
    const token = this.#fullToken;
    const url = new URL(request.url);
    const header = (name: string) => request.headers.get(name);
    const isUpgrade = header("upgrade")?.toLowerCase() === "websocket";
    if (isUpgrade && offeredProtocols(header).includes(SCOPED_PROTOCOL)) return this.#scoped.accept();
    const hasReadOnlyToken = () =>
      isSecret(tokenOf({ header }, queryOf(url.search.slice(1))) ?? "", this.readOnlyToken ?? "");
    if (token === undefined && isOpen(db) && (isUpgrade || !hasReadOnlyToken())) {
      return new Response(
        '{"error":"ERR no token is configured. Set CACHELET_TOKEN, or the token property of the Durable Object class"}',
        { status: 503, headers: { "content-type": "application/json", ...NO_STORE } },
      );
    }
    if (isUpgrade) return this.#upgrade(request, token ?? undefined);
    try {
      const check = this.#member?.checkTable();
      if (check) await check;
    } catch (error) {
      return Response.json({ error: (error as Error).message }, { status: 503, headers: NO_STORE });
    }
    this.#rest ??= new Rest(
      db,
      {
        token: token ?? null,
        asDefaultUser: token === undefined,
        ...(this.readOnlyToken ? { readOnlyToken: this.readOnlyToken } : {}),
      },
      (revocation) => this.#scoped.hub.revoke(revocation),
    );
    const { status, headers, body } = await this.#rest.answer({
      method: request.method,
      target: url.pathname + url.search,
      host: url.host,
      header,
      body: (most) => bodyOf(request, most),
      sync: restSync(new SyncState(header(SYNC_HEADER))),
      run: (job) => streamedAnswer(job, db.instance, this.#restStreams),
      beforeMetrics: () => this.#history?.flush(),
    });
    if (db.instance.closed) this.ctx.abort("the engine stopped");
    return new Response(body, { status, headers });
  }

  #upgrade(request: Request, token: string | undefined): Response {
    const offered = offeredProtocols((name) => request.headers.get(name));
    if (token !== undefined && offered.includes(TOKEN_PROTOCOL)) return this.#sockets.accept(TOKEN_PROTOCOL, { token });
    const isGuarded = token !== undefined || !isOpen(this.db);
    // If there is a password, clients send it with AUTH or HELLO, as over TCP.
    const options = { anyOrigin: isGuarded, ...(token !== undefined && isOpen(this.db) ? { token } : {}) };
    const status = refusedUpgrade((name) => request.headers.get(name), new URL(request.url), options);
    return status === 0
      ? this.#sockets.accept(plainProtocol(offered), { isReadOnly: Boolean(this.readOnlyToken) && !isGuarded })
      : new Response(null, { status, headers: NO_STORE });
  }

  #ownerOf(socket: unknown): Sockets | ScopedSockets {
    return this.#scoped.has(socket) ? this.#scoped : this.#sockets;
  }

  /** Handles a WebSocket message. A subclass that has its own sockets calls this for all others. */
  async webSocketMessage(socket: unknown, message: string | ArrayBuffer): Promise<void> {
    try {
      const check = this.#member?.checkTable();
      if (check) await check;
      // A read of slots that are changing hands would get TRYAGAIN.
      const hold = this.#scoped.has(socket) && this.#member?.hold;
      if (hold) await hold;
    } catch {
      // Later messages must not run without this one.
      return this.#guard(() => this.#ownerOf(socket).closed(socket, TRY_AGAIN_LATER));
    }
    this.#guard(() => this.#ownerOf(socket).receive(socket, message));
  }

  /** Ends the session of a WebSocket that its client closed. */
  async webSocketClose(socket: unknown, code: number, _reason?: string, _wasClean?: boolean): Promise<void> {
    // Messages that are waiting for the map come first.
    const check = this.#member?.checkTable();
    if (check) await check.catch(() => {});
    this.#guard(() => this.#ownerOf(socket).closed(socket, code));
  }

  /** Ends the session of a WebSocket that failed. */
  async webSocketError(socket: unknown, _error?: unknown): Promise<void> {
    await this.webSocketClose(socket, 1006, "", false);
  }
}
