// The response cache and the sessions of cachelet/hono.
import { createCache } from "cachelet/cache";
import { cache, session } from "cachelet/hono";
import { Hono } from "hono";
import { check, feature, oneOf, same, scenario } from "../registry.mjs";

// The response cache reports no error in any event: at worst, it runs the handler.
feature("hono-cache", { title: "Hono `cache()`" });
feature("hono-session", {
  title: "Hono `session()`",
  errors: ({ errorsOf }) =>
    errorsOf("transactions").includes("ClosedError")
      ? [...errorsOf("transactions"), "TimeoutError"]
      : errorsOf("transactions"),
});

/** Timeouts are short only where they are meant to expire. */
const timeoutFor = (injection) => (injection.timesOut ? 700 : 60_000);

/** Returns the response's text once the middleware's background work is done. */
async function send(app, path, { method = "GET", headers = {} } = {}) {
  const request = new Request(`http://site.test${path}`, { method });
  // A browser would drop the Cookie header from the constructor's options.
  Object.defineProperty(request, "headers", { value: new Headers(headers) });
  const background = [];
  const response = await app.fetch(request, {}, { waitUntil: (work) => background.push(work) });
  const text = await response.text();
  await Promise.all(background);
  return text;
}

scenario("hono-cache", "responses are cached and invalidated, and requests never fail", async (context) => {
  const { client, injection, disruptWrite, repeat, eventually } = context;
  const errors = [];
  const onError = (error) => errors.push(String(error));
  let version = "old";
  const app = new Hono()
    .use(cache(() => client, { ttl: "1h", vary: "X-Theme", tags: ["a", "b"], timeout: timeoutFor(injection), onError }))
    .all("*", (c) => c.text(`${version} ${c.req.path}`));
  const get = (path) => send(app, path, { headers: { "x-theme": "{dark}" } });
  const isCached = async (path) => {
    version = "old";
    await get(path);
    version = "new";
    // If the first request timed out, this one must not store its response, or no later attempt could succeed.
    return (await send(app, path, { headers: { "x-theme": "{dark}", "cache-control": "no-store" } })) === `old ${path}`;
  };
  await eventually("a response is cached", () => isCached("/kept"));

  let round = 0;
  await disruptWrite("SET", () =>
    repeat(async () => {
      const path = `/page/${round++}`;
      same(await get(path), `new ${path}`, "a miss");
      if (!injection.timesOut) same(await get("/kept"), "old /kept", "a hit");
    }),
  );
  const unexpected = errors.filter((error) => !(injection.inFlight && error.startsWith("InterruptedError")));
  check(injection.timesOut || unexpected.length === 0, `only interrupted writes were reported, got ${unexpected}`);

  await eventually("the circuit has closed", async () => (await get("/kept")) === "old /kept");
  await eventually("another response is cached", () => isCached(`/posted/${++round}`));
  await send(app, `/posted/${round}`, { method: "POST" });
  same(await get(`/posted/${round}`), `new /posted/${round}`, "the response after a POST");
  await createCache(client, { prefix: "hono:cache:", timeout: 0 }).deleteByTag("b", "c");
  same(await get("/kept"), "new /kept", "the response after deleteByTag()");
});

scenario("hono-session", "acknowledged changes last, and a sign-out wins over a regeneration", async (context) => {
  const { client, injection, disruptWrite, repeat } = context;
  // At first, sessions are in the hash slot that the event affects.
  let prefix = context.key("session:");
  /** Runs `action` as a handler. Browsers hide Set-Cookie, so the ID is taken from the session. */
  async function visit(id, action, timeout = 60_000) {
    let result;
    const app = new Hono()
      .use(session(() => client, { prefix, timeout }))
      .get("/", async (c) => ((result = await action(c.var.session)), c.text("done")))
      .onError((error) => Promise.reject(error));
    await send(app, "/", { headers: id ? { cookie: `session=${id}` } : {} });
    return result;
  }
  const regenerate = (current) => (current.regenerate(), current.id);

  const id = await visit(undefined, (current) => (current.set("count", 0), current.id));
  let count = 0;
  const { error } = await disruptWrite("HSET", () =>
    repeat(async () => {
      await visit(id, (current) => current.set("count", current.get("count") + 1), timeoutFor(injection));
      count++;
    }),
  );
  const stored = await visit(id, (current) => current.get("count"));
  oneOf(stored, error ? [count, count + 1] : [count], "the count");

  prefix = "session:";
  const first = await visit(undefined, (current) => (current.set("user", "ada"), current.id));
  const second = await visit(first, regenerate);
  const userOf = (each) => visit(each, (current) => current.get("user"));
  same([await userOf(first), await userOf(second)], [undefined, "ada"], "the users of the old and the new ID");
  let third;
  const fourth = await visit(second, async (late) => {
    await visit(second, async (leaving) => {
      third = await visit(second, regenerate);
      leaving.destroy();
    });
    return regenerate(late);
  });
  for (const each of [second, third, fourth]) same(await userOf(each), undefined, "the user after the sign-out");

  const guest = await visit(undefined, (current) => (current.set("seen", 1), current.id));
  const signedIn = await visit(guest, (current) => (current.destroy(), current.set("user", "bob"), current.id));
  const late = await visit(guest, (current) => (current.set("user", "eve"), current.id));
  const both = `${guest}; session=${signedIn}`;
  same([await userOf(late), await userOf(both)], [undefined, "bob"], "the users of a late request and of two cookies");
});
