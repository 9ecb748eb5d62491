// What holds where the browser freezes tabs, as it does with those that nobody has looked at for a while.
import { checkSignedOut, signIn } from "./logout.mjs";
import { replacedByHidden } from "./suite.mjs";

const median = (times) => times.slice().sort((a, b) => a - b)[times.length >> 1];
const shown = (times) => `median ${median(times).toFixed(0)}, longest ${Math.max(...times).toFixed(0)} of ${times.length}`;

export function frozen({ browser, url, only = [] }) {
  return (add) => {
    let count = 0;
    const test = (name, body) => {
      if (only.length > 0 && !only.some((word) => name.includes(word))) return;
      add(name, async (t) => {
        const pages = [];
        /** A page that has opened the keyspace; one that is `deaf` is not told that it will be frozen. */
        const tab = async (deaf = false, path = "") => {
          const page = await browser.page(url + path);
          pages.push(page);
          if (deaf) await page.evaluate(() => document.addEventListener("freeze", (event) => event.stopImmediatePropagation(), true));
          await page.evaluate((name) => window.join(name), `frozen ${count}`);
          return page;
        };
        count++;
        try {
          await body(t, tab, `frozen ${count}`);
        } finally {
          for (const page of pages) await page.freeze(false).then(() => page.close(), () => {});
        }
      });
    };
    const call = (page, ...args) => page.evaluate((args) => window.call(...args), args);
    const leads = (page) => page.evaluate(() => window.db.isLeader);
    const timed = (page, ...args) =>
      page.evaluate(async (args) => {
        const begun = performance.now();
        const outcome = await window.call(...args);
        return { ...outcome, ms: performance.now() - begun };
      }, args);

    for (const [name, deaf] of [["a leader that is frozen", false], ["a leader that is frozen without a word", true]]) {
      test(`takeover from ${name}; it sees the new state when it thaws`, async (t, tab) => {
        let [leader, other] = [await tab(deaf), await tab(deaf)];
        const times = [];
        for (let round = 0; round < (deaf ? 4 : 5); round++) {
          t.equal(await Promise.all([leads(leader), leads(other)]), [true, false]);
          await other.show();
          await t.until(() => leader.evaluate(() => document.visibilityState === "hidden"), "it is not hidden");
          const ticks = () => leader.evaluate(() => ((window.ticks ??= 0), (window.ticking ??= setInterval(() => window.ticks++, 1)), window.ticks));
          await ticks();
          await leader.freeze(true);
          // Chromium freezes what a page hears half a second later than its timers: until then it takes a command, and cannot finish it.
          const isSettled = !deaf || round < 2;
          if (deaf && isSettled) await t.pause(600);
          const before = await ticks();
          const first = await timed(other, "INCR", "n");
          t.equal(first.value, 2 * round + 1, JSON.stringify(first));
          if (isSettled) times.push(first.ms);
          t.equal(await ticks(), before, "it was not frozen");
          await leader.freeze(false);
          // The first thing that it does.
          const next = await call(leader, "INCR", "n");
          t.equal(next, { value: 2 * round + 2 });
          t.equal(await Promise.all([leads(leader), leads(other)]), [false, true]);
          [leader, other] = [other, leader];
        }
        console.log(`  takeover from ${name}: ${shown(times)} ms to the outcome of the first command`);
      });
    }

    test("a wipe reaches tabs that were frozen: a follower with a lease, and a leader with the data in its memory", async (t, tab, name) => {
      const pages = [await tab(true, "app/"), await tab(true, "app/"), await tab(false, "app/"), await tab(false, "app/")];
      const [leader, deaf, told, active] = pages;
      await signIn(t, pages);
      for (const page of pages) await page.evaluate(() => window.setClockRate(1));
      for (const page of [told, deaf, leader]) {
        await t.until(() => page.evaluate(() => document.hidden), "it is not hidden");
        await page.evaluate(async () => {
          if (!window.db.isLeader) await window.readCached("token");
          document.addEventListener("resume", () => (window.first = Promise.all([window.call("GET", "token"), window.call("SET", "back", "1"), window.cleared.length > 0])));
        });
        await page.freeze(true);
      }
      await t.pause(600);
      t.equal(await active.evaluate(() => window.outcome(window.db.wipe().then(() => window.cleared))), { value: ["wiped"] });
      for (const page of [leader, deaf, told]) {
        await page.freeze(false);
        await t.until(() => page.evaluate(() => !!window.first), "it has not resumed");
        const [read, write, wasTold] = await page.evaluate(() => window.first);
        // Chromium goes on delivering messages for a moment after it has frozen a page.
        t.equal([read, write.error], [{ value: null }, wasTold ? undefined : "InterruptedError"]);
      }
      await checkSignedOut(t, name, pages, ["wiped"]);
    });

    test("tabs that were frozen during Clear-Site-Data share with a tab that opened after it", async (t, tab, name) => {
      const old = [await tab(true, "app/"), await tab(false, "app/")];
      await signIn(t, old);
      const fresh = await browser.page(`${url}app/`);
      try {
        for (const page of old.toReversed()) {
          await t.until(() => page.evaluate(() => document.hidden), "it is not hidden");
          await page.evaluate(() => {
            window.setClockRate(1);
            document.addEventListener("resume", () => (window.first = window.call("GET", "token")));
          });
          await page.freeze(true);
        }
        await t.pause(600);
        await fresh.evaluate((name) => fetch("/clear-site-data").then(() => window.join(name)), name);
        t.equal(await call(fresh, "INCR", "n"), { value: 1 });
        for (const page of old) {
          await page.freeze(false);
          await t.until(() => page.evaluate(() => !!window.first), "it has not resumed");
          t.equal(await page.evaluate(() => window.first), { value: null });
        }
        await checkSignedOut(t, name, old, ["deleted"]);
        for (const [index, page] of [...old, fresh].entries()) t.equal(await call(page, "INCR", "n"), { value: index + 2 });
        t.equal(await fresh.evaluate(() => window.cleared), []);
      } finally {
        await fresh.close();
      }
    });

    test("a wipe reaches a tab that returns from the back-forward cache", async (t, tab, name) => {
      const [away, active] = [await tab(false, "app/"), await tab(false, "app/")];
      await signIn(t, [away, active]);
      await away.show();
      const isAt = (path) => t.until(() => away.evaluate((path) => location.pathname === path && document.readyState === "complete", path).catch(() => false), `it is not at ${path}`);
      await away.evaluate(() => {
        addEventListener("pageshow", () => (window.first = window.call("GET", "token")));
        setTimeout(() => location.assign("/elsewhere"));
      });
      await isAt("/elsewhere");
      await active.evaluate(() => window.db.wipe());
      await away.evaluate(() => void setTimeout(() => history.back()));
      await isAt("/app/");
      t.equal(await away.evaluate(() => window.first ?? "the page was not cached"), { value: null });
      await checkSignedOut(t, name, [away, active], ["wiped"]);
    });

    test("a leader that hangs is replaced before it goes on by a tab that is hidden, too", async (t, tab) => {
      const [leader, other] = [await tab(), await tab()];
      await replacedByHidden(t, { leader, other, hide: () => leader.show() });
    });

    test("a tab that was frozen while it listened and waited goes on where it was", async (t, tab) => {
      const [frozen, other] = [await tab(), await tab()];
      await other.evaluate(() => window.db.close());
      const [leader, follower] = [frozen, await tab()];
      await follower.evaluate(async () => {
        window.heard = [];
        await window.db.subscribe("news", ({ message }) => window.heard.push(message));
        window.popped = window.outcome(window.db.blpop("queue", 0));
      });
      await leader.show();
      await t.until(() => follower.evaluate(() => document.visibilityState === "hidden"), "it is not hidden");
      await follower.freeze(true);
      t.equal(await call(leader, "PUBLISH", "news", "one"), { value: 1 });
      t.equal(await call(leader, "RPUSH", "queue", "job"), { value: 1 });
      await follower.freeze(false);
      t.equal(await follower.evaluate(() => window.popped), { value: ["queue", "job"] });
      t.equal(await call(leader, "PUBLISH", "news", "two"), { value: 1 });
      await t.until(async () => (await follower.evaluate(() => window.heard.length)) === 2, "it has not heard both");
    });

    test("a leader that is frozen takes its own waits and subscriptions up again when it is back", async (t, tab) => {
      const [leader, other] = [await tab(), await tab()];
      await leader.evaluate(async () => {
        window.heard = [];
        await window.db.subscribe("news", ({ message }) => window.heard.push(message));
        window.popped = window.outcome(window.db.blpop("queue", 0));
      });
      await t.until(() => leader.evaluate(() => document.visibilityState === "hidden"), "it is not hidden");
      await leader.freeze(true);
      t.equal(await call(other, "SET", "k", "v"), { value: "OK" });
      t.equal(await leads(other), true);
      await leader.freeze(false);
      await t.until(async () => (await call(other, "PUBLISH", "news", "one")).value === 1, "nobody listens");
      t.equal(await call(other, "RPUSH", "queue", "job"), { value: 1 });
      t.equal(await leader.evaluate(() => window.popped), { value: ["queue", "job"] });
    });
  };
}
