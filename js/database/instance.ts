// One database as the program holds it: the engine behind its door, the sessions on it, and the time it needs.
// Clients and servers are built on this; nothing here knows a platform.
import { Door, type EngineOptions, type Stats } from "../engine/door.js";
import type { Short } from "../engine/short.js";
import type { Copy, Reader } from "../engine/copies.js";
import { ClosedError, EngineLostError } from "../errors/index.js";
import type { Connection, Peer, Transport } from "./connection.js";
import { type Dial, type Join, link } from "./links.js";
import type { AttachedStore } from "./store/attached.js";
import type { OpenTransaction } from "../storage/internal/open-transaction.js";
import type { Arg, Reply } from "../resp/codec.js";
import { clockTimer, realTimer as later, nextTask, soon } from "../timing/timers.js";
import { TICK_END } from "../generated/numbers.js";

export type { Connection, Peer, Transport } from "./connection.js";

/** Most bytes written to a transport at once. */
const BLOCK = 256 << 10;

/** Bytes written to a transport before it is the turn of others: behind them more commands run. */
const TURN = 1 << 20;

/** Between two rounds of housekeeping while commands run, in milliseconds. */
const ROUND = 100;

/** After so long a timer that has not come is set again, in milliseconds. */
const LATE = 1_000;

/** The longest timer that an idle Durable Object may hold. Any pending timer prevents hibernation, and is billed. */
export const MAX_OBJECT_TIMER_MS = 1_000;

/** One engine with its sessions. */
export class Instance {
  readonly door: Door;
  /** Its clients are requests of a Worker, which can end without a word: see `requests.ts`. */
  isForRequests = false;
  /** Whether it is stored in a Durable Object, which should hibernate while idle. */
  hibernates = false;
  /** Gives those who wait in the running request what has come; there while somebody waits in one. */
  serveRequest: (() => void) | undefined;
  /** Keeps it somewhere, where it was opened with storage. */
  persistence: AttachedStore | undefined;
  private connections = new Map<number, Session>();
  #callOff: (() => void) | undefined;
  #timerAt = Infinity;
  lastTick = 0;
  /** A tick is arranged for behind the last commands. */
  private isFollowed = false;
  #draining = false;
  /** Set by a transport that has passed input to the engine, and will call {@link work} later. */
  hasUnsettledInput = false;
  #closed = false;
  /** What ends with it. */
  readonly closing = new Set<() => void>();
  #isEnding = false;
  /** Arranges for a tick at a moment (ms since 1970) where the platform's timers are not what does that. */
  onSchedule: ((at: number) => void) | undefined;
  /** Something came for a session. */
  heard: (() => void) | undefined;
  /** How the engine's links are connected, where that is not the platform's way. */
  dial: Dial | undefined;
  /** Connects what the engine asks for. A network in this program has a way of its own, without streams and promises. */
  join: Join = (...to) => link(this.dial, ...to);
  /** How those are connected that speak TLS. */
  dialSecured: Dial = () => Promise.reject(new Error("no TLS certificates are configured"));
  /** Called with each session that an in-process client opens. */
  onClientSession: ((session: number) => void) | undefined;
  /** What SHUTDOWN does; the host of a server replaces it. */
  onShutdown: () => void = () => void this.#end();

  constructor(module: WebAssembly.Module, options: EngineOptions = {}) {
    this.door = new Door(module, options);
    this.door.onLost = () => {
      this.#abandon();
      // Whoever opens it again finds all that was acknowledged.
      this.persistence?.close().catch(() => {});
    };
  }

  get closed(): boolean {
    return this.#closed;
  }

  /** Whether there are several connections, of which none is to keep the others waiting. */
  get isShared(): boolean {
    return this.connections.size > 1;
  }

  /** Runs one command for an internal session; `undefined` when it waits. Errors are returned. */
  call(session: number, args: readonly Arg[], binary = false): Reply | undefined {
    const now = this.door.now();
    return this.finish(session, this.door.call(session, args, binary, now), binary, now);
  }

  /** {@link call} inside a transaction. Keys that were evicted for its queue are stored with it, not one by one. */
  callInTransaction(session: number, args: readonly Arg[], binary: boolean): Reply | undefined {
    const now = this.door.now();
    const reply = this.door.call(session, args, binary, now);
    if (reply !== "QUEUED") return this.finish(session, reply, binary, now);
    this.after(now);
    return reply;
  }

  /** {@link call} by {@link Door.find}'s index, with the first `count` of these arguments. */
  run(session: number, index: number, binary: boolean, count: number, a: Short, b: Short, c: Short, d = 0): Reply | undefined {
    const { door } = this;
    const now = door.now();
    const code = door.run(session, index, now, count, a, b, c, false, d);
    return this.finish(session, door.reply(code, binary), binary, now);
  }

  /** {@link run} with all arguments of `wire`, which begins with the name. */
  runAll(session: number, index: number, binary: boolean, wire: readonly Arg[]): Reply | undefined {
    const { door } = this;
    const now = door.now();
    return this.finish(session, door.runAll(session, index, now, wire, binary), binary, now);
  }

  /** A GET of text, whose index is given; answered from `copy`, which is what there is of the key, where that is good. */
  read(reader: Reader, session: number, index: number, key: string, copied: Copy | undefined): Reply | undefined {
    const { door } = this;
    const { copies } = door;
    const now = door.now();
    const copy = copies.find(reader, copied);
    if (copy !== undefined) {
      this.after(now);
      return copy;
    }
    const reply = copies.wants(copied) ? door.read(session, index, now, key, reader) : door.reply(door.run(session, index, now, 1, key, 0, 0), false);
    return this.finish(session, reply, false, now);
  }

  /** What follows a command of an internal session that answered `reply`: the reply as it is in the end. */
  private finish(session: number, reply: Reply | undefined, binary: boolean, now: number): Reply | undefined {
    if (this.persistence !== undefined && this.door.needsStore) {
      this.persistence.after(false, this.door.lastStoreAction);
      // A store that answers at once ends waits for it at once.
      if (reply === undefined && this.persistence.store.synchronous) reply = this.door.late(session, binary);
      this.persistence.checkAcknowledged(session);
    }
    // It waits, or asked for the end.
    if (reply === undefined) this.#schedule(this.door.nextTick());
    this.after(now);
    return reply;
  }

  /** Opens a session whose bytes go to `transport`. */
  connect(transport: Transport, peer: Peer = {}): Connection {
    if (this.#closed) throw new ClosedError();
    const id = this.door.open((peer.internal || peer.node) ?? false);
    if (peer.trusted) this.door.trust(id);
    if (peer.address !== undefined) this.door.setAddress(id, peer.address, peer.local ?? "");
    if (peer.node) this.door.rarely((engine) => engine.accept_node(id));
    const session = new Session(this, id, peer.remote);
    session.transport = transport;
    this.connections.set(id, session);
    this.drain();
    // `timeout` also applies to a client that never sends anything.
    if (!peer.internal) this.arrange();
    return session;
  }

  /** Whether replies must wait for the store. Writes that are not logged yet are logged first. */
  holdsReplies(): boolean {
    if (this.hasUnsettledInput) {
      this.hasUnsettledInput = false;
      this.persistence?.after(true);
    }
    return this.persistence?.holdsReplies ?? false;
  }

  /** Hands out what the engine has for its sessions' transports. */
  drain(): void {
    if (this.#draining || this.#closed || this.holdsReplies()) return;
    this.#draining = true;
    try {
      // Flushing a session can resume its commands, whose writes hold back the output of the others too.
      for (let id = this.door.next(); id >= 0; id = this.holdsReplies() ? -1 : this.door.next()) (this.connections.get(id) ?? this.#link(id))?.flush();
    } catch (error) {
      if (error instanceof EngineLostError) this.#abandon();
      throw error;
    } finally {
      this.#draining = false;
    }
  }

  /** Connects a session that the engine asked for. */
  #link(id: number): Session | undefined {
    const address = this.door.dial(id);
    if (address === undefined) return undefined;
    const session = new Session(this, id);
    const join: Join = address.isSecured ? (...to) => link(this.dialSecured, ...to) : this.join;
    session.transport = join(address.host, address.port, session, (other, own) => session.named(other, own));
    this.connections.set(id, session);
    return session;
  }

  /** Runs work that may leave output and new deadlines behind. */
  work(run: () => void): void {
    if (this.#closed) return;
    try {
      run();
      this.persistence?.after(true);
      this.drain();
      this.serveRequest?.();
      this.heard?.();
      this.#schedule(this.door.nextTick());
    } catch (error) {
      if (error instanceof EngineLostError) this.#abandon();
      throw error;
    }
  }

  /** Calls `work` after `ms` of real time. Closing the instance cancels the timer. */
  later(work: () => void, ms: number): void {
    if (this.#closed) return;
    const cancel = later(() => {
      this.closing.delete(cancel);
      work();
    }, ms);
    this.closing.add(cancel);
  }

  /** Forgets a session. */
  forget(id: number): void {
    if (this.connections.delete(id)) this.door.end(id);
  }

  /** Statistics of the engine. */
  stats(): Stats {
    // A database that hibernates removes its expired keys in batches.
    if (this.hibernates) this.work(() => this.door.rarely((engine) => engine.prepare_key_count(this.door.now())));
    return this.door.figures();
  }

  /** Ends every session and frees the engine. */
  close(): void {
    if (!this.#closed) this.#abandon();
    this.door.close();
  }

  /** Closes it when all is written that SHUTDOWN is to write; where that fails it goes on, as Redis does. */
  async #end(): Promise<void> {
    const { persistence } = this;
    if (this.#isEnding) return;
    this.#isEnding = true;
    try {
      await persistence?.settle();
    } catch {
      if (!this.#closed && this.door.rarely((engine) => engine.refuse_shutdown())) {
        this.#isEnding = false;
        this.drain();
        return;
      }
    }
    await persistence?.close().catch(() => {});
    this.close();
  }

  /** Closes all transports: the engine is gone. */
  #abandon(): void {
    this.#closed = true;
    this.persistence?.abandon();
    this.#callOff?.();
    const connections = [...this.connections.values()];
    this.connections.clear();
    for (const session of connections) session.transport.close();
    for (const close of this.closing) close();
    this.heard?.();
  }

  /**
   * Housekeeping that rides on commands: platforms without timers need no other. Where there are timers, one round follows the last
   * command of each round, so that what that command left for later has its moment though no other command comes.
   */
  private after(now: number): void {
    this.persistence?.store.verify?.();
    if (!this.isFollowed || this.connections.size > 0 || this.isRoundOver(now)) this.#settle(now);
    this.serveRequest?.();
  }

  /** Also where the clock was set back. */
  private isRoundOver(now: number): boolean {
    return now - this.lastTick >= ROUND || now < this.lastTick;
  }

  #settle(now: number): void {
    if (this.connections.size > 0) this.drain();
    if (this.isRoundOver(now)) {
      const isFirst = this.lastTick === 0 && !this.persistence;
      this.lastTick = now;
      // A timer so late does not come any more: its request is over, or a test had put its own timers in place of the platform's.
      if (now > this.#timerAt + LATE) this.#timerAt = Infinity;
      this.isFollowed = false;
      // There is nothing to keep house of yet; only when there will be.
      if (isFirst) this.#schedule(this.door.nextTick());
      else this.tick();
    } else if (!this.isFollowed) {
      this.isFollowed = true;
      this.#schedule(this.lastTick + ROUND);
    }
  }

  /** Does what time asks for now. */
  tick(): void {
    this.isFollowed = false;
    let next = this.door.tick();
    if (this.persistence) {
      this.persistence.after();
      next = this.door.nextTick();
    }
    this.drain();
    this.#schedule(next);
  }

  /** Ends it all when the stack is unwound, unless SHUTDOWN was taken back by then. */
  #shutDown(): void {
    soon(() => {
      if (!this.#closed && this.door.nextTick() === TICK_END) this.onShutdown();
    });
  }

  /** Closes the sessions that the engine gave up while their replies were held back. */
  reap(): void {
    for (const [id, session] of [...this.connections]) if (this.door.isToClose(id)) session.flush();
  }

  /** Arranges for the tick that the engine wants next; anew, where its clock was moved. */
  arrange(isMoved = false): void {
    if (isMoved) this.#timerAt = Infinity;
    if (!this.#closed) this.#schedule(this.door.nextTick());
  }

  /** Arranges for a tick at `at` (ms since 1970), or does what stands in its place. */
  #schedule(at: number): void {
    if (at === TICK_END) this.#shutDown();
    if (this.#closed) return;
    if (this.onSchedule) {
      if (at >= 0) this.onSchedule(at);
      return;
    }
    // If nobody is connected and no data depends on a snapshot, distant work can wait for the next command.
    if (this.hibernates && this.connections.size === 0 && this.door.logs()) {
      const latest = this.door.now() + MAX_OBJECT_TIMER_MS;
      if (this.#timerAt > latest && this.#timerAt < Infinity) {
        this.#callOff?.();
        this.#timerAt = Infinity;
      }
      if (at > latest) return;
    }
    if (at < 0 || at >= this.#timerAt) return;
    this.#callOff?.();
    this.#timerAt = at;
    const wake = () => {
      this.#timerAt = Infinity;
      if (!this.#closed) this.tick();
    };
    try {
      const delay = at - this.door.now();
      // The slices of a script are due at once, and a hidden page's timers fire once a second at best.
      this.#callOff = delay <= 0 && globalThis.document?.hidden ? nextTask(wake) : clockTimer(wake, Math.min(Math.max(delay, 1), 0x7fffffff));
    } catch {
      // Workers have no timers outside a request: commands bring the time along.
      this.#timerAt = Infinity;
    }
  }
}

/** One session with its transport. */
class Session implements Connection {
  #full = false;
  /** The engine's session is gone. Its id may be another's by now, so nothing is done with it any more. */
  #ended = false;
  /** The storage transactions in which its unsent output was made. */
  #withheldBy: Set<OpenTransaction> | undefined;

  transport!: Transport;

  constructor(readonly instance: Instance, readonly id: number, readonly isRemote = false) {}

  receive(bytes: Uint8Array): void {
    if (!this.#ended) this.instance.work(() => this.instance.door.receive(this.id, bytes));
  }

  /** Says where both sides are. */
  named(other: string, own: string): void {
    if (!this.#ended && !this.instance.closed) this.instance.door.setAddress(this.id, other, own);
  }

  drained(): void {
    this.#full = false;
    if (this.#ended || this.instance.closed) return;
    // What must be durable first is told to nobody before.
    if (this.instance.holdsReplies()) this.instance.later(() => this.drained(), 1);
    else this.instance.work(() => this.flush());
  }

  close(): void {
    if (this.#ended || this.instance.closed) return;
    this.#ended = true;
    this.instance.work(() => this.instance.forget(this.id));
  }

  /** The output may describe writes that are rolled back. It cannot be taken apart, so the session ends in that case. */
  async #flushAfter(transaction: OpenTransaction): Promise<void> {
    if (this.#withheldBy) return void this.#withheldBy.add(transaction);
    const transactions = (this.#withheldBy = new Set([transaction]));
    await transaction.ended;
    const end = () => {
      if (this.#ended) return;
      this.transport.close();
      this.close();
    };
    // Closing can restart the object, so the request that has rolled back gets to reply first.
    if ([...transactions].some(({ isRolledBack }) => isRolledBack)) return this.instance.later(end, 0);
    this.#withheldBy = undefined;
    if (!this.#ended) this.instance.work(() => this.flush());
  }

  /** Writes what the transport takes; ends the session when the engine says so. */
  flush(): void {
    if (this.transport.gathers?.()) return;
    const transaction = this.isRemote && this.instance.persistence?.store.openTransaction;
    if (transaction) void this.#flushAfter(transaction);
    if (this.#withheldBy) return;
    if (this.#full && this.transport.hasDrained?.()) this.#full = false;
    const door = this.instance.door;
    for (let written = 0; !this.#full; ) {
      if (written >= TURN && this.instance.isShared) {
        this.#full = true;
        this.instance.later(() => this.drained(), 0);
        break;
      }
      const view = door.viewOutput(this.id, BLOCK);
      const { length } = view;
      if (length === 0) break;
      // A piece of a replica's snapshot is short, and a millisecond's work.
      written += Math.max(length, TURN / 8);
      const rest = door.copyOutput(view, this.transport.tryWrite?.(view) ?? 0);
      const hasResumed = door.sent(this.id, length);
      if (hasResumed) this.instance.hasUnsettledInput = true;
      this.#full = rest.length > 0 && !this.transport.write(rest);
      // The commands that have just run must reach the log before their replies leave.
      if (hasResumed && this.instance.holdsReplies() && !this.#full) {
        this.#full = true;
        this.instance.later(() => this.drained(), 1);
      }
      if (this.#ended) return;
    }
    if (door.isToClose(this.id)) {
      this.#ended = true;
      this.instance.forget(this.id);
      this.transport.close();
    }
  }
}
