// Versioned wrap() entries, a Hono session with values that JSON cannot hold, and the counters of rateLimit().
// This file replaces Date.now so that nothing ages. Run it in a process of its own.
import { inspect, isDeepStrictEqual } from "node:util";
import { Hono } from "hono";
import { open } from "cachelet";
import { createCache } from "cachelet/cache";
import { rateLimit, session } from "cachelet/hono";
import { files } from "cachelet/storage/files";

Date.now = () => Date.UTC(2025, 0, 1);

class Row {
  id = 7;
  createdAt = new Date(5);
}

/** For each name, the value that the session was given, and the one that the release read back. */
const SESSION = {
  date: [new Date(5), "1970-01-01T00:00:00.005Z"],
  set: [new Set([1]), {}],
  nested: [{ at: [new Date(5)], absent: undefined }, { at: ["1970-01-01T00:00:00.005Z"] }],
  infinity: [Infinity, null],
  ...Object.fromEntries(
    // These must not be mistaken for another type's encoding.
    ["text", "42", "null", '"quoted"', "", "\0", 42, true, null, [["Date", 5]], { $: "Date" }].map((value, at) => [
      `json${at}`,
      [value, value],
    ]),
  ),
};

async function start(directory) {
  const db = await open({ storage: files(directory), now: Date.now, config: { save: "" } });
  const limited = (options) => rateLimit(db, { window: "1h", keyGenerator: () => "ada", ...options });
  const app = new Hono()
    .get("/default", limited({ limit: 10 }), (c) => c.body(null))
    .get("/prefixed", limited({ limit: 20, prefix: "login:" }), (c) => c.body(null));
  return {
    db,
    /** Makes a request, and returns the quota that remains. */
    remaining: async (path) => Number(/;r=(\d+)/.exec((await app.request(path)).headers.get("RateLimit"))[1]),
    /** Calls `use` with a request's session, and returns the response's cookie. */
    async withSession(cookie, use) {
      const site = new Hono().use(session(db)).get("/", (c) => (use(c.var.session), c.body(null)));
      const response = await site.request("/", { headers: cookie ? { cookie } : {} });
      if (!response.ok) throw new Error(`The request failed with status ${response.status}`);
      return response.headers.get("set-cookie")?.split(";")[0];
    },
  };
}

export async function create(directory) {
  const { db, remaining, withSession } = await start(directory);
  await createCache(db).wrap("row", () => new Row());
  for (const version of [1, "two"]) {
    for (const key of ["kept", "deleted"]) await createCache(db, { version }).wrap(key, () => new Set([version]));
  }
  for (const path of ["/default", "/prefixed"]) for (let count = 0; count < 3; count++) await remaining(path);
  const cookie = await withSession(undefined, (current) => {
    for (const [name, [given]] of Object.entries(SESSION)) current.set(name, given);
  });
  await db.close();
  return { cookie };
}

export async function verify(directory, { cookie }) {
  const { db, remaining, withSession } = await start(directory);
  const problems = [];
  const same = (what, actual, expected) => {
    if (!isDeepStrictEqual(actual, expected))
      problems.push(`${what}: ${inspect(actual)}, expected ${inspect(expected)}`);
  };
  const wrap = (key, version) => createCache(db, { version }).wrap(key, () => "loaded");

  same("wrap: an instance", await wrap("row"), { id: 7, createdAt: new Date(5) });
  await createCache(db, { version: 3 }).delete("deleted");
  for (const version of [1, "two"]) {
    same(`wrap: version ${version}`, await wrap("kept", version), new Set([version]));
    same(`wrap: version ${version}, deleted by another`, await wrap("deleted", version), "loaded");
  }

  same("rateLimit: default prefix", await remaining("/default"), 6);
  same("rateLimit: own prefix", await remaining("/prefixed"), 16);

  for (const when of ["as released", "after a change"]) {
    await withSession(cookie, (current) => {
      for (const [name, [, read]] of Object.entries(SESSION))
        same(`session, ${when}: ${name}`, current.get(name), read);
      current.set("visited", when);
    });
  }
  await db.close();
  return problems;
}
