// Part of durable-object.mjs: a subclass and Cachelet share the object's alarm.
import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { sleep, until } from "../support/wait.mjs";

export const alarmSource = `
/** Records each invocation of its handler in a table, and behaves as its options say. */
export class Scheduled extends CacheletObject {
  constructor(ctx, env) {
    const real = ctx.storage.getAlarm.bind(ctx.storage);
    super(ctx, env);
    this.real = real;
    // A watching client is a listener, for which keys expire at their deadline.
    ctx.blockConcurrencyWhile(async () => this.db.client().call("WATCH", "listener"));
    const { atStart } = this.options();
    if (atStart) ctx.blockConcurrencyWhile(async () => (await ctx.storage.getAlarm()) ?? ctx.storage.setAlarm(atStart));
  }
  options() {
    return fields.get(String(this.ctx.id)) ?? {};
  }
  async alarm(info) {
    const { callsSuper = true, failsOnce, repeats = 0, delays = [50], wipes } = this.options();
    const { storage } = this.ctx;
    if (callsSuper) await super.alarm();
    const calls = [...(storage.kv.get("calls") ?? []), { at: Date.now(), isDue: this.cacheletAlarmIsDue, alarm: await storage.getAlarm() }];
    if (wipes) await storage.deleteAll();
    storage.kv.put("calls", calls);
    if (failsOnce && !info.isRetry) throw new Error("on purpose");
    if (calls.length <= repeats) await storage.setAlarm(Date.now() + delays[calls.length % delays.length]);
  }
  /** Runs the steps in one turn. Times are relative. Returns the time of the last alarm that was set. */
  async steps(...steps) {
    const { storage } = this.ctx;
    let at;
    for (const [step, ms] of steps) {
      if (step === "expire") this.db.set("key" + ms, "v", { px: ms });
      else if (step === "set") await storage.setAlarm(new Date((at = Date.now() + ms)));
      else if (step === "commit") await storage.transaction((transaction) => transaction.setAlarm((at = Date.now() + ms)));
      else if (step === "rollback") await storage.transaction(async (transaction) => {
        await transaction.setAlarm(Date.now() + ms);
        transaction.rollback();
      });
      else await storage[step](ms);
      await this.db.durable();
      this.db.instance.tick();
    }
    return at;
  }
  /** Runs no command, so it cannot expire a key itself. */
  async state() {
    const { storage } = this.ctx;
    const tables = storage.sql.exec("SELECT name FROM sqlite_master WHERE name LIKE 'cachelet%'").toArray().length;
    return { alarm: await storage.getAlarm(), real: await this.real(), keys: this.db.instance.stats().keys, calls: storage.kv.get("calls") ?? [], tables };
  }
  fall() {
    this.ctx.abort("on purpose");
  }
}
`;

const HOUR = 3_600_000;

/** @param {(binding: string, fields?: object) => any} object creates an object and returns a proxy for its methods */
export function alarmTests(object) {
  const scheduled = (options) => object("SCHEDULED", options);
  const stateWhen = (what, stub, condition) =>
    until(what, async () => {
      const state = await stub.state();
      return condition(state) && state;
    });
  const restart = (stub) => assert.rejects(stub.fall(), /on purpose/);

  describe("a subclass's alarm", { concurrency: true }, () => {
    test("is not overwritten by a later expiry, and stores nothing on its own", async () => {
      const stub = scheduled();
      const at = await stub.steps(["set", 500_000]);
      assert.deepEqual(await stub.state(), { alarm: at, real: at, keys: 0, calls: [], tables: 0 });
      await stub.call("SET", "a", "1", "EX", 600);
      await restart(stub);
      const { alarm, real } = await stub.state();
      assert.deepEqual([alarm, real], [at, at]);
    });

    test("fires, and so does a later expiry, across a restart", async () => {
      const stub = scheduled();
      const at = await stub.steps(["set", 1200], ["expire", 2400]);
      await restart(stub);
      const { calls, alarm } = await stateWhen("both fired", stub, ({ keys, real }) => keys === 0 && real !== at);
      assert.equal(alarm, null);
      assert.deepEqual([calls[0].isDue, calls[0].at >= at, calls[0].alarm], [true, true, null]);
    });

    for (const callsSuper of [true, false]) {
      test(`survives an earlier expiry and a restart, ${callsSuper ? "with" : "without"} super.alarm()`, async () => {
        const stub = scheduled({ callsSuper });
        const at = await stub.steps(["expire", 1200], ["set", HOUR / 2]);
        await restart(stub);
        const { alarm, calls } = await stateWhen("the key expired", stub, ({ keys, real }) => !keys && real === at);
        assert.deepEqual([alarm, calls], [at, []]);
      });
    }

    test("can be deleted without stopping expiry, and Cachelet's is not reported", async () => {
      const stub = scheduled();
      await stub.steps(["set", HOUR], ["expire", 1200], ["deleteAlarm"]);
      assert.equal((await stub.state()).alarm, null);
      const { calls } = await stateWhen("the key expired", stub, ({ keys, real }) => keys === 0 && real === null);
      assert.deepEqual(calls, []);
    });

    test("can be set again by its handler", async () => {
      const stub = scheduled({ repeats: 2 });
      await stub.steps(["expire", 600_000], ["set", 10]);
      const { calls } = await stateWhen("it fired three times", stub, ({ calls, real }) => calls.length === 3 && real);
      assert.ok(calls.every((call) => call.isDue));
    });

    test("can be set to the current time by its handler, which is often the time of the running alarm", async () => {
      const stub = scheduled({ repeats: 200, delays: [0, 15] });
      await stub.steps(["set", 10]);
      await stateWhen("it fired each time", stub, ({ calls }) => calls.length > 200);
    });

    test("is retried if its handler throws, although a key has a TTL", async () => {
      const stub = scheduled({ failsOnce: true });
      await stub.steps(["expire", 600_000], ["set", 10]);
      const { calls, alarm } = await stateWhen("it was retried", stub, ({ calls, real }) => calls.length === 2 && real);
      assert.deepEqual([calls[1].isDue, alarm], [true, null]);
    });

    test("can be set in the constructor, without losing the alarm that woke the object", async () => {
      const stub = scheduled();
      await stub.steps(["set", 1000]);
      const atStart = Date.now() + HOUR;
      await stub.redeploy({ atStart });
      // A request would wake the object before the alarm does.
      await sleep(1500);
      const { calls } = await stateWhen("it fired", stub, ({ calls }) => calls.length > 0);
      assert.equal(calls[0].isDue, true);
      await restart(stub);
      assert.equal((await stub.state()).alarm, atStart);
    });

    test("follows transactions, and rejects an invalid time", async () => {
      const stub = scheduled();
      const at = await stub.steps(["expire", 600_000], ["commit", HOUR], ["rollback", 60_000]);
      const before = await stub.state();
      assert.deepEqual([before.alarm, before.real < at - HOUR / 2], [at, true]);
      await assert.rejects(stub.steps(["setAlarm", 0]), /setAlarm/);
      await restart(stub);
      assert.deepEqual(await stub.state(), before);
    });

    test("is unaffected by a TTL beyond the latest time that Cloudflare accepts", async () => {
      const stub = scheduled();
      await stub.call("SET", "a", "1", "PXAT", Date.UTC(2300, 0));
      await assert.rejects(stub.steps(["setAlarm", Date.UTC(2300, 0)]), /dates after/);
      const at = await stub.steps(["set", 60_000]);
      assert.equal((await stub.state()).real, at);
    });

    test("may call deleteAll(), which leaves no alarm and no table", async () => {
      const stub = scheduled({ wipes: true });
      await stub.steps(["expire", 600_000], ["set", 10]);
      const { calls, ...state } = await stateWhen("it fired", stub, ({ calls }) => calls.length > 0);
      assert.deepEqual(state, { alarm: null, real: null, keys: 0, tables: 0 });
    });
  });
}
