import { cacheletClient, CacheletObject, stripPrefix } from "cachelet/durable-object";
import { connectingIp, ipKey } from "cachelet/rate-limit";

interface Env {
  CACHE: DurableObjectNamespace<Cache>;
}

/** One database for visitors from all locations. A write is stored before its reply is sent. */
export class Cache extends CacheletObject {
  // There is no eviction policy, because eviction would reset rate limits. Every key has a TTL instead.
  override memoryLimit = "32mb";
  // Keys that do not fit in memory stay in storage. This size suits the free plan.
  override config = { maxstorage: "500mb" };
}

/** The maximum number of requests per visitor in a minute. */
const LIMIT = 30;

const MAX_PATH_LENGTH = 200;

export default {
  async fetch(request: Request, env: Env): Promise<Response> {
    const { pathname } = new URL(request.url);
    // For backups and monitoring. The object requires CACHELET_TOKEN.
    const toCache = stripPrefix("/cache", request);
    if (toCache) return env.CACHE.getByName("site").fetch(toCache);
    if (pathname.length > MAX_PATH_LENGTH) return new Response("The path is too long.\n", { status: 414 });

    const db = cacheletClient(env.CACHE, "site");
    const visitor = ipKey(connectingIp(request));
    const minute = `limit:${visitor}:${Math.floor(Date.now() / 60_000)}`;
    // exec() returns null only if a watched key has changed.
    const [count] = (await db.multi().incr(minute).expire(minute, 60).exec())!;
    if (count > LIMIT) return new Response("Too many requests, try again in a minute.\n", { status: 429 });
    // The counts start again after a day.
    const [visits] = (await db.multi().zincrby("pages", 1, pathname).expire("pages", 86_400, { nx: true }).exec())!;
    return new Response(`${pathname} was seen ${visits} times.\n`);
  },
};
