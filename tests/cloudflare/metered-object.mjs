// Runs in workerd: a CacheletObject that counts what Cloudflare bills, on a clock that can skip ahead.
import { CacheletObject } from "cachelet/durable-object";
import { until } from "../support/wait.mjs";

/** See `PRELUDE` in metered-worker.mjs. */
const { clock, timers } = globalThis;

export const DAY_MS = 86_400_000;

/** The objects of one scenario share an account. An object joins the one that is current when it first starts. */
export const accounts = { current: undefined };

/** By object ID. */
const meters = new Map();

const accountsByName = new Map();

const NO_USAGE = { requests: 0, alarms: 0, rows: 0 };

/** Makes an account current. Each has its own clock. */
export function select(name) {
  if (accounts.current) accounts.current.offset = clock.offset;
  if (!accountsByName.has(name)) accountsByName.set(name, { ...NO_USAGE, offset: 0 });
  accounts.current = accountsByName.get(name);
  clock.offset = accounts.current.offset;
}

/** The meters of the current account's objects. */
export const ownMeters = () => [...meters.values()].filter(({ account }) => account === accounts.current);

/** Returns the current account's usage, and resets it. */
export function takeUsage() {
  const { requests, alarms, rows } = accounts.current;
  Object.assign(accounts.current, NO_USAGE);
  return { requests, alarms, rows };
}

/** An alarm that is due this soon fires by itself, such as the map's retry of a move. {@link idle} delivers later ones. */
const MAX_REAL_ALARM_MS = 1_000;

/** Counts the rows that an object writes, and postpones its distant alarms. */
function meterStorage(ctx) {
  const id = String(ctx.id);
  if (!meters.has(id)) meters.set(id, { id, account: accounts.current, starts: 0, alarmAt: Infinity });
  const meter = meters.get(id);
  const { account } = meter;
  const { storage } = ctx;
  const [exec, getAlarm, setAlarm, deleteAlarm] = [
    storage.sql.exec.bind(storage.sql),
    ...["getAlarm", "setAlarm", "deleteAlarm"].map((name) => storage[name].bind(storage)),
  ];
  meter.starts++;
  meter.ringNow = () => setAlarm(Date.now() - clock.offset);
  storage.sql.exec = (...query) => {
    const cursor = exec(...query);
    account.rows += cursor.rowsWritten;
    return cursor;
  };
  storage.getAlarm = async () => ((await getAlarm()) === null || meter.alarmAt === Infinity ? null : meter.alarmAt);
  storage.setAlarm = (at) => {
    account.rows++;
    meter.alarmAt = +at;
    const delay = Math.max(at - Date.now(), 0);
    return setAlarm(Date.now() - clock.offset + (delay > MAX_REAL_ALARM_MS ? DAY_MS : delay));
  };
  storage.deleteAlarm = () => (account.rows++, (meter.alarmAt = Infinity), deleteAlarm());
  for (const target of [storage, storage.kv]) {
    for (const name of ["put", "delete"]) {
      const write = target[name].bind(target);
      target[name] = (key, ...rest) => (account.rows++, write(key, ...rest));
    }
  }
  return ctx;
}

export class Metered extends CacheletObject {
  token = null;

  constructor(ctx, env) {
    super(meterStorage(ctx), env);
    const meter = meters.get(String(ctx.id));
    meter.binding = this.constructor.name;
  }

  restart() {
    this.ctx.abort("restart");
  }

  /** Makes the alarm fire now, after the clock has skipped to its time. */
  async ringNow() {
    await meters.get(String(this.ctx.id)).ringNow();
  }
}

/** Calls on the stub of a session belong to the request that opened it. */
for (const name of ["call", "execute", "attach", "durable", "fetch", "cacheletCluster", "cacheletAttach"]) {
  Metered.prototype[name] = function (...args) {
    meters.get(String(this.ctx.id)).account.requests++;
    return CacheletObject.prototype[name].apply(this, args);
  };
}

// Overriding alarm() in the subclass would add the row that holds the application's own alarm.
const { alarm } = CacheletObject.prototype;
CacheletObject.prototype.alarm = async function (...args) {
  const meter = meters.get(String(this.ctx.id));
  meter.account.alarms++;
  meter.alarmAt = Infinity;
  meter.isRinging = true;
  try {
    await alarm.apply(this, args);
  } finally {
    meter.isRinging = false;
  }
};

/** Waits for timers of at most a second, which may take turns but must end, and returns the delays of the others. */
export async function settle() {
  const delays = () => [...timers.values()].map((at) => at - Date.now());
  const isBusy = () =>
    delays().some((delay) => delay <= 1_000) || [...meters.values()].some((meter) => meter.isRinging);
  for (let turn = 0; turn < 2_000 && isBusy(); turn++) await scheduler.wait(5);
  return delays();
}

/** Lets `ms` pass without a request, and delivers the alarms of the current account that fall due. */
export async function idle(env, ms) {
  const [account, end] = [accounts.current, Date.now() + ms];
  while (account.alarms < 1_000) {
    const [{ id, binding, alarmAt }] = ownMeters().sort((a, b) => a.alarmAt - b.alarmAt);
    if (alarmAt > end) break;
    clock.offset += Math.max(alarmAt - Date.now(), 0);
    const { alarms } = account;
    await env[binding].get(env[binding].idFromString(id)).ringNow();
    await until("the alarm", () => account.alarms > alarms, { intervalMs: 2 });
    await settle();
  }
  clock.offset += Math.max(end - Date.now(), 0);
}

/** A Worker's handler for `[action, account, ...args]`, and for WebSockets to `?account=&binding=&name=`. */
export const handlerFor = (actions) => ({
  async fetch(request, env) {
    const { account, binding, name } = Object.fromEntries(new URL(request.url).searchParams);
    if (account) return (select(account), env[binding].getByName(name).fetch(request));
    const [action, accountName, ...args] = await request.json();
    select(accountName);
    const result = await actions[action](env, accountName, ...args);
    // A client's timer would end with this request, and never leave the list.
    await settle();
    return Response.json(result ?? null);
  },
});
