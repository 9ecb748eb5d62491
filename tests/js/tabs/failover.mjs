// Commands that are in flight when the leader is lost run exactly once, and get their replies.
import { whileHeld } from "../hold.mjs";

/** Each starts a write whose reply and result both show a second run. */
const WRITES = {
  "a command": { start: (db) => db.incrby("n", 5), reply: 6, result: "6" },
  "a command that returns the old value": { start: (db) => db.call("SET", "n", "2", "GET"), reply: "1", result: "2" },
  "a pipeline": { start: (db) => db.pipeline().get("n").incr("n").incr("n").exec(), reply: ["1", 2, 3], result: "3" },
  "a transaction": { start: (db) => db.multi().incr("n").publish("c", "m").exec(), reply: [2, 0], result: "2" },
  "a transaction in separate requests": {
    start: (db) => Promise.all([db.call("MULTI"), db.call("INCR", "n"), db.call("EXEC")]),
    reply: ["OK", "QUEUED", [2]],
    result: "2",
  },
  "a script": { start: (db) => db.call("EVAL", "return redis.call('INCR', 'n')", 0), reply: 2, result: "2" },
  "a slow script behind another write": {
    start: (db) => {
      const script = "local n = redis.call('INCR', 'n') for i = 1, 3e6 do end return n";
      return Promise.all([db.incr("n"), db.call("EVAL", script, 0)]);
    },
    reply: [2, 3],
    result: "3",
  },
  "a read, and then a write": { start: (db) => Promise.all([db.get("n"), db.incr("n")]), reply: ["1", 2], result: "2" },
  "a large reply": { start: (db) => db.getdel("large").then((value) => value?.length), reply: 3 << 20, result: "1" },
  "a large value": { start: (db) => db.append("large", "y".repeat(3 << 20)), reply: 6 << 20, result: "1" },
  "a write and durable()": {
    start: (db) => Promise.all([db.incr("n"), db.durable()]).then(([n]) => n),
    reply: 2,
    result: "2",
  },
};

/** Browsers differ in whether capturing listeners run first. Each runs before the leader opens the database. */
const PAGEHIDE_LISTENERS = {
  "the browser's order": () => {},
  "the store's listener first": () => {
    const { addEventListener } = window;
    const capturing = [];
    addEventListener("pagehide", (event) => capturing.forEach((listener) => listener(event)));
    window.addEventListener = (type, listener, options) =>
      type === "pagehide" && options?.capture ? capturing.push(listener) : addEventListener(type, listener, options);
  },
};

/** Makes every browser behave as WebKit does. */
function dropLastTransactions() {
  const { prototype } = IDBTransaction;
  addEventListener("pagehide", () => (prototype.commit = prototype.abort), true);
}

const begin = (page, start) => page.evaluate(`void (window.pending = window.outcome((${start})(window.db)))`);
const outcome = (page) => page.evaluate(() => window.pending);
const stall = (page, commits) => page.evaluate((commits) => window.stallNextWrite(commits), commits);
const stalled = (t, page) => t.until(() => page.evaluate(() => window.isStalled), "no write has begun");

/** Makes a leader hand over as it does before it is frozen. */
const stepDown = (page) => page.evaluate(() => document.dispatchEvent(new Event("freeze")));
const resume = (page) => page.evaluate(() => document.dispatchEvent(new Event("resume")));

/** A new leader delays writes until its predecessor's read leases have expired, which takes a second on the slow clock. */
const skipLeaseWait = (page) => page.evaluate(() => window.advanceClock(105));

export function failover({ test, app, call, leads, crash }) {
  for (const commits of [true, false]) {
    const fate = commits ? "stored" : "not stored";

    for (const sender of ["follower", "leader"]) {
      test(`writes of a ${sender} that were ${fate} when the leader was lost run exactly once`, async (t, name) => {
        let [leader, other] = [await app(name), await app(name)];
        for (const [what, { start, reply, result }] of Object.entries(WRITES)) {
          await leader.evaluate(
            (size) => window.db.mset({ n: "1", large: "x".repeat(size) }),
            what.includes("large") ? 3 << 20 : 1,
          );
          const page = sender === "leader" ? leader : other;
          await stall(leader, commits);
          await begin(page, start);
          await stalled(t, leader);
          await stepDown(leader);
          await t.until(() => leads(other), "nobody took over");
          await skipLeaseWait(other);
          await resume(leader);
          t.equal(await outcome(page), { value: reply }, what);
          t.equal(await call(other, "GET", "n"), { value: result }, what);
          [leader, other] = [other, leader];
        }
      });
    }

    for (const [listener, listen] of Object.entries(PAGEHIDE_LISTENERS)) {
      test(`a write that was ${fate} when the leader's page was left runs exactly once: ${listener}`, async (t, name) => {
        const leader = await app();
        await leader.evaluate(dropLastTransactions);
        await leader.evaluate(listen);
        await leader.evaluate((name) => window.join(name), name);
        const page = await app(name);
        await call(page, "SET", "n", "1");
        await stall(leader, commits);
        await begin(page, (db) => db.incr("n"));
        await stalled(t, leader);
        await leader.reload();
        t.equal([await outcome(page), await call(page, "GET", "n")], [{ value: 2 }, { value: "2" }]);
      });
    }

    test(`a pop that was served and ${fate} when the leader crashed takes one item`, async (t, name) => {
      const [leader, pusher, waiter] = [await app(name), await app(name), await app(name)];
      await begin(waiter, (db) => db.blpop("queue", 0));
      await t.until(async () => (await call(leader, "INFO", "clients")).value.includes("blocked_clients:1"));
      await stall(leader, commits);
      await begin(pusher, (db) => db.rpush("queue", "a", "b"));
      await stalled(t, leader);
      await crash(leader);
      t.equal([await outcome(pusher), await outcome(waiter)], [{ value: 2 }, { value: ["queue", "a"] }]);
      t.equal(await call(waiter, "LRANGE", "queue", 0, -1), { value: ["b"] });
    });

    test(`a write that was ${fate} gets its reply after several leaders that the tab has missed`, async (t, name) => {
      const leaders = [await app(name), await app(name), await app(name), await app(name)];
      const page = await app(name);
      await call(page, "SET", "n", "1");
      await stall(leaders[0], commits);
      await begin(page, (db) => db.incr("n"));
      await stalled(t, leaders[0]);
      const held = page.evaluate(() => window.hold(4000));
      await whileHeld(async () => {
        for (const [at, leader] of leaders.slice(1).entries()) {
          await leaders[at].close();
          t.equal(await call(leader, "INCR", "other"), { value: at + 1 });
        }
      });
      await held;
      t.equal([await outcome(page), await call(page, "GET", "n")], [{ value: 2 }, { value: "2" }]);
    });
  }

  test("a stored reply is not in the store", async (t, name) => {
    const [, page] = [await app(name), await app(name)];
    await call(page, "EVAL", "redis.call('INCR', 'n') return 'sec' .. 'ret'", 0);
    t.equal(
      await page.evaluate((name) => window.storedText(name).then((text) => text.includes("secret")), name),
      false,
    );
  });

  test("a read outlasts any number of leaders that leave", async (t, name) => {
    const pages = [await app(name), await app(name)];
    const reader = await app(name, { cacheSize: 0 });
    await call(reader, "SET", "k", "v");
    await stepDown(reader);
    for (const page of pages) {
      await page.evaluate(() => {
        const { get, set } = Object.getOwnPropertyDescriptor(BroadcastChannel.prototype, "onmessage");
        window.departures = 0;
        const intercept = (listener) => (event) => {
          if (event.data[0] !== "send" || window.departures === 6) return listener(event);
          window.departures++;
          document.dispatchEvent(new Event("freeze"));
          setTimeout(() => document.dispatchEvent(new Event("resume")), 50);
        };
        Object.defineProperty(BroadcastChannel.prototype, "onmessage", {
          get,
          set(listener) {
            set.call(this, listener && intercept(listener));
          },
        });
      });
    }
    await stepDown(pages[0]);
    await resume(pages[0]);
    t.equal(await call(reader, "GET", "k"), { value: "v" });
    t.equal(await Promise.all(pages.map((page) => page.evaluate(() => window.departures))), [6, 6]);
  });

  test("tabs that are busy in turn reject no command", async (t, name) => {
    const pages = [await app(name), await app(name), await app(name)];
    const count = async (offset) => {
      window.setClockRate(1);
      const busy = () => {
        for (const end = Date.now() + 600; Date.now() < end;);
      };
      for (const delay of [offset, offset + 2000]) setTimeout(busy, delay);
      const replies = [];
      for (const end = Date.now() + 4000; Date.now() < end;) {
        replies.push(await window.db.incr("n"));
        await window.db.publish("c", "m");
      }
      return replies;
    };
    const replies = (await Promise.all(pages.map((page, at) => page.evaluate(count, at * 650)))).flat();
    t.equal(
      replies.toSorted((a, b) => a - b),
      replies.map((_, at) => at + 1),
    );
  });

  test("a tab whose store does not open leaves it to the others", async (t, name) => {
    const [leader, stuck, other] = [await app(name), await app(name), await app(name)];
    await call(leader, "SET", "k", "v");
    await stuck.evaluate(() => void (IDBFactory.prototype.open = () => new EventTarget()));
    await leader.close();
    t.equal(await call(stuck, "GET", "k"), { value: "v" });
    t.equal(await leads(other), true);
    t.equal(await stuck.evaluate(() => window.outcome(window.db.wipe().then(() => window.db.dbsize()))), { value: 0 });
  });

  test("the only tab asks again if its store does not open", async (t, name) => {
    const [leader, stuck] = [await app(name), await app(name)];
    await call(leader, "SET", "k", "v");
    await stuck.evaluate(() => {
      const { open } = IDBFactory.prototype;
      IDBFactory.prototype.open = () => ((IDBFactory.prototype.open = open), new EventTarget());
    });
    await leader.close();
    t.equal(await call(stuck, "GET", "k"), { value: "v" });
  });

  test("a tab with another store is refused", async (t, name) => {
    const [ada, bob] = [await app(name, { store: `${name} ada` }), await app()];
    const joinBob = () => bob.evaluate((name) => window.outcome(window.join(name, { store: `${name} bob` })), name);
    await call(ada, "SET", "token", "ada");
    const { error, message } = await joinBob();
    t.equal(error, "StorageError");
    t.ok(message.includes(`"${name} ada"`) && message.includes(`"${name} bob"`), message);

    // While her tab is frozen, his may open. Hers must not follow it.
    await stepDown(ada);
    t.equal((await joinBob()).error, undefined);
    await resume(ada);
    t.equal(await call(bob, "GET", "token"), { value: null });
    t.equal((await call(ada, "SET", "cart", "ada")).error, "StorageError");
    await bob.close();
    await t.until(() => leads(ada), "her tab did not take over");
    t.equal(await call(ada, "MGET", "token", "cart"), { value: ["ada", null] });
  });

  test("a tab of 7b237e98 follows a current leader, takes over, and hands back", async (t, name) => {
    const first = await app(name);
    const [old, last] = [await app(name, { build: "7b237e98" }), await app(name)];
    let count = 0;
    for (const pages of [[first, old, last], [old, last], [last]]) {
      await t.until(() => leads(pages[0]), "the next tab did not take over");
      for (const page of pages) t.equal(await call(page, "INCR", "n"), { value: ++count });
      await pages[0].close();
    }
  });
}
