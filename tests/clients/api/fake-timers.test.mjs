// Cachelet under @sinonjs/fake-timers, which Jest, Vitest and Sinon use. Commands must see the time that `Date`
// reports, and background work must resume when the real timers are restored.
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import FakeTimers from "@sinonjs/fake-timers";
import { open, openSync } from "../../../dist/platform/node.js";
import { files } from "../../../dist/storage/files.js";
import { run, summary } from "../../js/harness.mjs";

const root = mkdtempSync(join(tmpdir(), "cachelet-timers-"));
const folder = () => files(mkdtempSync(join(root, "db-")));

/** Runs `work` under fake timers that start at `now`, then restores the real timers. */
async function faked(now, work) {
  const clock = FakeTimers.install({ now });
  try {
    return await work(clock);
  } finally {
    clock.uninstall();
  }
}

const suite = (test) => {
  test("keys expire by the fake clock, even within one synchronous block", async (t) => {
    const db = openSync();
    await faked(Date.now(), (clock) => {
      db.set("a", "1", { ex: 60 });
      t.equal([db.get("a"), db.get("a"), db.ttl("a")], ["1", "1", 60]);
      clock.tick(59_000);
      t.equal([db.get("a"), db.ttl("a")], ["1", 1]);
      clock.tick(1_000);
      t.equal([db.get("a"), db.exists("a")], [null, 0]);
    });
    // A value that was cached before the fake timers were installed expires too.
    db.set("b", "1", { ex: 60 });
    t.equal([db.get("b"), db.get("b")], ["1", "1"]);
    const clock = FakeTimers.install({ now: Date.now() });
    clock.tick(60_000);
    const late = db.get("b");
    clock.uninstall();
    t.equal(late, null);
    await db.close();
  });

  test("time advances again after the real timers are restored", async (t) => {
    for (const now of [0, Date.now(), Date.now() + 1e10]) {
      const db = openSync();
      // Callbacks scheduled here belong to the fake clock, and never fire.
      await faked(now, () => db.set("x", "1"));
      db.set("a", "1", { px: 30 });
      db.set("x", "2", { ex: 3600 });
      t.equal(db.get("x"), "2");
      await t.until(() => db.get("a") === null, `after ${now} the clock stands still`);
      // Active expiry removes the key without a read.
      db.set("b", "1", { px: 30 });
      await t.until(() => db.instance.stats().keys === 1, `after ${now} keys stay`);
      await db.close();
    }
  });

  test("active expiry resumes after fake timers that started at 0", async (t) => {
    const db = openSync();
    await faked(0, () => db.set("x", "1"));
    db.get("missing");
    db.set("a", "1", { px: 30 });
    await t.until(() => db.instance.stats().keys === 1, "the expired key was not deleted");
    await db.close();
  });

  test("writes are persisted during and after fake timers", async (t) => {
    for (const now of [0, Date.now(), Date.now() + 1e10]) {
      const storage = folder();
      const db = await open({ storage, config: { save: "1 1" } });
      await faked(now, () => db.set("a", "1"));
      await t.pause(0);
      db.set("b", "2");
      await t.pause(0);
      // Reopen without closing, as after a crash.
      const next = await open({ storage, takeOver: true });
      t.equal([next.get("a"), next.get("b")], ["1", "2"], `after ${now}`);
      await next.close();
      await db.close().catch(() => {});
    }
  });

  test("durable() and close() work under fake timers", async (t) => {
    for (const config of [{}, { appendonly: "no" }]) {
      const storage = folder();
      await faked(Date.now(), async () => {
        const db = await open({ storage, config });
        db.set("a", "1");
        await db.durable();
        db.set("b", "2");
        await db.close();
      });
      const db = await open({ storage });
      t.equal([db.get("a"), db.get("b")], ["1", "2"]);
      await db.close();
    }
  });

  test("messages are delivered, and blocking commands time out by the fake clock", async (t) => {
    const db = await open();
    const heard = [];
    await faked(Date.now(), async (clock) => {
      db.subscribe("news", ({ message }) => heard.push(message));
      db.publish("news", "one");
      const wait = db.asyncClient().blpop("queue", 5);
      await clock.tickAsync(5_100);
      t.equal([await wait, heard], [null, ["one"]]);
    });
    db.publish("news", "two");
    await t.pause(0);
    t.equal(heard, ["one", "two"]);
    await db.close();
  });
};

try {
  const counts = await run({ "fake timers": suite }, { open }, "node");
  console.log(summary(counts));
  process.exitCode = counts.failed > 0 ? 1 : 0;
} finally {
  rmSync(root, { recursive: true, force: true });
}
