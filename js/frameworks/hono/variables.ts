// Notes which variables a response depends on. Earlier middleware may have put the visitor's language there, or a record
// that has changed since. A stored response is therefore served only while the variables that its handler read are equal.
import type { Context } from "hono";
import { fnv1a } from "../../resp/fnv.js";

/** A fingerprint for each variable, by name. */
export type Variables = Record<string, number>;

/** Hono's own middleware sets these again for each request, and handlers read them for logs and timings. */
export const PER_REQUEST_VARIABLES = ["requestId", "secureHeadersNonce", "metric"];

const isRecord = (value: object): boolean =>
  [Object.prototype, null].includes(Object.getPrototypeOf(value) as object | null) &&
  !Object.values(value).some((member) => typeof member === "function");

/** Objects with methods, such as clients and loggers, are all alike, because their state changes with every use. */
function describe(value: unknown, seen: Set<unknown>): unknown {
  if (typeof value === "function") return "service";
  if (typeof value !== "object" || value === null) return `${typeof value} ${String(value)}`;
  if (seen.has(value)) return "repeated";
  seen.add(value);
  if (value instanceof Date) return value.getTime();
  const isCollection = Array.isArray(value) || value instanceof Map || value instanceof Set;
  if (isCollection) return Array.from(value as Iterable<unknown>, (member) => describe(member, seen));
  return isRecord(value) ? describe(Object.entries(value), seen) : "service";
}

const fingerprint = (value: unknown): number => fnv1a(JSON.stringify(describe(value, new Set())));

/** Returns a record that gains each variable that is read from now on, with the value that it has now. */
export function watchVariables(c: Context): Variables {
  const earlier = new Map<unknown, unknown>(Object.entries(c.var));
  const read: Variables = {};
  const unwatched = c.get;
  const get = (name: string): unknown => {
    if (!PER_REQUEST_VARIABLES.includes(name)) read[name] ??= fingerprint(earlier.get(name));
    return unwatched(name);
  };
  const getAll = (): object =>
    new Proxy(Reflect.get(Object.getPrototypeOf(c) as object, "var", c) as object, {
      get: (all, name): unknown =>
        typeof name === "symbol" || name in Object.prototype ? Reflect.get(all, name) : c.get(name),
    });
  Object.defineProperties(c, {
    get: { value: get, configurable: true, writable: true },
    var: { get: getAll, configurable: true },
  });
  return read;
}

/** Returns the name of a variable that now has another value. */
export const changedVariable = (c: Context, variables: Variables): string | undefined =>
  Object.keys(variables).find((name) => fingerprint(c.get(name)) !== variables[name]);
