// The RPC protocol between cacheletClient() and a CacheletObject. Two releases run at once during a deploy.
//
//   execute(commands, database, streams, version)   one RESP3 reply per command
//   attach(write, ended, version)                   a session
//
// The version is the last argument, so objects that predate it ignore it, and it is 1 if the caller omits it.
//
//   1   Replies are bytes, or a stream if they are large.
//   2   Replies may also be a string, if they are ASCII. Workers RPC returns a string faster than a Uint8Array.
import type { Exchange } from "../client/core/endpoint.js";
import { ReplyError, StorageError } from "../errors/index.js";
import { type Arg, Decoder, type Reply } from "../resp/codec.js";
import { encode } from "../resp/text.js";

/** An object refuses callers with a higher version, so raise it only for calls that this release would misread. */
export const RPC_VERSION = 2;

/** The result of `execute`. */
export type RpcReplies = string | Uint8Array | ReadableStream<Uint8Array>;

/** A stub's methods with their version parameter, which is not part of the public types. */
export interface VersionedStub {
  execute(commands: readonly (readonly Arg[])[], database: number, streams: true, version: number): Promise<RpcReplies>;
  attach(write: (bytes: Uint8Array) => void, ended: () => void, version: number): unknown;
}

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

/** Refuses a caller from a release that this one cannot understand. */
export function checkRpcVersion(version: number): void {
  if (version <= RPC_VERSION) return;
  throw new ReplyError(
    `ERR the caller uses RPC version ${version}, but this object supports only versions up to ${RPC_VERSION}. Deploy the newer Cachelet release to the Worker that exports its class`,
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
