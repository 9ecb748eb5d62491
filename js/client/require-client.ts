// The check of every function that takes a client.
//
// Other Redis clients have methods of the same names, with other arguments and replies, so they would fail silently.
// `instanceof` would not do: a client may come from another release or copy of the package, or be the application's wrapper.
import { TRAITS } from "./backend.js";

type Members = Partial<Record<PropertyKey, unknown>> | null | undefined;

/** Members of ioredis and node-redis, and of `@upstash/redis`. A Durable Object stub appears to have every method. */
const FOREIGN_MEMBERS = ["sendCommand", "createScript"];

const REMOTE_HINT = "Pass the database or client from await open(), or from await connect(url) of cachelet/remote";

/** A mistake in the application. Code that continues without its database after other errors must rethrow it. */
export class WrongClientError extends TypeError {}

/** Whether `db` is the synchronous client. Only it has the engine, as `instance`. */
export const isInProcess = (db: unknown): db is { instance: object } => typeof (db as Members)?.instance === "object";

const isOwn = (db: Members): boolean => db?.[TRAITS] !== undefined || isInProcess(db);

const isForeign = (db: Members): boolean => !isOwn(db) && FOREIGN_MEMBERS.some((name) => db?.[name]);

/** Never shows the value, which may be a URL with a password. */
function describe(db: Members): string {
  if (db?.then) return "a promise. Await it first";
  if (isForeign(db)) return "another library's client";
  if (db?.binary) return db.instance ? "an in-process database" : "an async client";
  return db === null ? "null" : typeof db;
}

/** The error for a function that cannot use `db`. Pass an empty `hint` if a remote client would not do either. */
export const wrongClient = (caller: string, expected: string, db: unknown, hint = REMOTE_HINT): TypeError =>
  new WrongClientError(`${caller}() expects ${expected}, got ${describe(db as Members)}${hint && `. ${hint}`}`);

/** Returns `db` if it is a Cachelet client, or a wrapper that has the `method` on which the caller depends. */
export function requireClient<T>(caller: string, db: T, method: PropertyKey = "pipeline"): T {
  if (typeof (db as Members)?.[method] === "function" && !isForeign(db as Members)) return db;
  throw wrongClient(caller, "a Cachelet client", db);
}
