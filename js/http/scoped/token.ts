// Creates and verifies scoped tokens: `cachelet1.SLOT.CLAIMS.SIGNATURE`. The claims are JSON, and the signature is
// HMAC-SHA-256 over everything before it. Both are in Base64URL.
import { type Duration, milliseconds } from "../../errors/duration.js";
import { checkOptions } from "../../errors/options.js";
import { isScopedToken, rawClaimsOf, TOKEN_PREFIX } from "../../resp/scoped-protocol.js";
import { encode, readText } from "../../resp/text.js";
import { isSecret } from "../guard.js";
import { MAX_CLAIMS_BYTES } from "./limits.js";
import { type Grant, grantsOf, type ScopeEntry, slotOf } from "./scope.js";

/** Options of {@link createToken}. */
export interface TokenOptions {
  /** The user's ID, for `revokeTokens()` and the limits per user. Without it, the token cannot be revoked. */
  user?: string | number;
  /** The keys that the token may read. */
  read?: readonly ScopeEntry[];
  /** The channels that the token may subscribe to. */
  subscribe?: readonly ScopeEntry[];
  /** Default: `"15m"`. At most 24 hours. */
  expiresIn?: Duration;
}

export interface Claims {
  readonly user?: string;
  /** Stands in for a missing user in the limits. */
  readonly id?: string;
  readonly read: readonly Grant[];
  readonly subscribe: readonly Grant[];
  readonly slot: number;
  readonly issuedAt: number;
  readonly expiresAt: number;
}

/** Every user holds a signature, and could use it to guess a short secret offline. */
export const MIN_SECRET_LENGTH = 32;

/** This bounds the time for which a revocation must be stored. */
export const MAX_LIFETIME_MS = 24 * 3_600_000;

/** How far the application's clock may be ahead of the server's. */
export const MAX_CLOCK_SKEW_MS = 60_000;

const toBase64Url = (bytes: Uint8Array): string => bytes.toBase64({ alphabet: "base64url", omitPadding: true });

async function sign(secret: string, text: string): Promise<string> {
  const algorithm = { name: "HMAC", hash: "SHA-256" };
  const key = await crypto.subtle.importKey("raw", encode(secret) as BufferSource, algorithm, false, ["sign"]);
  return toBase64Url(new Uint8Array(await crypto.subtle.sign(algorithm, key, encode(text) as BufferSource)));
}

/** Checks a user's ID, and returns it as a string. */
export function userOf(user: unknown): string {
  if (Number.isSafeInteger(user) || (typeof user === "string" && /^[^\p{Surrogate}\0]{1,256}$/u.test(user)))
    return String(user);
  throw new TypeError("user must be an integer, or a string of 1 to 256 valid characters");
}

/**
 * Creates a token with which a browser can read and follow some keys. `secret` is the database's full token, and must have at
 * least 32 characters.
 *
 * @example
 * const token = await createToken(env.CACHELET_TOKEN, { user, read: [`user:${encodeURIComponent(user)}:*`] });
 */
export async function createToken(secret: string, options: TokenOptions): Promise<string> {
  checkOptions("createToken", options, { user: 1, read: 1, subscribe: 1, expiresIn: 1 });
  if (typeof secret !== "string" || secret.length < MIN_SECRET_LENGTH)
    throw new TypeError(`createToken() needs the database's token, with at least ${MIN_SECRET_LENGTH} characters`);
  // `user: undefined` is probably a failed sign-in.
  const user = options && "user" in options ? userOf(options.user) : undefined;
  const read = grantsOf("read", options?.read ?? [], user);
  const subscribe = grantsOf("subscribe", options?.subscribe ?? [], user);
  if (read.length + subscribe.length === 0) throw new TypeError("createToken() needs an entry in read or subscribe");
  const lifetime = milliseconds(options.expiresIn ?? "15m", "expiresIn");
  if (lifetime === 0 || lifetime > MAX_LIFETIME_MS)
    throw new RangeError(`expiresIn must be above 0 and at most 24 hours, got ${options.expiresIn}`);
  const issuedAt = Date.now();
  const slot = slotOf(read.length > 0 ? read : subscribe);
  const holder = user === undefined ? { id: crypto.randomUUID() } : { user };
  const claims: Claims = { ...holder, read, subscribe, slot, issuedAt, expiresAt: issuedAt + lifetime };
  const json = encode(JSON.stringify(claims));
  if (json.length > MAX_CLAIMS_BYTES)
    throw new RangeError(
      `the token's names take ${json.length} bytes, but the limit is ${MAX_CLAIMS_BYTES}. Use prefixes`,
    );
  const signed = `${TOKEN_PREFIX}${slot}.${toBase64Url(json)}`;
  return `${signed}.${await sign(secret, signed)}`;
}

/** Returns the claims of an authentic token, which may have expired. Nothing is parsed before the signature is checked. */
export async function verifyToken(secret: string, token: string): Promise<Claims | undefined> {
  const end = token.lastIndexOf(".");
  if (!isScopedToken(token) || !isSecret(token.slice(end + 1), await sign(secret, token.slice(0, end))))
    return undefined;
  const json = rawClaimsOf(token);
  const claims = JSON.parse(readText(json, 0, json.length)) as Claims;
  // A token from the future would escape revocation.
  return claims.issuedAt <= Date.now() + MAX_CLOCK_SKEW_MS ? claims : undefined;
}
