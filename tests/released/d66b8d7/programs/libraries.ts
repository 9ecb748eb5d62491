// Library adapters and their options that were added since 371eb1d.
import { createStorage } from "unstorage";
import { open } from "cachelet";
import { betterAuthStorage } from "cachelet/cache";
import { unstorageDriver } from "cachelet/unstorage";
import { Checks } from "../../371eb1d/programs/checks.js";

export async function libraries(): Promise<string[]> {
  const checks = new Checks();
  const db = await open({ now: () => Date.UTC(2025, 0, 1) });

  await checks.part("betterAuthStorage", async () => {
    const auth = betterAuthStorage(db, { prefix: "auth:" });
    await auth.set("token", "a", 60);
    checks.same("set", [await auth.get("token"), db.ttl("auth:token")], ["a", 60]);
    checks.same("getAndDelete", [await auth.getAndDelete("token"), await auth.get("token")], ["a", null]);
    checks.same(
      "increment",
      [await auth.increment("n", 10), await auth.increment("n", 20), db.ttl("auth:n")],
      [1, 2, 10],
    );
    await auth.delete("n");
    checks.same("delete", db.dbsize(), 0);
  });

  await checks.part("unstorage", async () => {
    await createStorage({ driver: unstorageDriver(db, { ttl: "2m" }) }).setItem("a", 1);
    checks.same("ttl as a duration", db.ttl("storage:a"), 120);
  });
  await db.close();
  return checks.told;
}
