// One tab's term as the leader, called a reign, from taking the lock to releasing it.
import type { Instance } from "../database/instance.js";
import { messageOf } from "../database/store/errors.js";
import { ClosedError } from "../errors/index.js";
import { ifAwake } from "../timing/unthrottled.js";
import type { EarlyReads } from "./early-reads.js";
import { Gate } from "./gate.js";
import type { HeldOutputs } from "./held-outputs.js";
import type { Host, StoreAccess } from "./host.js";
import type { Engine } from "./leader-code.js";
import type { Locks } from "./locks.js";
import type { LocalPlace } from "./local-place.js";
import { type Claim, type Loss, type Names, newId, type Preview } from "./protocol.js";
import { readValues } from "./summary.js";
import { Taken } from "./taken.js";
import { Tenure } from "./tenure.js";

/** The tab that leads. */
export interface ReignOwner {
  readonly names: Names;
  readonly id: string;
  readonly locks: Locks;
  /** The keys to copy into the store's summary. */
  readonly summaryKeys: readonly string[];
  /** Numbers one of the tab's own requests. */
  count(): number;
  /** Ends the reign. It keeps its lock if the new leader has another set of locks. */
  depose(reign: Reign, loss?: Loss, keepsLock?: boolean): void;
  /** The place is gone, because the database is being cleared or has failed to load. */
  suspended(reign: Reign, loss?: Loss): void;
  /** The database is ready to be served. */
  ready(reign: Reign): void;
}

export class Reign implements StoreAccess {
  /** It changes when the database is cleared, so that nothing that was sent earlier arrives afterwards. */
  term = newId();
  readonly taken = new Taken();
  readonly claim: Claim;
  readonly tenure: Tenure;
  readonly gate: Gate;
  isOver = false;
  isLeaving = false;
  instance: Instance | undefined;
  /** Set before the store is loaded. */
  outputs!: HeldOutputs;
  /** Set when the engine has arrived. */
  code: Engine["code"] | undefined;
  /** Set from opening the store until serving it. */
  preview: Preview | undefined;
  isSlim = false;
  host: Host | undefined;
  place: LocalPlace | undefined;
  readonly #released = Promise.withResolvers<void>();
  readonly release = this.#released.resolve;
  readonly released = this.#released.promise;
  /** Resolves when the latest clearing has finished. */
  cleared: Promise<void> | undefined;
  readonly #owner: ReignOwner;
  readonly #begunAt = performance.now();
  /** Set while reads are served from a partly loaded store. */
  #loading: { early: EarlyReads; ended: Promise<void>; end(): void } | undefined;

  constructor(owner: ReignOwner) {
    this.#owner = owner;
    this.tenure = new Tenure(owner.locks, (keepsLock) => owner.depose(this, undefined, keepsLock));
    this.claim = { member: owner.id, at: Date.now() };
    this.gate = new Gate((work) => this.tenure.enter(work));
  }

  get isLoading(): boolean {
    return this.#loading !== undefined;
  }

  /** Takes note of the engine that is about to load the store. */
  prepare(instance: Instance): void {
    const { HeldOutputs, lastEffect } = this.code!;
    const outputs = (this.outputs = new HeldOutputs(instance, () => this.host?.announceLossy()));
    this.taken.progress = {
      recovered: () => (instance.closed ? undefined : instance.door.rarely((engine) => engine.recovered_effect())),
      report() {
        outputs.report();
        return outputs.isLossy || instance.closed ? undefined : lastEffect(instance);
      },
    };
  }

  /** Finds out which tabs are left of those that the previous leader served. Call it once the store is open. */
  async #takeStock(hadPredecessor: boolean): Promise<void> {
    const { locks, id } = this.#owner;
    // They may still hold a lease, and this leader has no link on which to revoke it.
    const followers = { revoke() {} };
    if (hadPredecessor) this.gate.grant(followers, this.#begunAt);
    const members = await locks.members();
    if (!members) return;
    this.taken.keep(members);
    if ([...members].every((member) => member === id)) this.tenure.enter(() => this.gate.release(followers));
  }

  /** Takes a database that is still loading, and serves its reads. */
  beginEarly(instance: Instance, early: EarlyReads, hadPredecessor: boolean): void {
    if (this.isOver) return instance.close();
    this.tenure.refresh();
    const { promise: ended, resolve: end } = Promise.withResolvers<void>();
    const loading = (this.#loading = { early, ended, end });
    instance.closing.add(() => {
      if (this.#loading !== loading) return;
      // No write has run, so every command may be sent again.
      this.host?.bye(false);
      this.instance = this.#loading = undefined;
      this.#suspend({ taken: 0, clean: false });
      end();
    });
    this.instance = instance;
    void this.#takeStock(hadPredecessor);
    this.#owner.ready(this);
  }

  /** Takes the database once it is completely loaded. */
  begin(instance: Instance, hadPredecessor: boolean): void {
    const loading = this.#loading;
    if (!loading) this.tenure.refresh();
    this.#loading = undefined;
    this.instance = instance;
    const { taken } = this;
    taken.summarize = () => {
      const keys = this.#owner.summaryKeys;
      // Without `appendfsync always`, memory can be far ahead of the store.
      return keys.length === 0 || instance.closed || this.outputs.isLossy ? undefined : readValues(instance, keys);
    };
    instance.persistence!.onEmptied = (done, reason) => {
      if (reason === "deleted") taken.renew({ id: newId(), reason });
      this.#clear(reason === "deleted" ? done.then(() => this.#saveGeneration()) : done);
    };
    if (taken.isNew) void this.#saveGeneration();
    // The writes that were waiting go first, which takes some microtasks.
    if (loading) ifAwake(loading.end);
    else void this.#takeStock(hadPredecessor);
    this.#owner.ready(this);
  }

  async durable(): Promise<void> {
    const { instance } = this;
    await this.#loading?.ended;
    if (!instance?.persistence) throw new ClosedError();
    return instance.persistence.durable();
  }

  /** Without the record, the next leader would report another deletion. If this fails, the next write stores it. */
  async #saveGeneration(): Promise<void> {
    try {
      await this.instance!.persistence!.store.write([], false);
    } catch {
      // A store that keeps failing is reported to the commands that write.
    }
  }

  #clear(emptied: Promise<void>): void {
    const generation = this.taken.generation!;
    this.#suspend();
    this.cleared = emptied
      .catch((error: unknown) => void (generation.error = messageOf(error)))
      .then(() => {
        if (generation !== this.taken.generation) return;
        generation.emptyUntil = Date.now();
        this.#owner.ready(this);
      });
  }

  #suspend(loss?: Loss): void {
    this.#stopServing();
    this.term = newId();
    this.#owner.suspended(this, loss);
  }

  wipe(id: string): void {
    const { place } = this;
    if (this.#loading) return void this.#loading.ended.then(() => place!.wipe(id));
    // Wiping releases the replies to writes that are not stored yet. If this leader were then lost before it has erased
    // the store, the next one would serve data that lacks acknowledged writes.
    this.#stopServing();
    this.taken.renew({ id, reason: "wiped" });
    // Its outcome arrives through onEmptied.
    this.instance!.persistence!.wipe().catch(() => {});
  }

  /** Starts to accept commands, from other tabs and through the returned place. */
  serve(): LocalPlace {
    if (this.place) return this.place;
    const { instance, taken, gate } = this;
    const owner = this.#owner;
    const enter = (work: () => void) => this.tenure.enter(work);
    this.preview = undefined;
    this.host = new this.code!.Host(instance!, this.term, owner.names, taken, enter, gate, this);
    const place: LocalPlace = new this.code!.LocalPlace(instance!, taken.most(owner.id), taken.generation, {
      admit: (mayWrite, work) => enter(() => gate.admit(mayWrite, work)),
      count: () => owner.count(),
      take(number, mayWrite) {
        taken.note(owner.id, number);
        if (mayWrite) taken.track(place.id, owner.id, () => 0);
      },
      outcome: (id) => taken.outcome(id),
      outputs: this.outputs,
      wipe: (id) => this.wipe(id),
      durable: () => this.durable(),
      early: this.#loading?.early,
    });
    return (this.place = place);
  }

  /** Hands over to the next tab in the queue, without interrupting any command. */
  stepDown(): void {
    const { host, instance } = this;
    if (!host || this.isLoading) return;
    const handOver = async () => {
      if (this.host !== host) return;
      const clean = await instance!.persistence!.durable().then(
        () => true,
        () => false,
      );
      if (this.host !== host) return;
      host.bye(clean);
      this.#owner.depose(this, { taken: this.taken.latest(this.#owner.id), clean });
    };
    this.tenure.enter(() => this.gate.admitAlone(handOver));
  }

  /** Stops admitting commands, and calls `leave` when all that were admitted are durable. Rejects if they cannot be. */
  async close(leave: () => void): Promise<void> {
    await this.cleared;
    const { instance } = this;
    if (this.isOver || !instance || instance.closed || this.isLoading) return;
    await new Promise<void>((resolve, reject) => {
      // Followers would have to wait for a compaction, and their next leader reaches a save point anyway.
      const compact = () => (this.host?.hasFollowers ? undefined : instance.persistence!.compact());
      const drain = async () =>
        this.isOver ? resolve() : this.durable().then(compact).finally(leave).then(resolve, reject);
      this.tenure.enter(() => this.gate.admitAlone(drain));
    });
  }

  /** Says goodbye when there is no time to wait for the store. Returns whether all replies have been given. */
  leave(): boolean {
    const { instance } = this;
    let clean = false;
    if (instance && !instance.closed) {
      clean = !instance.persistence?.holds;
      instance.persistence?.flush();
      clean &&= !instance.persistence?.holds;
    }
    this.host?.bye(clean);
    // A blocking command may have been served without its reply.
    return clean && !this.isLeaving;
  }

  /**
   * Stops serving the other tabs, and from now on runs this tab's commands without waiting for anything. They get no
   * replies. If another tab has taken over, the store refuses their writes.
   */
  beginLeaving(): void {
    if (!this.host) return;
    this.leave();
    this.host.end();
    this.host = undefined;
    this.place?.silence();
    this.isLeaving = true;
    this.gate.bypass();
    this.tenure.end();
  }

  /** The lock, the store or the engine is gone. */
  lost(): void {
    this.#owner.depose(this);
  }

  /** Resolves when the store is released. */
  async end(): Promise<void> {
    this.isOver = true;
    this.#stopServing();
    const closed = this.instance && shut(this.instance);
    this.tenure.end();
    await closed;
  }

  /** Ends all sessions. Commands that are waiting at the gate do not run. */
  #stopServing(): void {
    this.place?.end();
    this.host?.end();
    this.place = this.host = undefined;
  }
}

/** Ends an engine, and releases its store. */
export async function shut(instance: Instance): Promise<void> {
  const { persistence } = instance;
  persistence?.abandon();
  // The engine may be running, and may have caused this itself.
  await Promise.resolve();
  instance.close();
  await Promise.resolve(persistence?.store.close()).catch(() => {});
}
