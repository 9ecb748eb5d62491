// The check of functions that need the engine itself, such as servers, and so cannot take an async client.
import type { Cachelet } from "./client.js";
import { isInProcess, wrongClient } from "./require-client.js";

/** Returns `db` if it is an in-process database. */
export function requireInProcess(caller: string, db: Cachelet): Cachelet {
  if (isInProcess(db)) return db;
  throw wrongClient(caller, "an in-process database from open() or openSync()", db, "");
}
