// Features added since 653a8b7 for Cloudflare Workers.
import { loadEngine, open, Portable, ReplyError } from "cachelet";
import { cacheletClient, CacheletObject, type Cluster, cluster } from "cachelet/durable-object";
import { restHandler } from "cachelet/http";
import { Checks, until } from "./checks.js";
import { everywhere } from "./everywhere.js";

interface Env {
  CACHE: DurableObjectNamespace;
  REPLICA: DurableObjectNamespace;
  FED: DurableObjectNamespace;
  CACHELET_TOKEN: string;
  MASTER_URL: string;
}

export class Cache extends CacheletObject<Env> {}

export class Replica extends CacheletObject<Env> {
  override cacheletReplicaOf = this.env.MASTER_URL;
  override cacheletCatchUp = 1;
}

export class Fed extends CacheletObject<Env> {
  override cacheletReplicaOf = "feed";
}

async function objects(env: Env): Promise<string[]> {
  const checks = new Checks();

  await checks.part("cluster", async () => {
    const options = { shards: 2, name: "app", locationHint: "weur", token: "secret" };
    const cache: Cluster = cluster(env.CACHE, options);
    await cache.mset({ a: 1, b: 2 });
    checks.same("cost", [cache instanceof Portable, cache.cost().requests, cache.cost().commands], [true, 2, 2]);
    checks.same("name", await cluster(env.CACHE, { shards: 2 }).get("a"), null);
    await checks.fails("keys of two slots", () => cache.rename("a", "b"), ReplyError, "CROSSSLOT");
    await checks.fails("no shards", () => cluster(env.CACHE, { shards: 0 }), RangeError);

    await cache.reshard(1);
    await until(async () => !(await cache.status()).isBusy);
    const { epoch, moves, shards } = await cache.status();
    checks.same(
      "status",
      [epoch > 0, moves, shards.map(({ shard, slots, keys, memory }) => [shard, slots, keys, memory > 0])],
      [true, [], [[0, 16384, 2, true]]],
    );

    const request = (path: string, init?: RequestInit, token = "secret") =>
      cache.fetch(new Request(`http://localhost${path}?_token=${token}`, init));
    checks.same(
      "REST",
      [await (await request("/mget/a/b")).json(), (await request("/get/a", {}, "wrong")).status],
      [{ result: ["1", "2"] }, 401],
    );
    for (const path of ["/pipeline", "/multi-exec"]) {
      checks.same(path, await (await request(path, { method: "POST", body: '[["GET","a"]]' })).json(), [
        { result: "1" },
      ]);
    }
    const socket = (await request("/", { headers: { upgrade: "websocket" } })).webSocket!;
    socket.accept();
    const reply = new Promise((resolve) =>
      socket.addEventListener("message", ({ data }) => resolve(new Response(data).text())),
    );
    socket.send("*2\r\n$3\r\nGET\r\n$1\r\nb\r\n");
    checks.same("WebSocket", await reply, "$1\r\n2\r\n");
    socket.close();

    // Once the replica has its copy, it serves a value that the shard has since changed.
    const reader = cluster(env.CACHE, { ...options, readFrom: "apac", maxStale: 60_000 });
    await until(async () => (await cache.incr("a")) > Number((await reader.get("a")) ?? Infinity));
  });

  await checks.part("jurisdiction and locationHint", async () => {
    // workerd does not implement jurisdictions, so record what the client asks of the namespace.
    const requested = new Set<string>();
    const namespace = {
      jurisdiction: (name: string): unknown => (requested.add(name), namespace),
      idFromName: (name: string) => env.CACHE.idFromName(name),
      get(id: DurableObjectId, { locationHint }: { locationHint: string }) {
        requested.add(locationHint);
        return env.CACHE.get(id);
      },
    };
    await Promise.allSettled([
      cluster(namespace, { shards: 1, name: "eu", jurisdiction: "eu", locationHint: "eeur" }).get("a"),
    ]);
    checks.same("placement", [...requested], ["eu", "eeur"]);
  });

  await checks.part("cacheletReplicaOf", async () => {
    const replica = cacheletClient(env.REPLICA.getByName("app"));
    await until(async () => (await replica.get("origin")) === "master");
    checks.same("forwarded write", [await replica.append("origin", "!"), await replica.get("origin")], [7, "master!"]);
    await checks.fails(
      "write to a fed object",
      () => cacheletClient(env.FED.getByName("app")).set("a", 1),
      ReplyError,
      "READONLY",
    );
  });

  await checks.part("/metrics", async () => {
    const response = await env.CACHE.getByName("single").fetch("http://localhost/metrics", {
      headers: { authorization: `Bearer ${env.CACHELET_TOKEN}` },
    });
    checks.same("redis_up", /^redis_up 1$/m.test(await response.text()), true);
  });
  return checks.told;
}

export default {
  async fetch(request: Request, env: Env, ctx: ExecutionContext): Promise<Response> {
    const { pathname } = new URL(request.url);
    if (pathname === "/everywhere") return Response.json(await everywhere(await request.json()));
    if (pathname === "/objects") return Response.json(await objects(env));
    return restHandler(async () => open({ module: await loadEngine() }), { token: env.CACHELET_TOKEN })(
      request,
      env,
      ctx,
    );
  },
};
