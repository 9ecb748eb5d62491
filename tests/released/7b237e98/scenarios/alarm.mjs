// A Worker with a Durable Object whose class has set an alarm, while Cachelet has an earlier one for an expiring key.
import { Cache as Dumping } from "../../05911d7/scenarios/object-cluster.mjs";
import { comparison, until } from "../../05911d7/scenarios/shared.mjs";

const EXPIRES_AT = Date.UTC(2120, 0, 1);
const ALARM_AT = Date.UTC(2121, 0, 1);

export class Cache extends Dumping {
  async alarm() {
    await super.alarm();
    if (this.cacheletAlarmIsDue) this.db.incr("alarms");
  }

  async create() {
    const { storage } = this.ctx;
    await storage.setAlarm(ALARM_AT);
    this.db.set("expiring", 1, { pxat: EXPIRES_AT });
    await this.db.durable();
    // Cachelet replaces the storage's own method with one that reports the class's alarm.
    const realAlarm = () => Object.getPrototypeOf(storage).getAlarm.call(storage);
    await until(async () => (await realAlarm()) < ALARM_AT);
    return { tables: this.dump(), alarm: await realAlarm() };
  }

  async state() {
    return [await this.ctx.storage.getAlarm(), this.db.get("alarms"), this.db.pexpiretime("expiring")];
  }

  advanceAlarm() {
    return this.ctx.storage.setAlarm(Date.now() + 1);
  }
}

async function verify(object) {
  const { problems, same } = comparison();
  same("as released", await object.state(), [ALARM_AT, null, EXPIRES_AT]);
  await object.advanceAlarm();
  await until(() => object.call("EXISTS", "alarms"));
  same("after the alarm", await object.state(), [null, "1", EXPIRES_AT]);
  return problems;
}

export default {
  async fetch(request, env) {
    const object = env.CACHE.getByName("timer");
    return Response.json(await (new URL(request.url).pathname === "/create" ? object.create() : verify(object)));
  },
};
