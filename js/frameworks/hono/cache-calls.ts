// Numbers the calls of cache() that come from one place in the source. A function that creates several applications gives
// them the same handlers, so only the order of its calls tells their pages apart.
//
// All calls before the first request count together, because startup may await between them. After that, each tick counts
// by itself, so that an application that is created for each request always gets the same numbers.
import { soon } from "../../timing/timers.js";

const counts = new Map<string, number>();
let hasServed = false;

/** Returns the number of this call among those from `place`, starting at 1. */
export function numberCall(place: string): number {
  if (hasServed && counts.size === 0) soon(() => counts.clear());
  const count = (counts.get(place) ?? 0) + 1;
  counts.set(place, count);
  return count;
}

/** Call this when a middleware runs. Later calls belong to another instance of the application. */
export function restartNumbering(): void {
  hasServed = true;
  if (counts.size > 0) counts.clear();
}
