// Features added since d66b8d7 for every runtime.
import { open } from "cachelet";
import { withLock } from "cachelet/cache";
import { writableKey } from "cachelet/live";
import { ipKey, rateLimiter } from "cachelet/rate-limit";
import { memory } from "cachelet/storage/memory";
import { Checks, until } from "../../371eb1d/programs/checks.js";
import { callAll } from "./calls.js";

const nameOf = (error: Error) => error.name;

export async function everywhere(replies: readonly unknown[], module?: WebAssembly.Module): Promise<string[]> {
  const checks = new Checks();
  const engine = module ? { module } : {};
  const frozen = { ...engine, now: () => Date.UTC(2025, 0, 1) };

  await checks.part("calls", async () => {
    checks.same("sync client", await callAll((db) => db, engine), replies);
    checks.same("asyncClient", await callAll((db) => db.asyncClient(), engine), replies);
  });

  await checks.part("rateLimiter", async () => {
    const db = await open(frozen);
    for (const [algorithm, refillAfter] of [
      ["sliding-window", 60],
      ["fixed-window", 60],
      ["token-bucket", 6],
    ] as const) {
      const limiter = rateLimiter(db, { limit: 10, window: "1m", algorithm, timeout: 0 });
      const { allowed, remaining, retryAfter, limits } = await limiter.limit("ada", { cost: 10 });
      checks.same(algorithm, [allowed, remaining, retryAfter], [true, 0, 0]);
      checks.same(
        "limits",
        limits.map((one) => [one.limit, one.window, one.remaining, one.refillAfter]),
        [[10, 60, 0, refillAfter]],
      );
      const refusal = await limiter.limit("ada");
      checks.same("a refusal", [refusal.allowed, refusal.retryAfter], [false, refillAfter]);
      checks.same("too high a cost", (await limiter.limit(7, { cost: 11 })).retryAfter === Infinity, true);
      await limiter.reset("ada");
      checks.same("check", [(await limiter.check("ada")).allowed, db.dbsize()], [true, 0]);
    }

    const failed: string[] = [];
    const limiter = rateLimiter(db.asyncClient(), {
      limits: [
        { limit: 10, window: "1s", algorithm: "token-bucket" },
        { limit: 1000, window: "1d" },
      ],
      prefix: "mine:",
      timeout: "1m",
      fallback: "refuse",
      onError: (_, id) => failed.push(id),
    });
    const { limits } = await limiter.limit("ada");
    checks.same("several limits", [limits.map(({ remaining }) => remaining), db.keys("mine:*").length], [[9, 999], 1]);
    await db.close();
    const { allowed, failure } = await limiter.limit("ada");
    checks.same("fallback", [allowed, failure, failed], [false, "error", ["ada"]]);
    checks.same(
      "ipKey",
      [ipKey("2001:db8:1:2ff::9"), ipKey("2001:db8:1:2ff::9", 64), ipKey("::ffff:192.0.2.1")],
      ["2001:db8:1:200::/56", "2001:db8:1:2ff::/64", "192.0.2.1"],
    );
  });

  await checks.part("withLock", async () => {
    const db = await open(frozen);
    const options = { ttl: "1m", wait: 0, prefix: "mine:", signal: new AbortController().signal } as const;
    const contend = () => withLock(db.asyncClient(), "a", () => "acquired", options).catch(nameOf);
    const held = await withLock(
      db,
      "a",
      async (signal) => [signal.aborted, db.ttl("mine:a"), await contend()],
      options,
    );
    checks.same("held", held, [false, 60, "LockTimeoutError"]);
    checks.same("released", await contend(), "acquired");
    checks.same("lost", await withLock(db, "a", () => db.del("lock:a"), { ttl: "1m" }).catch(nameOf), "LockLostError");
    await db.close();
  });

  await checks.part("writableKey", async () => {
    const db = await open(frozen);
    const note = writableKey(db, "note", { write: (client, key, value) => client.set(key, value, { ex: 60 }) });
    const unsubscribe = note.subscribe(() => {});
    await until(() => note.get() === null);
    checks.same("set", [await note.set("a"), note.get(), db.get("note"), db.ttl("note")], [true, "a", "a", 60]);
    db.set("note", "b");
    await until(() => note.get() === "b");
    checks.same("null", [await note.set(null), db.exists("note")], [true, 0]);
    unsubscribe();
    await db.close();
  });

  await checks.part("maxstorage with small keys", async () => {
    const db = await open({ ...engine, storage: memory(), config: { maxstorage: "1gb", maxmemory: "1mb" } });
    const value = "v".repeat(600);
    for (let key = 0; key < 3000; key++) db.set(`key:${key}`, value);
    checks.same("more keys than memory", [db.dbsize(), db.get("key:0") === value], [3000, true]);
    await db.close();
  });
  return checks.told;
}
