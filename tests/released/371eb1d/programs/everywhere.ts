// Features added since 05911d7 that work in every runtime.
import { AsyncClient, type Cachelet, type Cleared, open, Portable, type Stats, StorageError } from "cachelet";
import { createCache } from "cachelet/cache";
import { restHandler } from "cachelet/http";
import { liveKey, type LiveState, liveWrap } from "cachelet/live";
import { exportRdb, importRdb } from "cachelet/rdb";
import { memory } from "cachelet/storage/memory";
import { type KVNamespaceLike, workersKV } from "cachelet/storage/workers-kv";
import { type AsyncTyped, type AsyncTypedJson, type Typed, typed, type TypedJson, typedJson } from "cachelet/typed";
import { callAll } from "./calls.js";
import { Checks, countWarnings, never, until } from "./checks.js";

export async function everywhere(replies: readonly unknown[], module?: WebAssembly.Module): Promise<string[]> {
  const checks = new Checks();
  const engine = module ? { module } : {};
  const withDatabase = (name: string, work: (db: Cachelet) => Promise<void>) =>
    checks.part(name, async () => {
      const db = await open({ ...engine, now: () => Date.UTC(2025, 0, 1) });
      await work(db).finally(() => db.close());
    });

  await checks.part("command methods", async () => {
    for (const clientOf of [(db: Cachelet) => db, (db: Cachelet) => db.portable()]) {
      (await callAll(clientOf, engine)).forEach((reply, index) => checks.same(String(clientOf), reply, replies[index]));
    }
  });

  await withDatabase("AsyncClient, Stats and onSubscribe", async (db) => {
    const client: AsyncClient = db.portable();
    checks.same("AsyncClient", [client instanceof AsyncClient, client instanceof Portable], [true, true]);
    checks.same("one tick", await Promise.all([client.incr("a"), client.incr("a"), client.get("a")]), [1, 2, "2"]);
    const stats: Stats = db.instance.stats();
    checks.same("Stats", [stats.keys, stats.hits, stats.misses, stats.expired], [1, 1, 0, 0]);
    let calls = 0;
    const subscription = await client.subscribe("news", undefined, { onSubscribe: () => calls++, limit: "1mb" });
    db.publish("news", "hello");
    checks.same("onSubscribe", [(await subscription.next()).value.message, calls], ["hello", 1]);
    subscription.unsubscribe();
    await checks.fails("unknown command option", () => db.set("a", 1, { ttl: 5 } as {}), TypeError);
    const unknownOption = async () => (await open({ ...engine, unknown: 1 } as {})).close();
    checks.same("unknown open option", await countWarnings(unknownOption), 1);
  });

  await withDatabase("typed", async (db) => {
    const views: [Typed, AsyncTyped] = [typed(db), typed(db.portable())];
    checks.same("synchronous view", views[0].get("none"), undefined);
    for (const values of views as unknown as AsyncTyped[]) {
      db.flushall();
      await values.set("date", new Date(5), { ex: 60 });
      checks.same("Date", [(await values.get<Date>("date"))?.getTime(), db.ttl("date")], [5, 60]);
      await values.mset({ n: 1, digits: "42", text: "a", nothing: null });
      checks.same("stored form", db.mget("n", "digits", "text", "nothing"), ["1", '"42"', "a", "null"]);
      checks.same("mget", await values.mget("n", "digits", "nothing", "none"), [1, "42", null, undefined]);
      checks.same(
        "conditions",
        [
          await values.set("n", 2, { nx: true }),
          await values.set("n", 2, { ifeq: 1 }),
          await values.set("n", 3, { ifne: 2 }),
          await values.set("n", 4, { xx: true, get: true }),
        ],
        [null, "OK", null, 2],
      );
      checks.same(
        "getex, getdel and del",
        [await values.getex("n", { px: 9 }), db.pttl("n"), await values.getdel("n"), await values.del("n", "text")],
        [4, 9, 4, 1],
      );
      checks.same("hset", [await values.hset("h", { on: true }), await values.hset("h", "list", [1])], [1, 1]);
      checks.same(
        "hash reads",
        [await values.hget("h", "on"), await values.hmget("h", "list", "none"), await values.hgetall("h")],
        [true, [[1], undefined], { on: true, list: [1] }],
      );
      await checks.fails("undefined", () => values.set("n", undefined as never), TypeError);
    }
  });

  await withDatabase("typedJson", async (db) => {
    const views: [TypedJson, AsyncTypedJson] = [typedJson(db), typedJson(db.portable())];
    checks.same("synchronous view", views[0].get("none"), undefined);
    for (const json of views as unknown as AsyncTypedJson[]) {
      db.flushall();
      const steps: [() => unknown, unknown][] = [
        [() => json.set("d", "$", { n: 1, on: true, text: "a", list: [1] }, { nx: true }), "OK"],
        [() => json.set("d", "$.none", 1, { xx: true }), null],
        [() => json.mset([{ key: "e", path: "$", value: { n: 9 } }]), "OK"],
        [() => json.merge("e", "$", { m: 1 }), "OK"],
        [() => json.mget(["d", "e", "none"], "$.n"), [[1], [9], undefined]],
        [() => json.type("d", "$.*"), ["integer", "boolean", "string", "array"]],
        [() => json.numincrby("d", "$.*", 2), [3, null, null, null]],
        [() => json.nummultby("d", "$.n", 2), [6]],
        [() => json.toggle("d", "$.on"), [false]],
        [() => json.strappend("d", "$.text", "b"), [2]],
        [() => json.strlen("d", "$.text"), [2]],
        [() => json.arrappend("d", "$.list", "x", { y: 1 }), [3]],
        [() => json.arrinsert("d", "$.list", 0, 0), [4]],
        [() => json.arrindex("d", "$.list", "x", 0, 4), [2]],
        [() => json.arrpop("d", "$.list"), [{ y: 1 }]],
        [() => json.arrtrim("d", "$.list", 0, 1), [2]],
        [() => json.arrlen("d", "$.list"), [2]],
        [() => json.get("d", "$.list[*]"), [0, 1]],
        [() => json.objkeys("e", "$"), [["n", "m"]]],
        [() => json.objlen("e", "$"), [2]],
        [() => json.clear("d", "$.list"), 1],
        [() => json.del("e"), 1],
        [() => json.get("d"), { n: 6, on: false, text: "ab", list: [] }],
      ];
      for (const [step, expected] of steps) checks.same(String(step), await step(), expected);
      await checks.fails("NaN", () => json.set("d", "$.n", NaN), TypeError);
    }
  });

  await withDatabase("cachelet/live", async (db) => {
    const length = liveKey(db.portable(), "list", { read: (client, key) => client.llen(key), initial: -1 });
    const states: LiveState<number>[] = [];
    const stopLength = length.subscribe((state) => states.push(state));
    await until(() => length.get().data === 0);
    db.rpush("list", "a");
    await until(() => length.get().data === 1);
    checks.same("liveKey", [states[0]!.data, states[0]!.loading, states.at(-1)!.loading], [-1, true, false]);
    stopLength();

    let version = 0;
    const cache = createCache(db);
    const store = liveWrap(cache, "a", () => ++version, { ttl: "5m", tags: ["tag"], initial: 0 });
    checks.same("initial", store.get().data, 0);
    const stopStore = store.subscribe(() => {});
    await until(() => store.get().data === 1);
    await store.refresh();
    checks.same("refresh", [store.get().data, store.get().error], [2, undefined]);
    await cache.set("a", 7);
    await until(() => store.get().data === 7);
    stopStore();
  });

  await withDatabase("cachelet/cache", async (db) => {
    const cache = createCache(db, { timeout: "1m", ttl: "1000s", jitter: 0.5 });
    await cache.set("map", new Map([["a", new Date(5)]]));
    checks.same("serializer", (await cache.get<Map<string, Date>>("map"))?.get("a")?.getTime(), 5);
    const ttls = db.keys("cache:*").map((key) => db.pttl(key));
    checks.same("jitter", [ttls.length, ttls[0]! >= 500_000 && ttls[0]! <= 1_000_000], [1, true]);
    const error: Error = await createCache(db, { loadTimeout: 5 })
      .wrap("hangs", never)
      .catch((error) => error);
    checks.same("loadTimeout", error.name, "TimeoutError");
  });

  await checks.part("loadOnDemand, wipe, recover and onCleared", async () => {
    const objects = new Map<string, Uint8Array>();
    const reasons: Cleared["reason"][] = [];
    const options = { ...engine, storage: memory(objects), onCleared: ({ reason }: Cleared) => reasons.push(reason) };
    let db = await open({ ...options, memoryLimit: "64mb" });
    db.set("a", 1);
    await db.portable().save();
    await db.close();

    db = await open({ ...options, loadOnDemand: true });
    checks.same("loadOnDemand", [db.recovered!.keys, db.get("a")], [1, "1"]);
    await db.wipe();
    checks.same("wipe", [db.dbsize(), reasons], [0, ["wiped"]]);
    db.set("b", 1);
    await db.close();

    db = await open({ ...options, recover: "evict" });
    checks.same("a store that fits", [db.keys("*"), db.recovered!.lost], [["b"], []]);
    await db.close();

    objects.get("manifest")!.fill(7);
    await checks.fails("a corrupt store", () => open(options), StorageError);
    db = await open({ ...options, recover: "empty" });
    await until(() => reasons.length === 2);
    checks.same("empty", [db.dbsize(), db.recovered!.lost.length > 0, reasons[1]], [0, true, "unreadable"]);
    await db.close();

    db = await open(engine);
    await checks.fails("wipe without storage", () => db.wipe(), TypeError);
    await db.close();
  });

  await checks.part("propagationTimeout and writeTimeout", async () => {
    const objects = new Map<string, Uint8Array>();
    const writer = await open({ ...engine, storage: memory(objects), config: { appendonly: "no", save: "" } });
    writer.set("a", 1);
    await writer.portable().save();
    await writer.close();
    const withoutChunks: KVNamespaceLike = {
      get: async (key) => (key.startsWith("chunk") ? null : (objects.get(key)?.slice().buffer ?? null)),
      put: async () => {},
      delete: async () => {},
      list: async () => ({ keys: [], list_complete: true }),
    };
    const storage = workersKV(withoutChunks, { prefix: "", propagationTimeout: 0, timeout: 60_000 });
    const db = await open({ ...engine, storage, config: { save: "" } });
    checks.same("propagationTimeout", [db.get("a"), db.recovered!.lost.length > 0], [null, true]);
    await db.close();
    checks.same("writeTimeout", (await workersKV(withoutChunks, { timeout: 5 }).open()).writeTimeout, 5);
  });

  await withDatabase("cachelet/rdb and REST", async (db) => {
    db.jsonSet("doc", "$", '{"a":1}');
    const chunks: Uint8Array[] = [];
    for await (const chunk of exportRdb(db.portable())) chunks.push(chunk);
    db.flushall();
    const { keys, skipped } = await importRdb(db, chunks, { skipUnsupported: true });
    checks.same("async export", [keys, skipped], [1, {}]);

    const handle = restHandler(db, { token: null, maxBody: "1kb" });
    const request = (path: string, init?: RequestInit) => handle(new Request(`http://localhost${path}`, init));
    checks.same("/json.get", await (await request("/json.get/doc")).json(), { result: '{"a":1}' });
    const post = async (length: number) =>
      (await request("/set/a", { method: "POST", body: "a".repeat(length) })).status;
    checks.same("maxBody", [await post(1024), await post(1025)], [200, 400]);
    let readOnly!: typeof handle;
    const warnings = await countWarnings(() => (readOnly = restHandler(db, { token: null, readOnlyToken: "read" })));
    const status = async (path: string) => (await readOnly(new Request(`http://localhost${path}`))).status;
    checks.same(
      "only a read-only token",
      [await status("/exists/doc"), await status("/del/doc"), warnings],
      [200, 400, 1],
    );
  });
  return checks.told;
}
