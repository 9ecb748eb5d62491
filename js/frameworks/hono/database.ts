// The first argument of every middleware: a client, or a function that returns one.
import type { Context } from "hono";
import { requireClient } from "../../client/require-client.js";
import type { AsyncClient, Cachelet } from "../../index.js";
import type { Database } from "./context.js";

/** Returns the function that finds a request's client. A client that is passed directly is checked at once. */
export function clientSource(caller: string, db: Database): (c: Context) => Cachelet | AsyncClient {
  if (typeof db === "function") return (c) => requireClient(caller, db(c));
  requireClient(caller, db);
  return () => db;
}
