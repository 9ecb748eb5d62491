// The recipes in examples/recipes, which package.mjs copies next to the suites.
import { chatRoom } from "../../recipes/chat.mjs";
import { fixedWindow } from "../../recipes/fixed-window.mjs";
import { leaderboard } from "../../recipes/leaderboard.mjs";
import { locks } from "../../recipes/lock.mjs";
import { readAll } from "../../recipes/pipeline.mjs";
import { redlock } from "../../recipes/redlock.mjs";
import { sessions } from "../../recipes/sessions.mjs";
import { slidingWindow } from "../../recipes/sliding-window.mjs";
import { tokenBucket } from "../../recipes/token-bucket.mjs";
import { workQueue } from "../../recipes/work-queue.mjs";

/** Returns a client on which the first call of `method` that `isTarget` accepts runs, but loses its reply. */
function losingReply(db, method, isTarget = () => true) {
  let isLost = false;
  const lose = (reply) => {
    if (isLost || !isTarget(reply)) return reply;
    isLost = true;
    throw Object.assign(new Error("the reply was lost"), { name: "InterruptedError" });
  };
  return new Proxy(db, {
    get:
      (_, name) =>
      (...args) =>
        name === method ? db[name](...args).then(lose) : db[name](...args),
  });
}

export default (test) => {
  /** A database whose clock the test moves, in milliseconds. */
  async function timed(t) {
    const clock = { now: 1_800_000_000_000 };
    const db = await t.open({ now: () => clock.now });
    return { clock, db: db.asyncClient() };
  }

  test("sessions: use extends them, and a late write does not recreate them", async (t) => {
    const { clock, db } = await timed(t);
    const store = sessions(db, { ttl: 60 });
    const id = await store.begin({ user: "ada", visits: 1 });
    clock.now += 50_000;
    t.equal(await store.read(id), { user: "ada", visits: "1" });
    clock.now += 50_000;
    t.equal(await store.write(id, { visits: 2 }), true);
    t.equal(await store.read(id), { user: "ada", visits: "2" });
    clock.now += 60_000;
    t.equal([await store.read(id), await store.write(id, { visits: 3 }), await store.read(id)], [null, false, null]);
    const other = await store.begin({ user: "bob" });
    await store.end(other);
    t.equal(await store.read(other), null);
  });

  test("leaderboard: the top players, and a player's neighbours", async (t) => {
    const board = leaderboard((await t.open()).asyncClient());
    for (const [at, player] of ["ada", "bob", "cem", "dan", "eva"].entries()) await board.add(player, 50 - at);
    t.equal(await board.add("eva", 100), 146);
    t.equal(await board.top(2), [
      { place: 1, player: "eva", score: 146 },
      { place: 2, player: "ada", score: 50 },
    ]);
    t.equal(
      (await board.around("cem", 1)).map(({ place, player }) => [place, player]),
      [
        [3, "bob"],
        [4, "cem"],
        [5, "dan"],
      ],
    );
    t.equal((await board.around("eva", 1)).length, 2);
    t.equal(await board.around("nobody"), []);
  });

  test("rate limits: a rejected request writes nothing", async (t) => {
    const { clock, db } = await timed(t);
    for (const limiter of [fixedWindow, slidingWindow, tokenBucket]) {
      const allow = limiter(db, { limit: 1, size: 1, prefix: "limit:" });
      const stored = async () => [...(await db.dump("limit:ada"))];
      await db.del("limit:ada");
      await allow("ada");
      const before = await stored();
      clock.now += 10;
      t.equal((await allow("ada")).allowed, false);
      t.equal(await stored(), before);
    }
  });

  test("rate limits: a limit of zero, a lowered one and an invalid one", async (t) => {
    const { clock, db } = await timed(t);
    for (const limiter of [fixedWindow, slidingWindow, tokenBucket]) {
      t.equal((await limiter(db, { limit: 0, size: 0 })("bob")).allowed, false);
      const create = async () => limiter(db, { limit: NaN, size: NaN });
      t.equal(await create().catch((error) => error.name), "RangeError");
    }
    t.equal((await fixedWindow(db, { limit: Infinity })("bob")).allowed, true);
    for (let i = 0; i < 4; i++, clock.now += 1_000) await slidingWindow(db, { limit: 4 })("ada");
    const lowered = slidingWindow(db, { limit: 1 });
    t.equal((await lowered("ada")).retryAfter, 59);
  });

  test("rate limits: a fixed window resets, a sliding window moves, and a bucket refills", async (t) => {
    const { clock, db } = await timed(t);
    const outcomes = async (ask, count) => {
      const all = [];
      for (let i = 0; i < count; i++) all.push(await ask("ada"));
      return all.map(({ allowed, remaining, retryAfter }) => [allowed, remaining, retryAfter]);
    };
    const fixed = fixedWindow(db, { limit: 2, seconds: 10 });
    t.equal(await outcomes(fixed, 3), [
      [true, 1, 0],
      [true, 0, 0],
      [false, 0, 10],
    ]);
    t.equal((await fixed("bob")).allowed, true);
    clock.now += 10_000;
    t.equal((await fixed("ada")).allowed, true);

    const sliding = slidingWindow(db, { limit: 2, seconds: 10 });
    t.equal(await outcomes(sliding, 1), [[true, 1, 0]]);
    clock.now += 6_000;
    t.equal(await outcomes(sliding, 2), [
      [true, 0, 0],
      [false, 0, 4],
    ]);
    clock.now += 4_000;
    t.equal(await outcomes(sliding, 2), [
      [true, 0, 0],
      [false, 0, 6],
    ]);

    const bucket = tokenBucket(db, { size: 3, perSecond: 2 });
    t.equal(await outcomes(bucket, 4), [
      [true, 2, 0],
      [true, 1, 0],
      [true, 0, 0],
      [false, 0, 0.5],
    ]);
    clock.now += 1_000;
    t.equal((await bucket("ada", 2)).allowed, true);
    t.equal((await bucket("ada")).allowed, false);
    clock.now += 60_000;
    t.equal((await bucket("ada")).remaining, 2);
  });

  test("lock: it has one holder, and only that holder can release it", async (t) => {
    const { clock, db } = await timed(t);
    const lock = locks(db, { ttl: 1000 });
    const first = await lock("report");
    t.equal([await lock("report"), await first.extend()], [null, true]);
    clock.now += 1000;
    const second = await lock("report");
    t.equal([await first.extend(), await first.release()], [false, false]);
    t.equal(await second.release(), true);
    t.ok((await lock("report")) !== null);
  });

  test("lock: after a lost reply, the caller holds the lock unless another does", async (t) => {
    const { db } = await timed(t);
    const held = await locks(losingReply(db, "set"))("report");
    t.equal([await locks(losingReply(db, "set"))("report"), await held.release()], [null, true]);
  });

  test("rate limits: a window may be a fraction of a second", async (t) => {
    const { clock, db } = await timed(t);
    for (const create of [fixedWindow, slidingWindow]) {
      const allow = create(db, { limit: 1, seconds: 0.5 });
      t.equal([(await allow("ada")).allowed, (await allow("ada")).allowed], [true, false]);
      clock.now += 501;
      t.equal((await allow("ada")).allowed, true);
    }
  });

  test("redlock: a permanent error of the majority is thrown", async (t) => {
    const db = (await t.open()).asyncClient();
    await db.set("redlock:{report}:fence", "not a number");
    const error = await redlock([db], { timeout: 600_000 })("report").catch((error) => error);
    t.equal([error.name, await db.exists("redlock:{report}")], ["ReplyError", 0]);
  });

  test("redlock: a majority decides, and fencing tokens always increase", async (t) => {
    const databases = await Promise.all([1, 2, 3].map(async () => (await t.open()).asyncClient()));
    const lock = redlock(databases, { ttl: 600_000, timeout: 600_000 });
    const fences = [];
    // None of the databases has the scripts cached.
    for (const db of databases) await db.scriptFlush();
    // A different database is down in each round, so its counter falls behind.
    for (let away = 0; away < 6; away++) {
      const reachable = databases.map((db, at) =>
        at === away % 3 ? { script: () => () => Promise.reject(new Error("it is away")) } : db,
      );
      const held = await redlock(reachable, { ttl: 600_000, timeout: 600_000 })("report");
      fences.push(held.fence);
      t.equal(await lock("report"), null);
      await held.release();
    }
    t.equal(
      fences,
      [...new Set(fences)].sort((a, b) => a - b),
    );
    await databases[0].set("redlock:{report}", "another's");
    await databases[1].set("redlock:{report}", "another's");
    t.equal(await lock("report"), null);
    t.equal(await databases[2].exists("redlock:{report}"), 0);
  });

  test("redlock: a database that never answers does not stop it", async (t) => {
    const databases = await Promise.all([1, 2].map(async () => (await t.open()).asyncClient()));
    const hung = { script: () => () => new Promise(() => {}) };
    const lock = redlock([...databases, hung], { ttl: 600_000, timeout: 100 });
    let held;
    await t.until(async () => (held = await lock("report")));
    await held.release();
    t.equal(await databases[0].exists("redlock:{report}"), 0);
    t.equal(await redlock([databases[0], hung, hung], { ttl: 600_000, timeout: 10 })("report"), null);
  });

  test("work queue: a job survives a crashed worker, and a job that throws is retried", async (t) => {
    const db = (await t.open()).asyncClient();
    const jobs = workQueue(db, { visibilityTimeout: 1 });
    await jobs.add({ n: 1 });
    // A worker that took a job and then crashed.
    await db.xgroupCreate("jobs", "workers", "0");
    await db.xreadgroup("workers", "dead", { jobs: ">" });
    await jobs.add({ n: 2 });
    const [seen, over] = [[], new AbortController()];
    const { error } = console;
    console.error = () => {};
    const working = jobs.work(({ n }) => {
      seen.push(n);
      if (n === 2 && seen.filter((one) => one === 2).length === 1) throw new Error("not this time");
    }, over.signal);
    await t.until(async () => seen.length >= 3 && (await db.xlen("jobs")) === 0);
    over.abort();
    await working;
    console.error = error;
    t.equal(seen.sort(), [1, 2, 2]);
  });

  test("work queue: many failing jobs do not starve a later one", async (t) => {
    const db = (await t.open()).asyncClient();
    const jobs = workQueue(db, { visibilityTimeout: 100 });
    for (let n = 1; n <= 11; n++) await jobs.add({ n });
    await db.xgroupCreate("jobs", "workers", "0");
    await db.xreadgroup("workers", "dead", { jobs: ">" });
    const over = new AbortController();
    const { error } = console;
    console.error = () => {};
    let isDone = false;
    const working = jobs.work(({ n }) => {
      if (n <= 10) throw new Error("never");
      isDone = true;
    }, over.signal);
    await t.until(() => isDone);
    over.abort();
    await working;
    console.error = error;
    t.equal(await db.xlen("jobs"), 10);
  });

  test("work queue: a worker survives a lost delivery and a flush, and stops when its client closes", async (t) => {
    const db = (await t.open()).asyncClient();
    const client = db.client();
    const jobs = workQueue(losingReply(client, "xreadgroup", Boolean), { visibilityTimeout: 20 });
    const seen = [];
    const working = jobs.work((job) => seen.push(job), new AbortController().signal).catch((error) => error.name);
    for (const job of ["lost", "after the flush"]) {
      await workQueue(db).add(job);
      await t.until(async () => seen.includes(job) && (await db.xlen("jobs")) === 0);
      await db.flushdb();
    }
    await client.close();
    t.equal([await working, seen], ["ClosedError", ["lost", "after the flush"]]);
  });

  test("chat: a listener without history gets only new messages, even after a lost reply", async (t) => {
    const db = (await t.open()).asyncClient();
    const room = chatRoom(losingReply(db, "xread"));
    await room.say("ada", "old");
    const first = room.listen(new AbortController().signal, 0).next();
    await t.until(async () => (await db.info("clients")).includes("blocked_clients:1"));
    await room.say("ada", "new");
    t.equal((await first).value.text, "new");
  });

  test("chat: a listener gets the history and then new messages", async (t) => {
    const db = (await t.open()).asyncClient();
    const room = chatRoom(db);
    for (const text of ["one", "two", "three"]) await room.say("ada", text);
    const [heard, over] = [[], new AbortController()];
    const listening = (async () => {
      for await (const { from, text } of room.listen(over.signal, 2)) heard.push(`${from}: ${text}`);
    })();
    await t.until(() => heard.length === 2);
    await room.say("bob", "four");
    await t.until(() => heard.length === 3);
    over.abort();
    await listening;
    t.equal(heard, ["ada: two", "ada: three", "bob: four"]);
  });

  test("pipeline: many keys in few round trips", async (t) => {
    const db = (await t.open()).asyncClient();
    for (let i = 0; i < 5; i += 2) await db.hset(`user:${i}`, { n: i });
    t.equal(
      await readAll(
        db,
        [0, 1, 2, 3, 4].map((i) => `user:${i}`),
        { batch: 2 },
      ),
      [{ n: "0" }, null, { n: "2" }, null, { n: "4" }],
    );
  });
};
