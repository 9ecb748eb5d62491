// The rules of RFC 9111 for shared caches, as functions of headers. Section numbers refer to that RFC.

/** The largest number of seconds that a cache has to represent (1.2.2). */
const MAX_SECONDS = 2 ** 31;

/** Headers that apply to one connection or proxy, and are never stored (3.1). */
const HOP_BY_HOP = [
  "connection",
  "keep-alive",
  "proxy-authenticate",
  "proxy-authentication-info",
  "proxy-authorization",
  "proxy-connection",
  "te",
  "trailer",
  "transfer-encoding",
  "upgrade",
];

/** Headers that a CDN obeys in place of `Cache-Control`, such as `CDN-Cache-Control` of RFC 9213. */
const CDN_CONTROL = /-cache-control$|^surrogate-control$/;

/** The three date formats of HTTP. `Date.parse()` alone would take "3600" for a year. */
const HTTP_DATE =
  /^(?:[a-z]+, \d\d[ -][a-z]{3}[ -]\d\d(?:\d\d)? [\d:]{8} GMT|[a-z]{3} [a-z]{3} [ \d]\d [\d:]{8} \d{4})$/i;

/** Splits a list of case-insensitive names, such as `Vary`. */
export const listOf = (value: string | readonly string[] | null | undefined): string[] =>
  (typeof value === "string" ? [value] : (value ?? []))
    .flatMap((part) => part.split(","))
    .map((name) => name.trim().toLowerCase())
    .filter(Boolean);

interface Directive {
  name: string;
  value: string;
  source: string;
}

/** Parses `Cache-Control`. A quoted value may contain commas, and an unmatched quote hides no later directive. */
function directivesOf(headers: Headers): Directive[] {
  const sources = headers.get("Cache-Control")?.match(/(?:"(?:[^"\\]|\\.)*"|[^,;])+/g) ?? [];
  return sources
    .map((source) => source.trim())
    .filter(Boolean)
    .map((source) => {
      const [, name, value] = /^([^=\s]*)=?(.*)$/s.exec(source)!;
      return { name: name!.toLowerCase(), value: value!.replace(/^"(.*)"$/, "$1"), source };
    });
}

export const hasDirective = (headers: Headers, ...names: string[]): boolean =>
  directivesOf(headers).some(({ name }) => names.includes(name));

/** Converts a number of seconds to milliseconds. An invalid number gives 0. */
const secondsToMs = (value: string): number => (/^\d+$/.test(value) ? Math.min(Number(value), MAX_SECONDS) * 1000 : 0);

/** Returns NaN for a missing or invalid date. */
function dateOf(headers: Headers, name: string): number {
  const value = headers.get(name) ?? "";
  return HTTP_DATE.test(value) ? Date.parse(/GMT$/i.test(value) ? value : `${value} GMT`) : NaN;
}

/**
 * The freshness lifetime in milliseconds, if the response states one (4.2.1). An invalid value makes the response
 * stale, and the shortest of several values counts.
 */
export function freshnessLifetime(headers: Headers, receivedAt: number): number | undefined {
  const directives = directivesOf(headers);
  for (const name of ["s-maxage", "max-age"]) {
    const values = directives.filter((directive) => directive.name === name).map(({ value }) => secondsToMs(value));
    if (values.length > 0) return Math.min(...values);
  }
  if (!headers.has("Expires")) return undefined;
  return Math.max(dateOf(headers, "Expires") - (dateOf(headers, "Date") || receivedAt), 0) || 0;
}

/** The age of a response on arrival, in milliseconds (4.2.3). The delay counts only if it came from another cache. */
export function initialAge(headers: Headers, requestedAt: number, receivedAt: number): number {
  const [age] = listOf(headers.get("Age"));
  const apparent = receivedAt - dateOf(headers, "Date") || 0;
  return Math.max(apparent, age === undefined ? 0 : secondsToMs(age) + receivedAt - requestedAt, 0);
}

/** Returns the headers that a cache may store. */
export function endToEnd(headers: Iterable<[string, string]>): Headers {
  const result = new Headers([...headers]);
  const dropped = [...HOP_BY_HOP, ...listOf(result.get("Connection"))];
  return new Headers([...result].filter(([name]) => !dropped.includes(name)));
}

/** Whether a conditional GET or HEAD request can be answered with 304 (4.3.2). */
export function isNotModified(request: Headers, stored: Headers): boolean {
  const tags = request.get("If-None-Match");
  if (tags === "*") return true;
  if (tags !== null) {
    const etag = stored.get("ETag")?.replace(/^W\//, "");
    return tags.match(/"[^"]*"/g)?.some((tag) => tag === etag) ?? false;
  }
  return dateOf(stored, stored.has("Last-Modified") ? "Last-Modified" : "Date") <= dateOf(request, "If-Modified-Since");
}

/** Whether the response invites shared caches to store it. */
export function isPublic(headers: Headers): boolean {
  if ([...headers].some(([name, value]) => CDN_CONTROL.test(name) && !/no-store|private/i.test(value))) return true;
  if (hasDirective(headers, "private", "no-store")) return false;
  return hasDirective(headers, "public") || (freshnessLifetime(headers, Date.now()) ?? 0) > 0;
}

/** Forbids shared caches to store the response. Directives for the browser's cache stay. */
export function makePrivate(headers: Headers): void {
  for (const name of Array.from(headers.keys())) if (CDN_CONTROL.test(name)) headers.delete(name);
  const others = directivesOf(headers).filter(({ name }) => !["public", "private", "s-maxage"].includes(name));
  headers.set("Cache-Control", ["private", ...others.map(({ source }) => source)].join(", "));
}
