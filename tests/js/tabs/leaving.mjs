// Writes that a page makes while the user leaves it. Playwright hides these events, so Chromium is driven directly.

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
  const shows = (t, page, mark) =>
    t.until(() => page.evaluate((mark) => !!window.join && (window.mark ?? false) === mark, mark).catch(() => false));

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
          if (!(await other.evaluate(() => !!window.db)))
            await t.until(
              () =>
                open(other, name)
                  .then(Boolean, Boolean)
                  .then((failed) => !failed),
              "it does not open",
            );
          const saved = () => other.evaluate(async (exit) => (await window.db.keys(`${exit} *`)).length, exit);
          await t.until(async () => (await saved()) === 4, `writes were lost on ${exit}`);
          await other.evaluate(async () => void (await window.db.close(), (window.db = undefined)));
          if (exit !== "close") await page.close();
        }
      });
    }

    // Firefox does not cache a page that holds a Web Lock.
    if (!browser) return;
    const back = async (t, page) => {
      await page.evaluate(() => void setTimeout(() => history.back()));
      await shows(t, page, true);
    };

    for (const open of [openPlain, join]) {
      test(`the listeners of a reload share one transaction (${open.name})`, async (t, tab, name) => {
        const page = await tab();
        await open(page, name);
        await page.evaluate(async () => (await window.db.set("first", "1"), window.db.durable()));
        await page.evaluate(listen, "reload");
        await t.pause(300);
        await page.evaluate(() => {
          window.mark = true;
          const { transaction } = IDBDatabase.prototype;
          IDBDatabase.prototype.transaction = function (names, mode, options) {
            if (mode === "readwrite") sessionStorage.transactions = Number(sessionStorage.transactions ?? 0) + 1;
            return transaction.call(this, names, mode, options);
          };
        });
        await EXITS.reload(page);
        await shows(t, page, false);
        t.equal(await page.evaluate(() => sessionStorage.transactions), "1");
      });
    }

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
