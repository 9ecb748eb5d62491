// The rateLimit() middleware, in Node and behind a real Deno.serve(). workerd.test.mjs covers Workers.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { test } from "node:test";
import { open } from "cachelet";
import { cache, rateLimit } from "cachelet/hono";
import { rateLimiter } from "cachelet/rate-limit";
import { Hono as Hono5 } from "hono";
import { Hono as Hono4 } from "hono4";
import { send } from "../frameworks/hono-requests.mjs";

const deno = process.env.CACHELET_DENO ?? "node_modules/.bin/deno";

const LIMIT = { limit: 2, window: "1m" };
const keyGenerator = () => "ada";

for (const [version, Hono] of Object.entries({ Hono4, Hono5 })) {
  async function start(t, middleware) {
    const db = await open({ now: () => 1_800_000_000_000 });
    t.after(() => db.close());
    const app = new Hono().use("*", ...middleware(db));
    let runs = 0;
    app.get("/", (c) => c.text(`run ${++runs}`));
    app.get("/immutable", () => Response.redirect("http://localhost/"));
    app.get("/broken", () => Promise.reject(new Error("broken")));
    app.onError((error, c) => c.text(error.message, 500));
    return { db, app };
  }

  test(`${version}: responses have current headers, also from the cache, and a refusal has status 429`, async (t) => {
    const { db, app } = await start(t, (db) => [rateLimit(() => db, { ...LIMIT, keyGenerator }), cache(db)]);
    for (const expected of [
      [200, "run 1", '"2-in-60s";r=1;t=60;a=1;w=60', undefined],
      [200, "run 1", '"2-in-60s";r=0;t=60;a=0;w=60', undefined],
      [429, "Too many requests\n", '"2-in-60s";r=0;t=60;a=0;w=60', "60"],
    ]) {
      const { status, text, headers } = await send(app, "/");
      assert.deepEqual([status, text, headers.ratelimit, headers["retry-after"]], expected);
      assert.equal(headers["ratelimit-policy"], '"2-in-60s";q=2;w=60');
    }
    await rateLimiter(db, LIMIT).reset("ada");
    for (const [path, expected] of Object.entries({ "/immutable": 302, "/broken": 500 })) {
      const { status, headers } = await send(app, path);
      assert.deepEqual([status, "ratelimit" in headers], [expected, true]);
    }
  });

  test(`${version}: a cache outside the limit does not replay one visitor's quota`, async (t) => {
    const { app } = await start(t, (db) => [cache(db), rateLimit(db, { ...LIMIT, keyGenerator })]);
    await send(app, "/");
    const { text, headers } = await send(app, "/");
    assert.deepEqual([text, headers.ratelimit], ["run 1", undefined]);
  });

  test(`${version}: outside Workers, the identifier is the socket's network, whatever the headers say`, async (t) => {
    const { app } = await start(t, (db) => [rateLimit(db, LIMIT)]);
    const statuses = [];
    for (const remoteAddress of ["2001:db8::1", "2001:db8::2", "2001:db8:0:ff::1", "2001:db8:0:100::1"]) {
      const headers = { "CF-Connecting-IP": `192.0.2.${statuses.length}` };
      statuses.push((await app.request("/", { headers }, { incoming: { socket: { remoteAddress } } })).status);
    }
    assert.deepEqual(statuses, [200, 200, 429, 200]);
  });

  test(`${version}: costs, custom refusals and several middleware combine`, async (t) => {
    const { app } = await start(t, (db) => [
      rateLimit(db, { limit: 9, window: 500, keyGenerator }),
      rateLimit(db, {
        ...LIMIT,
        keyGenerator,
        cost: async () => 3,
        onRefused: (c, { remaining }) => c.json({ remaining }),
      }),
    ]);
    const { status, text, headers } = await send(app, "/");
    assert.deepEqual([status, text, headers["retry-after"]], [429, '{"remaining":2}', undefined]);
    assert.equal(headers.ratelimit, '"2-in-60s";r=2;t=0;a=2;w=0, "9-in-0.5s";r=8;t=1;a=8;w=1');
  });

  test(`${version}: a request counts once, however many of the middleware's paths it matches`, async (t) => {
    const options = { limit: 10, window: "1m", keyGenerator, prefix: "shared:" };
    const mounts = {
      "two paths": (app, limit) => app.use("/api", limit).use("/api/*", limit),
      "a sub-application": (app, limit) => app.use(limit).route("/api", new Hono().use(limit)),
      "equal options": (app, limit, db) =>
        app.use(
          limit,
          rateLimit(() => db.asyncClient(), options),
        ),
      "a new client and cost each time"(app, _, db) {
        const cost = (c) => c.req.routeIndex + 1;
        const limit = rateLimit(() => db.asyncClient().client(), { ...options, cost });
        app.use(limit, limit);
      },
    };
    for (const [name, mount] of Object.entries(mounts)) {
      const { db } = await start(t, () => []);
      const app = new Hono();
      mount(app, rateLimit(db, options), db);
      app.get("/api", (c) => c.text("ok"));
      for (let left = 9; left >= 0; left--) {
        const { status, headers } = await send(app, "/api");
        assert.deepEqual([status, headers.ratelimit], [200, `"10-in-60s";r=${left};t=60;a=${left};w=60`], name);
      }
      assert.equal((await send(app, "/api")).status, 429, name);
    }
  });

  test(`${version}: other counters and costs still count, and each policy has its own name`, async (t) => {
    const other = await open();
    t.after(() => other.close());
    const options = { limit: 10, window: "1m", keyGenerator, prefix: "shared:" };
    const { app } = await start(t, (db) => {
      const byRoute = rateLimit(db, { ...options, keyGenerator: (c) => c.req.routeIndex });
      const changes = [{}, { cost: 2 }, { prefix: "other:" }, { algorithm: "fixed-window" }, { limit: 5 }];
      const changed = changes.map((change) => rateLimit(db, { ...options, ...change }));
      return [...changed, rateLimit(other, options), byRoute, byRoute];
    });
    const { headers } = await send(app, "/");
    const items = [...headers.ratelimit.matchAll(/"(.+?)";r=(\d+)/g)].map(([, name, left]) => `${name} ${left}`);
    assert.deepEqual(items, [
      "10-in-60s 9",
      "10-in-60s-2 9",
      "10-in-60s-3 9",
      "5-in-60s 4",
      "10-in-60s-4 9",
      "10-in-60s-5 9",
      "10-in-60s-6 7",
      "10-in-60s-7 9",
    ]);
    assert.deepEqual(headers["ratelimit-policy"].match(/".+?"/g), headers.ratelimit.match(/".+?"/g));
  });

  test(`${version}: one middleware's fallback decides once, and not for another middleware`, async (t) => {
    const onError = t.mock.fn();
    const { db, app } = await start(t, (db) => {
      const options = { ...LIMIT, keyGenerator, onError, prefix: "shared:" };
      const lenient = rateLimit(db, options);
      return [lenient, lenient, rateLimit(db, { ...options, fallback: "refuse" })];
    });
    db.call("CONFIG", "SET", "maxmemory-policy", "noeviction", "maxmemory", 1);
    assert.deepEqual([(await send(app, "/")).status, onError.mock.callCount()], [503, 2]);
  });

  test(`${version}: an onRefused that returns nothing is an error`, async (t) => {
    const { app } = await start(t, (db) => [rateLimit(db, { ...LIMIT, limit: 1, keyGenerator, onRefused() {} })]);
    await send(app, "/");
    assert.match((await send(app, "/")).text, /onRefused must return a Response/);
  });

  test(`${version}: the headers' integers have at most the 15 digits of a structured field`, async (t) => {
    const { app } = await start(t, (db) => [rateLimit(db, { ...LIMIT, limit: Number.MAX_SAFE_INTEGER, keyGenerator })]);
    const { headers } = await send(app, "/");
    assert.match(headers.ratelimit, /";r=9{15};t=60;a=9{15};w=60$/);
    assert.match(headers["ratelimit-policy"], /";q=9{15};w=60$/);
  });

  test(`${version}: by default, a failing database leads to 429 and current headers`, async (t) => {
    const options = { ...LIMIT, keyGenerator, prefix: "shared:", onError() {} };
    const { db, app } = await start(t, (db) => [rateLimit(db, options), rateLimit(db, options)]);
    db.call("CONFIG", "SET", "maxmemory-policy", "noeviction", "maxmemory", 1);
    const responses = [await send(app, "/"), await send(app, "/"), await send(app, "/")];
    assert.deepEqual(
      responses.map(({ status, text, headers }) => [status, text, /r=\d/.exec(headers.ratelimit)[0]]),
      [
        [200, "run 1", "r=1"],
        [200, "run 2", "r=0"],
        [429, "Too many requests\n", "r=0"],
      ],
    );
    assert.ok(responses[2].headers["retry-after"] > 0);
  });

  test(`${version}: visitors without an address, or with their proxy's, cause an error`, async (t) => {
    const { app } = await start(t, (db) => [rateLimit(db, LIMIT)]);
    const headers = { "X-Forwarded-For": "192.0.2.1" };
    const from = (remoteAddress) =>
      app.request("https://example.com/", { headers }, { incoming: { socket: { remoteAddress } } });
    for (const address of [undefined, "127.0.0.1", "::1", "::ffff:10.0.0.1", "fd00::1"])
      assert.match(await (await from(address)).text(), /keyGenerator/);
    assert.deepEqual([(await from("192.0.2.2")).status, (await app.request("/")).status], [200, 200]);
  });

  test(`${version}: if the database fails, the handler runs or the status is 503`, async (t) => {
    for (const [fallback, expected] of Object.entries({ allow: 200, refuse: 503 })) {
      const { db, app } = await start(t, (db) => [
        rateLimit(db.asyncClient(), { ...LIMIT, keyGenerator, fallback, onError() {} }),
      ]);
      await db.close();
      const { status, headers } = await send(app, "/");
      assert.deepEqual([status, headers.ratelimit], [expected, undefined]);
    }
  });
}

test("Deno.serve() supplies the address, and Deno KV holds the counters", () => {
  const program = `import { Hono } from "hono";
    import { openShared } from "./dist/deno/index.js";
    import { rateLimit } from "./dist/frameworks/hono.js";
    const db = await openShared("app", { kv: await Deno.openKv(":memory:") });
    const app = new Hono().use(rateLimit(db, { limit: 1, window: "1h", timeout: 0 })).get("/", (c) => c.text("ok"));
    const { addr } = Deno.serve({ hostname: "127.0.0.1", port: 0, onListen() {} }, app.fetch);
    const status = async () => (await fetch("http://127.0.0.1:" + addr.port)).status;
    console.log(JSON.stringify([await status(), await status(), ...(await db.keys("*"))]));
    Deno.exit();`;
  const output = execFileSync(deno, ["eval", "--unstable-kv", "--no-lock", "--node-modules-dir=manual", program]);
  assert.deepEqual(JSON.parse(output), [200, 429, "rate:{s/1/3600000:127.0.0.1}"]);
});
