// The Worker of the `leaderboards` benchmark. A request names one of `actions`, an object and the action's options.
import { DurableObject } from "cloudflare:workers";
import { cacheletClient, CacheletObject } from "cachelet/durable-object";
import { measurable, stubOf, workerOf } from "../maxstorage/measured.mjs";
import { keyOf, ttlOf, valueOf } from "../sessions/data.mjs";
import { BATCH } from "./data.mjs";
import { runStep } from "./model.mjs";

/** The separate writes after which an object gets time for background work. */
const STEPS_PER_TURN = 50;

let sessionWrites = 0;

async function repeat(client, target, { step, times }) {
  for (let done = 0; done < times; done++) await runStep(client, target, step);
}

/** Adds the benchmark's methods to a class. */
const measured = (Base) =>
  class extends measurable(Base) {
    /** Repeats a step that makes a batch of writes. Returns the largest size of the database between two batches. */
    async inBatches(target, { step, times }) {
      let peak = 0;
      for (let done = 0; done < times; done++) {
        runStep(this.db ?? this, target, step);
        await scheduler.wait(1);
        peak = Math.max(peak, this.size());
      }
      return peak;
    }
    /** Stores each write separately, as with one request per write, but saves the time for RPC. */
    async repeat(target, { step, times }) {
      const client = this.db?.asyncClient() ?? this;
      for (let done = 0; done < times; done += STEPS_PER_TURN) {
        await repeat(client, target, { step, times: Math.min(STEPS_PER_TURN, times - done) });
        await scheduler.wait(1);
      }
    }
  };

/** The baseline: one leaderboard written directly on SQLite. Its methods take the arguments of Cachelet's. */
export class Plain extends measured(DurableObject) {
  constructor(ctx, env) {
    super(ctx, env);
    this.sql = ctx.storage.sql;
    this.sql.exec("CREATE TABLE IF NOT EXISTS board (member TEXT PRIMARY KEY, score INTEGER) WITHOUT ROWID");
    this.sql.exec("CREATE INDEX IF NOT EXISTS ranking ON board (score)");
  }
  zadd(_key, entries) {
    const upsert = "ON CONFLICT DO UPDATE SET score = excluded.score";
    const [{ member, score }] = entries;
    const rows = "SELECT value ->> 'member', value ->> 'score' FROM json_each(?) WHERE true";
    if (entries.length === 1) this.sql.exec(`INSERT INTO board VALUES (?, ?) ${upsert}`, member, score);
    else this.sql.exec(`INSERT INTO board ${rows} ${upsert}`, JSON.stringify(entries));
  }
  zincrby(_key, points, member) {
    const query = "UPDATE board SET score = score + ? WHERE member = ? RETURNING score";
    return this.sql.exec(query, points, member).one().score;
  }
  zrevrank(_key, member) {
    const higher = "SELECT count(*) FROM board WHERE score > own.score";
    const tied = "SELECT count(*) FROM board WHERE score = own.score AND member > own.member";
    return this.sql.exec(`SELECT (${higher}) + (${tied}) AS rank FROM board AS own WHERE member = ?`, member).one()
      .rank;
  }
  zrange(_key, _first, last) {
    const query = "SELECT member, score FROM board ORDER BY score DESC, member DESC LIMIT ?";
    return [...this.sql.exec(query, last + 1).raw()];
  }
  zremrangebyscore(_key, _min, max) {
    return this.sql.exec("DELETE FROM board WHERE score <= ? RETURNING 1", max).toArray().length;
  }
  zpopmin() {
    const first = "SELECT member FROM board ORDER BY score, member LIMIT 1";
    return [...this.sql.exec(`DELETE FROM board WHERE member = (${first}) RETURNING member, score`).raw()];
  }
}

export class Stored extends measured(CacheletObject) {
  memoryLimit = "32mb";
  config = { maxstorage: "5gb" };

  /** Writes the first so many keys of the `sessions` benchmark. */
  async writeSessions(sessions) {
    for (let index = 1; index <= sessions; index++) {
      this.db.set(keyOf(index), valueOf(++sessionWrites), { ex: ttlOf(sessionWrites) });
      if (index % BATCH === 0) await scheduler.wait(1);
    }
  }
}

const clientOf = (env, target) =>
  target.kind === "Plain" ? stubOf(env, target) : cacheletClient(env[target.kind], target.name);

const actions = {
  inBatches: (env, target, options) => stubOf(env, target).inBatches(target, options),
  repeatInside: (env, target, options) => stubOf(env, target).repeat(target, options),
  repeat: (env, target, options) => repeat(clientOf(env, target), target, options),
  writeSessions: (env, target, { sessions }) => stubOf(env, target).writeSessions(sessions),
  start: (env, target) => actions.repeat(env, target, { step: "increment", times: 1 }),
};

export default workerOf(actions);
