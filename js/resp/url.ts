// Parses Redis and WebSocket URLs.

/** The parts of a Redis URL. A part that the URL omits is empty or undefined, so each caller applies its own default. */
export interface RedisUrl {
  /** Without the brackets of an IPv6 address. */
  host: string;
  port: number | undefined;
  user: string;
  password: string;
  database: number | undefined;
  /** Whether the scheme is `rediss:`. */
  tls: boolean;
}

export type Login = Pick<RedisUrl, "user" | "password">;

export interface WebSocketUrl extends Login {
  /** The address to open, without the credentials. */
  href: string;
}

export const DEFAULT_PORT = 6379;

/** Decodes a user name or password. A `%` that starts no valid escape stands for itself, as in browsers. */
function unescaped(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}

/** Returns undefined if `text` is not a Redis URL. */
export function parseRedisUrl(text: string): RedisUrl | undefined {
  const url = URL.canParse(text) ? new URL(text) : undefined;
  if (!url || !/^rediss?:$/.test(url.protocol) || !/^(?:\/\d*)?$/.test(url.pathname)) return undefined;
  return {
    host: url.hostname.replace(/^\[(.*)\]$/, "$1"),
    port: url.port ? Number(url.port) : undefined,
    user: unescaped(url.username),
    password: unescaped(url.password),
    database: url.pathname.length > 1 ? Number(url.pathname.slice(1)) : undefined,
    tls: url.protocol === "rediss:",
  };
}

/** Returns undefined if `text` is not a `ws://` or `wss://` URL. */
export function parseWebSocketUrl(text: string): WebSocketUrl | undefined {
  // Browsers before 2024 have no URL.canParse().
  try {
    const { protocol, origin, pathname, search, username, password } = new URL(text);
    if (!/^wss?:$/.test(protocol)) return undefined;
    return { href: origin + pathname + search, user: unescaped(username), password: unescaped(password) };
  } catch {
    return undefined;
  }
}

/** The message for a URL that was rejected, without its credentials. */
export const invalidUrl = (text: string, expected = "redis://user:password@host:port/database"): string =>
  `invalid URL "${String(text).replace(/\/\/.*@/s, "//…@")}". Expected ${expected}`;
