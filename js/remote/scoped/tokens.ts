// Provides a client's scoped token. It calls the application's function only when the server has refused the last one.
import { warnOnce } from "../../errors/options.js";
import { isScopedToken, rawClaimsOf, type TokenProblem } from "../../resp/scoped-protocol.js";
import type { RemoteOptions } from "../options.js";

/** The client has no valid token and cannot get another. Call `connect()` again after the next sign-in. */
export class SignedOutError extends Error {
  override readonly name = "SignedOutError";

  constructor(reason = "the token function returned no token") {
    super(`the client is signed out: ${reason}`);
  }
}

/** Identifies the user of a token, or its scope if it names none. Undefined if the token is malformed. */
export function ownerOf(token: string): string | undefined {
  try {
    // One character for each byte, because offline data is stored under this form of the name.
    const { user, read } = JSON.parse(String.fromCharCode(...rawClaimsOf(token)));
    return user ?? JSON.stringify(read);
  } catch {
    return undefined;
  }
}

/** Explains a token that is really the body of another response. It quotes nothing, because that may contain secrets. */
export function explainToken(token: unknown): string | undefined {
  const text = typeof token === "string" ? token.trim() : "";
  if (/^<.*>$/s.test(text)) return "the token is an HTML response. Check the URL and status of the request for it";
  if (/^[{["].*[}\]"]$/s.test(text))
    return "the token is a JSON response. Check its status, and pass only the token string";
  return undefined;
}

export class Tokens {
  /** The latest token, unless the server has refused it. */
  current: string | undefined;
  readonly #source: RemoteOptions["token"];
  #refused: string | undefined;
  #problem: TokenProblem | undefined;

  constructor(source: RemoteOptions["token"], first: string | undefined) {
    this.#source = source;
    this.current = first;
  }

  refuse(token: string, problem: TokenProblem): void {
    this.#refused = token;
    this.#problem = problem;
    this.current = undefined;
  }

  /** Rejects with a {@link SignedOutError} if trying again is pointless. */
  async get(): Promise<string> {
    if (this.current) return this.current;
    const source = this.#source;
    const token = await (typeof source === "function" ? source() : source);
    if (token === null || token === undefined) throw new SignedOutError();
    // Other text is usually the body of an error response. It means a sign-out only after a revocation.
    if (token === this.#refused || (!isScopedToken(token) && this.#problem === "revoked"))
      throw new SignedOutError(`its token is ${this.#problem}`);
    if (isScopedToken(token)) return (this.current = token);
    const message = explainToken(token) ?? "the token is not a result of createToken()";
    // Stores that have values only become stale, which would hide the reason.
    warnOnce(message);
    throw new TypeError(message);
  }
}
