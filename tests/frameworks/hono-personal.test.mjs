// The response cache of cachelet/hono never gives one visitor's response to another, and still serves anonymous requests.
import assert from "node:assert/strict";
import { EventEmitter } from "node:events";
import { after, beforeEach, test } from "node:test";
import { open } from "cachelet";
import { cache, session } from "cachelet/hono";
import { Hono } from "hono";
import { languageDetector } from "hono/language";
import { mount } from "hono/mount";
import { requestId } from "hono/request-id";
import { NONCE, secureHeaders } from "hono/secure-headers";
import { sleep } from "../support/wait.mjs";
import { createGate, send, streamed } from "./hono-requests.mjs";

const db = await open();
after(() => db.close());
beforeEach(() => void db.flushall());

const PUBLIC = { "Cache-Control": "public, max-age=600" };
const HIT = "Cachelet; hit";
const MISS = "Cachelet; fwd=miss";
const bypassFor = (header) => `Cachelet; fwd=bypass; detail="request header ${header}"`;
const statusOf = async (...args) => (await send(...args)).headers["cache-status"];

/** An application whose response is the number of times that its handler has run. */
function counting(middleware, headers = {}) {
  let runs = 0;
  return new Hono().use(...middleware).get("/", (c) => c.text(String(++runs), 200, headers));
}

async function textsOf(app, ...requests) {
  const texts = [];
  for (const headers of requests) texts.push((await send(app, "/", headers)).text);
  return texts.join(" ");
}

const signIn = async () =>
  (
    await send(
      new Hono().get("/", session(db), (c) => (c.var.session.set("user", "ada"), c.text(""))),
      "/",
    )
  ).cookie;

test("a request with an unlisted header is neither stored nor served, and Cache-Status names the header", async () => {
  const names = `cookie x-api-key authorization proxy-authorization x-tenant x-forwarded-user x-forwarded-client-cert
    cf-access-jwt-assertion cf-access-authenticated-user-email sec-token sec-ch-user x-amzn-oidc-identity
    x-vercel-protection-bypass accept-token`.split(/\s+/);
  for (const name of names) {
    db.flushall();
    const app = counting([cache(db)], { "Cache-Control": "s-maxage=600" });
    const [ada, bob] = [{ [name]: "user=ada" }, { [name]: "user=bob" }];
    assert.equal(await textsOf(app, ada, bob, {}, ada, {}), "1 2 3 4 3", name);
    assert.equal(await statusOf(app, "/", ada), bypassFor(name));
  }
});

test("HEAD, conditional requests and generated keys do not admit a personal request", async () => {
  const app = counting([cache(db, { keyGenerator: (c) => c.req.path })], { ETag: '"a"' });
  const ada = { "x-api-key": "ada" };
  await send(app, "/");
  assert.equal(await statusOf(app, "/", ada, { method: "HEAD" }), bypassFor("x-api-key"));
  assert.equal((await send(app, "/", { ...ada, "if-none-match": '"a"' })).status, 200);
  assert.equal(await statusOf(app, "/", { "if-none-match": '"a"' }), HIT);
});

test("overlapping requests each get their own response", async () => {
  const gate = createGate();
  const app = new Hono().get(
    "/",
    cache(db),
    async (c) => (await gate.pass(), c.text(c.req.header("X-User") ?? "guest")),
  );
  const responses = Promise.all([
    textsOf(app, { "x-user": "ada" }),
    textsOf(app, {}),
    textsOf(app, { "x-user": "bob" }),
  ]);
  await gate.reached;
  gate.open();
  assert.deepEqual([await responses, await textsOf(app, {})], [["ada", "guest", "bob"], "guest"]);
});

test("vary gives each value of a personal header its own entry, and admits no other header", async () => {
  for (const name of ["X-API-Key", "Cookie"]) {
    db.flushall();
    const app = counting([cache(db, { vary: name })]);
    const [ada, bob] = [{ [name]: "user=ada" }, { [name]: "user=bob" }];
    assert.equal(await textsOf(app, ada, bob, ada, bob, {}, { ...ada, "x-tenant": "a" }), "1 2 1 2 3 4");
  }
});

test("the handler's public shares a response with every request except one with Authorization", async () => {
  const app = counting([cache(db)], PUBLIC);
  assert.equal(await statusOf(app, "/", { cookie: "user=ada" }), MISS);
  assert.equal(await textsOf(app, { "x-api-key": "bob" }, {}, { authorization: "Bearer a" }), "1 1 2");
});

test("public from cacheControl or from earlier middleware is not the handler's", async () => {
  const cacheControl = PUBLIC["Cache-Control"];
  const inner = cache(db, { cacheControl, prefix: "inner:" });
  const ada = { cookie: "user=ada" };
  for (const middleware of [
    [cache(db, { cacheControl })],
    [cache(db), inner],
    [(c, next) => (c.header("Cache-Control", cacheControl), next()), cache(db)],
  ]) {
    db.flushall();
    assert.equal(await textsOf(counting(middleware), ada, {}, ada, {}), "1 2 3 2");
  }
  db.flushall();
  assert.equal((await send(counting([inner]), "/", ada)).headers["cache-control"], undefined);
  await send(counting([inner]), "/");
  const nested = counting([cache(db), inner]);
  assert.deepEqual([await statusOf(nested, "/"), await textsOf(nested, ada)], [`${HIT}, ${MISS}`, "1"]);
  assert.match(await statusOf(nested, "/", ada), /request header cookie"$/);
});

test("an unused session gets the response of a guest, and never fills the cache", async () => {
  const cookie = await signIn();
  for (const middleware of [
    [session(db), cache(db)],
    [cache(db), session(db)],
    [cache(db)],
    [requestId(), (_, next) => next(), session(db), cache(db)],
  ]) {
    db.flushall();
    const app = counting(middleware);
    assert.equal(await textsOf(app, { cookie }, {}, { cookie }, { cookie: `${cookie}; a=1` }), "1 2 2 3");
  }
});

test("an application's own cookie is personal, even if it is called session and holds a UUID", async () => {
  const own = () => ({ cookie: `session=${crypto.randomUUID()}` });
  assert.equal(await textsOf(counting([cache(db)]), own(), own()), "1 2");
  assert.equal(await textsOf(counting([session(db, { cookie: "cart" }), cache(db)]), own(), own()), "1 2");
  const app = counting([session(db), cache(db)]);
  assert.equal(await textsOf(app, {}, own(), { cookie: "session=ada" }, { cookie: "ada" }), "1 1 2 3");
});

test("requests of common clients and CDNs hit", async () => {
  const sources = {
    curl: "host user-agent accept",
    fetch: "host connection accept accept-language sec-fetch-mode user-agent accept-encoding",
    Chrome: `sec-ch-ua sec-ch-ua-mobile sec-ch-ua-platform upgrade-insecure-requests sec-fetch-site sec-fetch-user
      sec-fetch-dest sec-fetch-storage-access sec-purpose priority referer origin cache-control pragma`,
    Firefox: "dnt sec-gpc te alt-used",
    Cloudflare: "cf-connecting-ip cf-ipcountry cf-ray cf-visitor cdn-loop x-forwarded-for x-forwarded-proto x-real-ip",
    CloudFront: "via x-amz-cf-id x-amzn-trace-id x-forwarded-port cloudfront-viewer-country",
    Fastly: "fastly-client-ip fastly-ff fastly-ssl x-timer x-varnish x-forwarded-server",
    Vercel: "forwarded x-vercel-id x-vercel-ip-country x-vercel-proxy-signature x-vercel-oidc-token",
    Netlify: "traceparent x-country x-nf-client-connection-ip x-nf-request-id",
  };
  const app = counting([cache(db)]);
  await send(app, "/");
  for (const [source, names] of Object.entries(sources)) {
    const headers = Object.fromEntries(names.split(/\s+/).map((name) => [name, "1"]));
    assert.equal(await statusOf(app, "/", headers), HIT, source);
  }
});

test("sites behind one proxy do not share responses", async () => {
  for (const via of [(host) => ({ "x-forwarded-host": host }), (host) => ({ forwarded: `for=a;host="${host}"` })]) {
    db.flushall();
    const app = counting([cache(db)]).post("/", (c) => c.text(""));
    assert.equal(await textsOf(app, via("a.test"), via("b.test"), {}, via("a.test"), via("localhost")), "1 2 3 1 3");
    await send(app, "/", via("a.test"), { method: "POST" });
    assert.equal(await textsOf(app, via("a.test"), via("b.test")), "4 2");
  }
});

test("Cache-Status names the header that keeps a response out of the cache", async () => {
  const causes = {
    "response header set-cookie": { "Set-Cookie": "a=1" },
    "response directive private": { "Cache-Control": "private" },
    "response varies by user-agent": { Vary: "User-Agent" },
    "already stale": { "Cache-Control": "max-age=0" },
  };
  for (const [cause, headers] of Object.entries(causes))
    assert.equal(await statusOf(counting([cache(db)], headers), "/"), `${MISS}; detail="${cause}"`);
  assert.equal(await statusOf(counting([cache(db)], { "Cache-Status": "CDN; hit" }), "/"), `CDN; hit, ${MISS}`);
});

test("earlier middleware that authenticates by the session cookie shares no page between visitors", async () => {
  const authenticate = (c, next) => (c.set("user", c.req.header("Cookie") ?? "guest"), next());
  for (const middleware of [
    [authenticate, cache(db)],
    [session(db), authenticate, cache(db)],
    [authenticate, session(db), cache(db)],
    [authenticate, cache(db), session(db)],
  ]) {
    db.flushall();
    const app = new Hono().get("/", ...middleware, (c) => c.text(c.var.user));
    const [ada, bob] = [await signIn(), await signIn()];
    assert.equal(
      await textsOf(app, { cookie: ada }, { cookie: bob }, {}, { cookie: ada }),
      `${ada} ${bob} guest ${ada}`,
    );
  }
});

test("middleware that sets a variable only for signed-in visitors keeps the guests' page from them", async () => {
  const authenticate = (c, next) => (c.req.header("Cookie") && c.set("user", "ada"), next());
  const app = new Hono().get("/", authenticate, session(db), cache(db), (c) => c.text(c.var.user ?? "guest"));
  assert.equal(await textsOf(app, {}, { cookie: await signIn() }, {}), "guest ada guest");
});

test("a renderer that was chosen before session() keeps the guests' page from signed-in visitors", async () => {
  const chooseLayout = (c, next) => {
    const menu = c.req.header("Cookie") ? "sign out" : "sign in";
    c.setRenderer((page) => c.text(`${page}/${menu}`));
    return next();
  };
  const cookie = await signIn();
  const app = new Hono().get("/", chooseLayout, session(db), cache(db), (c) => c.render("home"));
  assert.equal(await textsOf(app, {}, { cookie }), "home/sign in home/sign out");
  assert.equal(await statusOf(app, "/"), HIT);

  const setLayout = (c, next) => (c.setRenderer((page) => c.text(page)), next());
  const later = new Hono().get("/later", session(db), setLayout, cache(db), (c) => c.render("home"));
  assert.deepEqual([await statusOf(later, "/later"), await statusOf(later, "/later", { cookie })], [MISS, HIT]);
});

test("a page is served only in the language that was detected for it", async () => {
  const handlers = [(c) => c.text(c.get("locale")), (c) => c.text(c.var.translate(), 200, PUBLIC)];
  const localize = (c, next) => {
    const { language } = c.var;
    c.set("locale", language);
    c.set("translate", () => language);
    return next();
  };
  for (const caches of [false, ["cookie"]])
    for (const handler of handlers)
      for (const middleware of [[cache(db)], [cache(db), cache(db, { prefix: "inner:" })]]) {
        db.flushall();
        const detector = languageDetector({ supportedLanguages: ["en", "de"], fallbackLanguage: "en", caches });
        const app = new Hono().get("/", detector, localize, ...middleware, handler);
        assert.equal(await textsOf(app, {}, { "accept-language": "de" }, {}), "en de en");
        assert.match(await statusOf(app, "/"), /Cachelet; hit$/);
      }
});

test("a record that earlier middleware loaded before an overlapping change is not served after it", async () => {
  let post = { title: "old", edited: new Date(0), tags: new Set(["news"]) };
  let gate = createGate();
  const load = async (c, next) => {
    c.set("post", post);
    if (c.req.method === "GET") await gate?.pass();
    await next();
  };
  const app = new Hono()
    .use(load, cache(db))
    .get("/", (c) => c.text(c.var.post.title))
    .post("/", (c) => ((post = { ...post, title: "new" }), c.text("")));
  const slow = send(app, "/");
  await gate.reached;
  await send(app, "/", {}, { method: "POST" });
  gate.open();
  gate = undefined;
  assert.equal((await slow).text, "old");
  const { text, headers } = await send(app, "/");
  assert.deepEqual([text, headers["cache-status"]], ["new", `${MISS}; detail="variable post changed"`]);
  assert.equal(await statusOf(app, "/"), HIT);
});

test("a variable that only some requests have keeps their pages apart", async () => {
  const trustOffice = (c, next) => (c.req.header("X-Real-IP") === "192.0.2.1" && c.set("user", "staff"), next());
  const late = (c) => streamed(c, () => sleep(30).then(() => c.var.user ?? "guest"));
  for (const handler of [
    (c) => c.text(c.var.user ?? "guest"),
    (c) => c.text("user" in c.var ? "staff" : "guest"),
    late,
  ]) {
    const app = new Hono().get("/", trustOffice, cache(db), handler);
    assert.equal(await textsOf(app, {}, { "x-real-ip": "192.0.2.1" }, {}), "guest staff guest");
  }
});

test("the data in a variable is compared, whatever holds it", async () => {
  class Row {
    constructor(name) {
      this.name = name;
    }
  }
  const holders = [
    (name) => new Row(name),
    (name) => ({ db, rows: [new Row({ name })] }),
    (name) => new Map([["name", name]]),
    (name) => new Headers({ name }),
    (name) => new URL(`https://example.com/${name}`),
    (name) => new TextEncoder().encode(name),
    (name) => new Date(name.length),
  ];
  for (const hold of holders) {
    db.flushall();
    const provide = (c, next) => (c.set("tenant", hold(c.req.header("X-Real-IP"))), next());
    let runs = 0;
    const app = new Hono().get("/", provide, cache(db), (c) => c.text(String(c.var.tenant && ++runs)));
    const [acme, globex] = [{ "x-real-ip": "192.0.2.1" }, { "x-real-ip": "192.0.2.20" }];
    assert.equal(await textsOf(app, acme, acme, globex, globex), "1 1 2 2", String(hold));
  }
});

test("services, request IDs and variables that the handler does not read cause no miss", async () => {
  let requests = 0;
  const provide = async (c, next) => {
    const circular = { name: "site" };
    circular.self = circular;
    c.set("site", circular);
    c.set("start", ++requests);
    c.set("log", { number: requests, info() {} });
    c.set("db", db);
    c.set("client", db.asyncClient());
    c.set("pool", Object.assign(new EventEmitter().on("error", assert.fail), { requests }));
    await next();
    c.header("X-Start", String(c.get("start")));
  };
  const later = (c, next) => (c.set("draft", requests), next());
  const app = new Hono().get("/", requestId(), provide, cache(db), later, (c) => {
    c.var.log.info(c.get("requestId"), c.var.draft, c.var.client, c.var.pool);
    return c.text(`${c.var.site.name} ${c.var.db.incr("runs")}`);
  });
  assert.equal(await textsOf(app, {}, {}, {}), "site 1 site 1 site 1");
});

test("an inner application shares no page with the session of an outer one", async () => {
  for (const middleware of [[cache(db)], [session(db), cache(db)]]) {
    db.flushall();
    const inner = new Hono().use(...middleware).get("/", (c) => c.text(c.env.user ?? "guest"));
    const app = new Hono().get("/", session(db), (c) => {
      return inner.fetch(c.req.raw, { user: c.var.session.get("user") }, c.executionCtx);
    });
    const cookie = await signIn();
    assert.equal(await textsOf(app, { cookie }, {}, { cookie }), "ada guest ada");
  }
});

test("a mounted application does not give the guests' page to the user of an outer session", async () => {
  const inner = new Hono().use(cache(db)).get("/", (c) => c.text(c.env.user ?? "guest"));
  const optionHandler = (c) => [{ user: c.var.session.get("user") }, c.executionCtx];
  const app = new Hono().use(session(db)).all("/*", mount(inner.fetch, { optionHandler }));
  const cookie = await signIn();
  assert.equal(await textsOf(app, { cookie }, {}, { cookie }, {}), "ada guest ada guest");
  assert.equal(await statusOf(inner, "/", { cookie }), HIT);
});

test("a page with a CSP nonce is not stored", async () => {
  const app = new Hono()
    .use(secureHeaders({ contentSecurityPolicy: { scriptSrc: [NONCE] } }), cache(db))
    .get("/", (c) => c.html(c.var.secureHeadersNonce));
  for (let visit = 0; visit < 2; visit++) {
    const { text, headers } = await send(app, "/");
    assert.equal(headers["content-security-policy"], `script-src 'nonce-${text}'`);
  }
});

test("a page that reads the cookie through c.env is shared only among guests", async () => {
  let runs = 0;
  const app = new Hono()
    .use(session(db), cache(db))
    .get("/", (c) => c.text(c.env.incoming.headers.cookie ?? `guest ${++runs}`))
    .get("/plain", (c) => c.text(String(++runs)));
  async function visit(path, headers = {}) {
    const background = [];
    const context = { waitUntil: (work) => background.push(work) };
    const text = await (await app.request(path, { headers }, { incoming: { headers } }, context)).text();
    await Promise.all(background);
    return text;
  }
  const cookie = await signIn();
  const texts = [await visit("/", { cookie }), await visit("/"), await visit("/", { cookie }), await visit("/")];
  assert.deepEqual(texts, [cookie, "guest 1", cookie, "guest 1"]);
  assert.deepEqual([await visit("/plain"), await visit("/plain", { cookie })], ["2", "2"]);
});

test("a sign-out keeps its request alive until it is stored", async () => {
  const cookie = await signIn();
  const gate = createGate();
  const app = new Hono().get("/", session(db), async (c) => {
    c.var.session.destroy();
    await gate.pass();
    return c.text("");
  });
  const background = [];
  void app.request("/", { headers: { cookie } }, {}, { waitUntil: (work) => background.push(work) });
  await gate.reached;
  const extended = Promise.all(background);
  gate.open();
  await extended;
  assert.deepEqual(db.keys("hono:session:*"), []);
});

test("a guest's ID stays the same once it has been read", async () => {
  const app = new Hono()
    .use(session(db))
    .get("/add", (c) => c.json(db.hincrby(`cart:${c.var.session.id}`, "tea", 1)))
    .get("/look", (c) => c.text(c.var.session.get("user") ?? "guest"));
  assert.equal((await send(app, "/look")).cookie, undefined);
  const { cookie } = await send(app, "/add");
  assert.equal((await send(app, "/add", { cookie })).text, "2");
});

test("a session's ID is not accepted in another session's cookie", async () => {
  const id = (await signIn()).split("=")[1];
  const userIn = async (cookie) => {
    const app = new Hono().get("/", session(db, { cookie }), (c) => c.text(c.var.session.get("user") ?? "guest"));
    return textsOf(app, { cookie: `${cookie}=${id}` });
  };
  assert.deepEqual([await userIn("session"), await userIn("admin")], ["ada", "guest"]);
});

test("tags that are a string, and a session value without a name, are errors", async () => {
  assert.throws(() => cache(db, { tags: "posts" }), /tags must be an array/);
  const errorOf = (...middleware) =>
    textsOf(
      counting(middleware).onError((error, c) => c.text(error.message)),
      {},
    );
  assert.match(await errorOf(cache(db, { tags: () => "posts" })), /tags must be an array/);
  assert.match(await errorOf(session(db), (c) => c.var.session.set({ user: "ada" })), /set\("user", value\)/);
});

test("a keyGenerator that returns no string is an error", async () => {
  for (const key of [undefined, null, { id: 1 }]) {
    const app = counting([cache(db, { keyGenerator: () => key })]).onError((error, c) => c.text(error.message, 500));
    assert.match((await send(app, "/")).text, /keyGenerator of cache\(\) must return a string/);
  }
});
