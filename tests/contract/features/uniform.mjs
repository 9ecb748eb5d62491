// Calls that must have the same result on every client. They inject no event.
import { check, quietScenario, range, same } from "../registry.mjs";

const failureOf = (promise) =>
  promise.then(
    (value) => check(false, `the call rejects, got ${JSON.stringify(value)}`),
    (error) => error,
  );

quietScenario(
  "pipelines",
  "a blocking command in a pipeline returns its reply, and the rest follows it",
  async ({ client, peer, key, eventually }) => {
    const [jobs, n] = [key("jobs"), key("n")];
    const replies = client.pipeline().incr(n).blpop(jobs, 20).incr(n).exec();
    await eventually("the command is blocked", async () => (await peer("GET", n)) === "1");
    await peer("RPUSH", jobs, "job");
    same(await replies, [1, [jobs, "job"], 2], "the replies");

    const timeouts = client
      .pipeline()
      .call("blpop", jobs, 0.01)
      .xread({ [key("stream")]: "$" }, { block: 10 })
      .wait(1, 10)
      .blpop(n, 1)
      .get(n);
    const [popped, read, replicas, refused, value] = await timeouts.exec({ keepErrors: true });
    same([popped, read, typeof replicas, refused.code, value], [null, null, "number", "WRONGTYPE", "2"], "the replies");
    same(await client.multi().blpop(jobs, 0).incr(n).exec(), [null, 3], "a transaction, in which nothing blocks");
  },
);

quietScenario("commands", "a stream read without BLOCK keeps its place in the order", async ({ client, key }) => {
  const stream = key("stream");
  await client.xgroupCreate(stream, "block", "0", { mkstream: true });
  const [, grouped] = await Promise.all([
    client.xadd(stream, "1-1", { n: 1 }),
    client.xreadgroup("block", "block", { [stream]: ">" }),
    client.xtrim(stream, { maxlen: 0 }),
  ]);
  same(grouped, { [stream]: [["1-1", ["n", "1"]]] }, "the reply of XREADGROUP");
});

quietScenario("database", "a transaction covers the whole database or is refused", async ({ client, key }) => {
  await client.mset(Object.fromEntries(range(100).map((index) => [`key:${index}`, index])));
  const outcome = await client
    .multi()
    .dbsize()
    .flushdb()
    .exec()
    .catch((error) => error);
  if (Array.isArray(outcome)) return same([outcome, await client.dbsize()], [[100, "OK"], 0], "the result");
  check(outcome.message.startsWith("CROSSSLOT DBSIZE applies to all shards"), `${outcome.message} explains itself`);
  for (const args of [["FLUSHALL"], ["KEYS", "*"], ["SCAN", 0], ["RANDOMKEY"], ["FUNCTION", "FLUSH"]]) {
    const multi = client.multi().incr(key("n"));
    same((await failureOf(multi.call(...args).exec())).code, "CROSSSLOT", `the error of ${args[0]}`);
  }
  same(await client.dbsize(), 100, "the number of keys");
  same(await client.multi().ping().incr(key("n")).exec(), ["PONG", 1], "a transaction with PING");
});

quietScenario("pubsub", "a channel in place of the listener is a TypeError", async ({ client }) => {
  for (const method of ["subscribe", "psubscribe", "ssubscribe"]) {
    const { name, message } = await failureOf(client[method]("a", "b"));
    check(name === "TypeError" && message.includes(`${method}(["a", "b"]`), `${message} shows the array form`);
    same((await failureOf(client[method](() => {}))).name, "TypeError", "the error without channels");
  }
});

quietScenario("commands", "a rejection has the caller's stack", async ({ client, key }) => {
  // Only V8 adds async functions to a stack that is captured in a promise handler.
  if (!("stackTraceLimit" in Error) || !new Error("probe").stack.includes("    at ")) return;
  await client.set(key("text"), "text");
  const calls = {
    write: () => client.incr(key("text")),
    read: () => client.hgetall(key("text")),
    call: () => client.call("INCR", key("text")),
    blocking: () => client.blpop(key("text"), 1),
    pipeline: () => client.pipeline().incr(key("text")).exec(),
    transaction: () => client.multi().incr(key("text")).exec(),
  };
  for (const [name, call] of Object.entries(calls)) {
    const applicationCode = async () => void (await call());
    const { stack } = await failureOf(applicationCode());
    check(stack.includes("applicationCode"), `the stack of a ${name} names the caller: ${stack}`);
  }
});

quietScenario("scripts", "functionRestore() takes the result of functionDump()", async ({ client, key }) => {
  await client.functionLoad("#!lua name=dumped\nredis.register_function('one', function() return 1 end)");
  const dump = await client.functionDump();
  await client.functionFlush();
  same(await client.functionRestore(dump), "OK", "the reply");
  same(await client.fcall("one", [key("any")]), 1, "the restored function's result");
});

quietScenario(
  "pipelines",
  "a blocking pipeline does not hold up the client's other commands",
  async ({ client, key }) => {
    const popped = client.pipeline().blpop(key("jobs"), 0).exec();
    await client.ping();
    await client.rpush(key("jobs"), "job");
    same(await popped, [[key("jobs"), "job"]], "the replies");
  },
);

/** On an overloaded machine, a cancellation can miss its deadline of one second. Its outcome is then unknown. */
const wasTooSlow = (error, startedAt) => error.name === "InterruptedError" && Date.now() - startedAt >= 900;

for (const [kind, pop] of Object.entries({
  command: (worker, jobs) => worker.blpop(jobs, 0),
  pipeline: (worker, jobs) => worker.pipeline().blpop(jobs, 0).llen(jobs).exec(),
})) {
  quietScenario("commands", `close() during a blocking ${kind} loses no element`, async ({ client, key }) => {
    const jobs = key("jobs");
    for (const round of range(12)) {
      const worker = client.client();
      const startedAt = Date.now();
      let isUnknown = false;
      const received = pop(worker, jobs).then(
        () => 1,
        (error) => {
          isUnknown = wasTooSlow(error, startedAt);
          if (!isUnknown) same(error.name, "ClosedError", `the error in round ${round}`);
          return 0;
        },
      );
      for (const _ of range(round % 4)) await client.ping();
      // The push comes just before close(), just after it, or after it has resolved.
      const pushed = round % 3 === 0 && client.rpush(jobs, "job");
      const closed = worker.close();
      if (round % 3 === 2) await closed;
      await Promise.all([received, closed, pushed || client.rpush(jobs, "job")]);
      const elements = (await received) + (await client.del(jobs));
      if (!isUnknown) same(elements, 1, `the elements after round ${round}`);
    }
  });
}

quietScenario(
  "pipelines",
  "close() finishes a blocked pipeline that has written, and rejects the others",
  async ({ client, key, eventually }) => {
    const worker = client.client();
    const [jobs, none] = [key("jobs"), key("none")];
    // With several shards, {b} and {c} are on different ones.
    const [near, far] = [`{b}${jobs.replace(/[{}]/g, "")}`, `{c}${jobs.replace(/[{}]/g, "")}`];
    for (const list of [jobs, jobs, near, `${far}2`]) await client.rpush(list, "job");
    const rejected = [
      worker.pipeline().get(key("n")).blpop(none, 0).incr(key("skipped")).exec(),
      worker.pipeline().blpop(`${near}0`, 0).blpop(`${far}0`, 0).exec(),
      worker.xread({ [key("stream")]: "$" }, { block: 0 }),
    ].map(failureOf);
    const finished = Promise.all([
      worker.pipeline().lpop(jobs).blpop(none, 0).incr(key("n")).blpop(none, 0).exec(),
      worker.pipeline().blpop(jobs, 0).blpop(none, 0).exec(),
      worker.pipeline().blpop(near, 0).blpop(far, 0).incr(`${far}n`).exec(),
      worker.pipeline().lpop(`${far}2`).dbsize().blpop(none, 0).exec(),
    ]);
    finished.catch(() => {});
    await eventually("the jobs are popped", async () => (await client.exists([jobs, near, `${far}2`])) === 0);
    await worker.close();
    const [first, second, spanning, [job, , last]] = await finished;
    same(first, ["job", null, 1, null], "the replies after LPOP");
    same(second, [[jobs, "job"], null], "the replies after BLPOP");
    same(spanning, [[near, "job"], null, 1], "the replies of a pipeline that spans shards");
    same([job, last], ["job", null], "the replies around a command for all shards");
    for (const error of await Promise.all(rejected)) same(error.name, "ClosedError", "the error without a write");
    same(await client.exists(key("skipped")), 0, "the writes of a rejected pipeline");
  },
);

quietScenario("commands", "close() right after a pop loses no element", async ({ client, key }) => {
  const jobs = key("jobs");
  const spanning = (pipeline) => pipeline.get("{b}other").get("{c}other").exec();
  for (const [kind, pop] of Object.entries({
    command: (worker) => worker.lpop(jobs),
    transaction: (worker) => worker.multi().lpop(jobs).exec(),
    pipeline: (worker) => spanning(worker.pipeline().lpop(jobs)),
    "blocking pipeline": (worker) => spanning(worker.pipeline().blpop(jobs, 0)),
  })) {
    for (const round of range(4)) {
      const worker = client.client();
      await client.rpush(jobs, "job");
      if (round > 0) await Promise.all([worker.get(jobs + "0"), spanning(worker.pipeline())]);
      const startedAt = Date.now();
      const outcome = pop(worker).catch((error) => error);
      if (round > 1) await (round === 2 ? undefined : new Promise((resolve) => setTimeout(resolve)));
      await worker.close();
      const [result, left] = [await outcome, await client.del(jobs)];
      if (wasTooSlow(result, startedAt)) continue;
      const expected = left ? "ClosedError" : "the job";
      same(result instanceof Error ? result.name : "the job", expected, `the result of the ${kind} in round ${round}`);
    }
  }
});

quietScenario("commands", "an aborted blocking pop loses no element", async ({ client, key }) => {
  const jobs = key("jobs");
  for (const round of range(12)) {
    let received = 0;
    const controller = new AbortController();
    const { signal } = controller;
    const startedAt = Date.now();
    let isUnknown = false;
    const popped = client.blpop(jobs, 0, { signal }).then(
      () => received++,
      (error) => {
        isUnknown = wasTooSlow(error, startedAt);
        check(isUnknown || error === signal.reason, `it rejects with the reason of the abort, got ${error}`);
      },
    );
    for (const _ of range(round % 4)) await client.ping();
    // The push comes just before the abort, just after it, or after the rejection.
    const pushed = round % 3 === 0 && client.rpush(jobs, "job");
    controller.abort();
    if (round % 3 === 2) await popped;
    await Promise.all([popped, pushed || client.rpush(jobs, "job")]);
    const elements = received + (await client.del(jobs));
    if (!isUnknown) same(elements, 1, `the elements after round ${round}`);
  }
});

quietScenario(
  "database",
  "HOTKEYS counts the commands on every shard",
  async ({ client }) => {
    same(await client.call("HOTKEYS", "GET"), null, "the result without a session");
    same(await client.call("HOTKEYS", "START", "METRICS", 1, "NET"), "OK", "the reply of START");
    await client.exists("{a}n");
    await client.pipeline().exists("{b}n").exists("{b}n").exec();
    for (let step = 0; step < 3; step++) await client.exists("{c}n");
    same([await client.call("HOTKEYS", "STOP"), await client.call("HOTKEYS", "STOP")], ["OK", null], "STOP, twice");
    const listed = (await client.call("HOTKEYS", "GET")).flatMap((shard) => shard["by-net-bytes"]);
    const bytes = ["{a}n", "{b}n", "{c}n"].map((name) => listed[listed.indexOf(name) + 1]);
    same([listed.length, bytes], [6, [30, 60, 90]], "the traffic");
    await client.call("HOTKEYS", "RESET");
    same(await client.call("HOTKEYS", "GET"), null, "the result after RESET");
  },
  "hotkeys",
);
