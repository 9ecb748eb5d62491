// Platform-independent HTTP requests and responses, and helpers to read a request.
import type { RequestContext } from "../database/requests.js";
import { concat } from "../resp/codec.js";
import type { Awaitable, Job } from "./backend.js";
import { BadBody } from "./json.js";
import type { CallSync } from "./sync-header.js";

/** An HTTP request. */
export interface Call {
  method: string;
  /** Path and query, as sent. */
  target: string;
  host: string;
  header(name: string): string | null;
  /** Reads the body. Throws {@link BadBody} if it is longer than `most` bytes. */
  body(most: number): Promise<Uint8Array>;
  /** The execution context that a Worker received with the request. */
  context?: RequestContext;
  /** @internal */
  sync?: CallSync;
  /** @internal Runs the commands, for a host that cannot hold all of their replies. */
  run?(job: Job): Awaitable<Answer>;
  /** @internal Lets the host bring its figures up to date for an authorized scrape. */
  beforeMetrics?(): void;
}

/** An HTTP response. */
export interface Answer {
  status: number;
  headers: Record<string, string>;
  body: string | Uint8Array<ArrayBuffer> | ReadableStream<Uint8Array> | null;
}

/** For every response but a page. A cache in front of the server would otherwise repeat the reply to a GET with `_token`. */
export const NO_STORE = { "cache-control": "no-store" };

const NO_BYTES = new Uint8Array();

/** Reads a request's whole body. Throws {@link BadBody} if it is longer than `most` bytes. */
export async function bodyOf(request: Request, most: number): Promise<Uint8Array> {
  if (request.body === null) return NO_BYTES;
  const announced = Number(request.headers.get("content-length") ?? 0);
  if (announced > most) throw tooLong(most, announced);
  // Firefox does not implement `Request.body`.
  if (request.body === undefined) {
    const whole = new Uint8Array(await request.arrayBuffer());
    if (whole.length > most) throw tooLong(most, whole.length);
    return whole;
  }
  const parts: Uint8Array[] = [];
  let length = 0;
  const reader = request.body.getReader();
  for (;;) {
    const { done, value } = await reader.read();
    if (done) return parts.length === 1 ? parts[0]! : concat(parts);
    length += value.length;
    if (length > most) {
      void reader.cancel();
      throw tooLong(most, length);
    }
    parts.push(value);
  }
}

/** The error for a body that has at least `length` bytes, and so exceeds the limit. */
export function tooLong(most: number, length: number): BadBody {
  return new BadBody(`ERR max request size exceeded. Limit: ${most} bytes, Actual: ${length} bytes`);
}

/** Returns the token from the `_token` query parameter, or else from the Authorization header. */
export function tokenOf(
  call: { header(name: string): string | null },
  query: readonly [string, string][],
): string | undefined {
  const inQuery = query.find(([name]) => name === "_token")?.[1];
  if (inQuery) return inQuery;
  return (
    call
      .header("authorization")
      ?.replace(/^bearer\s+/i, "")
      .trim() || undefined
  );
}

/** Parses a query string, preserving the order. A parameter without `=` has an empty value. */
export function queryOf(text: string): [string, string][] {
  return text === "" ? [] : [...new URLSearchParams(text)];
}
