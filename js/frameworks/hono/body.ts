// Observes the body of a response without consuming it.
import type { Context } from "hono";
import { replaceResponse } from "./context.js";
import { isRequestTaken } from "./request-watch.js";

/** A body that ends within both of these limits counts as complete when the handler returns. */
const PROBE_MS = 10;
const PROBE_BYTES = 1 << 20;

/** Reads a copy of the body. Resolves to undefined if the body fails or exceeds a limit. */
export async function copyBody(c: Context, maxBytes: number, maxMs: number): Promise<Uint8Array[] | undefined> {
  const { body } = c.res;
  if (!body) return [];
  if (body.locked || c.res.bodyUsed) return undefined;
  const [original, copy] = body.tee();
  replaceResponse(c, new Response(original, c.res));

  const reader = copy.getReader();
  let isCancelled = false;
  const cancel = () => {
    isCancelled = true;
    reader.cancel().catch(() => {});
  };
  const timer = setTimeout(cancel, maxMs);
  const chunks: Uint8Array[] = [];
  let size = 0;
  try {
    for (let part = await reader.read(); !part.done; part = await reader.read()) {
      size += part.value.byteLength;
      if (size > maxBytes || !ArrayBuffer.isView(part.value)) cancel();
      else chunks.push(part.value);
    }
    return isCancelled ? undefined : chunks;
  } catch {
    // The client's branch of the stream reports the same error.
    return undefined;
  } finally {
    clearTimeout(timer);
  }
}

/** Whether the handler may still be producing the body, and so may use the session after the headers are sent. */
export async function isStreaming(c: Context): Promise<boolean> {
  const { headers } = c.res;
  if (headers.has("Transfer-Encoding")) return true;
  return !headers.has("Content-Length") && !(await copyBody(c, PROBE_BYTES, PROBE_MS));
}

export const isHtml = (c: Context): boolean => /html/i.test(c.res.headers.get("Content-Type") ?? "");

/** The methods of a context that create a response with a body. */
const RESPONDERS = ["newResponse", "body", "text", "json", "html"] as const;

/** The bodies of fetched responses, and usually those of strings, are byte streams. Those of Hono's helpers are not. */
function isByteStream(body: ReadableStream<Uint8Array>): boolean {
  try {
    body.getReader({ mode: "byob" }).releaseLock();
    return true;
  } catch {
    return false;
  }
}

/** Whether a response that this context did not create may be the stream of an application that was given the request. */
function mayBeMountedStream(c: Context): boolean {
  const { body, headers } = c.res;
  return isRequestTaken(c) && body !== null && !headers.has("Content-Length") && !isByteStream(body);
}

/**
 * Call this before the handler. The returned function says whether the body may come from one of Hono's streaming helpers.
 * They end the body normally after an error, so a partial body cannot be told from a complete one.
 */
export function watchStreamHelpers(c: Context): () => boolean {
  let hasResponded = false;
  let hasStreamed = false;
  let isCalled = false;
  for (const name of RESPONDERS) {
    const respond = c[name] as (...args: unknown[]) => unknown;
    // Hono 5 defines these methods as getters.
    Object.defineProperty(c, name, {
      configurable: true,
      writable: true,
      value(...args: unknown[]): unknown {
        const [body] = args;
        hasResponded ||= body !== null;
        if (body instanceof ReadableStream && !isByteStream(body)) {
          hasStreamed = true;
          // stream() sets no header. Its only trace is that it passes a bare stream to this method.
          isCalled ||= name === "newResponse" && args.length === 1;
        }
        return respond.apply(c, args);
      },
    });
  }
  return () => {
    const { headers } = c.res;
    // Streamed JSX is HTML, and usually sets Transfer-Encoding. So may a fetched response, which has a Date and reports errors.
    const isHtmlStream = hasStreamed && isHtml(c);
    const isChunked = headers.has("Transfer-Encoding") && !headers.has("Date");
    return isCalled || isHtmlStream || isChunked || (!hasResponded && mayBeMountedStream(c));
  };
}

/** Runs `action` when the body ends or is cancelled. The client sees the end only after the action has succeeded. */
export function beforeBodyEnds(c: Context, action: () => Promise<void>): void {
  if (!c.res.body || c.res.body.locked) return;
  const reader = c.res.body.getReader();
  let isCancelled = false;
  const body = new ReadableStream<Uint8Array>({
    async pull(controller) {
      const part = await reader.read().catch(async (error: unknown) => {
        await action();
        throw error;
      });
      if (part.done) await action();
      if (isCancelled) return;
      if (part.done) controller.close();
      else controller.enqueue(part.value);
    },
    async cancel(reason) {
      isCancelled = true;
      await Promise.allSettled([reader.cancel(reason), action()]);
    },
  });
  replaceResponse(c, new Response(body, c.res));
}
