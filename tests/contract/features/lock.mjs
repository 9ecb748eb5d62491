// withLock() of cachelet/cache.
import { withLock } from "cachelet/cache";
import { feature, quietScenario, range, same, scenario } from "../registry.mjs";

feature("lock", {
  title: "`withLock()`",
  // It repeats a request once, which is enough unless the server stays silent.
  errors: ({ errorsOf }) => (errorsOf("commands").includes("ClosedError") ? errorsOf("commands") : []),
});

const OPTIONS = { ttl: "1h" };

quietScenario("lock", "callers of withLock() take turns", async ({ client }) => {
  const increment = async () => client.set("count", Number(await client.get("count")) + 1);
  await Promise.all(range(4).map(() => withLock(client, "}{", increment, OPTIONS)));
  same(await client.get("count"), "4", "the count");
});

scenario("lock", "one lock is held and another is acquired during the event", async (context) => {
  const { client, peer, key, disruptWrite } = context;
  const tryLock = (name) => withLock(client, key(name), () => "ran", { ...OPTIONS, wait: 0 });
  const work = async (signal) => {
    const { value, error } = await disruptWrite("SET", () => tryLock("inner"));
    if (!error) same([value, await peer("EXISTS", `lock:${key("inner")}`)], ["ran", 0], "the result and the lock");
    same(await tryLock("outer").catch(({ name }) => name), "LockTimeoutError", "the result of a second caller");
    return signal.aborted;
  };
  same(await withLock(client, key("outer"), work, OPTIONS), false, "whether the signal aborted");
  same(await tryLock("outer"), "ran", "the result of the next caller");
});
