// The form in which a response is stored, and the responses that are built from it.
import { concat } from "../../resp/codec.js";
import { endToEnd, isNotModified, makePrivate } from "./http-caching.js";
import type { Variables } from "./variables.js";

export interface StoredResponse {
  status: number;
  headers: [name: string, value: string][];
  /** Text, or bytes in base64. */
  body: string;
  isBytes: boolean;
  /** The time at which its age was zero. */
  at: number;
  /** The names of the request headers whose values are in the key. */
  vary: readonly string[];
  /** The fingerprint of the code that produced it. Other code gets a miss. */
  handlers?: string;
  /** The variables that the code read. A request with other values gets a miss. */
  variables?: Variables;
  /**
   * Who may receive it: everyone if the handler said `public`, or else only requests without personal headers. If the
   * application looked for cookies, a session cookie is personal too. An entry without this field may hold a visitor's data, and is a miss.
   */
  audience?: "everyone" | "anonymous" | "cookieless";
}

/** Headers that describe the body, which a 304 response omits. */
const BODY_HEADERS = ["Content-Encoding", "Content-Language", "Content-Length", "Content-Type"];

/** Returns undefined if the body is not as long as its headers declare. */
export function encodeBody(
  chunks: readonly Uint8Array[],
  headers: Headers,
): Pick<StoredResponse, "body" | "isBytes"> | undefined {
  const bytes = concat(chunks);
  // fetch() decompresses a body but leaves its headers as they were.
  const declared = headers.has("Content-Encoding") ? null : headers.get("Content-Length");
  if (declared !== null && Number(declared) !== bytes.length) return undefined;
  try {
    return { body: new TextDecoder("utf-8", { fatal: true, ignoreBOM: true }).decode(bytes), isBytes: false };
  } catch {
    return { body: bytes.toBase64(), isBytes: true };
  }
}

/** Answers a request from the cache. `outer` has the headers that earlier middleware set for this request. */
export function responseFrom(stored: StoredResponse, request: Headers, outer: Headers): Response {
  const { status, body, isBytes, at } = stored;
  const headers = endToEnd(stored.headers);
  const storedNames = new Set(headers.keys());
  for (const [name, value] of outer) if (name === "vary" || !storedNames.has(name)) headers.append(name, value);
  if (headers.has("Set-Cookie")) makePrivate(headers);
  if (!headers.has("Date")) headers.set("Date", new Date(at).toUTCString());
  headers.set("Age", String(Math.max(Math.floor((Date.now() - at) / 1000), 0)));
  if (status >= 200 && status < 300 && isNotModified(request, headers)) {
    for (const name of BODY_HEADERS) headers.delete(name);
    return new Response(null, { status: 304, headers });
  }
  if (body === "") return new Response(null, { status, headers });
  if (isBytes) return new Response(Uint8Array.fromBase64(body), { status, headers });
  // A string would add a Content-Type that the original response did not have.
  return new Response(headers.has("Content-Type") ? body : new TextEncoder().encode(body), { status, headers });
}
