// cachelet/next by the contract of Next.js 16, as two instances of a site use it. `node tests/projects/run.mjs "next.js 16"` has the site itself.
import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { cacheHandler, directiveHandler } from "../../dist/frameworks/next.js";
import { open } from "../../dist/platform/node.js";
import { connect } from "../../dist/remote/index.js";
import { serve } from "../../dist/server/index.js";
import { until } from "../support/wait.mjs";

const folder = mkdtempSync(join(tmpdir(), "cachelet-next-"));
let url;
const closing = [];
before(async () => {
  const db = await open();
  const server = await serve(db, { port: 0, httpPort: false });
  url = `redis://127.0.0.1:${server.resp[0].port}`;
  closing.push(
    () => server.close(),
    () => db.close(),
  );
});
after(async () => {
  for (const close of closing) await close();
  rmSync(folder, { recursive: true, force: true });
});

/** An instance of the site that was built as `build`, and its connection. */
async function instance(context, build, options) {
  const db = await connect(url);
  context.after(() => db.close());
  const serverDistDir = join(folder, build, "server");
  mkdirSync(serverDistDir, { recursive: true });
  writeFileSync(join(folder, build, "BUILD_ID"), build);
  const Handler = cacheHandler(() => db, options);
  return {
    pages: new Handler({ fs: { readFileSync }, serverDistDir }),
    parts: directiveHandler(() => db, options),
    db,
  };
}
/** Entries and invalidations are ordered by their timestamps, which must differ. */
const nextMillisecond = (now = Date.now()) => until(() => Date.now() > now, { intervalMs: 1 });
const page = (text, tags = "a,_N_T_/") => ({
  kind: "APP_PAGE",
  html: text,
  rscData: Buffer.from("rsc"),
  status: 200,
  postponed: undefined,
  headers: { "x-next-cache-tags": tags },
  segmentData: new Map([["/_tree", Buffer.from([0, 255])]]),
});
const entry = (text, more) =>
  Promise.resolve({
    value: new Response(text).body,
    tags: ["a"],
    stale: 300,
    timestamp: Date.now(),
    expire: 3600,
    revalidate: 900,
    ...more,
  });
const textOf = async (found) => found && new Response(found.value).text();

test("a page is shared as it was rendered, among the instances of one build", async (context) => {
  const [one, two, next] = [
    await instance(context, "b1"),
    await instance(context, "b1"),
    await instance(context, "b2"),
  ];
  const cacheControl = { revalidate: 60, expire: 3600 };
  await one.pages.set("/route-cache/a", page("<p>1</p>"), { cacheControl });
  const about = { kind: "APP_PAGE", isFallback: false };
  const found = await two.pages.get("/route-cache/a", about);
  assert.deepEqual([found.value, found.cacheControl], [page("<p>1</p>"), cacheControl]);
  assert.ok(Buffer.isBuffer(found.value.rscData) && Math.abs(Date.now() - found.lastModified) < 60_000);
  assert.equal(await next.pages.get("/route-cache/a", about), null);
  await one.pages.set("/route-cache/none", null, {});
  assert.equal((await two.pages.get("/route-cache/none", about)).value, null);
  const left = await one.db.pttl("next:b1:/route-cache/a");
  assert.ok(left > 3_000_000 && left <= 3_600_000);
});

test("a tag that is revalidated ends pages and data everywhere, at once or after a last use", async (context) => {
  const [one, two] = [await instance(context, "b3"), await instance(context, "b3")];
  const data = { kind: "FETCH", data: { headers: {}, body: "1", url: "http://a", status: 200 }, revalidate: 60 };
  const asked = [
    ["p", { kind: "APP_PAGE", isFallback: false }],
    ["d", { kind: "FETCH", tags: ["a"], softTags: ["_N_T_/"], revalidate: 60 }],
  ];
  const fill = async () => {
    await nextMillisecond();
    await one.pages.set("p", page("1"), { cacheControl: { revalidate: 900, expire: 9000 } });
    await one.pages.set("d", data, { fetchCache: true, tags: ["a"] });
    for (const [key, about] of asked)
      await until(async () => (await two.pages.get(key, about))?.lastModified > Date.now() - 60_000);
    await nextMillisecond();
  };
  for (const tag of ["a", "_N_T_/"]) {
    await fill();
    await one.pages.revalidateTag(tag);
    for (const [key, about] of asked) await until(async () => (await two.pages.get(key, about)) === null);
  }
  await fill();
  await one.pages.revalidateTag(["a", "b"], { expire: 3600 });
  await until(async () => (await two.pages.get(...asked[0])).cacheControl.revalidate === 1);
  const stale = await two.pages.get(...asked[0]);
  assert.ok(stale.lastModified + 1000 < Date.now() && stale.value.html === "1" && stale.cacheControl.expire === 9000);
  await until(async () => (await two.pages.get(...asked[1])).lastModified < 0);
  await one.pages.revalidateTag("a", { expire: 0 });
  for (const [key, about] of asked) await until(async () => (await two.pages.get(key, about)) === null);
  await fill();
  one.pages.resetRequestCache();
});

test('"use cache": entries come back whole, wait for their writing, and end by their tags', async (context) => {
  const [one, two] = [await instance(context, "b4"), await instance(context, "b4")];
  let ready;
  const setting = one.parts.set("k", new Promise((done) => (ready = done)));
  const getting = one.parts.get("k", []);
  ready(entry("first"));
  assert.equal(await textOf(await getting), "first");
  await setting;
  const found = await two.parts.get("k", ["_N_T_/"]);
  assert.deepEqual(
    [await textOf(found), found.tags, found.stale, found.expire, found.revalidate],
    ["first", ["a"], 300, 3600, 900],
  );
  assert.deepEqual([await one.parts.getExpiration(["a"]), await one.parts.refreshTags()], [Infinity, undefined]);
  await nextMillisecond();
  await one.parts.updateTags(["a"], { expire: 3600 });
  await until(async () => (await two.parts.get("k", [])).revalidate === -1);
  await one.parts.updateTags(["_N_T_/"]);
  await until(async () => (await two.parts.get("k", ["_N_T_/"])) === undefined);
  assert.equal(await textOf(await two.parts.get("k", [])), "first");
  // What breaks off is not kept, nor what is made for each request.
  await one.parts.set(
    "broken",
    entry("", { value: new ReadableStream({ pull: (stream) => stream.error(new Error("broke off")) }) }),
  );
  await one.parts.set("each", entry("each", { expire: 0 }));
  await one.parts.set("ever", entry("ever", { expire: Infinity }));
  assert.deepEqual(
    [await one.parts.get("broken"), await one.parts.get("each"), await textOf(await one.parts.get("ever"))],
    [undefined, undefined, "ever"],
  );
});

test("without its database a site is rendered each time; a failed revalidation is told", async (context) => {
  const errors = [];
  const options = { timeout: "50ms", onError: (error) => errors.push(error.name) };
  for (const database of [() => Promise.reject(new TypeError("refused")), () => new Promise(() => {})]) {
    const pages = new (cacheHandler(database, options))();
    await pages.set("a", page("1"));
    assert.equal(await pages.get("a", { kind: "APP_PAGE" }), null);
    await assert.rejects(pages.revalidateTag("a"));
    assert.equal(await directiveHandler(database, options).get("a", []), undefined);
  }
  assert.deepEqual([...new Set(errors)], ["TypeError", "TimeoutError"]);
  // What cannot be read is no value.
  const { pages, db } = await instance(context, "b5", options);
  await db.set("next:b5:a", "from elsewhere");
  assert.equal(await pages.get("a", { kind: "APP_PAGE" }), null);
  assert.throws(() => cacheHandler(db, { ttl: Infinity }), RangeError);
});
