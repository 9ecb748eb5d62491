// The type and the checks of options that are a length of time.

/** A length of time: milliseconds, or a string such as `"30s"`, `"5m"`, `"2h"` or `"7d"`. `Infinity` means no limit. */
export type Duration = number | `${number}${"ms" | "s" | "m" | "h" | "d"}`;

const UNITS = { ms: 1, s: 1_000, m: 60_000, h: 3_600_000, d: 86_400_000 };

/** Converts a duration to whole milliseconds. Throws a RangeError if it is invalid. */
export function milliseconds(given: Duration, name: string): number {
  const [, count, unit] = /^(\d+(?:\.\d+)?)(ms|s|m|h|d)$/.exec(String(given)) ?? [];
  const ms = typeof given === "number" ? given : Number(count) * UNITS[unit as keyof typeof UNITS];
  if (!(ms >= 0))
    throw new RangeError(
      `${name} must be a number of milliseconds or a duration such as "30s", "5m", "2h" or "7d", got ${JSON.stringify(given)}`,
    );
  return ms === Infinity ? ms : Math.ceil(ms);
}

/**
 * Converts a duration that has a unit to milliseconds. Anything else is a count of `unitMs`, which the caller checks.
 * This is for options that were plain numbers in earlier releases, and so keep their own unit and limits.
 */
export const toMilliseconds = (given: Duration, name: string, unitMs = 1): number =>
  typeof given === "string" && Number.isNaN(Number(given)) ? milliseconds(given, name) : Number(given) * unitMs;
