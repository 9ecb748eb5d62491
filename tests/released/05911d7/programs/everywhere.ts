// Features added since 653a8b7 that work in every runtime.
import {
  type Cachelet,
  type Dial,
  type Figures,
  open,
  Portable,
  ReplyError,
  share,
  StorageError,
  type Store,
  streamTo,
} from "cachelet";
import { Cache, createCache } from "cachelet/cache";
import { restHandler } from "cachelet/http";
import { exportRdb, importRdb } from "cachelet/rdb";
import { memory } from "cachelet/storage/memory";
import { type KVNamespaceLike, workersKV } from "cachelet/storage/workers-kv";
import { callAll } from "./calls.js";
import { Checks, LIBRARY, never, until } from "./checks.js";

export async function everywhere(replies: readonly unknown[], module?: WebAssembly.Module): Promise<string[]> {
  const checks = new Checks();
  const engine = module ? { module } : {};
  let now = Date.UTC(2025, 0, 1);
  const withDatabase = (name: string, work: (db: Cachelet) => Promise<void>) =>
    checks.part(name, async () => {
      const db = await open({ ...engine, now: () => now });
      await work(db).finally(() => db.close());
    });

  await checks.part("command methods", async () => {
    for (const clientOf of [(db: Cachelet) => db, (db: Cachelet) => db.portable()]) {
      (await callAll(clientOf, engine)).forEach((reply, index) => checks.same(String(clientOf), reply, replies[index]));
    }
  });

  await withDatabase("Portable, Figures and begun", async (db) => {
    const client: Portable = db.portable();
    const binary: Portable<Uint8Array> = client.binary();
    await client.set("a", 1);
    checks.same("Portable", [client instanceof Portable, await binary.get("a")], [true, Uint8Array.of(49)]);
    const figures: Figures = db.instance.figures();
    checks.same("Figures", [figures.keys, figures.hits], [1, 1]);
    for (const subscriber of [db, client]) {
      for (const method of ["subscribe", "psubscribe", "ssubscribe"] as const) {
        let calls = 0;
        const subscription = await subscriber[method]("news", undefined, { begun: () => calls++ });
        db[method === "ssubscribe" ? "spublish" : "publish"]("news", "hello");
        checks.same(`begun of ${method}`, [(await subscription.next()).value.message, calls], ["hello", 1]);
        subscription.unsubscribe();
      }
    }
  });

  await checks.part("scriptSteps and sentinel", async () => {
    const db = await open({ ...engine, scriptSteps: 10_000 });
    checks.same("a short script", db.eval("return 1", []), 1);
    await checks.fails("scriptSteps", () => db.eval("for i = 1, 1e7 do end", []), ReplyError);
    await db.close();
    const sentinel = await open({ ...engine, sentinel: true });
    checks.same("sentinel", sentinel.call("ROLE"), ["sentinel", []]);
    await sentinel.close();
  });

  await checks.part("replicaOf", async () => {
    const master = await open(engine);
    master.set("a", 1);
    const addresses: unknown[] = [];
    const dial: Dial = (host, port) => (addresses.push([host, port]), streamTo(master.instance));
    const replica = await open({ ...engine, replicaOf: "redis://127.0.0.1:1", dial });
    checks.same(
      "initial data",
      [replica.get("a"), Number.isFinite(replica.lag()), addresses[0]],
      ["1", true, ["127.0.0.1", 1]],
    );
    checks.same(
      "forwarded write",
      [await replica.portable().incr("a"), replica.get("a"), master.get("a")],
      [2, "2", "2"],
    );
    await checks.fails("synchronous write", () => replica.incr("a"), ReplyError, "READONLY");
    await replica.close();
    await master.close();
  });

  await checks.part("share", async () => {
    const shared = share(async (value: number) => value || Promise.reject(new RangeError()));
    await checks.fails("a failed open", () => shared(undefined, 0), RangeError);
    checks.same("share", [await shared({ waitUntil() {} }, 1), await shared(undefined, 2)], [1, 1]);
  });

  await withDatabase("cachelet/cache", async (db) => {
    const background: Promise<unknown>[] = [];
    const failedKeys: string[] = [];
    const cache: Cache = createCache(db, {
      ttl: "5m",
      stale: "1h",
      waitUntil: (load) => background.push(load),
      onError: (_, key) => failedKeys.push(key),
    });
    let version = 0;
    const wrap = (): Promise<number> => cache.wrap("a", () => ++version);
    checks.same(
      "one load",
      [cache instanceof Cache, await Promise.all([wrap(), wrap()]), await wrap()],
      [true, [1, 1], 1],
    );
    now += 301_000;
    checks.same("stale after an error", await cache.wrap("a", () => Promise.reject(new RangeError())), 1);
    await Promise.all(background);
    checks.same("stale", [await wrap(), failedKeys], [1, ["a"]]);
    await Promise.all(background);
    const { hits, stale, misses, loads, errors } = cache.stats;
    checks.same("revalidated", [await cache.get("a"), hits, stale, misses, loads, errors], [2, 1, 2, 2, 3, 1]);

    const [valid, invalidated] = [await cache.begin("b", { tags: ["x"] }), await cache.begin("c", { tags: ["y"] })];
    await cache.deleteByTag("y");
    await Promise.all([valid(1), invalidated(1), cache.delete("a")]);
    checks.same(
      "begin and delete",
      [await cache.get("a"), await cache.get("b"), await cache.get("c")],
      [undefined, 1, undefined],
    );

    const other = createCache(db.portable(), {
      prefix: "other:",
      lockTtl: "77s",
      serialize: String,
      deserialize: BigInt,
    });
    await other.set("short", 1n, 1000);
    await other.set("long", 5000n, { ttl: (value) => Number(value) });
    await cache.clear();
    now += 2000;
    checks.same(
      "ttl, prefix and clear",
      [await other.get("short"), await other.get("long"), await cache.get("b")],
      [undefined, 5000n, undefined],
    );

    const ttls = () => db.keys("other:*").map((key) => db.pttl(key));
    await other.wrap("locked", () => checks.same("lockTtl", ttls().includes(77_000), true));
    await other.clear();
    for (const key of "abcde") await other.set(key, 1n, { ttl: 1e9, jitter: 0.5 });
    checks.same("jitter", [new Set(ttls()).size > 1, ttls().every((ttl) => ttl >= 5e8 && ttl <= 1e9)], [true, true]);
    const slow = () => new Promise((resolve) => setTimeout(resolve, 200, "late"));
    await checks.fails("loadTimeout", () => createCache(db, { loadTimeout: 1 }).wrap("slow", slow), Error);
    await checks.fails("invalid ttl", () => cache.set("a", 1, -1), RangeError);
  });

  await checks.part("patience and timeout of workersKV", async () => {
    const objects = new Map<string, Uint8Array>();
    const writer = await open({ ...engine, storage: memory(objects), config: { appendonly: "no", save: "" } });
    writer.set("a", 1);
    await writer.portable().save();
    await writer.close();
    /** A namespace in which a chunk becomes visible at the third attempt to read it. */
    const lagging = (reads = 0): KVNamespaceLike => ({
      get: async (key) => (key.startsWith("chunk") && ++reads < 3 ? null : (objects.get(key)?.slice().buffer ?? null)),
      put: async () => {},
      delete: async () => {},
      list: async () => ({ keys: [], list_complete: true }),
    });
    for (const [patience, expected] of [
      [0, [null, true]],
      [60_000, ["1", false]],
    ] as const) {
      const db = await open({
        ...engine,
        storage: workersKV(lagging(), { prefix: "", patience }),
        config: { save: "" },
      });
      checks.same(`patience: ${patience}`, [db.get("a"), db.recovered!.lost.length > 0], expected);
      await db.close();
    }
    const store = await workersKV({ ...lagging(), get: never }, { timeout: 5 }).open();
    checks.same("Store.patience", store.patience, 5);
    await checks.fails("timeout", () => store.get("manifest"), StorageError);
  });

  await checks.part("patience of a custom store", async () => {
    const inner = memory().open();
    let hangs = false;
    const store: Store = {
      description: "custom",
      limits: inner.limits,
      synchronous: false,
      atomic: true,
      appends: false,
      logs: true,
      eventual: false,
      get patience() {
        return hangs ? 1 : Infinity;
      },
      get: async (name) => inner.get(name),
      list: async (prefix) => inner.list(prefix),
      write: async (operations, durable) => (hangs ? never() : inner.write(operations, durable)),
      sync: async () => {},
      close: async () => {},
    };
    const db = await open({ ...engine, storage: { description: "custom", open: async () => store } });
    db.set("a", 1);
    await db.durable();
    hangs = true;
    db.set("a", 2);
    let failure: unknown;
    db.durable().catch((error) => (failure = error));
    // A later write notices that the first one is overdue.
    await until(() => failure ?? void db.pipeline().incr("a").exec({ keepErrors: true }));
    checks.same("a write that hangs", failure instanceof StorageError, true);
    hangs = false;
    await db.close().catch(() => {});
  });

  await withDatabase("functions in RDB files, and REST", async (db) => {
    db.set("a", 1);
    db.functionLoad(LIBRARY);
    const file = [...exportRdb(db)];
    db.functionFlush();
    checks.same("imported functions", (await importRdb(db, file, { replace: true })).functions, 1);
    const handle = restHandler(db, { token: "full", readOnlyToken: "read" });
    const get = (path: string, token: string) => handle(new Request(`http://localhost${path}?_token=${token}`));
    checks.same("/fcall", await (await get("/fcall/read/1/a", "full")).json(), { result: "1" });
    checks.same("/eval", await (await get("/eval/return%207/0", "full")).json(), { result: 7 });
    const metrics = (await (await get("/metrics", "full")).text()).split("\n");
    for (const start of [
      "redis_up 1",
      'redis_db_keys{db="db0"} 1',
      "redis_memory_used_bytes ",
      "redis_commands_processed_total ",
    ]) {
      checks.same(
        `/metrics has ${start}`,
        metrics.some((line) => line.startsWith(start)),
        true,
      );
    }
    checks.same(
      "/metrics tokens",
      [(await get("/metrics", "read")).status, (await get("/metrics", "wrong")).status],
      [200, 401],
    );
  });
  return checks.told;
}
