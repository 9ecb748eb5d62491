// withLock() of cachelet/cache.
import { withLock } from "cachelet/cache";
import { sleep } from "../../support/wait.mjs";
import { check, feature, quietScenario, range, same, scenario } from "../registry.mjs";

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

quietScenario("lock", "a waiter gets the lock from a worker that takes it in a loop", async ({ client, peer, key }) => {
  const name = key("loop");
  const isTaken = async () => (await peer("GET", `lock:${name}`)) !== null;
  let waiter;
  let isServed = false;
  let jobs = 0;
  const job = async () => {
    waiter ??= withLock(client, name, () => (isServed = true), OPTIONS);
    check(await isTaken(), "the lock is held");
    await sleep(100);
  };
  while (!isServed && ++jobs <= 20) await withLock(client, name, job, OPTIONS);
  await waiter;
  check(jobs <= 20, "the waiter is served within 20 jobs");
  same(await isTaken(), false, "whether the lock is still taken");
});

scenario("lock", "a caller waits during the event", async ({ client, key, accept, disruptRead }) => {
  const name = key("awaited");
  let waiter;
  let isHeld = false;
  const work = async () => {
    isHeld = true;
    waiter = withLock(client, name, () => check(!isHeld, "the waiter runs after the holder"), OPTIONS).catch(accept);
    waiter.catch(() => {});
    await disruptRead("STRLEN", () => client.strlen(key("other")));
    isHeld = false;
  };
  await withLock(client, name, work, OPTIONS);
  await waiter;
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
