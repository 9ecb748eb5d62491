// Features added since 05911d7 for Node and Deno.
import { type AsyncClient, ClosedError, InterruptedError, open, ReplyError, StorageError, streamTo } from "cachelet";
import { type Kv, openShared, type SharedClient } from "cachelet/deno";
import * as remote from "cachelet/remote";
import { serve } from "cachelet/server";
import { denoKV, type KvLike } from "cachelet/storage/deno-kv";
import { Checks, never } from "./checks.js";

declare const Deno: { openKv(path: string): Promise<Kv & KvLike & { close(): void }> };

async function sharedDatabases(checks: Checks): Promise<void> {
  const kv = await Deno.openKv(":memory:");
  const prefix = ["app"];
  const owner = await open({ storage: denoKV(kv, { prefix }) });
  owner.set("old", "migrated");
  await owner.close();

  const options = { kv, prefix, pollInterval: 50, commandTimeout: 60_000, memoryLimit: "64mb", config: { hz: 20 } };
  const first: SharedClient = await openShared("main", { ...options, migrate: true, scriptSteps: 10_000 });
  const second: AsyncClient = await openShared("main", options);
  checks.same("migrate", await second.get("old"), "migrated");
  checks.same("two instances", [await first.incr("n"), await second.incr("n"), await first.get("n")], [1, 2, "2"]);
  checks.same("config", await first.configGet("hz"), { hz: "20" });
  await checks.fails("scriptSteps", () => first.eval("for i = 1, 1e7 do end", []), ReplyError);
  await checks.fails("administrative command", () => first.configSet("hz", 10), ReplyError);
  await checks.fails("denoKV() on a shared prefix", () => open({ storage: denoKV(kv, { prefix }) }), StorageError);

  const job = second.blpop("jobs", 0);
  const news = await second.subscribe("news");
  await first.rpush("jobs", "resize");
  await first.publish("news", "hello");
  checks.same("blpop and subscribe", [await job, (await news.next()).value.message], [["jobs", "resize"], "hello"]);

  const reader = await openShared("main", { ...options, maxStale: 600_000 });
  await first.incr("n");
  checks.same("maxStale", await reader.get("n"), "2");
  await first.compact();
  await reader.durable();
  checks.same("compact and durable", await reader.get("n"), "3");

  const sharded = await openShared("sharded", { ...options, shards: 2, databases: 1, now: () => 1_000_000 });
  await sharded.mset({ a: 1, b: 2 });
  await sharded.pexpire("a", 5);
  checks.same("shards and now", [await sharded.dbsize(), await sharded.pexpiretime("a")], [2, 1_000_005]);
  await checks.fails("keys of two slots", () => sharded.rename("a", "b"), ReplyError, "CROSSSLOT");
  await checks.fails("another number of shards", () => openShared("sharded", { ...options, shards: 3 }), RangeError);
  for (const db of [first, second, reader, sharded]) await db.close();
  kv.close();
}

export async function node(): Promise<string[]> {
  const checks = new Checks();

  await checks.part("cachelet/remote", async () => {
    const db = await open();
    const server = await serve(db, { port: "any", httpPort: "none" });
    const url = `redis://127.0.0.1:${server.resp[0]!.port}`;
    db.mset({ a: "a".repeat(2000), b: "b" });
    const cases: [remote.RemoteOptions, number][] = [
      [{ connectTimeout: 60_000, commandTimeout: 0, maxConnections: 2 }, 2],
      [{ cacheSize: 0 }, 5],
      [{ cacheSize: 1 }, 3],
      [{ cacheBytes: "1kb" }, 4],
    ];
    for (const [options, expected] of cases) {
      const client = await remote.connect(url, { commandTimeout: 60_000, ...options });
      db.configResetstat();
      for (const key of "aabba") await client.get(key);
      const calls = /cmdstat_get:calls=(\d+)/.exec(String(db.call("INFO", "commandstats")))?.[1];
      checks.same(`reads that reach the server with ${JSON.stringify(options)}`, Number(calls), expected);
      await client.close();
    }
    await checks.fails("connectTimeout", () => remote.connect(url, { dial: never, connectTimeout: 5 }), ClosedError);

    // A paused server does not reply to the write.
    const client = await remote.connect(url, { dial: () => streamTo(db.instance), commandTimeout: 300 });
    db.clientPause(600_000, { write: true });
    const error: InterruptedError = await client.incr("n").catch((error) => error);
    checks.same(
      "commandTimeout",
      [error instanceof InterruptedError, error instanceof remote.InterruptedError, error.command, error.outcome],
      [true, true, "INCR", "unknown"],
    );
    await client.close();
    await server.close();
    await db.close();
  });

  await checks.part("onWarning", async () => {
    const db = await open();
    const warnings: string[] = [];
    const onWarning = (message: string) => warnings.push(message);
    const server = await serve(db, { port: "none", httpPort: "any", httpReadOnlyToken: "read", onWarning });
    const status = async (path: string) => {
      const response = await fetch(`http://127.0.0.1:${server.http[0]!.port}${path}`);
      await response.text();
      return response.status;
    };
    checks.same("read-only port", [await status("/get/a"), await status("/set/a/1"), warnings.length], [200, 400, 1]);
    await server.close();
    await db.close();
  });

  if ("Deno" in globalThis) await checks.part("cachelet/deno", () => sharedDatabases(checks));
  return checks.told;
}
