// Features added since d66b8d7 for Cloudflare Workers.
import { DurableObject } from "cloudflare:workers";
import { openSync } from "cachelet";
import { CacheletObject, openNextCache } from "cachelet/durable-object";
import { cacheletClient, cluster, dataCenterCache, regionalClient, stripPrefix } from "cachelet/durable-object/client";
import { restHandler, upstashRequester } from "cachelet/http";
import { rateLimiter } from "cachelet/rate-limit";
import { durableObject } from "cachelet/storage/durable-object";
import { Checks } from "../../371eb1d/programs/checks.js";
import { everywhere } from "./everywhere.js";

interface Env {
  CACHE: DurableObjectNamespace<Cache>;
  OWN: DurableObjectNamespace<Own>;
  CACHELET_TOKEN: string;
}

export class Cache extends CacheletObject<Env> {
  override memoryLimit = "32mb";
  override config = { maxstorage: "500mb" };
}

export class Own extends DurableObject<Env> {
  async count(): Promise<number> {
    const db = openSync({ storage: durableObject(this.ctx.storage, { onRollback: (why) => this.ctx.abort(why) }) });
    const count = db.incr("n");
    await db.close();
    return count;
  }
}

async function objects(env: Env, ctx: ExecutionContext): Promise<string[]> {
  const checks = new Checks();

  await checks.part("regionalClient", async () => {
    const inTokyo = { continent: "AS", country: "JP", latitude: "35.7", longitude: "139.7" };
    for (const [region, init] of [
      ["unknown", {}],
      ["apac", { cf: inTokyo }],
    ] as const) {
      const client = regionalClient(env.CACHE, "limits", new Request("http://localhost/", init), {
        commandTimeout: "1m",
      });
      const { remaining } = await rateLimiter(client, { limit: 10, window: "1h", timeout: 0 }).limit("ada");
      checks.same(region, [remaining, await cacheletClient(env.CACHE, `limits:${region}`).dbsize()], [9, 1]);
    }
  });

  await checks.part("dataCenterCache", async () => {
    const readCache = { maxStale: "1m", shared: dataCenterCache(ctx, { timeout: "1s" }) } as const;
    await cacheletClient(env.CACHE, "site").set("a", 1);
    checks.same("cacheletClient", await cacheletClient(env.CACHE, "site", { readCache }).get("a"), "1");
    checks.same("cluster", await cluster(env.CACHE, { shards: 1, readCache }).get("a"), null);
    const next = openNextCache({ readCache: { maxStale: "1s", shared: dataCenterCache() }, fallbackToBuild: true });
    checks.same("openNextCache", typeof next.incrementalCache.get, "function");
  });

  await checks.part("stripPrefix", () => {
    const strip = (path: string) => stripPrefix("/cache", new Request(`http://localhost${path}`))?.url ?? null;
    const stripped = ["/cache/get/a?b", "/cache", "/cached"].map(strip);
    checks.same("paths", stripped, ["http://localhost/get/a?b", "http://localhost/", null]);
  });

  await checks.part("upstashRequester", async () => {
    const requester = upstashRequester(cacheletClient(env.CACHE, "app"));
    checks.same("request", (await requester.request({ body: ["INCR", "n"] })).result, 1);
  });

  await checks.part("onRollback", async () => {
    const own = env.OWN.getByName("own");
    checks.same("count", [await own.count(), await own.count()], [1, 2]);
  });
  return checks.told;
}

export default {
  async fetch(request: Request, env: Env, ctx: ExecutionContext): Promise<Response> {
    const { pathname } = new URL(request.url);
    if (pathname === "/everywhere") return Response.json(await everywhere(await request.json()));
    if (pathname === "/objects") return Response.json(await objects(env, ctx));
    return restHandler(() => openSync({ memoryLimit: "16mb" }), { token: env.CACHELET_TOKEN })(request, ctx);
  },
};
