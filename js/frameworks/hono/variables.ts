// Notes which variables a response depends on. Earlier middleware may have put the visitor's language there, or a record
// that has changed since. A stored response is therefore served only while the variables that its handler read are equal.
import type { Context } from "hono";
import { fnv1a } from "../../resp/fnv.js";

/** A fingerprint for each variable, by name. */
export type Variables = Record<string, number>;

/** Hono's own middleware sets these again for each request, and handlers read them for logs and timings. */
export const PER_REQUEST_VARIABLES = ["requestId", "secureHeadersNonce", "metric"];

const isObject = (value: unknown): value is object => typeof value === "object" && value !== null;
const isFunction = (value: unknown): boolean => typeof value === "function";

const isCollection = (value: object): value is Iterable<unknown> =>
  [Array, Map, Set, Headers].some((type) => value instanceof type);

function holdsFunction(value: unknown, seen: Set<unknown>): boolean {
  if (!isObject(value) || ArrayBuffer.isView(value) || seen.has(value)) return false;
  seen.add(value);
  const members: unknown[] = isCollection(value) ? [...value] : Object.values(value);
  return members.some(isFunction) || members.some((member) => holdsFunction(member, seen));
}

/** Tells a client or a logger, whose state changes with every use, from a record. A plain object may hold both. */
function isService(value: object): boolean {
  const isPlain = [Object.prototype, null].includes(Object.getPrototypeOf(value) as object | null);
  return isPlain ? Object.values(value).some(isFunction) : holdsFunction(value, new Set());
}

function describe(value: unknown, seen: Set<unknown>): unknown {
  if (isFunction(value)) return "service";
  if (!isObject(value) || ArrayBuffer.isView(value)) return `${typeof value} ${String(value)}`;
  if (value instanceof Date || value instanceof URL) return value.toJSON();
  if (seen.has(value)) return "repeated";
  seen.add(value);
  if (isCollection(value)) return Array.from(value, (member) => describe(member, seen));
  return isService(value) ? "service" : describe(Object.entries(value), seen);
}

const fingerprint = (value: unknown): number => fnv1a(JSON.stringify(describe(value, new Set())));

/** Returns a record that gains each variable that is read from now on, with the value that it has now. */
export function watchVariables(c: Context): Variables {
  const earlier = new Map<unknown, unknown>(Object.entries(c.var));
  // A handler often uses the language only through a translator, a formatter or a renderer.
  const read: Variables = earlier.has("language") ? { language: fingerprint(earlier.get("language")) } : {};
  const unwatched = c.get;
  const get = (name: string): unknown => {
    if (!PER_REQUEST_VARIABLES.includes(name)) read[name] ??= fingerprint(earlier.get(name));
    return unwatched(name);
  };
  const getAll = (): object =>
    new Proxy(Reflect.get(Object.getPrototypeOf(c) as object, "var", c) as object, {
      get: (all, name): unknown =>
        typeof name === "symbol" || name in Object.prototype ? Reflect.get(all, name) : c.get(name),
      has: (all, name) => (typeof name === "string" && c.get(name) !== undefined) || name in all,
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
