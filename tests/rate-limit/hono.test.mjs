// The rateLimit() middleware, in Node and behind a real Deno.serve(). workerd.test.mjs covers Workers.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { test } from "node:test";
import { open } from "cachelet";
import { cache, rateLimit } from "cachelet/hono";
import { rateLimiter } from "cachelet/rate-limit";
import { Hono as Hono4 } from "hono";
import { Hono as Hono5 } from "hono5";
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
      [200, "run 1", '"2-in-60s";r=1;t=60', undefined],
      [200, "run 1", '"2-in-60s";r=0;t=60', undefined],
      [429, "Too many requests\n", '"2-in-60s";r=0;t=60', "60"],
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
    assert.equal(headers.ratelimit, '"2-in-60s";r=2;t=0, "9-in-0.5s";r=8;t=1');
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
