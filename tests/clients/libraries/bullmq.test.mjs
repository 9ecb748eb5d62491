// Tests BullMQ, which relies on large Lua scripts, against the server process.
import assert from "node:assert/strict";
import { after, before, beforeEach, test } from "node:test";
import { FlowProducer, Queue, QueueEvents, Worker } from "bullmq";
import { startServer } from "../_server.mjs";
import { until } from "../../support/wait.mjs";

let server;
let connection;
let name;
let open = [];
before(async () => {
  server = await startServer();
  connection = { host: "127.0.0.1", port: server.port };
});
beforeEach((context) => {
  name = context.name.replace(/\W+/g, "-");
});
after(async () => assert.equal(await server.stop(), 0));

/** Registers a resource for `close()`, which closes them in reverse order. */
const closing = (thing) => (open.push(thing), thing);
async function close() {
  for (const thing of open.reverse()) await thing.close();
  open = [];
}

const queue = (options) => closing(new Queue(name, { connection, ...options }));
const worker = (work, options) => closing(new Worker(name, work, { connection, drainDelay: 1, ...options }));

/** Waits for `count` occurrences of an event, and resolves with the arguments of each. */
const events = (from, event, count) =>
  new Promise((done) => {
    const seen = [];
    from.on(event, (job, ...rest) => {
      seen.push([job, ...rest]);
      if (seen.length === count) done(seen);
    });
  });

test("jobs are done in order, with their results, failures and retries", async () => {
  const jobs = queue();
  const told = closing(new QueueEvents(name, { connection }));
  await told.waitUntilReady();
  const added = await jobs.addBulk([
    { name: "double", data: 1 },
    { name: "double", data: 2 },
    { name: "fails once", data: 3, opts: { attempts: 2, backoff: { type: "fixed", delay: 10 } } },
    { name: "fails", data: 4 },
    { name: "first", data: 5, opts: { priority: 1 } },
  ]);
  const seen = [];
  worker(async (job) => {
    seen.push(job.data);
    await job.updateProgress(50);
    if (job.name === "fails" || (job.name === "fails once" && job.attemptsMade === 0)) throw new Error("it fails");
    return job.data * 2;
  });
  const results = await Promise.allSettled(added.map((job) => job.waitUntilFinished(told)));
  assert.deepEqual(
    results.map(({ value, reason }) => value ?? reason.message),
    [2, 4, 6, "it fails", 10],
  );
  assert.deepEqual(seen.slice(0, 2), [1, 2]);
  assert.equal(seen.filter((data) => data === 3).length, 2);
  assert.deepEqual(await jobs.getJobCounts("completed", "failed", "waiting", "active"), {
    completed: 4,
    failed: 1,
    waiting: 0,
    active: 0,
  });
  await (await jobs.getFailed())[0].remove();
  await jobs.obliterate({ force: true });
  assert.equal(await jobs.count(), 0);
  await close();
});

test("delayed and repeated jobs come in time", async () => {
  const jobs = queue();
  const begun = Date.now();
  await jobs.add("late", 1, { delay: 100 });
  assert.equal(await jobs.getDelayedCount(), 1);
  await jobs.upsertJobScheduler("ticks", { every: 50, limit: 3 }, { name: "tick" });
  const done = await events(
    worker(async (job) => [job.name, Date.now() - begun]),
    "completed",
    4,
  );
  const late = done.find(([job]) => job.name === "late")[1];
  assert.ok(late[1] >= 100, `${late}`);
  assert.equal(done.filter(([job]) => job.name === "tick").length, 3);
  await jobs.removeJobScheduler("ticks");
  await close();
});

test("a rate limit holds for all workers", async () => {
  const jobs = queue();
  const limiter = { max: 2, duration: 1_000_000 };
  const done = [];
  const workers = [1, 2].map(() => worker(async (job) => void done.push(job.data), { limiter }));
  await jobs.addBulk([1, 2, 3, 4, 5].map((data) => ({ name: "limited", data })));
  const isAt = async (completed, waiting) => {
    const counts = await jobs.getJobCounts("completed", "waiting");
    return counts.completed === completed && counts.waiting === waiting;
  };
  await until(() => isAt(2, 3));
  assert.ok((await jobs.getRateLimitTtl(limiter.max)) > 0);
  await Promise.all(workers.map((one) => one.close()));
  assert.deepEqual(done.sort(), [1, 2]);
  await close();
});

test("a flow's parent waits for its children", async () => {
  const flows = closing(new FlowProducer({ connection }));
  const { job } = await flows.add({
    name: "sum",
    queueName: name,
    children: [1, 2, 3].map((data) => ({ name: "part", queueName: name, data })),
  });
  assert.equal(await job.getState(), "waiting-children");
  const done = events(
    worker(async (job) =>
      job.name === "part"
        ? job.data * 10
        : Object.values(await job.getChildrenValues()).reduce((sum, value) => sum + value, 0),
    ),
    "completed",
    4,
  );
  const last = (await done).at(-1);
  assert.deepEqual([last[0].name, last[1]], ["sum", 60]);
  await close();
});
