// Features added since 371eb1d for Cloudflare Workers. ../scenarios/open-next.mjs calls openNextCache().
import { openSync } from "cachelet";
import { CacheletObject, NextCacheObject } from "cachelet/durable-object";
import { cacheletClient, cluster, type SyncedClient, withSyncToken } from "cachelet/durable-object/client";
import { restHandler, revokeTokens } from "cachelet/http";
import { connect } from "cachelet/remote";
import { Checks } from "../../371eb1d/programs/checks.js";
import { everywhere } from "./everywhere.js";

const SECRET = "a secret of at least 32 characters";
/** A token of this release, as in a visitor's cookie. */
const SYNC_TOKEN = "2.0m5d4ruo0.k3j9x0a7qe";

interface Env {
  CACHE: DurableObjectNamespace<Cache>;
  SITE: DurableObjectNamespace<Site>;
  CACHELET_TOKEN: string;
  MASTER_URL: string;
}

export class Cache extends CacheletObject<Env> {
  override token = SECRET;
  override config = { maxstorage: "1gb", "maxmemory-policy": "allkeys-auto" };
}

export class Site extends NextCacheObject<Env> {
  override ttl = "7d";
  override memoryLimit = "32mb";
}

async function objects(env: Env): Promise<string[]> {
  const checks = new Checks();

  await checks.part("withSyncToken", async () => {
    const site = cacheletClient(env.CACHE, "app", { commandTimeout: "1m", readCache: { maxStale: "10m" } });
    const writer: SyncedClient = withSyncToken(site);
    checks.same("before a write", [await writer.get("a"), writer.syncToken()], [null, "1"]);
    // The read cache does not see this write.
    await env.CACHE.getByName("app").call("SET", "a", 1);
    await writer.set("b", 2);
    checks.same("with the token", await withSyncToken(site, writer.syncToken()).get("a"), "1");
    checks.same("with a stored token", await withSyncToken(site, SYNC_TOKEN).get("b"), "2");
  });

  await checks.part("cluster", async () => {
    const cache = cluster(env.CACHE, { shards: 1, token: SECRET, readFrom: "apac-ne", maxStale: "2s" });
    const headers = { authorization: `Bearer ${SECRET}`, "upstash-sync-token": "1" };
    const response = await cache.fetch(new Request("http://localhost/set/a/1", { headers }));
    const token = response.headers.get("upstash-sync-token") ?? "1";
    checks.same("upstash-sync-token", [token !== "1", await withSyncToken(cache, token).get("a")], [true, "1"]);
    checks.same("usedMemory", typeof (await cache.status()).shards[0].usedMemory, "number");
    await revokeTokens(SECRET, "ada", cache);
    await revokeTokens(SECRET, "ada", env.CACHE.getByName("app"));
  });

  await checks.part("NextCacheObject", async () => {
    const site = cacheletClient(env.SITE, "next");
    checks.same("maxstorage", await site.configGet("maxstorage"), { maxstorage: String(5 * 2 ** 30) });
  });

  await checks.part("cachelet/remote", async () => {
    const master = await connect(env.MASTER_URL);
    checks.same("TCP", await master.get("origin"), "master");
    await master.close();
  });
  return checks.told;
}

export default {
  async fetch(request: Request, env: Env, ctx: ExecutionContext): Promise<Response> {
    const { pathname } = new URL(request.url);
    if (pathname === "/everywhere") return Response.json(await everywhere(await request.json()));
    if (pathname === "/objects") return Response.json(await objects(env));
    return restHandler(() => openSync({ memoryLimit: "16mb" }), { token: env.CACHELET_TOKEN })(request, ctx);
  },
};
