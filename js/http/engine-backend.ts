// The REST backend for one engine in this process. Each request runs in a RESP2 session of its own.
import type { Cachelet } from "../client/client.js";
import { APART, isApart, type RequestContext } from "../database/requests.js";
import { ReplyError } from "../errors/index.js";
import { isOversized } from "../errors/oversized.js";
import { type Arg, concat, type Reply } from "../resp/codec.js";
import { encode } from "../resp/text.js";
import { type Access, type Awaitable, type Backend, type BackendRequest, discarded, type Step } from "./backend.js";
import { engineEvents } from "./events.js";
import { isOpen } from "./guard.js";
import { metrics } from "./metrics.js";
import { nameOf, refuseSession, wouldBlock } from "./rest-protocol.js";
import { makeReadOnly } from "./session-control.js";

export class EngineBackend implements Backend {
  readonly #database: (context?: RequestContext) => Awaitable<Cachelet>;
  readonly #flags = new Map<string, ReadonlySet<string>>();
  /** The session that runs COMMAND INFO. */
  #session = -1;

  constructor(database: (context?: RequestContext) => Awaitable<Cachelet>) {
    this.#database = database;
  }

  async requiresPassword(context: RequestContext | undefined): Promise<boolean> {
    return !isOpen(await this.#database(context));
  }

  /** Asks the engine, so that it logs and counts failed attempts. */
  async acceptsPassword(password: string, context: RequestContext | undefined): Promise<boolean> {
    const { instance } = await this.#database(context);
    const session = instance.door.open(true);
    try {
      return !(instance.call(session, ["AUTH", "default", password]) instanceof ReplyError);
    } finally {
      instance.door.end(session);
    }
  }

  open(access: Access, context: RequestContext | undefined): Awaitable<BackendRequest> {
    const begin = (db: Cachelet) => new EngineRequest(this, db, access, isApart(db.instance, context));
    const db = this.#database(context);
    return "then" in db ? db.then(begin) : begin(db);
  }

  /** Returns an error if a command needs a persistent connection. The engine checks permissions. */
  refuse(db: Cachelet, args: readonly Arg[]): ReplyError | undefined {
    return refuseSession(args, this.#flagsOf(db, nameOf(args)).has("blocking"));
  }

  /** Returns an error if a read-only request may not run a command. It queues the command and never executes it. */
  refuseReadOnly({ instance }: Cachelet, args: readonly Arg[]): ReplyError | undefined {
    const session = instance.door.open(true);
    try {
      makeReadOnly(instance, session);
      const opened = instance.call(session, ["MULTI"]);
      if (opened instanceof ReplyError) return opened;
      const reply = instance.call(session, args);
      // The engine has not checked the permissions of a command that it could not read.
      return reply instanceof ReplyError && (reply.code === "NOPERM" || isOversized(reply)) ? reply : undefined;
    } finally {
      instance.door.end(session);
    }
  }

  /** The flags of a command. An unknown command has none, and the engine rejects it. */
  #flagsOf(db: Cachelet, name: string): ReadonlySet<string> {
    const known = this.#flags.get(name);
    if (known) return known;
    if (this.#session < 0) {
      this.#session = db.instance.door.open(true);
      db.instance.door.rarely((engine) => engine.hide(this.#session));
    }
    const info = db.instance.call(this.#session, ["COMMAND", "INFO", name]);
    const entry = Array.isArray(info) ? info[0] : null;
    const flags = new Set(Array.isArray(entry) ? (entry[2] as string[]) : []);
    // Caching unknown names would let clients grow the map without limit.
    if (Array.isArray(entry)) this.#flags.set(name, flags);
    return flags;
  }
}

class EngineRequest implements BackendRequest {
  readonly #backend: EngineBackend;
  readonly #db: Cachelet;
  readonly #access: Access;
  /** Whether this is a plain Worker, where one request cannot write to the response of another. */
  readonly #isIsolated: boolean;
  #session = -1;
  /** Whether a write must become durable before the response is sent. */
  #needsSync = false;

  constructor(backend: EngineBackend, db: Cachelet, access: Access, isIsolated: boolean) {
    this.#backend = backend;
    this.#db = db;
    this.#access = access;
    this.#isIsolated = isIsolated;
  }

  refuse(args: readonly Arg[]): ReplyError | undefined {
    return this.#backend.refuse(this.#db, args);
  }

  run(steps: readonly Step[], binary: boolean): Awaitable<Reply[]> {
    return this.#inSession(() => steps.map((step) => this.#call(step, binary)));
  }

  runRaw(steps: readonly Step[]): Awaitable<Uint8Array> {
    return this.#inSession(() => {
      const replies = steps.map((step) => this.#callRaw(step));
      return replies.length === 1 ? replies[0]! : concat(replies);
    });
  }

  transact(steps: readonly Step[], binary: boolean): Awaitable<Reply[]> {
    return this.#inSession(() => {
      const opened = this.#call(["MULTI"], false);
      if (opened instanceof ReplyError) throw discarded(opened);
      for (const step of steps) {
        const queued = this.#call(step, false);
        if (queued instanceof ReplyError) throw discarded(queued);
      }
      const replies = this.#call(["EXEC"], binary);
      if (replies instanceof ReplyError) throw replies;
      return replies as Reply[];
    });
  }

  subscribe(command: string, channels: readonly Arg[]): ReadableStream<Uint8Array> {
    if (this.#isIsolated) throw new ReplyError(`ERR ${APART}`);
    return engineEvents(this.#db, this.#access, command, channels);
  }

  /** A read-only request may read metrics, because their commands are fixed and the page contains only statistics. */
  metrics(): Awaitable<string> {
    const call = (...args: Arg[]) => {
      const reply = this.#call(args, false);
      if (reply instanceof ReplyError) throw reply;
      return reply;
    };
    return this.#inSession(() => metrics(call, this.#db.instance.door.now()), false);
  }

  openSession(isReadOnly = this.#access.reads): number {
    const { instance } = this.#db;
    const { password } = this.#access;
    const session = instance.door.open(true);
    try {
      // Upstash's libraries give their scripts a flag that other servers do not have.
      instance.door.rarely((engine) => engine.allow_key_locking(session));
      const hello = instance.call(
        session,
        password === undefined ? ["HELLO", 2] : ["HELLO", 2, "AUTH", "default", password],
      );
      // The password may have changed since the router checked it.
      if (hello instanceof ReplyError) throw hello;
      if (isReadOnly) makeReadOnly(instance, session);
      return session;
    } catch (error) {
      instance.door.end(session);
      throw error;
    }
  }

  /** Calls `work` in a new session. With `appendfsync always`, the result is delayed until its writes are durable. */
  #inSession<T>(work: () => T, isReadOnly?: boolean): Awaitable<T> {
    const { instance } = this.#db;
    const session = (this.#session = this.openSession(isReadOnly));
    let result: T;
    try {
      result = work();
    } finally {
      if (!instance.closed) instance.door.end(session);
    }
    return instance.persistence?.acknowledged(this.#needsSync)?.then(() => result) ?? result;
  }

  #call(step: Step, binary: boolean): Reply {
    if (step instanceof ReplyError) return step;
    const reply = this.#db.instance.call(this.#session, step, binary);
    this.#trackWrites();
    return reply === undefined ? wouldBlock(step) : reply;
  }

  #callRaw(step: Step): Uint8Array {
    if (step instanceof ReplyError) return encode(`-${step.message}\r\n`);
    const { instance } = this.#db;
    let reply: Uint8Array = new Uint8Array();
    instance.work(() => (reply = instance.door.callRaw(this.#session, step) as Uint8Array));
    this.#trackWrites();
    return reply;
  }

  #trackWrites(): void {
    const { closed, persistence, door } = this.#db.instance;
    if (persistence && !closed) this.#needsSync ||= door.owes(this.#session);
  }
}
