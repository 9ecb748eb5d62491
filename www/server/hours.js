// @ts-check
// Reads an object's hourly history from INFO, and adds it up by day.

const HOUR_MS = 3_600_000;

/** @typedef {{ at: number, hits: number, misses: number, evictions: number, keys: number, bytes: number }} Period `keys` and `bytes` are the size at its end. */

/** Returns `undefined` for a period without lookups. @param {Period} period */
export const hitRatio = ({ hits, misses }) => (hits + misses > 0 ? hits / (hits + misses) : undefined);

/** Returns the local midnight that starts a day, counted from the day of `at`. @param {number} at */
export function midnight(at, days = 0) {
  const date = new Date(at);
  return new Date(date.getFullYear(), date.getMonth(), date.getDate() + days).getTime();
}

/**
 * Returns every hour from the first record until now. An hour without a record was idle, and keeps the previous size.
 * @param {Map<string, string>} fields
 * @param {number} now
 */
export function hoursOf(fields, now) {
  /** @type {Map<number, Period>} */
  const records = new Map();
  for (const [name, line] of fields) {
    if (!/^hour_\d+$/.test(name)) continue;
    const values = new URLSearchParams(line.replaceAll(",", "&"));
    const [hits, misses, evictions, keys, bytes] = ["hits", "misses", "evictions", "keys", "bytes"].map(
      (field) => Number(values.get(field)) || 0,
    );
    const at = Number(name.slice("hour_".length)) * 1000;
    records.set(at, { at, hits, misses, evictions, keys, bytes });
  }
  /** @type {Period[]} */
  const hours = [];
  // The browser's clock may be behind.
  const end = Math.max(now, ...records.keys());
  for (let at = Math.min(...records.keys()); at <= end; at += HOUR_MS)
    hours.push(records.get(at) ?? { ...hours[hours.length - 1], at, hits: 0, misses: 0, evictions: 0 });
  return hours;
}

/** An hour belongs to the local day in which it starts. @param {Period[]} hours */
export function daysOf(hours) {
  /** @type {Map<number, Period>} */
  const days = new Map();
  for (const hour of hours) {
    const at = midnight(hour.at);
    const { hits = 0, misses = 0, evictions = 0 } = days.get(at) ?? {};
    const sums = { hits: hits + hour.hits, misses: misses + hour.misses, evictions: evictions + hour.evictions };
    days.set(at, { ...hour, ...sums, at });
  }
  return [...days.values()];
}
