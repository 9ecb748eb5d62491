// Every function that takes a client rejects those of other libraries, and accepts every form of Cachelet's own.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { after, test } from "node:test";
import { Redis as Upstash } from "@upstash/redis";
import { open } from "cachelet";
import { createCache, withLock } from "cachelet/cache";
import { cache, rateLimit, session } from "cachelet/hono";
import { upstashRequester } from "cachelet/http";
import { Redis as IoredisDriver } from "cachelet/ioredis";
import { keyvStore } from "cachelet/keyv";
import { cacheHandler, directiveHandler } from "cachelet/next";
import { createClient as createDriver } from "cachelet/node-redis";
import { Hono } from "hono";
import { Cluster, Redis as Ioredis } from "ioredis";
import { createElement } from "react";
import { renderToString } from "react-dom/server";
import { createClient, createClientPool } from "redis";

const db = await open();
const driver = new IoredisDriver();
after(() => (driver.disconnect(), db.close()));

const LOCAL = { host: "127.0.0.1", lazyConnect: true };
const FOREIGN = {
  ioredis: new Ioredis(LOCAL),
  "ioredis' Cluster": new Cluster([LOCAL], LOCAL),
  "node-redis": createClient(),
  "node-redis' pool": createClientPool(),
  "@upstash/redis": new Upstash(upstashRequester(db)),
  "@upstash/redis without pipelining": new Upstash({
    url: "https://127.0.0.1",
    token: "a",
    enableAutoPipelining: false,
  }),
  "cachelet/ioredis": driver,
  "cachelet/node-redis": createDriver(),
};
const WRONG = {
  ...FOREIGN,
  promise: Promise.resolve(db),
  undefined,
  null: null,
  url: "redis://:secret@host",
  map: new Map(),
};

/** The arguments after the client. */
const OTHER_ARGUMENTS = {
  withLock: ["a", assert.fail],
  rateLimiter: [{ limit: 1, window: "1s" }],
  rateLimit: [{ limit: 1, window: "1s" }],
  restHandler: [{ token: null }],
  Rest: [{ token: null }],
  Cache: [{}],
  KeyvStore: [{}],
};

/** These cannot use a remote client either, so they name another fix. */
const OTHER_FIXES = {
  serve: /from open\(\)/,
  listen: /from open\(\)/,
  restHandler: /from open\(\)/,
  Rest: /from open\(\)/,
  upgradeWebSocket: /from open\(\)/,
  connectionTo: /from open\(\)/,
  importRdbSync: /from open\(\)/,
  openSessions: /from openShared\(\)/,
  withSyncToken: /cacheletClient\(\)/,
};

const ACCEPTED = {
  cacheHandler: ["promise"],
  directiveHandler: ["promise"],
  useKey: ["undefined", "null"],
  useKeyState: ["undefined", "null"],
  useWritableKey: ["undefined", "null"],
};

/** Finds the exported functions and classes with a parameter that has the name of a client. */
async function functionsWithClients() {
  const { exports } = JSON.parse(readFileSync("package.json", "utf8"));
  // The first patches other packages, and the second needs workerd. It has the functions of its /client.
  const entries = Object.keys(exports).filter((path) => !/\*|\w\.|intercept$|durable-object$/.test(path));
  const found = new Map();
  for (const entry of entries) {
    for (const [name, value] of Object.entries(await import(`cachelet${entry.slice(1)}`))) {
      if (typeof value !== "function") continue;
      const isClass = String(value).startsWith("class");
      const parameters = (isClass ? /constructor\((.*?)\)/s : /\((.*?)\)/s).exec(value)?.[1].split(/,\s*/) ?? [];
      const at = parameters.findIndex(
        (parameter, at) => /^(db|client|database|shared)$/.test(parameter) || (at === 0 && parameter === "source"),
      );
      if (at >= 0) found.set(value, { name, at, isClass });
    }
  }
  return found;
}

test("every export that takes a client rejects a wrong one, and names the fix", async () => {
  const functions = await functionsWithClients();
  const names = [...functions.values()].map(({ name }) => name);
  for (const name of ["withLock", "createCache", "session", "useKey", "exportRdb", ...Object.keys(OTHER_FIXES)])
    assert.ok(names.includes(name), `${name} was not found`);
  for (const [run, { name, at, isClass }] of functions) {
    // The first takes a URL or a stub, and only clients construct the second.
    if (name === "revokeTokens" || name === "Subscription") continue;
    for (const [kind, wrong] of Object.entries(WRONG)) {
      if (ACCEPTED[name]?.includes(kind)) continue;
      const args = [...Array(at).fill(new Request("http://127.0.0.1")), wrong, ...(OTHER_ARGUMENTS[name] ?? [])];
      const call = () => (isClass ? new run(...args) : run(...args));
      const attempt = async () => (name.startsWith("use") ? renderToString(createElement(call)) : call());
      await assert.rejects(
        attempt,
        (error) => {
          assert.equal(error.name, "TypeError", `${name}(${kind})`);
          assert.match(error.message, OTHER_FIXES[name] ?? /cachelet\/remote/, `${name}(${kind}): ${error.message}`);
          return !error.message.includes("secret");
        },
        `${name}(${kind})`,
      );
    }
  }
});

test("no fallback hides a function that returns a foreign client", async () => {
  const expected = { name: "TypeError", message: /cachelet\/remote/ };
  for (const foreign of Object.values(FOREIGN)) {
    const source = () => foreign;
    for (const middleware of [cache(source), session(source), rateLimit(source, { limit: 1, window: "1s" })]) {
      const app = new Hono().use(middleware).all("/", (c) => c.text("ok"));
      app.onError((error, c) => c.text(error.message, 500));
      for (const method of ["GET", "POST"])
        assert.match(await (await app.request("/", { method })).text(), expected.message);
    }
    await assert.rejects(new (cacheHandler(source))().get("a"), expected);
    await assert.rejects(directiveHandler(async () => foreign).get("a"), expected);
  }
});

test("other copies of the package and wrappers of a client are accepted", async (t) => {
  const client = db.asyncClient();
  const bound = (value) => (typeof value === "function" ? value.bind(client) : value);
  const others = [
    await createRequire(import.meta.url)("cachelet").open(),
    await (await import("cachelet/slim")).open(),
  ];
  t.after(() => Promise.all(others.map((other) => other.close())));
  const wrappers = [
    new Proxy({}, { get: (_, name) => bound(client[name]) }),
    Object.assign(db.client(), { sendCommand() {} }),
    Object.fromEntries(["pipeline", "call", "get", "set", "unlink"].map((name) => [name, bound(client[name])])),
  ];
  for (const each of [...others, ...wrappers]) {
    assert.equal(await withLock(each, "a", () => "ran"), "ran");
    assert.equal(await createCache(each).wrap("b", () => "loaded", "1m"), "loaded");
    assert.equal(await keyvStore(each).set("c", "stored"), true);
  }
  assert.equal(await directiveHandler(Promise.resolve(db), { onError: assert.fail }).get("a"), undefined);
});
