// The adapters for other libraries, in Node. scenarios/entries.mjs covers their default options.
import { Hono } from "hono";
import { Redis as PlainRedis } from "ioredis";
import { createStorage } from "unstorage";
import { ClosedError, open } from "cachelet";
import { createCache } from "cachelet/cache";
import { cache, session, type SessionEnv } from "cachelet/hono";
import Redis, * as ioredis from "cachelet/ioredis";
import { KeyvStore, keyvStore } from "cachelet/keyv";
import { cacheHandler, directiveHandler } from "cachelet/next";
import * as nodeRedis from "cachelet/node-redis";
import { unstorageDriver } from "cachelet/unstorage";
import { Checks } from "./checks.js";

export async function libraries(): Promise<string[]> {
  const checks = new Checks();
  const db = await open({ now: () => Date.UTC(2025, 0, 1) });
  const ttls = (prefix: string) => db.keys(`${prefix}*`).map((key) => db.ttl(key));

  await checks.part("ioredis and node-redis", async () => {
    const server: ioredis.LocalServer = ioredis.serverAt("127.0.0.1:1");
    const io = new Redis({ port: 1, host: "127.0.0.1", password: "any" });
    const client = await nodeRedis.createClient({ url: "redis://127.0.0.1:1" }).connect();
    const pool = nodeRedis.createClientPool({ url: "redis://127.0.0.1:1" });
    await pool.connect();
    await io.set("a", "1", "EX", 3600);
    checks.same(
      "shared keys",
      [await client.get("a"), await pool.get("a"), nodeRedis.serverAt("redis://127.0.0.1:1").db.get("a")],
      ["1", "1", "1"],
    );
    server.advance(3_601_000);
    checks.same("advance", await io.incr("a"), 1);
    await checks.fails("re-exported class of ioredis", () => io.lpop("a"), ioredis.ReplyError, "WRONGTYPE");
    await checks.fails("re-exported class of redis", () => client.lPop("a"), nodeRedis.ErrorReply, "WRONGTYPE");
    server.reset();
    server.admit("ada", "hers");
    checks.same("reset and admit", [await io.dbsize(), await io.auth("ada", "hers")], [0, "OK"]);
    await Promise.all([io.quit(), client.close(), pool.close()]);
    await server.close();

    const first = new PlainRedis(ioredis.connectionTo(db));
    const second = await nodeRedis.createClient(nodeRedis.connectionTo(db)).connect();
    checks.same("connectionTo", [await first.incr("n"), await second.incr("n"), db.incr("n")], [1, 2, 3]);
    await Promise.all([first.quit(), second.close()]);
  });

  await checks.part("Keyv", async () => {
    const store: KeyvStore = keyvStore(db.portable(), { prefix: "kv/" });
    await store.set("a", "1", 5000);
    checks.same(
      "prefix",
      [store instanceof KeyvStore, ttls("kv/"), await store.get("a"), await store.has("a")],
      [true, [5], "1", true],
    );
    await store.setMany([
      { key: "b", value: "2" },
      { key: "c", value: "3" },
    ]);
    checks.same(
      "batches",
      [await store.getMany(["b", "x"]), await store.hasMany(["b", "x"])],
      [
        ["2", undefined],
        [true, false],
      ],
    );
    checks.same("delete", [await store.delete("a"), await store.deleteMany(["b", "x"])], [true, true]);
    checks.same("iterator", (await store.iterator().next()).value, ["c", "3"]);
    await store.clear();
    await store.disconnect();
    checks.same("clear", ttls("kv/"), []);
  });

  await checks.part("unstorage", async () => {
    const storage = createStorage({ driver: unstorageDriver(db, { base: "un:", ttl: 60 }) });
    await storage.setItems([
      { key: "a", value: 1 },
      { key: "b", value: 2 },
    ]);
    checks.same("base and ttl", [ttls("un:"), await storage.getItems(["b"])], [[60, 60], [{ key: "b", value: 2 }]]);
    await storage.removeItem("a");
    checks.same("removeItem", [await storage.hasItem("a"), await storage.hasItem("b")], [false, true]);
    await storage.clear();
    await storage.dispose();
    checks.same("clear", ttls("un:"), []);
  });

  await checks.part("Hono responses", async () => {
    let renders = 0;
    const errors: unknown[] = [];
    const client = db.portable().client();
    const app = new Hono()
      .use(
        cache(() => client, {
          prefix: "pages:",
          cacheControl: "max-age=77",
          cacheableStatusCodes: [202],
          keyGenerator: (c) => c.req.path,
          tags: (c) => [c.req.path],
          maxBytes: 10,
          onError: (error) => errors.push(error),
        }),
      )
      .get("*", (c) => c.text(String(++renders).padEnd(c.req.path === "/long" ? 20 : 0), 202));
    const get = async (path: string, headers = {}) => {
      const background: unknown[] = [];
      const context = { waitUntil: (work: unknown) => background.push(work), passThroughOnException() {}, props: {} };
      const text = await (await app.request(path, { headers }, {}, context)).text();
      await Promise.all(background);
      return Number(text);
    };
    checks.same(
      "keyGenerator and cacheControl",
      [await get("/a?1"), await get("/a?2"), ttls("pages:").includes(77)],
      [1, 1, true],
    );
    checks.same(
      "not cached",
      [await get("/long"), await get("/long"), await get("/a", { authorization: "x" })],
      [2, 3, 4],
    );
    await createCache(db, { prefix: "pages:" }).deleteByTag("/a");
    checks.same("tags", await get("/a"), 5);
    await client.close();
    checks.same("onError", [await get("/a"), errors[0] instanceof ClosedError], [6, true]);
  });

  await checks.part("Hono sessions", async () => {
    const app = new Hono<SessionEnv>();
    app.use(
      session(() => db, {
        ttl: "1h",
        cookie: "sid",
        path: "/app",
        domain: "localhost",
        sameSite: "Strict",
        secure: false,
        prefix: "s:",
      }),
    );
    app.get("/app/:action", (c) => {
      const { session } = c.var;
      const action = c.req.param("action");
      if (action === "set") for (const name of "ab") session.set(name, 1);
      if (action === "delete") session.delete("b");
      if (action === "regenerate" || action === "destroy") session[action]();
      return c.json({ id: session.id, values: [session.get<number>("a"), session.get("b")], isUsed: session.isUsed });
    });
    const visit = async (action: string, id = "") => {
      const response = await app.request(`/app/${action}`, { headers: { cookie: `sid=${id}` } });
      return { ...(await response.json()), cookie: response.headers.get("set-cookie")?.split("; ").sort() };
    };
    const { id, cookie, isUsed } = await visit("set");
    checks.same("cookie", cookie, [
      "Domain=localhost",
      "HttpOnly",
      "Max-Age=3600",
      "Path=/app",
      "SameSite=Strict",
      `sid=${id}`,
    ]);
    checks.same("stored session", [ttls("s:"), isUsed], [[3600], true]);
    await visit("delete", id);
    const renewed = await visit("regenerate", id);
    checks.same(
      "regenerate",
      [(await visit("get", id)).values, (await visit("get", renewed.id)).values],
      [
        [null, null],
        [1, null],
      ],
    );
    checks.same("destroy", [(await visit("destroy", renewed.id)).cookie.includes("Max-Age=0"), ttls("s:")], [true, []]);
    await checks.fails("invalid cookie name", () => session(db, { cookie: "a b" }), RangeError);
  });

  await checks.part("Next.js", async () => {
    const options = { prefix: "site:", ttl: "1h", timeout: "1m" } as const;
    const handler = new (cacheHandler(async () => db, options))();
    await handler.set("/", { kind: "APP_PAGE" });
    handler.resetRequestCache();
    checks.same("prefix and ttl", [(await handler.get("/"))?.value, ttls("site:")], [{ kind: "APP_PAGE" }, [3600]]);

    const directive = directiveHandler(db, options);
    await directive.set(
      "a",
      Promise.resolve({ value: new Response("a").body!, tags: [], stale: 1, timestamp: 1, expire: 60, revalidate: 9 }),
    );
    await directive.updateTags(["soft"]);
    await directive.refreshTags();
    checks.same(
      "soft tags",
      [(await directive.get("a"))?.revalidate, await directive.get("a", ["soft"]), await directive.getExpiration()],
      [9, undefined, Infinity],
    );

    const errors: string[] = [];
    const slow = () => new Promise<typeof db>((resolve) => setTimeout(resolve, 200, db));
    const Impatient = cacheHandler(slow, {
      ...options,
      timeout: 1,
      onError: (error) => errors.push((error as Error).name),
    });
    checks.same("timeout", [await new Impatient().get("/"), errors], [null, ["TimeoutError"]]);
  });
  await db.close();
  return checks.told;
}
