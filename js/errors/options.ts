// Checks of the options that public functions take. A mistake throws an error that names the remedy.

/** A number of bytes, or a string with one of Redis' units: `"16mb"`. `k` is 1000 and `kb` is 1024, up to `g` and `gb`. */
export type Size = number | string;

/** Every option name of `T`. An object literal of this type does not compile if it lacks a name or has an extra one. */
export type OptionNames<T> = Record<keyof T, 1>;

const warned = new Set<string>();

/** Reports a failure that has no caller to throw to, unless the same warning was printed before. */
export function warnOnce(message: string): void {
  if (!warned.has(message)) console.warn(`cachelet: ${message}`);
  warned.add(message);
}

/**
 * Throws a TypeError unless `options` is undefined, or an object with only the names in `known`. Values are never
 * shown, because they may be secrets.
 *
 * @example
 * checkOptions<RemoteOptions>("connect", options, { cacheSize: 1, cacheBytes: 1, dial: 1 });
 */
export function checkOptions<T>(caller: string, options: T | undefined, known: NoInfer<OptionNames<T>>): void {
  if (options === undefined) return;
  // A promise or a URL has no names of its own, and would pass for empty options.
  if (typeof options !== "object" || options === null || Symbol.toStringTag in options) {
    throw new TypeError(`the options of ${caller}() must be an object, such as { ${Object.keys(known)[0]} }`);
  }
  for (const name of Object.keys(options)) {
    if (Object.hasOwn(known, name)) continue;
    const hint = "config" in known ? "Put Redis parameters in { config }. " : "";
    throw new TypeError(`${caller}() has no option "${name}". ${hint}Its options are ${Object.keys(known).join(", ")}`);
  }
}

/**
 * Throws a RangeError unless the option `name` is undefined or one of `choices`.
 *
 * @example
 * checkChoice("durability", options.durability, ["strict", "relaxed"]);
 */
export function checkChoice<T extends string>(name: string, value: T | undefined, choices: readonly T[]): void {
  if (value === undefined || choices.includes(value)) return;
  throw new RangeError(`invalid ${name} "${value}". Use one of: ${choices.join(", ")}`);
}

/**
 * Converts the size option `name` to bytes. Throws a RangeError if it is invalid.
 *
 * @example
 * toBytes("cacheBytes", options.cacheBytes ?? "64mb"); // 67108864
 */
export function toBytes(name: string, size: Size): number {
  const [, count, prefix = "", binary] = /^(\S+?) ?([kmg]?)(b?)$/.exec(String(size).trim().toLowerCase()) ?? [];
  const unit = (binary ? 1024 : 1000) ** " kmg".indexOf(prefix);
  const bytes = typeof size === "number" ? size : Math.floor(Number(count) * unit);
  if (!(bytes >= 0)) throw new RangeError(`invalid ${name} "${size}". Use bytes, or a size such as "16mb"`);
  return bytes;
}
