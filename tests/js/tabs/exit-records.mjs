// The localStorage record of a leaving page's writes. These pages only pretend to be WebKit and to be left, so the
// tests run in every browser, and can go on using a former owner.
import { readFileSync } from "node:fs";

/** Runs in the page. Each object of the store is a log piece of one byte. */
function prepare(name) {
  Object.defineProperty(navigator, "vendor", { value: "Apple Computer, Inc." });
  const key = `cachelet:${name}:exit`;
  const open = (options) => window.indexedDBStorage(name, { durability: "relaxed" }).open(options);
  const put = (piece, byte, size = 1) => ({
    kind: "put",
    name: `log/${piece}`,
    bytes: new Uint8Array(size).fill(byte),
  });
  const result = (request) => new Promise((done) => request.addEventListener("success", () => done(request.result)));

  /** Writes in `pagehide`, and returns the record. The transaction is aborted, and the page is shown again. */
  async function leave(store, operations) {
    dispatchEvent(new Event("pagehide"));
    const written = store.write(operations, true);
    dispatchEvent(new Event("visibilitychange"));
    dispatchEvent(new Event("pageshow"));
    await written;
    return localStorage.getItem(key);
  }

  /** Opens a store that contains "a1 b1". */
  async function filled() {
    const store = await open();
    for (const piece of "ab") await store.write([put(piece, 1)], true);
    return store;
  }

  /** Returns the contents of the store as its next owner finds them. */
  async function reopen(options) {
    const store = await open(options);
    const describe = async (object) => object.slice(4) + (await store.get(object))[0];
    const contents = await Promise.all((await store.list("")).map(describe));
    await store.close();
    return contents.join(" ");
  }

  /** Uses the object store directly. `work` returns its last request. */
  async function raw(work) {
    const db = await result(indexedDB.open(`cachelet:${name}`));
    const value = await result(work(db.transaction("objects", "readwrite").objectStore("objects")));
    db.close();
    return value;
  }

  const destroy = () => result(indexedDB.deleteDatabase(`cachelet:${name}`));
  window.tools = { name, key, open, put, leave, filled, reopen, raw, destroy };
}

/** What happens after a page has left a record that changes "a1 b1" to "b2 c2", and what the next owner must find. */
const HISTORIES = {
  "is applied": ["b2 c2", () => {}],
  "is not applied twice": [
    "b3 c2",
    async ({ store, open, put }) => {
      await store.close();
      const next = await open();
      await next.write([put("b", 3)], true);
      await next.close();
    },
  ],
  "does not undo its owner's later write": [
    "b3 c2",
    async ({ store, put }) => {
      await store.confirm();
      await store.write([put("b", 3)], true);
    },
  ],
  "does not undo clear()": ["", ({ store }) => store.clear()],
  "does not undo a deletion": ["", ({ store, destroy }) => store.close().then(destroy)],
  "is not applied to a new store with the same history": [
    "a1 b1",
    async ({ store, destroy, filled }) => (await store.close().then(destroy).then(filled)).close(),
  ],
  "is not applied after an owner that cannot see it, such as a worker, has opened the store": [
    "a1 b1",
    async ({ store, key, open }) => {
      await store.close();
      const record = localStorage.getItem(key);
      localStorage.removeItem(key);
      await (await open()).close();
      localStorage.setItem(key, record);
    },
  ],
  "is not applied after a power failure has undone an earlier write": [
    "a1",
    ({ raw }) => raw((objects) => (objects.delete("log/b"), objects.delete(".fence.000000000001.000000000002"))),
  ],
  "does not keep a full store from opening": [
    "a1 b1",
    () => {
      const { put } = IDBObjectStore.prototype;
      IDBObjectStore.prototype.put = function (value, key) {
        if (key === "log/c") throw new DOMException("full", "QuotaExceededError");
        return put.call(this, value, key);
      };
    },
  ],
};

export function exitRecords(addTest) {
  const test = (title, body) =>
    addTest(`an exit record ${title}`, async (t, tab, name) => {
      const prepared = async () => {
        const page = await tab();
        await page.evaluate(prepare, name);
        return (work, more = {}) =>
          page.evaluate(
            ([source, more]) => new Function(`return ${source}`)()({ ...window.tools, ...more }),
            [String(work), more],
          );
      };
      await body(t, await prepared(), prepared);
    });
  const saved = ({ key }) => localStorage.getItem(key);
  const leaveRecord = async ({ filled, leave, put }) =>
    leave((window.tools.store = await filled()), [{ kind: "delete", name: "log/a" }, put("b", 2), put("c", 2)]);
  /** A crash can bring back a record that was removed. */
  const reopenWith = async ({ store, key, record, reopen }) => {
    await store.close();
    localStorage.setItem(key, record);
    return reopen();
  };

  for (const [title, [expected, proceed]] of Object.entries(HISTORIES)) {
    test(title, async (t, run) => {
      const record = await run(leaveRecord);
      t.ok(record, "there is no record");
      await run(proceed);
      t.equal([await run(reopenWith, { record }), await run(saved)], [expected, null]);
    });
  }

  const REMOVALS = {
    "confirm()": ({ store }) => store.confirm(),
    "clear()": ({ store }) => store.clear(),
    "a deletion": ({ destroy }) => destroy(),
  };
  for (const [cause, remove] of Object.entries(REMOVALS)) {
    test(`is not durable, and is removed by ${cause}`, async (t, run) => {
      await run(leaveRecord);
      t.equal(await run(({ store }) => store.hasUnconfirmed), true);
      await run(remove);
      t.equal(await run(saved), null);
    });
  }

  test("is ignored if it is corrupt or has a newer format", async (t, run) => {
    for (const [pattern, replacement] of [
      ["Ag==", "Aw=="],
      [/.{9}$/, ""],
      [/^1/, "2"],
      [/.*/, "null"],
    ]) {
      const record = (await run(leaveRecord)).replace(pattern, replacement);
      t.equal([await run(reopenWith, { record }), await run(saved)], ["a1 b1", null]);
    }
  });

  test("is not applied after a deletion over quota, which takes no turn", async (t, run) => {
    const found = await run(async ({ filled, leave, put, raw, reopen }) => {
      const store = await filled();
      await leave(store, [put("c", 2)]);
      await store.close();
      await raw((objects) => objects.delete("log/a"));
      return reopen();
    });
    t.equal(found, "b1");
  });

  for (const commits of [true, false]) {
    test(`includes a running write that ${commits ? "commits" : "is dropped"}`, async (t, run) => {
      const leaveWhileWriting = async ({ filled, leave, put, reopen, commits }) => {
        const store = await filled();
        window.stallNextWrite(commits);
        void store.write([put("c", 1)], true);
        await leave(store, [put("d", 2)]);
        return reopen({ takeOver: true });
      };
      t.equal(await run(leaveWhileWriting, { commits }), "a1 b1 c1 d2");
    });
  }

  test("is bounded, and keeps the writes that fit", async (t, run) => {
    await run(leaveRecord);
    const record = await run(({ store, leave, put }) => leave(store, [put("d", 2, 600_000)]));
    t.equal(await run(reopenWith, { record }), "b2 c2");
  });

  test("is optional if localStorage is full or blocked", async (t, run) => {
    await run(() => {
      Storage.prototype.setItem = () => {
        throw new DOMException("full", "QuotaExceededError");
      };
    });
    t.equal(await run(leaveRecord), null);
    const found = await run(async ({ store, reopen }) => {
      Object.defineProperty(window, "localStorage", {
        get() {
          throw new DOMException("blocked", "SecurityError");
        },
      });
      await store.confirm();
      await store.close();
      return reopen({ takeOver: true });
    });
    t.equal(found, "b2 c2");
  });

  test("that arrives after the next owner's claim is removed", async (t, run, prepared) => {
    const record = await run(leaveRecord);
    await run(({ store }) => store.close());
    const runInNext = await prepared();
    await runInNext(async ({ open }) => void (await open()));
    await t.until(async () => (await run(saved)) === null);
    await run(({ key, record }) => localStorage.setItem(key, record), { record });
    await t.until(async () => (await run(saved)) === null, "it is still there");
  });

  test("in exit format 1 is read", async (t, run) => {
    const sample = JSON.parse(readFileSync(new URL("../../released/exit-1/store.json", import.meta.url), "utf8"));
    const read = async ({ name, key, reopen, raw, entries, record }) => {
      await reopen();
      await raw((objects) => objects.clear());
      for (const [object, value] of Object.entries(entries))
        await raw((objects) => objects.put(Array.isArray(value) ? Uint8Array.from(value) : value, object));
      localStorage.setItem(key, record);
      await window.openPlain(name);
      return window.db.call("MGET", "before", "last");
    };
    t.equal(await run(read, sample), ["1", "2"]);
  });
}
