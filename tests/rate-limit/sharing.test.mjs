// Two calls of rateLimit() never share a counter by accident, and one call always keeps its counter.
import assert from "node:assert/strict";
import { test } from "node:test";
import { open } from "cachelet";
import { rateLimit } from "cachelet/hono";
import { Hono as Hono5 } from "hono";
import { Hono as Hono4 } from "hono4";

const LIMIT = { limit: 2, window: "1h" };
const NAMES_PREFIX = /would share its counters.*prefix/;

/** Returns the statuses of consecutive requests, or the message of an error. */
async function visit(app, ...paths) {
  const outcomes = [];
  for (const path of paths) {
    const response = await app.request(path);
    outcomes.push(response.status === 500 ? await response.text() : response.status);
  }
  return outcomes;
}

async function database(t) {
  const db = await open();
  t.after(() => db.close());
  return db;
}

for (const [version, Hono] of Object.entries({ Hono4, Hono5 })) {
  function application(mounts) {
    const app = new Hono().onError((error, c) => c.text(error.message, 500));
    for (const [path, middleware] of Object.entries(mounts)) app.use(path, middleware);
    return app.get("*", (c) => c.text("ok"));
  }

  test(`${version}: a second call with equal limits throws at once, and names prefix`, async (t) => {
    const db = await database(t);
    for (const source of [db, () => db]) {
      rateLimit(source, LIMIT);
      assert.throws(() => rateLimit(source, LIMIT), { name: "TypeError", message: NAMES_PREFIX });
    }
  });

  test(`${version}: calls from a helper or a later tick throw before they use another's counter`, async (t) => {
    const limit = (db) => rateLimit(db, LIMIT);
    const builders = {
      helper(db) {
        const app = application({ "/search": limit(db), "/login": limit(db) });
        return () => app;
      },
      "helper, for each request": (db) => () => application({ "/search": limit(db), "/login": limit(db) }),
      async "later tick"(db) {
        const search = rateLimit(db, LIMIT);
        await db.asyncClient().ping();
        const app = application({ "/search": search, "/login": rateLimit(db, LIMIT) });
        return () => app;
      },
    };
    for (const [name, build] of Object.entries(builders)) {
      const current = await build(await database(t));
      assert.deepEqual(await visit(current(), "/search"), [200], name);
      assert.match(String(await visit(current(), "/login")), NAMES_PREFIX, name);
      assert.deepEqual(await visit(current(), "/search", "/search"), [200, 429], name);
    }
  });

  test(`${version}: calls with another prefix or database are apart`, async (t) => {
    const [db, other] = [await database(t), await database(t)];
    const mounts = {
      "/default": rateLimit(db, LIMIT),
      "/prefix": rateLimit(db, { ...LIMIT, prefix: "login:" }),
      "/database": rateLimit(other, LIMIT),
    };
    const app = application(mounts);
    for (const path of Object.keys(mounts)) assert.deepEqual(await visit(app, path, path, path), [200, 200, 429], path);
  });

  test(`${version}: calls with different keyGenerators need a prefix too, because their identifiers can be equal`, async (t) => {
    const db = await database(t);
    rateLimit(db, { ...LIMIT, keyGenerator: (c) => c.req.query("user") });
    assert.throws(() => rateLimit(db, { ...LIMIT, keyGenerator: (c) => c.req.query("team") }), /own prefix/);
  });

  test(`${version}: calls with the same prefix share a counter`, async (t) => {
    const db = await database(t);
    const options = { ...LIMIT, prefix: "rate:" };
    const app = application({ "/a": rateLimit(db, options), "/b": rateLimit(db, options) });
    assert.deepEqual(await visit(app, "/a", "/b", "/a"), [200, 200, 429]);
  });

  test(`${version}: a middleware on several paths keeps one counter, also if each request creates it`, async (t) => {
    const db = await database(t);
    const create = () => {
      const limit = rateLimit(() => db, LIMIT);
      return application({ "/a": limit, "/b": limit, "/c": limit });
    };
    const statuses = await Promise.all(["/a", "/b", "/c"].map((path) => visit(create(), path)));
    assert.deepEqual([...statuses.flat(), ...(await visit(create(), "/b"))], [200, 200, 429, 429]);
    // Earlier releases use the same key, so an upgrade grants no new quota.
    assert.deepEqual(db.keys("*"), ["rate:{s/2/3600000:unknown}"]);
  });

  test(`${version}: two instances of an application share their counters`, async (t) => {
    const db = await database(t);
    const create = () => application({ "/api/*": rateLimit(db, LIMIT) });
    const [first, second] = [create(), create()];
    assert.deepEqual([await visit(first, "/api/a"), await visit(second, "/api/b", "/api/c")], [[200], [200, 429]]);
  });
}
