// Revokes a user's scoped tokens: `POST /revoke-tokens` with `{"user":"7"}`, and the function that sends it.
import { ReplyError } from "../../errors/index.js";
import { realSleep } from "../../timing/timers.js";
import { MAX_CLOCK_SKEW_MS, MAX_LIFETIME_MS, userOf } from "./token.js";

export const REVOKE_PATH = "/revoke-tokens";

/** The user's tokens that were issued up to this time are revoked. */
export type Revocation = readonly [user: string, until: number];

/** Stores revocations outside the keyspace, where neither eviction nor FLUSHALL reaches them. */
export interface RevocationStore {
  /** The time of the user's latest revocation, or 0. */
  revokedUntil(user: string): number;
  /** Throws if it cannot be stored. */
  add(revocation: Revocation): void;
}

/** Revocations from before this time concern only tokens that have expired. */
export const obsoleteBefore = (): number => Date.now() - MAX_LIFETIME_MS - MAX_CLOCK_SKEW_MS;

/** Parses the body of a request. */
export function parseRevocation(body: string): Revocation {
  try {
    const { user, until = Date.now() } = JSON.parse(body) as { user: unknown; until?: number };
    if (!Number.isSafeInteger(until) || Math.abs(until - Date.now()) > MAX_CLOCK_SKEW_MS)
      throw new RangeError("its time differs from the server's clock by more than a minute");
    return [userOf(user), until];
  } catch (error) {
    throw new ReplyError(`ERR invalid revocation: ${(error as Error).message}`);
  }
}

/**
 * Revokes the scoped tokens that a user has been given so far, and closes their connections. Later tokens are valid.
 * `database` is the stub of a `CacheletObject`, a `cluster()`, or the URL of a server's HTTP port.
 *
 * @example
 * await revokeTokens(env.CACHELET_TOKEN, id, env.CACHE.getByName("main"));
 */
export async function revokeTokens(
  secret: string,
  user: string | number,
  database: string | URL | { fetch(request: Request): Promise<Response> },
): Promise<void> {
  const isUrl = typeof database === "string" || database instanceof URL;
  if (!isUrl && typeof database?.fetch !== "function")
    throw new TypeError("revokeTokens() needs a Durable Object stub, a cluster() or a URL as its third argument");
  // The application's clock also dates the tokens.
  const until = Date.now();
  const base = isUrl ? String(database).replace(/^ws/, "http").replace(/\/$/, "") : "https://cachelet.invalid";
  const request = new Request(base + REVOKE_PATH, {
    method: "POST",
    headers: { authorization: `Bearer ${secret}` },
    body: JSON.stringify({ user: userOf(user), until }),
  });
  const response = await (isUrl ? fetch(request) : database.fetch(request));
  const { result, error } = Object(await response.json().catch(() => {})) as { result?: string; error?: string };
  if (result !== "OK")
    throw new ReplyError(error ?? `ERR ${REVOKE_PATH} gave an unexpected response (HTTP ${response.status})`);
  // A token that is created next must have a later time.
  if (Date.now() === until) await realSleep(2);
}
