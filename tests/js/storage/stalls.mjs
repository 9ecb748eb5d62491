// @ts-check
// IndexedDB and Web Locks that respond late or never. Runs in Node, with a page of a real browser, in which stand-ins
// withhold events and long timers fire only on request.

/** Runs in the page, and defines `window.faults`. */
function installFaults() {
  const page = /** @type {any} */ (window);
  const { setTimeout, clearTimeout } = page;
  /** @type {Map<number, () => void>} */
  const timers = new Map();
  let lastId = 0;
  page.setTimeout = (/** @type {() => void} */ callback, /** @type {number} */ delay) => {
    if (delay < 5_000) return setTimeout(callback, delay);
    timers.set(--lastId, callback);
    return lastId;
  };
  page.clearTimeout = (/** @type {number} */ id) => timers.delete(id) || clearTimeout(id);

  const faults = (page.faults = {
    /** How many of the next open requests are postponed until `resume()`. */
    opens: 0,
    /** How many of the next writes commit normally before one that fires no event. */
    writes: Infinity,
    /** Whether reads of values fire no event. */
    dropsValues: false,
    /** Counts the probes that have finished: by finding no database, or by completing their transaction. */
    probes: 0,
    /** @type {(() => unknown)[]} */
    postponed: [],
    resume: () => Promise.all(faults.postponed.splice(0).map((request) => request())),
    /** Fires the long timers. */
    stall() {
      for (const [id, callback] of new Map(timers)) if (timers.delete(id)) callback();
    },
    /** Makes a connection accept transactions and never run them. */
    disconnect(/** @type {IDBDatabase} */ db) {
      db.close();
      const request = () => new EventTarget();
      const objects = { add: request, put: request, delete: request, get: request, openCursor: request };
      const transaction = () => Object.assign(new EventTarget(), { objectStore: () => objects, commit() {} });
      Object.assign(db, { transaction });
    },
  });
  const mute = (/** @type {EventTarget} */ target, /** @type {string} */ type) =>
    target.addEventListener(type, (event) => event.stopImmediatePropagation());

  const { open } = IDBFactory.prototype;
  IDBFactory.prototype.open = function (...args) {
    if (faults.opens <= 0) {
      const request = open.apply(this, args);
      request.addEventListener("error", () => faults.probes++);
      return request;
    }
    faults.opens--;
    const standIn = /** @type {IDBOpenDBRequest} */ (new EventTarget());
    const send = (/** @type {(value?: unknown) => void} */ done) => {
      const request = /** @type {any} */ (open.apply(this, args));
      for (const name of ["result", "error", "transaction"])
        Object.defineProperty(standIn, name, { get: () => request[name] });
      request.addEventListener("upgradeneeded", () =>
        standIn.dispatchEvent(new IDBVersionChangeEvent("upgradeneeded")),
      );
      for (const type of ["success", "error"])
        request.addEventListener(type, () => done(standIn.dispatchEvent(new Event(type))));
    };
    faults.postponed.push(() => new Promise(send));
    return standIn;
  };

  const { transaction } = IDBDatabase.prototype;
  IDBDatabase.prototype.transaction = function (...args) {
    const begun = transaction.apply(this, args);
    if (begun.mode === "readwrite" && faults.writes-- === 0) mute(begun, "complete");
    return begun;
  };

  const { count } = IDBObjectStore.prototype;
  IDBObjectStore.prototype.count = function (key) {
    if (key === "") this.transaction.addEventListener("complete", () => faults.probes++);
    return count.call(this, key);
  };

  const { get } = IDBObjectStore.prototype;
  IDBObjectStore.prototype.get = function (key) {
    const request = get.call(this, key);
    if (faults.dropsValues) mute(request, "success");
    return request;
  };

  /** Starts some work, whose outcome appears in `window.outcome`. */
  page.start = (/** @type {() => Promise<unknown>} */ work) => {
    page.outcome = undefined;
    page.attempt(work).then((/** @type {string} */ outcome) => (page.outcome = outcome));
  };
}

/** @param {{ context: import("playwright-core").BrowserContext, url: string }} browser */
export const stalls =
  ({ context, url }) =>
  (/** @type {(name: string, body: (t: any) => Promise<void>) => void} */ test) => {
    let count = 0;

    /** @param {any} t @param {import("playwright-core").Page} page @param {string} name */
    function helpers(t, page, name) {
      /** Evaluates source in the page, where `name` is the test's database and `ask` calls one of its methods. */
      const run = (/** @type {string} */ source) =>
        page.evaluate(`(async (name, ask) => ${source})("${name}", (...args) => database("indexeddb", ...args))`);
      const until = (/** @type {string} */ source) => t.until(() => run(source), source);
      return {
        name,
        run,
        until,
        start: (/** @type {string} */ source) => run(`start(async () => ${source})`),
        outcome: async () => (await until("outcome"), run("outcome")),
        /** Lets time pass until the work that was started has ended. */
        stallUntilOutcome: async () => (await until("(faults.stall(), outcome)"), run("outcome")),
        reopenAndRead: () =>
          run(`ask("close").then(() => ask("open", name)).then(() => ask("call", "MGET", "a", "b"))`),
        async checkAllClosed() {
          const isOpen = `(db) => { try { return !!db.transaction("objects") } catch { return false } }`;
          t.equal(await run(`connections.filter(${isOpen}).length`), 0, "open connections");
        },
        /** Lets a transaction stall, waits for the probe's verdict, and lets its grace period pass. */
        async recover() {
          const before = await run("faults.probes");
          await run("faults.stall()");
          await until(`faults.probes > ${before}`);
          await run("faults.stall()");
        },
      };
    }

    /** @param {string} title @param {(t: any, page: ReturnType<typeof helpers>) => Promise<void>} body */
    const scenario = (title, body) =>
      test(title, async (t) => {
        const page = await context.newPage();
        try {
          await page.goto(url);
          await page.evaluate(installFaults);
          await body(t, helpers(t, page, `stalls ${count++}`));
        } finally {
          await page.close();
        }
      });

    const OPEN_AND_WRITE = `ask("open", name).then(() => ask("call", "SET", "a", "1")).then(() => ask("durable"))`;
    const REPORT_DAMAGE = `void Object.defineProperty(IDBVersionChangeEvent.prototype, "dataLoss", { value: "total", configurable: true })`;
    const STOP_REPORTING = `delete IDBVersionChangeEvent.prototype.dataLoss`;

    scenario("an unanswered open is repeated, and its late connection is closed", async (t, page) => {
      await page.start(`(faults.opens = 1, open_(name))`);
      await page.until("faults.postponed.length");
      await page.run("faults.stall()");
      t.equal(await page.outcome(), "done");
      await page.run("faults.resume().then(() => store.close())");
      t.equal(await page.run("connections.length"), 2);
      await page.checkAllClosed();
    });

    scenario("a slow open succeeds with the response to its first request", async (t, page) => {
      await page.start(`(faults.opens = Infinity, open_(name))`);
      await page.until("faults.postponed.length");
      await page.run("(faults.stall(), faults.stall(), faults.stall(), faults.postponed[0]())");
      t.equal(await page.outcome(), "done");
    });

    scenario("an open that is never answered fails, and a late report of corruption is kept", async (t, page) => {
      await page.start(`(faults.opens = Infinity, open_(name))`);
      await page.until("faults.postponed.length");
      t.equal(
        await page.stallUntilOutcome(),
        `StorageError: IndexedDB "${page.name}": the browser did not open the database within 75 s`,
      );
      await page.run(`(faults.opens = 0, ${REPORT_DAMAGE}, await faults.resume(), ${STOP_REPORTING})`);
      t.equal(
        await page.run("(await indexedDB.databases()).some((db) => db.name.endsWith(name) && db.version)"),
        false,
      );
      const reported = await page.run("attempt(() => open_(name))");
      t.ok(/because it was corrupt: total/.test(String(reported)), reported);
      t.equal(await page.run("attempt(() => open_(name))"), "done");
    });

    scenario("an unanswered reconnection is repeated", async (t, page) => {
      await page.run(OPEN_AND_WRITE);
      await page.run(`(faults.opens = 1, void (await fetch("/logout")))`);
      await page.until("faults.postponed.length");
      await page.run("faults.stall()");
      await page.until(`ask("cleared").length`);
      await page.run(`ask("call", "SET", "b", "2")`);
      t.equal(await page.reopenAndRead(), [null, "2"]);
    });

    scenario("a write that is stored without an event is acknowledged", async (t, page) => {
      await page.run(OPEN_AND_WRITE);
      await page.start(`(faults.writes = 0, ask("call", "INCR", "b"))`);
      await page.until("faults.writes < 0");
      await page.recover();
      t.equal(await page.outcome(), "done");
      t.equal(await page.reopenAndRead(), ["1", "1"]);
    });

    scenario("a store that is created again without an event is not mistaken for another owner's", async (t, page) => {
      await page.run(OPEN_AND_WRITE);
      await page.run(`void (await fetch("/logout"))`);
      await page.until(`ask("cleared").length`);
      await page.start(`(faults.writes = 0, ask("call", "INCR", "b"))`);
      await page.until("faults.writes < 0");
      await page.recover();
      t.equal(await page.outcome(), "done");
      t.equal(await page.reopenAndRead(), [null, "1"]);
    });

    for (const [cause, report, cleared, a] of [
      ["a deletion", "0", ["deleted"], null],
      ["corruption", REPORT_DAMAGE, [], "1"],
    ]) {
      scenario(`a write on a connection that ${cause} has ended without an event settles`, async (t, page) => {
        await page.run(OPEN_AND_WRITE);
        await page.run("faults.disconnect(connections[0])");
        await page.run(
          `new Promise((done) => (indexedDB.deleteDatabase("cachelet:" + name).onsuccess = () => done()))`,
        );
        await page.start(`(${report}, ask("call", "SET", "b", "2").then(() => ask("durable")))`);
        // Only the probe's request is told about the corruption.
        await page.run("faults.stall()");
        await page.until("faults.probes");
        await page.run(`(${STOP_REPORTING}, faults.stall())`);
        t.equal([await page.outcome(), await page.run(`ask("cleared")`)], ["done", cleared]);
        t.equal(await page.reopenAndRead(), [a, a && "2"]);
      });
    }

    scenario("a slow write is not failed, however long it takes", async (t, page) => {
      await page.run("open_(name)");
      await page.run(`{
        const objects = connections[0].transaction("objects", "readwrite").objectStore("objects");
        const spin = () => window.isFast || (objects.count("a").onsuccess = spin);
        spin();
      }`);
      await page.start(`store.write([{ kind: "put", name: "a", bytes: bytesOf(3) }], true)`);
      for (let stalls = 1; stalls <= 8; stalls++) {
        await page.run("faults.stall()");
        await page.until(`connections.length > ${stalls}`);
      }
      await page.run("(window.isFast = true)");
      t.equal(await page.outcome(), "done");
      t.equal(await page.run(`(faults.stall(), await store.get("a")).length`), 3);
      await page.run("store.close()");
      await page.checkAllClosed();
    });

    scenario("a write fails while the browser answers nothing, and later ones succeed", async (t, page) => {
      await page.run(OPEN_AND_WRITE);
      await page.start(`(faults.opens = Infinity, faults.disconnect(connections[0]), ask("call", "SET", "b", "2"))`);
      const outcome = await page.stallUntilOutcome();
      t.ok(/^StorageError: .*did not open the database within 75 s$/.test(String(outcome)), outcome);
      await page.run("(faults.opens = 0, faults.resume())");
      await page.until(`(await attempt(() => ask("durable"))) === "done"`);
      t.equal(await page.reopenAndRead(), ["1", "2"]);
    });

    scenario("a read fails if its value is never delivered", async (t, page) => {
      await page.run(`open_(name).then(() => put("a", 3))`);
      await page.start(`(faults.dropsValues = true, store.get("a"))`);
      // A later write completes after the read's transaction.
      await page.run(`put("b", 3)`);
      t.equal(
        await page.stallUntilOutcome(),
        `StorageError: IndexedDB "${page.name}": the browser did not deliver a value within 75 s`,
      );
    });

    scenario("a transaction that completes without its results fails", async (t, page) => {
      await page.run("open_(name)");
      await page.run(`void (IDBObjectStore.prototype.getAllKeys = () => ({
        get result() { throw new DOMException("The request has not finished", "InvalidStateError"); },
      }))`);
      t.equal(
        await page.run("attempt(() => open_(name, { takeOver: true }))"),
        `StorageError: IndexedDB "${page.name}" is closed`,
      );
    });

    scenario("an unanswered lock request fails, and a late lock is released", async (t, page) => {
      await page.run(`void (navigator.locks.request = (...args) => new Promise((resolve) => {
        delete navigator.locks.request;
        faults.postponed.push(() => { const over = navigator.locks.request(...args); resolve(over); return over; });
      }))`);
      await page.start("open_(name)");
      t.equal(
        await page.stallUntilOutcome(),
        `StorageError: IndexedDB "${page.name}": the browser did not respond to the lock request within 75 s`,
      );
      await page.run("faults.resume().then(() => navigator.locks.query())");
      t.equal(await page.run("attempt(() => open_(name))"), "done");
    });

    scenario("close() ends if the release of the lock is never confirmed", async (t, page) => {
      await page.run("open_(name)");
      await page.start("(navigator.locks.query = () => new Promise(() => {}), store.close())");
      t.equal(await page.stallUntilOutcome(), "done");
    });
  };
