// cachelet/cache, over the client in the program and over its portable twin.
import { createCache } from "cachelet/cache";

export default (test) => {
  async function made(t, options) {
    const clock = { now: 1_800_000_000_000 };
    const db = await t.open({ now: () => clock.now });
    return { clock, db, cache: createCache(db, options) };
  }
  /** Numbers its results, when it is let. */
  function loader() {
    const load = async () => {
      load.count++;
      await load.until;
      return { n: load.count };
    };
    return Object.assign(load, { count: 0 });
  }

  test("one load for all who ask, in this program and in others", async (t) => {
    const { db, cache } = await made(t, { ttl: "1m" });
    const others = [createCache(db.portable()), createCache(db.client())];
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

  test("a value ends with its ttl; a stale one is given out while it is loaded anew", async (t) => {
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

  test("errors go to who waits, and do not stick; a stale value outlives them", async (t) => {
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

  test("a tag ends all its values, also what is being loaded; other values stay", async (t) => {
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

  test("what is written or deleted during a load is not overwritten by it", async (t) => {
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

  test("who asks after a change is not given what was being loaded before it", async (t) => {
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

  test("a stale value ends when there is none any more", async (t) => {
    const { clock, db, cache } = await made(t, { ttl: "1s", stale: "1h" });
    for (const [gone, options] of [
      [undefined, {}],
      ["short", { ttl: (value) => (value === "short" ? 0 : "1s") }],
    ]) {
      await cache.wrap("a", () => 1, options);
      clock.now += 1000;
      t.equal(await cache.wrap("a", () => gone, options), 1);
      await t.until(() => db.exists("cache:k:a", "cache:l:a") === 0);
    }
  });

  test("what fails after a load frees the key; what cannot be read is replaced", async (t) => {
    const errors = [];
    const { db, cache } = await made(t, { onError: (error, key) => errors.push(key) });
    t.equal(await cache.wrap("big", () => 1n), 1n);
    t.equal(await cache.wrap("ttl", () => 1, { ttl: () => "soon" }), 1);
    t.equal([errors, db.keys("*")], [["big", "ttl"], []]);
    errors.length = 0;
    for (const broken of ["\n{", "[1\n1", "5\n1"]) {
      db.set("cache:k:a", broken);
      t.equal(await cache.get("a"), undefined);
      t.equal([await cache.wrap("a", () => 2), await cache.get("a")], [2, 2]);
      t.equal(errors.splice(0), ["a", "a"]);
    }
  });

  test("a load that hangs is an error for who waits, and frees the key", async (t) => {
    const { db, cache } = await made(t, { loadTimeout: 20 });
    const hung = () => new Promise(() => {});
    await Promise.all([1, 2].map(() => t.rejects(cache.wrap("a", hung), { name: "TimeoutError" })));
    t.equal(db.keys("*"), []);
    t.equal(await createCache(db).wrap("a", () => 1), 1);
  });

  test("a ttl alone in the place of options; one that is undefined is that of the cache", async (t) => {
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

  test("a value that was begun before its tag ended is not kept; one that was begun after it is", async (t) => {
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

  test("tags end after their values, also where the ttl depends on the value", async (t) => {
    const { clock, db, cache } = await made(t, { ttl: () => "1h" });
    await cache.wrap("a", () => 1, { tags: ["loaded"] });
    await cache.set("b", 1, { tags: ["written"] });
    clock.now += 3_599_999;
    t.equal([await cache.get("a"), await cache.get("b")], [1, 1]);
    clock.now += 60_000;
    t.equal(db.keys("*"), []);
  });

  test("a load whose program died is begun by another, when its lock ends", async (t) => {
    const { clock, db, cache } = await made(t, { lockTtl: "5s" });
    db.set("cache:l:a", "of the dead", { px: 5000 });
    const call = cache.wrap("a", () => 1);
    await t.pause(5);
    t.equal(cache.stats.loads, 0);
    clock.now += 5000;
    t.equal(await call, 1);
  });

  test("without its database a cache loads each time", async (t) => {
    const { db, cache } = await made(t);
    await db.close();
    t.equal([await cache.wrap("a", () => 1), await cache.wrap("a", () => 2)], [1, 2]);
    t.ok(cache.stats.errors > 0);
  });

  test("values: any JSON, other texts, none for undefined; ttl by the value, jitter", async (t) => {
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
