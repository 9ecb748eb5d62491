// What browsers ask before a page from elsewhere may use the REST protocol. Where a token or a password guards it, every page may try: it
// brings the secret itself, as no cookie does. Where nothing does, only the server's own pages may, see `isForeign`.
import type { Answer, Call } from "./request.js";

/** Headers of an answer that pages from elsewhere may read. */
export const READABLE = { "access-control-allow-origin": "*", "access-control-expose-headers": "upstash-sync-token" };

/** Whether a browser only asks for leave: the request itself is to come. */
export const isPreflight = ({ method, header }: Call): boolean =>
  method === "OPTIONS" && header("access-control-request-method") !== null;

/** Gives leave, for a day. */
export const preflight = ({ header }: Call): Answer => ({
  status: 204,
  headers: {
    ...READABLE,
    "access-control-allow-methods": "GET, POST, PUT, HEAD",
    // A star would not stand for Authorization.
    "access-control-allow-headers": header("access-control-request-headers") ?? "authorization",
    "access-control-max-age": "86400",
  },
  body: null,
});
