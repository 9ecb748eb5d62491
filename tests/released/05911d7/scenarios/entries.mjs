// Entries of cachelet/cache, Keyv, unstorage, Next.js and Hono, under their default prefixes.
// This file replaces Date.now so that the entries never age. Run it in a process of its own.
import { deserialize, serialize } from "node:v8";
import { inspect, isDeepStrictEqual } from "node:util";
import { Hono } from "hono";
import Keyv from "keyv5";
import { createStorage } from "unstorage";
import { open } from "cachelet";
import { createCache } from "cachelet/cache";
import { cache as cacheResponses, session } from "cachelet/hono";
import { keyvStore } from "cachelet/keyv";
import { cacheHandler, directiveHandler } from "cachelet/next";
import { files } from "cachelet/storage/files";
import { unstorageDriver } from "cachelet/unstorage";

const WRITTEN_AT = Date.UTC(2025, 0, 1);
const MINUTE = 60_000;
let now = WRITTEN_AT;
Date.now = () => now;

const BYTES = [0, 255, 10, 13];
const JSON_VALUES = {
  string: "line\n猫",
  digits: "12",
  empty: "",
  number: -1.5,
  false: false,
  null: null,
  array: [1, ["a"]],
  object: { a: { b: null } },
};
const RICH_VALUE = { date: new Date(0), map: new Map([["a", 1n]]), set: new Set([1]), bytes: Buffer.from(BYTES) };
const FETCHED = { kind: "FETCH", data: { body: "e30=" }, tags: ["data"] };
const IMAGE = { kind: "IMAGE", buffer: Buffer.from(BYTES) };
const page = (tag) => ({
  kind: "APP_PAGE",
  html: "<p>page",
  segmentData: new Map([["/", Buffer.from(BYTES)]]),
  headers: { "x-next-cache-tags": tag },
});

/** The application. `version` appears in the responses that it renders. */
async function start(directory, version) {
  const db = await open({ storage: files(directory), now: () => now, config: { save: "" } });
  const background = [];
  const waitUntil = (promise) => void background.push(promise);
  const settle = () => Promise.all(background);
  const app = new Hono()
    .use("/posts/*", cacheResponses(db, { ttl: "1h", vary: "Accept-Language", tags: ["posts"] }))
    .get("/posts/1", (c) => c.text(`${version} ${c.req.header("Accept-Language")}`))
    .get("/image", cacheResponses(db, { ttl: "1h" }), (c) =>
      c.body(Uint8Array.from(BYTES), 200, { "content-type": "image/png", etag: version }),
    )
    .use(session(db))
    .get("/login", (c) => {
      c.var.session.set("user", "ada");
      c.var.session.set("values", JSON_VALUES);
      return c.body(null);
    })
    .get("/rename", (c) => {
      c.var.session.set("user", "grace");
      return c.body(null);
    })
    .get("/me", (c) => c.json([c.var.session.get("user"), c.var.session.get("values")]));
  const Handler = cacheHandler(db, { timeout: "1m" });
  return {
    db,
    settle,
    cache: createCache(db, { waitUntil }),
    rich: createCache(db, {
      prefix: "rich:",
      serialize: (value) => serialize(value).toString("base64"),
      deserialize: (text) => deserialize(Buffer.from(text, "base64")),
    }),
    keyv: new Keyv({ store: keyvStore(db) }),
    users: new Keyv({ store: keyvStore(db), namespace: "users" }),
    storage: createStorage({ driver: unstorageDriver(db) }),
    next: new Handler({ serverDistDir: "server", fs: { readFileSync: () => "build-1" } }),
    directive: directiveHandler(db, { timeout: "1m" }),
    async request(path, headers) {
      const response = await app.request(path, { headers }, {}, { waitUntil });
      const body = Buffer.from(await response.arrayBuffer());
      await settle();
      return { body, text: String(body), headers: Object.fromEntries(response.headers) };
    },
  };
}

export async function create(directory) {
  const { db, cache, rich, keyv, users, storage, next, directive, request } = await start(directory, "released");
  for (const [key, value] of Object.entries(JSON_VALUES)) await cache.set(key, value);
  await cache.set("date", new Date(0));
  await rich.set("value", RICH_VALUE);
  await cache.wrap("fresh", () => "old", { ttl: "1h", stale: "1h" });
  await cache.wrap("stale", () => "old", { ttl: "1m", stale: "1h" });
  await cache.set("expired", "old", { ttl: "1m", stale: "1m" });
  await cache.wrap("tagged", () => "old", { ttl: "1h", tags: ["a", "b"] });
  await cache.set("invalidated", "old", { tags: ["c"] });
  await cache.deleteByTag("c");
  await cache.set("retagged", "old", { tags: ["c"] });

  await keyv.set("values", JSON_VALUES);
  await users.set("bytes", Buffer.from(BYTES), 60 * MINUTE);
  await storage.setItem("docs:values", JSON_VALUES, { ttl: 3600 });
  await storage.setItemRaw("docs:bytes", Uint8Array.from(BYTES));
  await db.portable().save();

  for (const language of ["en", "de"]) await request("/posts/1", { "Accept-Language": language });
  await request("/image");
  const cookie = (await request("/login")).headers["set-cookie"].split(";")[0];

  for (const tag of ["fresh", "stale", "invalidated"]) {
    await next.set(`/${tag}`, page(tag), { cacheControl: { revalidate: 3600, expire: 7200 } });
    const entry = {
      value: new Response(tag).body,
      tags: [tag],
      stale: 30,
      timestamp: now,
      expire: 7200,
      revalidate: 3600,
    };
    await directive.set(tag, Promise.resolve(entry));
  }
  await next.set("fetched", FETCHED, { fetchCache: true });
  await next.set("image", IMAGE);
  now += 1000;
  await next.revalidateTag("invalidated");
  await next.revalidateTag("stale", { expire: 3600 });
  await db.close();
  return { cookie };
}

export async function verify(directory, { cookie }) {
  now = WRITTEN_AT + 10 * MINUTE;
  const { db, settle, cache, rich, keyv, users, storage, next, directive, request } = await start(directory, "current");
  const problems = [];
  const same = (what, actual, expected) => {
    if (!isDeepStrictEqual(actual, expected))
      problems.push(`${what}: ${inspect(actual)}, expected ${inspect(expected)}`);
  };

  for (const [key, value] of Object.entries(JSON_VALUES)) same(`cache: ${key}`, await cache.get(key), value);
  same("cache: date", await cache.get("date"), "1970-01-01T00:00:00.000Z");
  same("cache: custom serializer", await rich.get("value"), RICH_VALUE);
  const outcomes = {
    fresh: ["old", "old"],
    stale: ["old", "new"],
    expired: ["new", "new"],
    tagged: ["old", "old"],
    invalidated: ["new", "new"],
    retagged: ["old", "old"],
  };
  for (const [key, expected] of Object.entries(outcomes)) {
    const served = await cache.wrap(key, () => "new", { ttl: "1h", stale: "1h" });
    await settle();
    same(`cache: ${key}, served and then stored`, [served, await cache.get(key)], expected);
  }
  await cache.deleteByTag("b");
  same("cache: deleteByTag", [await cache.get("tagged"), await cache.get("retagged")], [undefined, "old"]);

  same("Keyv: bytes", await users.get("bytes"), Buffer.from(BYTES));
  await users.clear();
  same("Keyv: namespaces", [await users.get("bytes"), await keyv.get("values")], [undefined, JSON_VALUES]);
  same("unstorage: keys", (await storage.getKeys("docs")).sort(), ["docs:bytes", "docs:values"]);
  same(
    "unstorage: item",
    [await storage.getItem("docs:values"), (await storage.getMeta("docs:values")).ttl],
    [JSON_VALUES, 3000],
  );
  same("unstorage: raw item", [...((await storage.getItemRaw("docs:bytes")) ?? [])], BYTES);

  const post = async (language) => (await request("/posts/1", { "Accept-Language": language })).text;
  same(
    "Hono: vary",
    [await post("en"), await post("de"), await post("fr")],
    ["released en", "released de", "current fr"],
  );
  await createCache(db, { prefix: "hono:cache:" }).deleteByTag("posts");
  same("Hono: tags", await post("en"), "current en");
  const { body, headers } = await request("/image");
  same(
    "Hono: binary response",
    [[...body], headers["content-type"], headers.etag, headers.age],
    [BYTES, "image/png", "released", "600"],
  );
  const me = async () => JSON.parse((await request("/me", { cookie })).text);
  same("Hono: session", await me(), ["ada", JSON_VALUES]);
  await request("/rename", { cookie });

  const fresh = await next.get("/fresh");
  same(
    "Next.js: page",
    [fresh?.value, fresh?.lastModified, fresh?.cacheControl.revalidate],
    [page("fresh"), WRITTEN_AT, 3600],
  );
  same(
    "Next.js: stale tag",
    [(await next.get("/stale"))?.cacheControl.revalidate, (await directive.get("stale"))?.revalidate],
    [1, -1],
  );
  same(
    "Next.js: invalidated tag",
    [await next.get("/invalidated"), await directive.get("invalidated")],
    [null, undefined],
  );
  same("Next.js: fetch", (await next.get("fetched", { kind: "FETCH" }))?.value, FETCHED);
  same("Next.js: image", (await next.get("image", { kind: "IMAGE" }))?.value, IMAGE);
  const entry = await directive.get("fresh");
  same(
    'Next.js: "use cache"',
    [await new Response(entry?.value).text(), entry?.tags, entry?.revalidate],
    ["fresh", ["fresh"], 3600],
  );
  await next.revalidateTag("data");
  same("Next.js: revalidateTag", await next.get("fetched", { kind: "FETCH" }), null);

  now = WRITTEN_AT + 35 * MINUTE;
  same("Hono: changed and renewed session", await me(), ["grace", JSON_VALUES]);
  await db.close();
  return problems;
}
