// A separate database for each region, for data that only one visitor uses.
import type { AsyncClient } from "../client/portable.js";
import { cacheletClient, type ObjectClientOptions } from "./client.js";
import { regionOf } from "./cluster/regions.js";

/**
 * Creates a client for an object in the region of a request's visitor, such as `limits:weur`. Regions share no data.
 * Requests without a location use the object `name:unknown`.
 *
 * @example
 * const limiter = rateLimiter(regionalClient(env.CACHE, "limits", request), { limit: 100, window: "1m" });
 */
export function regionalClient(
  namespace: unknown,
  name: string,
  request: Request,
  options?: Omit<ObjectClientOptions, "locationHint">,
): AsyncClient {
  if (typeof name !== "string" || !(request instanceof Request))
    throw new TypeError(
      "regionalClient(namespace, name, request) requires a name and a Request. In Hono, pass c.req.raw",
    );
  const region = regionOf(request);
  return cacheletClient(namespace, `${name}:${region ?? "unknown"}`, { ...options, locationHint: region });
}
