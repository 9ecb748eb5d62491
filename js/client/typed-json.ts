// A view of a client for the JSON commands, whose arguments and results are values instead of JSON text.
import { isBytes } from "../resp/bytes.js";
import type { Arg } from "../resp/codec.js";
import { readText } from "../resp/text.js";
import { isInProcess, requireClient } from "./require-client.js";

/** A JSONPath. It can match any number of values, so results have one element for each match. */
export type JsonPath = `$${string}`;

/** The result of `JSON.TYPE`. */
export type JsonType = "object" | "array" | "string" | "integer" | "number" | "boolean" | "null";

/** Any client, with text or binary replies. */
interface Client {
  call(...args: Arg[]): unknown;
}

type Value = NonNullable<unknown> | null;

type Result<T, IsAsync extends boolean> = IsAsync extends true ? Promise<T> : T;

/** One result for each match, or null where the matched value has the wrong type. */
type Each<T, IsAsync extends boolean> = Result<(T | null)[], IsAsync>;

/** The methods of a JSON view. Type arguments are assertions: values are not validated. */
export interface JsonView<IsAsync extends boolean> {
  /** Returns a whole document, or `undefined` if the key does not exist. */
  get<T = unknown>(key: Arg): Result<T | undefined, IsAsync>;
  /** Returns the values that a path matches, or `undefined` if the key does not exist. */
  get<T = unknown>(key: Arg, path: JsonPath): Result<T[] | undefined, IsAsync>;
  /** Returns the matches of a path in each of several documents. */
  mget<T = unknown>(keys: readonly Arg[], path: JsonPath): Result<(T[] | undefined)[], IsAsync>;
  /** Sets the values at a path. Returns null if the parent is missing, or if `nx` or `xx` prevented the write. */
  set(key: Arg, path: JsonPath, value: Value, options?: { nx?: boolean; xx?: boolean }): Result<"OK" | null, IsAsync>;
  /** Sets values in several documents. */
  mset(writes: readonly { key: Arg; path: JsonPath; value: Value }[]): Result<"OK", IsAsync>;
  /** Applies a merge patch (RFC 7396), in which `null` deletes a member. */
  merge(key: Arg, path: JsonPath, patch: Value): Result<"OK" | null, IsAsync>;
  /** Deletes the values at a path, or the whole document, and returns how many it deleted. */
  del(key: Arg, path?: JsonPath): Result<number, IsAsync>;
  /** Empties arrays and objects and sets numbers to zero. Returns how many values changed. */
  clear(key: Arg, path?: JsonPath): Result<number, IsAsync>;
  /** Returns the types of the matches, or `undefined` if the key does not exist. */
  type(key: Arg, path: JsonPath): Result<JsonType[] | undefined, IsAsync>;
  /** Inverts booleans, and returns the new values. */
  toggle(key: Arg, path: JsonPath): Each<boolean, IsAsync>;
  /** Adds to numbers, and returns the new values. */
  numincrby(key: Arg, path: JsonPath, amount: number): Each<number, IsAsync>;
  /** Multiplies numbers, and returns the new values. */
  nummultby(key: Arg, path: JsonPath, factor: number): Each<number, IsAsync>;
  /** Appends to strings, and returns their new lengths in bytes. */
  strappend(key: Arg, path: JsonPath, text: string): Each<number, IsAsync>;
  /** Returns the lengths of strings in bytes. */
  strlen(key: Arg, path: JsonPath): Each<number, IsAsync>;
  /** Appends values to arrays, and returns their new lengths. */
  arrappend(key: Arg, path: JsonPath, ...values: Value[]): Each<number, IsAsync>;
  /** Inserts values before an index, and returns the new lengths. */
  arrinsert(key: Arg, path: JsonPath, index: number, ...values: Value[]): Each<number, IsAsync>;
  /** Returns the first index of a value in each array, or -1. */
  arrindex(key: Arg, path: JsonPath, value: Value, start?: number, stop?: number): Each<number, IsAsync>;
  /** Returns the lengths of arrays. */
  arrlen(key: Arg, path: JsonPath): Each<number, IsAsync>;
  /** Removes and returns an element of each array, by default the last. It is `undefined` where there is none. */
  arrpop<T = unknown>(key: Arg, path: JsonPath, index?: number): Result<(T | undefined)[], IsAsync>;
  /** Trims arrays to an inclusive range, and returns their new lengths. */
  arrtrim(key: Arg, path: JsonPath, start: number, stop: number): Each<number, IsAsync>;
  /** Returns the member names of objects. */
  objkeys(key: Arg, path: JsonPath): Each<string[], IsAsync>;
  /** Returns the numbers of members of objects. */
  objlen(key: Arg, path: JsonPath): Each<number, IsAsync>;
}

/** The JSON view of a synchronous client. */
export type TypedJson = JsonView<false>;

/** The JSON view of an async client. */
export type AsyncTypedJson = JsonView<true>;

/** Rejects the values that `JSON.stringify` would silently replace with `null` or `{}`. */
function checkValue(this: unknown, _name: string, value: unknown): unknown {
  const kind = Object.prototype.toString.call(value).slice("[object ".length, -1);
  const isKept =
    kind === "Number"
      ? Number.isFinite(Number(value))
      : ["Object", "Array", "String", "Boolean", "Null"].includes(kind) ||
        (kind === "Undefined" && !Array.isArray(this));
  if (isKept) return value;
  throw new TypeError(`JSON cannot represent ${kind === "Number" || kind === "Undefined" ? value : `a ${kind}`}`);
}

function stringify(value: unknown): string {
  if (value === undefined) throw new TypeError("JSON cannot represent undefined");
  return JSON.stringify(value, checkValue);
}

function checkPath(path: unknown): string {
  if (typeof path === "string" && path.startsWith("$")) return path;
  throw new TypeError(`expected a JSONPath that starts with $, such as "$.name", got ${JSON.stringify(path)}`);
}

/** Converts the bulk strings of a binary client's reply. */
function decode(reply: unknown): unknown {
  if (Array.isArray(reply)) return reply.map(decode);
  return isBytes(reply) ? readText(reply, 0, reply.length) : reply;
}

const parse = (text: unknown): unknown => (text === null ? undefined : JSON.parse(text as string));

const parseEach = (texts: unknown): unknown[] => (texts as unknown[]).map(parse);

/** RESP2 returns JSON text, and RESP3 an array. */
const readNumbers = (reply: unknown): unknown => (Array.isArray(reply) ? reply : parse(reply));

/** RESP3 wraps the result in one more array. */
function readTypes(reply: unknown): unknown {
  const types = Array.isArray(reply) && typeof reply[0] !== "string" && reply.length === 1 ? reply[0] : reply;
  return types ?? undefined;
}

const readBooleans = (flags: unknown): unknown =>
  (flags as unknown[]).map((flag) => (flag === null ? null : Boolean(flag)));

function createView(db: Client, isAsync: boolean): Record<keyof TypedJson, unknown> {
  /** Creates a method. On an async client it rejects instead of throwing, also for an invalid argument. */
  function method<A extends unknown[]>(
    name: string,
    encode: (...args: A) => unknown[],
    read = (reply: unknown) => reply,
  ) {
    const send = (args: A) => db.call(`JSON.${name}`, ...(encode(...args) as Arg[]));
    return isAsync ? async (...args: A) => read(decode(await send(args))) : (...args: A) => read(decode(send(args)));
  }
  const given = (...args: unknown[]) => args.filter((arg) => arg !== undefined);
  const at = (key: Arg, path: unknown, ...numbers: unknown[]) => [key, checkPath(path), ...given(...numbers)];
  const atOrRoot = (key: Arg, path?: unknown) => (path === undefined ? [key] : at(key, path));
  const withValues = (key: Arg, path: unknown, ...values: unknown[]) => [...at(key, path), ...values.map(stringify)];
  const withValue = (key: Arg, path: unknown, value: unknown) => withValues(key, path, value);
  return {
    get: method("GET", atOrRoot, parse),
    mget: method("MGET", (keys: Arg[], path: unknown) => [...[keys].flat(), checkPath(path)], parseEach),
    set: method("SET", (key: Arg, path: unknown, value: unknown, options: object = {}) => [
      ...withValue(key, path, value),
      ...Object.entries(options).flatMap(([name, isSet]) => (isSet ? [name] : [])),
    ]),
    mset: method("MSET", (writes: { key: Arg; path: unknown; value: unknown }[]) =>
      writes.flatMap(({ key, path, value }) => withValue(key, path, value)),
    ),
    merge: method("MERGE", withValue),
    del: method("DEL", atOrRoot),
    clear: method("CLEAR", atOrRoot),
    type: method("TYPE", at, readTypes),
    toggle: method("TOGGLE", at, readBooleans),
    numincrby: method("NUMINCRBY", withValue, readNumbers),
    nummultby: method("NUMMULTBY", withValue, readNumbers),
    strappend: method("STRAPPEND", withValue),
    strlen: method("STRLEN", at),
    arrappend: method("ARRAPPEND", withValues),
    arrinsert: method("ARRINSERT", (key: Arg, path: unknown, index: number, ...values: unknown[]) => [
      ...at(key, path, index),
      ...values.map(stringify),
    ]),
    arrindex: method("ARRINDEX", (key: Arg, path: unknown, value: unknown, start?: number, stop?: number) => [
      ...withValue(key, path, value),
      ...given(start ?? 0, stop),
    ]),
    arrlen: method("ARRLEN", at),
    arrpop: method("ARRPOP", at, parseEach),
    arrtrim: method("ARRTRIM", at),
    objkeys: method("OBJKEYS", at),
    objlen: method("OBJLEN", at),
  };
}

/**
 * Returns a view of a client for JSON documents, which takes and returns values instead of JSON text. It uses the
 * client's connection, and is synchronous if the client is.
 *
 * @example
 * const json = typedJson(db);
 * await json.set("user", "$", { name: "Ada", visits: 0 });
 * const [visits] = await json.numincrby("user", "$.visits", 1);
 */
export function typedJson<D extends Client>(db: D): D extends { instance: object } ? TypedJson : AsyncTypedJson;
export function typedJson(db: Client): object {
  // Every function has a `call()` too.
  requireClient("typedJson", db, typeof db === "function" ? "pipeline" : "call");
  return createView(db, !isInProcess(db));
}
