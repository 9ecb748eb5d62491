// Checks the arguments of the public functions, so that a wrong one fails before any data is read.
import { TRAITS } from "../client/backend.js";
import { isInProcess, wrongClient } from "../client/require-client.js";
import { isBytes } from "../resp/bytes.js";

const isObject = (value: unknown): value is object => typeof value === "object" && value !== null;

/** Names the type of a value, but never its contents, which may be a URL with a password. */
function typeOf(value: unknown): string {
  if (!isObject(value)) return value === null ? "null" : typeof value;
  if (value instanceof Promise) return "a promise. Add await";
  return (value.constructor as { name?: string } | undefined)?.name ?? "object";
}

export function checkDatabase(caller: string, db: unknown, acceptsAsync = true): void {
  if (isInProcess(db)) return;
  if (!acceptsAsync)
    throw wrongClient(caller, "a database from open() or openSync()", db, "An async client needs importRdb()");
  if (!isObject(db) || !(TRAITS in db))
    throw wrongClient(caller, "a database from open(), or an async client of Cachelet", db);
}

export function checkSource(caller: string, source: unknown, acceptsAsync = true): void {
  if (isObject(source) && (Symbol.iterator in source || (acceptsAsync && Symbol.asyncIterator in source))) return;
  const iterable = acceptsAsync ? "a sync or async iterable of them, such as response.body" : "an iterable of them";
  throw new TypeError(`${caller}() expects the file as a Uint8Array or ${iterable}. Got ${typeOf(source)}`);
}

export function checkParts(caller: string, parts: unknown): void {
  if (!Array.isArray(parts)) throw new TypeError(`${caller}() expects an array of files. Got ${typeOf(parts)}`);
  for (const part of parts) checkSource(caller, part);
}

export function checkChunk(chunk: unknown): void {
  if (!isBytes(chunk)) throw new TypeError(`each chunk of an imported file must be a Uint8Array. Got ${typeOf(chunk)}`);
}

export function checkPattern({ match }: { match?: unknown }): void {
  if (match !== undefined && typeof match !== "string" && !isBytes(match))
    throw new TypeError(`importRdb() expects a glob pattern such as "user:*" as match. Got ${typeOf(match)}`);
}

export function checkProgress(caller: string, { onProgress }: { onProgress?: unknown }): void {
  if (onProgress !== undefined && typeof onProgress !== "function")
    throw new TypeError(`${caller}() expects a function as onProgress. Got ${typeOf(onProgress)}`);
}
