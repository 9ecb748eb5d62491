// The globals and files that OpenNext provides to a Worker: the current request, the build, and its prerendered pages.
import type { RequestContext } from "../../database/requests.js";

export interface CloudflareContext {
  env: Record<string, unknown>;
  ctx: RequestContext;
}

interface Assets {
  fetch(url: string, init: RequestInit): Promise<Response>;
}

/** If the incremental cache has this name, OpenNext deploys the prerendered pages as static assets. */
export const ASSETS_CACHE_NAME = "cf-static-assets-incremental-cache";

const ASSETS_DIRECTORY = "http://assets.local/cdn-cgi/_next_cache";

/** Returns the same object throughout a request. */
export function currentContext(): CloudflareContext {
  const context: CloudflareContext | undefined = Reflect.get(globalThis, Symbol.for("__cloudflare-context__"));
  if (!context)
    throw new TypeError("openNextCache() works only in a request to a Worker built by @opennextjs/cloudflare");
  return context;
}

const requestState = (): { isISRRevalidation?: boolean; mergeHeadersPriority?: string } | undefined =>
  Reflect.get(globalThis, "__openNextAls")?.getStore();

/** Whether cache interception is reading, rather than Next. OpenNext sets the priority just before it calls Next. */
export const isInterception = (): boolean =>
  Boolean(Reflect.get(globalThis, "openNextConfig")?.dangerous?.enableCacheInterception) &&
  requestState()?.mergeHeadersPriority === undefined;

/** Whether OpenNext's queue has sent the current request, to regenerate a stale page. */
export const isRegeneration = (): boolean => Boolean(requestState()?.isISRRevalidation);

export const buildId = (): string => process.env.OPEN_NEXT_BUILD_ID ?? "";

export const BUILD_START_GLOBAL = "__CACHELET_BUILD_START_MS__";

/** When the build began, if build.ts could record it. */
export const buildStart = (): number | undefined => Reflect.get(globalThis, BUILD_START_GLOBAL);

export const BUILD_FETCHES_GLOBAL = "__CACHELET_BUILD_FETCHES__";

/** Shortens the key of fetched data, which is a hash. A collision only causes one more fetch. */
export const shortKey = (key: string): string => key.slice(0, 8);

/** Whether the build has fetched newer data for this key than the data that was stored at `storedAt`. */
export function isOlderThanBuild(key: string, storedAt: number): boolean {
  const fetched: Set<string> | undefined = Reflect.get(globalThis, BUILD_FETCHES_GLOBAL);
  return storedAt < buildTime() && fetched?.has(shortKey(key)) === true;
}

/** When prerendering ended. */
export const buildTime = (): number => Reflect.get(globalThis, "__BUILD_TIMESTAMP_MS__") ?? 0;

/** Reads a prerendered response, or with HEAD only checks that it exists. Returns undefined if the build has none. */
export async function readOutput(key: string, method: "GET" | "HEAD" = "GET"): Promise<Uint8Array | undefined> {
  const assets = currentContext().env.ASSETS as Assets | undefined;
  if (!assets) throw new TypeError('Prerendered pages need the binding "ASSETS". Add it to the Wrangler configuration');
  const segments = `${buildId()}/${key.replace(/^\//, "")}.cache`.split("/");
  // A URL with such a segment would name another page's file.
  if (segments.some((segment) => /^\.{0,2}$/.test(segment))) return undefined;
  const url = [ASSETS_DIRECTORY, ...segments.map(encodeURIComponent)].join("/");
  const response = await assets.fetch(url, { method, redirect: "manual" });
  const body = new Uint8Array(await response.arrayBuffer());
  if (response.status >= 500)
    throw new Error(`Reading the prerendered page ${key} failed with status ${response.status}`);
  return response.ok ? body : undefined;
}
