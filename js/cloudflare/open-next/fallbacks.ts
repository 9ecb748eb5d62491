// Build output that is served although the object has not validated it.
import { text } from "../../frameworks/next/store.js";
import { buildTime, isInterception, isRegeneration, readOutput } from "./runtime.js";
import type { CacheResult } from "./types.js";

interface Output {
  /** `page` in the Pages Router, and `app` or `route` in the App Router. */
  type?: string;
  meta?: { headers?: Record<string, unknown> };
  segmentData?: unknown;
}

async function parseOutput(key: string): Promise<Output | undefined> {
  const output = await readOutput(key);
  return output && JSON.parse(text(output));
}

/** A fallback page of the Pages Router has no data, and Next cannot render it at run time, so it is always valid. */
export async function fallbackPage(key: string): Promise<CacheResult | null> {
  const value = /\/\[[^/]+\](\/|$)/.test(key) ? await parseOutput(key) : undefined;
  return value?.type === "page" ? { value, lastModified: buildTime(), shouldBypassTagCache: true } : null;
}

/** A page for `fallbackToBuild`. It may have been revalidated, so it is served only where `no-store` reaches the response. */
export async function outagePage(key: string): Promise<CacheResult | null> {
  const value = isRegeneration() ? undefined : await parseOutput(key);
  if (!value) return null;
  // Unlike cache interception, Next ignores an entry's headers in the Pages Router and for prefetched segments.
  if (!isInterception()) {
    if (value.type === "page") return null;
    delete value.segmentData;
  }
  value.meta = { ...value.meta, headers: { ...value.meta?.headers, "cache-control": "no-store" } };
  // With its real age, a page could be due, and Next would render it after all.
  return { value, lastModified: Date.now(), shouldBypassTagCache: true };
}
