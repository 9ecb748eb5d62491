// Decodes the result of `execute`. A stream is decoded as it arrives, so that the caller never holds all of its bytes.
import type { Exchange } from "../client/core/endpoint.js";
import { ReplyError } from "../errors/index.js";
import { Decoder, type Reply } from "../resp/codec.js";
import { FrameReader } from "../resp/frames.js";
import { decodeReplies, type RpcReplies } from "./rpc.js";

/** Passes the replies of each exchange in turn to `onReplies`, and first the size of each chunk to `onChunk`. */
export async function readReplies(
  body: RpcReplies,
  batch: readonly Exchange[],
  onChunk: (bytes: number) => void,
  onReplies: (replies: Reply[], at: number) => void,
  decoder = new Decoder(),
): Promise<void> {
  if (typeof body === "string" || body instanceof Uint8Array) {
    onChunk(body.length);
    return decodeReplies(body, batch, decoder).forEach(onReplies);
  }
  const replies: Reply[] = [];
  let at = 0;
  const frames = new FrameReader((bytes, start, end) => {
    decoder.reset(bytes, start, end);
    decoder.binary = batch[at]!.binary;
    if (replies.push(decoder.read()) === batch[at]!.commands.length) onReplies(replies.splice(0), at++);
  });
  let cause: unknown;
  try {
    for await (const chunk of body as unknown as AsyncIterable<Uint8Array>) {
      onChunk(chunk.length);
      frames.write(chunk);
    }
  } catch (error) {
    if (error instanceof ReplyError) throw error;
    cause = error;
  }
  // A stream's error may lack the properties by which Cloudflare reports a restart.
  if (at < batch.length) throw Object.assign(new Error("the reply was interrupted", { cause }), { retryable: true });
}
