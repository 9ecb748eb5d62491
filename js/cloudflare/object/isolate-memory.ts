// Shares an isolate's memory between its objects. Wasm memory never shrinks, so only growth can be limited: each engine
// with `maxstorage` gets a target, above which it unloads data. A target evicts no key and refuses no write.
//
// Nothing says how many objects will follow, so an engine may fill half of what the others have left. Engines that grow
// together get equal shares, and idle ones reserve nothing.
import type { Instance } from "../../database/instance.js";
import type { Door } from "../../engine/door.js";
import { warnOnce } from "../../errors/options.js";

const MB = 1 << 20;

/** The rest of the isolate's 128 MB is for JavaScript, and for objects that start after this is used up. */
const BUDGET = 92 * MB;
const WARNING_BYTES = 112 * MB;

/** With less, an engine would write a page for almost every key. */
const MIN_TARGET = 2 * MB;
const NO_TARGET = 2 ** 32 - 1;

/** By name. A restarted object replaces its previous engine, which is garbage even if it has not been collected. */
const engines = new Map<string, WeakRef<Instance>>();
const targets = new WeakMap<Door, number>();
let collector: FinalizationRegistry<undefined> | undefined;

/** The data that fits in wasm memory of this size, beside the stack, buffers and fragmentation. */
const capacityOf = (memory: number): number => (memory * 7) / 8 - 2 * MB;

function targetOf(door: Door, total: number): number {
  const share = (BUDGET - (total - door.memory)) / 2;
  // Leaving its own memory unused would help no other engine. But if all of that could raise the target, each large
  // request would make room for more data, and the next one would grow the memory again.
  const capacity = capacityOf(door.memory);
  const owned = Math.max(Math.min(capacity, targets.get(door) ?? 0), capacity / 2);
  return Math.max(share, owned, MIN_TARGET);
}

function rebalance(): void {
  const doors: Door[] = [];
  for (const [name, reference] of engines) {
    const instance = reference.deref();
    if (instance && !instance.closed) doors.push(instance.door);
    else engines.delete(name);
  }
  const total = doors.reduce((sum, door) => sum + door.memory, 0);
  for (const door of doors) {
    const target = targetOf(door, total);
    targets.set(door, target);
    door.rarely((engine) => engine.set_memory_target(Number(engine.parameter("maxstorage")) > 0 ? target : NO_TARGET));
  }
  if (total > WARNING_BYTES) {
    warnOnce(
      `the Durable Objects in this isolate use over ${WARNING_BYTES / MB} MB of its 128 MB. ` +
        "At the limit, Cloudflare restarts all of them. Lower memoryLimit, or set maxstorage",
    );
  }
}

/** Counts an engine towards the isolate's memory until it is closed or collected, or another one takes its `name`. */
export function shareIsolateMemory(name: string, instance: Instance): void {
  // Compatibility dates before 2025-05-05 lack weak references, and nothing else shows that an object is gone.
  if (typeof WeakRef === "undefined") return;
  engines.set(name, new WeakRef(instance));
  (collector ??= new FinalizationRegistry(rebalance)).register(instance, undefined);
  instance.door.onGrowth = () => queueMicrotask(rebalance);
  rebalance();
}
