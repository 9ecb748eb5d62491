// Handles the cluster RPC of a Durable Object, which is a shard, the map, the witness or a read replica. Its first
// caller decides which.
//
//   name:0 … name:N-1    the shards, each with an engine
//   name:map             the slot table
//   name:witness         a copy of the slot table, which reveals a restore of the map
//   name:0@apac          a read replica, which stores nothing
//
// The cluster state is one SQLite row. It is committed in the same transaction as the database's writes, before any
// reply leaves the object.
import type { Connection, Instance } from "../../database/instance.js";
import { slotsText } from "../../database/slots.js";
import { concat, type Reply } from "../../resp/codec.js";
import { encode } from "../../resp/text.js";
import type { Arg } from "../../engine/types.js";
import { ReplyError } from "../../errors/index.js";
import type { Part } from "../../http/reply-streams.js";
import type { ScopedHub } from "../../http/scoped/hub.js";
import type { Revocation } from "../../http/scoped/revocation.js";
import type { ObjectStorage } from "../../storage/durable-object.js";
import { sleep } from "../../timing/timers.js";
import { type BackupSource, type Cursor, type Piece, readPiece } from "../backup/source.js";
import type { BackupStatus } from "../backup/status.js";
import { discardHotKeys } from "../object/hot-keys.js";
import { asBytesOrStream, asRpcReplies } from "../object/replies.js";
import { RevocationTable } from "../object/revocations.js";
import type { Settings } from "../object/settings.js";
import type { RpcReplies } from "../rpc.js";
import { clusterSource } from "./backup-source.js";
import { ClusterMap, type MapState, type Wake } from "./map.js";
import { mapCalls } from "./map-calls.js";
import type { Report } from "./map-recovery.js";
import { MessageRouter } from "./messages.js";
import { decoded } from "./own-keys.js";
import {
  checkCaller,
  checkRouting,
  checkStoredVersion,
  CLUSTER_VERSION,
  type ClusterName,
  type MemberCalls,
  type MemberStub,
  type ObjectId,
  type ObjectNamespace,
  type Progress,
  type Ran,
  type Run,
  stubOf,
} from "./peers.js";
import type { Region } from "./regions.js";
import { Feeds, type Position, ReadReplica, type Update } from "./replica.js";
import { withinWindow } from "./reply-window.js";
import { type Batch, type Pull, Shard, type ShardState } from "./shard.js";
import { type BatchHost, ShardBatches, startsWith } from "./shard-batches.js";
import { EngineSlots } from "./slots.js";
import { isWithin, ownerOf, type Range, rangesOf, type SlotTable } from "./table.js";
import { TableCheck } from "./table-check.js";
import { forbidRestore, updatedRecord, type WitnessRecord, type WitnessUpdate } from "./witness.js";

export type { ClusterName, MemberCalls, ObjectNamespace } from "./peers.js";

/** Finds the namespace of the object with this ID among the Worker's bindings and `ctx.exports`. */
function namespaceOf({ env, exports, id }: MemberHost): ObjectNamespace {
  for (const binding of [env, exports].flatMap((bindings) => Object.values(bindings ?? {}) as ObjectNamespace[])) {
    // A service binding appears to have every method, so only the class identifies a namespace.
    if (!/^(?:Loopback)?DurableObjectNamespace$/.test(binding?.constructor?.name)) continue;
    try {
      binding.idFromString(String(id));
      return binding;
    } catch {
      // Its objects are of another class.
    }
  }
  throw new ReplyError(
    "ERR cluster shards cannot reach each other. Add a Durable Object binding for their class to the Worker that exports it, or enable ctx.exports",
  );
}

/** The services that a member needs from its Durable Object. */
export interface MemberHost extends BatchHost {
  readonly storage: ObjectStorage;
  readonly env: unknown;
  /** `ctx.exports`, if the Worker's compatibility date has it. */
  readonly exports?: unknown;
  readonly id: unknown;
  readonly instance: Instance;
  readonly scoped: ScopedHub;
  readonly settings: Settings;
  /** Opens another engine, which stores and evicts nothing. */
  openInMemory(): Instance;
  /** Ensures that the alarm fires at this time or earlier. */
  ringBy(at: number): void;
  /** Called when this object has stored a slot table as the map. */
  onMapStored(): void;
  /** Adds the status of the cluster's backups to this object's INFO. */
  showBackups(status: BackupStatus): void;
}

/** The stored cluster state of an object. */
export interface Membership {
  /** The {@link CLUSTER_VERSION} that wrote it. */
  readonly version?: number;
  readonly cluster: ClusterName;
  readonly map?: MapState;
  readonly shard?: ShardState;
  readonly witness?: WitnessRecord;
}

const CREATE = "CREATE TABLE IF NOT EXISTS cachelet_cluster (part INTEGER PRIMARY KEY, state TEXT)";

/** Reads an object's cluster state, if it has one. Throws if a newer release wrote it. */
export function membershipOf({ sql }: ObjectStorage): Membership | undefined {
  try {
    const [row] = sql.exec("SELECT state FROM cachelet_cluster").toArray();
    const membership = row && (JSON.parse(row["state"] as string) as Membership);
    checkStoredVersion(membership?.version);
    return membership;
  } catch (error) {
    if (/no such table/.test(String(error))) return undefined;
    throw error;
  }
}

/** The delay of the alarm that resumes the map's work if it crashes during a round. */
const RESUME_AFTER_MS = 7_000;

/** The delay between two rounds of the map. */
const ROUND_DELAY_MS = 20;

const CLOCK = {
  now: () => Date.now(),
  pause: sleep,
};

const MOVED = encode("-MOVED ");

/** Whether a caller with a table of `epoch` needs this one. A map without its witness can use an epoch twice. */
const needsTable = (table: SlotTable, epoch: number, replies: readonly Uint8Array[]) =>
  table.epoch !== epoch || replies.some((reply) => startsWith(reply, MOVED));

/** Refuses a call for a move that has ended. Without an error, a restored map would repeat it forever, with no backoff. */
function checkIsOpen(move: number, ofCaller: SlotTable, own: SlotTable): void {
  if (ofCaller.epoch < own.epoch && !own.moves.some(({ id }) => id === move))
    throw new ReplyError("ERR this move has already ended. If this persists, the map object was restored alone");
}

/** A session, such as a subscription, that must reconnect to another shard when its slots move. */
interface SlotSession {
  /** The slots that the session depends on. */
  readonly ranges: readonly Range[];
  end(): void;
}

export class Member implements Omit<MemberCalls, "run" | "read"> {
  readonly #host: MemberHost;
  readonly #cluster: ClusterName;
  #stored: Membership;
  #namespace: ObjectNamespace | undefined;
  #map: ClusterMap | undefined;
  #shard: Shard | undefined;
  #tableCheck: TableCheck | undefined;
  #slots: EngineSlots | undefined;
  #batches: ShardBatches | undefined;
  #messages: MessageRouter | undefined;
  #feeds: Feeds | undefined;
  #replica: ReadReplica | undefined;
  #creatingShard: Promise<Shard> | undefined;
  /** The map has asked for a new check, so a table that a new shard is waiting for may be out of date. */
  #mustRecheck = false;
  #resharding: Promise<unknown> = Promise.resolve();
  readonly #sessions = new Set<SlotSession>();

  constructor(host: MemberHost, stored: Membership) {
    // Without stored state, `cluster` comes from the first caller.
    if (!stored.shard && !stored.map && !stored.witness) checkCaller(stored.cluster);
    this.#host = host;
    this.#stored = stored;
    // A caller that uses `namespace.jurisdiction()` names none, but this object's bindings are unrestricted.
    const jurisdiction = (host.id as ObjectId).jurisdiction ?? stored.cluster.jurisdiction;
    this.#cluster = { ...stored.cluster, jurisdiction, version: CLUSTER_VERSION };
    if (stored.shard) this.#shard = this.#makeShard();
    else if (stored.witness) forbidRestore(host.storage, stored.cluster.name);
    else if (stored.map) {
      this.#map = this.#makeMap();
      if (this.#map.isBusy) host.ringBy(Math.max(Date.now(), this.#map.nextRoundAt));
    }
  }

  /** Handles an RPC from a client or another object. */
  call(caller: ClusterName, name: keyof MemberCalls, args: unknown[]): Promise<unknown> {
    checkCaller(caller);
    if (name === "run") return this.#run(caller, ...(args as Parameters<MemberCalls["run"]>));
    if (name === "read") return this.#read(caller, ...(args as Parameters<MemberCalls["read"]>));
    if (typeof this[name] !== "function")
      throw new ReplyError(
        `ERR unknown cluster call "${name}". Deploy the newer Cachelet release to the Worker that exports this object's class`,
      );
    return (this[name] as (...args: unknown[]) => Promise<unknown>)(...args);
  }

  #save(part: Pick<Membership, "map" | "shard" | "witness">): void {
    const stored = { version: CLUSTER_VERSION, cluster: this.#cluster, ...part };
    const { sql } = this.#host.storage;
    const write = () =>
      sql.exec("INSERT OR REPLACE INTO cachelet_cluster VALUES (0, ?)", JSON.stringify(stored)).toArray();
    try {
      write();
    } catch (error) {
      if (!/no such table/.test(String(error))) throw error;
      sql.exec(CREATE).toArray();
      write();
    }
    this.#stored = stored;
  }

  /**
   * Creates a stub for another object of the cluster. Stubs are not cached, because one that has failed stays broken.
   */
  #stubOf(which: number | "map" | "witness", isRetry?: boolean): MemberStub {
    return stubOf((this.#namespace ??= namespaceOf(this.#host)), this.#cluster, which, { isRetry });
  }

  #makeMap(): ClusterMap {
    return new ClusterMap({
      load: () => this.#stored.map,
      save: (map) => {
        this.#save({ map });
        this.#host.onMapStored();
      },
      wake: () => this.#host.ringBy(Date.now()),
      now: CLOCK.now,
      ...mapCalls(
        this.#cluster,
        (which) => this.#stubOf(which),
        () => this.#derivesOwnId(),
      ),
    });
  }

  #makeShard(first?: { index: number; table: SlotTable }, isFromMap = false): Shard {
    const cluster = this.#cluster;
    const map = (isRetry?: boolean) => this.#stubOf("map", isRetry);
    const slots = (this.#slots = new EngineSlots(this.#host.instance, cluster.name, (table, index) =>
      this.#endMovedSessions(table, index),
    ));
    const shard = new Shard(
      {
        ...CLOCK,
        slots,
        load: () => this.#stored.shard,
        save: (shard) => this.#save({ shard }),
        map: {
          table: (wake, isRetry) => map(isRetry).cacheletCluster(cluster, "table", wake),
          fence: (move, attempt) => map().cacheletCluster(cluster, "fence", move, attempt),
        },
        pull: (shard, table, pull) => this.#pullFrom(shard, table, pull),
        random: () => crypto.randomUUID(),
      },
      first,
    );
    this.#tableCheck = new TableCheck(shard, CLOCK, isFromMap);
    this.#messages = new MessageRouter(this.#host.instance, shard, cluster, (index) => this.#stubOf(index));
    return shard;
  }

  /**
   * Pulls a batch. A shard without slots receives no FUNCTION LOAD, CONFIG SET or ACL command, so it gets the libraries
   * and settings along with its first slots. See settings-changes.ts.
   */
  async #pullFrom(other: number, table: SlotTable, pull: Pull): Promise<Batch | undefined> {
    const batch = await this.#stubOf(other).cacheletCluster(this.#cluster, "pull", other, table, pull);
    // A source without a cluster version does not refuse this call, and its export could lack keys.
    if (batch && batch.isHeld === undefined)
      throw new ReplyError(
        `ERR shard ${other} runs an incompatible Cachelet release. The move resumes after the deploy`,
      );
    const shard = this.#shard!;
    const isJoining = rangesOf(shard.table, shard.index).length === 0;
    if (batch?.settings && isJoining) this.#host.settings.adopt(batch.settings);
    if (batch?.functions && isJoining) await this.#call("FUNCTION", "RESTORE", batch.functions, "FLUSH");
    if (batch?.revocations) new RevocationTable(this.#host.storage).addAll(batch.revocations);
    if (batch?.hotKeys) this.#takeHotKeys(batch.hotKeys, pull.move);
    return batch;
  }

  /** Continues counting the keys of a move. A shard without slots has missed any HOTKEYS START or RESET. */
  #takeHotKeys(session: Uint8Array, move: number): void {
    const { table, index } = this.#shard!;
    const { door } = this.#host.instance;
    const ranges = table.moves.find(({ id }) => id === move)?.ranges;
    if (!ranges) return;
    if (rangesOf(table, index).length === 0) discardHotKeys(door);
    // A failure must not stop the move. HOTKEYS GET then shows that this shard has no session.
    if (session.length > 0) door.rarely((engine) => engine.import_hot_keys(session, slotsText(ranges)));
  }

  async #call(...args: Arg[]): Promise<Reply> {
    const reply = decoded((await this.#host.run([args], false)).replies[0]!);
    if (reply instanceof ReplyError) throw reply;
    return reply;
  }

  /**
   * Returns this object's shard, and creates it if necessary. Without `table`, a new shard fetches one from the map.
   */
  #asShard(index: number, table?: SlotTable): Shard | Promise<Shard> {
    if (this.#map) throw new ReplyError("ERR this object holds a cluster's slot map. Access it through cluster()");
    if (this.#shard) return this.#shard;
    if (table) return (this.#shard = this.#makeShard({ index, table }));
    return (this.#creatingShard ??= this.#stubOf("map")
      .cacheletCluster(this.#cluster, "table", { shard: index, firstAttempt: Date.now() })
      .then((table) => (this.#shard ??= this.#makeShard({ index, table }, !this.#mustRecheck)))
      .finally(() => (this.#creatingShard = undefined)));
  }

  /** Returns a promise if this object is a shard that must ask the map before it serves a client. See table-check.ts. */
  checkTable(epoch?: number): Promise<void> | undefined {
    return this.#tableCheck?.beforeServing(epoch);
  }

  ownsSlot(slot: number): boolean {
    return this.#shard !== undefined && slot >= 0 && ownerOf(this.#shard.table, slot) === this.#shard.index;
  }

  /** While slots are held for a move, resolves when that ends. */
  get hold(): Promise<void> | undefined {
    return this.#shard?.settled;
  }

  /** The shard, once it may serve a client whose table has this epoch. */
  async #forClient(index: number, epoch?: number): Promise<Shard> {
    const shard = await this.#asShard(index);
    await this.checkTable(epoch);
    return shard;
  }

  /** The shard, for a call from the map or another shard, which carries `table` unless it only asks for this shard's. */
  async #forPeer(index: number, table?: SlotTable): Promise<Shard> {
    const shard = await this.#asShard(index, table);
    await this.#tableCheck!.beforePeerCall(table?.epoch ?? -1);
    return shard;
  }

  #asMap(): ClusterMap {
    if (this.#shard) throw new ReplyError("ERR this object is a shard of a cluster. Access it through cluster()");
    return (this.#map ??= this.#makeMap());
  }

  async #openMap(): Promise<ClusterMap> {
    const map = this.#asMap();
    const { shards, ratelimitPrefix } = this.#cluster;
    await map.open(shards, ratelimitPrefix);
    return map;
  }

  /** Whether the map reaches itself by its name, and therefore the shards that clients use. */
  #derivesOwnId(): boolean {
    return String(this.#stubOf("map").id) === String(this.#host.id);
  }

  async #run(caller: ClusterName, index: number, run: Run, acceptsBare?: true): Promise<Ran | RpcReplies> {
    const { commands, resp2 } = run;
    // `#tableOf` sends no commands.
    const shard = await (commands.length === 0 ? this.#forPeer(index) : this.#forClient(index, run.epoch));
    checkRouting(caller, shard.table);
    const isLevelWithMap = await shard.meet(run.epoch);
    // A caller adopts an older table, so it gets one only if the whole cluster seems to have been restored.
    const mayRewind = run.epoch <= shard.table.epoch || (isLevelWithMap && (await this.#isLevelWithShardZero(shard)));
    const epoch = mayRewind ? run.epoch : shard.table.epoch;
    this.#feeds?.prune();
    this.#batches ??= new ShardBatches(this.#host, shard, this.#slots!);
    const round = this.#messages!.round;
    const { part, table } = await this.#batches.run(commands, resp2, run.window);
    // The caller's next message on the same channel must not overtake those of this batch.
    const delivered = this.#messages!.deliveredSince(round);
    if (delivered) await delivered;
    const isBare = acceptsBare && !needsTable(table, epoch, part.replies);
    return isBare ? asRpcReplies(part, this.#host.queue.streams) : this.#ran(part, table, epoch);
  }

  /** Whether shard 0, which takes part in nearly every resharding, has no newer table than this shard. */
  async #isLevelWithShardZero(shard: Shard): Promise<boolean> {
    const first = shard.index === 0 ? shard.table : await this.#tableOf(0).catch(() => undefined);
    return first !== undefined && first.epoch <= shard.table.epoch;
  }

  #ran(part: Part, table: SlotTable, epoch: number): Ran {
    const update = needsTable(table, epoch, part.replies) ? { table } : {};
    return { replies: asBytesOrStream(part, this.#host.queue.streams), ...update };
  }

  async #read(caller: ClusterName, index: number, run: Run, region: Region, maxStale: number): Promise<Ran> {
    const cluster = this.#cluster;
    this.#replica ??= new ReadReplica(this.#host.openInMemory(), cluster.name, index, (position) =>
      this.#stubOf(index).cacheletCluster(cluster, "update", index, region, position),
    );
    const found = this.#replica.read(run.commands, run.epoch, run.resp2, maxStale);
    if (found) {
      checkRouting(caller, found.table);
      const replies = run.window ? withinWindow(run.commands, found.replies, run.window) : found.replies;
      return this.#ran({ replies }, found.table, run.epoch);
    }
    const { replies, table } = (await this.#stubOf(index).cacheletCluster(caller, "run", index, run)) as Ran;
    const { isRefused } = this.#replica;
    return { replies, ...(table ? { table } : {}), isPassedOn: true, ...(isRefused ? { isUnreplicated: true } : {}) };
  }

  async update(index: number, region: Region, position: Position): Promise<Update> {
    const shard = await this.#forClient(index);
    // Held slots may already belong to another shard, which may have accepted writes to them.
    for (let held = shard.settled; held; held = shard.settled) await held;
    return (this.#feeds ??= new Feeds(this.#host.instance)).next(region, position, shard.table, index);
  }

  async publish(index: number, epoch: number, messages: Uint8Array): Promise<void> {
    const shard = await this.#forClient(index, epoch);
    await shard.meet(epoch);
    await this.#messages!.receive(epoch, messages);
  }

  /**
   * Registers a session on this shard, and returns a function that unregisters it. `end` is called when one of `slots`
   * moves away. `slots` defaults to all slots of the shard.
   */
  async attach(
    index: number,
    epoch: number,
    slots: readonly number[] | undefined,
    end: () => void,
    caller: ClusterName,
  ): Promise<() => void> {
    checkCaller(caller);
    const shard = await this.#forClient(index, epoch);
    checkRouting(caller, shard.table);
    await shard.meet(epoch);
    // The session's commands follow its client's earlier batches.
    await this.#host.queue.inTurn(() => {});
    const session = { ranges: slots?.map((slot): Range => [slot, slot]) ?? rangesOf(shard.table, index), end };
    this.#sessions.add(session);
    return () => void this.#sessions.delete(session);
  }

  /**
   * Makes a session's input wait for holds and table checks, as other commands do, so that its commands never get
   * TRYAGAIN. `end` is called if a check fails.
   */
  pausedByHolds(session: Connection, end: () => void): Connection {
    const obstacle = () => this.#shard!.settled ?? this.checkTable();
    const backlog: Uint8Array[] = [];
    const resume = async (held: Promise<void> | undefined) => {
      for (; held; held = obstacle()) await held;
      if (backlog.length > 0) session.receive(concat(backlog.splice(0)));
    };
    return {
      receive(bytes) {
        if (backlog.push(bytes) > 1) return;
        const held = obstacle();
        if (held) resume(held).catch(end);
        else session.receive(backlog.pop()!);
      },
      drained: () => session.drained(),
      close() {
        backlog.length = 0;
        session.close();
      },
    };
  }

  /** Returns a function for one session's output. It yields the current table on the first call and after each change. */
  tableUpdates(): () => SlotTable | undefined {
    let sent: SlotTable | undefined;
    return () => (sent === this.#slots!.table ? undefined : (sent = this.#slots!.table));
  }

  /** Ends the sessions whose slots have moved away. */
  #endMovedSessions(table: SlotTable, index: number): void {
    this.#host.scoped.retainSlots((slot) => ownerOf(table, slot) === index);
    if (this.#sessions.size === 0) return;
    const own = rangesOf(table, index);
    for (const session of this.#sessions) {
      if (session.ranges.every(([first, last]) => own.some((range) => range[0] <= first && last <= range[1]))) continue;
      this.#sessions.delete(session);
      session.end();
    }
  }

  async figures(index: number): ReturnType<MemberCalls["figures"]> {
    const shard = await this.#forClient(index);
    const { instance } = this.#host;
    const { keys: allKeys, usedMemory } = instance.stats();
    const keys = shard.hasOthers ? this.#slots!.count(rangesOf(shard.table, index)) : allKeys;
    const isRestored = shard.hasProvisionalSlots && shard.report().confirmedEpoch >= 0;
    return { keys, memory: instance.door.memory, usedMemory, ...(isRestored ? { isRestored } : {}) };
  }

  /** The cluster's keys, if this object is its map. */
  get backupSource(): BackupSource | undefined {
    const map = this.#stored.map && this.#map;
    return (
      map &&
      clusterSource(
        this.#cluster,
        () => map.currentTable(),
        (index) => this.#stubOf(index),
      )
    );
  }

  async backupPiece(index: number, epoch: number, cursor: Cursor): Promise<Piece | undefined> {
    const shard = await this.#forClient(index, epoch);
    await shard.meet(epoch);
    if (!isWithin([[cursor.first, cursor.last]], rangesOf(shard.table, index)))
      throw new ReplyError(`ERR shard ${index} no longer owns the slots ${cursor.first}-${cursor.last}`);
    return readPiece(this.#host.instance, cursor);
  }

  async backupStatus(status: BackupStatus): Promise<void> {
    // Without its stored membership, the object would take the status for that of its own backups.
    await this.#asShard(0);
    this.#host.showBackups(status);
  }

  async learn(index: number, table: SlotTable): Promise<boolean> {
    return (await this.#forPeer(index, table)).learn(table);
  }

  async take(index: number, table: SlotTable, move: number): Promise<number | undefined> {
    const shard = await this.#forPeer(index, table);
    checkIsOpen(move, table, shard.table);
    return shard.take(table, move);
  }

  async pull(index: number, table: SlotTable, pull: Pull): Promise<Batch | undefined> {
    const shard = await this.#asShard(index, table);
    await this.#tableCheck!.beforeExporting(table.epoch);
    checkIsOpen(pull.move, table, shard.table);
    // Only a last pull can begin a hold. See shard-batches.ts.
    const give = () => shard.give(table, pull);
    const batch = pull.isLast ? await this.#host.queue.inTurn(give) : give();
    const { settings, storage, instance } = this.#host;
    if (batch?.attempt === undefined) return batch?.number === 1 ? { ...batch, settings: settings.export() } : batch;
    return {
      ...batch,
      functions: (await this.#call("FUNCTION", "DUMP")) as Uint8Array,
      revocations: new RevocationTable(storage).list(),
      hotKeys: instance.door.rarely((engine) => engine.export_hot_keys()),
      settings: settings.export(),
    };
  }

  async table(wake?: Wake): Promise<SlotTable> {
    return (await this.#openMap()).currentTable(wake);
  }

  async report(_index: number, sealBelow?: number): Promise<Report | undefined> {
    return this.#shard?.report(sealBelow);
  }

  async recheck(): Promise<void> {
    this.#mustRecheck = true;
    this.#tableCheck?.invalidate();
    // Subscribers and blocked clients send nothing that would start the check. They reconnect, as after a restart.
    for (const session of this.#sessions) session.end();
    this.#host.scoped.retainSlots(() => false);
  }

  async revoke(revocation: Revocation): Promise<void> {
    this.#host.scoped.revoke(revocation);
  }

  async witness(update?: WitnessUpdate): Promise<WitnessRecord | undefined> {
    const witness = update && updatedRecord(this.#stored.witness, update);
    if (witness && witness !== this.#stored.witness) {
      this.#save({ witness });
      forbidRestore(this.#host.storage, this.#cluster.name);
    }
    return this.#stored.witness;
  }

  async fence(move: number, attempt: number): Promise<SlotTable> {
    return (await this.#openMap()).fence(move, attempt);
  }

  async reshard(shards: number): Promise<SlotTable> {
    const map = this.#asMap();
    // If the map cannot derive its own ID, the keys would move to objects that no client reads.
    if (!this.#derivesOwnId())
      throw new ReplyError(
        "ERR cannot reshard: the namespace given to cluster() derives other IDs than the objects' own binding. Pass the binding itself, with the name and jurisdiction options. No data was moved",
      );
    // Concurrent calls stay in order.
    const planned = this.#resharding.then(() => this.#checkMap(map, shards)).then(() => map.reshard(shards));
    this.#resharding = planned.catch(() => {});
    return planned;
  }

  /** The moves of a map that is behind its shards would never end, or would discard keys. */
  async #checkMap(map: ClusterMap, shards: number): Promise<void> {
    const own = () => map.table(this.#cluster.shards, this.#cluster.ratelimitPrefix);
    await this.#openMap();
    // Shard 0 takes part in every first resharding.
    if (own().epoch === 0 && (await this.#tableOf(0)).epoch > 0 && map.mayBeRecreated) await map.recover(own());
    await map.checkBeforeResharding(shards);
  }

  /** A shard returns its table to a caller whose epoch is lower. */
  async #tableOf(shard: number): Promise<SlotTable> {
    const run = { commands: [], epoch: -1, resp2: false };
    return ((await this.#stubOf(shard).cacheletCluster(this.#cluster, "run", shard, run)) as Ran).table!;
  }

  async progress(): Promise<Progress> {
    const map = await this.#openMap();
    const problem = await map.restoreProblem();
    const { problems, failure } = map;
    // No slot moves during a restore, whatever the restored map had planned.
    const isBusy = map.isBusy && !problem;
    return { isBusy, problems: [...problems], ...(failure ? { failure } : {}), ...(problem ? { problem } : {}) };
  }

  /**
   * Handles the alarm. If this object is the map, it advances the moves by one round.
   *
   * Calls nest at most 16 deep, and a new call continues from the latest request that its object has received. Shards call
   * the map back during a round, so a second round would start three levels deeper. Only a new alarm resets that depth,
   * and the count of subrequests with it.
   */
  async ring(): Promise<void> {
    const map = this.#map;
    if (!map?.isBusy) return;
    if (Date.now() < map.nextRoundAt) return this.#host.ringBy(map.nextRoundAt);
    this.#host.ringBy(Date.now() + RESUME_AFTER_MS);
    if (await map.round()) this.#host.ringBy(Math.max(Date.now() + ROUND_DELAY_MS, map.nextRoundAt));
  }
}
