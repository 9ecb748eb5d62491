// The RPC between the clients and objects of a cluster: its calls, its addressing and its compatibility checks.
import { ReplyError } from "../../errors/index.js";
import type { Revocation } from "../../http/scoped/revocation.js";
import type { Arg } from "../../resp/codec.js";
import type { Cursor, Piece } from "../backup/source.js";
import type { BackupStatus } from "../backup/status.js";
import { DEPLOY_SAME_RELEASE, requireRpc, type RpcReplies, type StubOptions, stubOptions } from "../rpc.js";
import type { ReshardFailure, Wake } from "./map.js";
import type { Report } from "./map-recovery.js";
import type { Region } from "./regions.js";
import type { Position, Update } from "./replica.js";
import type { ReplyWindow } from "./reply-window.js";
import type { Batch, Pull } from "./shard.js";
import type { SlotTable } from "./table.js";
import type { WitnessRecord, WitnessUpdate } from "./witness.js";

/**
 * The version of the cluster's RPC and of its stored state. Two releases run at once during a deploy, so raise it only
 * for a change that the previous release would misread. An optional field needs no new version.
 */
export const CLUSTER_VERSION = 1;

/** The first argument of every call. */
export interface ClusterName {
  readonly name: string;
  /** The number of shards if this call creates the cluster. */
  readonly shards: number;
  readonly locationHint?: string | undefined;
  readonly jurisdiction?: string | undefined;
  readonly ratelimitPrefix?: string | undefined;
  /** The caller's {@link CLUSTER_VERSION}. */
  readonly version?: number | undefined;
}

/** The members of a Durable Object ID that Cachelet uses. */
export interface ObjectId {
  readonly jurisdiction?: string | undefined;
  equals(other: unknown): boolean;
}

/** The methods of a Durable Object namespace that Cachelet uses. */
export interface ObjectNamespace {
  idFromName(name: string): ObjectId;
  idFromString(id: string): unknown;
  get(id: unknown, options?: StubOptions): unknown;
  jurisdiction(name: string): ObjectNamespace;
}

/** Commands for a shard. */
export interface Run {
  readonly commands: readonly (readonly Arg[])[];
  /** The epoch of the caller's slot table. */
  readonly epoch: number;
  readonly resp2: boolean;
  readonly window?: ReplyWindow | undefined;
}

/** The replies, and the table under which the commands ran if it may differ from the caller's. */
export interface Ran {
  readonly replies: RpcReplies;
  readonly table?: SlotTable;
  /** Set if a replica forwarded the read to its shard. */
  readonly isPassedOn?: true;
  /** Set if that shard refuses to be copied, so the caller should read from it directly. */
  readonly isUnreplicated?: true;
}

/** A shard's statistics. */
export interface ShardFigures {
  readonly keys: number;
  /** The size of the engine's memory in bytes, including free space. */
  readonly memory: number;
  /** The bytes in use. */
  readonly usedMemory: number;
}

/** The state of a resharding. */
export interface Progress {
  readonly isBusy: boolean;
  /** The latest error of each shard whose move is not progressing. */
  readonly problems: [shard: number, why: string][];
  readonly failure?: ReshardFailure;
  /** Describes an incomplete restore. */
  readonly problem?: string;
}

/** The calls that an object of a cluster accepts. */
export interface MemberCalls {
  /** With `acceptsBare`, the result may be the replies alone, which RPC returns faster. */
  run(index: number, run: Run, acceptsBare?: true): Promise<Ran | RpcReplies>;
  read(index: number, run: Run, region: Region, maxStale: number): Promise<Ran>;
  update(index: number, region: Region, position: Position): Promise<Update>;
  /** Carries messages to the shard that owns their channels in the table of this epoch. See messages.ts. */
  publish(index: number, epoch: number, messages: Uint8Array): Promise<void>;
  /** `isRestored` is set if the shard has followed the map to other slots than those it has keys for. */
  figures(index: number): Promise<ShardFigures & { readonly isRestored?: true }>;
  learn(index: number, table: SlotTable): Promise<boolean>;
  take(index: number, table: SlotTable, move: number): Promise<number | undefined>;
  pull(index: number, table: SlotTable, pull: Pull): Promise<Batch | undefined>;
  table(wake?: Wake): Promise<SlotTable>;
  report(index: number, sealBelow?: number): Promise<Report | undefined>;
  recheck(index: number): Promise<void>;
  revoke(revocation: Revocation): Promise<void>;
  witness(update?: WitnessUpdate): Promise<WitnessRecord | undefined>;
  fence(move: number, attempt: number): Promise<SlotTable>;
  reshard(shards: number): Promise<SlotTable>;
  progress(): Promise<Progress>;
  /** Throws unless the shard owns all of the cursor's slots. */
  backupPiece(index: number, epoch: number, cursor: Cursor): Promise<Piece | undefined>;
  /** For shard 0. */
  backupStatus(status: BackupStatus): Promise<void>;
}

/** A stub of an object of a cluster. */
export interface MemberStub {
  readonly id: unknown;
  cacheletCluster<M extends keyof MemberCalls>(
    cluster: ClusterName,
    call: M,
    ...args: Parameters<MemberCalls[M]>
  ): ReturnType<MemberCalls[M]>;
  cacheletAttach(
    cluster: ClusterName,
    index: number,
    epoch: number,
    slots: readonly number[] | undefined,
    write: (bytes: Uint8Array, table?: SlotTable) => void,
    ended: () => void,
  ): unknown;
  fetch(request: Request): Promise<Response>;
  durable(): Promise<void>;
}

/** Deriving an ID takes two hashes. Unlike stubs, IDs can be shared between requests. */
const ids = new WeakMap<ObjectNamespace, Map<string, unknown>>();
const MAX_CACHED_IDS = 2_048;

function idOf(namespace: ObjectNamespace, name: string): unknown {
  let cached = ids.get(namespace);
  if (!cached || cached.size > MAX_CACHED_IDS) ids.set(namespace, (cached = new Map()));
  let id = cached.get(name);
  if (!id) cached.set(name, (id = namespace.idFromName(name)));
  return id;
}

/** Creates a stub for a shard, for its replica in `region`, for the map or for the witness. */
export function stubOf(
  namespace: ObjectNamespace,
  cluster: ClusterName,
  which: number | "map" | "witness",
  { region, isRetry }: { region?: Region | undefined; isRetry?: boolean | undefined } = {},
): MemberStub {
  const { name, jurisdiction } = cluster;
  const locationHint = region ?? cluster.locationHint;
  const place = jurisdiction === undefined ? namespace : namespace.jurisdiction(jurisdiction);
  const objectName = `${name}:${which}${region ? `@${region}` : ""}`;
  const id = place === namespace ? idOf(namespace, objectName) : place.idFromName(objectName);
  return requireRpc<MemberStub>(place.get(id, stubOptions(locationHint, isRetry)), "cacheletCluster");
}

/** Refuses a caller with another version. */
export function checkCaller({ version }: ClusterName): void {
  if (version === CLUSTER_VERSION) return;
  throw new ReplyError(
    `ERR the caller has cluster version ${version ?? "none"}, but this object supports only version ${CLUSTER_VERSION}. ${DEPLOY_SAME_RELEASE}`,
  );
}

/** Refuses state that a newer release has stored. State without a number has version 1. */
export function checkStoredVersion(version = 1): void {
  if (version <= CLUSTER_VERSION) return;
  throw new ReplyError(
    `ERR this object's stored state has cluster version ${version}, but this object supports only version ${CLUSTER_VERSION}. Deploy the newer Cachelet release to the Worker that exports its class`,
  );
}

/** Refuses a client that would store keys under other names than the cluster's other clients do. */
export function checkRouting({ name, ratelimitPrefix }: ClusterName, table: SlotTable): void {
  if (ratelimitPrefix === table.ratelimitPrefix) return;
  throw new ReplyError(
    table.ratelimitPrefix === undefined
      ? `ERR cluster "${name}" was created without ratelimitPrefix, which cannot be added later. Remove the option, or create a cluster with another name`
      : `ERR cluster "${name}" was created with ratelimitPrefix: "${table.ratelimitPrefix}". Pass the same option to every cluster() call`,
  );
}
