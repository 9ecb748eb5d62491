// Open databases that lose their store: the site's data is cleared, another tab deletes the database, or the browser
// closes the connection. Runs in Node, with pages of a real browser.

/**
 * Whether this browser keeps a file locked after its worker has ended, if the file was created after site data was
 * cleared.
 */
async function keepsLocks(page, clear) {
  const lock = () =>
    page.evaluate(() => {
      const source = `onmessage = async () => {
        self.file = await (await navigator.storage.getDirectory()).getFileHandle("probe", { create: true });
        postMessage(await file.createSyncAccessHandle().then(() => "locked", ({ name }) => name));
      }`;
      window.probe ??= new Worker(URL.createObjectURL(new Blob([source])));
      return new Promise((done) => {
        window.probe.onmessage = ({ data }) => done(data);
        window.probe.postMessage("");
      });
    });
  await lock();
  await clear(page);
  await lock();
  await page.reload();
  return (await lock()) !== "locked";
}

/** `kinds` names the stores that the page supports. */
export const takenAway =
  ({ context, url, clear, kinds }) =>
  (test) => {
    let count = 0;
    const using = (name, kind, body, options = {}) =>
      test(`${name} (${kind})`, async (t) => {
        const page = await t.step("new page", context.newPage());
        const database = `taken away ${count++}`;
        const ask = (method, ...args) =>
          page.evaluate(([kind, method, args]) => window.database(kind, method, ...args), [kind, method, args]);
        const isThere = async (expected = ["1", "2"]) => {
          await page.reload();
          const opened = await ask("open", database).then(
            () => "",
            (error) => error.message,
          );
          if (kind === "opfs" && /StorageTakenError/.test(opened) && (await keepsLocks(page, clear)))
            t.skip("this Chromium keeps new files of a cleared site locked until it is started again");
          t.equal(opened, "");
          t.equal(await ask("call", "MGET", "a", "b"), expected);
          await ask("close");
        };
        try {
          await t.step("load the page", page.goto(url));
          await t.step("first open", ask("open", database, options));
          t.equal(await t.step("initial write", ask("call", "SET", "a", "1")), "OK");
          await t.step("initial durable()", ask("durable"));
          await body(t, { page, ask, database, isThere });
        } finally {
          await t.step("close the page", page.close());
        }
      });

    const restoring = { adapter: { ifDeleted: "restore" } };
    const logout = (page) => page.evaluate(() => fetch("/logout").then(() => {}));
    const deleteDatabase = (page, name) =>
      page.evaluate(
        (name) =>
          new Promise((resolve, reject) => {
            const request = window.indexedDB.deleteDatabase(`cachelet:${name}`);
            request.addEventListener("success", () => resolve());
            request.addEventListener("error", () => reject(request.error));
          }),
        name,
      );
    // WebKit lists a database whose creation was aborted, with version 0.
    const exists = (page, name) =>
      page.evaluate(
        async (name) =>
          (await window.indexedDB.databases()).some((db) => db.name === `cachelet:${name}` && db.version > 0),
        name,
      );
    const deletions = [
      ...kinds.map((kind) => ["Clear-Site-Data", kind, logout]),
      ["deleteDatabase()", "indexeddb", deleteDatabase],
    ];

    for (const [how, kind, remove] of deletions) {
      using(
        `${how} empties an idle database, which then stores only new data`,
        kind,
        async (t, { page, ask, database, isThere }) => {
          await ask("call", "FUNCTION", "LOAD", "#!lua name=old\nredis.register_function('f', function() end)");
          await remove(page, database);
          await t.until(async () => (await ask("cleared")).length > 0);
          t.equal([await ask("call", "GET", "a"), await ask("call", "FUNCTION", "LIST")], [null, []]);
          await ask("durable");
          if (kind === "indexeddb") t.equal(await exists(page, database), false);
          t.equal(await ask("call", "SET", "b", "2"), "OK");
          t.equal(await ask("cleared"), ["deleted"]);
          await isThere([null, "2"]);
        },
      );

      using(
        `durable() notices ${how}, and so does the recreated store`,
        kind,
        async (t, { page, ask, database, isThere }) => {
          for (const expected of [["deleted"], ["deleted", "deleted"]]) {
            await ask("call", "SET", "a", "1");
            await remove(page, database);
            await ask("durable");
            t.equal([await ask("cleared"), await ask("call", "DBSIZE")], [expected, 0]);
          }
          await isThere([null, null]);
        },
      );
    }

    for (const [how, , remove] of deletions.filter(([, kind]) => kind === "indexeddb")) {
      using(
        `writes that race with ${how} carry no old data into the new store`,
        "indexeddb",
        async (t, { page, ask, database }) => {
          // Tells a write that never settles from a deletion that is never noticed, even if the page stops responding.
          let progress;
          const start = Date.now();
          page.on("console", (message) => (progress = `${message.text()}, begun after ${Date.now() - start} ms`));
          for (let round = 1; round <= 4; round++) {
            const step = (name, work) => t.step(`round ${round}: ${name}`, work);
            await step("first write", ask("call", "SET", "a", "1"));
            const writeUntilCleared = async (round) => {
              const db = window.db.asyncClient();
              for (let batch = 1; window.database("indexeddb", "cleared").length < round; batch++) {
                console.debug(`batch ${batch}`);
                await Promise.all([
                  db.copy("a", "copy", { replace: true }),
                  db.incr("count"),
                  round % 2 && db.bgsave().catch(() => {}),
                ]);
              }
              console.debug("the write after onCleared");
              await db.set("b", round);
            };
            await Promise.all([
              t.step(() => `round ${round}: racing writes (${progress})`, page.evaluate(writeUntilCleared, round)),
              t.pause(round * 3).then(() => step(how, remove(page, database))),
            ]);
            await step("close", ask("close"));
            const cleared = await step("count the deletions", ask("cleared"));
            await step("reopen", ask("open", database));
            const [keys, b] = await step("read", Promise.all([ask("call", "KEYS", "*"), ask("call", "GET", "b")]));
            t.equal([cleared.length, keys, b], [round, ["b"], `${round}`]);
            await step(
              "restore the count",
              page.evaluate((cleared) => window.database("indexeddb", "cleared").push(...cleared), cleared),
            );
          }
        },
      );
    }

    using(
      "a deletion without any event is noticed when the page resumes",
      "indexeddb",
      async (t, { page, ask, database, isThere }) => {
        await page.evaluate(() => window.connections.forEach((db) => db.close()));
        await deleteDatabase(page, database);
        t.equal(await ask("cleared"), []);
        await page.evaluate(() => document.dispatchEvent(new Event("resume")));
        await t.until(async () => (await ask("cleared")).length > 0);
        await ask("close");
        t.equal(await exists(page, database), false);
        await isThere([null, null]);
      },
    );

    using(
      "corruption that the browser reports is repaired from memory",
      "indexeddb",
      async (t, { page, ask, database, isThere }) => {
        await page.evaluate(() => window.connections.forEach((db) => db.close()));
        await deleteDatabase(page, database);
        await page.evaluate(() => {
          Object.defineProperty(IDBVersionChangeEvent.prototype, "dataLoss", { value: "total" });
          window.connections.at(-1).dispatchEvent(new Event("close"));
        });
        t.equal(await ask("call", "SET", "b", "2"), "OK");
        await ask("durable");
        t.equal(await ask("cleared"), []);
        await isThere();
      },
    );

    using(
      "a store that the browser deletes on a full disk is restored from memory",
      "indexeddb",
      async (t, { page, ask, database, isThere }) => {
        await page.evaluate(() => window.connections.forEach((db) => db.close()));
        await deleteDatabase(page, database);
        await page.evaluate(() => {
          const { open } = IDBFactory.prototype;
          IDBFactory.prototype.open = () => {
            IDBFactory.prototype.open = open;
            throw new DOMException("Encountered full disk while opening backing store", "QuotaExceededError");
          };
          window.connections.at(-1).dispatchEvent(new Event("close"));
        });
        t.equal(await ask("call", "SET", "b", "2"), "OK");
        await ask("durable");
        t.equal(await ask("cleared"), []);
        await isThere();
      },
    );

    using(
      "a deletion after corruption is not undone by the repair",
      "indexeddb",
      async (t, { page, ask, database }) => {
        await page.evaluate(() => window.connections.forEach((db) => db.close()));
        await deleteDatabase(page, database);
        await page.evaluate(() => {
          Object.defineProperty(IDBVersionChangeEvent.prototype, "dataLoss", { value: "total" });
          window.connections.at(-1).dispatchEvent(new Event("close"));
        });
        await t.until(() => page.evaluate(() => window.connections.length === 2));
        await deleteDatabase(page, database);
        await ask("durable");
        t.equal([await ask("cleared"), await ask("call", "GET", "a")], [["deleted"], null]);
      },
    );

    using(
      "a database that lost its store to another tab still forgets its data",
      "indexeddb",
      async (t, { page, ask, database }) => {
        const other = await context.newPage();
        try {
          await other.goto(url);
          await other.evaluate((name) => window.database("indexeddb", "open", name, { takeOver: true }), database);
          await logout(other);
          await t.until(async () => (await ask("cleared")).length > 0);
          t.equal(await page.evaluate(() => window.db.get("a")), null);
        } finally {
          await other.close();
        }
      },
    );

    for (const kind of kinds) {
      using(
        "with ifDeleted: restore, the site's data is deleted: what is in memory is written again, and durable when that is done",
        kind,
        async (t, { page, ask, isThere }) => {
          await clear(page);
          // OPFS writes are synchronous, so the command itself fails if the browser has closed the files, as Firefox
          // does.
          const told = await ask("call", "SET", "b", "2").catch((error) => error.message);
          t.ok(told === "OK" || (kind === "opfs" && /^StorageError: .*SyncAccessHandle is closed/.test(told)), told);
          await ask("durable");
          await isThere();
        },
        restoring,
      );

      using(
        "with ifDeleted: restore, the site's data is deleted when all was written: durable() finds out",
        kind,
        async (t, { page, ask, isThere }) => {
          t.equal(await ask("call", "SET", "b", "2"), "OK");
          await ask("durable");
          await clear(page);
          await ask("durable");
          await isThere();
        },
        restoring,
      );
    }

    using(
      "with ifDeleted: restore, another tab deletes the database: it is written again",
      "indexeddb",
      async (t, { page, ask, database, isThere }) => {
        await deleteDatabase(page, database);
        t.equal(await ask("call", "SET", "b", "2"), "OK");
        await ask("durable");
        t.equal(await ask("cleared"), []);
        await isThere();
      },
      restoring,
    );

    using(
      "a connection that the browser closes silently is reopened",
      "indexeddb",
      async (t, { page, ask, isThere }) => {
        await page.evaluate(() => window.connections.forEach((db) => db.close()));
        t.equal(await ask("call", "SET", "b", "2"), "OK");
        await ask("durable");
        await isThere();
      },
    );

    using(
      "nothing is written after the connection closes and another owner takes the store",
      "indexeddb",
      async (t, { page, ask, database }) => {
        const other = await context.newPage();
        await other.goto(url);
        await page.evaluate(() => window.connections.forEach((db) => db.close()));
        await other.evaluate((name) => window.database("indexeddb", "open", name, { takeOver: true }), database);
        await t.rejects(
          ask("call", "SET", "b", "2").then(() => ask("durable")),
          { message: /StorageTakenError|was taken over/ },
        );
        t.equal(await other.evaluate(() => window.database("indexeddb", "call", "MGET", "a", "b")), ["1", null]);
        await other.close();
      },
    );
  };
