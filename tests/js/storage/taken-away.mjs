// Databases whose store the browser takes away while they are open: the site's data is deleted, another tab deletes the database, the
// connection is closed. Runs in Node, with pages of a real browser.

/** Whether this browser keeps a file locked that a worker, gone since, made after its site's data was deleted. */
async function keepsLocks(page, clear) {
  const lock = () =>
    page.evaluate(() => {
      const source = `onmessage = async () => {
        const file = await (await navigator.storage.getDirectory()).getFileHandle("probe", { create: true });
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

/** `kinds` are those of stores that the page knows. */
export const takenAway =
  ({ context, url, clear, kinds }) =>
  (test) => {
    let count = 0;
    const using = (name, kind, body) =>
      test(`${name} (${kind})`, async (t) => {
        const page = await context.newPage();
        const database = `taken away ${count++}`;
        const ask = (method, ...args) =>
          page.evaluate(([kind, method, args]) => window.database(kind, method, ...args), [kind, method, args]);
        const isThere = async () => {
          await page.reload();
          const opened = await ask("open", database).then(
            () => "",
            (error) => error.message,
          );
          if (kind === "opfs" && /StorageTakenError/.test(opened) && (await keepsLocks(page, clear)))
            t.skip("this Chromium keeps new files of a cleared site locked until it is started again");
          t.equal(opened, "");
          t.equal(await ask("call", "MGET", "a", "b"), ["1", "2"]);
          await ask("close");
        };
        try {
          await page.goto(url);
          await ask("open", database);
          t.equal(await ask("call", "SET", "a", "1"), "OK");
          await ask("durable");
          await body(t, { page, ask, database, isThere });
        } finally {
          await page.close();
        }
      });

    for (const kind of kinds) {
      using(
        "the site's data is deleted: what is in memory is written again, and durable when that is done",
        kind,
        async (t, { page, ask, isThere }) => {
          await clear(page);
          // Files are written at once, so the command that finds them closed, as Firefox has them, says so.
          const told = await ask("call", "SET", "b", "2").catch((error) => error.message);
          t.ok(told === "OK" || (kind === "opfs" && /^StorageError: .*SyncAccessHandle is closed/.test(told)), told);
          await ask("durable");
          await isThere();
        },
      );

      using(
        "the site's data is deleted when all was written: durable() finds out",
        kind,
        async (t, { page, ask, isThere }) => {
          t.equal(await ask("call", "SET", "b", "2"), "OK");
          await ask("durable");
          await clear(page);
          await ask("durable");
          await isThere();
        },
      );
    }

    using(
      "another tab deletes the database: it is written again",
      "indexeddb",
      async (t, { page, ask, database, isThere }) => {
        await page.evaluate(
          (name) =>
            new Promise((done) => (window.indexedDB.deleteDatabase(`cachelet:${name}`).onsuccess = () => done())),
          database,
        );
        t.equal(await ask("call", "SET", "b", "2"), "OK");
        await ask("durable");
        await isThere();
      },
    );

    using(
      "the browser closes the connection, and does not say so: it is opened again",
      "indexeddb",
      async (t, { page, ask, isThere }) => {
        await page.evaluate(() => window.connections.forEach((db) => db.close()));
        t.equal(await ask("call", "SET", "b", "2"), "OK");
        await ask("durable");
        await isThere();
      },
    );

    using(
      "the connection is closed and another has taken the store meanwhile: nothing is written any more",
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
