import { cacheletClient, CacheletObject } from "cachelet/durable-object";

interface Env {
  CACHE: DurableObjectNamespace<Cache>;
}

/** One database, wherever its visitors come from. What it answered is on the disk. */
export class Cache extends CacheletObject {}

/** Requests that one visitor may make in a minute. */
const LIMIT = 30;

export default {
  async fetch(request: Request, env: Env): Promise<Response> {
    const db = cacheletClient(env.CACHE, "site");
    const visitor = request.headers.get("cf-connecting-ip") ?? "unknown";
    const minute = `limit:${visitor}:${Math.floor(Date.now() / 60_000)}`;
    // A transaction answers null only where a key that was watched has changed.
    const [made] = (await db.multi().incr(minute).expire(minute, 60).exec())!;
    if (made > LIMIT) return new Response("Too many requests, try again in a minute.\n", { status: 429 });
    const { pathname } = new URL(request.url);
    await db.zincrby("pages", 1, pathname);
    const visits = await db.zscore("pages", pathname);
    return new Response(`${pathname} was seen ${visits} times.\n`);
  },
};
