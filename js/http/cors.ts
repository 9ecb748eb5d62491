// CORS for the REST API. If a token or password protects the API, any origin is allowed, because a page must send the
// secret itself and no cookie carries it. Otherwise only same-origin requests are allowed: see `isForeign`.
import { type Answer, type Call, NO_STORE } from "./request.js";

/** The response headers that let pages of other origins read a response and its sync token. */
export const READABLE = { "access-control-allow-origin": "*", "access-control-expose-headers": "upstash-sync-token" };

/** Whether a request is a CORS preflight request. */
export const isPreflight = ({ method, header }: Call): boolean =>
  method === "OPTIONS" && header("access-control-request-method") !== null;

/** The response that allows a preflighted request. Browsers may cache it for a day. */
export const preflight = ({ header }: Call): Answer => ({
  status: 204,
  headers: {
    ...READABLE,
    // This does not affect the cache that browsers have for preflights.
    ...NO_STORE,
    "access-control-allow-methods": "GET, POST, PUT, HEAD",
    // The wildcard `*` does not cover the Authorization header.
    "access-control-allow-headers": header("access-control-request-headers") ?? "authorization",
    "access-control-max-age": "86400",
  },
  body: null,
});
