// IndexedDB's fast writes, its cost in transactions, and React's StrictMode. Runs in Node, with a page of a real browser.

/** Runs in the page. Without Web Locks, only the keys in the store can stop a former owner. */
async function prepare() {
  Object.defineProperty(Navigator.prototype, "locks", { value: undefined, configurable: true });
  window.released = await import("/7b237e98.js");
  window.piece = (store, number, byte) =>
    window.attempt(() =>
      store.write([{ kind: "put", name: `log/${String(number).padStart(12, "0")}`, bytes: Uint8Array.of(byte) }], true),
    );
}

export const fencing =
  ({ context, url, kinds }) =>
  (test) => {
    const using = (name, body) =>
      test(name, async (t) => {
        const page = await context.newPage();
        try {
          await page.goto(url);
          await body(t, page);
        } finally {
          await page.close();
        }
      });

    using("a takeover stops an owner that is writing, and finds all of its acknowledged writes", async (t, page) => {
      await page.evaluate(prepare);
      const rounds = await page.evaluate(async () => {
        const storage = window.adapter("racing", { durability: "relaxed" });
        const results = [];
        let [owner, count] = [await storage.open(), 0];
        for (const writes of [0, 1, 2, 5, 260, 3]) {
          for (let index = 0; index < writes; index++) await window.piece(owner, count++, 1);
          // Some owners in between take a turn and write nothing.
          const between = { 2: storage, 5: window.released.indexedDB("racing") }[writes];
          if (between) await (await between.open()).close();
          const opening = storage.open().then(async (store) => [store, (await store.list("log/")).length]);
          let outcome;
          while ((outcome = await window.piece(owner, count, 1)) === "done") count++;
          const [next, listed] = await opening;
          await owner.close();
          results.push([outcome.replace(/^(StorageTakenError):.*/, "$1"), listed - count]);
          owner = next;
        }
        return results;
      });
      t.equal(rounds, Array(6).fill(["StorageTakenError", 0]));
    });

    using("0.4.0 stops a current owner, and is stopped by a current one", async (t, page) => {
      await page.evaluate(prepare);
      const outcomes = await page.evaluate(async () => {
        const [current, old] = [window.adapter("mixed"), window.released.indexedDB("mixed")];
        const first = await current.open();
        const second = await old.open();
        const results = [await window.piece(first, 0, 1), await window.piece(second, 0, 2)];
        const third = await current.open();
        results.push(
          await window.piece(second, 1, 2),
          await window.piece(third, 1, 3),
          await window.piece(third, 2, 3),
        );
        await third.clear();
        const fourth = await old.open();
        results.push(await window.piece(third, 3, 3), `${await fourth.list("")}`);
        return results.map((result) => result.split(":")[0]);
      });
      t.equal(outcomes, ["StorageTakenError", "done", "StorageTakenError", "done", "done", "StorageTakenError", ""]);
    });

    using("a write that fails but stores its guard does not look like a takeover", async (t, page) => {
      await page.evaluate(prepare);
      const outcomes = await page.evaluate(async () => {
        const store = await window.adapter("partly stored").open();
        const put = (name) => window.attempt(() => store.write([{ kind: "put", name, bytes: Uint8Array.of(1) }], true));
        // Over quota, Firefox fails one request and commits the others.
        const putAndFail = (name) => {
          const original = IDBObjectStore.prototype.put;
          IDBObjectStore.prototype.put = function () {
            IDBObjectStore.prototype.put = original;
            Object.defineProperty(this.transaction, "error", { value: new DOMException("full", "QuotaExceededError") });
            this.transaction.dispatchEvent(new Event("error"));
          };
          return put(name);
        };
        const results = [await putAndFail("a"), await put("b"), await putAndFail("c"), await putAndFail("d")];
        results.push(await put("e"), await putAndFail("f"));
        const successor = await window.adapter("partly stored").open();
        results.push(await put("g"));
        return [results.map((result) => result.split(":")[0]), await successor.list("")];
      });
      const [failed, taken] = ["StorageError", "StorageTakenError"];
      t.equal(outcomes, [
        [failed, "done", failed, failed, "done", failed, taken],
        ["b", "e"],
      ]);
    });

    using("a write is one transaction of two requests, and opening with a long log takes few", async (t, page) => {
      const counts = await page.evaluate(async () => {
        let calls = [];
        const methods = [
          [IDBDatabase, "transaction"],
          ...["put", "add", "delete"].map((name) => [IDBObjectStore, name]),
        ];
        for (const [{ prototype }, name] of methods) {
          const original = prototype[name];
          prototype[name] = function (...args) {
            calls.push(name);
            return original.apply(this, args);
          };
        }
        const during = async (work) => ((calls = []), await work(), calls);
        const transactions = async (work) => (await during(work)).filter((name) => name === "transaction").length;
        const options = { adapter: { durability: "relaxed" }, config: { appendfsync: "always", save: "" } };
        await window.database("indexeddb", "open", "counted", options);
        const db = window.db.asyncClient();
        for (let index = 0; index < 300; index++) await db.set(index, index);
        const write = await during(() => db.set("key", "value"));
        const concurrent = await transactions(() =>
          Promise.all(Array.from({ length: 100 }, (_, key) => db.set(key, 0))),
        );
        const opening = await transactions(() =>
          window.database("indexeddb", "open", "counted", { ...options, takeOver: true }),
        );
        return { write, concurrent, opening, keys: window.db.dbsize() };
      });
      t.equal(counts, { write: ["transaction", "put", "add"], concurrent: 2, opening: 5, keys: 301 });
    });

    using("React's StrictMode can open the database in an effect", async (t, page) => {
      await page.evaluate(() => import("/strict.js").then(() => {}));
      const text = () => page.evaluate(() => document.body.textContent);
      await t.until(async () => (await text()) !== "");
      t.equal(await text(), "effects: 2, opens: 2");
    });

    using("wipe() works when the browser refuses every new key", async (t, page) => {
      await page.evaluate(() => window.database("indexeddb", "open", "over quota"));
      const outcomes = await page.evaluate(async () => {
        const db = window.db.asyncClient();
        await db.set("key", "value");
        const { add } = IDBObjectStore.prototype;
        IDBObjectStore.prototype.add = () => {
          throw new DOMException("full", "QuotaExceededError");
        };
        const results = [
          await window.attempt(() => db.set("more", "value")),
          await window.attempt(() => window.db.wipe()),
        ];
        IDBObjectStore.prototype.add = add;
        return [...results, (await window.db.instance.persistence.store.list("log/")).length];
      });
      t.equal(outcomes, ['StorageError: IndexedDB "over quota": browser storage quota exceeded', "done", 0]);
    });

    for (const kind of kinds) {
      using(`recover: "empty" starts empty when the adapter finds corruption (${kind})`, async (t, page) => {
        const ask = (...args) => page.evaluate((args) => window.database(...args), [kind, ...args]);
        await page.evaluate(async (kind) => {
          if (kind === "indexeddb")
            return void Object.defineProperty(IDBVersionChangeEvent.prototype, "dataLoss", { value: "total" });
          const directory = await (
            await navigator.storage.getDirectory()
          ).getDirectoryHandle("corrupt", { create: true });
          const file = await (await directory.getFileHandle("objects", { create: true })).createWritable();
          await file.write("data without an index");
          await file.close();
        }, kind);
        await ask("open", "corrupt", { recover: "empty" });
        await t.until(async () => (await ask("cleared")).length > 0);
        t.equal([await ask("cleared"), await ask("call", "SET", "a", "1")], [["unreadable"], "OK"]);
        t.ok(/corrupt/.test((await ask("recovered")).lost[0]));
      });
    }
  };
