// cachelet/cache, on the synchronous client and on the async one.
import { createCache } from "cachelet/cache";

export default (test) => {
  async function made(t, options) {
    const clock = { now: 1_800_000_000_000 };
    const db = await t.open({ now: () => clock.now });
    return { clock, db, cache: createCache(db, options) };
  }
  /** A loader that numbers its results. It waits for `load.until` before it returns. */
  function loader() {
    const load = async () => {
      load.count++;
      await load.until;
      return { n: load.count };
    };
    return Object.assign(load, { count: 0 });
  }

  /** Leaves the lock of a process that crashed while it was loading. */
  async function abandonLoad(db, key, options) {
    const name = `cache:k:${key}`;
    let lock;
    await createCache(db, options).wrap(key, () => void (lock = [db.get(name), { px: db.pttl(name) }]));
    db.set(name, ...lock);
  }

  /** Calls wrap() on 20 cache objects. The first load ends with `finish` once the other callers are waiting. */
  async function crowd(t, db, finish, options) {
    let loads = 0;
    const load = async () => {
      if (++loads === 1) await t.until(() => db.keys("cache:o:*").length > 0);
      return finish(loads);
    };
    const calls = Array.from({ length: 20 }, () => createCache(db, options).wrap("a", load));
    const results = await Promise.allSettled(calls);
    return { loads, results: results.map(({ value, reason }) => reason ?? value) };
  }

  test("concurrent callers share one load, also across cache objects", async (t) => {
    const { db, cache } = await made(t, { ttl: "1m" });
    const others = [createCache(db.asyncClient()), createCache(db.client())];
    const load = loader();
    let go;
    load.until = new Promise((done) => (go = done));
    const calls = [cache, cache, ...others, others[1]].flatMap((one) =>
      Array.from({ length: 100 }, () => one.wrap("a", load)),
    );
    await t.until(() => load.count > 0);
    await t.pause(10);
    go();
    t.equal(
      await Promise.all(calls),
      calls.map(() => ({ n: 1 })),
    );
    t.equal(await cache.wrap("a", load), { n: 1 });
    t.equal(cache.stats, { hits: 1, stale: 0, misses: 200, loads: 1, errors: 0 });
    t.equal([others[0].stats.loads, others[1].stats.loads], [0, 0]);
    t.equal(db.keys("*"), ["cache:k:a"]);
  });

  test("a value expires after its ttl, and a stale one is served while it is refreshed", async (t) => {
    const { clock, cache } = await made(t, { ttl: 1000 });
    const load = loader();
    t.equal(await cache.wrap("plain", load), { n: 1 });
    clock.now += 1000;
    t.equal(await cache.wrap("plain", load), { n: 2 });
    const options = { ttl: "10s", stale: "1m" };
    t.equal(await cache.wrap("a", load, options), { n: 3 });
    clock.now += 9_999;
    t.equal(await cache.wrap("a", load, options), { n: 3 });
    clock.now += 1;
    t.equal(await cache.wrap("a", load, options), { n: 3 });
    await t.until(async () => (await cache.get("a")).n === 4);
    t.equal(await cache.wrap("a", load, options), { n: 4 });
    clock.now += 70_000;
    t.equal(await cache.get("a"), undefined);
    t.equal(cache.stats, { hits: 2, stale: 1, misses: 3, loads: 4, errors: 0 });
  });

  test("load errors reach the waiters, are not cached, and leave a stale value in place", async (t) => {
    const errors = [];
    const { clock, cache } = await made(t, {
      ttl: "1s",
      stale: "1m",
      onError: (error, key) => errors.push([key, error.message]),
    });
    const failing = async () => {
      throw new Error("not now");
    };
    await Promise.all([1, 2].map(() => t.rejects(cache.wrap("a", failing), { message: "not now" })));
    t.equal(await cache.wrap("a", () => 1), 1);
    clock.now += 1000;
    t.equal(await cache.wrap("a", failing), 1);
    await t.until(() => errors.length === 1);
    t.equal(errors, [["a", "not now"]]);
    t.equal(await cache.get("a"), 1);
  });

  test("deleteByTag() invalidates only the tagged values, including running loads", async (t) => {
    const { db, cache } = await made(t, { ttl: "1h" });
    const load = loader();
    for (const id of [1, 2, 3]) await cache.wrap(`user:${id}`, load, { tags: ["users", `team:${id % 2}`] });
    await cache.set("other", "kept");
    await cache.deleteByTag("team:1");
    t.equal(
      [await cache.get("user:1"), await cache.get("user:2"), await cache.get("user:3"), await cache.get("other")],
      [undefined, { n: 2 }, undefined, "kept"],
    );
    t.equal(await cache.wrap("user:1", load, { tags: ["users", "team:1"] }), { n: 4 });
    let go;
    load.until = new Promise((done) => (go = done));
    const late = cache.wrap("user:4", load, { tags: ["users"] });
    await t.until(() => load.count === 5);
    await cache.deleteByTag("users");
    go();
    t.equal(await late, { n: 5 });
    t.equal(await Promise.all([1, 2, 4].map((id) => cache.get(`user:${id}`))), [undefined, undefined, undefined]);
    await cache.clear();
    t.equal(db.keys("*"), []);
  });

  test("a load does not overwrite a concurrent set or delete", async (t) => {
    const { cache } = await made(t);
    for (const [change, expected] of [
      [() => cache.set("a", "newer"), "newer"],
      [() => cache.delete("a"), undefined],
    ]) {
      let go;
      const loading = cache.wrap("a", () => new Promise((done) => (go = done)));
      await t.until(() => go);
      await change();
      go("older");
      t.equal(await loading, "older");
      t.equal(await cache.get("a"), expected);
      await cache.delete("a");
    }
  });

  test("a call after a change does not join a load that started before it", async (t) => {
    const { cache } = await made(t);
    const options = { tags: ["all"] };
    for (const [change, expected] of [
      [() => cache.delete("a"), "newer"],
      [() => cache.clear(), "newer"],
      [() => cache.deleteByTag("all"), "newer"],
      [() => cache.set("a", "written", options), "written"],
    ]) {
      let go;
      const loading = cache.wrap("a", () => new Promise((done) => (go = done)), options);
      await t.until(() => go);
      await change();
      const next = cache.wrap("a", () => "newer", options);
      go("older");
      t.equal([await loading, await next, await cache.get("a")], ["older", expected, expected]);
      await cache.delete("a");
    }
  });

  test("a stale value is deleted if its refresh returns nothing to cache", async (t) => {
    const { clock, db, cache } = await made(t, { ttl: "1s", stale: "1h" });
    for (const [gone, options] of [
      [undefined, {}],
      ["short", { ttl: (value) => (value === "short" ? 0 : "1s") }],
    ]) {
      await cache.wrap("a", () => 1, options);
      clock.now += 1000;
      t.equal(await cache.wrap("a", () => gone, options), 1);
      await t.until(() => db.dbsize() === 0);
    }
  });

  test("each version has its own entries, and an invalidation from any applies to all", async (t) => {
    const { db } = await made(t);
    const versions = [undefined, 1, "1:a", "{2}"];
    const caches = versions.map((version) => createCache(db, version === undefined ? {} : { version }));
    const values = (key) => Promise.all(caches.map((cache) => cache.get(key)));
    const none = versions.map(() => undefined);
    for (const acting of caches) {
      for (const invalidate of [() => acting.delete("a:b"), () => acting.deleteByTag("tag"), () => acting.clear()]) {
        for (const [at, cache] of caches.entries()) await cache.wrap("a:b", () => at, { tags: ["tag"] });
        await acting.set("a:b", "set", { tags: ["tag"] });
        t.equal(
          await values("a:b"),
          caches.map((cache, at) => (cache === acting ? "set" : at)),
        );
        t.equal(await values("b"), none);
        await invalidate();
        t.equal(await values("a:b"), none);
      }
    }
    t.equal(db.dbsize(), 0);
  });

  test("a load is not cached if another version deletes its key meanwhile", async (t) => {
    const { db, cache } = await made(t, { version: 2 });
    await cache.wrap("a", () =>
      createCache(db, { version: 1 })
        .delete("a")
        .then(() => "old"),
    );
    t.equal(await cache.get("a"), undefined);
  });

  test("versions refresh their stale values independently", async (t) => {
    const options = { ttl: "1s", stale: "1h" };
    const { clock, db, cache } = await made(t, options);
    const caches = [cache, createCache(db, { ...options, version: 1 })];
    for (const each of caches) await each.wrap("a", () => "old");
    clock.now += 1000;
    for (const [at, each] of caches.entries()) t.equal(await each.wrap("a", () => at), "old");
    await t.until(async () => String(await Promise.all(caches.map((each) => each.get("a")))) === "0,1");
  });

  test("entries of other versions expire, even without a TTL", async (t) => {
    const { clock, db, cache } = await made(t, { version: 1, tags: ["tag"] });
    await createCache(db).set("a", "unversioned");
    await cache.wrap("a", () => 1);
    await cache.set("b", 1);
    clock.now += 29 * 86_400_000;
    t.equal(await cache.get("a"), 1);
    clock.now += 2 * 86_400_000;
    t.equal(db.keys("*"), []);
    for (const version of ["", null, Number.NaN, {}])
      t.throws(() => createCache(db, { version }), { message: /version must be/ });
  });

  test("a failure to store a value releases the lock, and an unreadable entry is replaced", async (t) => {
    const errors = [];
    const { db, cache } = await made(t, { onError: (error, key) => errors.push(key) });
    const unserializable = { toJSON: () => JSON.parse("{") };
    t.equal(await cache.wrap("json", () => unserializable), unserializable);
    t.equal(await cache.wrap("ttl", () => 1, { ttl: () => "soon" }), 1);
    t.equal(await cache.wrap("none", () => 1, { ttl: () => undefined }), 1);
    t.equal([errors, db.keys("*")], [["json", "ttl", "none"], []]);
    errors.length = 0;
    for (const broken of ["\n{", "[1\n1", "5\n1", "[0,[9]]\n1", "[0,[2]]\n[]", "no header"]) {
      db.set("cache:k:a", broken);
      t.equal(await cache.get("a"), undefined);
      t.equal([await cache.wrap("a", () => 2), await cache.get("a")], [2, 2]);
      t.equal(errors.splice(0), ["a", "a"]);
    }
    db.set("cache:k:a", Uint8Array.of(0xff, 0xfe));
    t.equal([await cache.wrap("a", () => 3), await cache.get("a")], [3, 3]);
    db.sadd("cache:k:set", "member");
    t.equal([await cache.wrap("set", () => 4), errors.at(-1)], [4, "set"]);
  });

  test("a load that hangs times out for all waiters, and releases the lock", async (t) => {
    const { db, cache } = await made(t, { loadTimeout: 20 });
    const hung = () => new Promise(() => {});
    await Promise.all([1, 2].map(() => t.rejects(cache.wrap("a", hung), { name: "TimeoutError" })));
    t.equal(db.keys("*"), []);
    t.equal(await createCache(db).wrap("a", () => 1), 1);
  });

  test("a ttl can replace the options, and an undefined ttl uses the cache's default", async (t) => {
    const { db, cache } = await made(t, { ttl: "1h" });
    await cache.set("a", 1, 60_000);
    await cache.wrap("b", () => 1, "30s");
    await cache.set("c", 1, { ttl: undefined });
    await cache.set("d", 1, undefined);
    t.equal(
      ["a", "b", "c", "d"].map((key) => db.pttl(`cache:k:${key}`)),
      [60_000, 30_000, 3_600_000, 3_600_000],
    );
    await t.rejects(cache.set("a", 1, "soon"), { name: "RangeError" });
  });

  test("begin() discards a value only if its tag is invalidated afterwards", async (t) => {
    const { db, cache } = await made(t, { ttl: "1m" });
    const options = { tags: ["posts"], ttl: (value) => value.ttl };
    const [early, untagged] = [await cache.begin("early", options), await cache.begin("untagged")];
    await cache.deleteByTag("posts");
    const late = await cache.begin("late", options);
    for (const keep of [early, untagged, late]) await keep({ ttl: 5000 });
    t.equal(
      [await cache.get("early"), await cache.get("untagged"), await cache.get("late")],
      [undefined, { ttl: 5000 }, { ttl: 5000 }],
    );
    t.equal([db.pttl("cache:k:untagged"), db.pttl("cache:k:late")], [60_000, 5000]);
  });

  test("tags expire after their values, also if the ttl depends on the value", async (t) => {
    const { clock, db, cache } = await made(t, { ttl: () => "1h" });
    await cache.wrap("a", () => 1, { tags: ["loaded"] });
    await cache.set("b", 1, { tags: ["written"] });
    clock.now += 3_599_999;
    t.equal([await cache.get("a"), await cache.get("b")], [1, 1]);
    clock.now += 60_000;
    t.equal(db.keys("*"), []);
  });

  test("the load of a crashed process is taken over when its lock expires", async (t) => {
    const { clock, db, cache } = await made(t, { lockTtl: "5s" });
    await abandonLoad(db, "a", { lockTtl: "5s" });
    const call = cache.wrap("a", () => 1);
    await t.pause(5);
    t.equal(cache.stats.loads, 0);
    clock.now += 5000;
    t.equal(await call, 1);
  });

  test("callers with their own cache objects share an error or undefined, and the next call loads again", async (t) => {
    const failure = new (class NotFoundError extends Error {})("no such user");
    for (const outcome of [failure, undefined]) {
      const { db, cache } = await made(t);
      const { loads, results } = await crowd(t, db, () => outcome && Promise.reject(outcome));
      t.equal([loads, results.filter((result) => result === outcome).length], [1, 20]);
      t.equal(await cache.wrap("a", () => 1), 1);
      t.equal(db.keys("*"), ["cache:k:a"]);
    }
  });

  test("callers with their own cache objects share a timeout", async (t) => {
    const { db } = await made(t);
    const { loads, results } = await crowd(t, db, () => new Promise(() => {}), { loadTimeout: 100 });
    t.equal([loads, new Set(results.map(({ name }) => name))], [1, new Set(["TimeoutError"])]);
  });

  test("if a value is not to be cached, the waiters load their own concurrently", async (t) => {
    const { db } = await made(t);
    let running = 0;
    const finish = async (count) => {
      if (count === 1) return count;
      running++;
      await t.until(() => running === 19);
      return count;
    };
    const { loads, results } = await crowd(t, db, finish, { ttl: 0 });
    t.equal([loads, new Set(results).size], [20, 20]);
  });

  test("a waiter does not share an outcome whose tag was invalidated", async (t) => {
    const { db, cache } = await made(t, { tags: ["users"] });
    let finish;
    const early = cache.wrap("a", () => new Promise((resolve) => (finish = resolve)));
    await t.until(() => finish);
    await cache.deleteByTag("users");
    const late = createCache(db, { tags: ["users"] }).wrap("a", () => "created");
    await t.until(() => db.keys("cache:o:*").length > 0);
    finish(undefined);
    t.equal([await early, await late], [undefined, "created"]);
  });

  test("a waiter takes over an overdue load, and gives up on one that may take longer than it can wait", async (t) => {
    const { db, cache } = await made(t, { loadTimeout: 50 });
    await abandonLoad(db, "overdue", { loadTimeout: 1 });
    await abandonLoad(db, "slow", { loadTimeout: "1h" });
    const [value] = await Promise.all([
      createCache(db).wrap("overdue", () => 1),
      t.rejects(
        cache.wrap("slow", () => 1),
        { name: "TimeoutError" },
      ),
    ]);
    t.equal([value, cache.stats.loads], [1, 0]);
  });

  test("a load that outlasts lockTtl keeps its lock", async (t) => {
    const { clock, db, cache } = await made(t, { lockTtl: 30 });
    await cache.wrap("a", async () => {
      for (let step = 0; step < 3; step++) {
        clock.now += 20;
        await t.until(() => db.pttl("cache:k:a") === 30);
      }
      return 1;
    });
    t.equal([await cache.get("a"), db.pttl("cache:k:a")], [1, -1]);
  });

  test("a refresh does not overwrite a value that was set meanwhile, even an equal one", async (t) => {
    const refreshes = [];
    const { clock, cache } = await made(t, { ttl: "1s", stale: "1h", waitUntil: (work) => refreshes.push(work) });
    await cache.set("a", "same");
    clock.now += 1000;
    let finish;
    await cache.wrap("a", () => new Promise((resolve) => (finish = resolve)));
    await t.until(() => finish);
    await cache.set("a", "same");
    finish("outdated");
    await Promise.all(refreshes);
    t.equal(await cache.get("a"), "same");
  });

  test("a hit equals the loaded value for Dates, bytes, Maps, Sets and bigints", async (t) => {
    const { cache } = await made(t);
    const cyclic = { at: new Date(1) };
    cyclic.self = cyclic;
    for (const value of [
      new Date(5),
      2n ** 70n,
      Uint8Array.of(0, 255),
      new Float64Array([1.5, 2.5]).subarray(1),
      new ArrayBuffer(2),
      new Map([[{ id: 1n }, new Set([new Date(7)])]]),
      { missing: undefined, numbers: [NaN, -0, Infinity, undefined], pattern: /a/g, text: "\ud800\n" },
      cyclic,
    ]) {
      await cache.set("a", value);
      t.equal(await cache.get("a"), value);
    }
    await cache.set("a", new URL("https://example.com/?a"));
    t.equal((await cache.get("a")).search, "?a");
  });

  test("other values follow the rules of JSON, with or without a Date beside them", async (t) => {
    const { cache } = await made(t);
    class User {
      name = "Ada";
      greet = () => {};
    }
    for (const value of [
      new User(),
      { toJSON: () => ({ amount: "1.50" }) },
      { key: { toJSON: (key) => key } },
      [() => {}, Symbol("a")],
      { [Symbol("a")]: 1, constructor: 2, symbol: Symbol("b") },
      JSON.parse('{"__proto__":{"isAdmin":true}}'),
      Object.assign(Object.create(null), { a: 1 }),
    ]) {
      for (const extra of [[], [new Date(0)]]) {
        await cache.set("a", [value, ...extra]);
        const [found, ...rest] = await cache.get("a");
        t.equal([JSON.stringify(found), found.isAdmin, rest], [JSON.stringify(value), undefined, extra]);
      }
    }
    await t.rejects(
      cache.set("a", () => {}),
      { name: "TypeError", message: /because it is a function/ },
    );
  });

  test("an entry's header says whether a custom serializer wrote it", async (t) => {
    const { db, cache } = await made(t);
    await createCache(db, { serialize: String, deserialize: BigInt }).set("both", 5n);
    await createCache(db, { deserialize: JSON.parse }).set("one", new Date(0));
    await cache.set("default", 5);
    t.equal(db.mget("cache:k:both", "cache:k:one", "cache:k:default"), [
      "[0,[0]]\n5",
      '[0,[0]]\n"1970-01-01T00:00:00.000Z"',
      "[0,[1]]\n5",
    ]);
  });

  test("without its database, a cache calls the loader every time", async (t) => {
    const { db, cache } = await made(t, { onError() {} });
    await db.close();
    t.equal([await cache.wrap("a", () => 1), await cache.wrap("a", () => 2)], [1, 2]);
    t.ok(cache.stats.errors > 0);
  });

  test("values: JSON, custom serialization, undefined, a ttl per value and jitter", async (t) => {
    const { db, cache } = await made(t, { ttl: (value) => (value === "short" ? 1000 : "1h") });
    for (const value of [null, 0, "", "line\nbreak ü", [1, { a: null }]]) {
      await cache.set("a", value);
      t.equal(await cache.get("a"), value);
    }
    await cache.wrap("short", () => "short");
    t.equal(db.pttl("cache:k:short"), 1000);
    t.equal(await cache.wrap("none", () => undefined), undefined);
    t.equal(await cache.wrap("none", () => 1, { ttl: 0 }), 1);
    t.equal(db.exists("cache:k:none"), 0);
    await cache.set("jitter", 1, { ttl: 1000, jitter: 0.5 });
    t.ok(db.pttl("cache:k:jitter") >= 500 && db.pttl("cache:k:jitter") <= 1000);
    const dates = createCache(db, {
      serialize: (date) => date.toISOString(),
      deserialize: (text) => new Date(text),
      prefix: "*[dates]",
    });
    await dates.set("a", new Date(5));
    t.equal((await dates.get("a")).getTime(), 5);
    await dates.clear();
    t.equal([await dates.get("a"), await cache.get("jitter")], [undefined, 1]);
    for (const options of [
      { ttl: "5 minutes" },
      { ttl: -1 },
      { ttl: NaN },
      { stale: Infinity },
      { jitter: 2 },
      { lockTtl: "x" },
    ])
      t.throws(() => createCache(db, options), { name: "RangeError" });
    await t.rejects(
      cache.wrap("a", () => 1, { ttl: "soon" }),
      { name: "RangeError" },
    );
  });
};
