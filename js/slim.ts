// The exports of `cachelet/slim`, except the functions that open a database. Only the engine differs from `cachelet`,
// so the client types omit the commands that it lacks. scripts/slim.mjs generates an entry point for each platform.
import type { Multi, Pipeline, AsyncMulti, AsyncPipeline } from "./client/chain.js";
import { Cachelet as Client } from "./client/client.js";
import { AsyncClient as PromisingClient } from "./client/portable.js";
import type { LeftOut } from "./generated/slim.js";

export * from "./index.js";
export type { LeftOut } from "./generated/slim.js";

/** Makes the omitted commands uncallable, while the client stays assignable to the full client type. */
type Without = { readonly [Name in LeftOut]: never };

interface Views<B> {
  binary(): Cachelet<Uint8Array>;
  client(): Cachelet<B>;
  asyncClient(): AsyncClient<B>;
  pipeline(): Pipeline<B> & Without;
  multi(): Multi<B> & Without;
}

interface AsyncViews<B> {
  binary(): AsyncClient<Uint8Array>;
  pipeline(): AsyncPipeline<B> & Without;
  multi(): AsyncMulti<B> & Without;
}

/** The synchronous client. See `Cachelet` in `cachelet`. */
export type Cachelet<B = string> = Without & Views<B> & Client<B>;
export const Cachelet: typeof Client = Client;

/** The async client. See `AsyncClient` in `cachelet`. */
export type AsyncClient<B = string> = Without & AsyncViews<B> & PromisingClient<B>;
export const AsyncClient: typeof PromisingClient = PromisingClient;
