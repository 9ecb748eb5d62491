// Keeps eviction from corrupting the import of an append-only file.
//
// Its commands build on each other. If a key is evicted between two of them, the second creates a fragment of the key. So
// `maxmemory` is lifted until the log has ended, as in Redis, and an import fails if keys are evicted all the same.
import type { Door } from "../engine/door.js";
import { Decoder } from "../resp/codec.js";
import { textOf } from "./items.js";

const parameter = (door: Door, name: string) => door.rarely((engine) => engine.parameter(name))!;

const mayEvict = (door: Door) => parameter(door, "maxmemory-policy") !== "noeviction";

/** The number of keys evicted so far, or 0 without an eviction policy. */
export function countEvictions(door: Door): number {
  if (!mayEvict(door)) return 0;
  // The import's own session may be in a transaction.
  const session = door.open(true);
  const info = textOf(new Decoder().reset(door.callRaw(session, ["INFO", "stats"])).read());
  door.end(session);
  return Number(/^evicted_keys:(\d+)/m.exec(info)?.[1]);
}

/** Lifts `maxmemory` if it could evict keys, and then returns a function that restores it. */
export function liftMaxmemory(door: Door): (() => void) | undefined {
  const limit = parameter(door, "maxmemory");
  if (limit === "0" || !mayEvict(door)) return undefined;
  door.configure("maxmemory", [0]);
  return () => {
    // CONFIG SET is allowed while a database is loading.
    if (!door.closed && parameter(door, "maxmemory") === "0") door.configure("maxmemory", [limit]);
  };
}
