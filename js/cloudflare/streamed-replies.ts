// Decodes a streamed result of `execute` as it arrives, so that the caller never holds all of its bytes.
import type { Exchange } from "../client/core/endpoint.js";
import { Decoder, type Reply } from "../resp/codec.js";
import { FrameReader } from "../resp/frames.js";

/** Yields the replies of each exchange in turn. `onProgress` is called for each chunk. */
export async function* streamedReplies(
  body: ReadableStream<Uint8Array>,
  batch: readonly Exchange[],
  onProgress: () => void,
): AsyncGenerator<Reply[]> {
  const decoder = new Decoder();
  const complete: Reply[][] = [];
  const replies: Reply[] = [];
  let at = 0;
  const frames = new FrameReader((bytes, start, end) => {
    const { binary, commands } = batch[at]!;
    decoder.binary = binary;
    if (replies.push(decoder.reset(bytes, start, end).read()) < commands.length) return;
    complete.push(replies.splice(0));
    at++;
  });
  const reader = body.getReader();
  for (;;) {
    const { value } = await reader.read().catch(interrupted);
    if (!value) break;
    onProgress();
    frames.write(value);
    yield* complete.splice(0);
  }
  if (at < batch.length) interrupted(undefined);
}

/** The errors of a stream lack the properties by which Cloudflare reports a restart. */
function interrupted(cause: unknown): never {
  throw Object.assign(new Error("the Durable Object stopped sending its replies", { cause }), { retryable: true });
}
