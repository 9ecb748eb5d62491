// Compares the classes and interfaces that are new since d66b8d7, whose types.ts covers the others.
import type { Changed, None } from "../../05911d7/programs/compatible.js";
import type * as nowHttp from "cachelet/http";
import type * as thenHttp from "../types/http/rest.js";
import type * as nowLive from "cachelet/live";
import type * as thenLive from "../types/frameworks/live.js";
import type * as nowLimit from "cachelet/rate-limit";
import type * as thenLimit from "../types/rate-limit/index.js";

export type Received = [
  None<Changed<nowLimit.RateLimiter, thenLimit.RateLimiter>>,
  None<Changed<nowLimit.RateLimitResult, thenLimit.RateLimitResult>>,
  None<Changed<nowLimit.LimitStatus, thenLimit.LimitStatus>>,
  None<Changed<nowLive.WritableKey<number>, thenLive.WritableKey<number>>>,
  None<Changed<nowHttp.UpstashRequester, thenHttp.UpstashRequester>>,
];
