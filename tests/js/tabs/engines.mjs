// When a tab loads its engine, and how tabs with different engines and releases share a database.
export function engines({ test, app, call, leads }) {
  const join = (page, name, options) =>
    page.evaluate(([name, options]) => window.outcome(window.join(name, options)), [name, options]);
  const leaders = (...pages) => Promise.all(pages.map(leads));
  const close = (page) => page.evaluate(() => window.db.close());

  test("a follower reads without an engine, and loads one in time to take over offline", async (t, name) => {
    const [leader, follower] = [await app(name), await app()];
    await call(leader, "SET", "k", "v");
    const seen = await follower.evaluate(async (name) => {
      const { compileStreaming } = WebAssembly;
      WebAssembly.compileStreaming = (source) => (window.compiling = compileStreaming(source));
      const { fetch } = window;
      let fetches = 0;
      window.fetch = (...args) => (fetches++, fetch(...args));
      await window.join(name);
      const atOpen = fetches;
      return [atOpen, await window.db.get("k")];
    }, name);
    t.equal(seen, [0, "v"]);
    await t.until(() => follower.evaluate(async () => !!(await window.compiling)), "the engine is not loaded");
    await follower.evaluate(() => void (window.fetch = () => Promise.reject(new TypeError("offline"))));
    await leader.close();
    await t.until(() => leads(follower), "it did not take over");
    t.equal(await call(follower, "APPEND", "k", "w"), { value: 2 });
  });

  test("a leader opens its store while its engine is loading, and is not replaced meanwhile", async (t, name) => {
    const [slow, other] = [await app(), await app()];
    await slow.evaluate((name) => {
      const { fetch } = window;
      const allowed = new Promise((resolve) => (window.allowFetch = resolve));
      window.fetch = (...args) => allowed.then(() => fetch(...args));
      window.joined = window.join(name);
    }, name);
    const hasStore = async (name) =>
      (await navigator.locks.query()).held.some((lock) => lock.name === `cachelet:${name}`);
    await t.until(() => slow.evaluate(hasStore, name), "the store is not open");
    // These announcements span more time than a silent leader is given.
    await other.evaluate(async (name) => {
      const channel = new BroadcastChannel(`cachelet-tabs:${name}`);
      let count = 0;
      const heard = new Promise(
        (done) => (channel.onmessage = ({ data }) => data.say === "lead" && ++count === 6 && done()),
      );
      window.setClockRate(1 / 2);
      window.joined = window.join(name);
      await heard;
      window.setClockRate(1 / 10);
    }, name);
    await slow.evaluate(() => (window.allowFetch(), window.joined));
    await other.evaluate(() => window.joined);
    t.equal(await leaders(slow, other), [true, false]);
  });

  test("a tab without an engine follows, and reports the missing file when it has to lead", async (t, name) => {
    const [leader, page] = [await app(name), await app()];
    await page.evaluate(() => void (window.fetch = async () => new Response("", { status: 404 })));
    t.equal((await join(page, name)).error, undefined);
    t.equal(await call(page, "INCR", "n"), { value: 1 });
    await close(leader);
    t.ok(/cannot load the WebAssembly file .*status 404/.test((await call(page, "GET", "n")).message));
    await page.evaluate(() => void (window.fetch = () => Promise.reject(new TypeError("offline"))));
    t.ok(/WebAssembly file from .*cachelet\.wasm .*offline/.test((await call(page, "GET", "n")).message));
    await join(leader, name);
    t.equal(await call(page, "GET", "n"), { value: "1" });
  });

  test("a full tab replaces a slim leader without interrupting it, and leads when a slim tab cannot", async (t, name) => {
    const slim = [await app(name, { build: "slim" }), await app(name, { build: "slim", recover: "empty" })];
    t.equal(await leaders(...slim), [true, false]);
    for (const page of slim)
      await page.evaluate(() => {
        const count = async (total) => (window.isDone ? total : count((await window.db.incr("n"), total + 1)));
        window.counted = count(0);
      });
    const first = await app(name);
    t.equal(await call(first, "XADD", "stream", "1-1", "field", "value"), { value: "1-1" });
    t.equal(await leaders(first, ...slim), [true, false, false]);
    const counts = await Promise.all(slim.map((page) => page.evaluate(() => ((window.isDone = true), window.counted))));
    t.equal(await call(first, "GET", "n"), { value: String(counts[0] + counts[1]) });
    // Both slim tabs are ahead of this one in the queue.
    const second = await app(name);
    await close(first);
    for (const page of slim) t.equal(await call(page, "XLEN", "stream"), { value: 1 });
    t.equal(await leads(second), true);
    await Promise.all([close(slim[1]), close(second)]);
    t.equal((await call(slim[0], "GET", "n")).error, "StorageError");
  });

  test("unknown messages are ignored", async (t, name) => {
    const page = await app();
    const seen = await page.evaluate(async (name) => {
      const channel = new BroadcastChannel(`cachelet-tabs:${name}`);
      const [leader, follower] = [await window.openBuild(name), await window.openBuild(name)];
      for (const notice of [null, 7, { say: "something new" }]) channel.postMessage(notice);
      const { postMessage } = BroadcastChannel.prototype;
      BroadcastChannel.prototype.postMessage = function (message) {
        if (Array.isArray(message)) for (const unknown of [null, ["something new"]]) postMessage.call(this, unknown);
        postMessage.call(this, message);
      };
      const count = await follower.incr("n");
      await Promise.all([follower.close(), leader.close()]);
      return count;
    }, name);
    t.equal(seen, 1);
  });

  test("a leader with another protocol version is reported, and is neither joined nor replaced", async (t, name) => {
    const page = await app();
    const seen = await page.evaluate(async (name) => {
      const channel = new BroadcastChannel(`cachelet-tabs:${name}`);
      const said = new Set();
      await new Promise((held) => {
        navigator.locks.request(`cachelet-tabs:${name}`, () => new Promise(held)).catch(() => said.add("stolen"));
      });
      const outcomes = [];
      for (const lead of [
        { ready: true },
        { ready: false, version: 3 },
        { ready: true, version: 3 },
        { ready: true, version: 5 },
      ]) {
        channel.onmessage = ({ data }) => {
          said.add(data.say);
          channel.postMessage({ say: "lead", term: "t", ...lead });
        };
        outcomes.push(await window.outcome(window.join(name)));
      }
      const stores = await window.indexedDB.databases();
      return [outcomes, [...said], stores.some((store) => store.name === `cachelet:${name}`)];
    }, name);
    const message = "another tab runs an incompatible version of Cachelet. Reload all tabs of this site";
    t.equal(seen, [Array(4).fill({ error: "StorageError", message }), ["who"], false]);
  });

  test("a follower with another protocol version is told so, and gets no link", async (t, name) => {
    const page = await app(name);
    const seen = await page.evaluate(async (name) => {
      const next = (channel) => new Promise((heard) => (channel.onmessage = ({ data }) => heard(data)));
      const notices = new BroadcastChannel(`cachelet-tabs:${name}`);
      notices.postMessage({ say: "who" });
      const { term, oldestFollower } = await next(notices);
      const welcomed = [];
      // The leader answers in order, so the last link is the last to be welcomed.
      let last;
      for (const version of [undefined, 3, 5, 4]) {
        const link = `link-${version}`;
        last = next(new BroadcastChannel(`cachelet-tabs:${name}:${term}:${link}`)).then(() => welcomed.push(link));
        notices.postMessage({ say: "join", term, member: link, link, undecided: [], version });
      }
      await last;
      return [oldestFollower, welcomed];
    }, name);
    t.equal(seen, [4, ["link-4"]]);
  });

  test("one page can open, close and open without waiting, as React's StrictMode does", async (t, name) => {
    const page = await app();
    const counts = await page.evaluate(async (name) => {
      const counts = [];
      for (let round = 0; round < 5; round++) {
        const closed = window.openBuild(name).then((db) => db.close());
        const db = await window.openBuild(name);
        counts.push(await db.incr("n"));
        await closed;
        void db.close();
      }
      return counts;
    }, name);
    t.equal(counts, [1, 2, 3, 4, 5]);
  });
}
