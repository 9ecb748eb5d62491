// The sessions of cachelet/hono: concurrent requests, late changes, cookies and database failures.
// needs: redis-server, redis6-server
import assert from "node:assert/strict";
import { after, test } from "node:test";
import { open } from "cachelet";
import { openCluster } from "cachelet/cluster";
import { cache, session } from "cachelet/hono";
import { connect } from "cachelet/remote";
import { open as openSlim } from "cachelet/slim";
import { Hono } from "hono";
import { stream } from "hono/streaming";
import { startRedis, stopServers } from "../contract/redis.mjs";
import { until } from "../support/wait.mjs";
import { createGate, send, start } from "./hono-requests.mjs";
import { referenceServer } from "../../scripts/servers.mjs";
import { servedRedis } from "../clients/_redis.mjs";

const cleanUps = [];
const closeLater = (client) => (cleanUps.unshift(() => client.close()), client);
after(async () => {
  for (const cleanUp of cleanUps) await cleanUp();
  await stopServers();
});

const db = closeLater(await open());
const redis = await startRedis("silence", (cleanUp) => cleanUps.unshift(cleanUp));
const remote = closeLater(await connect(redis.url));
const redis6 = await servedRedis(await referenceServer("redis6")).redis();
const CLIENTS = {
  "Redis 6": closeLater(await connect(`redis://127.0.0.1:${redis6.port}`)),
  "in-process": db,
  slim: closeLater(await openSlim()),
  threads: closeLater(await openCluster({ workers: 2 })),
  Redis: remote,
};

const deadCookie = () => `session=${crypto.randomUUID()}`;
const keyOf = (cookie) => `hono:session:${cookie.split("=")[1]}`;
const signIn = (s) => (s.regenerate(), s.set("user", "ada"));
const signInAfresh = (s) => (s.destroy(), s.set("user", "ada"));
const signOut = (s) => s.destroy();
const rotate = (s) => (s.get("user"), s.regenerate());

/** Runs functions as the handlers of requests. */
function siteOn(client, options) {
  const appOf = (action) =>
    new Hono()
      .use(session(client, { timeout: "1m", ...options }))
      .get("/", async (c) => {
        const result = await action(c.var.session, c);
        return result instanceof Response ? result : c.json(result ?? null);
      })
      .onError((error, c) => c.text(`${error.name}: ${error.message}`, 500));
  const begin = (cookie, action) => start(appOf(action), "/", cookie ? { cookie } : {});
  const run = async (cookie, action) => (await begin(cookie, action)).finish();
  const read = (s) => Object.fromEntries(["user", "cart", "theme"].map((name) => [name, s.get(name)]));
  return {
    run,
    signIn: async () => (await run(undefined, signIn)).cookie,
    values: async (cookie) => JSON.parse((await run(cookie, read)).text),
    /** Loads the session now. The returned function runs the action and completes the request. */
    async hold(cookie, action) {
      const gate = createGate();
      const response = run(cookie, async (s) => (await gate.pass(), action(s)));
      await gate.reached;
      return () => (gate.open(), response);
    },
    /** Runs `late` in a stream after the headers have been received, with the result of `early`. */
    async stream(cookie, late, early = () => {}) {
      const gate = createGate();
      const { finish } = await begin(cookie, (s, c) => {
        const result = early(s);
        return stream(c, async () => (await gate.pass(), late(s, result)));
      });
      gate.open();
      return finish();
    },
  };
}

function permutations(items) {
  if (items.length === 0) return [[]];
  return items.flatMap((item, at) => permutations(items.toSpliced(at, 1)).map((rest) => [item, ...rest]));
}

for (const [name, client] of Object.entries(CLIENTS)) {
  const site = siteOn(client);

  test(`${name}: a sign-out wins over concurrent requests`, async (t) => {
    t.mock.method(console, "warn", () => {});
    const actions = {
      signOut,
      rotate: (s) => s.regenerate(),
      elevate: (s) => (s.regenerate(), s.set("user", `${s.get("user")} (admin)`)),
      buy: (s) => s.set("cart", ["tea"]),
    };
    // The cluster gets every order, because its IDs are in different slots. A sample suffices for the others.
    const orders = permutations(Object.keys(actions)).filter((_, at) => name === "threads" || at % 7 === 0);
    for (const order of orders) {
      await client.flushall();
      const cookie = await site.signIn();
      const requests = await Promise.all(order.map((action) => site.hold(cookie, actions[action])));
      for (const finish of requests) assert.equal((await finish()).status, 200);
      assert.deepEqual(await client.keys("*"), [], order.join());
    }
    for (let round = 0; round < 4; round++) {
      const cookie = await site.signIn();
      const requests = await Promise.all(Object.values(actions).map((action) => site.hold(cookie, action)));
      await Promise.all((round % 2 ? requests : requests.toReversed()).map((finish) => finish()));
      assert.deepEqual(await client.keys("*"), []);
    }
  });

  test(`${name}: the previous ID gives no access, but a sign-out with it ends the session`, async () => {
    const first = await site.signIn();
    const second = (await site.run(first, rotate)).cookie;
    const third = (await site.run(second, rotate)).cookie;
    assert.deepEqual(await Promise.all([first, second, third].map(site.values)), [{}, {}, { user: "ada" }]);
    assert.ok((await client.ttl(keyOf(first))) <= 60);
    await site.run(first, signOut);
    assert.deepEqual(await site.values(third), {});
  });

  test(`${name}: concurrent regenerations both succeed, and a sign-out ends both`, async () => {
    const cookie = await site.signIn();
    const requests = [await site.hold(cookie, rotate), await site.hold(cookie, rotate)];
    const cookies = (await Promise.all(requests.map((finish) => finish()))).map((response) => response.cookie);
    assert.deepEqual(await Promise.all(cookies.map(site.values)), [{ user: "ada" }, { user: "ada" }]);
    await site.run(cookies[0], signOut);
    assert.deepEqual(await Promise.all(cookies.map(site.values)), [{}, {}]);
  });

  test(`${name}: a regeneration keeps concurrent changes, but the old ID cannot change the new session`, async () => {
    const { cookie } = await site.run(undefined, (s) => s.set("theme", "dark"));
    const finishSignIn = await site.hold(cookie, signIn);
    const finishLate = await site.hold(cookie, (s) => s.set("user", "eve"));
    await site.run(cookie, (s) => (s.set("cart", ["tea"]), s.set("user", "bob"), s.delete("theme")));
    const next = (await finishSignIn()).cookie;
    assert.equal((await finishLate()).cookie, undefined);
    assert.deepEqual([await site.values(next), await site.values(cookie)], [{ user: "ada", cart: ["tea"] }, {}]);
  });

  test(`${name}: a write that arrives with the old ID just after a sign-in leaves the new cookie`, async () => {
    const buy = (s) => s.set("cart", ["tea"]);
    const { cookie } = await site.run(undefined, buy);
    await site.run(cookie, signIn);
    assert.equal((await site.run(cookie, buy)).cookie, undefined);
    // If the new cookie was lost, the visitor can sign in again at once, and can later start as a guest.
    assert.deepEqual(await site.values((await site.run(cookie, signIn)).cookie), { user: "ada" });
    await client.expire(keyOf(cookie), 45);
    assert.deepEqual(await site.values((await site.run(cookie, buy)).cookie), { cart: ["tea"] });
  });

  test(`${name}: a sign-in with destroy() outlasts writes with the old cookie, which gets no access`, async (t) => {
    t.mock.method(console, "warn", () => {});
    const buy = (s) => s.set("cart", ["tea"]);
    for (const old of [(await site.run(undefined, buy)).cookie, deadCookie()]) {
      const finishEarly = await site.hold(old, buy);
      const { cookie } = await site.run(old, signInAfresh);
      const size = await client.dbsize();
      assert.deepEqual([(await finishEarly()).cookie, (await site.run(old, buy)).cookie], [undefined, undefined]);
      assert.equal(await client.dbsize(), size);
      // If the new cookie was lost, the visitor can later start as a guest.
      await client.expire(`${keyOf(old)}:replaced`, 45);
      assert.deepEqual(await site.values((await site.run(old, buy)).cookie), { cart: ["tea"] });
      await site.run(old, signOut);
      assert.deepEqual([await site.values(cookie), await site.values(old)], [{ user: "ada" }, {}]);
    }
  });

  test(`${name}: a dead cookie hides no live one, and two live ones mean a guest`, async () => {
    const [first, second, dead] = [await site.signIn(), await site.signIn(), deadCookie()];
    for (const cookies of [`${dead}; ${first}`, `${first}; ${dead}`, `${first}; session=; ${first}`])
      assert.deepEqual(await site.values(cookies), { user: "ada" });
    assert.deepEqual(await site.values(`${first}; ${second}`), {});
    for (const action of [signIn, signInAfresh, signOut, (s) => s.set("theme", "dark")]) {
      const cookies = [await site.signIn(), dead, await site.signIn()];
      await site.run(cookies.join("; "), action);
      assert.deepEqual(await Promise.all(cookies.map(site.values)), [{}, {}, {}]);
    }
  });

  test(`${name}: a sign-out ends a session among any number of cookies`, async (t) => {
    t.mock.method(console, "warn", () => {});
    const cookie = await site.signIn();
    const cookies = [...Array.from({ length: 100 }, deadCookie), cookie].join("; ");
    assert.deepEqual(await site.values(cookies), {});
    await site.run(cookies, signOut);
    assert.deepEqual(await site.values(cookie), {});
  });

  test(`${name}: a sign-in that reads nothing from an ended session starts a new one`, async () => {
    const { cookie } = await site.run(undefined, (s) => s.set("cart", ["tea"]));
    const finish = await site.hold(cookie, signIn);
    await site.run(cookie, signOut);
    assert.deepEqual(await site.values((await finish()).cookie), { user: "ada" });
  });

  test(`${name}: replacing every value keeps the TTL`, async () => {
    const cookie = await site.signIn();
    await site.run(cookie, (s) => (s.delete("user"), s.set("theme", "dark")));
    assert.ok((await client.ttl(keyOf(cookie))) > 0);
  });

  test(`${name}: changes in a stream are saved before its body ends`, async () => {
    const cookie = await site.signIn();
    await site.stream(cookie, (s) => s.set("cart", ["tea"]));
    await site.stream(
      cookie,
      (_, cart) => cart.push("cake"),
      (s) => s.get("cart"),
    );
    assert.deepEqual(await site.values(cookie), { user: "ada", cart: ["tea", "cake"] });
    await site.stream(cookie, signOut);
    assert.deepEqual(await site.values(cookie), {});
    const created = await site.stream(undefined, (s) => s.set("theme", "dark"), signIn);
    assert.deepEqual(await site.values(created.cookie), { user: "ada", theme: "dark" });
  });
}

const site = siteOn(db);

test("destroy() followed by set() cannot carry data out of a session that another request ended", async () => {
  const restart = (s) => {
    const user = s.get("user");
    s.destroy();
    s.set("user", user);
  };
  const cookie = (await site.run(await site.signIn(), restart)).cookie;
  assert.deepEqual(await site.values(cookie), { user: "ada" });
  const finish = await site.hold(cookie, restart);
  await site.run(cookie, signOut);
  assert.equal((await finish()).cookie, "session=");
});

test("the commands of a request do not grow with its number of cookies", async (t) => {
  t.mock.method(console, "warn", () => {});
  const commandsFor = async (count, action) => {
    db.call("CONFIG", "RESETSTAT");
    await site.run(Array.from({ length: count }, deadCookie).join("; "), action);
    return /total_commands_processed:(\d+)/.exec(db.call("INFO", "stats"))[1];
  };
  for (const action of [() => {}, signIn, signInAfresh, signOut, (s) => s.set("theme", "dark")])
    assert.equal(await commandsFor(300, action), await commandsFor(9, action));
});

test("a slow request cannot replace a sign-in that is more than ten seconds old", async (t) => {
  t.mock.method(console, "warn", () => {});
  t.mock.timers.enable({ apis: ["Date"], now: Date.now() });
  const old = deadCookie();
  const finish = await site.hold(old, (s) => s.set("theme", "dark"));
  await site.run(old, signInAfresh);
  t.mock.timers.setTime(Date.now() + 25_000);
  assert.equal((await finish()).cookie, undefined);
});

test("a full database can delete the last value of a session", async (t) => {
  const cookie = await site.signIn();
  db.call("CONFIG", "SET", "maxmemory", "1");
  t.after(() => db.call("CONFIG", "SET", "maxmemory", "0"));
  assert.equal((await site.run(cookie, (s) => s.delete("user"))).status, 200);
  assert.deepEqual(await site.values(cookie), {});
});

test("late changes that need a cookie throw", async () => {
  const refused = (change) => (s) => assert.throws(() => change(s), /needs a new cookie/);
  const failures = [];
  const late = (cookie, change) =>
    site.stream(cookie, (s) => Promise.try(refused(change), s).catch((error) => failures.push(error)));
  db.flushall();
  await late(undefined, (s) => s.set("cart", ["tea"]));
  assert.equal(db.dbsize(), 0);
  const { cookie } = await site.run(undefined, (s) => s.set("theme", "dark"));
  await late(cookie, signIn);
  assert.deepEqual([await site.values(cookie), db.dbsize()], [{ theme: "dark" }, 1]);
  await late(cookie, signInAfresh);
  assert.deepEqual([await site.values(cookie), failures], [{}, []]);
});

test("a WebSocket upgrade that needs a cookie fails", async () => {
  // Only Workers can construct a response with this status.
  const upgrade = (change) => (s) => (change(s), Object.defineProperty(new Response(), "status", { value: 101 }));
  const cookie = await site.signIn();
  assert.equal(
    (
      await site.run(
        cookie,
        upgrade((s) => s.set("theme", "dark")),
      )
    ).status,
    101,
  );
  for (const each of [undefined, cookie])
    assert.match((await site.run(each, upgrade(signIn))).text, /needs a new cookie/);
  assert.deepEqual(await site.values(cookie), { user: "ada", theme: "dark" });
});

test("values keep the types of typed(), also when they are changed in place", async () => {
  const values = [
    new Date(0),
    new Set([1]),
    new Map([["a", 2n]]),
    2n ** 70n,
    2 ** 60,
    NaN,
    Uint8Array.of(255),
    "12",
    null,
  ];
  const read = async (cookie) => {
    let value;
    await site.run(cookie, (s) => void (value = s.get("cart")));
    return value;
  };
  for (const value of [...values, { values }]) {
    const { cookie } = await site.run(undefined, (s) => s.set("cart", value));
    assert.deepEqual(await read(cookie), value);
  }
  const { cookie } = await site.run(undefined, (s) => s.set("cart", new Set(["tea"])));
  await site.run(cookie, (s) => void s.get("cart").add("cake"));
  assert.deepEqual(await read(cookie), new Set(["tea", "cake"]));
});

test("set() throws for a value that cannot be restored", async () => {
  for (const value of [Promise.resolve(), () => {}, { file: new Blob([]) }])
    assert.match((await site.run(undefined, (s) => s.set("cart", value))).text, /^TypeError/);
});

test("JSON values are stored as JSON, and a string that looks encoded stays a string", async () => {
  const { cookie: dated } = await site.run(undefined, (s) => s.set("cart", new Date(0)));
  const lookalike = db.hget(keyOf(dated), "cart");
  for (const value of [lookalike, [lookalike], "ada", "1970-01-01T00:00:00.000Z", {}, 7]) {
    const { cookie } = await site.run(undefined, (s) => s.set("cart", value));
    assert.equal(db.hget(keyOf(cookie), "cart"), JSON.stringify(value));
    assert.deepEqual(await site.values(cookie), { cart: value });
  }
  const stored = deadCookie();
  db.hset(keyOf(stored), "cart", JSON.stringify(2 ** 60));
  assert.deepEqual(await site.values(stored), { cart: 2 ** 60 });
});

test("a request that only reads a converted value does not overwrite a concurrent change", async () => {
  for (const value of [{ toJSON: () => "tea" }, { toJSON: () => ({ tea: 1 }) }, { tea: 1, total() {} }, new Set([1])]) {
    const { cookie } = await site.run(undefined, (s) => s.set("cart", value));
    const reader = await site.hold(cookie, (s) => void s.get("cart"));
    await site.run(cookie, (s) => s.set("cart", "cake"));
    await reader();
    assert.deepEqual(await site.values(cookie), { cart: "cake" });
  }
});

test("a late change that cannot be saved is logged and aborts the stream", async (t) => {
  const log = t.mock.method(console, "error", () => {});
  const client = db.asyncClient().client();
  const failing = siteOn(client).stream(await site.signIn(), async (s) => (await client.close(), signOut(s)));
  await assert.rejects(failing, { name: "ClosedError" });
  assert.match(log.mock.calls[0].arguments[0], /cannot save changes/);
});

test("changes by an outer middleware are saved", async () => {
  const cookie = await site.signIn();
  const app = new Hono()
    .use(async (c, next) => (await next(), c.var.session.set("theme", "dark")), session(db))
    .get("/", (c) => c.text("page"));
  await send(app, "/", { cookie });
  assert.deepEqual(await site.values(cookie), { user: "ada", theme: "dark" });
});

test("a client that disconnects cancels the handler's stream", async () => {
  let isAborted = false;
  const app = new Hono()
    .use(session(db))
    .get("/", (c) => stream(c, (body) => new Promise((resolve) => body.onAbort(() => resolve((isAborted = true))))));
  const { response } = await start(app, "/", { cookie: await site.signIn() });
  await response.body.cancel();
  await until("the stream is aborted", () => isAborted);
});

test("the same middleware registered twice provides one session", async () => {
  const app = new Hono()
    .use(session(db), (c, next) => (c.var.session.set("theme", "dark"), next()), session(db))
    .get("/", (c) => c.json(signIn(c.var.session) ?? null));
  assert.deepEqual(await site.values((await send(app, "/")).cookie), { user: "ada", theme: "dark" });
});

test("a response with the cookie is private, and renewal waits for a response that is not public", async () => {
  const respond = (headers, action) => (s) => (action?.(s), new Response("page", { headers }));
  const shared = { "Cache-Control": "public, max-age=60, s-maxage=600", "CDN-Cache-Control": "max-age=600" };
  for (const action of [signIn, signOut]) {
    const { cookie, headers } = await site.run(await site.signIn(), respond(shared, action));
    assert.ok(cookie);
    assert.deepEqual([headers["cache-control"], headers["cdn-cache-control"]], ["private, max-age=60", undefined]);
  }

  const cookie = await site.signIn();
  db.expire(keyOf(cookie), 60);
  const future = new Date(Date.now() + 3_600_000).toUTCString();
  for (const headers of [{ "Cache-Control": "max-age=9" }, { "Surrogate-Control": "max-age=9" }, { Expires: future }])
    assert.equal((await site.run(cookie, respond(headers))).cookie, undefined);
  const renewed = await site.run(cookie, () => Response.redirect("http://a.test/"));
  assert.deepEqual([renewed.cookie, renewed.headers["cache-control"]], [cookie, "private"]);
  assert.ok(db.ttl(keyOf(cookie)) > 60);
});

test("a renewal does not overwrite the cookie of a concurrent regeneration", async () => {
  const cookie = await site.signIn();
  db.expire(keyOf(cookie), 60);
  const finish = await site.hold(cookie, () => {});
  await site.run(cookie, rotate);
  assert.equal((await finish()).cookie, undefined);
});

test("a session of 05911d7 that lost its TTL can be changed", async () => {
  const cookie = `session=${crypto.randomUUID()}`;
  db.hset(keyOf(cookie), { user: '"ada"' });
  await site.run(cookie, (s) => s.set("theme", "dark"));
  assert.deepEqual(await site.values(cookie), { user: "ada", theme: "dark" });
});

test("any name but a reserved one can be stored", async () => {
  const { cookie } = await site.run(undefined, (s) => (s.set("__proto__", 1), s.set("", 2)));
  assert.equal((await site.run(cookie, (s) => [s.get("__proto__"), s.get("")])).text, "[1,2]");
  assert.match((await site.run(cookie, (s) => s.set("\0moved", 1))).text, /^RangeError/);
});

test("a full database can still renew and destroy sessions", async (t) => {
  for (const client of [db, remote]) {
    const site = siteOn(client);
    const cookie = await site.signIn();
    await client.expire(keyOf(cookie), 60);
    await client.call("CONFIG", "SET", "maxmemory", "1");
    t.after(() => client.call("CONFIG", "SET", "maxmemory", "0"));
    assert.match((await site.run(cookie, rotate)).text, /^ReplyError: OOM/);
    assert.equal((await site.run(cookie, () => {})).cookie, cookie);
    assert.equal((await site.run(cookie, signOut)).cookie, "session=");
    assert.deepEqual(await site.values(cookie), {});
  }
});

test("a replica that lacks a new session asks its master", async (t) => {
  const lagging = await startRedis("silence", (cleanUp) => cleanUps.unshift(cleanUp));
  const replica = await open({ replicaOf: lagging.url });
  t.after(() => replica.close());
  const cookie = `session=${crypto.randomUUID()}`;
  lagging.proxy.freeze();
  await lagging.peer("HSET", keyOf(cookie), "user", '"ada"');
  const values = siteOn(replica).values(cookie);
  await new Promise(setImmediate);
  lagging.proxy.thaw();
  assert.deepEqual(await values, { user: "ada" });
});

test("requests open no connections", async () => {
  const site = siteOn(remote);
  const connections = async () => /total_connections_received:(\d+)/.exec(await remote.call("INFO", "stats"))[1];
  const before = await connections();
  const cookie = await site.signIn();
  await site.run(cookie, (s) => s.set("theme", "dark"));
  await site.run((await site.run(cookie, rotate)).cookie, signOut);
  assert.equal(await connections(), before);
});

test("an unresponsive server fails only the requests that use the session", async (t) => {
  t.mock.method(console, "warn", () => {});
  const cookie = await siteOn(remote).signIn();
  const headersOfSuccess = { "Cache-Control": "max-age=9", "Content-Length": "3", "X-Trace": "1" };
  const gate = createGate();
  let signingOut;
  await until("a request has loaded the session in time", () => {
    signingOut = siteOn(remote, { timeout: 100 }).run(cookie, async (s) => {
      s.destroy();
      await gate.pass();
      return new Response("bye", { headers: headersOfSuccess });
    });
    return Promise.race([gate.reached.then(() => true), signingOut.then(() => false)]);
  });
  redis.proxy.freeze();
  gate.open();

  const site = siteOn(remote, { timeout: 20 });
  for (const action of [(s) => s.get("user"), (s) => s.id, signIn, signOut, (s) => s.set("theme", "dark")]) {
    const response = await site.run(cookie, action);
    assert.match(response.text, /^TimeoutError: cannot load the session/);
    assert.equal(response.cookie, undefined);
  }
  assert.equal((await site.run(cookie, () => "page")).text, '"page"');
  assert.match((await site.run(undefined, signIn)).text, /^TimeoutError: cannot save the session/);

  const errors = [];
  const cached = new Hono()
    .use(cache(remote, { timeout: 20, onError: (error) => errors.push(error.name) }))
    .all("/", (c) => c.text("page"));
  for (const method of ["GET", "POST"]) assert.equal((await send(cached, "/", {}, { method })).text, "page");
  assert.deepEqual(errors, ["TimeoutError", "TimeoutError"]);

  const { text, headers } = await signingOut;
  assert.match(text, /^TimeoutError: cannot destroy the session/);
  assert.deepEqual(Object.keys(headers), ["content-type", "x-trace"]);
});

test("the cookie and the key follow the options", async () => {
  const options = { ttl: "1h", cookie: "sid", path: "/app", domain: "localhost", sameSite: "Strict", secure: false };
  const { headers, cookie } = await siteOn(db, { ...options, prefix: "own:" }).run(undefined, signIn);
  const attributes = ["Domain=localhost", "HttpOnly", "Max-Age=3600", "Path=/app", "SameSite=Strict"];
  assert.deepEqual(headers["set-cookie"].split("; ").sort(), [...attributes, cookie]);
  assert.deepEqual(db.keys("own:*"), [cookie.replace("sid=", "own:")]);
});
