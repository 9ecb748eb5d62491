// Parses the URL of a live source, and finds its credentials. None of the target's options or variables apply to it.
import { DEFAULT_PORT, parseRedisUrl, parseWebSocketUrl } from "../../../resp/url.js";
import { standard, usage } from "../../client/connection.js";
import type { ConnectionOptions } from "../connection.js";

export type SourceAddress =
  | {
      kind: "resp";
      connection: ConnectionOptions;
      /** The only database to copy. */
      database: number | undefined;
    }
  | {
      kind: "rest";
      /** Without credentials. */
      url: URL;
      token: string;
    };

/** One letter before the colon is a Windows drive. */
export const isUrl = (text: string): boolean => /^[a-z][a-z\d+.-]+:\/\//i.test(text);

/** No message quotes the URL, because a password can be anywhere in one that is malformed. */
export function parseSource(text: string): SourceAddress {
  const secret = process.env["CACHELET_SOURCE_TOKEN"] ?? "";
  if (/^https?:/i.test(text)) return parseRest(text, secret);
  if (!/^rediss?:/i.test(text)) usage("a source URL must start with redis://, rediss://, https:// or http://");
  const url = parseRedisUrl(text);
  if (!url?.host)
    usage("invalid source URL. Expected redis://user:password@host:port/database, with a percent-encoded password");
  const { host, port = DEFAULT_PORT, user, database } = url;
  const connection = { ...standard(), host, port, user, password: url.password || secret, ...(url.tls && { tls: {} }) };
  return { kind: "resp", connection: { ...connection, requiresLogin: true }, database };
}

function parseRest(text: string, secret: string): SourceAddress {
  const login = parseWebSocketUrl(text.replace(/^http/i, "ws")) ?? usage("invalid source URL. Expected https://host");
  const url = new URL(login.href.replace(/^ws/, "http"));
  const token = login.password || login.user || url.searchParams.get("_token") || secret || upstashToken(url);
  // fetch() would quote an invalid header in its error.
  if (/[^!-~]/.test(token.trim())) usage("the source's token contains spaces or characters outside ASCII");
  url.search = "";
  return { kind: "rest", url, token: token.trim() };
}

/** Upstash's own variables count only for the database that they name. */
function upstashToken(url: URL): string {
  const named = process.env["UPSTASH_REDIS_REST_URL"] ?? "";
  const isSame = URL.canParse(named) && new URL(named).href === url.origin + url.pathname;
  return isSame ? (process.env["UPSTASH_REDIS_REST_TOKEN"] ?? "") : "";
}
