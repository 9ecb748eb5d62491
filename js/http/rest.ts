// Upstash's REST protocol: one `fetch(request)` for Node, Deno and Workers.
//
//   POST /                 ["SET", "a", "1"]       → {"result":"OK"}
//   /set/a/1?EX=100        a command in the path; a body is its last argument before those of the query
//   POST /pipeline         [["SET", …], ["GET", …]] → [{"result":…}, {"error":…}]
//   POST /multi-exec       the same, as one transaction
//   /subscribe/chat        server-sent events: `data: message,chat,hello`; also /psubscribe
//   GET /metrics           figures for Prometheus
//   GET /                  says what this is
//
// Every request has a session of its own, in RESP2's shapes. Commands that need a connection that stays are refused.
import type { Cachelet } from "../client/client.js";
import { ReplyError } from "../errors/index.js";
import { APART, contextOf, isApart, type RequestContext, share } from "../database/requests.js";
import { isMarked } from "../client/marks.js";
import { type Arg, concat, type Reply } from "../resp/codec.js";
import { encode } from "../resp/text.js";
import { isPreflight, preflight, READABLE } from "./cors.js";
import { events } from "./events.js";
import { isForeign, isOpen, isSecret } from "./guard.js";
import { BodyReader, itemOf } from "./json.js";
import { metrics } from "./metrics.js";
import { type Answer, bodyOf, type Call, queryOf, tokenOf } from "./request.js";
import { ABOUT, EVENTS, failure, inPath, json, nameOf, OCTETS, refusal, refuseSession, SYNCED, TEXT, textOf } from "./rest-protocol.js";

export type { Answer, Call } from "./request.js";
export {
  /** @deprecated {@link restHandler} reads requests by itself. */
  bodyOf,
  /** @deprecated {@link restHandler} reads requests by itself. */
  queryOf,
  /** @deprecated {@link restHandler} reads requests by itself. */
  tokenOf,
  /** @deprecated {@link restHandler} refuses what is too long by itself. */
  tooLong,
} from "./request.js";
export { upgradeWebSocket, type UpgradeOptions } from "./websocket.js";

const NO_BYTES = new Uint8Array();

/** How a database is served over HTTP. */
export interface RestOptions {
  /** The token that may do everything; a function is asked at every request. `null` asks for none: for tests, or behind other protection. */
  token: string | null | (() => string | null);
  /** A token that may only read. */
  readOnlyToken?: string;
  /**
   * With `token: null`: a request is the default user's, may do what ACL allows that user, and presents its password as a
   * token unless it has none. Without this, and with a token, a request may do everything.
   */
  asDefaultUser?: boolean;
  /** Longest body that is accepted, in bytes; 10 MiB by default, as at Upstash. */
  maxBody?: number;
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
  readonly #options: RestOptions;
  readonly #maxBody: number;
  #db: Cachelet | undefined;
  readonly #open: (context?: RequestContext) => Promise<Cachelet>;
  readonly #flags = new Map<string, ReadonlySet<string>>();
  /** The session that asks about commands. */
  #session = -1;

  constructor(source: Source, options: RestOptions) {
    if (options.token === undefined) throw new TypeError("the token option is required. Pass token: null to disable authentication");
    if (options.token === "" || options.readOnlyToken === "") throw new TypeError("token and readOnlyToken must not be empty");
    this.#open = typeof source === "function" ? share(source) : async () => source;
    this.#options = options;
    this.#maxBody = options.maxBody ?? 10 << 20;
  }

  /** Answers one request; never rejects. */
  async answer(call: Call): Promise<Answer> {
    let isGuarded = false;
    let answer: Answer;
    try {
      isGuarded = await this.#isGuarded(call);
      if (isGuarded && isPreflight(call)) return preflight(call);
      const duty = { owes: false };
      answer = await this.#answer(call, isGuarded, duty);
      // Under `appendfsync always` an answer is given when what it acknowledges is durable.
      await this.#db?.instance.persistence?.acknowledged(duty.owes);
    } catch (error) {
      answer = failure(error);
    }
    return { ...answer, headers: { ...answer.headers, ...SYNCED, ...(isGuarded ? READABLE : {}) } };
  }

  async #answer(call: Call, isGuarded: boolean, duty: Duty): Promise<Answer> {
    const { method } = call;
    if (method !== "GET" && method !== "POST" && method !== "PUT" && method !== "HEAD") return { status: 405, headers: { allow: "GET, POST, PUT, HEAD" }, body: null };
    const mark = call.target.indexOf("?");
    const path = mark < 0 ? call.target : call.target.slice(0, mark);
    if (path === "/" && (method === "GET" || method === "HEAD")) return { status: 200, headers: TEXT, body: ABOUT };
    const query = queryOf(mark < 0 ? "" : call.target.slice(mark + 1));

    const access = await this.#access(call, query, isGuarded);
    if ("status" in access) return access;
    const base64 = call.header("upstash-encoding")?.toLowerCase() === "base64";
    const format = call.header("upstash-response-format")?.toLowerCase() ?? "json";
    if (format !== "json" && format !== "resp2") return refusal(400, `ERR invalid response format: ${format}`);
    const raw = format === "resp2";
    if (raw && base64) return refusal(400, "ERR base64 encoding is not permitted with the resp2 response format");
    const body = method === "POST" || method === "PUT" ? await call.body(this.#maxBody) : NO_BYTES;
    const db = await this.#open(call.context);
    this.#db = db;
    const isAlone = isApart(db.instance, call.context);
    const endpoint = path.replace(/\/+$/, "").toLowerCase();

    if (endpoint === "/pipeline" || endpoint === "/multi-exec") {
      const transaction = endpoint === "/multi-exec";
      const what = transaction ? "transaction" : "pipeline";
      const rows = new BodyReader(textOf(body), `${what} request`).commands();
      if (rows.length === 0) return refusal(400, `ERR empty ${what} request`);
      const session = new RequestSession(db, this, access, duty);
      try {
        if (transaction) return transact(session, rows, base64);
        if (raw) return { status: 200, headers: OCTETS, body: concat(rows.map((row) => session.raw(row))) as Uint8Array<ArrayBuffer> };
        const items = rows.map((row) => itemOf(row.length === 0 ? new ReplyError("ERR empty pipeline command") : session.run(row, base64), base64));
        return json(200, `[${items.join(",")}]`);
      } finally {
        session.close();
      }
    }

    if (endpoint === "/metrics" && method === "GET") {
      const session = new RequestSession(db, this, access, duty);
      try {
        return { status: 200, headers: { "content-type": "text/plain; version=0.0.4; charset=utf-8" }, body: metrics((...args) => session.ask(args), db.instance.door.now()) };
      } finally {
        session.close();
      }
    }

    const args = path === "/" || path === "" ? new BodyReader(textOf(body), "command").command() : inPath(path, body, query);
    const name = nameOf(args);
    if (name === "") return refusal(400, "ERR empty command");
    if ((name === "subscribe" || name === "psubscribe") && path !== "/") {
      // Their client sends the channels in the path, and an empty JSON array as the body.
      const channels = inPath(path, NO_BYTES, []).slice(1);
      if (channels.length === 0) return refusal(400, `ERR wrong number of arguments for '${name}' command`);
      if (isAlone) return refusal(400, `ERR ${APART}`);
      return { status: 200, headers: EVENTS, body: events(db, access.password, name, channels) };
    }
    const session = new RequestSession(db, this, access, duty);
    try {
      if (raw) {
        const reply = session.raw(args);
        return { status: reply[0] === 0x2d ? 400 : 200, headers: OCTETS, body: reply };
      }
      const reply = session.run(args, base64);
      return json(reply instanceof ReplyError ? 400 : 200, itemOf(reply, base64));
    } finally {
      session.close();
    }
  }

  /** The token that may do everything. */
  #wanted(): string | null {
    const { token } = this.#options;
    return typeof token === "function" ? token() : token;
  }

  /** Whether a request needs a token, or a password. */
  async #isGuarded(call: Call): Promise<boolean> {
    return this.#wanted() !== null || (this.#options.asDefaultUser === true && !isOpen(await this.#open(call.context)));
  }

  /** What the caller may do, or the answer that says it may do nothing. */
  async #access(call: Call, query: readonly [string, string][], isGuarded: boolean): Promise<Access | Answer> {
    const { readOnlyToken, asDefaultUser } = this.#options;
    if (!isGuarded) {
      if (isForeign(call.header, call.host)) return refusal(403, "NOPERM cross-origin requests require a token");
      return { reads: false, ...(asDefaultUser ? { password: "" } : {}) };
    }
    const presented = tokenOf(call, query);
    if (presented !== undefined) {
      const wanted = this.#wanted();
      if (wanted !== null && isSecret(presented, wanted)) return { reads: false };
      if (readOnlyToken !== undefined && isSecret(presented, readOnlyToken)) return { reads: true };
      if (wanted === null && asDefaultUser && isPassword(await this.#open(call.context), presented)) return { reads: false, password: presented };
    }
    return refusal(401, "WRONGPASS invalid or missing auth token");
  }

  /** Why a command may not run; `undefined` when it may. */
  refuse(db: Cachelet, access: Access, args: readonly Arg[]): ReplyError | undefined {
    const name = nameOf(args);
    let flags = this.#flagsOf(db, name);
    const refused = refuseSession(args, flags.has("blocking"));
    if (refused) return refused;
    if (!access.reads) return undefined;
    if (!flags.has("readonly") && args.length > 1) flags = this.#flagsOf(db, `${name}|${textOf(args[1]!).toLowerCase()}`);
    if (isMarked(args, "harmless") || (flags.has("readonly") && !flags.has("admin") && !isMarked(args, "allKeys"))) return undefined;
    return new ReplyError(`NOPERM this user has no permissions to run the '${name.slice(0, 128)}' command`);
  }

  #asking(db: Cachelet): number {
    if (this.#session < 0) this.#session = db.instance.door.open(true);
    return this.#session;
  }

  /** The flags that a command is declared with; none for an unknown one, which the engine refuses by itself. */
  #flagsOf(db: Cachelet, name: string): ReadonlySet<string> {
    const known = this.#flags.get(name);
    if (known) return known;
    const info = db.instance.call(this.#asking(db), ["COMMAND", "INFO", name]);
    const entry = Array.isArray(info) ? info[0] : null;
    const flags = new Set(Array.isArray(entry) ? (entry[2] as string[]) : []);
    // Unknown names are not kept: there is no end of them.
    if (Array.isArray(entry)) this.#flags.set(name, flags);
    return flags;
  }
}

/** What a token allows. */
interface Access {
  /** It may only read. */
  reads: boolean;
  /** The default user's password: the request is that user's. Without it the request is nobody's and bound by no rule. */
  password?: string;
}

/** Whether the engine takes this password for the default user's; a refusal is logged and counted there. */
function isPassword(db: Cachelet, presented: string): boolean {
  const { instance } = db;
  const session = instance.door.open(true);
  try {
    return !(instance.call(session, ["AUTH", "default", presented]) instanceof ReplyError);
  } finally {
    instance.door.end(session);
  }
}

/** Whether a request changed what is not durable yet, though that is promised. */
interface Duty {
  owes: boolean;
}

/** One request's session: a client in this program that speaks RESP2. */
class RequestSession {
  readonly #id: number;

  constructor(readonly db: Cachelet, readonly rest: Rest, readonly access: Access, readonly duty: Duty) {
    this.#id = db.instance.door.open(true);
    // Upstash's own programs give their scripts a flag that no other server has.
    db.instance.door.rarely((engine) => engine.allow_key_locking(this.#id));
    const user = access.password === undefined ? [] : ["AUTH", "default", access.password];
    const reply = db.instance.call(this.#id, ["HELLO", 2, ...user]);
    if (!(reply instanceof ReplyError)) return;
    // The password changed since it was asked for.
    this.close();
    throw reply;
  }

  /** Runs a command; `binary` keeps bulk strings as bytes. */
  run(args: readonly Arg[], binary: boolean): Reply {
    const refused = this.rest.refuse(this.db, this.access, args);
    if (refused) return refused;
    const reply = this.db.instance.call(this.#id, args, binary);
    this.#note();
    return reply === undefined ? new ReplyError(`ERR Command is not available: '${nameOf(args)}' would block. Use RESP over TCP or WebSocket`) : reply;
  }

  /** Runs a command of the server's own, whatever the token allows; throws its error. */
  ask(args: readonly Arg[]): Reply {
    const reply = this.db.instance.call(this.#id, args);
    if (reply instanceof ReplyError) throw reply;
    return reply!;
  }

  /** Runs a command and returns its reply as RESP2. */
  raw(args: readonly Arg[]): Uint8Array<ArrayBuffer> {
    const refused = args.length === 0 ? new ReplyError("ERR empty command") : this.rest.refuse(this.db, this.access, args);
    if (refused) return encode(`-${refused.message}\r\n`) as Uint8Array<ArrayBuffer>;
    const { instance } = this.db;
    let reply = new Uint8Array();
    instance.work(() => (reply = instance.door.callRaw(this.#id, args) as Uint8Array<ArrayBuffer>));
    this.#note();
    return reply as Uint8Array<ArrayBuffer>;
  }

  #note(): void {
    const { closed, persistence, door } = this.db.instance;
    if (persistence && !closed) this.duty.owes ||= door.owes(this.#id);
  }

  close(): void {
    if (!this.db.instance.closed) this.db.instance.door.end(this.#id);
  }
}

/** Runs the commands as one transaction: all of their replies, or one error when it was discarded. */
function transact(session: RequestSession, rows: readonly string[][], base64: boolean): Answer {
  session.run(["MULTI"], false);
  for (const row of rows) {
    const reply = row.length === 0 ? new ReplyError("ERR empty command") : session.run(row, false);
    if (reply instanceof ReplyError) return refusal(400, `EXECABORT Transaction discarded because of: ${reply.message}`);
  }
  const replies = session.run(["EXEC"], base64);
  if (replies instanceof ReplyError) return refusal(400, replies.message);
  return json(200, `[${(replies as Reply[]).map((reply) => itemOf(reply, base64)).join(",")}]`);
}
