// The coding challenges accept different correct solutions, and reject naive and cheating ones for the right reason.
import assert from "node:assert/strict";
import { test } from "node:test";
import { openSync } from "../../dist/platform/node.js";
import { CHALLENGES, judge } from "../../www/challenges/judge.js";
import { World } from "../../www/learn/world.js";
import { lessons, replay } from "./lessons/play.mjs";
import { startSandbox } from "./lessons/sandbox.mjs";

const RELEASE = 'await redis.eval(release, ["lock:job"], token);';
const LOCAL_CACHE = "const getPrice = (id) => ((globalThis.cache ??= {})[id] ??= queryPrice(id))";

/** A name, a program or a replacement in the lesson's solution, and the expected failure if there is one. */
const CASES = {
  "cache-aside": [
    ["a transaction", ["set(key, price, { ex: 60 })", "multi().set(key, price).expire(key, 60).exec()"]],
    ["a write that is not awaited", ["await redis.set", "redis.set"]],
    ["no TTL", [", { ex: 60 }", ""], /needs a TTL/],
    ["a separate TTL", [", { ex: 60 })", "); await redis.expire(key, 60)"], /one command/],
    ["a short TTL", ["ex: 60", "ex: 50"], /for 60 seconds/],
    ["dropping the cents", ["Number(", "parseInt("], /costs/],
    ["a string result", ["Number(cached)", "cached"], /Number\(\)/],
    ["0 as a miss", ["cached !== null", "Number(cached)"], /price of 0/],
    ["another key", ["product:", "p:"], /under the key/],
    ["a global variable", LOCAL_CACHE, /queried the database/],
    ["a guessed price", "const getPrice = (id) => id * 10", /costs/],
    ["an endless script", 'const getPrice = () => redis.eval("while true do end", [])', /endless loop/],
    ["no function", "", /Define a function named getPrice/],
    ["a promise that never settles", "const getPrice = () => new Promise(() => {})", /still waiting/],
  ],
  stampede: [
    ["a blocking wait", ["sleep(50)", 'redis.blpop("signal", 0.2)']],
    ["a lock that is left to expire", ["await redis.del(lock);", ""]],
    ["a lock without a TTL", [", ex: 5", ""], /still waiting/],
    ["one lock for all products", ["lock:${key}", "lock"], /one lock for each/],
    [
      "waiting only once",
      ["await sleep(50);", "await sleep(99); return Number(await redis.get(key) ?? await queryPrice(id));"],
      /can take 2 seconds/,
    ],
    ["a global variable", LOCAL_CACHE, /2 queries/],
  ],
  "rate-limiter": [
    [
      "five expiring slots",
      "async function allow(user) { for (let i = 0; i < 5; i++) if (await redis.set(user + i, 1, { nx: true, ex: 10 })) return true; return false }",
    ],
    [
      "WATCH",
      `const allow = async (user) => null !== await redis.transaction(user, async (client, multi) =>
      await client.zcount(user, Date.now() - 1e4, "+inf") < 5 ? multi.zadd(user, Date.now(), Math.random()).expire(user, 10) : null)`,
    ],
    [
      "a fixed window",
      "const allow = async (user) => await redis.incr(user + Math.floor(Date.now() / 1e4)) <= 5",
      /every period/,
    ],
    ["the time as the member", ["crypto.randomUUID()", "Date.now()"], /allowed 8 instead of 5/],
    ["one window for all users", ["${user}", ""], /each user/],
    ["no TTL", ["redis.call('EXPIRE', key, 10)", ""], /no TTL/],
    ["a short TTL", ["key, 10)", "key, 9)"], /at least 10 seconds/],
    ["a TTL that is not renewed", ["key, 10)", "key, 60, 'NX')"], /at least 10 seconds/],
    ["rejecting everything", "const allow = () => false", /allowed 0/],
    ["a global variable", "const allow = () => (globalThis.n = (globalThis.n ?? 0) + 1) <= 5", /allowed 8/],
  ],
  lock: [
    [
      "WATCH",
      [
        RELEASE,
        'await redis.watch("lock:job"); if (await redis.get("lock:job") === token) await redis.multi().del("lock:job").exec();',
      ],
    ],
    [
      "GET and then DEL",
      [RELEASE, 'if (await redis.get("lock:job") === token) await redis.del("lock:job");'],
      /atomically/,
    ],
    ["a constant token", ["crypto.randomUUID()", '"mine"'], /unique token/],
    ["no release", [RELEASE, ""], /Release the lock/],
    ["no TTL", [", ex: 10", ""], /outlasted/],
    ["skipping the work", "const runExclusive = () => true", /skipped the work/],
  ],
  queue: [
    [
      "a script and a set",
      `async function processNext() {
        const job = await redis.eval("local j = redis.call('RPOP', 'jobs') if j then redis.call('SADD', 's', j) end return j", []);
        if (job) await handle(job).then(() => redis.srem("s", job), () => {});
      }
      async function recover() { for (const job of await redis.smembers("s")) await redis.multi().rpush("jobs", job).srem("s", job).exec() }`,
    ],
    [
      "a pop and then a push",
      ['lmove("jobs", "doing", "RIGHT", "LEFT");', 'rpop("jobs"); if (job) await redis.lpush("doing", job);'],
      /every moment/,
    ],
    ["no acknowledgement", ['await redis.lrem("doing", 1, job);', ""], /finished job/],
    ["acknowledging any job", ['lrem("doing", 1, job)', 'rpop("doing")'], /your own job/],
    [
      "a recovery that is not atomic",
      [/while .*/, 'for (let job; (job = await redis.rpop("doing")); ) await redis.rpush("jobs", job);'],
      /atomically too/,
    ],
    [
      "a recovery that replaces the queue",
      [/while .*/, 'if (await redis.exists("doing")) await redis.rename("doing", "jobs");'],
      /already waiting/,
    ],
    [
      "a recovery that copies",
      [/while .*/, 'for (const job of await redis.lrange("doing", 0, -1)) await redis.rpush("jobs", job);'],
      /instead of copying/,
    ],
    [
      "a retry that is not atomic",
      [
        "await handle(job);",
        'try { await handle(job) } catch { await redis.lrem("doing", 1, job); return redis.lpush("jobs", job) }',
      ],
      /failed job atomically/,
    ],
    ["discarding the jobs", 'const processNext = () => redis.del("jobs")', /handled nothing/],
  ],
};

async function lastVerdict(name, source) {
  let last;
  for await (last of judge(CHALLENGES[name], source, startSandbox, () => new World(openSync)));
  return last;
}

for (const lesson of lessons.filter(({ challenge }) => challenge)) {
  const { challenge, code, starter } = lesson;

  test(`${challenge}: the starter fails, with the same interleaving every time`, async () => {
    const verdict = await lastVerdict(challenge, starter);
    assert.doesNotMatch(verdict.failure, /threw/);
    assert.ok(verdict.scene.messages.length > 0);
    assert.deepEqual(await lastVerdict(challenge, starter), verdict);
  });

  test(`${challenge}: commands do not solve the step, and it can be skipped`, () => {
    const play = replay(lesson, [["run", "A", "pass"]]);
    const skipped = replay(lesson, play.skipJournal());
    assert.deepEqual([play.isDone, skipped.step, [...skipped.skipped]], [false, undefined, [0]]);
    for (const one of [play, skipped]) one.close();
  });

  for (const [name, change, expected] of [["the lesson's solution", code], ...CASES[challenge]])
    test(`${challenge}: ${name} ${expected ? "fails" : "passes"}`, async () => {
      const source = Array.isArray(change) ? code.replace(...change) : change;
      if (Array.isArray(change)) assert.notEqual(source, code);
      assert.match((await lastVerdict(challenge, source)).failure ?? "passed", expected ?? /^passed$/);
    });
}
