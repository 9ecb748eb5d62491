// Upstash's REST protocol in front of a whole cluster: what rest.ts is for one engine.
import { commandsOf } from "../../client/arguments.js";
import type { Executor } from "../../client/portable.js";
import { word } from "../../client/marks.js";
import { concat, type Reply } from "../../resp/codec.js";
import type { Arg } from "../../engine/types.js";
import { ReplyError } from "../../errors/index.js";
import { WAITING } from "../../generated/commands.js";
import { isPreflight, preflight, READABLE } from "../../http/cors.js";
import { encodeReply } from "../../resp/encode-reply.js";
import { isForeign, isSecret } from "../../http/guard.js";
import { BodyReader, itemOf } from "../../http/json.js";
import { type Answer, type Call, queryOf, tokenOf } from "../../http/request.js";
import {
  ABOUT,
  EVENTS,
  failure,
  inPath,
  json,
  nameOf,
  OCTETS,
  refusal,
  refuseSession,
  SYNCED,
  TEXT,
  textOf,
} from "../../http/rest-protocol.js";
import { events } from "./events.js";

const NO_BYTES = new Uint8Array();

const waiting = new Set(commandsOf(WAITING).map(({ words }) => words[0]!.toLowerCase()));

/** Answers a request by sessions that speak RESP2. `token` is null where none is needed. */
export async function answerRest(call: Call, token: string | null, executor: Executor): Promise<Answer> {
  if (token !== null && isPreflight(call)) return preflight(call);
  const answer = await answerCommands(call, token, executor).catch(failure);
  return { ...answer, headers: { ...answer.headers, ...SYNCED, ...(token === null ? {} : READABLE) } };
}

async function answerCommands(call: Call, token: string | null, executor: Executor): Promise<Answer> {
  const { method } = call;
  if (method !== "GET" && method !== "POST" && method !== "PUT" && method !== "HEAD")
    return { status: 405, headers: { allow: "GET, POST, PUT, HEAD" }, body: null };
  const [path, ...rest] = call.target.split("?") as [string, ...string[]];
  if (path === "/" && method !== "POST" && method !== "PUT") return { status: 200, headers: TEXT, body: ABOUT };
  const query = queryOf(rest.join("?"));
  if (token === null) {
    if (isForeign(call.header, call.host)) return refusal(403, "NOPERM cross-origin requests require a token");
  } else if (!isSecret(tokenOf(call, query) ?? "", token))
    return refusal(401, "WRONGPASS invalid or missing auth token");

  const base64 = call.header("upstash-encoding")?.toLowerCase() === "base64";
  const isRaw = call.header("upstash-response-format")?.toLowerCase() === "resp2";
  const body = method === "POST" || method === "PUT" ? await call.body(10 << 20) : NO_BYTES;
  const endpoint = path.replace(/\/+$/, "").toLowerCase();
  const isWhole = endpoint === "/multi-exec";
  const binary = base64 || isRaw;
  const raw = (replies: readonly Reply[]) =>
    concat(replies.flatMap((reply) => encodeReply(reply, true))) as Uint8Array<ArrayBuffer>;

  if (isWhole || endpoint === "/pipeline") {
    const what = isWhole ? "transaction" : "pipeline";
    const rows: Arg[][] = new BodyReader(textOf(body), `${what} request`).commands();
    if (rows.length === 0) return refusal(400, `ERR empty ${what} request`);
    const refused = rows.map(refuse);
    if (isWhole) {
      const error = refused.find((error) => error !== undefined);
      if (error) return refusal(400, `EXECABORT Transaction discarded because of: ${error.message}`);
      const replies = await executor.batch(rows, true, binary).catch((error: unknown) => {
        // The transaction's own words say less than why.
        throw error instanceof ReplyError && error.cause instanceof ReplyError
          ? new ReplyError(`EXECABORT Transaction discarded because of: ${error.cause.message}`)
          : error;
      });
      return json(200, `[${replies!.map((reply) => itemOf(reply, base64)).join(",")}]`);
    }
    const replies = (await executor.batch(
      rows.filter((_, at) => !refused[at]),
      false,
      binary,
    ))!;
    const all = refused.map((error) => error ?? replies.shift()!);
    return isRaw
      ? { status: 200, headers: OCTETS, body: raw(all) }
      : json(200, `[${all.map((reply) => itemOf(reply, base64)).join(",")}]`);
  }

  if (/^\/p?subscribe\//.test(endpoint))
    return { status: 200, headers: EVENTS, body: events(executor, inPath(path, NO_BYTES, [])) };

  const args: Arg[] =
    path === "/" || path === "" ? new BodyReader(textOf(body), "command").command() : inPath(path, body, query);
  const refused = refuse(args);
  const reply = refused ?? (await executor.batch([args], false, binary))![0]!;
  const status = reply instanceof ReplyError ? 400 : 200;
  return isRaw ? { status, headers: OCTETS, body: raw([reply]) } : json(status, itemOf(reply, base64));
}

function refuse(args: readonly Arg[]): ReplyError | undefined {
  return nameOf(args) === "" ? new ReplyError("ERR empty command") : refuseSession(args, waiting.has(word(args[0])));
}
