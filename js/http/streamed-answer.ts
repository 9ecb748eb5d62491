// Answers a REST request in parts, if its replies are too large to hold at once. REST commands leave no state in their
// session, so each part has its own.
import { isRepeatable } from "../client/core/traits.js";
import type { Instance } from "../database/instance.js";
import { ClosedError, ReplyError } from "../errors/index.js";
import { concat, Decoder, type Reply } from "../resp/codec.js";
import { encode } from "../resp/text.js";
import { andThen, type Awaitable, discarded, type Job, type Step } from "./backend.js";
import { BatchSession } from "./batch-session.js";
import { itemOf } from "./json.js";
import { CHUNK_BYTES, type Part, type ReplyStreams, sizeOf } from "./reply-streams.js";
import { dropTails, sizeWithTail, withTail } from "./reply-tail.js";
import type { Answer } from "./request.js";
import { JSON_TYPE, OCTETS, wouldBlock } from "./rest-protocol.js";
import { JsonTail } from "./streamed-json.js";
import { SYNC_HEADER, UNSETTLED_SYNC_TOKEN } from "./sync-header.js";

const RESP_ERROR = 0x2d;

const mayWrite = (step: Step): boolean => !(step instanceof ReplyError) && !isRepeatable(step);

const decode = (reply: Uint8Array | ReplyError, binary = false): Reply =>
  reply instanceof ReplyError ? reply : Object.assign(new Decoder(), { binary }).reset(reply).read();

const isError = (reply: Uint8Array | ReplyError): boolean => reply instanceof ReplyError || reply[0] === RESP_ERROR;

/** One part of a response body. */
class BodyPart {
  size = 0;
  readonly #pieces: Uint8Array[] = [];
  #text = "";

  addText(text: string): void {
    this.size += text.length;
    this.#text += text;
    if (this.#text.length > CHUNK_BYTES) this.flush();
  }

  addBytes(bytes: Uint8Array): void {
    this.size += sizeWithTail(bytes);
    this.flush().push(bytes);
  }

  /** With `isList`, each element of the reply is an item. */
  addJson(reply: Uint8Array | ReplyError, isBase64: boolean, isList = false): void {
    if (!(reply instanceof ReplyError) && reply.length > CHUNK_BYTES)
      return this.addBytes(withTail(new Uint8Array(), new JsonTail(reply, isBase64, isList)));
    const value = decode(reply, isBase64);
    const item = (one: Reply) => itemOf(one, isBase64);
    this.addText(isList ? `[${(value as Reply[]).map(item).join(",")}]` : item(value));
  }

  /** Returns all pieces so far. */
  flush(): Uint8Array[] {
    if (this.#text !== "") this.#pieces.push(encode(this.#text));
    this.#text = "";
    return this.#pieces;
  }
}

export function streamedAnswer(job: Job, instance: Instance, streams: ReplyStreams): Awaitable<Answer> {
  const { request, kind, steps, format } = job;
  const isResp = format === "resp2" && kind !== "transaction";
  let status = 200;
  let next = 0;

  function call(session: BatchSession, step: Step): Uint8Array | ReplyError {
    if (step instanceof ReplyError) return step;
    if (instance.closed) throw new ClosedError();
    let reply!: Uint8Array;
    instance.work(() => (reply = session.call(step)));
    return reply.length > 0 ? reply : wouldBlock(step);
  }

  function runTransaction(session: BatchSession, body: BodyPart): void {
    for (const step of [["MULTI"], ...steps]) {
      const queued = call(session, step);
      if (isError(queued)) throw discarded(decode(queued) as ReplyError);
    }
    next = steps.length;
    const reply = call(session, ["EXEC"]);
    if (isError(reply)) throw decode(reply);
    body.addJson(reply, format === "base64", true);
  }

  function runCommand(session: BatchSession, body: BodyPart): void {
    const reply = call(session, steps[next++]!);
    if (kind === "command" && isError(reply)) status = 400;
    if (isResp) return reply instanceof ReplyError ? body.addText(`-${reply.message}\r\n`) : body.addBytes(reply);
    if (kind === "pipeline") body.addText(next === 1 ? "[" : ",");
    body.addJson(reply, format === "base64");
    if (kind === "pipeline" && next === steps.length) body.addText("]");
  }

  function run(maxBytes: number): Awaitable<Part> {
    if (instance.closed) throw new ClosedError();
    const session = new BatchSession(instance, request.openSession!());
    const body = new BodyPart();
    const fail = (error: unknown): never => {
      dropTails(body.flush());
      throw error;
    };
    try {
      if (kind === "transaction") runTransaction(session, body);
      while (next < steps.length && body.size <= maxBytes) runCommand(session, body);
    } catch (error) {
      fail(error);
    } finally {
      session.close();
    }
    const part = { replies: body.flush(), rest: next < steps.length ? { run, drop() {} } : undefined };
    return instance.persistence?.acknowledged(session.hasWritten)?.then(() => part, fail) ?? part;
  }

  return andThen(run(streams.allowance), (first) => {
    const headers: Answer["headers"] = { ...(isResp ? OCTETS : JSON_TYPE) };
    if (steps.slice(next).some(mayWrite)) headers[SYNC_HEADER] = UNSETTLED_SYNC_TOKEN;
    // A large body is a stream even if it is complete, so that it counts towards the budget until it is read.
    const isLarge = first.rest || sizeOf(first.replies) > CHUNK_BYTES;
    const body = isLarge ? streams.open(first) : (concat(first.replies) as Uint8Array<ArrayBuffer>);
    return { status, headers, body };
  });
}
