// Recognizes the errors of a database that is down, full or slow. Only those get the fallback. Any other error would
// repeat until someone changes the configuration, so the limiter throws it.
import { isTransient } from "../errors/transient.js";

/** An error, with the properties that Cloudflare sets on those of a Durable Object. */
interface Failure extends Error {
  retryable?: boolean;
  overloaded?: boolean;
  durableObjectReset?: boolean;
}

/** QuotaExceededError is for a Worker's request that has too many timers. */
const OUTAGE_NAME = /^(?:StorageError|StorageTakenError|EngineLostError|QuotaExceededError)$/;

/** Messages rather than codes, because an error loses its class when it keeps a Durable Object from starting. */
const OUTAGE_MESSAGES = [
  // Redis 6 puts the code of a script's failed command after a dash.
  /(?:^|\s-)(?:OOM|MISCONF|IOERR|READONLY|NOREPLICAS|CLUSTERDOWN|MASTERDOWN)\b/,
  /^ERR (?:max number of clients|not enough memory|the script exceeded its memory|cannot load stored keys)/,
  /^ERR the cluster's map cannot reach/,
  /^StorageError: /,
  /^Too many (?:subrequests|API requests)/,
];

const PROGRAMMING_ERROR = /^(?:Type|Range|Reference|Syntax)Error$/;

/** Cloudflare's own reasons for resetting an object. */
const PLATFORM_RESET = /Durable Object|internal error|SQLITE_/i;

/**
 * Returns the error with which a Durable Object's own code has interrupted a call. That is either the reason for one
 * `abort()`, or an exception in its constructor, which every call gets. Cloudflare reports both in the same way.
 */
export function applicationReset(error: unknown): Error | undefined {
  const { name, cause } = Object(error) as Failure;
  const { durableObjectReset, retryable, overloaded, message } = Object(cause) as Failure;
  if (name !== "InterruptedError" || !durableObjectReset || retryable || overloaded) return undefined;
  return PLATFORM_RESET.test(message) ? undefined : (cause as Error);
}

export function isOutage(error: unknown): boolean {
  const { name, message, retryable, overloaded } = Object(error) as Failure;
  if (isTransient(error)) return !PROGRAMMING_ERROR.test(applicationReset(error)?.name ?? "");
  if (retryable || overloaded || OUTAGE_NAME.test(name)) return true;
  return OUTAGE_MESSAGES.some((pattern) => pattern.test(message));
}
