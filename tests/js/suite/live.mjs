// The stores of cachelet/live. tests/contract/features/live.mjs runs them on the other clients, with failures.
import { createCache } from "cachelet/cache";
import { liveKey, liveWrap } from "cachelet/live";
import { exportRdb, importRdb } from "cachelet/rdb";
import { typed } from "cachelet/typed";

const connections = (db) => db.call("CLIENT", "LIST").trim().split("\n").length;
const calls = (db, name) => Number(new RegExp(`cmdstat_${name}:calls=(\\d+)`).exec(db.info("commandstats"))?.[1] ?? 0);

/** Subscribes to a store, and records its states. */
function observe(t, store) {
  const states = [];
  const unsubscribe = store.subscribe((state) => states.push(state));
  const reaches = (what, holds) => t.until(() => holds(states.at(-1)), `the store did not reach ${what}`);
  const shows = (data) =>
    reaches(String(data), (state) => !state.loading && state.error === undefined && Object.is(state.data, data));
  return { store, states, unsubscribe, reaches, shows };
}

/** A loader whose calls the test settles. */
function manualLoader() {
  const pending = [];
  return { pending, load: () => new Promise((resolve, reject) => pending.push({ resolve, reject })) };
}

/** Returns once the stores of an in-process database are idle. They work in microtasks, which run before any timer. */
const settle = (t) => t.pause(0);

export default (test) => {
  for (const [kind, clientOf] of Object.entries({ sync: (db) => db.client(), async: (db) => db.asyncClient() })) {
    test(`a key is followed through writes, expiry, and FLUSHDB or SWAPDB (${kind})`, async (t) => {
      const db = await t.open();
      db.set("key", "first");
      const key = observe(t, liveKey(clientOf(db), "key", { initial: "initial" }));
      t.equal(key.states[0], {
        data: kind === "sync" ? "first" : "initial",
        error: undefined,
        loading: kind !== "sync",
      });
      await key.shows("first");
      const removals = [
        () => db.del("key"),
        () => db.pexpire("key", 5),
        () => db.rename("key", "other"),
        ...(kind === "sync" ? [() => db.flushdb()] : [() => db.swapdb(0, 1)]),
      ];
      for (const remove of removals) {
        db.set("key", "again");
        await key.shows("again");
        remove();
        await key.shows(null);
      }
    });

    test(`a wrong type is an error of that key's store only (${kind})`, async (t) => {
      const db = await t.open();
      const client = clientOf(db);
      db.hset("hash", "a", 1);
      db.set("text", "a");
      const [hash, text, missing] = ["hash", "text", "missing"].map((key) => observe(t, liveKey(client, key)));
      await hash.reaches("WRONGTYPE", ({ error }) => error?.code === "WRONGTYPE");
      await Promise.all([text.shows("a"), missing.shows(null)]);
      db.set("hash", "b");
      await hash.shows("b");
    });

    test(`closing the client is reported, and the value stays (${kind})`, async (t) => {
      const db = await t.open();
      const client = clientOf(db);
      const key = observe(t, liveKey(client, "key"));
      await key.shows(null);
      await settle(t);
      await client.close();
      await key.reaches("ClosedError", ({ data, error }) => data === null && error?.name === "ClosedError");
      await observe(t, liveKey(client, "key")).reaches("ClosedError", ({ error }) => error?.name === "ClosedError");
      t.equal(connections(db), 1);
    });
  }

  test("an import updates the stores, with and without replace", async (t) => {
    const [db, source] = [await t.open(), await t.open()];
    const key = observe(t, liveKey(db.asyncClient(), "key"));
    await key.shows(null);
    for (const [value, options] of Object.entries({ imported: {}, replaced: { replace: true } })) {
      source.set("key", value);
      await importRdb(db, exportRdb(source), options);
      await key.shows(value);
    }
  });

  test("500 stores share one connection and batch their reads", async (t) => {
    const db = await t.open();
    const client = db.asyncClient();
    const before = connections(db);
    const stores = Array.from({ length: 500 }, (_, at) => observe(t, liveKey(client, `key:${at}`)));
    await settle(t);
    t.ok(stores.every(({ states }) => states.at(-1).data === null));
    t.equal([connections(db) - before, calls(db, "mget"), calls(db, "get")], [1, 2, 0]);
    for (let value = 0; value < 100; value++) db.mset("key:7", value, "unrelated", value);
    await stores[7].shows("99");
    t.equal([stores[7].states.length, stores[8].states.length], [3, 2]);
    t.equal(calls(db, "get"), 1);
    for (const { unsubscribe } of stores) unsubscribe();
    await t.until(() => connections(db) === before);
  });

  test("a subscription that ends at once, as in server rendering, neither connects nor loads", async (t) => {
    const db = await t.open();
    const { pending, load } = manualLoader();
    const store = liveWrap(createCache(db), "key", load);
    const before = db.info("stats").match(/total_connections_received:\d+/)[0];
    store.subscribe(() => {})();
    await settle(t);
    t.equal([pending.length, db.info("stats").match(/total_connections_received:\d+/)[0]], [0, before]);
  });

  test("a store without subscribers forgets its value", async (t) => {
    const db = await t.open();
    db.set("token", "secret");
    for (const store of [liveKey(db.asyncClient(), "token"), liveWrap(createCache(db), "user", () => "secret")]) {
      const { shows, unsubscribe } = observe(t, store);
      await shows("secret");
      unsubscribe();
      t.equal(store.get(), { data: undefined, error: undefined, loading: true });
      await observe(t, store).shows("secret");
    }
  });

  test("equal values cause no update, and different ones do", async (t) => {
    const db = await t.open();
    const key = observe(t, liveKey(db, "key", { read: (db, key) => typed(db).get(key) }));
    const values = [{ id: 1n }, { id: 2n }, new Map([[1, 2]]), new Map([[1, 3]]), new Date(1), new Date(2), [], {}];
    for (const value of values.flatMap((each) => [each, each])) {
      typed(db).set("key", value);
      await settle(t);
    }
    t.equal(
      key.states.map(({ data }) => data),
      [undefined, ...values],
    );
  });

  test("a change during a slow read causes another read", async (t) => {
    const db = await t.open();
    const { pending, load } = manualLoader();
    const key = observe(t, liveKey(db.asyncClient(), "key", { read: load }));
    await t.until(() => pending.length === 1);
    db.set("key", "new");
    await settle(t);
    t.equal(pending.length, 1);
    pending[0].resolve("old");
    await t.until(() => pending.length === 2);
    pending[1].resolve("new");
    await key.shows("new");
  });

  test("a store catches up after its connection is killed", async (t) => {
    const db = await t.open();
    const key = observe(t, liveKey(db, "key"));
    await settle(t);
    db.call("CLIENT", "KILL", "ID", /^id=(\d+) .* flags=\w*[tP]/m.exec(db.call("CLIENT", "LIST"))[1]);
    await settle(t);
    db.set("key", "missed");
    await key.shows("missed");
  });

  test("a cached result follows another client's set, delete, tags, clear and expiry", async (t) => {
    const db = await t.open();
    const other = createCache(db.client());
    const changes = [
      () => other.delete("key"),
      () => other.deleteByTag("theirs"),
      () => other.clear(),
      () => db.pexpire("cache:k:key", 1),
      () => db.flushall(),
    ];
    for (const change of changes) {
      let loads = 0;
      await other.delete("key");
      const store = liveWrap(createCache(db), "key", () => ++loads, { tags: ["own"] });
      const { shows, unsubscribe } = observe(t, store);
      await shows(1);
      await other.deleteByTag("own");
      await shows(2);
      await other.set("key", "set", { tags: ["theirs"] });
      await shows("set");
      await change();
      await shows(3);
      unsubscribe();
    }
  });

  test("stores share one load, and show the old data while it runs", async (t) => {
    const db = await t.open();
    const { pending, load } = manualLoader();
    const caches = [createCache(db), createCache(db.client())];
    const stores = [0, 0, 1].map((at) => observe(t, liveWrap(caches[at], "key", load)));
    await t.until(() => pending.length > 0);
    pending[0].resolve("first");
    for (const { shows } of stores) await shows("first");
    const refreshed = stores[0].store.refresh();
    for (const { reaches } of stores) await reaches("loading", ({ data, loading }) => loading && data === "first");
    await t.until(() => pending.length > 1);
    pending[1].resolve("second");
    await refreshed;
    t.equal(stores[0].store.get().data, "second");
    for (const { shows } of stores) await shows("second");
    // This joins a call that may still be waiting for the other cache's load.
    for (const cache of caches) t.equal(await cache.wrap("key", load), "second");
    t.equal(pending.length, 2);
  });

  test("a load that stores nothing is not repeated", async (t) => {
    const db = await t.open();
    const failure = new Error("offline");
    const cases = [
      [() => Promise.reject(failure), {}, { data: undefined, error: failure, loading: false }],
      [() => undefined, {}, { data: undefined, error: undefined, loading: false }],
      [() => "value", { ttl: 0 }, { data: "value", error: undefined, loading: false }],
    ];
    for (const [at, [load, options, expected]] of cases.entries()) {
      const cache = createCache(db, { tags: ["tag"] });
      const { store, reaches, shows } = observe(t, liveWrap(cache, `key:${at}`, load, options));
      await reaches("a result", ({ loading }) => !loading);
      await settle(t);
      t.equal([store.get(), cache.stats.loads], [expected, 1]);
      await store.refresh();
      await settle(t);
      t.equal([store.get(), cache.stats.loads], [expected, 2]);
      await cache.set(`key:${at}`, "recovered");
      await shows("recovered");
    }
  });

  test("a full database causes one load", async (t) => {
    const db = await t.open();
    db.call("CONFIG", "SET", "maxmemory-policy", "noeviction", "maxmemory", "1");
    const cache = createCache(db, { onError() {} });
    const { shows } = observe(
      t,
      liveWrap(cache, "key", () => "value"),
    );
    await shows("value");
    await settle(t);
    t.equal([cache.stats.loads, cache.stats.errors], [1, 1]);
  });

  test("a slow load does not replace a newer value", async (t) => {
    const db = await t.open();
    const cache = createCache(db);
    const { pending, load } = manualLoader();
    const { store, states, shows } = observe(t, liveWrap(cache, "key", load));
    await t.until(() => pending.length === 1);
    const refreshed = store.refresh();
    await t.until(() => pending.length === 2);
    pending[1].resolve("refreshed");
    await refreshed;
    pending[0].resolve("slow");
    void store.refresh();
    await t.until(() => pending.length === 3);
    await createCache(db).set("key", "set");
    await shows("set");
    pending[2].reject(new Error("slow"));
    await settle(t);
    await shows("set");
    t.ok(states.every(({ data, error }) => data !== "slow" && error === undefined));
  });

  test("an invalidation during a load causes another load", async (t) => {
    for (const invalidate of [(cache) => cache.delete("key"), (cache) => cache.deleteByTag("tag")]) {
      const db = await t.open();
      const { pending, load } = manualLoader();
      const { shows } = observe(t, liveWrap(createCache(db), "key", load, { tags: ["tag"] }));
      await t.until(() => pending.length === 1);
      await invalidate(createCache(db));
      pending[0].resolve("old");
      await t.until(() => pending.length === 2);
      pending[1].resolve("new");
      await shows("new");
    }
  });

  test("a flush removes the data at once, and discards a running load", async (t) => {
    const db = await t.open();
    const cache = createCache(db);
    await cache.set("user", "ada");
    const { pending, load } = manualLoader();
    const { store, states, shows, reaches } = observe(t, liveWrap(cache, "user", load));
    await shows("ada");
    void store.refresh();
    await t.until(() => pending.length === 1);
    db.flushall();
    await reaches("no data", ({ data }) => data === undefined);
    const flushedAt = states.length;
    pending[0].resolve("ada");
    await t.until(() => pending.length === 2);
    pending[1].reject(new Error("signed out"));
    await reaches("the error", ({ error }) => error?.message === "signed out");
    t.ok(states.slice(flushedAt).every(({ data }) => data === undefined));
  });

  test("a stale value is shown while it is refreshed", async (t) => {
    const clock = { now: 1_800_000_000_000 };
    const db = await t.open({ now: () => clock.now });
    const cache = createCache(db, { ttl: "1m", stale: "1h" });
    await cache.set("key", "stale");
    clock.now += 120_000;
    const { pending, load } = manualLoader();
    const { shows } = observe(t, liveWrap(cache, "key", load));
    await shows("stale");
    await t.until(() => pending.length === 1);
    pending[0].resolve("fresh");
    await shows("fresh");
  });

  test("a load with the same tag does not make other stores read their entries", async (t) => {
    const db = await t.open();
    const cache = createCache(db, { ttl: "1m", tags: ["tag"] });
    for (let at = 0; at < 50; at++)
      observe(
        t,
        liveWrap(cache, `key:${at}`, () => at),
      );
    await settle(t);
    const before = calls(db, "get");
    db.pexpire("cache:t:tag", 3_600_000);
    await settle(t);
    t.equal(cache.stats.loads, 50);
    t.equal(calls(db, "get") - before, 1);
  });

  test("invalid arguments throw", async (t) => {
    const db = await t.open();
    t.throws(() => liveKey(db, 1), { name: "TypeError" });
    t.throws(() => liveWrap(db, "key", () => 1), { message: /createCache/ });
    t.throws(() => liveWrap(createCache(db), undefined, () => 1), { name: "TypeError" });
    t.throws(() => liveWrap(createCache(db), "key", () => 1, { jitter: 2 }), { name: "RangeError" });
  });
};
