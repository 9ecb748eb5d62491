// Converts RESP replies to values that Workers RPC can return.
import { ReplyError } from "../../errors/index.js";
import { MAX_BUFFERED_BYTES } from "../../http/isolate-memory.js";
import { type Part, type ReplyStreams, sizeOf } from "../../http/reply-streams.js";
import { dropTails } from "../../http/reply-tail.js";
import { isBytes } from "../../resp/bytes.js";
import { concat, Decoder, type Reply } from "../../resp/codec.js";
import { readText } from "../../resp/text.js";
import type { RpcReplies } from "../rpc.js";

type Scalar = string | number | bigint | boolean | null | Uint8Array;
type Nested<T> = Scalar | T[] | { [key: string]: T };

/**
 * The reply of `call()`. It is a `Reply` whose type stops after four levels of nesting, because TypeScript cannot apply Cloudflare's RPC
 * types to a recursive type. Deeper replies are still returned in full.
 */
export type RpcReply = Nested<Nested<Nested<Nested<Scalar>>>>;

/** An RPC result holds 32 MiB, including its framing. */
export const MAX_RESULT_BYTES = 30 << 20;

/** For longer replies, converting to a string and back costs more than it saves. */
const MAX_STRING_BYTES = 4 << 10;

/** RPC sends a view's whole buffer, so a reply that shares one must be copied. */
function join(replies: readonly Uint8Array[]): Uint8Array {
  const first = replies[0]!;
  return replies.length === 1 && first.length === first.buffer.byteLength ? first : concat(replies);
}

function checkResultSize(size: number): void {
  if (size <= MAX_RESULT_BYTES) return;
  throw new ReplyError(
    `ERR a reply of ${size} bytes exceeds the RPC limit of ${MAX_RESULT_BYTES}. Use cacheletClient() for larger replies`,
  );
}

/** For a batch that ran with a `maxWholeBytes` of {@link MAX_RESULT_BYTES}, so that a reply with a tail is never sent. */
function measureAndDropTails(replies: readonly Uint8Array[]): number {
  const size = sizeOf(replies);
  dropTails(replies);
  return size;
}

/** Runs a batch to its end. Returns its replies as bytes, and throws if they are too large. */
export async function asBytes({ replies, rest }: Part): Promise<Uint8Array> {
  let size = measureAndDropTails(replies);
  while (rest) {
    const part = await rest.run(MAX_BUFFERED_BYTES);
    size += measureAndDropTails(part.replies);
    replies = size <= MAX_RESULT_BYTES ? replies.concat(part.replies) : [];
    rest = part.rest;
  }
  checkResultSize(size);
  return join(replies);
}

/** Returns replies as bytes, or as a stream if they are large. */
export function asBytesOrStream(part: Part, streams: ReplyStreams): Uint8Array | ReadableStream<Uint8Array> {
  return part.rest || sizeOf(part.replies) > MAX_BUFFERED_BYTES ? streams.open(part) : join(part.replies);
}

/** Returns replies in the cheapest form that the protocol allows. */
export function asRpcReplies(part: Part, streams: ReplyStreams): RpcReplies {
  const { replies, rest } = part;
  if (!rest && sizeOf(replies) <= MAX_STRING_BYTES) {
    const bytes = replies.length === 1 ? replies[0]! : concat(replies);
    const text = readText(bytes, 0, bytes.length);
    if (text.length === bytes.length && !text.includes("\uFFFD")) return text;
  }
  return asBytesOrStream(part, streams);
}

/** Decodes the reply of one command, and throws it if it is an error. */
export function asValue(replies: readonly Uint8Array[]): RpcReply {
  checkResultSize(measureAndDropTails(replies));
  const reply = new Decoder().reset(join(replies)).read();
  if (reply instanceof ReplyError) throw reply;
  return serializable(reply) as RpcReply;
}

/** RPC cannot serialize objects without a prototype, so maps are copied. A nested error becomes `{ error }`. */
function serializable(reply: Reply): Reply {
  if (Array.isArray(reply)) return reply.map(serializable);
  if (typeof reply !== "object" || reply === null || isBytes(reply)) return reply;
  if (reply instanceof ReplyError) return { error: reply.message };
  return Object.fromEntries(Object.entries(reply).map(([name, value]) => [name, serializable(value)]));
}
