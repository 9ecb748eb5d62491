// The RPC protocol between cacheletClient() and a CacheletObject. Two releases run at once during a deploy.
//
//   execute(commands, database, streams, version)   one RESP3 reply per command
//   attach(write, ended, version)                   a session
//
// Replies are bytes, a stream if they are large, or a string if they are ASCII. Workers RPC returns a string faster than
// a Uint8Array. Applications may call `execute` without `streams` and `version`, and then always get bytes.
import type { Exchange } from "../client/core/endpoint.js";
import { ReplyError, StorageError } from "../errors/index.js";
import { Decoder, type Reply } from "../resp/codec.js";
import { encode } from "../resp/text.js";

/** An object refuses callers with any other version, so raise it only for calls that the previous release would misread. */
export const RPC_VERSION = 2;

/** The result of `execute`. */
export type RpcReplies = string | Uint8Array | ReadableStream<Uint8Array>;

/** The options of `namespace.get()`. */
export interface StubOptions {
  readonly locationHint?: string;
  readonly retry?: { readonly maxRetries: number };
}

/**
 * The runtime retries a call that has not reached its object, and never runs it twice. That is the only safe retry for a
 * write, so every first attempt has it. Cachelet's own retries turn it off, or the two would multiply. Older runtimes
 * ignore `retry`.
 */
export const stubOptions = (locationHint: string | undefined, isRetry = false): StubOptions => ({
  ...(locationHint !== undefined && { locationHint }),
  ...(isRetry && { retry: { maxRetries: 0 } }),
});

/** The remedy for a caller with another version of a protocol. */
export const DEPLOY_SAME_RELEASE =
  "Deploy the same Cachelet release to the calling Worker and to the one that exports the class";

/** Refuses a caller with another version. */
export function checkRpcVersion(version: number | undefined): void {
  if (version === RPC_VERSION) return;
  throw new ReplyError(
    `ERR the caller has RPC version ${version ?? "none"}, but this object supports only version ${RPC_VERSION}. ${DEPLOY_SAME_RELEASE}`,
  );
}

/** Of an error that breaks an object, only the message reliably reaches the callers. */
const START_FAILURE = "The Durable Object failed to start and ran no command";

/** Marks an error that keeps an object from starting. Cloudflare reports it as a reset, which could also follow a write. */
export function asStartFailure(cause: unknown): unknown {
  // Cloudflare's own transient errors keep their properties, so that callers retry.
  if (!(cause instanceof Error) || "retryable" in cause || "overloaded" in cause) return cause;
  // The name lets a caller tell failing storage from a wrong configuration.
  const problem = cause instanceof StorageError ? `StorageError: ${cause.message}` : cause.message;
  return new Error(`${problem}. ${START_FAILURE}`, { cause });
}

const NOT_CALLED = "No command ran";

/** Returns the stub if it has this RPC method. Under an old compatibility date, a stub has only `fetch()`. */
export function requireRpc<S>(stub: unknown, method: keyof S & string): S {
  const members = stub as Record<string, unknown> | undefined;
  if (typeof members?.[method] === "function") return stub as S;
  const problem =
    typeof members?.fetch === "function"
      ? "Calling a Durable Object requires a compatibility date of 2024-04-03 or later. Update it in each Worker"
      : "Expected a Durable Object stub, or a namespace and a name";
  throw new TypeError(`${problem}. ${NOT_CALLED}`);
}

const saysNothingRan = ({ message }: Error): boolean =>
  [START_FAILURE, NOT_CALLED].some((ending) => String(message).endsWith(ending));

/** The runtime's errors for a binding whose class is not exported, or whose Worker is not running locally. */
const MISSING_TARGET = /^Worker (?:does not export a Durable Object class|"[^"]*" not found\.)/;

const WRONG_CLASS = /not implement the method "(?:execute|cachelet)/;

/** Whether the object could not start or could not be called. */
export const isStartFailure = (error: Error): boolean => saysNothingRan(error) || MISSING_TARGET.test(error.message);

/** Returns the error to report. Unlike Cachelet's own start failures, the runtime's do not say that no command ran. */
export function explainStartFailure(cause: Error): Error {
  if (WRONG_CLASS.test(cause.message)) return new TypeError("The class must extend CacheletObject", { cause });
  if (saysNothingRan(cause) || !isStartFailure(cause)) return cause;
  return new Error(`${cause.message.replace(/\.$/, "")}. ${NOT_CALLED}`, { cause });
}

/** Decodes a result of `execute` that is not a stream. Each exchange gets text or bytes by its own mode. */
export function decodeReplies(
  body: string | Uint8Array,
  batch: readonly Exchange[],
  decoder = new Decoder(),
): Reply[][] {
  if (typeof body === "string") {
    const reply = decodeScalar(body, batch[0]!.binary);
    if (reply !== undefined) return [[reply]];
  }
  decoder.reset(typeof body === "string" ? encode(body) : body);
  return batch.map(({ commands, binary }) => {
    decoder.binary = binary;
    return commands.map(() => decoder.read());
  });
}

/** Decodes the most common single replies without converting them to bytes. */
function decodeScalar(ascii: string, binary: boolean): Reply | undefined {
  if (ascii === "+OK\r\n") return "OK";
  if (ascii === "_\r\n") return null;
  const start = ascii.indexOf("\n") + 1;
  const number = Number(ascii.slice(1, start - 2));
  if (ascii[0] === ":" && start === ascii.length && Number.isSafeInteger(number)) return number;
  if (ascii[0] === "$" && start + number + 2 === ascii.length && !binary) return ascii.slice(start, -2);
  return undefined;
}
