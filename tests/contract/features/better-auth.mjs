// The secondary storage for Better Auth. tests/packaging/projects/better-auth.test.mjs runs the library itself.
import { betterAuthStorage } from "cachelet/cache";
import { check, feature, oneOf, quietScenario, range, same, scenario } from "../registry.mjs";
import { cache } from "./client.mjs";

feature("better-auth", { title: "Better Auth", errors: ({ errorsOf }) => errorsOf("commands") });

const stored = (key) => `better-auth:${key}`;

scenario("better-auth", "a revoked session is gone at the next read, which survives a lost reply", async (context) => {
  const { client, peer, key, injection, disruptWrite, repeat } = context;
  const storage = betterAuthStorage(client);
  const tokens = [key("valid"), key("revoked")];
  const read = () => Promise.all(tokens.map(storage.get));
  for (const token of tokens) await storage.set(token, "ada", 3600);
  same(await read(), ["ada", "ada"], "the sessions");
  await peer("DEL", stored(key("revoked")));
  const checkRevoked = async () => same(await read(), ["ada", null], "the sessions after the revocation");
  const { error } = await disruptWrite("GETEX", () => repeat(checkRevoked));
  check(!error || injection.timesOut, `only a timeout fails a read, got ${error}`);
  await checkRevoked();
});

scenario("better-auth", "an attempt is counted at most once, and its counter always has a TTL", async (context) => {
  const { client, peer, key, disruptWrite, repeat } = context;
  const { increment } = betterAuthStorage(client);
  let count = 0;
  const { error } = await disruptWrite("INCR", () =>
    repeat(async () => same(await increment(key("attempts"), 3600), ++count, "the count")),
  );
  oneOf(await increment(key("attempts"), 3600), error ? [count + 1, count + 2] : [count + 1], "the final count");
  check((await peer("TTL", stored(key("attempts")))) > 0, "the counter has a TTL");
});

quietScenario(
  "better-auth",
  "concurrent callers get distinct counts, and one gets a one-time token",
  async ({ client }) => {
    const storage = betterAuthStorage(client);
    const counts = await Promise.all(range(20).map(() => storage.increment("attempts", 3600)));
    same(
      counts.map((count) => count - 1).sort((a, b) => a - b),
      range(20),
      "the counts",
    );
    await storage.set("token", "secret");
    const taken = await Promise.all(range(20).map(() => storage.getAndDelete("token")));
    same(
      taken.filter((value) => value !== null),
      ["secret"],
      "the tokens",
    );
    await storage.delete("attempts");
    same(await storage.get("attempts"), null, "the deleted counter");
  },
);

quietScenario("caching", "every read of Better Auth reaches the database, while GET is cached", async (context) => {
  const storage = betterAuthStorage(context.client);
  await storage.set("token", "ada");
  for (const earlier of range(3)) {
    await cache(context, stored("token"));
    same(
      [await storage.get("token"), context.countSent("GETEX")],
      ["ada", earlier + 1],
      "the value and the reads sent",
    );
  }
});
