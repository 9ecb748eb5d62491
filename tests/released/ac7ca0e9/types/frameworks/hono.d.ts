export type { Duration } from "../errors/duration.js";
export { cache, type ResponseCacheOptions } from "./hono/cache.js";
export type { Database } from "./hono/context.js";
export { rateLimit, type RateLimitOptions } from "./hono/rate-limit.js";
export { session, type SessionEnv, type SessionOptions } from "./hono/session-middleware.js";
export type { Session } from "./hono/session.js";
