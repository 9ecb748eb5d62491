// What holds among tabs that share a keyspace.
//
// Counters tell: each tab increments one without pause and keeps what it was acknowledged and what it was told is unknown. Whatever
// happens to leaders, the counter is no less than all that was acknowledged, and no more than that and the unknown.
import { whileHeld } from "../hold.mjs";
import { sleep } from "../../support/wait.mjs";
import { caching } from "./caching.mjs";
import { engines } from "./engines.mjs";
import { failover } from "./failover.mjs";
import { largeStores } from "./large-stores.mjs";
import { logout } from "./logout.mjs";
import { TabPool } from "./pool.mjs";

const median = (times) => times.slice().sort((a, b) => a - b)[times.length >> 1];
const shown = (times) => `median ${median(times).toFixed(0)}, longest ${Math.max(...times).toFixed(0)} of ${times.length}`;

/** When it is asked what the pages are at, in milliseconds. */
const LONG = 15_000;

/** How long a test may take: ten tabs at once are ten programs, on a machine that may have others to run. */
const MOST = 150_000;

/** What each page is at: a page that does not answer is told from one that waits for others. */
const states = (pages) =>
  Promise.all(
    pages.map(async (page, index) => {
      const state = page.evaluate(async () => {
        const { held, pending } = await navigator.locks.query();
        const names = (locks) => locks.map(({ name, mode }) => `${name} ${mode}`);
        return JSON.stringify({ me: window.me, joined: !!window.db, leads: window.db?.isLeader, held: names(held), pending: names(pending) });
      });
      const told = await Promise.race([state, sleep(2000).then(() => "no answer")]).catch((error) => error.message);
      return `page ${index} at ${page.url()}: ${told}`;
    }),
  );

/** Has a hidden tab ask a leader that hangs. */
export async function replacedByHidden(t, { leader, other, hide }) {
  await hide();
  await t.until(() => other.evaluate(() => document.hidden), "it is not hidden");
  t.equal(await other.evaluate(() => window.call("INCR", "n")), { value: 1 });
  let isHeld = true;
  const held = leader.evaluate(() => window.hold(6000)).then(() => (isHeld = false));
  const { ms, value } = await whileHeld(() => other.evaluate(async () => {
    const begun = performance.now();
    const { value } = await window.call("INCR", "n");
    return { value, ms: performance.now() - begun };
  }));
  t.equal([value, isHeld], [2, true], `after ${ms} ms`);
  console.log(`  a hidden tab took ${ms.toFixed(0)} ms to replace a leader that hangs`);
  await held;
}

export function tabs({ context, url, clear, crash, only = [] }) {
  return (add) => {
    let last = 0;
    let opened;
    const pool = new TabPool(context);
    const test = (name, body) => {
      if (only.length > 0 && !only.some((word) => name.includes(word))) return;
      add(name, async (t) => {
        const begun = performance.now();
        opened = [];
        const pages = opened;
        const late = setTimeout(() => void states(pages).then((told) => console.log(`  ${name} takes long:\n    ${told.join("\n    ")}`)), LONG);
        try {
          await body(t, `tabs ${++last}`);
        } finally {
          clearTimeout(late);
          await pool.release(pages);
          console.log(`  ${name}: ${((performance.now() - begun) / 1000).toFixed(1)} s`);
        }
      }, MOST);
    };
    /** A page that has opened the keyspace. */
    const tab = async (name, options, path = "", isNew = false) => {
      const page = await (isNew ? pool.open(url + path) : pool.take(url + path));
      opened.push(page);
      if (name) await page.evaluate(([name, options]) => window.join(name, options), [name, options]);
      return page;
    };
    const several = async (count, name, options) => {
      const pages = [];
      for (let i = 0; i < count; i++) pages.push(await tab(name, options));
      return pages;
    };
    const call = (page, ...args) => page.evaluate((args) => window.call(...args), args);
    const leads = (page) => page.evaluate(() => window.db.isLeader);
    const leaderOf = async (pages) => {
      const all = await Promise.all(pages.map(leads));
      return pages.filter((_, index) => all[index]);
    };
    /** Time from a command to its reply, in the page's own milliseconds. */
    const timed = (page, ...args) =>
      page.evaluate(async (args) => {
        const begun = performance.now();
        const outcome = await window.call(...args);
        return { ...outcome, ms: performance.now() - begun };
      }, args);
    const counters = (pages, key) => Promise.all(pages.map((page) => page.evaluate((key) => window.count(key), key)));
    /** Waits until each page's counter has had more increments acknowledged. */
    const progress = async (t, pages) => {
      for (const page of pages) {
        const acknowledged = () => page.evaluate(() => window.counting.told.acknowledged);
        const target = (await acknowledged()) + 20;
        await t.until(async () => (await acknowledged()) >= target, "a counter has stopped");
      }
    };
    const stopped = (pages) => Promise.all(pages.map((page) => page.evaluate(() => window.counting.stop())));
    const exact = async (t, page, key, told) => {
      const value = Number((await call(page, "GET", key)).value);
      const acknowledged = told.reduce((sum, one) => sum + one.acknowledged, 0);
      const unknown = told.reduce((sum, one) => sum + one.unknown, 0);
      for (const one of told) t.equal(one.others, []);
      t.ok(value >= acknowledged && value <= acknowledged + unknown, `${key} is ${value}, with ${acknowledged} acknowledged and ${unknown} unknown`);
      return { value, acknowledged, unknown };
    };

    const app = (name, options) => tab(name, options, "app/");
    /** For a test that depends on when the document was loaded. */
    const newApp = (name, options) => tab(name, options, "app/", true);
    for (const group of [engines, caching, logout, largeStores, failover]) group({ test, app, newApp, call, leads, clear, crash });

    test("all see each other's writes, whoever leads", async (t, name) => {
      const pages = await several(3, name);
      t.equal(await Promise.all(pages.map(leads)), [true, false, false]);
      for (const [index, page] of pages.entries()) t.equal(await call(page, "SET", `from ${index}`, `é${index}`), { value: "OK" });
      for (const page of pages) t.equal(await call(page, "MGET", "from 0", "from 1", "from 2"), { value: ["é0", "é1", "é2"] });
      t.equal((await call(pages[1], "INCR", "from 0")).error, "ReplyError");
    });

    test("replies come as they do in one tab: bytes, maps, big integers, errors in pipelines", async (t, name) => {
      const [, page] = await several(2, name);
      const seen = await page.evaluate(async () => {
        const { db } = window;
        await db.set("bytes", new Uint8Array([0, 255, 13, 10]));
        const bytes = db.binary().get("bytes");
        const text = db.get("missing");
        await db.set("big", "9007199254740993");
        await db.hset("hash", { a: "1", b: "2" });
        const piped = await db.pipeline().get("big").incr("hash").incr("big").exec({ keepErrors: true });
        return [[...(await bytes)], await text, String(await db.incr("big")), { ...(await db.hgetall("hash")) }, piped[1].code, String(piped[2]), (await db.set("large", "x".repeat(3 << 20)), (await db.get("large")).length)];
      });
      t.equal(seen, [[0, 255, 13, 10], null, "9007199254740995", { a: "1", b: "2" }, "WRONGTYPE", "9007199254740994", 3 << 20]);
    });

    test("sessions are apart: databases, transactions and watches of a tab are its own", async (t, name) => {
      const [leader, page] = await several(2, name);
      const seen = await page.evaluate(async () => {
        const { db } = window;
        const other = db.client();
        await other.select(3);
        await other.set("k", "three");
        await db.watch("w");
        const first = await db.multi().set("w", "1").get("w").exec();
        await db.watch("w");
        await other.select(0);
        await other.set("w", "other");
        const second = await db.multi().set("w", "2").exec();
        return [await db.get("k"), first, second, await db.get("w")];
      });
      t.equal(seen, [null, ["OK", "1"], null, "other"]);
      t.equal(await call(leader, "GET", "w"), { value: "other" });
    });

    test("subscriptions and waits cross tabs, and live on when the leader is closed", async (t, name) => {
      const pages = await several(3, name);
      const [leader, listener, talker] = pages;
      await listener.evaluate(async () => {
        window.heard = [];
        await window.db.subscribe("news", ({ message }) => window.heard.push(message));
        window.popped = window.outcome(window.db.blpop("queue", 0));
      });
      t.equal(await call(talker, "PUBLISH", "news", "one"), { value: 1 });
      await leader.close({ runBeforeUnload: false });
      const told = await talker.evaluate(async () => {
        for (let tries = 0; tries < 1500; tries++) {
          // On a slow machine the next leader may be taken for one that hangs: what was on its way then may have come.
          const { value, error } = await window.call("PUBLISH", "news", "two");
          if (value === 1) return tries;
          if (error && error !== "InterruptedError") throw new Error(error);
          await new Promise((done) => setTimeout(done, 20));
        }
      });
      t.ok(told !== undefined, "nobody listens any more");
      t.equal(await call(talker, "RPUSH", "queue", "job"), { value: 1 });
      t.equal(await listener.evaluate(() => window.popped), { value: ["queue", "job"] });
      await listener.waitForFunction(() => window.heard.includes("two"));
      t.equal(await listener.evaluate(() => [...new Set(window.heard)]), ["one", "two"]);
      t.equal(await call(talker, "LLEN", "queue"), { value: 0 });
    });

    test("a wait that is given up leaves its queue in the leader, and one whose tab is gone takes nothing", async (t, name) => {
      const [leader, waiter, gone] = await several(3, name);
      t.equal((await waiter.evaluate(() => window.outcome(window.db.blpop("queue", 0, { signal: AbortSignal.timeout(50) })))).error, "TimeoutError");
      const blocked = (count) => t.until(async () => (await call(leader, "INFO", "clients")).value.includes(`blocked_clients:${count}`), `expected ${count} blocked clients`);
      await blocked(0);
      await gone.evaluate(() => void window.outcome(window.db.blpop("queue", 0)));
      await blocked(1);
      await gone.close();
      await blocked(0);
      t.equal(await call(leader, "RPUSH", "queue", "job"), { value: 1 });
      t.equal(await call(leader, "LLEN", "queue"), { value: 1 });
    });

    test("selected database and watched keys outlive the leader: the watch breaks", async (t, name) => {
      const [leader, page] = await several(2, name);
      await page.evaluate(async () => {
        await window.db.select(2);
        await window.db.set("k", "two");
        await window.db.watch("k");
      });
      await leader.close();
      t.equal(await page.evaluate(() => window.db.multi().set("k", "lost").exec()), null);
      t.equal(await call(page, "GET", "k"), { value: "two" });
      t.equal(await page.evaluate(() => window.db.multi().set("k", "kept").exec()), ["OK"]);
    });

    test("an open transaction goes on under another leader", async (t, name) => {
      const [leader, page] = await several(2, name);
      t.equal(await call(page, "MULTI"), { value: "OK" });
      t.equal(await call(page, "INCR", "n"), { value: "QUEUED" });
      await leader.close();
      t.equal(await call(page, "INCR", "n"), { value: "QUEUED" });
      t.equal(await call(page, "EXEC"), { value: [1, 2] });
    });

    test("ten tabs at once elect one leader", async (t, name) => {
      const pages = await Promise.all(Array.from({ length: 10 }, () => tab()));
      await Promise.all(pages.map((page) => page.evaluate((name) => window.join(name), name)));
      t.equal((await leaderOf(pages)).length, 1);
      await Promise.all(pages.map((page) => page.evaluate(() => Promise.all(Array.from({ length: 50 }, () => window.db.incr("n"))))));
      t.equal(await call(pages[0], "GET", "n"), { value: "500" });
    });

    test("a tab that is held up while it opens the store follows whoever took it meanwhile", async (t, name) => {
      const [slow, other] = await several(2);
      const joined = slow.evaluate((name) => {
        const { open } = IDBFactory.prototype;
        IDBFactory.prototype.open = function (...args) {
          IDBFactory.prototype.open = open;
          const request = open.apply(this, args);
          request.addEventListener("success", () => window.hold(3500));
          return request;
        };
        return window.outcome(window.join(name));
      }, name);
      t.equal((await whileHeld(() => other.evaluate((name) => window.outcome(window.join(name)), name))).error, undefined);
      t.equal((await joined).error, undefined);
      t.equal(await call(slow, "INCR", "n"), { value: 1 });
      t.equal(await call(other, "INCR", "n"), { value: 2 });
    });

    test("a tab that hears of the leader before it holds its own lock reaches it all the same", async (t, name) => {
      await several(1, name);
      const [page] = await several(1);
      await page.evaluate((name) => {
        const { locks } = navigator;
        const request = locks.request.bind(locks);
        const heard = new Promise((done) => (window.grantLock = done));
        locks.request = async (lock, ...rest) => {
          if (/:[0-9a-f]{8}-/.test(lock)) await heard;
          return request(lock, ...rest);
        };
        window.joined = window.join(name);
      }, name);
      // It asks who leads, and all hear the answer.
      await several(1, name);
      t.equal(await page.evaluate(() => (window.grantLock(), window.joined)), false);
      t.equal(await call(page, "INCR", "n"), { value: 1 });
    });

    test("leaders closed while all write: nothing acknowledged is lost, nothing happens twice", async (t, name) => {
      const pages = await several(4, name);
      const told = [];
      const key = "n";
      await counters(pages, key);
      const times = [];
      while (pages.length > 1) {
        await progress(t, pages);
        const [leader] = await leaderOf(pages);
        pages.splice(pages.indexOf(leader), 1);
        // What it was promised stands in the storage that pages of an origin share.
        const me = await leader.evaluate(() => window.me);
        await leader.close();
        const begun = performance.now();
        await call(pages[0], "PING");
        times.push(performance.now() - begun);
        const [acknowledged, unknown] = (await pages[0].evaluate((item) => localStorage.getItem(item), `${key} ${me}`)).split(" ").map(Number);
        // One more may have been acknowledged, or not, when it ended.
        told.push({ acknowledged, unknown: unknown + 1, others: [] });
      }
      await progress(t, pages);
      const rest = await stopped(pages);
      t.equal(rest[0].unknown, 0);
      const { value, acknowledged, unknown } = await exact(t, pages[0], key, [...told, ...rest]);
      console.log(`  leaders closed: ${value} increments, ${acknowledged} acknowledged, at most ${unknown} unknown; first reply after ${shown(times)} ms`);
    });

    test("takeover after a close", async (t, name) => {
      const pages = await several(2, name);
      const times = [];
      for (let round = 0; round < 2; round++) {
        const [leader] = await leaderOf(pages);
        pages.splice(pages.indexOf(leader), 1);
        pages.push(await tab(name));
        // From the last reply of the old leader to the first of the new one.
        await pages[0].evaluate(() => {
          window.gap = 0;
          window.stop = false;
          window.running = (async () => {
            for (let last = performance.now(); !window.stop; ) {
              await window.outcome(window.db.incr("n"));
              const now = performance.now();
              window.gap = Math.max(window.gap, now - last);
              last = now;
            }
          })();
        });
        await sleep(100);
        await leader.close();
        await pages[0].waitForFunction(() => window.db.isLeader);
        await sleep(50);
        times.push(await pages[0].evaluate(async () => ((window.stop = true), await window.running, window.gap)));
      }
      console.log(`  takeover after a close: ${shown(times)} ms without a reply`);
    });

    test("takeover from a leader that is held up, before it goes on; then it writes nothing", async (t, name) => {
      const pages = await several(2, name);
      const times = [];
      for (let round = 0; round < 2; round++) {
        const [leader] = await leaderOf(pages);
        const other = pages.find((page) => page !== leader);
        let isHeld = true;
        const held = leader
          .evaluate(() => {
            const { db } = window;
            window.hold(4000);
            // Before anything else can tell it.
            return window.outcome(db.incr("n"));
          })
          .finally(() => (isHeld = false));
        const first = await whileHeld(() => timed(other, "INCR", "n"));
        t.ok(isHeld, "it went on before another took its place");
        times.push(first.ms);
        t.equal(first.value, 2 * round + 1);
        t.equal(await held, { value: 2 * round + 2 });
        t.equal(await Promise.all([leads(leader), leads(other)]), [false, true]);
        t.equal(await call(leader, "GET", "n"), { value: String(2 * round + 2) });
      }
      console.log(`  takeover from a leader that is held up: ${shown(times)} ms to the reply of the first command`);
    });

    test("a leader that was held up in the middle of its writes is the leader no more: what it had not stored never happened", async (t, name) => {
      const [leader, other] = await several(2, name, { config: { appendfsync: "everysec" } });
      t.equal(await call(leader, "SET", "k", "before"), { value: "OK" });
      await leader.evaluate(() => window.db.durable());
      let isHeld = true;
      const held = leader.evaluate(async () => {
        // An idle leader would first check its lock.
        await window.db.ping();
        // In its engine at once, in its store not before it goes on.
        const lost = window.outcome(window.db.set("k", "lost").then(() => window.db.durable()));
        window.hold(3500);
        return lost;
      }).finally(() => (isHeld = false));
      t.equal(await whileHeld(() => call(other, "SET", "k", "after")), { value: "OK" });
      t.ok(isHeld, "the blocked leader's pending write held up the other tab");
      const lost = await held;
      t.ok(lost.error === "InterruptedError" || lost.error === "StorageError", JSON.stringify(lost));
      t.equal(await call(leader, "GET", "k"), { value: "after" });
      t.equal(await call(other, "GET", "k"), { value: "after" });
    });

    test("whoever lost its store without hearing of it writes nothing: the database refuses the whole write", async (t, name) => {
      const [first, second] = await several(2);
      await first.evaluate((name) => window.openStore(name), name);
      const held = first.evaluate(() => {
        const put = (name) => ({ kind: "put", name, bytes: new Uint8Array([1]) });
        window.hold(800);
        // In the same turn: that its lock was stolen it cannot know.
        return window.outcome(window.store.write([put("a"), put("b")], true));
      });
      await whileHeld(() => second.evaluate((name) => window.openStore(name, { takeOver: true }), name));
      t.equal((await held).error, "StorageTakenError");
      t.equal(await second.evaluate(() => window.store.list("")), []);
      t.equal(await second.evaluate(() => window.outcome(window.store.write([{ kind: "put", name: "c", bytes: new Uint8Array([1]) }], true).then(() => window.store.list("")))), { value: ["c"] });
    });

    test("a leader that crashes while all write: what was acknowledged is there", async (t, name) => {
      const pages = await several(3, name);
      await counters(pages, "n");
      await progress(t, pages);
      const [leader] = await leaderOf(pages);
      pages.splice(pages.indexOf(leader), 1);
      const me = await leader.evaluate(() => window.me);
      await crash(leader);
      const begun = performance.now();
      await call(pages[0], "PING");
      const ms = performance.now() - begun;
      await progress(t, pages);
      const rest = await stopped(pages);
      const kept = (await pages[0].evaluate((item) => localStorage.getItem(item), `n ${me}`)) ?? "0 0";
      const [acknowledged] = kept.split(" ").map(Number);
      const value = Number((await call(pages[0], "GET", "n")).value);
      const sure = rest.reduce((sum, one) => sum + one.acknowledged, acknowledged);
      for (const one of rest) t.equal(one.others, []);
      t.ok(value >= sure, `${value} of ${sure}`);
      console.log(`  a leader crashed: first reply after ${ms.toFixed(0)} ms; ${value} increments, ${sure} known to be acknowledged`);
    });

    test("what a leader published and did not answer is not published twice: it is reported", async (t, name) => {
      const [leader, other] = await several(2, name);
      t.equal(await call(other, "PING"), { value: "PONG" });
      const held = leader.evaluate(() => window.hold(3500));
      const outcomes = await whileHeld(() => other.evaluate(() => Promise.all([window.call("PUBLISH", "c", "m"), window.call("SET", "k", "v"), window.call("GET", "k"), window.call("BLPOP", "none", "0.01")])));
      t.equal(outcomes.map(({ error, command, value }) => [error, command, value]), [["InterruptedError", "PUBLISH", undefined], [undefined, undefined, "OK"], [undefined, undefined, "v"], [undefined, undefined, null]]);
      await held;
      t.equal(await call(leader, "GET", "k"), { value: "v" });
    });

    test("a listener that does not listen does not fill the leader's memory", async (t, name) => {
      const [leader, listener] = await several(2, name);
      await listener.evaluate(() => {
        let count = 0;
        let onSubscribe;
        window.renewed = new Promise((resolve) => (onSubscribe = () => ++count === 2 && resolve()));
        return window.db.subscribe("flood", () => {}, { onSubscribe }).then(() => {});
      });
      const held = listener.evaluate(() => window.hold(4000));
      const published = await whileHeld(() => leader.evaluate(async () => {
        const block = "x".repeat(1 << 20);
        const counts = [];
        for (let i = 0; i < 48; i++) counts.push(await window.db.publish("flood", block));
        return counts;
      }));
      // Redis' limit for listeners, 32 MB, ends it.
      t.equal([published[0], published.at(-1)], [1, 0]);
      await held;
      await listener.evaluate(() => window.renewed);
      t.equal(await call(leader, "PUBLISH", "flood", "x"), { value: 1 });
      t.equal(await call(listener, "PING"), { value: "PONG" });
    });

    test("a damaged store is refused in each tab, by what is damaged", async (t, name) => {
      const [page] = await several(1, name);
      await page.evaluate(async (name) => {
        await window.db.set("k", "v");
        await window.db.close();
        const db = await new Promise((done) => (indexedDB.open(`cachelet:${name}`).onsuccess = ({ target }) => done(target.result)));
        const objects = db.transaction("objects", "readwrite").objectStore("objects");
        const keys = await new Promise((done) => (objects.getAllKeys().onsuccess = ({ target }) => done(target.result)));
        const manifest = keys.find((key) => key.startsWith("manifest"));
        await new Promise((done) => (objects.put(new Uint8Array([1, 2, 3]), manifest).onsuccess = done));
        db.close();
      }, name);
      for (let i = 0; i < 2; i++) {
        const outcome = await page.evaluate((name) => window.outcome(window.join(name)), name);
        t.equal(outcome.error, "StorageError");
        t.ok(/manifest/.test(outcome.message), outcome.message);
      }
      t.equal((await page.evaluate((name) => window.outcome(window.join(name, { recover: "salvage" })), name)).value, true);
    });

    test("a storm of reloads", async (t, name) => {
      const pages = await several(4, name);
      const steady = pages[3];
      await counters([steady], "n");
      for (let round = 0; round < 5; round++) {
        await Promise.all(
          pages.slice(0, 3).map(async (page, index) => {
            await sleep(index * 40);
            await page.reload();
            await page.evaluate((name) => window.join(name), name);
            await page.evaluate(() => window.db.incr("reloads"));
          }),
        );
      }
      const told = await stopped([steady]);
      await exact(t, steady, "n", told);
      t.equal(await call(steady, "GET", "reloads"), { value: "15" });
      t.equal((await leaderOf(pages)).length, 1);
      console.log(`  reloads: slowest increment ${told[0].slowest.toFixed(0)} ms`);
    });

    test("a store that another program has open is refused; a client that is closed lets go", async (t, name) => {
      const [first] = await several(1);
      await first.evaluate(async (name) => void (await window.openPlain(name)), name);
      const second = await tab();
      t.equal((await second.evaluate((name) => window.outcome(window.join(name)), name)).error, "StorageTakenError");
      await first.evaluate(() => window.plain.set("k", "plain"));
      await first.evaluate(() => window.plain.close());
      t.equal((await second.evaluate((name) => window.outcome(window.join(name)), name)).value, true);
      t.equal(await call(second, "GET", "k"), { value: "plain" });
      await second.evaluate(() => window.db.close());
      t.equal((await first.evaluate((name) => window.outcome(window.join(name)), name)).value, true);
      t.equal((await call(second, "GET", "k")).error, "ClosedError");
    });

    test("what was closed is free at once: a plain store, and a shared one", async (t, name) => {
      const [first, second] = await several(2);
      const told = await first.evaluate(async (name) => {
        const told = [];
        for (let round = 0; round < 20; round++) {
          told.push(await window.outcome(window.join(name)), await window.outcome(window.db.close()));
          told.push(await window.outcome(window.openPlain(name).then(() => window.plain.close())));
        }
        return told.filter(({ error }) => error);
      }, name);
      t.equal(told, []);
      for (let round = 0; round < 10; round++) {
        for (const page of [first, second]) {
          const opened = await page.evaluate((name) => window.outcome(window.openPlain(name).then(() => window.plain.close())), name);
          t.equal(opened.error, undefined, opened.message);
          t.equal((await page.evaluate((name) => window.outcome(window.join(name).then(() => window.db.close())), name)).error, undefined);
        }
      }
    });

    test('with ifDeleted: "restore", tabs go on when the site data is deleted, and their data is written again', async (t, name) => {
      const [leader, other] = await several(2, name, { ifDeleted: "restore" });
      t.equal(await call(other, "SET", "a", "1"), { value: "OK" });
      await clear(leader);
      t.equal(await call(other, "SET", "b", "2"), { value: "OK" });
      t.equal(await call(leader, "MGET", "a", "b"), { value: ["1", "2"] });
      t.equal(await leads(leader), true);
      await clear(leader);
      await other.evaluate(() => window.db.durable());
      await crash(leader);
      t.equal(await call(other, "MGET", "a", "b"), { value: ["1", "2"] });
    });

    test("a leader whose store cannot be opened again steps down", async (t, name) => {
      const [leader, other] = await several(2, name);
      t.equal(await call(other, "SET", "a", "1"), { value: "OK" });
      await leader.evaluate(() => {
        IDBFactory.prototype.open = () => {
          throw new DOMException("not now", "UnknownError");
        };
        window.connections.forEach((db) => db.close());
      });
      const first = await call(other, "SET", "b", "2");
      t.ok(first.value === "OK" || first.error === "InterruptedError", JSON.stringify(first));
      await t.until(() => leads(other), "it does not lead");
      t.equal(await call(leader, "SET", "b", "3"), { value: "OK" });
      t.equal(await call(other, "MGET", "a", "b"), { value: ["1", "3"] });
    });

    test("a leader that hangs is replaced before it goes on by a tab that is hidden, too", async (t, name) => {
      const [leader, other] = await several(2, name);
      if (!leader.show) t.skip("Playwright has every page believe that it is seen; see frozen.mjs");
      await replacedByHidden(t, { leader, other, hide: () => (other.hide ? other.hide() : leader.show()) });
    });

    test("a page alone that is left has what it was told a moment ago", async (t, name) => {
      const [page] = await several(1);
      for (const key of ["a", "b"]) {
        // Chromium may drop the last write while an earlier one is being stored, such as the manifest of a new store.
        await page.evaluate(async (name) => (await window.openPlain(name), window.plain.incr("visits"), window.plain.durable()), name);
        const loaded = page.waitForEvent("load");
        await page.evaluate((key) => void setTimeout(() => (window.plain.set(key, "v"), location.reload())), key);
        await loaded;
      }
      const seen = await page.evaluate(async (name) => (await window.openPlain(name), window.plain.mget("a", "b")), name);
      t.equal(seen, ["v", "v"]);
    });

    test("workers share it, too", async (t, name) => {
      const [page] = await several(1, name);
      const seen = await page.evaluate(async (name) => {
        const asked = (port) => {
          let last = 0;
          return (...message) =>
            new Promise((done) => {
              const id = ++last;
              const listen = ({ data }) => {
                if (data[0] !== id) return;
                port.removeEventListener("message", listen);
                done(data[1]);
              };
              port.addEventListener("message", listen);
              port.postMessage([id, ...message]);
            });
        };
        const dedicated = asked(new Worker("/worker.js"));
        const shared = new SharedWorker("/worker.js");
        shared.port.start();
        const third = asked(shared.port);
        const joined = [await dedicated("join", name), await third("join", name)];
        await dedicated("SET", "k", "worker");
        return [...joined, await third("APPEND", "k", "s"), await window.db.get("k")];
      }, name);
      t.equal(seen, [false, false, 7, "workers"]);
      await page.evaluate(() => window.db.close());
    });

    test("what a command costs", async (t, name) => {
      const [leader, other] = await several(2, name);
      const figures = [];
      for (const command of ["get", "set"]) {
        for (const [who, page] of [["leader", leader], ["other", other]]) {
          const us = await page.evaluate(([command]) => window.latency(command, 100), [command]);
          t.equal(await call(page, "GETDEL", "latency"), { value: command === "set" ? "value" : null });
          figures.push(`${command} ${who} ${us.toFixed(0)}`);
        }
      }
      console.log(`  microseconds, mean of 100 one after the other: ${figures.join(", ")}`);
    });
  };
}
