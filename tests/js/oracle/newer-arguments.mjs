// @ts-check
// Arguments of the commands and options of Redis 8 and Valkey 9 that their grammar alone would rarely get right.

/** @typedef {import("./generate.mjs").Chance} Chance */

/** The digests of "a", "b" and "1", in either case, and two that are malformed. */
const DIGESTS = ["e6c632b61e964e1f", "575a0b1c44d8843f", "65CD25028F98F158", "abc", "z".repeat(16)];
const ODD_BOUNDS = [
  "9223372036854775807",
  "-9223372036854775808",
  "2.5",
  "-0.1",
  "inf",
  "-inf",
  "nan",
  "1e30",
  "a",
  "",
];
const TAKES_FIELD_OPTIONS = /^(hp?expire(at)?|hgetex|hsetex)$/;

/**
 * A value for the argument `name` of a command, or undefined if the general rules apply.
 * @param {Chance} chance
 * @param {string} command
 * @param {string} name
 * @returns {string | undefined}
 */
export function newerScalar(chance, command, name) {
  if (name.endsWith("-digest")) return chance.pick(DIGESTS);
  if (name === "pid" || name === "iid") return chance.percent(95) ? chance.pick(["p", "q"]) : "";
  // Long enough that no idempotency ID expires during a sequence.
  if (name === "idmp-duration") return chance.pick(["100", "5000", "86400", "86401", "0", "a"]);
  if (command !== "increx" || !name.endsWith("bound")) return undefined;
  return chance.percent(15) ? chance.pick(ODD_BOUNDS) : String(chance.below(12) - (name === "lowerbound" ? 8 : 2));
}

/**
 * The arguments after BYPOLYGON. The polygon may intersect itself, and spans at most a quarter of all longitudes.
 * @param {Chance} chance
 * @returns {string[]}
 */
export function polygon(chance) {
  const count = chance.percent(95) ? 3 + chance.below(5) : chance.below(3);
  const west = chance.below(27_000) - 18_000;
  const vertex = () => [(west + chance.below(9000)) / 100, (chance.below(17_000) - 8500) / 100];
  return [count, ...Array.from({ length: count }, vertex).flat()].map(String);
}

/**
 * Sometimes moves `FIELDS …`, the last part of a hash expiration command, in front of some of its options.
 * @template {{ argument: { optional?: boolean } }} Part
 * @param {Chance} chance
 * @param {string} command
 * @param {Part[]} parts
 * @returns {Part[]}
 */
export function reorderFieldOptions(chance, command, parts) {
  if (!TAKES_FIELD_OPTIONS.test(command) || !chance.percent(30)) return parts;
  const first = parts.findIndex(({ argument }) => argument.optional);
  const at = first + chance.below(parts.length - first);
  return [...parts.slice(0, at), ...parts.slice(-1), ...parts.slice(at, -1)];
}
