// The response cache of cachelet/hono, against RFC 9111 and together with Hono's own middleware.
import assert from "node:assert/strict";
import { after, beforeEach, test } from "node:test";
import { gunzipSync } from "node:zlib";
import { open } from "cachelet";
import { createCache } from "cachelet/cache";
import { cache, session } from "cachelet/hono";
import { Hono } from "hono";
import { compress } from "hono/compress";
import { cors } from "hono/cors";
import { etag } from "hono/etag";
import { mount } from "hono/mount";
import { requestId } from "hono/request-id";
import { jsx } from "hono/jsx";
import { renderToReadableStream } from "hono/jsx/streaming";
import { stream, streamSSE, streamText } from "hono/streaming";
import { createGate, send, start, streamed } from "./hono-requests.mjs";

const NOW = Date.UTC(2030, 0, 1);
const db = await open({ now: () => NOW });
after(() => db.close());
beforeEach(() => void db.flushall());

const httpDate = (seconds) => new Date(NOW + seconds * 1000).toUTCString();
const storedKeys = () => db.keys("hono:cache:k:*").filter((key) => db.get(key).includes('"status"'));
const PUBLIC = "public, max-age=600";

/** An application whose response is the number of times that its handler has run. */
function counting(options, headers = {}, status = 200) {
  let runs = 0;
  return new Hono().use(cache(db, options)).all("*", (c) => c.text(String(++runs), status, headers));
}

const textOf = async (...args) => (await send(...args)).text;

async function signIn(name, options) {
  const app = new Hono().use(session(db, options)).get("/", (c) => (c.var.session.set("user", name), c.text("")));
  return (await send(app, "/")).cookie;
}

const ORDERS = {
  "session, cache": (cached) => [session(db), cached],
  "cache, session": (cached) => [cached, session(db)],
};

for (const [order, middleware] of Object.entries(ORDERS)) {
  /** Streams a greeting. The rest of the body waits until the headers have been received. */
  function streaming(greet, options = { cacheControl: PUBLIC }, headers = {}) {
    let gate;
    const app = new Hono().use(...middleware(cache(db, options))).get("/", (c) => {
      for (const [name, value] of Object.entries(headers)) c.header(name, value);
      return streamed(c, () => gate.pass().then(() => greet(c)));
    });
    return async (headers) => {
      gate = createGate();
      const { finish } = await start(app, "/", headers);
      gate.open();
      return finish();
    };
  }
  const userOf = (c) => c.var.session.get("user") ?? "guest";

  test(`${order}: a stream that reads the session is neither stored nor marked public`, async () => {
    const cookie = await signIn("ada");
    const visit = streaming(userOf);
    const visits = [await visit({ cookie }), await visit(), await visit({ cookie })];
    assert.deepEqual(
      visits.map(({ text, headers }) => [text, headers["cache-control"]]),
      ["ada", "guest", "ada"].map((text) => [text, undefined]),
    );
    assert.deepEqual(storedKeys(), []);
  });

  test(`${order}: a stream that the handler marks public varies by cookie`, async () => {
    const visit = streaming(userOf, {}, { "Cache-Control": PUBLIC });
    assert.equal((await visit()).headers.vary, "Cookie");
    assert.equal((await visit({ cookie: await signIn("ada") })).headers.vary, "Cookie");
  });

  test(`${order}: a stream that ignores the session is stored for everyone`, async () => {
    let runs = 0;
    const visit = streaming(() => String(++runs));
    await visit();
    const { text, headers } = await visit({ cookie: await signIn("ada") });
    assert.deepEqual([text, headers["cache-control"]], ["1", PUBLIC]);
  });

  test(`${order}: cacheControl is withheld from a response that used the session`, async () => {
    const app = new Hono().use(...middleware(cache(db, { cacheControl: PUBLIC }))).get("/", (c) => c.text(userOf(c)));
    const { headers } = await send(app, "/");
    assert.deepEqual([headers["cache-control"], headers.vary, storedKeys()], [undefined, "Cookie", []]);
  });

  test(`${order}: a renewal never puts a cookie on a public response`, async () => {
    const cookie = await signIn("ada");
    db.expire(`hono:session:${cookie.split("=")[1]}`, 60);
    const app = new Hono().use(...middleware(cache(db, { cacheControl: PUBLIC }))).get("/", (c) => c.text("page"));
    for (let i = 0; i < 3; i++) {
      const response = await send(app, "/", { cookie });
      if (response.cookie) assert.equal(response.headers["cache-control"], "private");
    }
    assert.equal((await send(app, "/")).cookie, undefined);
  });
}

test("the use of any of several sessions prevents caching", async () => {
  const app = new Hono()
    .use(session(db), (c, next) => (c.set("first", c.var.session), next()))
    .use(cache(db), session(db, { cookie: "cart" }))
    .get("/", (c) => c.text(c.var.first.get("user") ?? "guest"));
  assert.deepEqual([await textOf(app, "/", { cookie: await signIn("ada") }), await textOf(app, "/")], ["ada", "guest"]);
});

test("a request that has already used its session is not served the anonymous response", async () => {
  const app = new Hono()
    .use(session(db), (c, next) => (c.set("user", c.req.header("Cookie") && c.var.session.get("user")), next()))
    .get("/", cache(db), (c) => c.text(c.var.user ?? "guest"));
  assert.deepEqual([await textOf(app, "/"), await textOf(app, "/", { cookie: await signIn("ada") })], ["guest", "ada"]);
});

test("the key includes the origin, and distinguishes generated keys and request headers", async () => {
  const app = counting({ keyGenerator: (c) => c.req.path });
  const urls = ["http://a.test/", "http://b.test/", "https://a.test/", "http://a.test:81/", "http://a.test/?q"];
  const texts = [];
  for (const url of urls) texts.push(await textOf(app, url));
  assert.deepEqual(texts, ["1", "2", "3", "4", "1"]);

  await send(counting({ keyGenerator: () => "http://c.test/" }), "http://a.test/");
  assert.equal((await send(counting(), "http://c.test/")).headers.age, undefined);

  const byA = counting({ vary: "A" });
  assert.deepEqual(
    [await textOf(byA, "/"), await textOf(byA, "/", { a: "" }), await textOf(byA, "/")],
    ["1", "2", "1"],
  );
  assert.equal((await send(counting({ vary: "B" }), "/", { a: "x" })).headers.age, undefined);
});

test("an entry of an earlier release is a miss, even if it says public", async () => {
  const entry = { status: 200, headers: [["cache-control", PUBLIC]], body: "old", isBytes: false, at: Date.now() };
  const store = createCache(db, { prefix: "hono:cache:" });
  for (const stored of [entry, { ...entry, vary: [] }]) {
    await store.set('["http://localhost/"]', stored);
    assert.equal(await textOf(counting(), "/"), "1");
  }
  const current = await store.get('["http://localhost/"]');
  await store.set('["http://localhost/"]', { ...current, body: "stored" });
  assert.equal(await textOf(counting(), "/"), "stored");
});

test("applications that see the same URL do not get each other's pages", async () => {
  const cached = cache(db);
  const blog = new Hono().get("/", cached, (c) => c.text("blog"));
  const shop = new Hono().get("/", cached, (c) => c.text("shop"));
  const texts = [];
  for (const app of [blog, shop, blog]) texts.push(await textOf(app, "/"));
  assert.deepEqual(texts, ["blog", "shop", "blog"]);
});

test("applications from one function do not get each other's pages, also if they are created for each request", async () => {
  const appFor = (name) => new Hono().use(cache(db)).get("/", (c) => c.text(name));
  const site = () =>
    new Hono().all("/staff/*", mount(appFor("staff").fetch)).all("/open/*", mount(appFor("open").fetch));
  const texts = [];
  for (const path of ["/staff/", "/open/", "/staff/"]) texts.push(await textOf(site(), path));
  assert.deepEqual(texts, ["staff", "open", "staff"]);
  assert.equal((await send(site(), "/staff/")).headers["cache-status"], "Cachelet; hit");
});

test("responses of the streaming helpers are not stored, because they hide errors", async (t) => {
  t.mock.method(console, "error", () => {});
  const fail = () => assert.fail("halfway");
  const half = (body) => body.write("half").then(fail);
  const chunked = { "Transfer-Encoding": "chunked" };
  const handlers = [
    ...[stream, streamText, streamSSE].map((helper) => (c) => helper(c, half)),
    (c) => stream(c, (body) => body.write("whole")),
    (c) =>
      c.body(
        renderToReadableStream(jsx(fail, {}), () => {}),
        200,
        chunked,
      ),
    (c) =>
      c.body(
        renderToReadableStream(jsx(fail, {}), () => {}),
        200,
        { "Content-Type": "text/html" },
      ),
  ];
  for (const handler of handlers) {
    for (const between of [[], [etag()], [cache(db, { prefix: "hono:cache:k:inner:" })]]) {
      const { headers } = await send(new Hono().get("/", cache(db), ...between, handler), "/");
      assert.match(headers["cache-status"], /Cachelet; fwd=miss; detail="streaming helper"$/);
      assert.deepEqual(storedKeys(), []);
    }
  }
});

test("a mounted application's stream is not stored, and its other responses are", async (t) => {
  t.mock.method(console, "error", () => {});
  const inner = new Hono()
    .get("/half", (c) => stream(c, (body) => body.write("half").then(() => assert.fail("halfway"))))
    .get("/whole", (c) => c.text("whole"));
  for (const between of [[], [etag()], [cache(db, { prefix: "hono:cache:k:inner:" })]]) {
    db.flushall();
    const app = new Hono().use(cache(db), ...between).all("*", (c) => inner.fetch(c.req.raw));
    assert.match((await send(app, "/half")).headers["cache-status"], /detail="streaming helper"$/);
    assert.deepEqual(storedKeys(), []);
    await send(app, "/whole");
    assert.match((await send(app, "/whole")).headers["cache-status"], /Cachelet; hit$/);
  }
});

test("a stream that reports its errors is stored, also if it was fetched in chunks", async () => {
  const fetched = { "Transfer-Encoding": "chunked", Date: new Date().toUTCString() };
  const app = new Hono()
    .use(cache(db))
    .get("/own", (c) => streamed(c, () => "page"))
    .get("/fetched", () => new Response(new Blob(["page"]).stream(), { headers: fetched }));
  for (const path of ["/own", "/fetched"]) {
    await send(app, path);
    assert.equal((await send(app, path)).headers["cache-status"], "Cachelet; hit");
  }
});

test("cacheControl applies only to cacheable responses", async () => {
  const controlOf = async (app, headers) => {
    db.flushall();
    return (await send(app, "/", headers)).headers["cache-control"];
  };
  const options = { cacheControl: PUBLIC };
  assert.equal(await controlOf(counting(options)), PUBLIC);
  assert.equal(await controlOf(counting(options), { authorization: "Bearer a" }), undefined);
  for (const status of [401, 404, 500]) assert.equal(await controlOf(counting(options, {}, status)), undefined);
  for (const headers of [{ "Set-Cookie": "a=1" }, { Vary: "*" }, { Expires: "0" }])
    assert.equal(await controlOf(counting(options, headers)), undefined);

  const failing = new Hono().get("/", cache(db, options), () => assert.fail()).onError((_, c) => c.text("sorry"));
  assert.deepEqual([await controlOf(failing), storedKeys()], [undefined, []]);
  assert.equal(await controlOf(counting({ cacheControl: "private, max-age=9" })), "private, max-age=9");
  assert.deepEqual(storedKeys(), []);
});

test("the lifetime follows s-maxage, max-age, Expires, Date and Age", async (t) => {
  t.mock.method(Date, "now", () => NOW);
  const control = (value, others) => ({ "Cache-Control": value, ...others });
  const cases = [
    [60, {}],
    [60, { Age: "500" }],
    [20, control("max-age=10, s-maxage=20")],
    [0, control("max-age=10, s-maxage=0")],
    [10, control('MAX-AGE="10"')],
    [10, control("max-age=30, max-age=10")],
    [10, control('note="max-age=99, private", x-max-age=99, max-age=10')],
    [2 ** 31, control(`max-age=${"9".repeat(400)}`)],
    ...["max-age", "max-age=-1", "max-age=1.5", "max-age=10s", "max-age = 10"].map((value) => [0, control(value)]),
    ...['private="X"', 'no-cache="X"', "public; No-Store", 'a="b, private'].map((value) => [0, control(value)]),
    [70, control("max-age=100", { Age: "30" })],
    [70, control("max-age=100", { Age: "30, 90" })],
    [100, control("max-age=100", { Age: "-5" })],
    [0, control("max-age=100", { Age: "100" })],
    [60, control("max-age=100", { Age: "30", Date: httpDate(-40) })],
    [100, control("max-age=100", { Expires: "0" })],
    [90, { Expires: httpDate(90) }],
    [90, { Expires: "Tuesday, 01-Jan-30 00:01:30 GMT" }],
    [90, { Expires: "Tue Jan  1 00:01:30 2030" }],
    [40, { Expires: httpDate(90), Date: httpDate(50) }],
    ...[httpDate(-1), "0", "3600", ""].map((value) => [0, { Expires: value }]),
  ];
  for (const [seconds, headers] of cases) {
    db.flushall();
    await send(counting({}, headers), "/");
    assert.equal(storedKeys().map((key) => db.ttl(key))[0] ?? 0, seconds, JSON.stringify(headers));
  }
});

test("a hit reports its total age and the original date", async (t) => {
  let now = NOW;
  t.mock.method(Date, "now", () => now);
  const app = counting({}, { "Cache-Control": "max-age=100", Age: "30" });
  await send(app, "/");
  now += 5000;
  const { headers } = await send(app, "/");
  assert.deepEqual([headers.age, headers.date], ["35", httpDate(-30)]);
});

test("hop-by-hop headers are not stored", async () => {
  const app = new Hono().get("/", cache(db), (c) => {
    for (const name of ["Keep-Alive", "X-Hop", "X-End"]) c.header(name, "1");
    c.header("Connection", "x-hop");
    return c.text("page", 200, { "Transfer-Encoding": "chunked", Date: new Date().toUTCString() });
  });
  await send(app, "/");
  assert.deepEqual(Object.keys((await send(app, "/")).headers), [
    "age",
    "cache-status",
    "content-type",
    "date",
    "x-end",
  ]);
});

test("headers from earlier middleware belong to each request", async () => {
  const app = new Hono()
    .use(requestId(), cors({ origin: ["http://a.test", "http://b.test"] }))
    .use((c, next) => (c.req.header("X-Request-Id") === "second" && c.header("Set-Cookie", "seen=1"), next()))
    .get("/", cache(db, { cacheControl: PUBLIC }), (c) => c.text("page"));
  await send(app, "/", { origin: "http://a.test", "x-request-id": "first" });
  const { headers } = await send(app, "/", { origin: "http://c.test", "x-request-id": "second" });
  assert.ok("age" in headers);
  assert.deepEqual(
    ["x-request-id", "access-control-allow-origin", "set-cookie", "cache-control"].map((name) => headers[name]),
    ["second", undefined, "seen=1", "private, max-age=600"],
  );
});

test("a request can prevent storing, but cannot force the handler to run", async () => {
  const app = counting();
  const texts = [];
  for (const value of ["no-store", "", "no-cache", "max-age=0", "no-store"])
    texts.push(await textOf(app, "/", { "cache-control": value }));
  assert.deepEqual(texts, ["1", "2", "2", "2", "2"]);
});

test("conditional requests are answered from the cache", async () => {
  const app = counting({}, { ETag: 'W/"a,b"', "Last-Modified": httpDate(0) });
  await send(app, "/");
  const cases = [
    [304, { "if-none-match": '"x", "a,b"' }],
    [304, { "if-none-match": "*" }],
    [200, { "if-none-match": '"x"', "if-modified-since": httpDate(0) }],
    [304, { "if-modified-since": httpDate(0) }],
    [200, { "if-modified-since": httpDate(-1) }],
    [200, { "if-modified-since": "9999" }],
  ];
  for (const [expected, conditions] of cases) {
    const { status, text, headers } = await send(app, "/", conditions);
    assert.deepEqual([status, text, headers.etag], [expected, expected === 200 ? "1" : "", 'W/"a,b"']);
  }
});

test("ranges and preconditions go to the handler, and partial responses are never stored", async () => {
  const app = counting();
  await send(app, "/");
  const texts = [];
  for (const headers of [{ range: "bytes=0-0" }, { "if-match": '"a"' }, { "if-unmodified-since": httpDate(0) }, {}])
    texts.push(await textOf(app, "/", headers));
  assert.deepEqual(texts, ["2", "3", "4", "1"]);
  await send(counting({ cacheableStatusCodes: [206] }, {}, 206), "/partial");
  assert.equal(storedKeys().length, 1);
});

test("HEAD is answered from a stored GET, and stores nothing", async () => {
  const app = counting();
  await send(app, "/", {}, { method: "HEAD" });
  assert.equal(await textOf(app, "/"), "2");
  const { text, headers } = await send(app, "/", {}, { method: "HEAD" });
  assert.deepEqual([text, "age" in headers], ["", true]);
});

test("a successful unsafe request invalidates every variant of its URL", async () => {
  for (const options of [{}, { vary: "A" }, { vary: "A", keyGenerator: (c) => c.req.path }]) {
    db.flushall();
    const app = new Hono()
      .use(cache(db, options))
      .all("*", (c) => c.text("page", Number(c.req.header("X-Status") ?? 200)));
    const isHit = async (path) => "age" in (await send(app, path, options.vary ? { a: "x" } : {})).headers;
    await isHit("/a");
    await isHit("/b");
    await send(app, "/a", { "x-status": "403" }, { method: "POST" });
    await send(app, "/a", {}, { method: "OPTIONS" });
    assert.equal(await isHit("/a"), true);
    for (const method of ["POST", "PUT", "PATCH", "DELETE"]) {
      await send(app, "/a", { "x-status": "303", authorization: "Bearer a" }, { method });
      assert.deepEqual([await isHit("/a"), await isHit("/b")], [false, true], method);
    }
  }
});

test("compress and etag work on either side of the cache", async () => {
  const page = "page ".repeat(500);
  for (const isCacheFirst of [true, false]) {
    db.flushall();
    let runs = 0;
    const middleware = [etag(), compress()];
    middleware.splice(isCacheFirst ? 0 : 2, 0, cache(db, { vary: "Accept-Encoding" }));
    const app = new Hono().use(...middleware).get("/", (c) => (runs++, c.text(page)));
    const gzip = { "accept-encoding": "gzip" };
    const first = await send(app, "/", gzip);
    assert.equal(String(gunzipSync(await (await app.request("/", { headers: gzip })).arrayBuffer())), page);
    assert.equal((await send(app, "/", { ...gzip, "if-none-match": first.headers.etag })).status, 304);
    assert.deepEqual([await textOf(app, "/"), await textOf(app, "/"), runs], [page, page, 2]);
  }
});

test("responses with immutable headers are cached", async () => {
  const app = new Hono()
    .use(cache(db, { vary: "A", cacheControl: PUBLIC, cacheableStatusCodes: [301] }))
    .get("/", () => Response.redirect("http://a.test/", 301));
  await send(app, "/");
  const { status, headers } = await send(app, "/");
  assert.deepEqual([status, headers.location, "age" in headers], [301, "http://a.test/", true]);
});

test("incomplete bodies are not stored", async () => {
  const client = new AbortController();
  const app = new Hono()
    .use(cache(db))
    .get("/short", (c) => c.text("abc", 200, { "Content-Length": "9" }))
    .get("/left", (c) => streamed(c, () => (client.abort(), "a")))
    .get("/broken", (c) => c.body(new ReadableStream({ pull: (controller) => controller.error(new Error("broken")) })));
  await send(app, "/short");
  await send(app, "/left", {}, { signal: client.signal });
  await assert.rejects(send(app, "/broken"), /broken/);
  assert.deepEqual(storedKeys(), []);
});

test("a tag that is invalidated while the body streams keeps the response out of the cache", async () => {
  const gate = createGate();
  const app = new Hono().get("/", cache(db, { tags: ["posts"] }), (c) => streamed(c, gate.pass));
  const { finish } = await start(app, "/");
  await createCache(db, { prefix: "hono:cache:" }).deleteByTag("posts");
  gate.open();
  await finish();
  assert.equal((await send(app, "/")).headers.age, undefined);
});

test("a running handler does not store its response after an invalidation", async () => {
  const invalidations = {
    POST: (app) => send(app, "/", {}, { method: "POST" }),
    "clear()": () => createCache(db, { prefix: "hono:cache:" }).clear(),
  };
  for (const [name, invalidate] of Object.entries(invalidations)) {
    for (const options of [{}, { vary: "A" }, { tags: ["posts"] }]) {
      db.flushall();
      let version = "old";
      const gates = { old: createGate(), new: createGate() };
      const app = new Hono()
        .use(cache(db, options))
        .post("/", (c) => c.text(""))
        .get("/", async (c) => {
          const seen = version;
          await gates[seen].pass();
          return c.text(seen);
        });
      const early = textOf(app, "/");
      await gates.old.reached;
      version = "new";
      await invalidate(app);
      // This request reserves the key again, which must not admit the earlier one.
      const late = textOf(app, "/");
      await gates.new.reached;
      gates.old.open();
      await early;
      assert.deepEqual(storedKeys(), [], name);
      gates.new.open();
      await late;
      const { text, headers } = await send(app, "/");
      assert.deepEqual([text, headers["cache-status"]], ["new", "Cachelet; hit"], name);
    }
  }
});

test("a POST that changes the page while it streams invalidates it again at its end", async () => {
  let version = "old";
  const gate = createGate();
  const app = new Hono()
    .use(cache(db))
    .get("/", (c) => c.text(version))
    .post("/", (c) => stream(c, () => gate.pass().then(() => void (version = "new"))));
  const { finish } = await start(app, "/", {}, { method: "POST" });
  assert.equal(await textOf(app, "/"), "old");
  gate.open();
  await finish();
  assert.equal(await textOf(app, "/"), "new");
});

test("an invalidation that failed is repeated before the URL is served again", async () => {
  const closed = await open();
  await closed.close();
  let current = db;
  let runs = 0;
  const createApp = () =>
    new Hono().use(cache(() => current, { onError() {} })).all("/", (c) => c.text(String(++runs)));
  await send(createApp(), "/");
  current = closed;
  await send(createApp(), "/", {}, { method: "POST" });
  current = db;
  assert.deepEqual([await textOf(createApp(), "/"), await textOf(createApp(), "/")], ["3", "3"]);
});

test("a response whose tags are known only after the handler is not stored", async () => {
  const app = new Hono().get(
    "/",
    cache(db, { tags: (c) => c.var.tags ?? [] }),
    (c) => (c.set("tags", ["a"]), c.text("")),
  );
  assert.match((await send(app, "/")).headers["cache-status"], /tags changed while the handler ran/);
  assert.deepEqual(storedKeys(), []);
});

test("tags and keyGenerator read the parameters of the middleware's own route", async () => {
  let runs = 0;
  const idOf = (c) => `post ${c.req.param("id")}`;
  const app = new Hono()
    .use("/posts/:id", cache(db, { tags: (c) => [idOf(c)], keyGenerator: idOf }))
    .all("/posts/:slug", (c) => c.text(String(++runs)));
  const texts = [];
  for (const method of ["GET", "GET", "POST", "GET"]) texts.push(await textOf(app, "/posts/1", {}, { method }));
  assert.deepEqual(texts, ["1", "1", "2", "3"]);
});

test("a request that stores nothing does not keep others from storing", async () => {
  const app = counting();
  assert.deepEqual(
    [await textOf(app, "/", { "x-api-key": "a" }), await textOf(app, "/"), await textOf(app, "/")],
    ["1", "2", "2"],
  );
});

test("a failing database runs the handler and warns once", async (t) => {
  const warn = t.mock.method(console, "warn", () => {});
  const closed = await open();
  const app = new Hono().use(cache(closed)).all("/", (c) => c.text("page"));
  await closed.close();
  for (const method of ["GET", "GET", "POST"]) assert.equal(await textOf(app, "/", {}, { method }), "page");
  assert.equal(warn.mock.callCount(), 1);
  assert.match(warn.mock.calls[0].arguments[0], /the response cache failed: ClosedError/);
});
