// wipe() and the deletion of the store, as every tab sees them.
import { whileHeld } from "../hold.mjs";

const TOKEN = "a-secret-token";

/** Stores a token, and has each page show it in two live stores. */
export async function signIn(t, pages) {
  await pages[0].evaluate(
    (token) => Promise.all([window.db.set("token", token), window.createCache(window.db).set("user", token)]),
    TOKEN,
  );
  for (const page of pages) {
    await page.evaluate(() => {
      window.cache ??= window.createCache(window.db);
      const load = () => "nobody";
      window.stores = [window.liveKey(window.db, "token"), window.liveWrap(window.cache, "user", load, "1h")];
      window.shown = () => window.stores.map((store) => store.get().data);
      for (const store of window.stores) store.subscribe(() => {});
    });
    await t.until(async () => (await shown(page)).every((data) => data === TOKEN), "the token is not shown");
  }
}

const shown = (page) => page.evaluate(() => window.shown());

/** Checks that no page has the token, and that each has been told for these reasons and no others. */
export async function checkSignedOut(t, name, pages, reasons) {
  for (const page of pages) {
    t.equal(await page.evaluate(() => window.call("GET", "token")), { value: null });
    await t.until(async () => String(await shown(page)) === ",nobody", "the live stores are not reloaded");
    t.equal(await page.evaluate(() => [window.cleared, window.shownWhenCleared]), [reasons, []]);
    t.equal(await page.evaluate(() => window.call("SET", "unrelated", "1")), { value: "OK" });
  }
  const stored = await pages[0].evaluate((name) => window.storedText(name), name);
  t.equal([stored.includes("unrelated"), stored.includes(TOKEN)], [true, false]);
}

export function logout({ test, app, newApp, call, leads, clear }) {
  const wipe = (page) => page.evaluate(() => window.outcome(window.db.wipe().then(() => [...window.cleared])));
  const deleteDatabase = (page, name) =>
    page.evaluate(
      (name) => new Promise((done) => (indexedDB.deleteDatabase(`cachelet:${name}`).onsuccess = () => done())),
      name,
    );

  test("wipe() in any tab erases memory, the store, read caches and live stores, and tells each tab once", async (t, name) => {
    const pages = [await app(name), await app(name), await app(name)];
    const reasons = [];
    for (const page of pages.slice(0, 2)) {
      await signIn(t, pages);
      await pages[2].evaluate(() => window.readCached("token"));
      reasons.push("wiped");
      t.equal(await wipe(page), { value: reasons });
      await checkSignedOut(t, name, pages, reasons);
    }
    await pages.shift().close();
    await checkSignedOut(t, name, pages, reasons);
  });

  test("nothing that began before a wipe is written after it", async (t, name) => {
    const [leader, page] = [await app(name), await app(name)];
    await page.evaluate(async () => {
      window.cache = window.createCache(window.db);
      await new Promise((began) => {
        window.loaded = window.cache.wrap("user", () => new Promise((resolve) => ((window.finish = resolve), began())));
      });
      window.queueing = window.db.client();
      await window.queueing.call("MULTI");
      await window.queueing.set("queued", "secret");
    });
    // The page has not heard of the wipe when it writes, on a session that is connected and on one that is not.
    const written = page.evaluate(() => {
      window.hold(1500);
      const { db } = window;
      window.errors = [];
      window.other = window
        .createCache(db, { onError: (error) => window.errors.push(String(error)) })
        .wrap("other", () => {});
      return Promise.all(
        [db.set("late", "secret"), db.client().set("later", "secret"), db.get("late")].map(window.outcome),
      );
    });
    await whileHeld(() => wipe(leader));
    t.equal(
      (await written).map(({ error, value }) => error ?? value),
      ["InterruptedError", "InterruptedError", null],
    );
    const results = await page.evaluate(async () => {
      const next = window.cache.wrap("user", () => undefined);
      window.finish("secret");
      return [await window.loaded, (await next) ?? "not shared", await window.queueing.call("EXEC")];
    });
    t.equal(results, ["secret", "not shared", null]);
    t.equal(await page.evaluate(() => window.other.then(() => window.errors)), []);
    t.equal(await call(leader, "KEYS", "*"), { value: [] });
  });

  test("after a wipe, a live store does not run its loader before the application can unsubscribe", async (t, name) => {
    const page = await app(name);
    const seen = await page.evaluate(async () => {
      const { db, liveWrap } = window;
      const cache = window.createCache(db);
      const shows = (store, wanted) => new Promise((done) => store.subscribe(({ data }) => data === wanted && done()));
      let loads = 0;
      let unsubscribe;
      const cart = liveWrap(cache, "cart", () => `secret ${++loads}`);
      await new Promise((loaded) => (unsubscribe = cart.subscribe(({ data }) => data && loaded())));
      let news = "old";
      const kept = liveWrap(cache, "news", () => news);
      await shows(kept, "old");
      news = "new";
      await db.wipe();
      // A render takes some tasks, during which the stores reconnect and read.
      for (let round = 0; round < 3; round++) await new Promise((done) => setTimeout(done));
      unsubscribe();
      await shows(kept, "new");
      return [loads, await db.keys("*")];
    });
    t.equal(seen, [1, ["cache:k:news"]]);
  });

  test("a wipe does not acknowledge the writes that are still waiting for the store", async (t, name) => {
    const page = await app(name);
    const outcome = await page.evaluate(async (name) => {
      const follower = await window.openBuild(name);
      await follower.set("k", "stored");
      const { put } = IDBObjectStore.prototype;
      const wiped = new Promise((resolve) => {
        IDBObjectStore.prototype.put = function (...args) {
          IDBObjectStore.prototype.put = put;
          queueMicrotask(() => resolve(window.db.wipe()));
          return put.apply(this, args);
        };
      });
      return (await Promise.all([window.outcome(follower.set("k", "not stored yet")), wiped]))[0];
    }, name);
    t.equal(outcome.error, "InterruptedError");
  });

  test("a wipe outlives a leader that is lost before or after it has erased the store", async (t, name) => {
    const [first, second, page] = [await app(name), await app(name), await app(name)];
    const reasons = [];
    for (const [leader, commits] of [
      [first, false],
      [second, true],
    ]) {
      await signIn(t, [page]);
      await leader.evaluate((commits) => {
        // The leader never learns how the transaction that deletes the manifest ends.
        const { transaction } = IDBDatabase.prototype;
        const { delete: remove } = IDBObjectStore.prototype;
        IDBDatabase.prototype.transaction = function (...args) {
          const begun = transaction.apply(this, args);
          const hide = (event) => begun.isWipe && (event.stopImmediatePropagation(), (window.isStuck = true));
          for (const end of ["complete", "abort"]) begun.addEventListener(end, hide);
          return begun;
        };
        IDBObjectStore.prototype.delete = function (key) {
          this.transaction.isWipe ||= key === "manifest";
          // Aborting now would make the next request throw, and the leader would go on to erase the store another way.
          if (this.transaction.isWipe && !commits) this.transaction.commit = this.transaction.abort;
          return remove.call(this, key);
        };
      }, commits);
      const wiped = wipe(page);
      await t.until(() => leader.evaluate(() => window.isStuck), "the wipe has not begun");
      await leader.close();
      reasons.push("wiped");
      t.equal(await wiped, { value: reasons });
      await checkSignedOut(t, name, [page], reasons);
    }
  });

  test("wipe() reports a store that cannot be erased, and close() waits for a wipe", async (t, name) => {
    const [leader, page] = [await app(name), await app(name)];
    await call(page, "SET", "token", TOKEN);
    await leader.evaluate(() => {
      window.remove = IDBObjectStore.prototype.delete;
      IDBObjectStore.prototype.delete = function () {
        this.transaction.abort();
      };
    });
    t.equal((await wipe(page)).error, "StorageError");
    await leader.evaluate(() => void (IDBObjectStore.prototype.delete = window.remove));
    const outcomes = await page.evaluate(async () => {
      const { db, outcome } = window;
      return [...(await Promise.all([db.wipe(), db.close()].map(outcome))), await outcome(db.wipe())];
    });
    t.equal(
      outcomes.map(({ error }) => error),
      [undefined, undefined, "ClosedError"],
    );
    t.equal((await leader.evaluate((name) => window.storedText(name), name)).includes(TOKEN), false);
  });

  test("deleting the store signs out every tab once, whoever deletes it and whoever leads afterwards", async (t, name) => {
    const pages = [await app(name), await app(name)];
    const unrelated = await app();
    const reasons = [];
    const ways = [...pages, unrelated].map((page) => () => deleteDatabase(page, name));
    ways.push(
      () => clear(unrelated),
      () => unrelated.evaluate(() => fetch("/clear-site-data").then(() => {})),
    );
    for (const remove of ways) {
      await signIn(t, pages);
      await remove();
      reasons.push("deleted");
      for (const page of pages)
        await t.until(
          () => page.evaluate((count) => window.cleared.length >= count, reasons.length),
          "onCleared has not run",
        );
      await checkSignedOut(t, name, pages, reasons);
    }
    await pages.shift().close();
    await checkSignedOut(t, name, pages, reasons);
  });

  test("after Clear-Site-Data, older and newer tabs still have one leader", async (t, name) => {
    const old = [await app(name, { build: "slim" }), await app(name, { build: "slim" })];
    await old[0].evaluate(() => fetch("/clear-site-data").then(() => {}));
    for (const page of old)
      await t.until(() => page.evaluate(() => window.cleared.length > 0), "onCleared has not run");
    // Chromium gives these tabs another set of Web Locks.
    const pages = [...old, await newApp(name, { build: "slim" }), await newApp(name, { build: "slim" })];
    let count = 0;
    const checkShared = async () => {
      for (const page of pages) {
        t.equal(await call(page, "GET", "n"), { value: count === 0 ? null : String(count) });
        t.equal(await call(page, "INCR", "n"), { value: ++count });
      }
      const leaders = await Promise.all(pages.map(leads));
      t.equal(leaders.filter(Boolean).length, 1);
      return pages[leaders.indexOf(true)];
    };
    await checkShared();
    await signIn(t, pages);
    await pages[3].evaluate(() => window.readCached("token"));
    await wipe(pages[0]);
    await checkSignedOut(t, name, old, ["deleted", "wiped"]);
    await checkSignedOut(t, name, pages.slice(2), ["wiped"]);
    count = 0;

    // An older tab with the full engine replaces a newer slim leader.
    await old[1].evaluate((name) => window.db.close().then(() => window.join(name)), name);
    t.ok((await checkShared()) === old[1], "the full tab does not lead");
    while (pages.length > 1) {
      const leader = await checkShared();
      pages.splice(pages.indexOf(leader), 1);
      await leader.close();
      await t.until(async () => {
        for (const page of pages) await call(page, "PING");
        return (await Promise.all(pages.map(leads))).filter(Boolean).length === 1;
      }, "there is not one leader");
    }
    await checkShared();
  });

  test("wipes that overlap count as one, and an interrupted write names the wipe as its cause", async (t, name) => {
    const page = await app(name);
    const seen = await page.evaluate(async (name) => {
      const clients = [await window.openBuild(name), await window.openBuild(name), await window.openBuild(name)];
      await Promise.all(clients.map((db) => db.ping()));
      const wiped = clients.map((db, index) => db.wipe().then(() => db.set(`key ${index}`, 1)));
      const late = window.outcome(clients[2].set("late", 1));
      // The calls must precede the end of the wipe by a measurable time.
      for (const end = Date.now() + 2; Date.now() < end;);
      return [await Promise.all(wiped), await window.db.dbsize(), window.cleared.length, (await late).message];
    }, name);
    t.equal(seen.slice(0, 3), [["OK", "OK", "OK"], 3, 4]);
    t.ok(/the database was cleared/.test(seen[3]), seen[3]);
  });

  test("a store that is deleted during a failover signs out the remaining tabs", async (t, name) => {
    const [leader, next, page] = [await app(name), await app(name), await app(name)];
    await signIn(t, [page, next]);
    await next.evaluate(() => {
      const { open } = IDBFactory.prototype;
      IDBFactory.prototype.open = function (name, version) {
        IDBFactory.prototype.open = open;
        this.deleteDatabase(name).onsuccess = () => (window.isDeleted = true);
        return open.call(this, name, version);
      };
    });
    await leader.close();
    // A closing leader may still answer, and in WebKit its successor waits for it.
    await t.until(() => next.evaluate(() => window.isDeleted), "the store is not deleted");
    await checkSignedOut(t, name, [page, next], ["deleted"]);
  });

  /** Returns a leader and a follower whose store is gone. The leader's next connection fails as on a full disk. */
  async function deletedOnFullDisk(t, name) {
    const leader = await app();
    await leader.evaluate((name) => {
      const { transaction } = IDBDatabase.prototype;
      IDBDatabase.prototype.transaction = function (...args) {
        window.connection = this;
        return transaction.apply(this, args);
      };
      return window.join(name);
    }, name);
    const page = await app(name);
    await signIn(t, [leader, page]);
    await leader.evaluate(() => window.db.durable().then(() => window.connection.close()));
    await deleteDatabase(leader, name);
    await leader.evaluate(() => {
      const { open } = IDBFactory.prototype;
      IDBFactory.prototype.open = () => {
        IDBFactory.prototype.open = open;
        throw new DOMException("Encountered full disk while opening backing store", "QuotaExceededError");
      };
    });
    return [leader, page];
  }

  const reportClose = (page) => page.evaluate(() => void window.connection.dispatchEvent(new Event("close")));
  const AFTER_FULL_DISK = {
    "a follower writes": async (t, leader, page) => t.equal(await call(page, "INCR", "n"), { value: 1 }),
    "all tabs are idle": async (t, leader, page, name) => {
      await call(leader, "CONFIG", "SET", "save", "");
      await leader.evaluate(() => void (window.lost = window.connection));
      await reportClose(leader);
      await t.until(() => leader.evaluate(() => window.connection !== window.lost), "it does not reconnect");
      const stored = () => page.evaluate((name) => window.storedText(name), name);
      await t.until(async () => (await stored()).includes(TOKEN), "the store stays empty");
    },
    "the disk stays full for a while": async (t, leader, page) => {
      await leader.evaluate(() => {
        const { add } = IDBObjectStore.prototype;
        window.freeSpace = () => void (IDBObjectStore.prototype.add = add);
        IDBObjectStore.prototype.add = () => {
          throw new DOMException("Encountered disk full while committing transaction", "QuotaExceededError");
        };
      });
      await reportClose(leader);
      await page.evaluate(() => void (window.pending = window.call("SET", "n", "1")));
      await t.pause(500);
      await leader.evaluate(() => window.freeSpace());
      await t.until(async () => (await call(page, "SET", "n", "1")).value === "OK", "writes do not resume");
    },
  };

  for (const [situation, proceed] of Object.entries(AFTER_FULL_DISK)) {
    test(`the leader restores a store that is deleted on a full disk: ${situation}`, async (t, name) => {
      const [leader, page] = await deletedOnFullDisk(t, name);
      await proceed(t, leader, page, name);
      await leader.close();
      await t.until(() => leads(page), "the follower did not take over");
      t.equal([await call(page, "GET", "token"), await page.evaluate(() => window.cleared)], [{ value: TOKEN }, []]);
    });
  }

  test('with recover: "empty", an unreadable store is discarded and reported', async (t, name) => {
    const page = await app(name);
    await page.evaluate(async (name) => {
      await window.db.set("token", "secret");
      await window.db.close();
      const store = await window.indexedDBStorage(name).open();
      await store.write(
        ["manifest", "tabs"].map((name) => ({ kind: "put", name, bytes: new Uint8Array([1, 2, 3]) })),
        true,
      );
      await store.close();
      await window.join(name, { recover: "empty" });
    }, name);
    await t.until(() => page.evaluate(() => window.cleared.length > 0), "onCleared has not run");
    t.equal(await call(page, "GET", "token"), { value: null });
    await page.evaluate((name) => window.db.close().then(() => window.join(name)), name);
    t.equal(await call(page, "DBSIZE"), { value: 0 });
    t.equal(await page.evaluate(() => window.cleared), ["unreadable"]);
  });
}
