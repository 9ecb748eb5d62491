import { cacheletClient, CacheletObject } from "cachelet/durable-object";

interface Env {
  CACHE: DurableObjectNamespace<Cache>;
}

/** One database for visitors from all locations. A write is stored before its reply is sent. */
export class Cache extends CacheletObject {}

/** The maximum number of requests per visitor in a minute. */
const LIMIT = 30;

export default {
  async fetch(request: Request, env: Env): Promise<Response> {
    const db = cacheletClient(env.CACHE, "site");
    const visitor = request.headers.get("cf-connecting-ip") ?? "unknown";
    const minute = `limit:${visitor}:${Math.floor(Date.now() / 60_000)}`;
    // exec() returns null only if a watched key has changed.
    const [count] = (await db.multi().incr(minute).expire(minute, 60).exec())!;
    if (count > LIMIT) return new Response("Too many requests, try again in a minute.\n", { status: 429 });
    const { pathname } = new URL(request.url);
    await db.zincrby("pages", 1, pathname);
    const visits = await db.zscore("pages", pathname);
    return new Response(`${pathname} was seen ${visits} times.\n`);
  },
};
