// Answers a REST pipeline in parts, if its replies are too large to hold at once. REST commands leave no state in their
// session, so each part has its own.
import { isRepeatable } from "../client/core/traits.js";
import { ReplyError } from "../errors/index.js";
import { encode } from "../resp/text.js";
import { andThen, type Awaitable, type BackendRequest, type Format, type Step } from "./backend.js";
import { itemOf } from "./json.js";
import { CHUNK_BYTES, type Part, type ReplyStreams } from "./reply-streams.js";
import type { Answer } from "./request.js";
import { JSON_TYPE, OCTETS } from "./rest-protocol.js";
import { SYNC_HEADER, UNSETTLED_SYNC_TOKEN } from "./sync-header.js";

const mayWrite = (step: Step): boolean => !(step instanceof ReplyError) && !isRepeatable(step);

export function streamedPipeline(
  request: BackendRequest,
  steps: readonly Step[],
  format: Format,
  streams: ReplyStreams,
): Awaitable<Answer> {
  const isBase64 = format === "base64";
  let next = 0;

  function run(maxBytes: number): Awaitable<Part> {
    const remaining = steps.slice(next);
    let size = 0;
    const isLast = ({ length }: string | Uint8Array): boolean => {
      next++;
      size += length;
      return size > maxBytes;
    };
    if (format === "resp2") return andThen(request.runRaw(remaining, isLast), partOf);
    let text = "";
    const ran = request.run(remaining, isBase64, (reply) => {
      const item = (next === 0 ? "[" : ",") + itemOf(reply, isBase64);
      text += item;
      return isLast(item);
    });
    return andThen(ran, () => partOf(encode(next < steps.length ? text : `${text}]`)));
  }

  const partOf = (bytes: Uint8Array): Part => ({
    replies: [bytes],
    rest: next < steps.length ? { run, drop() {} } : undefined,
  });

  return andThen(run(streams.allowance), (first) => {
    const headers: Answer["headers"] = { ...(format === "resp2" ? OCTETS : JSON_TYPE) };
    if (steps.slice(next).some(mayWrite)) headers[SYNC_HEADER] = UNSETTLED_SYNC_TOKEN;
    const bytes = first.replies[0] as Uint8Array<ArrayBuffer>;
    // A large body is a stream even if it is complete, so that it counts towards the budget until it is read.
    const body = first.rest || bytes.length > CHUNK_BYTES ? streams.open(first) : bytes;
    return { status: 200, headers, body };
  });
}
