// A client with a scoped token, on each kind of database.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe } from "node:test";
import { createCache } from "cachelet/cache";
import { createToken } from "cachelet/http";
import { liveWrap } from "cachelet/live";
import { connect, signOut } from "cachelet/remote";
import { typed } from "cachelet/typed";
import { root } from "../../scripts/shell.mjs";
import { Proxy } from "../contract/proxy.mjs";
import { sleep, until } from "../support/wait.mjs";
import { hostAt, openPage, rawSocket, SECRET, shows, signedIn, startObjects, startServer, tokenFor } from "./hosts.mjs";
import { sampledTest } from "../memory/support/selection.mjs";

const test = sampledTest(/own keys and nothing else/, /^a revocation/, /no full token/, /scoped format 1/);

const HOSTS = {
  "a server in Node": () => startServer(),
  "a server in Deno": () => startServer([join(root, "node_modules/deno/deno"), "run", "-A"]),
  "an object": () => startObjects(),
  "a cluster": () => startObjects(2),
};

async function behindProxy(t, host) {
  const proxy = await Proxy.start(host.port);
  t.after(() => proxy.close());
  return Object.assign(proxy, { url: hostAt(proxy.port).url });
}

for (const [name, start] of Object.entries(HOSTS)) {
  describe(name, () => {
    let host;
    before(async () => (host = await start()));
    after(() => host.close());

    test("reads its own keys and nothing else", async (t) => {
      const { db, key } = await openPage(t, host);
      await host.call("SET", key("a"), '{"é":1}');
      assert.deepEqual(await typed(db).get(key("a")), { é: 1 });
      assert.deepEqual(await db.binary().getrange(key("a"), 2, 2), Uint8Array.of(0xc3));
      assert.deepEqual(await db.pipeline().exists(key("a")).get(key("b")).exec(), [1, null]);
      const refused = [
        db.get("x"),
        db.mget(key("a"), "x"),
        db.del(key("a")),
        db.blpop(key("a"), 0),
        db.subscribe("x"),
        db.psubscribe(key("*")),
        db.multi().get(key("a")).exec(),
      ];
      await Promise.all(refused.map((call) => assert.rejects(call, { code: "NOPERM" })));
    });

    test("changes arrive without a request, also after hibernation", async (t) => {
      const proxy = await behindProxy(t, host);
      const { db, key, follow } = await openPage(t, proxy);
      const stores = [follow("h", (own, at) => own.hgetall(at)), follow("h", () => db.hlen(key("h")))];
      const messages = await db.binary().subscribe(key("news"));
      await shows(stores[1], 0);
      const { roundTrips } = proxy;
      for (const value of ["1", "2"]) {
        await host.call("HSET", key("h"), "f", value);
        await shows(stores[0], { f: value });
        await host.hibernate?.();
      }
      await host.call("PUBLISH", key("news"), "é");
      assert.deepEqual((await messages.next()).value.message, Uint8Array.of(0xc3, 0xa9));
      await shows(stores[1], 1);
      assert.deepEqual([proxy.connections, proxy.roundTrips], [1, roundTrips]);
    });

    test("keys and fields expire on time", async (t) => {
      const { key, follow } = await openPage(t, host);
      await host.call("HSET", key("h"), "a", "1", "b", "2", "c", "3");
      await host.call("SET", key("s"), "1", "PX", 1_500);
      await host.hibernate?.();
      const [hash, string] = [follow("h", (db, at) => db.hkeys(at)), follow("s")];
      await shows(hash, ["a", "b", "c"]);
      await host.call("HPEXPIRE", key("h"), 500, "FIELDS", 1, "a");
      await host.call("HPEXPIRE", key("h"), 1_500, "FIELDS", 1, "b");
      await host.hibernate?.();
      await shows(hash, ["c"]);
      await shows(string, null);
    });

    test("a large value is read again, and an oversized one is an error", async (t) => {
      const { db, key, follow } = await openPage(t, host);
      const store = follow("a");
      for (const letter of "abc") {
        await host.call("SET", key("a"), letter.repeat(900_000));
        await shows(store, letter.repeat(900_000));
      }
      assert.equal((await Promise.all([1, 2, 3, 4, 5].map(() => db.get(key("a"))))).join("").length, 4_500_000);
      await host.call("SETRANGE", key("a"), 20_000_000, "x");
      await until(() => store.get().error?.code === "LIMIT");
      await host.call("SET", key("b"), "1");
      const small = follow("b");
      await shows(small, "1");
      await host.call("FLUSHALL");
      await shows(small, null);
    });

    test("an idle page renews only when there is something for it, and misses nothing", async (t) => {
      const page = await openPage(t, host, { expiresIn: "1500ms" });
      const store = page.follow("a");
      const messages = await page.db.subscribe(page.key("news"));
      await shows(store, null);
      const { tokens } = page;
      await sleep(1_600);
      await host.hibernate?.();
      await host.call("SET", page.key("unfollowed"), "1");
      assert.equal(page.tokens, tokens);
      let grant;
      page.issue = () => new Promise((resolve) => (grant = resolve));
      await host.call("PUBLISH", page.key("news"), "held");
      await host.call("SET", page.key("a"), "1");
      const reply = page.db.get(page.key("a"));
      await until(() => grant);
      assert.equal(await Promise.race([reply, sleep(50, "withheld")]), "withheld");
      assert.equal(store.get().data, null);
      grant(tokenFor(page.user));
      await shows(store, "1");
      assert.deepEqual([await reply, (await messages.next()).value.message, page.tokens], ["1", "held", tokens + 1]);
    });

    test("a revocation signs one user out, and lasts", async (t) => {
      const [page, other] = [await openPage(t, host), await openPage(t, host)];
      const token = await tokenFor(page.user);
      await host.call("SET", page.key("a"), "private");
      const store = page.follow("a");
      await shows(store, "private");
      await host.hibernate?.();
      page.issue = () => "Unauthorized";
      await host.revoke(page.user);
      const later = await tokenFor(page.user);
      await until(() => store.get().error?.name === "SignedOutError");
      assert.equal(store.get().data, undefined);
      await assert.rejects(page.db.ping(), { name: "SignedOutError" });
      await host.call("FLUSHALL");
      await host.restart();
      await assert.rejects(connect(host.url, { token }), /revoked/);
      await (await connect(host.url, { token: later })).close();
      assert.deepEqual([await other.db.ping(), other.tokens], ["PONG", 1]);
    });

    test("a narrower token takes effect after a revocation", async (t) => {
      const page = await openPage(t, host);
      await host.call("MSET", page.key("a"), "1", page.key("b"), "2");
      const [a, b] = [page.follow("a"), page.follow("b")];
      await shows(b, "2");
      page.issue = () => tokenFor(page.user, { read: [page.key("a")] });
      await host.revoke(page.user);
      await until(() => b.get().error?.code === "NOPERM");
      await shows(a, "1");
      assert.equal(b.get().data, undefined);
      await signOut(page.db);
      assert.equal(a.get().data, undefined);
    });

    test("values are stale during an outage, and read again afterwards", async (t) => {
      const proxy = await behindProxy(t, host);
      const { db, key, follow } = await openPage(t, proxy);
      await host.call("SET", key("a"), "old");
      const store = follow("a");
      let subscribed = 0;
      const messages = await db.subscribe(key("news"), undefined, { onSubscribe: () => subscribed++ });
      await shows(store, "old");
      proxy.freeze();
      await proxy.cut();
      await until(() => store.get().stale);
      assert.equal(store.get().data, "old");
      await host.call("SET", key("a"), "new");
      proxy.thaw();
      await shows(store, "new");
      await until(() => subscribed === 2);
      await host.call("PUBLISH", key("news"), "again");
      assert.equal((await messages.next()).value.message, "again");
    });

    test("liveWrap() shows an entry that the server caches", async (t) => {
      const { db, key } = await openPage(t, host);
      const admin = await connect(host.url, { token: SECRET, cacheSize: 0 });
      t.after(() => admin.close());
      const store = liveWrap(createCache(db, { prefix: key(""), onError() {} }), "a", () => "loaded");
      t.after(store.subscribe(() => {}));
      await shows(store, "loaded");
      await createCache(admin, { prefix: key("") }).set("a", "cached");
      await shows(store, "cached");
    });

    test("a scoped token is no full token", async (t) => {
      const token = await tokenFor("ann");
      for (const path of ["/get/{ann}:a", "/revoke-tokens"])
        assert.equal((await fetch(host.http + path, { headers: { authorization: `Bearer ${token}` } })).status, 401);
      for (const first of [["AUTH", "default", token], ["PING"], ["AUTH", "x".repeat(40_000)], []]) {
        const raw = rawSocket(t, host, "cachelet.token");
        raw.send(first, ["SET", "intruder", "1"]);
        await raw.closes();
        assert.match(raw.text, /^-WRONGPASS[^\n]*\n$/);
      }
      assert.equal(await host.call("GET", "intruder"), null);
      await assert.rejects(connect(host.url, { token: await createToken(`${SECRET}!`, { read: ["a"] }) }), /invalid/);
    });

    test("stores converge through random writes and faults", async (t) => {
      let state = Number(process.env.SEED ?? 1);
      const random = (count) => (state = (state * 48_271) % 0x7fffffff) % count;
      const proxy = await behindProxy(t, host);
      const pages = await Promise.all([0, 1, 2].map(() => openPage(t, proxy, { expiresIn: "1s" })));
      const cells = pages.flatMap((page) =>
        ["a", "b"].map((at) => ({ page, at, store: page.follow(at), value: null })),
      );
      const faults = [
        () => proxy.cut(),
        () => host.hibernate?.(),
        () => host.reshard?.(1 + random(3)),
        (cell) => host.revoke(cell.page.user),
        (cell) => (cell.store.stop(), (cell.store = cell.page.follow(cell.at))),
      ];
      for (let step = 1; step <= 120; step++) {
        const cell = cells[random(cells.length)];
        if (random(6) === 0) await faults[random(faults.length)](cell);
        cell.value = String(await host.call("INCR", cell.page.key(cell.at)));
        if (step % 20 === 0) for (const { store, value } of cells) await shows(store, value);
        if (step === 60) await host.restart();
      }
      for (const { store } of cells) {
        const seen = store.states.filter(({ data }) => data !== undefined).map(({ data }) => Number(data));
        assert.deepEqual(
          seen,
          seen.toSorted((a, b) => a - b),
        );
      }
    });

    if (name === "an object") {
      test("neither a heartbeat nor another key's expiry wakes the object", async (t) => {
        // Earlier tests may have left work for the alarm.
        const host = await start();
        t.after(host.close);
        const raw = await signedIn(t, host, tokenFor("idle"));
        raw.send(["FOLLOW", "{idle}:a"]);
        await raw.sees(":-1");
        await host.call("SET", "other", "1", "PX", 2_000);
        await host.hibernate();
        const wakes = await host.step("wakes");
        await sleep(2_500);
        raw.write("cachelet.heartbeat\r\n");
        await raw.sees("+heartbeat");
        assert.equal(await host.step("wakes"), wakes);
        raw.send(["PING"]);
        await raw.sees("PONG");
        assert.equal(await host.step("wakes"), wakes + 1);
      });

      test("the largest state survives hibernation", async (t) => {
        const raw = await signedIn(t, host, tokenFor("max", { read: ["m:*", "€".repeat(970)] }));
        const keys = Array.from({ length: 128 }, (_, at) => `m:${at}`.padEnd(61, "x"));
        raw.send(...keys.map((key) => ["FOLLOW", key, "HGET", "€".repeat(10)]), ["PING"]);
        await raw.sees("LIMIT the names");
        await host.hibernate();
        await host.call("HSET", keys[126], "f", "1");
        await raw.sees(keys[126]);
        assert.equal(raw.isClosed, false);
      });

      test("deleteAll() reaches the page", async (t) => {
        const { key, follow } = await openPage(t, host);
        await host.call("SET", key("a"), "1");
        const store = follow("a");
        await shows(store, "1");
        await host.hibernate();
        await host.step("erase");
        await shows(store, null);
      });

      test("a table in scoped format 1 still applies", async () => {
        const stored = (file) => readFileSync(join(root, "tests/released/scoped-1", file), "utf8");
        await host.step("erase");
        await host.step("sql", stored("revocations.sql"));
        await assert.rejects(connect(host.url, { token: JSON.parse(stored("tokens.json")).revoked }), /revoked/);
      });
    }

    if (name === "a cluster") {
      test("sockets and revocations follow their slots to new shards", async (t) => {
        const pages = await Promise.all(Array.from({ length: 12 }, () => openPage(t, host)));
        const tokens = await Promise.all(pages.map(({ user }) => tokenFor(user)));
        for (const { user } of pages) await host.revoke(user);
        const stores = pages.map((page) => page.follow("a"));
        for (const shards of [6, 1]) {
          await host.hibernate();
          await host.reshard(shards);
          for (const { key } of pages) await host.call("SET", key("a"), shards);
          for (const store of stores) await shows(store, String(shards));
          for (const token of tokens) await assert.rejects(connect(host.url, { token }), /revoked/);
        }
      });

      test("names without the hash tag are refused", async (t) => {
        await assert.rejects(connect(host.url, { token: await tokenFor("a", { read: ["a:*"] }) }), {
          code: "CROSSSLOT",
        });
        const db = await connect(host.url, { token: await tokenFor("a", { subscribe: ["news"] }) });
        t.after(() => db.close());
        await assert.rejects(db.subscribe("news"), { code: "CROSSSLOT" });
      });
    }
  });
}
