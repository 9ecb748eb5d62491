// The parts of the Upstash REST protocol that all backends share: commands in URLs, unsupported commands and error
// responses.
import { isBytes } from "../resp/bytes.js";
import { commands } from "../client/chain.js";
import { isMarked, word } from "../client/marks.js";
import type { Arg } from "../engine/types.js";
import { ClosedError, EngineLostError, ReplyError } from "../errors/index.js";
import { BadBody } from "./json.js";
import type { Answer } from "./request.js";

const encoder = new TextEncoder();
const decoder = new TextDecoder("utf-8", { ignoreBOM: true });

export function textOf(bytes: Arg): string {
  return isBytes(bytes) ? decoder.decode(bytes) : String(bytes);
}

export function nameOf(args: readonly Arg[]): string {
  return args.length === 0 ? "" : textOf(args[0]!).toLowerCase();
}

/** Returns an error if a command needs a persistent connection. `mayWait` is whether it has the `blocking` flag. */
export function refuseSession(args: readonly Arg[], mayWait: boolean): ReplyError | undefined {
  if (!(mayWait && waits(args)) && !isMarked(args, "session")) return undefined;
  return new ReplyError(
    `ERR Command is not available: '${nameOf(args).toUpperCase().slice(0, 128)}'. It requires a persistent connection. Use RESP over TCP or WebSocket`,
  );
}

/** The error for a command that was accepted, but did not reply at once. */
export const wouldBlock = (args: readonly Arg[]): ReplyError =>
  new ReplyError(`ERR Command is not available: '${nameOf(args)}' would block. Use RESP over TCP or WebSocket`);

/**
 * Whether a command with the `blocking` flag can block with these arguments. Commands such as XREAD need the BLOCK
 * option.
 */
function waits(args: readonly Arg[]): boolean {
  const name = nameOf(args).toUpperCase();
  if (!commands.some(({ words }) => words[0] === name)) return true;
  for (let at = 1; at < args.length; at++) {
    const option = textOf(args[at]!).toUpperCase();
    if (option === "BLOCK") return true;
    if (option === "STREAMS") return false;
    // A group and its consumer may have any name.
    if (option === "GROUP") at += 2;
  }
  return false;
}

/**
 * Removes the options that only Upstash and the REST API accept from a script's shebang. They have no effect here. The
 * script's SHA-1 changes, so a caller that computes it gets NOSCRIPT from EVALSHA, and falls back to EVAL.
 */
export function withoutUpstashOptions(args: readonly Arg[]): readonly Arg[] {
  const name = word(args[0]);
  const isLoad = name === "script" && word(args[1]) === "load";
  if (!isLoad && name !== "eval" && name !== "eval_ro") return args;
  const at = isLoad ? 2 : 1;
  const script = args[at];
  if (typeof script !== "string") return args;
  const plain = script.replace(/^#!lua .*/, (shebang) =>
    shebang.replace(/,allow-key-locking\b|\ballow-key-locking\b,?|\sscript_name=\S*/g, ""),
  );
  return args.map((arg, index) => (index === at ? plain : arg));
}

/** Builds a command from the path segments, followed by the body and the query parameters. */
export function inPath(path: string, body: Uint8Array, query: readonly [string, string][]): Arg[] {
  const args: Arg[] = path.slice(1).split("/").map(percentDecoded);
  if (body.length > 0) args.push(body);
  for (const [name, value] of query) {
    if (name === "_token") continue;
    args.push(name);
    if (value !== "") args.push(value);
  }
  return args;
}

/** Percent-decodes a path segment. Returns bytes if the result is not valid UTF-8. */
function percentDecoded(text: string): Arg {
  if (!text.includes("%")) return text;
  try {
    return decodeURIComponent(text);
  } catch {
    const bytes = encoder.encode(text);
    let to = 0;
    for (let at = 0; at < bytes.length; at++) {
      const digits =
        bytes[at] === 0x25 ? /^[0-9a-f]{2}$/i.exec(String.fromCharCode(bytes[at + 1] ?? 0, bytes[at + 2] ?? 0)) : null;
      bytes[to++] = digits ? Number.parseInt(digits[0], 16) : bytes[at]!;
      if (digits) at += 2;
    }
    return bytes.slice(0, to);
  }
}

export const ABOUT = `Cachelet, a Redis-compatible database. This endpoint implements the Upstash REST API for @upstash/redis and other HTTP clients:

  curl -H "Authorization: Bearer TOKEN" HOST/set/greeting/hello
  curl -H "Authorization: Bearer TOKEN" HOST -d '["GET", "greeting"]'
`;

export const TEXT = { "content-type": "text/plain; charset=utf-8" };
export const JSON_TYPE = { "content-type": "application/json; charset=utf-8" };
export const OCTETS = { "content-type": "application/octet-stream" };
export const EVENTS = { "content-type": "text/event-stream" };

export function json(status: number, body: string): Answer {
  return { status, headers: JSON_TYPE, body };
}

/** Converts a thrown error to a response. */
export function failure(error: unknown): Answer {
  if (error instanceof BadBody || error instanceof ReplyError) return refusal(400, error.message);
  if (error instanceof ClosedError || error instanceof EngineLostError) return refusal(503, `ERR ${error.message}`);
  return refusal(500, `ERR ${(error as Error).message ?? String(error)}`);
}

export function refusal(status: number, error: string): Answer {
  return json(status, `{"error":${JSON.stringify(error)}}`);
}
