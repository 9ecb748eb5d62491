// Features added since 371eb1d for every runtime.
import { open, type TraceHook } from "cachelet";
import { createCache } from "cachelet/cache";
import { exportRdb, ImportError, importParts, importRdb } from "cachelet/rdb";
import { memory } from "cachelet/storage/memory";
import { Checks } from "../../371eb1d/programs/checks.js";
import { callAll } from "./calls.js";

export async function everywhere(replies: readonly unknown[], module?: WebAssembly.Module): Promise<string[]> {
  const checks = new Checks();
  const engine = module ? { module } : {};

  await checks.part("calls", async () => {
    checks.same("sync client", await callAll((db) => db, engine), replies);
    checks.same("asyncClient", await callAll((db) => db.asyncClient(), engine), replies);
  });

  await checks.part("a blocking command in a pipeline", async () => {
    const db = await open(engine);
    const popped = db.asyncClient().pipeline().blpop("list", 0).llen("list").exec();
    setTimeout(() => db.rpush("list", "a"));
    checks.same("blpop", await popped, [["list", "a"], 0]);
    await db.close();
  });

  await checks.part("trace", async () => {
    const db = await open(engine);
    const calls: unknown[][] = [];
    const hook: TraceHook = async ({ kind, command, commands }, run) => {
      const { outcome, error } = await run();
      calls.push([kind, commands ?? command, error?.code ?? outcome ?? null]);
    };
    const client = db.asyncClient().trace(hook);
    await client.get("a");
    await client.pipeline().set("a", 1).incr("a").exec();
    await client.multi().incr("a").exec();
    await client.lpop("a").catch(() => {});
    const cache = createCache(client, { timeout: 0 });
    await cache.wrap("key", () => 1);
    await cache.wrap("key", () => 2);
    await client.ping();
    checks.same("commands", calls.slice(0, 4), [
      ["command", "GET", "miss"],
      ["pipeline", ["SET", "INCR"], null],
      ["transaction", ["INCR"], null],
      ["command", "LPOP", "WRONGTYPE"],
    ]);
    checks.same(
      "cache",
      calls.filter(([kind]) => kind === "cache"),
      [
        ["cache", "wrap", "miss"],
        ["cache", "wrap", "hit"],
      ],
    );
    await db.close();
  });

  await checks.part("maxstorage", async () => {
    const db = await open({ ...engine, storage: memory(), config: { maxstorage: "1gb", maxmemory: "4mb" } });
    const value = "v".repeat(100_000);
    for (let key = 0; key < 60; key++) db.set(`key:${key}`, value);
    checks.same("more data than memory", [db.dbsize(), db.get("key:0") === value], [60, true]);
    const info = String(db.call("INFO", "persistence"));
    for (const field of ["bytes", "orphaned_bytes", "cached_bytes", "memory_hits", "storage_hits"]) {
      checks.same(field, info.includes(`stored_values_${field}:`), true);
    }
    await db.close();
  });

  await checks.part("import through an async client", async () => {
    const db = await open(engine);
    db.mset({ a: 1, b: 2 });
    const progress = { bytes: 0, keys: 0 };
    const chunks = [...exportRdb(db, { onProgress: ({ bytes }) => (progress.bytes = bytes) })];
    db.flushall();
    const client = db.asyncClient();
    const report = await importRdb(client, chunks, { ...engine, onProgress: ({ keys }) => (progress.keys = keys) });
    checks.same("importRdb", [report.keys, progress.keys, progress.bytes > 0, db.get("b")], [2, 2, true, "2"]);
    checks.same("importParts", (await importParts(client, [chunks], { ...engine, replace: true })).keys, 2);
    db.flushall();
    const error = await importRdb(client, chunks[0].subarray(0, 9), engine).catch((cause: unknown) => cause);
    checks.same("imported", error instanceof ImportError && error.imported.keys, 0);
    const log = new TextEncoder().encode("*2\r\n$6\r\nBF.ADD\r\n$1\r\nf\r\n");
    const { skippedCommands = {} } = await importRdb(db, log, { skipUnsupported: true });
    checks.same("skippedCommands", Object.values(skippedCommands), [1]);
    await db.close();
  });
  return checks.told;
}
