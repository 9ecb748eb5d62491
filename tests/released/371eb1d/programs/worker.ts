// Features added since 05911d7 for Cloudflare Workers.
import { AsyncClient, openSync, ReplyError } from "cachelet";
import { CacheletObject } from "cachelet/durable-object";
import * as client from "cachelet/durable-object/client";
import { restHandler } from "cachelet/http";
import { Checks, until } from "./checks.js";
import { everywhere } from "./everywhere.js";

interface Env {
  CACHE: DurableObjectNamespace<Cache>;
  TIMER: DurableObjectNamespace<Timer>;
  CACHELET_TOKEN: string;
}

export class Cache extends CacheletObject<Env> {
  override memoryLimit = "32mb";
  override cacheletEvictOnLoad = true;
  override cacheletLoadOnDemand = false;
}

export class Timer extends CacheletObject<Env> {
  /** Returns the alarm before it is set. Cachelet's own alarm, for the expiry, must not show. */
  async start(): Promise<number | null> {
    this.db.set("expiring", 1, { ex: 3600 });
    await this.db.durable();
    const before = await this.ctx.storage.getAlarm();
    await this.ctx.storage.setAlarm(Date.now() + 1);
    return before;
  }

  override async alarm(): Promise<void> {
    await super.alarm();
    if (this.cacheletAlarmIsDue) this.db.set("alarm", "due");
  }
}

async function objects(env: Env): Promise<string[]> {
  const checks = new Checks();

  await checks.part("cacheletClient with a namespace", async () => {
    const options: client.ObjectClientOptions = { locationHint: "weur", commandTimeout: 60_000 };
    const db = client.cacheletClient(env.CACHE, "app", options);
    const byId = client.cacheletClient(env.CACHE, env.CACHE.idFromName("app"));
    checks.same("name and ID", [db instanceof AsyncClient, await db.incr("a"), await byId.incr("a")], [true, 1, 2]);
    checks.same("memoryLimit", await db.configGet("maxmemory"), { maxmemory: String(16 << 20) });
    await checks.fails("error class", () => db.lpop("a"), client.ReplyError, "WRONGTYPE");
    checks.same("same class", client.ReplyError === ReplyError, true);

    const readCache: client.ReadCacheOptions = { maxStale: 600_000, maxBytes: "1mb" };
    const cached = client.cacheletClient(env.CACHE, "app", { readCache });
    await cached.get("a");
    await env.CACHE.getByName("app").call("INCR", "a");
    checks.same("readCache", [await cached.get("a"), await cached.pipeline().get("a").exec()], ["2", ["3"]]);
    await db.incr("a");
    checks.same("a write in the isolate", await cached.get("a"), "4");
  });

  await checks.part("alarms", async () => {
    checks.same("getAlarm", await env.TIMER.getByName("app").start(), null);
    await until(async () => (await client.cacheletClient(env.TIMER, "app").get("alarm")) === "due");
  });

  await checks.part("cluster", async () => {
    const options = { shards: 2, token: null, commandTimeout: 60_000, ratelimitPrefix: "limit" };
    const cache = client.cluster(env.CACHE, { ...options, readCache: { maxStale: 600_000 } });
    await cache.set("limit:alice:1", 1);
    checks.same("ratelimitPrefix", await cache.keys("*"), ["limit:{alice}:1"]);
    await Promise.all([cache.incr("{a}1"), cache.incr("{a}2")]);
    await cache.get("{a}1");
    const { requests } = cache.cost();
    checks.same("readCache", [await cache.get("{a}1"), cache.cost().requests - requests], ["1", 0]);
    checks.same("failure", (await cache.status()).failure, undefined);
    const response = await cache.fetch(new Request("http://localhost/get/limit:alice:1"));
    checks.same("token: null", await response.json(), { result: "1" });
    await checks.fails("another ratelimitPrefix", () => client.cluster(env.CACHE, { shards: 2 }).get("a"), Error);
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
