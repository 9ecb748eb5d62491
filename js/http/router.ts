// The router of the Upstash REST API: CORS, authentication, routes and response formats. A backend runs the commands.
//
//   POST /                 ["SET", "a", "1"]        → {"result":"OK"}
//   /set/a/1?EX=100        A command in the path. A body is appended to it, followed by the query
//   POST /pipeline         [["SET", …], ["GET", …]] → [{"result":…}, {"error":…}]
//   POST /multi-exec       The same, as one transaction
//   /subscribe/chat        Server-sent events: `data: message,chat,hello`. Also /psubscribe
//   POST /revoke-tokens    {"user":"7"}             Revokes a user's scoped tokens
//   GET /metrics           Prometheus metrics, if the backend has them
//   GET /                  A description of the endpoint
import { type Size, toBytes } from "../errors/options.js";
import { ReplyError } from "../errors/index.js";
import type { Arg, Reply } from "../resp/codec.js";
import type { Access, Backend, BackendRequest, Format, Job, Step } from "./backend.js";
import { isPreflight, preflight, READABLE } from "./cors.js";
import { isForeign, isSecret } from "./guard.js";
import { BodyReader, itemOf } from "./json.js";
import { convertLibraryIn } from "./key-locking.js";
import { type Answer, type Call, NO_STORE, queryOf, tokenOf } from "./request.js";
import { ABOUT, EVENTS, failure, inPath, json, nameOf, OCTETS, refusal, TEXT, textOf } from "./rest-protocol.js";
import { parseRevocation, type Revocation, REVOKE_PATH } from "./scoped/revocation.js";
import { NO_SYNC_TOKEN, SYNC_HEADER } from "./sync-header.js";

const NO_BYTES = new Uint8Array();
const DEFAULT_MAX_BODY = 10 << 20;
const PROMETHEUS = { "content-type": "text/plain; version=0.0.4; charset=utf-8" };
const RESP_ERROR = 0x2d;

/** `RestOptions` documents these. */
interface RouterOptions {
  token: string | null | (() => string | null);
  readOnlyToken?: string;
  asDefaultUser?: boolean;
  maxBody?: Size;
}

/** Stores a revocation, and closes the connections that it concerns. */
export type Revoke = (revocation: Revocation) => void | Promise<void>;

type Query = readonly [string, string][];

export class Router {
  readonly #backend: Backend;
  readonly #options: RouterOptions;
  readonly #maxBody: number;
  readonly #revoke: Revoke | undefined;

  constructor(backend: Backend, options: RouterOptions, revoke?: Revoke) {
    this.#revoke = revoke;
    this.#backend = backend;
    this.#options = options;
    this.#maxBody = toBytes("maxBody", options.maxBody ?? DEFAULT_MAX_BODY);
  }

  /** Handles one request. It never rejects. */
  async answer(call: Call): Promise<Answer> {
    let needsToken = false;
    let answer: Answer;
    try {
      needsToken = this.#token() !== null || (await this.#needsOtherCredential(call));
      if (needsToken && isPreflight(call)) return preflight(call);
      answer = await this.#route(call, needsToken);
    } catch (error) {
      answer = failure(error);
    }
    const syncToken = call.sync?.token() ?? NO_SYNC_TOKEN;
    const headers = { [SYNC_HEADER]: syncToken, ...answer.headers, ...NO_STORE, ...(needsToken ? READABLE : {}) };
    return { ...answer, headers };
  }

  /** Handles a request from this process, which needs no token. It rejects with the errors that `answer` converts. */
  answerTrusted(call: Call): Promise<Answer> {
    return this.#route(call, false);
  }

  async #route(call: Call, needsToken: boolean): Promise<Answer> {
    const { method, target } = call;
    const hasBody = method === "POST" || method === "PUT";
    if (!hasBody && method !== "GET" && method !== "HEAD")
      return { status: 405, headers: { allow: "GET, POST, PUT, HEAD" }, body: null };
    const mark = target.indexOf("?");
    const path = mark < 0 ? target : target.slice(0, mark);
    if (path === "/" && !hasBody) return { status: 200, headers: TEXT, body: ABOUT };
    const query = queryOf(mark < 0 ? "" : target.slice(mark + 1));

    if (!needsToken && isForeign(call.header, call.host))
      return refusal(403, "NOPERM cross-origin requests require a token");
    const access =
      this.#accessByToken(call, query) ??
      (needsToken ? await this.#accessByPassword(call, query) : this.#anonymousAccess());
    if (!access) return refusal(401, "WRONGPASS invalid or missing auth token");
    const format = formatOf(call);
    const body = hasBody ? await call.body(this.#maxBody) : NO_BYTES;
    const endpoint = path.replace(/\/+$/, "").toLowerCase();
    if (endpoint === REVOKE_PATH && this.#revoke) {
      if (access.reads || this.#token() === null) return refusal(403, "NOPERM revoking requires the full token");
      await this.#revoke(parseRevocation(textOf(body)));
      return json(200, itemOf("OK", false));
    }
    const request = await this.#backend.open(access, call.context);
    const run = (kind: Job["kind"], steps: Step[]) => {
      call.sync?.willRun(steps);
      return (call.run ?? runWhole)({ request, kind, steps, format });
    };

    if (endpoint === "/pipeline") {
      const emptyError = format === "resp2" ? "ERR empty command" : "ERR empty pipeline command";
      return run("pipeline", stepsOf(request, body, "pipeline", emptyError));
    }
    if (endpoint === "/multi-exec")
      return run("transaction", stepsOf(request, body, "transaction", "ERR empty command"));
    if (endpoint === "/metrics" && method === "GET" && request.metrics) {
      call.beforeMetrics?.();
      return { status: 200, headers: PROMETHEUS, body: await request.metrics() };
    }

    const args: Arg[] =
      path === "/" || path === "" ? new BodyReader(textOf(body), "command").command() : inPath(path, body, query);
    const name = nameOf(args);
    if (name === "") return refusal(400, "ERR empty command");
    if ((name === "subscribe" || name === "psubscribe") && path !== "/") {
      // @upstash/redis sends the channels in the path, and an empty JSON array as the body.
      const channels = inPath(path, NO_BYTES, []).slice(1);
      if (channels.length === 0) return refusal(400, `ERR wrong number of arguments for '${name}' command`);
      return { status: 200, headers: EVENTS, body: request.subscribe(name, channels) };
    }
    return run("command", [stepOf(request, args)]);
  }

  /** The token that grants full access. */
  #token(): string | null {
    const { token } = this.#options;
    return typeof token === "function" ? token() : token;
  }

  async #needsOtherCredential(call: Call): Promise<boolean> {
    const { asDefaultUser, readOnlyToken } = this.#options;
    // A default user without a password must not make the read-only token optional.
    return (asDefaultUser === true && readOnlyToken !== undefined) || this.#needsPassword(call);
  }

  async #needsPassword(call: Call): Promise<boolean> {
    return this.#options.asDefaultUser === true && (await this.#backend.requiresPassword?.(call.context)) !== false;
  }

  /** A read-only token would restrict nothing if a request could gain write access by omitting it. */
  #anonymousAccess(): Access {
    return this.#options.asDefaultUser
      ? { reads: false, password: "" }
      : { reads: this.#options.readOnlyToken !== undefined };
  }

  #accessByToken(call: Call, query: Query): Access | undefined {
    const presented = tokenOf(call, query);
    if (presented === undefined) return undefined;
    const token = this.#token();
    if (token !== null && isSecret(presented, token)) return { reads: false };
    const { readOnlyToken } = this.#options;
    return readOnlyToken !== undefined && isSecret(presented, readOnlyToken) ? { reads: true } : undefined;
  }

  /** Where no token is configured, the default user's password takes its place. */
  async #accessByPassword(call: Call, query: Query): Promise<Access | undefined> {
    const password = tokenOf(call, query);
    if (password === undefined || this.#token() !== null) return undefined;
    // A user without a password accepts any.
    if (!(await this.#needsPassword(call))) return undefined;
    return (await this.#backend.acceptsPassword?.(password, call.context)) ? { reads: false, password } : undefined;
  }
}

function formatOf(call: Call): Format {
  const isBase64 = call.header("upstash-encoding")?.toLowerCase() === "base64";
  const format = call.header("upstash-response-format")?.toLowerCase() ?? "json";
  if (format === "json") return isBase64 ? "base64" : "json";
  if (format !== "resp2") throw new ReplyError(`ERR invalid response format: ${format}`);
  if (isBase64) throw new ReplyError("ERR base64 encoding is not permitted with the resp2 response format");
  return format;
}

/** Parses and checks the commands of a pipeline or a transaction. */
function stepsOf(request: BackendRequest, body: Uint8Array, kind: string, emptyError: string): Step[] {
  const commands = new BodyReader(textOf(body), `${kind} request`).commands();
  if (commands.length === 0) throw new ReplyError(`ERR empty ${kind} request`);
  return commands.map((args) => (args.length === 0 ? new ReplyError(emptyError) : stepOf(request, args)));
}

const stepOf = (request: BackendRequest, args: readonly Arg[]): Step => request.refuse(args) ?? convertLibraryIn(args);

async function runWhole({ request, kind, steps, format }: Job): Promise<Answer> {
  const isBase64 = format === "base64";
  if (kind === "transaction") return jsonList(await request.transact(steps, isBase64), isBase64);
  if (format === "resp2") {
    const bytes = await request.runRaw(steps);
    return octets(kind === "command" && bytes[0] === RESP_ERROR ? 400 : 200, bytes);
  }
  const replies = await request.run(steps, isBase64);
  if (kind === "pipeline") return jsonList(replies, isBase64);
  return json(replies[0] instanceof ReplyError ? 400 : 200, itemOf(replies[0]!, isBase64));
}

function jsonList(replies: readonly Reply[], isBase64: boolean): Answer {
  return json(200, `[${replies.map((reply) => itemOf(reply, isBase64)).join(",")}]`);
}

function octets(status: number, bytes: Uint8Array): Answer {
  return { status, headers: OCTETS, body: bytes as Uint8Array<ArrayBuffer> };
}
