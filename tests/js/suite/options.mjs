// A mistake in the options throws an error, and sizes may be strings.
import { createCache } from "cachelet/cache";
import { restHandler } from "cachelet/http";

export default (test) => {
  test("an unknown option is an error that names it, but not its value", async (t) => {
    const message = /^open(Sync)?\(\) has no option "requirepass"\. Put Redis parameters in { config }(?!.*secret)/;
    await t.rejects(t.open({ requirepass: "secret" }), { name: "TypeError", message });
    t.throws(() => t.cachelet.openSync({ requirepass: "secret" }), { name: "TypeError", message });
    t.throws(() => t.cachelet.openSync({ toString: 1 }), { message: /has no option "toString"/ });
  });

  test("anything but an object in place of the options is an error", async (t) => {
    const expected = { name: "TypeError", message: /must be an object, such as { storage }/ };
    for (const options of ["data", 6379, new URL("file:///data"), Promise.resolve({})]) {
      await t.rejects(t.open(options), expected);
      t.throws(() => t.cachelet.openSync(options), expected);
    }
  });

  test("an invalid value of an option is an error", async (t) => {
    await t.rejects(t.open({ storage: "data" }), { name: "TypeError", message: /such as files\("data"\)/ });
    await t.rejects(t.open({ description: "adapter", open() {} }), {
      name: "TypeError",
      message: /open\({ storage }\)/,
    });
    await t.rejects(t.open({ scriptSteps: "many" }), { name: "RangeError", message: /scriptSteps must be a number/ });
    await t.rejects(t.open({ recover: "slavage" }), { name: "RangeError", message: /refuse, salvage/ });
  });

  test("an unset parameter is an error, and does not become a password", async (t) => {
    for (const requirepass of [undefined, null])
      await t.rejects(t.open({ config: { requirepass } }), { message: /^config "requirepass": the value is/ });
  });

  test("memoryLimit may be a string", async (t) => {
    const db = await t.open({ memoryLimit: "16mb", config: { maxmemory: 0 } });
    t.throws(() => db.setrange("large", 20 << 20, "x"), { code: "OOM" });
    t.equal(db.setrange("small", 1 << 20, "x"), (1 << 20) + 1);
  });

  test("an invalid memoryLimit is an error", async (t) => {
    const expected = { name: "RangeError", message: /^invalid memoryLimit .* such as "16mb"$/ };
    for (const memoryLimit of ["16 megs", "16MiB", "", " ", "mb", "-1mb", -1, NaN, true, {}])
      await t.rejects(t.open({ memoryLimit, config: { maxmemory: 0 } }), expected);
  });

  test("sizes have the units of redis.conf", async (t) => {
    const db = await t.open();
    const sizes = { 100: 100, "100b": 100, "1k": 1000, "1kb": 1024, "1.5 KB": 1536, "1m": 1e6, "1Mb": 1 << 20 };
    for (const [maxBody, bytes] of Object.entries(sizes)) {
      const handler = restHandler(db, { token: "token", maxBody });
      const post = async (length) => {
        const init = { method: "POST", headers: { authorization: "Bearer token" }, body: "x".repeat(length) };
        return (await handler(new Request("https://cache.test/set/key", init))).ok;
      };
      t.equal([await post(bytes), await post(bytes + 1)], [true, false], maxBody);
    }
  });

  test("a cache refuses keys and tags that are not strings, which would collide", async (t) => {
    const cache = createCache(await t.open());
    await cache.set(1, "kept", { tags: [2] });
    const expected = { name: "TypeError", message: /must be a string|must be an array|takes no prefix/ };
    for (const name of [{ user: "ada" }, ["a", "b"], undefined, null]) {
      for (const method of ["wrap", "get", "set", "begin", "delete", "deleteByTag"])
        await t.rejects(
          method === "wrap" || method === "set" ? cache[method](name, () => 1) : cache[method](name),
          expected,
        );
      await t.rejects(cache.set("a", 1, { tags: [name] }), expected);
    }
    await t.rejects(cache.set("a", 1, { tags: "users" }), expected);
    await t.rejects(cache.clear("user:"), expected);
    t.equal(await cache.get("1"), "kept");
  });

  test("a cache refuses unknown options of single calls", async (t) => {
    const cache = createCache(await t.open(), { prefix: "app:", ttl: "1m" });
    await t.rejects(
      cache.wrap("a", () => 1, { grace: "1m" }),
      { message: /^wrap\(\) has no option "grace"/ },
    );
    await t.rejects(cache.set("b", 2, { ex: 60 }), { message: /^set\(\) has no option "ex"/ });
    await cache.set("c", 3, "1m");
    await cache.set("d", 4, { ttl: "1m", tags: ["tag"] });
    t.equal(await Promise.all([..."abcd"].map((key) => cache.get(key))), [undefined, undefined, 3, 4]);
  });
};
