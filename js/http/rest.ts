// The Upstash REST API for one database: a `fetch(request)` handler for Node, Deno and Workers. router.ts lists the routes.
import { checkOptions, type Size } from "../errors/options.js";
import type { Cachelet } from "../client/client.js";
import type { ReplyError } from "../errors/index.js";
import { requireInProcess } from "../client/in-process.js";
import { contextOf, share } from "../database/requests.js";
import type { Arg } from "../resp/codec.js";
import type { Access } from "./backend.js";
import { EngineBackend } from "./engine-backend.js";
import { type Answer, bodyOf, type Call } from "./request.js";
import { type Revoke, Router } from "./router.js";

export type { Answer, Call } from "./request.js";
export { revokeTokens } from "./scoped/revocation.js";
export type { ScopeEntry } from "./scoped/scope.js";
export { createToken, type TokenOptions } from "./scoped/token.js";
export { type UpstashRequester, upstashRequester } from "./upstash-requester.js";
export { upgradeWebSocket, type UpgradeOptions } from "./websocket.js";

/** How a database is served over HTTP. */
export interface RestOptions {
  /** The token that may do everything; a function is asked at every request. `null` asks for none: for tests, or behind other protection. */
  token: string | null | (() => string | null);
  /** A token that can only read the keys that it names. With `token: null`, requests without a token have this access too, unless `asDefaultUser` is set. */
  readOnlyToken?: string;
  /**
   * With `token: null`: a request is the default user's, may do what ACL allows that user, and presents its password as a
   * token unless it has none. Without this, and with a token, a request may do everything.
   */
  asDefaultUser?: boolean;
  /** Maximum size of a request body, in bytes or as a string such as `"1mb"`. Default: 10 MiB, as at Upstash. */
  maxBody?: Size;
}

/** A database, or what opens it at the first request: Workers may not at module scope. */
export type Source = Cachelet | (() => Cachelet | Promise<Cachelet>);

/**
 * Makes the handler that serves `source`. In a Worker hand it the request's `ctx`, too: opening the database then goes on when the
 * visitor leaves who was the first.
 */
export function restHandler(source: Source, options: RestOptions): (request: Request, ...context: unknown[]) => Promise<Response> {
  const rest = new Rest(source, options);
  return async (request, ...given) => {
    const context = contextOf(given);
    const url = new URL(request.url);
    const { status, headers, body } = await rest.answer({
      method: request.method,
      target: url.pathname + url.search,
      host: url.host,
      header: (name) => request.headers.get(name),
      body: (most) => bodyOf(request, most),
      ...(context ? { context } : {}),
    });
    return new Response(body, { status, headers });
  };
}

/** The REST protocol over one database. */
export class Rest {
  readonly #backend: EngineBackend;
  readonly #router: Router;

  constructor(source: Source, options: RestOptions, revoke?: Revoke) {
    checkOptions("restHandler", options, { token: 1, readOnlyToken: 1, asDefaultUser: 1, maxBody: 1 });
    if (options.token === undefined) throw new TypeError("the token option is required. Pass token: null to disable authentication");
    if (options.token === "" || options.readOnlyToken === "") throw new TypeError("token and readOnlyToken must not be empty");
    const checked = (db: Cachelet) => requireInProcess("restHandler", db);
    if (typeof source !== "function") checked(source);
    this.#backend = new EngineBackend(typeof source === "function" ? share(async () => checked(await source())) : () => source);
    this.#router = new Router(this.#backend, options, revoke);
  }

  /** Answers one request; never rejects. */
  answer(call: Call): Promise<Answer> {
    return this.#router.answer(call);
  }

  /** Why a command may not run; `undefined` when it may. */
  refuse(db: Cachelet, access: Access, args: readonly Arg[]): ReplyError | undefined {
    return this.#backend.refuse(db, args) ?? (access.reads ? this.#backend.refuseReadOnly(db, args) : undefined);
  }
}
