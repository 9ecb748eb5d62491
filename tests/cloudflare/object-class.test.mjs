// The members of a CacheletObject's subclass: mistakes in its fields, its getters, and its own alarm().
import { describe, test } from "node:test";
import { scenarioRunner } from "./cluster-worker.mjs";

const source = `
import { cacheletClient } from "cachelet/durable-object";

/** Changing these and restarting an object simulates a deploy. */
let fields = {};
let starts = 0;

class Base extends CacheletObject {
  memoryLimit = "8mb";
  token = null;
  restart() {
    this.ctx.abort("on purpose");
  }
}

export class Deployed extends Base {
  constructor(ctx, env) {
    super(ctx, env);
    Object.assign(this, fields);
    starts++;
  }
}

class MisspelledBase extends Base {
  get cacheletBackups() {
    return {};
  }
}
export class Misspelled extends MisspelledBase {}

export class Own extends CacheletObject {
  maxStorage = 1;
  cache = new Map();
  get config() {
    return { hz: 42 };
  }
  get unready() {
    throw new Error("a getter was called");
  }
  cacheletStats() {
    return "mine";
  }
  maxmemory() {
    return this.db.call("CONFIG", "GET", "hz").hz;
  }
}

export class AlarmField extends Base {
  alarm = async () => {};
}

/** The calls of alarm(), by the object's name. */
const calls = new Map();
const callsOf = (name) => calls.get(name) ?? [];

/** The objects whose class has backups, and those whose class has no alarm(). */
const backedUp = new Set();
const withoutHandler = new Set();

/** The prefixes of the backups that have been written. */
const files = [];
const bucket = {
  get: async () => null,
  put: async (key, bytes) => (files.push(key), { key, size: bytes.length, uploaded: new Date() }),
  delete: async () => {},
  list: async () => ({ objects: [], truncated: false }),
  createMultipartUpload: () => Promise.reject(new Error("these backups need no parts")),
};
const backupsOf = (name) => files.filter((key) => key.startsWith(name + "-") && key.endsWith(".rdb")).length;

class Game extends Base {
  name = this.ctx.id.name;
  cacheletBackup = backedUp.has(this.name) ? { bucket, interval: "1s", keep: 1 } : undefined;
  async alarm() {
    calls.set(this.name, [...callsOf(this.name), this.cacheletAlarmIsDue]);
  }
  setAlarm(delay) {
    return this.ctx.storage.setAlarm(Date.now() + delay);
  }
  getAlarm() {
    return this.ctx.storage.getAlarm();
  }
  /** The steps of runDurableObjectAlarm() in @cloudflare/vitest-plugin. */
  async runAlarm() {
    if ((await this.ctx.storage.getAlarm()) === null) return false;
    await this.ctx.storage.deleteAlarm();
    await this.alarm();
    return true;
  }
}

export class Inheriting extends Game {
  constructor(ctx, env) {
    super(ctx, env);
    if (withoutHandler.has(this.name)) this.alarm = CacheletObject.prototype.alarm;
  }
}

export class Overriding extends Game {
  async alarm(info) {
    await super.alarm(info);
  }
}

export class Instrumented extends Game {
  constructor(ctx, env) {
    super(ctx, env);
    const { alarm } = this;
    this.alarm = (...args) => alarm.apply(this, args);
  }
}

async function moreBackups(name, count) {
  const before = backupsOf(name);
  await until(() => backupsOf(name) >= before + count);
}

const restart = (stub) => rejects(stub.restart(), /on purpose/);

const scenarios = {
  async mistake(env, mistake, message) {
    const name = crypto.randomUUID();
    const stub = () => env.DEPLOYED.getByName(name);
    const pattern = new RegExp(message + ".*failed to start and ran no command");
    fields = {};
    await stub().call("SET", "key", "value");
    await stub().call("CONFIG", "SET", "hz", 20);
    await restart(stub());

    // A start with this class would discard the stored parameter.
    fields = { config: { hz: 30 }, ...mistake };
    for (const request of [
      () => cacheletClient(env.DEPLOYED, name).get("key"),
      () => cacheletClient(env.DEPLOYED, name).del("key"),
      () => stub().call("DEL", "key"),
      () => stub().fetch("http://object/del/key"),
      () => cluster(env.DEPLOYED, { name, shards: 2 }).get("key"),
    ]) {
      starts = 0;
      await rejects(request(), pattern);
      same(starts, 1);
    }
    fields = {};
    same([await stub().call("GET", "key"), await stub().call("CONFIG", "GET", "hz")], ["value", { hz: "20" }]);
  },

  misspelledGetter: (env) => rejects(env.MISSPELLED.getByName("app").call("PING"), /unknown class field "cacheletBackups"/),

  async ownMembers(env) {
    const stub = env.OWN.getByName("app");
    same([await stub.cacheletStats(), await stub.maxmemory()], ["mine", "42"]);
  },

  async statefulCall(env) {
    for (const args of [["MULTI"], ["select", 1], ["WATCH", "key"]])
      await rejects(env.OWN.getByName("app").call(...args), /each call.. has its own session/);
  },

  alarmField: (env) => rejects(env.ALARM_FIELD.getByName("app").call("PING"), /Declare it as a method/),

  async ownAlarmOnly(env, binding) {
    const stub = () => env[binding].getByName(binding);
    backedUp.add(binding);
    await stub().call("SET", "key", "value");
    await moreBackups(binding, 2);
    await restart(stub());
    await moreBackups(binding, 2);
    same(callsOf(binding), []);
    await stub().setAlarm(1);
    await until(() => callsOf(binding).length > 0);
    await moreBackups(binding, 2);
    same(callsOf(binding), [true]);
  },

  async wakesIntoFirstBackup(env) {
    const stub = env.INHERITING.getByName("first");
    await stub.call("SET", "key", "value");
    await stub.setAlarm(2_000);
    backedUp.add("first");
    await restart(stub);
    await moreBackups("first", 2);
    same(callsOf("first"), [true]);
  },

  async addedLater(env) {
    const stub = () => env.INHERITING.getByName("later");
    backedUp.add("later");
    withoutHandler.add("later");
    await stub().call("SET", "key", "value");
    await moreBackups("later", 2);
    withoutHandler.delete("later");
    await restart(stub());
    await moreBackups("later", 2);
    same(callsOf("later"), []);
  },

  async addedAfterTtl(env) {
    const stub = () => env.INHERITING.getByName("ttl");
    withoutHandler.add("ttl");
    await stub().call("SET", "key", "value", "EX", 600);
    same(typeof (await stub().getAlarm()), "number");
    withoutHandler.delete("ttl");
    await restart(stub());
    same([await stub().runAlarm(), callsOf("ttl")], [false, []]);
  },

  async vitest(env) {
    const stub = env.INHERITING.getByName("vitest");
    await stub.call("SET", "key", "value", "EX", 600);
    same(await stub.runAlarm(), false);
    await stub.setAlarm(60_000);
    same([await stub.runAlarm(), callsOf("vitest"), await stub.getAlarm()], [true, [true], null]);
  },
};
`;

const run = scenarioRunner("class", source, {
  DEPLOYED: "Deployed",
  MISSPELLED: "Misspelled",
  OWN: "Own",
  ALARM_FIELD: "AlarmField",
  INHERITING: "Inheriting",
  OVERRIDING: "Overriding",
  INSTRUMENTED: "Instrumented",
});

for (const [fields, message] of [
  [{ cacheletBackups: {} }, 'unknown class field "cacheletBackups".*cacheletBackup,'],
  [{ maxstorage: "1gb" }, "Use config = { maxstorage"],
  [{ maxmemory: "1mb" }, "Use config = { maxmemory"],
  [{ memoryLimit: "16 megs" }, 'invalid memoryLimit "16 megs".*"16mb"'],
  [{ recover: "empty" }, 'invalid recover "empty".*salvage'],
  [{ cacheletBackup: { interval: "1d", keep: 0 } }, "keep must be a whole number"],
]) {
  test(`${JSON.stringify(fields)} fails every request without a retry, and changes nothing`, () =>
    run("mistake", fields, message));
}
test("a misspelled getter of a parent class is refused", () => run("misspelledGetter"));
test("a getter sets a field, and the class's own members keep working", () => run("ownMembers"));
test("call() refuses commands that would affect only its own session", () => run("statefulCall"));
test("alarm as a class field is refused", () => run("alarmField"));

describe("a class's alarm()", { concurrency: true }, () => {
  for (const binding of ["INHERITING", "OVERRIDING", "INSTRUMENTED"])
    test(`runs only for its own alarm, while backups go on: ${binding.toLowerCase()}`, () =>
      run("ownAlarmOnly", binding));
  test("runs if its alarm wakes the object with a backup that is due at once", () => run("wakesIntoFirstBackup"));
  test("does not run for a backup's alarm that was set before the class had that method", () => run("addedLater"));
  test("does not run for an expiration's alarm that was set before the class had that method", () =>
    run("addedAfterTtl"));
  test("passes the cacheletAlarmIsDue guard when a test runner calls it", () => run("vitest"));
});
