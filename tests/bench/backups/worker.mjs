// The Worker of the `backups` benchmark.
import { cacheletClient, CacheletObject } from "cachelet/durable-object";
import { counts } from "../cloudflare/meter.mjs";
import { BATCH, memberOf } from "../leaderboards/data.mjs";
import { measurable, stubOf, workerOf } from "../maxstorage/measured.mjs";
import { hash, keyOf, ttlOf, valueOf } from "../sessions/data.mjs";

/** The interval of the objects that start from now on, if they have backups. */
let interval;
let writes = 0;

export class Stored extends measurable(CacheletObject) {
  memoryLimit = "32mb";
  config = { maxstorage: "5gb" };
  cacheletBackup = interval && { bucket: this.env.BACKUPS, interval, keep: 1 };

  async fill({ sessions, members }) {
    for (let index = 0; index < Math.max(sessions, members); index += BATCH) {
      const batch = Array.from({ length: BATCH }, (_, offset) => index + offset);
      if (index < sessions) for (const n of batch) this.db.set(keyOf(n), valueOf(n), { ex: ttlOf(n) });
      if (index < members) this.db.call("ZADD", "board", ...batch.flatMap((n) => [n, memberOf(n)]));
      await scheduler.wait(1);
    }
  }
}

// Overriding alarm() in the subclass would add the row that holds the application's own alarm.
const { alarm } = CacheletObject.prototype;
CacheletObject.prototype.alarm = function (...args) {
  counts.alarms++;
  return alarm.apply(this, args);
};

const clientOf = (env, { kind, name }) => cacheletClient(env[kind], name);

const actions = workerOf({
  fill: (env, target, sizes) => stubOf(env, target).fill(sizes),
  info: (env, target) => clientOf(env, target).call("INFO"),
  enable: (_env, _target, options) => void (interval = options.interval),
  liveBytes: () => production.liveBytes(),
  subrequests: () => production.peaks.subrequests,

  /** Renews a session, and changes a score. */
  async write(env, target, { sessions, members }) {
    const n = hash(++writes);
    const pipeline = clientOf(env, target).pipeline();
    pipeline.set(keyOf(n % sessions), valueOf(n), { ex: ttlOf(n) });
    await pipeline.zincrby("board", 1, memberOf(n % members)).exec();
  },
});

export default {
  /** A GET request downloads a file of the bucket. */
  async fetch(request, env) {
    if (request.method !== "GET") return actions.fetch(request, env);
    return new Response((await env.BACKUPS.get(new URL(request.url).pathname.slice(1))).body);
  },
};
