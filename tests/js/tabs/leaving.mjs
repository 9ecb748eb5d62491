// Writes that a page makes while the user leaves it. Playwright hides these events, so Chromium is driven directly.
import { name as browserName } from "../browser.mjs";
import { exitRecords } from "./exit-records.mjs";

const EXITS = {
  link: (page) => page.evaluate(() => void setTimeout(() => location.assign("/app/?next"))),
  reload: (page) => page.evaluate(() => void setTimeout(() => location.reload())),
  close: (page) => page.close(),
};

/** Each listener writes twice, so that a write has to begin while an earlier one is in progress. */
function listen(prefix) {
  const save = ({ type }) => {
    for (const part of [1, 2]) Promise.resolve(window.db.set(`${prefix} ${type} ${part}`, "saved")).catch(() => {});
  };
  addEventListener("pagehide", save);
  document.addEventListener("visibilitychange", (event) => document.hidden && save(event));
}

/** Records the mode of each IndexedDB transaction in `sessionStorage`, which survives a reload. */
function recordTransactions() {
  const modes = [];
  sessionStorage.transactions = "[]";
  const { transaction } = IDBDatabase.prototype;
  IDBDatabase.prototype.transaction = function (names, mode, options) {
    modes.push(mode);
    sessionStorage.transactions = JSON.stringify(modes);
    return transaction.call(this, names, mode, options);
  };
}

export function leaving({ browser, context, url, only = [] }) {
  const visit = async () => {
    if (browser) return browser.page(`${url}app/`);
    const page = await context.newPage();
    await page.goto(`${url}app/`);
    return page;
  };
  const join = (page, name) => page.evaluate((name) => window.join(name), name);
  const openPlain = (page, name) => page.evaluate((name) => window.openPlain(name), name);
  const call = (page, ...args) => page.evaluate((args) => window.call(...args), args);
  /** Waits until the page has another document, or the one that `mark` was set in. */
  const shows = (t, page, mark) => {
    const ask = () =>
      page.evaluate((mark) => !!window.join && (window.mark ?? false) === mark, mark).catch(() => false);
    // WebKit gives no result if the document enters the back/forward cache first.
    return t.until(() => Promise.race([ask(), t.pause(1_000)]));
  };

  return (add) => {
    let count = 0;
    const test = (name, body) => {
      if (only.length > 0 && !only.some((word) => name.includes(word))) return;
      add(name, async (t) => {
        const pages = [];
        const tab = async () => (pages.push(await visit()), pages.at(-1));
        try {
          await body(t, tab, `leaving ${++count}`);
        } finally {
          for (const page of pages) await page.close().catch(() => {});
        }
      });
    };

    for (const role of ["open()", "the only tab", "the leader", "a follower"]) {
      test(`${role} stores what it writes in pagehide and visibilitychange`, async (t, tab, name) => {
        const other = await tab();
        const open = role === "open()" ? openPlain : join;
        for (const [exit, leave] of Object.entries(EXITS)) {
          if (role === "a follower") await join(other, name);
          const page = await tab();
          await open(page, name);
          if (role === "the leader") await join(other, name);
          await page.evaluate(listen, exit);
          await page.evaluate(() => void (window.mark = true));
          // An idle leader would first check its lock.
          await t.pause(300);
          await leave(page);
          if (exit !== "close") await shows(t, page, false);
          // WebKit runs `pagehide` after it has closed the tab, and only a failover waits for that.
          else if (browserName === "webkit" && !(await other.evaluate(() => !!window.db)))
            await t.until(() => other.evaluate((name) => !localStorage.getItem(`cachelet:${name}:open`), name));
          if (!(await other.evaluate(() => !!window.db))) {
            let failure;
            const opens = async () => !(failure = await open(other, name).catch(String));
            await t.until(opens).catch(() => t.ok(false, `it does not open after ${exit}: ${failure}`));
          }
          const saved = () => other.evaluate(async (exit) => (await window.db.keys(`${exit} *`)).length, exit);
          await t.until(async () => (await saved()) === 4, `writes were lost on ${exit}`);
          await other.evaluate(async () => void (await window.db.close(), (window.db = undefined)));
          if (exit !== "close") await page.close();
        }
      });
    }

    // Firefox terminates one script of a closing tab, and a listener this slow would almost always be that script.
    for (const [role, open] of browserName === "firefox"
      ? Object.entries({ "open()": openPlain, follower: join })
      : []) {
      test(`a slow pagehide listener is not terminated before it writes: ${role}`, async (t, tab, name) => {
        const [other, page] = [await tab(), await tab()];
        if (open === join) await join(other, name);
        await open(page, name);
        await page.evaluate(async () => {
          await window.db.set("first", "1");
          await window.db.durable();
          addEventListener("pagehide", () => {
            for (const end = Date.now() + 30; Date.now() < end;);
            Promise.resolve(window.db.set("last", "saved")).catch(() => {});
          });
        });
        await page.close();
        if (open !== join)
          await t.until(
            () =>
              open(other, name).then(
                () => true,
                () => false,
              ),
            "it does not open",
          );
        await t.until(
          async () => (await other.evaluate(() => window.db.get("last"))) === "saved",
          "the write was lost",
        );
      });
    }

    test("a leaving page never stores a deletion without the write before it", async (t, tab, name) => {
      const page = await tab();
      await page.evaluate(async (name) => {
        window.mark = true;
        const store = await window.indexedDBStorage(name).open();
        const put = (name) => store.write([{ kind: "put", name, bytes: Uint8Array.of(1) }], true);
        await put("old");
        // An exit record would hide the damage.
        Storage.prototype.setItem = () => {};
        addEventListener("pagehide", () => put("new").then(() => store.write([{ kind: "delete", name: "old" }], true)));
      }, name);
      await EXITS.reload(page);
      await shows(t, page, false);
      const names = await page.evaluate(async (name) => (await window.indexedDBStorage(name).open()).list(""), name);
      t.ok(names.length > 0, "both objects are gone");
    });

    exitRecords(test);

    // Firefox does not cache a page that holds a Web Lock.
    if (browserName === "firefox") return;
    const back = async (t, page) => {
      await page.evaluate(() => void setTimeout(() => history.back()));
      await shows(t, page, true);
    };

    for (const [role, open] of Object.entries({ "open()": openPlain, "the only tab": join })) {
      test(`a write in pagehide counts once after the back/forward cache and a reload: ${role}`, async (t, tab, name) => {
        const page = await tab();
        await open(page, name);
        await page.evaluate(async () => {
          window.mark = true;
          await window.db.incr("n");
          await window.db.durable();
          addEventListener("pagehide", () => Promise.resolve(window.db.incr("n")).catch(() => {}));
        });
        await EXITS.link(page);
        await shows(t, page, false);
        await back(t, page);
        t.equal(await page.evaluate(() => window.db.incr("n")), 3);
        await page.evaluate(() => window.db.durable());
        t.equal(await page.evaluate((name) => localStorage.getItem(`cachelet:${name}:exit`), name), null);
        await EXITS.reload(page);
        await shows(t, page, false);
        await open(page, name);
        t.equal(await page.evaluate(() => window.db.get("n")), "4");
      });
    }

    // Chromium discards the cached page instead.
    for (const isReplaced of browserName === "webkit" ? [false, true] : []) {
      test(`a cached page ${isReplaced ? "yields to an owner in between" : "gets its lock back"}`, async (t, tab, name) => {
        const [other, page] = [await tab(), await tab()];
        const write = (page, value) =>
          page.evaluate((value) => (window.db.set("k", value), window.outcome(window.db.durable())), value);
        await openPlain(page, name);
        await write(page, "first");
        await page.evaluate(() => void (window.mark = true));
        await page.evaluate(listen, "link");
        await EXITS.link(page);
        await shows(t, page, false);
        if (isReplaced) {
          await openPlain(other, name);
          await write(other, "between");
          await other.evaluate(() => window.db.close());
        }
        await back(t, page);
        t.equal((await write(page, "back")).error, isReplaced ? "StorageTakenError" : undefined);
        const read = (name) => window.outcome(window.openPlain(name).then(() => window.db.get("k")));
        const { value, error } = await other.evaluate(read, name);
        t.equal(value ?? error, isReplaced ? "between" : "StorageTakenError");
      });
    }

    if (!browser) return;
    const transactions = (page) => page.evaluate(() => JSON.parse(sessionStorage.transactions));
    /** Creates the store, and waits until no transaction is running. */
    const settle = (page) => page.evaluate(async () => (await window.db.set("first", "1"), window.db.durable()));
    const hide = async (t, page, tab) => {
      await (await tab()).show();
      await t.until(() => page.evaluate(() => document.hidden), "it is not hidden");
    };

    // Chromium drops a queued transaction only now and then, so these tests check that there is none to queue behind.
    const situations = [
      ["in a visible page", openPlain, {}],
      ["in a visible leader", join, {}],
      ["in a hidden page", openPlain, { isHidden: true }],
      ["that were added while the page was hidden", join, { isHidden: true, listens: "last" }],
      ["that were added before the store was opened", join, { listens: "first" }],
      ["after one that reads the store", openPlain, { reads: true }],
    ];
    for (const [situation, open, { isHidden, listens, reads }] of situations) {
      test(`listeners ${situation} share the first transaction of a reload`, async (t, tab, name) => {
        const page = await tab();
        const addListeners = () => Promise.all(["a", "b"].map((prefix) => page.evaluate(listen, prefix)));
        if (listens === "first") await addListeners();
        await open(page, name);
        // With nothing to write, durable() only checks that the store still exists.
        if (reads) await page.evaluate(() => addEventListener("pagehide", () => window.db.durable().catch(() => {})));
        if (!listens) await addListeners();
        if (isHidden) await hide(t, page, tab);
        if (listens === "last") await addListeners();
        await settle(page);
        await page.evaluate(() => void (window.mark = true));
        await page.evaluate(recordTransactions);
        await EXITS.reload(page);
        await shows(t, page, false);
        const modes = await transactions(page);
        t.equal([modes[0], modes.lastIndexOf("readwrite")], ["readwrite", 0], modes.join());
        await open(page, name);
        t.equal(await page.evaluate(async () => (await window.db.keys("* pagehide *")).length), 4);
      });
    }

    test("a page checks its store when it is shown, but not when it is hidden", async (t, tab, name) => {
      const page = await tab();
      await openPlain(page, name);
      await settle(page);
      await page.evaluate(recordTransactions);
      await hide(t, page, tab);
      t.equal(await transactions(page), []);
      await page.show();
      await t.until(async () => (await transactions(page)).includes("readonly"), "the store is not checked");
    });

    test("a page that wrote while it was left returns from the back/forward cache and writes on", async (t, tab, name) => {
      const page = await tab();
      await join(page, name);
      await page.evaluate(listen, "link");
      await page.evaluate(() => {
        window.mark = true;
        document.addEventListener("resume", () => (window.pending = window.call("INCR", "n")));
      });
      await EXITS.link(page);
      await shows(t, page, false);
      await back(t, page);
      t.equal([await page.evaluate(() => window.pending), await call(page, "DBSIZE")], [{ value: 1 }, { value: 5 }]);
    });

    test("a write that was not sent when the page was left rejects, and never arrives", async (t, tab, name) => {
      const [leader, page] = [await tab(), await tab()];
      await join(leader, name);
      await join(page, name);
      // Both tabs give up leading, so the write waits for a leader.
      for (const each of [page, leader]) await each.evaluate(() => document.dispatchEvent(new Event("freeze")));
      await page.evaluate(() => {
        window.mark = true;
        addEventListener("pagehide", () => (window.pending = window.call("SET", "draft", "old")));
      });
      await EXITS.link(page);
      await shows(t, page, false);
      await leader.evaluate(() => document.dispatchEvent(new Event("resume")));
      await call(leader, "SET", "draft", "new");
      await back(t, page);
      t.equal((await page.evaluate(() => window.pending)).error, "ClosedError");
      t.equal(await call(page, "GET", "draft"), { value: "new" });
    });
  };
}
