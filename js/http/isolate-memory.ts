// Divides the memory of a Workers isolate. This module counts what each user of that memory holds, and tells it how much
// more it may take, given all the others:
//
//   engines with `maxstorage`   unload data above a target, which evicts no key and refuses no write
//   scoped connections          refuse further pages and names
//   a cluster's backlogs        make pipelines wait, and disconnect clients that do not read
//   reply streams               run their commands in smaller parts
//
// Wasm memory never shrinks, so only an engine's growth can be limited, and the others adapt to the engines.
import type { Instance } from "../database/instance.js";
import type { Door } from "../engine/door.js";
import { warnOnce } from "../errors/options.js";

const MB = 1 << 20;

const ISOLATE_BYTES = 128 << 20;

/** The rest of the isolate is for code and the ordinary JavaScript heap. */
const USABLE_BYTES = 120 << 20;

/** The replies that are handled at once. Joining and serializing them makes two more copies. */
export const MAX_BUFFERED_BYTES = 8 << 20;

/** What caches and backlogs may fill. It leaves room for the replies in transit, with their copies. */
const BUDGET_BYTES = USABLE_BYTES - 3 * MAX_BUFFERED_BYTES;

/** The most that a cluster's clients can ever have waiting, because a reply exists twice while it is encoded. */
export const MAX_QUEUED_BYTES = BUDGET_BYTES / 2;

/** Connections must work even if engines without `maxstorage` have taken everything. */
const MIN_SHARE_BYTES = MAX_BUFFERED_BYTES;

/** The scoped connections of one object may use this much if the isolate has it, whatever the `memoryLimit`. */
const MIN_SOCKET_BYTES = 24 << 20;
const MAX_SOCKET_BYTES = ISOLATE_BYTES / 2;

const WARNING_BYTES = USABLE_BYTES - MAX_BUFFERED_BYTES;

/** With less, an engine would write a page for almost every key. */
const MIN_TARGET = 2 << 20;
const NO_TARGET = 2 ** 32 - 1;

/** The JavaScript buffers of a busy engine and its store, and the growth that its next checkpoint causes. */
const ENGINE_OVERHEAD_BYTES = 2 << 20;

/** What a busy engine takes at the lowest target. */
const MIN_ENGINE_BYTES = 7 << 20;

/** The first engines cannot give memory back, so they leave room for this many in all. */
const EXPECTED_ENGINES = 10;

const clamp = (value: number, min: number, max: number): number => Math.min(Math.max(value, min), max);

/**
 * The memory that belongs to one engine. An object can disappear without notice, so its account is counted until its
 * engine is collected, and must refer to nothing.
 */
export class MemoryAccount {
  /** The engine's own limit, which is known once it opens. */
  memoryLimit = Infinity;
  engineBytes = 0;
  socketBytes = 0;
  streamBytes = 0;

  /** The limit for the object's scoped connections, which leaves its engine room to grow. */
  get socketLimit(): number {
    const share = clamp(USABLE_BYTES - this.memoryLimit, MIN_SOCKET_BYTES, MAX_SOCKET_BYTES);
    return clamp(USABLE_BYTES - sumOf(lastingBytes) + this.socketBytes, MIN_SHARE_BYTES, share);
  }
}

/** By name. A restarted object replaces its previous engine, which is garbage even if it has not been collected. */
const engines = new Map<string, { instance: WeakRef<Instance>; account: MemoryAccount }>();
const targets = new WeakMap<Door, number>();
let collector: FinalizationRegistry<undefined> | undefined;
let backlogBytes = 0;
let shrinkBacklogs: (() => void) | undefined;

const lastingBytes = (account: MemoryAccount): number => account.engineBytes + account.socketBytes;
const streamBytes = (account: MemoryAccount): number => account.streamBytes;

/** What an account takes from the budget. An engine that is nearly empty has little overhead. */
const chargedBytes = (account: MemoryAccount): number =>
  lastingBytes(account) + Math.min(account.engineBytes / 2, ENGINE_OVERHEAD_BYTES);

function sumOf(bytesOf: (account: MemoryAccount) => number): number {
  let sum = 0;
  for (const { account } of engines.values()) sum += bytesOf(account);
  return sum;
}

/** The memory that is left for further replies of streams. It can be negative. */
export const roomForStreams = (): number => USABLE_BYTES - sumOf(lastingBytes) - sumOf(streamBytes) - backlogBytes;

/** The memory that the objects leave for the backlogs of a cluster's clients together. */
export const backlogLimit = (): number =>
  clamp(BUDGET_BYTES - sumOf(chargedBytes) - sumOf(streamBytes), MIN_SHARE_BYTES, MAX_QUEUED_BYTES);

/** The memory that those backlogs hold. */
export const queuedBytes = (): number => backlogBytes;

/** Counts memory of a backlog, or releases it if `bytes` is negative. */
export function addQueuedBytes(bytes: number): void {
  backlogBytes += bytes;
}

/** Sets the function that enforces {@link backlogLimit} after an engine has grown. It runs in that engine's request. */
export function onBacklogLimitChange(shrink: () => void): void {
  shrinkBacklogs = shrink;
}

/** The data that fits in wasm memory of this size, beside the stack, buffers and fragmentation. */
const capacityOf = (memory: number): number => (memory * 7) / 8 - 4 * MB;

/**
 * The memory that an engine leaves for other engines, present and future, to reach their minimum. A large `memoryLimit`
 * says that the application expects few objects, so this never takes the memory that the largest limit allows.
 */
function reserveFor(own: MemoryAccount, accounts: readonly MemoryAccount[]): number {
  const others = accounts.filter((account) => account !== own);
  const taken = others.reduce((sum, account) => sum + Math.min(chargedBytes(account), MIN_ENGINE_BYTES), 0);
  const wanted = (EXPECTED_ENGINES - 1) * MIN_ENGINE_BYTES - taken - own.socketBytes;
  const largestLimit = Math.max(...accounts.map(({ memoryLimit }) => memoryLimit));
  return Math.max(Math.min(wanted, BUDGET_BYTES - largestLimit), 0);
}

/**
 * An engine may fill half of the memory that the others have `left`, as long as `reserve` stays free. Engines that grow
 * together get equal shares.
 */
function targetOf(door: Door, left: number, reserve: number): number {
  const share = Math.min(left / 2, capacityOf(left - reserve - ENGINE_OVERHEAD_BYTES));
  // Leaving its own memory unused would help no other engine. But if all of that could raise the target, each large
  // request would make room for more data, and the next one would grow the memory again.
  const capacity = capacityOf(door.memory);
  const owned = Math.max(Math.min(capacity, targets.get(door) ?? 0), capacity / 2);
  return Math.max(share, owned, MIN_TARGET);
}

/** Backlogs and streams do not lower the targets. They are brief, and nothing would raise the targets again. */
function rebalance(): void {
  const doors = new Map<MemoryAccount, Door>();
  for (const [name, entry] of engines) {
    const instance = entry.instance.deref();
    if (!instance || instance.closed) {
      engines.delete(name);
      continue;
    }
    entry.account.engineBytes = instance.door.memory;
    doors.set(entry.account, instance.door);
  }
  const total = sumOf(chargedBytes);
  const accounts = [...doors.keys()];
  for (const [account, door] of doors) {
    const left = BUDGET_BYTES - total + chargedBytes(account) - account.socketBytes;
    const target = targetOf(door, left, reserveFor(account, accounts));
    targets.set(door, target);
    door.rarely((engine) => engine.set_memory_target(Number(engine.parameter("maxstorage")) > 0 ? target : NO_TARGET));
  }
  shrinkBacklogs?.();
  if (sumOf((account) => account.engineBytes) > WARNING_BYTES) {
    warnOnce(
      `the Durable Objects in this isolate use over ${WARNING_BYTES / MB} MB of its ${ISOLATE_BYTES / MB} MB. ` +
        "At the limit, Cloudflare restarts all of them. Lower memoryLimit, or set maxstorage",
    );
  }
}

/** Counts an engine and its account until the engine is closed or collected, or another one takes its `name`. */
export function shareIsolateMemory(name: string, instance: Instance, account: MemoryAccount): void {
  // Compatibility dates before 2025-05-05 lack weak references, and nothing else shows that an object is gone.
  if (typeof WeakRef === "undefined") return;
  engines.set(name, { instance: new WeakRef(instance), account });
  (collector ??= new FinalizationRegistry(rebalance)).register(instance, undefined);
  instance.door.onGrowth = () => queueMicrotask(rebalance);
  rebalance();
}
