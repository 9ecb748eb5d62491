// Checks of the options that public functions take. Mistakes are warnings rather than errors, because applications
// written for earlier releases pass such options and must keep running.

/** A number of bytes, or a string with one of Redis' units: `"16mb"`. `k` is 1000 and `kb` is 1024, up to `g` and `gb`. */
export type Size = number | string;

/** Every option name of `T`. An object literal of this type does not compile if it lacks a name or has an extra one. */
export type OptionNames<T> = Record<keyof T, 1>;

const warned = new Set<string>();

/** Prints a warning, unless the same one was printed before. */
export function warnOnce(message: string): void {
  if (!warned.has(message)) console.warn(`cachelet: ${message}`);
  warned.add(message);
}

/**
 * Warns once about each option that is not in `known`, and about a string in place of the options. Values are never
 * printed, because they may be secrets.
 *
 * @example
 * checkOptions<RemoteOptions>("connect", options, { cacheSize: 1, cacheBytes: 1, dial: 1 });
 */
export function checkOptions<T>(caller: string, options: T | undefined, known: NoInfer<OptionNames<T>>): void {
  if (typeof options === "string") {
    warnOnce(`${caller}() ignores a string in place of options${"storage" in known ? ". Use { storage }" : ""}`);
    return;
  }
  const hint = "config" in known ? ". Put CONFIG parameters in { config }" : "";
  for (const name of Object.keys(options ?? {})) {
    if (!(name in known)) warnOnce(`${caller}() ignores the unknown option "${name}"${hint}`);
  }
}

/**
 * Converts the size option `name` to bytes. An invalid string gives a warning and NaN, which the caller may reject.
 *
 * @example
 * toBytes("cacheBytes", options.cacheBytes ?? "64mb"); // 67108864
 */
export function toBytes(name: string, size: Size): number {
  if (typeof size !== "string") return size;
  const [, count, prefix, binary] = /^(.+?|)([kmg]?)(b?)$/s.exec(size.toLowerCase())!;
  const bytes = Math.floor(Number(count) * (binary ? 1024 : 1000) ** " kmg".indexOf(prefix!));
  if (!(bytes >= 0)) warnOnce(`invalid ${name} "${size}". Use a size such as "16mb"`);
  return bytes;
}
