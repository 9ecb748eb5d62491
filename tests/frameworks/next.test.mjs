// The handlers of cachelet/next, called as Next.js 16 calls them. `node tests/packaging/projects/projects.test.mjs "next.js 16"` runs a real site.
import assert from "node:assert/strict";
import { test } from "node:test";
import { serialize } from "node:v8";
import { cacheHandler, directiveHandler } from "../../dist/frameworks/next.js";
import { MAX_EVENTS } from "../../dist/frameworks/next/journal.js";
import { open } from "../../dist/platform/node.js";
import { connect } from "../../dist/remote/index.js";
import { serve } from "../../dist/server/index.js";
import { open as openSlim } from "cachelet/slim";
import { until } from "../support/wait.mjs";
import {
  build,
  DAY,
  describe,
  entry,
  fetched,
  instance,
  ON_DEMAND,
  PAGE,
  page,
  textOf,
  useVersion,
} from "./next-fixtures.mjs";

async function database(t, options, opener = open) {
  const db = await opener(options);
  t.after(() => db.close());
  return db;
}

/** Any error fails the test. */
function strict(t) {
  const errors = [];
  t.after(() => assert.deepEqual(errors, []));
  // Work in the background may outlive the test's database.
  return { onError: (error) => error.name === "ClosedError" || errors.push(error) };
}

const recordsCreated = (db) =>
  until(() => db.keys("next:build:*").some((key) => db.hget(key, "") === "1"), { intervalMs: 1 });
const evict = (db, pattern) => assert.ok(db.del(db.keys(`next:${pattern}`)) > 0, pattern);
const data = (...softTags) => ({ kind: "FETCH", tags: ["a"], softTags });

/** Fills the journal with unrelated revalidations, until it has dropped all earlier ones. */
function overflow(db) {
  const events = Array.from({ length: MAX_EVENTS }, (_, id) => JSON.stringify({ id: `${id}`, time: Date.now() }));
  db.rpush("next:journal", events);
  db.ltrim("next:journal", -MAX_EVENTS, -1);
}

test("instances of one build share a page as it was rendered", async (t) => {
  const db = await database(t);
  const site = build({}, { id: "b1" });
  const [one, two, next] = [site, site, build()].map((each) => instance(db, each, strict(t)));
  const value = {
    ...page("1"),
    rscData: Buffer.from("rsc"),
    segmentData: new Map([["/_tree", Buffer.from([0, 255])]]),
  };
  const cacheControl = { revalidate: 60, expire: 3600 };
  await one.render("/a", value, { ...PAGE, cacheControl });
  const { lastModified, ...found } = await two.request().get("/a", PAGE);
  assert.deepEqual(found, { value, cacheControl });
  assert.ok(Math.abs(Date.now() - lastModified) < 600_000);
  assert.equal(await next.show("/a"), "miss");
  assert.ok(db.pttl("next:b1:/a") > 3_000_000 && db.pttl("next:b1:/a") <= 3_600_000);

  await one.render("/none", null);
  assert.equal((await two.request().get("/none", PAGE)).value, null);
  await one.render("/props", { kind: "PAGES", pageData: { url: new URL("http://a/") } }, { kind: "PAGES" });
  assert.deepEqual((await two.request().get("/props", { kind: "PAGES" })).value.pageData, { url: "http://a/" });
});

test("deployments with the same BUILD_ID do not share pages", async (t) => {
  const db = await database(t);
  t.after(() => delete process.env.NEXT_DEPLOYMENT_ID);
  const site = build();
  process.env.NEXT_DEPLOYMENT_ID = "first";
  await instance(db, site).render("/a", page("1"));
  assert.equal(await instance(db, site).show("/a"), "1");
  process.env.NEXT_DEPLOYMENT_ID = "second";
  assert.equal(await instance(db, site).show("/a"), "miss");
});

for (const [name, opener] of Object.entries({ full: open, slim: openSlim })) {
  test(`${name} build: a revalidation makes pages and data stale or expired, within one millisecond`, async (t) => {
    let now = Date.now();
    t.mock.method(Date, "now", () => now);
    const db = await database(t, {}, opener);
    const site = build();
    const [one, two] = [instance(db, site, strict(t)), instance(db, site, strict(t))];
    const both = async () => [await two.show("/p"), await two.show("d", data("_N_T_/"))];
    const fill = async () => {
      await one.render("/p", page("p"));
      await one.render("d", fetched("d"), data("_N_T_/"));
      assert.deepEqual(await both(), ["p", "d"]);
    };
    for (const [tags, durations] of [["a"], [["b", "_N_T_/"]], ["a", { expire: 0 }]]) {
      await fill();
      await one.revalidate(tags, durations);
      assert.deepEqual(await both(), ["miss", "miss"]);
    }
    await fill();
    await one.revalidate("a", { expire: 10 });
    assert.deepEqual(await both(), ["stale p", "stale d"]);
    now += 10_000;
    assert.deepEqual(await both(), ["miss", "miss"]);
    // A later deadline does not bring back entries that have expired.
    await one.revalidate("a", { expire: Infinity });
    assert.deepEqual(await both(), ["miss", "miss"]);
    await fill();
    await one.revalidate("a", {});
    assert.deepEqual(await both(), ["stale p", "stale d"]);
  });
}

test("a missing tag record invalidates, also after it has been created again", async (t) => {
  const db = await database(t);
  const site = instance(db, build(), strict(t));
  await site.render("/old", page("old"));
  await site.directive.set("old", entry("old"));
  evict(db, "tag:a");
  const old = async () => [await site.show("/old"), await site.directive.get("old")];
  assert.deepEqual(await old(), ["miss", undefined]);
  await site.render("/new", page("new"));
  assert.deepEqual([await site.show("/new"), ...(await old())], ["new", "miss", undefined]);
  // The records alone are enough to validate a page.
  evict(db, "journal");
  assert.equal(await site.show("/new"), "new");
});

test("paths share fetched data without a record for each, until the path is revalidated", async (t) => {
  const db = await database(t);
  const site = instance(db, build(), strict(t));
  await site.render("d", fetched("d"), data("_N_T_/1"));
  assert.equal(await site.show("d", data("_N_T_/2")), "d");
  assert.equal(db.exists("next:tag:_N_T_/2"), 0);
  await site.revalidate("_N_T_/2");
  evict(db, "tag:_N_T_/2");
  assert.deepEqual([await site.show("d", data("_N_T_/2")), await site.show("d", data("_N_T_/3"))], ["miss", "d"]);
  evict(db, "journal");
  const later = instance(db, build(), strict(t));
  assert.deepEqual([await later.show("d", data("_N_T_/2")), await later.show("d", data("_N_T_/1"))], ["miss", "d"]);
});

test("a revalidation during a render applies to its result", async (t) => {
  const db = await database(t);
  const site = build();
  const [one, two] = [instance(db, site, strict(t)), instance(db, site, strict(t))];
  for (const [key, durations, expected, revalidate] of [
    ["/expired", undefined, "miss", undefined],
    ["/stale", { expire: 60 }, "stale old", -1],
  ]) {
    const slow = one.request();
    await slow.get(key, PAGE);
    await one.directive.get(key, []);
    const result = entry("old");
    await two.revalidate("a", durations);
    // A later lookup of the same key does not vouch for the earlier render.
    await one.directive.get(key, []);
    await slow.set(key, page("old"), PAGE);
    await one.directive.set(key, result);
    assert.deepEqual([await two.show(key), (await two.directive.get(key))?.revalidate], [expected, revalidate]);
  }
  for (const isEvicted of [false, true]) {
    const slow = one.request();
    await slow.get("/blog", PAGE);
    await two.render("/blog", page("new", []), PAGE, ON_DEMAND);
    if (isEvicted) evict(db, "journal");
    await slow.set("/blog", page("old", []), PAGE);
    assert.equal(await two.show("/blog"), "new");
  }
  // If the result of `res.revalidate()` is already outdated, the page that it replaces must still go.
  const onDemand = one.request(ON_DEMAND);
  await onDemand.get("/blog", PAGE);
  await two.revalidate("a");
  await onDemand.set("/blog", page("newer"), PAGE);
  assert.equal(await two.show("/blog"), "miss");
});

test("build output is served until it is revalidated or replaced", async (t) => {
  const db = await database(t);
  const pages = { "/a": page("a"), "/b": page("b", ["b"]), "/c": page("c", ["c"]), "/d": page("d", []) };
  const earlier = t.mock.method(Date, "now", () => performance.timeOrigin - 2 * DAY);
  await instance(db, build(), strict(t)).revalidate("a");
  earlier.mock.restore();
  const site = build(pages);
  // This comes after the build but before its first request.
  await instance(db, build(), strict(t)).revalidate("b");
  const one = instance(db, site, strict(t));
  const all = (each) => Promise.all(Object.keys(pages).map((key) => each.show(key)));
  assert.deepEqual(await all(one), ["a", "miss", "c", "d"]);
  await one.revalidate("c", { expire: 60 });
  await one.render("/d", page("new", []));
  assert.deepEqual(await all(one), ["a", "miss", "stale c", "new"]);
  // A failed render makes Next store the previous value, which replaces nothing.
  await one.render("/a", page("a"));
  await recordsCreated(db);
  for (const pattern of ["build-*", "tag:*", "build:*"]) {
    evict(db, pattern);
    assert.deepEqual(await all(instance(db, site, strict(t))), ["a", "miss", "stale c", "miss"], pattern);
  }
});

test("build output outlives the journal, and must be rendered once nothing proves it valid", async (t) => {
  const pages = { "/a": page("a"), "/b": page("b", ["b"]) };
  for (const lose of [overflow, (db) => evict(db, "journal")]) {
    const db = await database(t);
    const one = instance(db, build(pages, { id: "same" }), strict(t));
    await one.show("/other");
    await recordsCreated(db);
    await one.revalidate("b");
    lose(db);
    // Copying the files has made them look newer than everything in the database.
    const two = instance(db, build(pages, { id: "same", time: Date.now() + DAY }), strict(t));
    assert.deepEqual([await two.show("/a"), await one.show("/a"), await one.show("/b")], ["a", "a", "miss"]);
    evict(db, "tag:*");
    evict(db, "build:*");
    assert.deepEqual([await two.show("/a"), await two.show("/b")], ["must render", "must render"]);
  }
});

test("running instances renew the records of the build output", async (t) => {
  let now = Date.now();
  t.mock.method(Date, "now", () => now);
  const db = await database(t, { now: () => now });
  const site = instance(db, build({ "/a": page("a") }), { ...strict(t), ttl: "4d" });
  await site.show("/other");
  await recordsCreated(db);
  evict(db, "journal");
  for (let day = 0; day < 10; day += 2) {
    now += 2 * DAY;
    await site.show("/other");
    await until(() => db.pttl("next:tag:a") > 4 * DAY && db.pttl(db.keys("next:build:*")[0]) > 4 * DAY, {
      intervalMs: 1,
    });
  }
  assert.equal(await site.show("/a"), "a");
});

test("after the whole database is lost, only running instances remember revalidations", async (t) => {
  const db = await database(t);
  const site = build({ "/a": page("a"), "/b": page("b", ["b"]) });
  const running = instance(db, site, strict(t));
  await running.revalidate("b");
  const rendering = running.request();
  await rendering.get("/c", PAGE);
  await recordsCreated(db);
  db.flushall();
  await rendering.set("/c", page("c"), PAGE);
  assert.deepEqual([await running.show("/a"), await running.show("/b")], ["a", "miss"]);
  assert.equal(await instance(db, site, strict(t)).show("/b"), "b");
});

test("Next.js before 16.5 gets a miss for a page that it must render", async (t) => {
  const db = await database(t);
  const files = build({ "/a": page("a"), "/b": page("b", ["b"]) });
  useVersion(files, "16.0.11");
  const site = instance(db, files, strict(t));
  await site.render("/p", page("p"));
  await site.revalidate("a", { expire: 60 });
  assert.deepEqual([await site.show("/a"), await site.show("/p"), await site.show("/b")], ["miss", "miss", "b"]);
  await recordsCreated(db);
  evict(db, "journal");
  evict(db, "tag:b");
  assert.equal(await site.show("/b"), "miss");
});

test("a notFound result of the build does not return after eviction", async (t) => {
  const db = await database(t);
  const site = instance(db, build({}, { notFoundRoutes: ["/later"] }), strict(t));
  const context = { kind: "PAGES" };
  assert.equal(await site.show("/later", context), "miss");
  await site.render("/later", { kind: "PAGES", html: "found" }, context, ON_DEMAND);
  assert.equal(await site.show("/later", context), "found");
  evict(db, "build-*");
  assert.equal(await site.show("/later", context), "must render");
});

test("a key cannot name a file outside the build output", async (t) => {
  const site = instance(await database(t), build({ "../../outside": page("secret", []) }), strict(t));
  for (const key of ["../../outside", "/../../outside", "/a\0"]) assert.equal(await site.show(key), "miss");
});

test("data that a build fetched without the database is reused, but not that of an earlier build", async (t) => {
  const site = build();
  process.env.NEXT_PHASE = "phase-production-build";
  try {
    const building = instance(() => Promise.reject(new Error("refused")), site, { onError() {} });
    await building.render("d", fetched("d"), data());
    assert.equal(await building.show("d", data()), "d");
  } finally {
    delete process.env.NEXT_PHASE;
  }
  const db = await database(t);
  const running = instance(db, site, strict(t));
  assert.equal(await running.show("d", data("_N_T_/")), "d");
  await running.revalidate("a");
  assert.equal(await running.show("d", data("_N_T_/")), "miss");

  const next = build({}, { time: Date.now() + DAY });
  const { serverDistDir } = site;
  const withOldFiles = {
    serverDistDir,
    fs: { ...site.fs, stat: () => next.fs.stat(`${next.serverDistDir}/../BUILD_ID`) },
  };
  assert.equal(await instance(await database(t), withOldFiles, strict(t)).show("d", data()), "miss");
});

test("entries and revalidations of release 05911d7 are honored, unless keys may have been evicted", async (t) => {
  const db = await database(t);
  const old = (body) => serialize({ lastModified: Date.now() - 1000, value: { ...fetched(body), tags: [body] } });
  db.mset({ "next:data:x": old("x"), "next:data:y": old("y") });
  const site = instance(db, build(), strict(t));
  const both = async () => [await site.show("x", data()), await site.show("y", data())];
  assert.deepEqual(await both(), ["x", "y"]);
  await site.revalidate("x");
  evict(db, "tag:x");
  assert.deepEqual(await both(), ["miss", "y"]);
  await site.render("/p", page("p"));
  evict(db, "journal");
  assert.deepEqual([...(await both()), await site.show("/p")], ["miss", "miss", "p"]);
  db.hset("next:tag:a", { dead: Date.now() });
  assert.equal(await site.show("/p"), "miss");
});

test('"use cache": get waits for set, and incomplete or dynamic results are not stored', async (t) => {
  const { directive } = instance(await database(t), build());
  let finish;
  const setting = directive.set("k", new Promise((resolve) => (finish = resolve)));
  const getting = directive.get("k", []);
  const first = entry("first");
  finish(first);
  const found = await getting;
  assert.deepEqual({ ...found, value: await textOf(found) }, { ...first, value: "first" });
  await setting;
  assert.deepEqual([await directive.getExpiration(["a"]), await directive.refreshTags()], [Infinity, undefined]);
  await directive.updateTags(["a"], { expire: 3600 });
  assert.equal((await directive.get("k", [])).revalidate, -1);
  await directive.updateTags(["_N_T_/"]);
  assert.equal(await directive.get("k", ["_N_T_/"]), undefined);
  assert.equal(await textOf(await directive.get("k", [])), "first");

  const value = new ReadableStream({ pull: (stream) => stream.error(new Error("interrupted")) });
  await directive.set("broken", entry("", { value }));
  await directive.set("dynamic", entry("dynamic", { expire: 0 }));
  await directive.set("forever", entry("forever", { tags: [], expire: Infinity }));
  const texts = ["broken", "dynamic", "forever"].map(async (key) => textOf(await directive.get(key)));
  assert.deepEqual(await Promise.all(texts), [undefined, undefined, "forever"]);
});

test("a hit takes two round trips, and none with a client-side cache", async (t) => {
  const db = await database(t);
  const server = await serve(db, { port: 0, httpPort: false });
  const remote = await connect(`redis://127.0.0.1:${server.resp[0].port}`, { cacheSize: 10_000 });
  t.after(() => remote.close().then(() => server.close()));
  const site = build({ "/built": page("built") });
  const cached = instance(remote, site, strict(t));
  await cached.render("/p", page("p"));
  await recordsCreated(db);
  const both = async () => [await cached.show("/p"), await cached.show("/built")];
  await until("the server gets no reads", async () => {
    db.call("CONFIG", "RESETSTAT");
    assert.deepEqual(await both(), ["p", "built"]);
    return !/cmdstat_(get|hmget|lrange)/.test(db.info("commandstats"));
  });

  // The server still learns that the journal is in use.
  const later = Date.now() + 60_000;
  t.mock.method(Date, "now", () => later);
  db.call("CONFIG", "RESETSTAT");
  await both();
  await until(() => db.info("commandstats").includes("cmdstat_persist"));

  const client = db.asyncClient();
  const binary = client.binary();
  t.mock.method(client, "binary", () => binary);
  const pipelines = t.mock.method(binary, "pipeline");
  const single = t.mock.method(binary, "call");
  const plain = instance(client, {}, strict(t));
  await plain.render("/p", page("p", ["a", "b", "c", "d"]));
  pipelines.mock.resetCalls();
  assert.equal(await plain.show("/p"), "p");
  assert.deepEqual([pipelines.mock.callCount(), single.mock.callCount()], [2, 0]);
});

test("without the database, build output is served stale until a render succeeds", async (t) => {
  const db = await database(t);
  const client = db.asyncClient();
  const errors = [];
  const pages = { "/a": page("a"), "/b": page("b", ["b"]) };
  const site = instance(client, build(pages), { onError: (error) => errors.push(error) });
  await site.revalidate("b");
  await db.close();
  assert.deepEqual([await site.show("/a"), await site.show("/b")], ["stale a", "miss"]);
  await site.render("/a", page("a"));
  assert.equal(await site.show("/a"), "stale a");
  await site.render("/a", page("new"));
  assert.equal(await site.show("/a"), "miss");
  assert.ok(errors.length > 0);
});

test("failures are reported, the circuit opens, and revalidations are still attempted", async (t) => {
  const errors = [];
  const options = { timeout: "20ms", onError: (error) => errors.push(error) };
  for (const database of [() => Promise.reject(new TypeError("refused")), () => new Promise(() => {})]) {
    const pages = new (cacheHandler(database, options))();
    await pages.set("a", page("1"));
    assert.equal(await pages.get("a", PAGE), null);
    await assert.rejects(pages.revalidateTag("a"));
    assert.equal(await directiveHandler(database, options).get("a", []), undefined);
  }
  assert.deepEqual([...new Set(errors.map(({ name }) => name))], ["TypeError", "TimeoutError"]);

  const now = Date.now();
  t.mock.method(Date, "now", () => now);
  const silent = instance(() => new Promise(() => {}), {}, options);
  for (let request = 0; request < 4; request++) await silent.show("/a");
  assert.match(errors.at(-1).message, /skipped/);
  await assert.rejects(silent.revalidate("a"), /did not respond/);

  const db = await database(t);
  db.set("next:development:/a", "not an entry");
  errors.length = 0;
  assert.equal(
    describe(
      await instance(db, {}, { ...options, timeout: 0 })
        .request()
        .get("/a", PAGE),
    ),
    "miss",
  );
  assert.equal(errors.length, 1);
  assert.throws(() => cacheHandler(db, { ttl: Infinity }), RangeError);
});

test("without onError, a failing cache warns once", async (t) => {
  const warn = t.mock.method(console, "warn", () => {});
  let attempts = 0;
  const site = instance(() => Promise.reject(new Error(`refused ${++attempts}`)), {});
  for (const key of ["/a", "/b"]) assert.equal(await site.show(key), "miss");
  assert.equal(attempts, 2);
  assert.equal(warn.mock.callCount(), 1);
  assert.match(warn.mock.calls[0].arguments[0], /refused 1.*onError/);
});
