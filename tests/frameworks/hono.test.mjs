// Tests cachelet/hono with the published Hono, on an in-process database, a remote server, a Durable Object in
// workerd, and in Deno.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { after, before, test } from "node:test";
import { Hono } from "hono";
import { stream } from "hono/streaming";
import { createCache } from "../../dist/cache/index.js";
import { cache, session } from "../../dist/frameworks/hono.js";
import { open } from "../../dist/platform/node.js";
import { connect } from "../../dist/remote/index.js";
import { serve } from "../../dist/server/index.js";
import { appOf } from "./hono-app.mjs";
import { bundleWorker, startWorker } from "../support/workerd.mjs";

let now = 1_800_000_000_000;
const closing = [];
const places = {};

/** Returns a function that sends a request to an in-process application, and waits for its background work. */
const asking = (db) => {
  const app = appOf({ Hono, stream, cache, session, createCache }, db);
  return async (path, init) => {
    const works = [];
    const response = await app.request(
      path,
      init,
      {},
      { waitUntil: (work) => works.push(work), passThroughOnException() {} },
    );
    const whole = new Response(await response.arrayBuffer(), response);
    await Promise.all(works);
    return whole;
  };
};

const worker = `
import { Hono } from "hono";
import { stream } from "hono/streaming";
import { createCache } from "cachelet/cache";
import { cacheletClient, CacheletObject } from "cachelet/durable-object";
import { cache, session } from "cachelet/hono";
${readFileSync(new URL("hono-app.mjs", import.meta.url), "utf8")}
export class Cache extends CacheletObject {}
const app = appOf({ Hono, stream, cache, session, createCache }, (c) => cacheletClient(c.env.CACHE.getByName("site")));
export default {
  async fetch(request, env) {
    const works = [];
    const response = await app.fetch(request, env, { waitUntil: (work) => works.push(work), passThroughOnException() {} });
    const whole = new Response(await response.arrayBuffer(), response);
    await Promise.all(works);
    return whole;
  },
};
`;

before(async () => {
  const db = await open({ now: () => now });
  places["a database of the process"] = asking(db);
  const server = await serve(await open(), { port: 0, httpPort: false });
  const remote = await connect(`redis://127.0.0.1:${server.resp[0].port}`);
  places["a server"] = asking(remote);
  const miniflare = startWorker(await bundleWorker(worker), {
    durableObjects: { CACHE: "Cache" },
  });
  places["a Durable Object"] = (path, init) => miniflare.dispatchFetch(`http://localhost${path}`, init);
  const deno = spawn(
    process.env.CACHELET_DENO ?? "node_modules/.bin/deno",
    ["run", "-A", "--no-lock", "--unstable-no-legacy-abort", "tests/frameworks/hono-deno.mjs"],
    { stdio: ["ignore", "pipe", "inherit"] },
  );
  closing.push(() => deno.kill());
  const exited = once(deno, "exit").then(([code]) => assert.fail(`Deno exited with ${code}`));
  const [port] = await Promise.race([once(deno.stdout, "data"), exited]);
  places.Deno = (path, init) => fetch(`http://127.0.0.1:${Number(port)}${path}`, init);
  closing.push(
    () => db.close(),
    () => remote.close(),
    () => server.close(),
    () => miniflare.dispose(),
  );
});
after(async () => {
  for (const close of closing) await close();
});

const cookieOf = (response) => response.headers.get("set-cookie")?.split(";")[0];

for (const place of ["a database of the process", "a server", "a Durable Object", "Deno"]) {
  const ask = (path, init) => places[place](path, init);
  const text = async (path, init) => (await ask(path, init)).text();
  const post = (path, cookie) => ask(path, { method: "POST", headers: cookie ? { cookie } : {} });
  const all = async (cookie) => (await ask("/me/all", { headers: { cookie } })).json();

  test(`${place}: identical requests share one cached response`, async () => {
    const first = await text("/kept/plain");
    const again = await ask("/kept/plain");
    assert.deepEqual([await again.text(), again.headers.get("vary")], [first, "accept-language"]);
    assert.match(again.headers.get("age"), /^\d+$/);
    assert.notEqual(await text("/kept/plain?page=2"), first);
    const swiss = await text("/kept/plain", { headers: { "accept-language": "de-CH" } });
    assert.notEqual(swiss, first);
    assert.equal(await text("/kept/plain", { headers: { "accept-language": "de-CH" } }), swiss);
    assert.notEqual(await text("/kept/plain", { headers: { authorization: "Bearer a" } }), first);
    assert.equal(await text("/kept/plain"), first);
    await post("/kept/plain");
    assert.notEqual(await text("/kept/plain"), first);
    assert.notEqual(await text("/kept/plain", { headers: { "accept-language": "de-CH" } }), swiss);
    await text("/kept/headers");
    const { headers } = await ask("/kept/headers");
    assert.deepEqual(
      [headers.get("etag"), headers.get("cache-control"), headers.has("age")],
      ['"a"', "max-age=100", true],
    );
    const bytes = [await ask("/kept/bytes"), await ask("/kept/bytes")].map(async (response) => [
      response.headers.get("content-type"),
      ...new Uint8Array(await response.arrayBuffer()),
    ]);
    assert.deepEqual(await bytes[1], await bytes[0]);
    assert.deepEqual((await bytes[1]).slice(0, 4), ["image/png", 0, 255, 254]);
  });

  test(`${place}: private and uncacheable responses are generated for each request`, async () => {
    for (const name of [
      "private",
      "no-store",
      "max-age=0",
      "no-cache",
      "cookie",
      "vary",
      "encoded",
      "events",
      "missing",
      "long",
      "half",
      "for-me",
    ]) {
      assert.notEqual(await text(`/kept/${name}`), await text(`/kept/${name}`), name);
    }
    // This handler does not read the session, so its response is cached.
    assert.equal(await text("/kept/for-all"), await text("/kept/for-all"));
  });

  test(`${place}: a page that forwards the session cookie is cached only for visitors without one`, async () => {
    const visitors = { guest: {} };
    for (const name of ["ada", "bob"]) visitors[name] = { cookie: cookieOf(await post(`/me/sign-in/${name}`)) };
    const rendered = ["cookie", "record", "headers", "copy"].map((how) => `/kept/rendered/${how}`);
    for (const path of [...rendered, "/kept/forwarded"]) {
      for (const name of ["ada", "bob", "guest", "ada"])
        assert.equal(await text(path, { headers: visitors[name] }), name);
      assert.equal((await ask(path)).headers.get("cache-status"), "Cachelet; hit");
    }
  });

  test(`${place}: a handler behind the cache can copy its request`, async () => {
    assert.deepEqual(await (await ask("/kept/copied", { headers: { dnt: "1" } })).json(), ["1", "1", "1", "1"]);
  });

  test(`${place}: a stream that uses the session is not cached, and its changes are saved`, async () => {
    const cookie = cookieOf(await post("/me/sign-in/ada"));
    assert.equal(await text("/kept/stream", { headers: { cookie } }), "hello ada");
    assert.equal(await text("/kept/stream"), "hello guest");
    assert.deepEqual(await all(cookie), { name: "ada", views: 1 });
  });

  test(`${place}: a personal request shares only public responses, unless its cookie is an unused session`, async () => {
    const cookie = cookieOf(await post("/me/sign-in/ada"));
    const [plain, shared] = [await text("/kept/plain"), await text("/kept/public")];
    assert.equal(await text("/kept/plain", { headers: { cookie } }), plain);
    for (const headers of [{ cookie: "user=ada" }, { "x-api-key": "ada" }]) {
      const response = await ask("/kept/plain", { headers });
      assert.notEqual(await response.text(), plain);
      assert.match(response.headers.get("cache-status"), new RegExp(`request header ${Object.keys(headers)}`));
      assert.equal(await text("/kept/public", { headers }), shared);
    }
  });

  test(`${place}: session values keep their types`, async () => {
    const again = await post("/me/types", cookieOf(await post("/me/types")));
    assert.equal(await again.text(), "1970-01-01T00:00:00.000Z");
  });

  test(`${place}: deleting a tag invalidates its responses`, async () => {
    const [one, other] = [await text("/kept/plain?tag=posts"), await text("/kept/plain?tag=users")];
    await post("/purge/posts");
    assert.notEqual(await text("/kept/plain?tag=posts"), one);
    assert.equal(await text("/kept/plain?tag=users"), other);
  });

  test(`${place}: a session starts on the first write, with a new ID that prevents session fixation`, async () => {
    const unused = await ask("/me/unused");
    assert.deepEqual([unused.headers.has("set-cookie"), unused.headers.has("vary")], [false, false]);
    const empty = await ask("/me/all");
    assert.deepEqual(
      [await empty.json(), empty.headers.has("set-cookie"), empty.headers.get("vary")],
      [{}, false, "Cookie"],
    );
    const planted = `session=${crypto.randomUUID()}`;
    const bought = await post("/me/buy/tea", planted);
    assert.match(
      bought.headers.get("set-cookie"),
      /^session=[\da-f-]{36}; Max-Age=3600; Path=\/; HttpOnly; SameSite=Lax; Secure$/,
    );
    const visitor = cookieOf(bought);
    assert.notEqual(visitor, planted);
    assert.equal((await post("/me/buy/cake", visitor)).headers.has("set-cookie"), false);
    const ada = cookieOf(await post("/me/sign-in/ada", visitor));
    assert.deepEqual(await all(ada), { name: "ada", cart: ["tea", "cake"] });
    assert.deepEqual([await all(visitor), await all(planted), await all("session=../x; other=1")], [{}, {}, {}]);
    const left = await post("/me/sign-out", ada);
    assert.match(left.headers.get("set-cookie"), /^session=; Max-Age=0;/);
    assert.deepEqual(await all(ada), {});
  });

  test(`${place}: concurrent requests merge their session changes, and do not revive a destroyed session`, async () => {
    const ada = cookieOf(await post("/me/sign-in/ada"));
    await post("/me/view?then=/me/buy/tea", ada);
    assert.deepEqual(await all(ada), { name: "ada", cart: ["tea"], views: 1 });
    await post("/me/view?then=/me/sign-out", ada);
    assert.deepEqual(await all(ada), {});
  });
}

test("a session has sliding expiration, and its cookie is sent again on each renewal", async () => {
  const ask = places["a database of the process"];
  const cookie = cookieOf(await ask("/me/sign-in/ada", { method: "POST" }));
  const visit = () => ask("/me/all", { headers: { cookie } });
  for (let i = 0; i < 5; i++) {
    now += 1_800_000;
    const response = await visit();
    assert.deepEqual([(await response.json()).name, cookieOf(response)], ["ada", cookie]);
    assert.equal((await visit()).headers.has("set-cookie"), false);
  }
  now += 3_600_000;
  assert.deepEqual(await (await visit()).json(), {});
});

test("if the database fails, cached routes still respond and report the error, and sessions fail", async () => {
  const db = await open();
  const errors = [];
  const app = new Hono();
  app.get("/", cache(db, { onError: (error) => errors.push(error.name) }), (c) => c.text("here"));
  app.get("/me", session(db), (c) => c.text(c.var.session.get("name") ?? "guest"));
  app.onError((error, c) => c.text(error.name, 500));
  await db.close();
  assert.equal(await (await app.request("/")).text(), "here");
  assert.deepEqual(errors, ["ClosedError"]);
  assert.equal((await app.request("/me", { headers: { cookie: `session=${crypto.randomUUID()}` } })).status, 500);
});

test("invalid options are refused", async () => {
  const db = await open();
  for (const make of [
    () => cache(db, { ttl: "soon" }),
    () => cache(db, { vary: "*" }),
    () => session(db, { ttl: Infinity }),
    () => session(db, { cookie: "a b" }),
    () => session(db, { domain: "a; Secure" }),
  ])
    assert.throws(make, RangeError);
  await db.close();
});
