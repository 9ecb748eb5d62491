// Serves the REST API below a path. It reads commands from the path, so it must not see the prefix.

/**
 * Returns the request with `prefix` removed from its path, or undefined if the path is neither `prefix` nor below it.
 *
 * @example
 * const toCache = stripPrefix("/cache", request);
 * if (toCache) return env.CACHE.getByName("main").fetch(toCache);
 */
export function stripPrefix(prefix: string, request: Request): Request | undefined {
  if (typeof prefix !== "string" || !prefix.startsWith("/"))
    throw new TypeError(`stripPrefix() requires a path such as "/cache", got ${String(prefix)}`);
  const url = new URL(request.url);
  const { pathname } = url;
  // This percent-encodes the prefix in the same way as the path.
  url.pathname = prefix;
  const base = url.pathname.replace(/\/$/, "");
  if (!`${pathname}/`.startsWith(`${base}/`)) return undefined;
  url.pathname = pathname.slice(base.length);
  return new Request(url, request);
}
