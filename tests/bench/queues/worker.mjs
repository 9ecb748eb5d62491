// The Worker of the `queues` benchmark. A request names one of `actions`, a queue and the action's options.
import { DurableObject } from "cloudflare:workers";
import { cacheletClient, CacheletObject } from "cachelet/durable-object";
import { counts } from "../cloudflare/meter.mjs";
import { measurable, stubOf, workerOf } from "../maxstorage/measured.mjs";
import { higherPeaks, jobOf, JOBS_PER_TURN, NO_PEAKS, TRIM_INTERVAL } from "./data.mjs";

const KEY = "jobs";
const GROUP = "workers";
const RANGE_LENGTH = 10;

/**
 * The numbers of each queue's first job and next job. The objects share this isolate, so these outlive their instances.
 * @typedef {{ head: number, tail: number }} Ends
 * @type {Map<string, Ends>}
 */
const queues = new Map();

/** @param {import("./data.mjs").Target} target */
function endsOf({ kind, name }) {
  const id = `${kind} ${name}`;
  if (!queues.has(id)) queues.set(id, { head: 1, tail: 1 });
  return queues.get(id);
}

const middleOf = ({ head, tail }) => Math.floor((head + tail) / 2);
const numbers = (first, length) => Array.from({ length }, (_, index) => first + index);

function check(job, number) {
  if (job !== jobOf(number)) throw new Error(`expected job ${number}, got ${job}`);
}

/** Reads the middle of a queue. A sync client returns the reply, and an async client a promise of it. */
const readRange = {
  list: (db, ends) => db.lrange(KEY, middleOf(ends) - ends.head, middleOf(ends) - ends.head + RANGE_LENGTH - 1),
  stream: (db, ends) => db.xrange(KEY, `${middleOf(ends)}-0`, "+", { count: RANGE_LENGTH }),
};

async function readGroup(db, number) {
  const [[id, [, job]]] = (await db.xreadgroup(GROUP, "any", { [KEY]: ">" }, { count: 1 }))[KEY];
  check(job, number);
  return id;
}

/** What a producer or a consumer does for one job, as functions of an async client and the queue's {@link Ends}. */
const cacheletSteps = {
  list: {
    add: (db, ends) => db.rpush(KEY, jobOf(ends.tail++)),
    take: async (db, ends) => check(await db.lpop(KEY), ends.head++),
    range: async (db, ends) => check((await readRange.list(db, ends))[0], middleOf(ends)),
    takeNothing: (db) => db.lpop(KEY),
  },
  stream: {
    add: (db, ends) => db.xadd(KEY, `${ends.tail}-0`, { job: jobOf(ends.tail++) }),
    async take(db, ends) {
      await db.xack(KEY, GROUP, await readGroup(db, ends.head++));
      if (ends.head % TRIM_INTERVAL === 0) await db.call("XTRIM", KEY, "MINID", `${ends.head}-0`);
    },
    async takeAndDelete(db, ends) {
      const id = await readGroup(db, ends.head++);
      await db.multi().xack(KEY, GROUP, id).xdel(KEY, id).exec();
    },
    range: async (db, ends) => check((await readRange.stream(db, ends))[0][1][1], middleOf(ends)),
    takeNothing: (db) => db.xrange(KEY, "-", "+"),
  },
};

async function claimAndRemove(object, ends) {
  const { id, job } = await object.claim();
  check(job, ends.head++);
  await object.remove(id);
}

const plainList = {
  add: (object, ends) => object.push(jobOf(ends.tail++)),
  take: async (object, ends) => check(await object.pop(), ends.head++),
  range: async (object, ends) => check((await object.range(middleOf(ends)))[0].job, middleOf(ends)),
};

/** The same steps with as many calls, except that deleting a row needs no trimming. */
const plainSteps = { list: plainList, stream: { ...plainList, take: claimAndRemove, takeAndDelete: claimAndRemove } };

/** Runs the named steps in order, `times` times. */
async function repeat(client, target, { steps, times }) {
  const functions = (target.kind === "Plain" ? plainSteps : cacheletSteps)[target.type];
  const ends = endsOf(target);
  for (let done = 0; done < times; done++) for (const step of steps) await functions[step](client, ends);
}

/** Steps for `count` jobs at once, as functions of a sync client. */
const batches = {
  list: {
    add(db, ends, count) {
      db.rpush(KEY, ...numbers(ends.tail, count).map(jobOf));
      ends.tail += count;
    },
    take(db, ends, count) {
      ends.head += count;
      check(db.lpop(KEY, count).at(-1), ends.head - 1);
    },
    range: readRange.list,
  },
  stream: {
    add(db, ends, count) {
      if (ends.tail === 1) db.xgroupCreate(KEY, GROUP, "0", { mkstream: true });
      for (const number of numbers(ends.tail, count)) db.xadd(KEY, `${number}-0`, { job: jobOf(number) });
      ends.tail += count;
    },
    take(db, ends, count) {
      const entries = db.xreadgroup(GROUP, "any", { [KEY]: ">" }, { count })[KEY];
      ends.head += count;
      check(entries.at(-1)[1][1], ends.head - 1);
      db.xack(KEY, GROUP, ...entries.map(([id]) => id));
      db.call("XTRIM", KEY, "MINID", `${ends.head}-0`);
    },
    range: readRange.stream,
  },
};

/** Adds the benchmark's methods to a class. */
const measured = (Base) =>
  class extends measurable(Base) {
    /**
     * Runs steps for a number of jobs, `batch` at a time.
     * @returns {Promise<import("./data.mjs").Peaks>}
     */
    async inBatches(target, { steps, jobs, batch = JOBS_PER_TURN }) {
      const ends = endsOf(target);
      let peaks = NO_PEAKS;
      let before = { ...counts };
      for (let done = 0; done < jobs;) {
        const count = Math.min(batch, jobs - done);
        for (const step of steps) this.runBatch(target.type, step, ends, count);
        done += count;
        if (done % JOBS_PER_TURN !== 0) continue;
        await scheduler.wait(1);
        const rowsRead = counts.rowsRead - before.rowsRead;
        const rowsWritten = counts.rowsWritten - before.rowsWritten;
        peaks = higherPeaks(peaks, { bytes: this.size(), rowsRead, rowsWritten });
        before = { ...counts };
      }
      return peaks;
    }
    /** Stores each write separately, as with one request per write, but saves the time for RPC. */
    async repeat(target, { steps, times }) {
      const client = this.db?.asyncClient() ?? this;
      for (let done = 0; done < times; done += 50) {
        await repeat(client, target, { steps, times: Math.min(50, times - done) });
        await scheduler.wait(1);
      }
    }
  };

/** The baseline: a queue written directly on SQLite. */
export class Plain extends measured(DurableObject) {
  constructor(ctx, env) {
    super(ctx, env);
    this.sql = ctx.storage.sql;
    this.sql.exec("CREATE TABLE IF NOT EXISTS jobs (id INTEGER PRIMARY KEY, job TEXT, claimed INTEGER)");
  }
  push(job) {
    this.sql.exec("INSERT INTO jobs (job) VALUES (?)", job);
  }
  pop() {
    return this.sql.exec("DELETE FROM jobs WHERE id = (SELECT min(id) FROM jobs) RETURNING job").one().job;
  }
  claim() {
    const next = "SELECT id FROM jobs WHERE claimed IS NULL ORDER BY id LIMIT 1";
    return this.sql.exec(`UPDATE jobs SET claimed = ? WHERE id = (${next}) RETURNING id, job`, Date.now()).one();
  }
  remove(id) {
    this.sql.exec("DELETE FROM jobs WHERE id = ?", id);
  }
  range(first) {
    return this.sql.exec("SELECT id, job FROM jobs WHERE id >= ? ORDER BY id LIMIT ?", first, RANGE_LENGTH).toArray();
  }
  runBatch(_type, step, ends, count) {
    if (step !== "add") throw new Error("the plain object only adds jobs in batches");
    const jobs = JSON.stringify(numbers(ends.tail, count).map(jobOf));
    this.sql.exec("INSERT INTO jobs (job) SELECT value FROM json_each(?)", jobs);
    ends.tail += count;
  }
}

export class InMemory extends measured(CacheletObject) {
  memoryLimit = "32mb";

  runBatch(type, step, ends, count) {
    batches[type][step](this.db, ends, count);
  }
}

export class Stored extends InMemory {
  config = { maxstorage: "5gb" };
}

const clientOf = (env, target) =>
  target.kind === "Plain" ? stubOf(env, target) : cacheletClient(env[target.kind], target.name);

const actions = {
  inBatches: (env, target, options) => stubOf(env, target).inBatches(target, options),
  repeatInside: (env, target, options) => stubOf(env, target).repeat(target, options),
  repeat: (env, target, options) => repeat(clientOf(env, target), target, options),
  start: (env, target) => actions.repeat(env, target, { steps: ["add", "take"], times: 1 }),
};

export default workerOf(actions);
