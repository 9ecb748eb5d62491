// The Worker of workerd.test.mjs. Every decision has a new client and limiter, as each request of an application has.
import { env } from "cloudflare:workers";
import { withLock } from "cachelet/cache";
import { cacheletClient, CacheletObject, cluster, regionalClient } from "cachelet/durable-object";
import { rateLimit } from "cachelet/hono";
import { rateLimiter } from "cachelet/rate-limit";
import { Hono } from "hono";
import { countingCalls, meterStorage, takeCounts, untilIdle } from "../bench/cloudflare/meter.mjs";

export class Cache extends CacheletObject {
  constructor(ctx, env) {
    meterStorage(ctx.storage);
    super(ctx, env);
  }
}

const OPTIONS = { limit: 2, window: "1h", timeout: 0 };
const readCache = { maxStale: "1h" };
const CLIENTS = {
  object: (name) => cacheletClient(countingCalls(env.CACHE), name, { readCache }),
  cluster: (name) => cluster(countingCalls(env.CACHE), { name, shards: 2, readCache }),
};

const app = new Hono();

app.get("/costs/:kind", async (c) => {
  const client = (name = "costs") => CLIENTS[c.req.param("kind")](name);
  const limiter = (name) => rateLimiter(client(name), OPTIONS);
  const measure = async (work) => {
    takeCounts();
    const result = await work();
    const { calls, rowsWritten } = takeCounts();
    return [result, calls, rowsWritten];
  };
  const decide = async (name) => (await limiter(name).limit("ada")).allowed;
  // This key is also an argument of the script.
  await client().set("1", "cached");
  await client().get("1");
  await withLock(client(), "report", () => decide());
  await untilIdle(200);
  return c.json({
    check: await measure(async () => (await limiter().check("ada")).allowed),
    allowed: await measure(decide),
    refused: await measure(decide),
    remembered: await measure(decide),
    read: await measure(() => client().get("1")),
    otherDatabase: await decide("other"),
  });
});

app.get("/replicas", async (c) => {
  const client = () => cluster(env.CACHE, { name: "replicas", shards: 2, readFrom: "oc", maxStale: "1h" });
  const read = (db) => db.mget("a", "b");
  // Once the replicas of both shards have a copy, they lag behind a write.
  let value = 0;
  do {
    if (++value > 100) throw new Error("the replicas never lagged");
    for (const key of ["a", "b"]) await client().set(key, value);
  } while ((await read(client())).includes(String(value)));
  const holder = client();
  return c.json((await withLock(holder, "a", () => read(holder))).map((found) => value - found));
});

const objects = new Set();
const recording = {
  idFromName: (name) => env.CACHE.idFromName(name),
  get(id, options) {
    objects.add(`${id.name} ${options.locationHint}`);
    return env.CACHE.get(id, options);
  },
};

app.get("/objects", (c) => c.json([...objects]));
// Both middleware create clients of the same object, so a request counts once.
for (const path of ["*", "/"])
  app.use(
    path,
    rateLimit((c) => regionalClient(recording, "limits", c.req.raw), { ...OPTIONS, prefix: "rate:" }),
  );
app.get("/", (c) => c.text("ok"));
app.get("/socket", () => {
  const [webSocket, server] = Object.values(new WebSocketPair());
  server.accept();
  server.close();
  return new Response(null, { status: 101, webSocket });
});

export default app;
