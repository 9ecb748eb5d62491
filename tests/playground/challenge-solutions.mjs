// Solutions to the coding challenges: correct ones in different styles, and typical wrong ones with their messages.
//
// A case is a name, the code, and for a wrong solution a pattern for its cause followed by its result. The code is a
// program, or pairs of a text in the lesson's solution and its replacement.

const SET = "await redis.set(key, price, { ex: 60 });";
const GET = /const cached = .*\n.*/;
const EXISTS_THEN_GET = "if (await redis.exists(key)) return Number(await redis.get(key));";
const LOCAL_CACHE = "const getPrice = (id) => ((globalThis.cache ??= {})[id] ??= queryPrice(id))";

const cacheAside = [
  ["a transaction", [SET, "await redis.multi().set(key, price).expire(key, 60).exec();"]],
  ["a write that is not awaited", ["await redis.set", "redis.set"]],
  ["a promise that is awaited later", [GET, "const read = redis.get(key); if (await read) return Number(await read);"]],
  [
    "a check and a read in one transaction",
    [GET, "const [has, hit] = await redis.multi().exists(key).get(key).exec(); if (has) return +hit;"],
  ],
  [
    "promise chains",
    `const getPrice = (id) => redis.get("product:" + id).then((hit) => hit !== null ? JSON.parse(hit) :
      queryPrice(id).then((price) => redis.setex("product:" + id, 60, price).then(() => price)))`,
  ],
  ["EXISTS and then GET", [GET, EXISTS_THEN_GET], /gone when the code read it.* returned 0,/],
  ["reading the price back", ["return price", "return Number(await redis.get(key))"], /read it back.* returned 0,/],
  ["no TTL", [", { ex: 60 }", ""], /without a TTL/],
  ["no TTL and a write that is not awaited", [SET, "redis.set(key, price);"], /^The price was stored without a TTL/],
  ["a separate TTL", [", { ex: 60 })", "); await redis.expire(key, 60)"], /crashed between them/],
  ["a short TTL", ["ex: 60", "ex: 50"], /expired after 50 s/],
  ["a TTL in the wrong unit", ["ex: 60", "px: 60"], /expired after 60 ms/],
  ["a long TTL", ["ex: 60", "ex: 60000"], /TTL of 60000 s/],
  ["renewing the TTL on a hit", ["get(key)", "getex(key, { ex: 60 })"], /Each hit renews/],
  ["dropping the cents", ["Number(", "parseInt("], /drops the cents/],
  ["a string result", ["Number(cached)", "cached"], /returns strings/],
  ["0 as a miss", ["cached !== null", "Number(cached)"], /takes a cached price of 0 for a miss/],
  ["not storing 0", [SET, `if (price) ${SET}`], /does not store a price of 0/],
  ["undefined as a miss", ["!== null", "!== undefined"], /took a miss for a cached value/],
  ["no write", [SET, ""], /does not store the price/],
  ["no result after a miss", ["return price;", ""], /did not return the result.* returned undefined/],
  ["one key for all products", ["`product:${id}`", '"product:${id}"'], /lacks the ID/],
  ["reading another key", ["get(key)", "get(id)"], /looks for it under another key/],
  ["the key as the query", ["queryPrice(id)", "queryPrice(key)", SET, ""], /instead of the product's ID/],
  ["another key", ["product:", "p:"], /under the key p:1/],
  ["a global variable", LOCAL_CACHE, /does not store the price in Redis/],
  [
    "a promise that is not returned",
    'function getPrice(id) { redis.get("product:" + id).then((hit) => hit ?? queryPrice(id)) }',
    /inside a callback/,
  ],
  ["a guessed price", "const getPrice = (id) => id * 10", /neither Redis nor the database/],
  ["no await on GET", ["await redis.get", "redis.get"], /^redis.get\(\) \(line 3\) is not awaited.* returned NaN/],
  ["no await on the query", ["await queryPrice", "queryPrice"], /^queryPrice\(\) \(line 6\) is not awaited/],
  [
    "no await and no TTL",
    ["await redis.get", "redis.get", ", { ex: 60 }", ""],
    /^redis.get\(\) \(line 3\) is not awaited/,
  ],
  ["no await at all", [/async |await /g, ""], /^redis.get\(\) \(line 3\).* not awaited/],
  [
    "a promise for a helper, and no write",
    "const check = (query) => query.then(Number); const getPrice = async (id) => { return check(queryPrice(id)) }",
    /^The code does not store the price/,
  ],
  ["a misspelled method", ["redis.set(", "redis.setEx("], /setEx is not a function \(line 7\)/],
  ["an endless script", 'const getPrice = () => redis.eval("while true do end", [])', /endless loop/],
  ["no function", "", /Define a function named getPrice/],
  ["a promise that never settles", "const getPrice = () => new Promise(() => {})", /never happens.* still waiting/],
];

const UNLOCK = "await redis.del(lock);";
const TAKE = 'await redis.set(lock, "1", { nx: true, ex: 5 })';
const WAIT = "await sleep(50);";
const NO_RECHECK = ["let price = await redis.get(key);", "let price = null;"];

const stampede = [
  ["a blocking wait", ["sleep(50)", 'redis.blpop("signal", 0.2)']],
  [
    "a release in finally",
    [
      /let price[^]*Number\(price\);/,
      `try {
        const stored = await redis.get(key);
        if (stored !== null) return Number(stored);
        const price = await queryPrice(id); ${SET} return price;
      } finally { ${UNLOCK} }`,
    ],
  ],
  ["a release that is not awaited", [UNLOCK, UNLOCK.slice(6)]],
  [
    "a script that reads or locks",
    `async function getPrice(id) {
      const key = "product:" + id, lock = "lock:" + id;
      const script = "return redis.call('GET', KEYS[1]) or (redis.call('SET', KEYS[2], 1, 'NX', 'EX', 5) and 'mine')";
      let reply;
      while ((reply = await redis.eval(script, [key, lock])) === null) ${WAIT}
      if (reply !== "mine") return Number(reply);
      const price = await queryPrice(id); ${SET} ${UNLOCK} return price;
    }`,
  ],
  ["Promise.all", [SET, "", UNLOCK, "await Promise.all([redis.set(key, price, { ex: 60 }), redis.del(lock)]);"]],
  ["a pipeline", [SET, "", UNLOCK, "await redis.pipeline().set(key, price, { ex: 60 }).del(lock).exec();"]],
  [
    "a transaction",
    [SET, "", UNLOCK, "await redis.multi().del(lock).set(key, price, { ex: 60 }).exec();", "(50)", "(49)"],
  ],
  ["recursion", [WAIT, "return sleep(20).then(() => getPrice(id));"]],
  ["a timer of its own", [WAIT, "await new Promise((resolve) => setTimeout(resolve, 100));"]],
  ["no second check of the cache", NO_RECHECK, /must check the cache again before it queries.* queries/],
  ["ignoring the second check", ["price === null", "true"], /although the price was there/],
  ["a lock that is left to expire", [UNLOCK, ""], /returned without releasing its lock.* evicted price/],
  [
    "no release after the second check",
    ["if (price === null)", "if (price !== null) return Number(price);"],
    /^Client 1 returned without releasing its lock/,
  ],
  ["unlocking before the SET", [UNLOCK, "", SET, UNLOCK + SET], /released the lock before it stored the price/],
  [
    "unlocking before the SET, with rare polling",
    [UNLOCK, "", SET, UNLOCK + SET, "(50)", "(170)"],
    /before it stored the price/,
  ],
  ["a short lock", ["ex: 5", "ex: 1"], /lock expired after 1 s, while the query/],
  ["a long lock", ["ex: 5", "ex: 20"], /TTL of 20 s/],
  ["a lock without a TTL", [", ex: 5", ""], /had no TTL.* still waiting/],
  ["a lock without NX", ["nx: true, ", ""], /overwrote a lock/],
  [
    "GET and then SET",
    [TAKE, '!(await redis.get(lock)) && await redis.set(lock, "1", { ex: 5 })'],
    /took it with a second command/,
  ],
  ["one lock for all products", ["lock:${key}", "lock"], /All products share one lock/],
  ["a lock for each request", ["lock:${key}", "lock:${Math.random()}"], /locked a different key/],
  ["unlocking as a waiter", [WAIT, UNLOCK + WAIT], /did not get the lock, but deleted it/],
  ["not waiting", [WAIT, "return null;"], /returned at once/],
  ["waiting once", [WAIT, "await sleep(99); return Number(await redis.get(key));"], /stopped waiting after/],
  [
    "querying after one wait",
    [WAIT, "await sleep(99); return Number(await redis.get(key) ?? await queryPrice(id));"],
    /gave up waiting/,
  ],
  [
    "waiting only for the price",
    [WAIT, "while (!(await redis.get(key))) await sleep(200);"],
    /must try the lock again/,
  ],
  [
    "waiting only for the lock",
    [`if (${TAKE})`, `while (!(${TAKE})) await sleep(50);`, ...NO_RECHECK],
    /did not look again/,
  ],
  ["the price's key as the lock", ["`lock:${key}`", "key"], /needs a key of its own/],
  ["no write", [SET, ""], /does not store the price/],
  ["a long pause", ["(50)", "(2000)"], /pauses too long/],
  ["no pause", [WAIT, ""], /^A loop .* without waiting/],
  ["EXISTS and then GET", [GET, EXISTS_THEN_GET], /gone when the code read it/],
  ["a global variable", LOCAL_CACHE, /took no lock.* 2 queries/],
  [
    "a map of promises",
    `const loading = (globalThis.loading ??= new Map());
    const load = (id) => queryPrice(id);
    async function getPrice(id) { if (!loading.has(id)) loading.set(id, load(id)); return loading.get(id) ?? load(id); }`,
    /^Client 2 took no lock/,
  ],
  ["no await on sleep()", ["await sleep", "sleep"], /^sleep\(\) \(line 18\) is not awaited.* without a pause/],
  ["no await on the lock", [TAKE, TAKE.slice(6)], /^redis.set\(\) \(line 8\) is not awaited.* 30 queries/],
  [
    "no await in a loop on the clock",
    [WAIT, "for (const end = Date.now() + 50; Date.now() < end; );"],
    /waits for the clock \(line 18\)/,
  ],
];

/** A limiter without Lua. `body` decides. */
const limiter = (body) => `async function allow(user) {
  const key = "window:" + user, now = Date.now(), id = crypto.randomUUID();
  ${body}
}`;

const rateLimiter = [
  [
    "five expiring slots",
    "async function allow(user) { for (let i = 0; i < 5; i++) if (await redis.set(user + i, 1, { nx: true, ex: 10 })) return true; return false }",
  ],
  [
    "WATCH",
    `const allow = async (user) => null !== await redis.transaction(user, async (client, multi) =>
      await client.zcount(user, Date.now() - 1e4, "+inf") < 5 ? multi.zadd(user, Date.now(), Math.random()).expire(user, 10) : null)`,
  ],
  ["returning a promise", [/return \(await (.*)\) === 1/, "return $1.then(Boolean)"]],
  [
    "counting and then recording",
    limiter(`if (await redis.zcount(key, now - 1e4, now) >= 5) return false;
      await redis.zadd(key, now, id); return true;`),
    /read the count before any had added.* allowed 8 instead of 5/,
  ],
  [
    "recording and then counting",
    limiter("await redis.zadd(key, now, id); return await redis.zcount(key, now - 1e4, now) <= 5;"),
    /each counted all the others.* allowed 0/,
  ],
  [
    "recording rejected requests",
    limiter(
      "return (await redis.multi().zadd(key, now, id).zcount(key, now - 1e4, now).expire(key, 10).exec())[1] <= 5;",
    ),
    /Rejected requests are recorded/,
  ],
  ["a fixed window", limiter("return await redis.incr(key + Math.floor(now / 1e4)) <= 5;"), /fixed window/],
  [
    "a counter with a TTL",
    limiter("const n = await redis.incr(key); if (n === 1) await redis.expire(key, 10); return n <= 5;"),
    /fixed window/,
  ],
  ["the time as the member", ["crypto.randomUUID()", "Date.now()"], /same member.* allowed 8 instead of 5/],
  [
    "one transaction to count and another to record",
    limiter(`if ((await redis.multi().zremrangebyscore(key, 0, now - 1e4).zcard(key).exec())[1] >= 5) return false;
      await redis.multi().zadd(key, now, id).expire(key, 10).exec(); return true;`),
    /read the count before any had added/,
  ],
  ["comparing the reply with a string", ["=== 1", '=== "1"'], /how it interprets the reply/],
  ["removing the wrong range", ["'-inf', now - 10000", "now - 10000, '+inf'"], /Check the range/],
  ["a limit that is off by one", [">= 5", "> 5"], /off by one.* allowed 6/],
  ["a window in seconds", ["10000", "10"], /Check the unit/],
  ["keeping old requests", [/.*ZREMRANGE.*/, ""], /Old requests must leave/],
  ["one window for all users", ["${user}", ""], /All users share one key/],
  ["no TTL", ["redis.call('EXPIRE', key, 10)", ""], /has no TTL.* forever/],
  [
    "a separate TTL",
    [
      "redis.call('EXPIRE', key, 10)",
      "",
      /return (\(await.*)/,
      "const ok = $1 await redis.expire(keys[0], 10); return ok;",
    ],
    /crashed between/,
  ],
  ["a TTL that is not renewed", ["key, 10)", "key, 60, 'NX')"], /must live for 10 s after each/],
  ["a short TTL", ["key, 10)", "key, 9)"], /must live for 10 s after each/],
  ["a number as the result", [" === 1", ""], /never a boolean.* returned 1 /],
  ["an error in the script", ["tonumber(ARGV[1])", "ARGV[3]"], /threw .*user_script:3.*\(line 12\)/],
  ["rejecting everything", "const allow = () => false", /records no request.* allowed 0/],
  [
    "a global variable",
    "const allow = () => (globalThis.n = (globalThis.n ?? 0) + 1) <= 5",
    /records no request.* allowed 8/,
  ],
  [
    "no await on the script",
    ["await redis.eval", "redis.eval"],
    /^redis.eval\(\) \(line 12\) is not awaited.* allowed 0/,
  ],
];

const RELEASE = 'await redis.eval(release, ["lock:job"], token);';
const ACQUIRE = 'await redis.set("lock:job", token, options)';

const lock = [
  [
    "WATCH",
    [
      RELEASE,
      'await redis.watch("lock:job"); if (await redis.get("lock:job") === token) await redis.multi().del("lock:job").exec();',
    ],
  ],
  ["a release that is not awaited", [RELEASE, RELEASE.slice(6)]],
  ["a promise chain", [/try \{[^]*/, `return work().then(() => true).finally(() => ${RELEASE.slice(6, -1)}); }`]],
  ["the time and a random number as the token", ["crypto.randomUUID()", "`${Date.now()}-${Math.random()}`"]],
  ["a counter in Redis as the token", ["crypto.randomUUID()", 'String(await redis.incr("tokens"))']],
  ["wrapping the error", ["} finally", '} catch (cause) { throw new Error("The job failed", { cause }); } finally']],
  ["the time as the token", ["crypto.randomUUID()", "String(Date.now())"], /same millisecond and chose the same token/],
  [
    "a return inside finally",
    ["return true;", "", RELEASE, `${RELEASE} return true;`],
    /swallows the error.* returned true, although its work had failed/,
  ],
  ["catching the error", ["} finally", "} catch { return false; } finally"], /swallows the error.* returned false/],
  ["DEL without a check", [RELEASE, 'await redis.del("lock:job");'], /tell its own lock from another/],
  [
    "GET and then DEL",
    [RELEASE, 'if (await redis.get("lock:job") === token) await redis.del("lock:job");'],
    /Comparing and deleting must be one atomic step/,
  ],
  ["a constant token", ["crypto.randomUUID()", '"mine"'], /unique to each holder/],
  ["a new token for the release", ['"], token', '"], crypto.randomUUID()'], /release ran, but did not delete/],
  ["no release", [RELEASE, ""], /never releases/],
  ["no finally", [/try \{[^]*/, `await work(); ${RELEASE} return true; }`], /error of work\(\) skips the release/],
  [
    "a release before the work",
    ["await work();", `${RELEASE} await work();`],
    /released the lock before the work had finished/,
  ],
  [
    "a release after a refusal",
    ["return false;", '{ await redis.del("lock:job"); return false; }'],
    /did not get the lock, but deleted it/,
  ],
  ["no TTL", [", ex: 10", ""], /had no TTL/],
  [
    "SETNX and then EXPIRE",
    [ACQUIRE, 'await redis.setnx("lock:job", token) && await redis.expire("lock:job", 10)'],
    /from the moment it exists/,
  ],
  ["a TTL in milliseconds", ["ex: 10", "px: 10"], /expired after 10 ms/],
  ["a long TTL", ["ex: 10", "ex: 10000"], /TTL of 10000 s/],
  ["no NX", ["nx: true, ", ""], /overwrote a lock/],
  ["ignoring the refusal", ["return false;", ";"], /went ahead anyway/],
  ["comparing the reply with true", [`!(${ACQUIRE})`, `(${ACQUIRE}) !== true`], /took the reply for a refusal/],
  [
    "waiting for the lock",
    ["if (!(await", "while (!(await", "return false;", "await sleep(100);"],
    /return false at once/,
  ],
  ["work without parentheses", ["work()", "work"], /never calls work/],
  ["no result", ["return true;", ""], /must return true.* returned undefined/],
  ["skipping the work", "const runExclusive = () => true", /must return false.* skipped the work/],
  ["no await on work()", ["await work", "work"], /^work\(\) \(line 11\) is not awaited, so the code continues/],
  [
    "returning the promise from try",
    [/await work\(\);\s+return true/, "return work().then(() => true)"],
    /^work\(\) \(line 11\) is not awaited/,
  ],
  ["no await on the lock", [ACQUIRE, ACQUIRE.slice(6)], /^redis.set\(\) \(line 9\) is not awaited.* at the same time/],
  [
    "no await on a function of its own",
    [`(${ACQUIRE})`, "take(token, options)", /$/, `\nasync function take(token, options) { return ${ACQUIRE} }`],
    /^take\(\) \(line 9\) is not awaited/,
  ],
];

const MOVE = 'lmove("jobs", "doing", "RIGHT", "LEFT");';
const HANDLE = "await handle(job);";
const ACKNOWLEDGE = 'await redis.lrem("doing", 1, job);';
const RECOVERY = /while .*/;

const queue = [
  [
    "a script and a hash",
    `async function processNext() {
      const id = crypto.randomUUID();
      const job = await redis.eval("local j = redis.call('RPOP', 'jobs') if j then redis.call('HSET', 'h', ARGV[1], j) end return j", [], id);
      if (job) await handle(job).then(() => redis.hdel("h", id), () => {});
    }
    async function recover() {
      for (const [id, job] of Object.entries(await redis.hgetall("h"))) await redis.multi().rpush("jobs", job).hdel("h", id).exec();
    }`,
  ],
  ["acknowledging from the right", ['"doing", 1', '"doing", -1']],
  [
    "a recovery with Promise.all",
    [RECOVERY, 'await Promise.all((await redis.lrange("doing", 0, -1)).map(() => redis.rpoplpush("doing", "jobs")));'],
  ],
  [
    "an atomic retry",
    [
      HANDLE,
      'try { await handle(job) } catch { return redis.multi().lrem("doing", 1, job).lpush("jobs", job).exec() }',
    ],
  ],
  ["LREM with a count of 0", ['"doing", 1', '"doing", 0'], /removed every equal job.* 2 jobs were never handled/],
  [
    "a set of unfinished jobs",
    `async function processNext() {
      const job = await redis.eval("local j = redis.call('RPOP', 'jobs') if j then redis.call('SADD', 's', j) end return j", []);
      if (job) await handle(job).then(() => redis.srem("s", job), () => {});
    }
    async function recover() { for (const job of await redis.smembers("s")) await redis.multi().rpush("jobs", job).srem("s", job).exec() }`,
    /Equal jobs share one entry/,
  ],
  ["a pop and then a push", [MOVE, 'rpop("jobs"); if (job) await redis.lpush("doing", job);'], /had the only copy/],
  ["reading without taking", [MOVE, 'lindex("jobs", -1);'], /Both read the same job/],
  ["the newest job first", ['"RIGHT", "LEFT"', '"LEFT", "LEFT"'], /takes the newest job/],
  [
    "no check for an empty queue",
    ["if (job === null) return;", "", ACKNOWLEDGE, `if (job) ${ACKNOWLEDGE}`],
    /null reply for a job/,
  ],
  ["blocking on an empty queue", [MOVE, `b${MOVE.slice(0, -2)}, 0);`], /blocking command waits/],
  ["no acknowledgement", [ACKNOWLEDGE, ""], /never acknowledges/],
  ["acknowledging in the wrong list", ['lrem("doing"', 'lrem("jobs"'], /did not remove the job/],
  ["acknowledging first", [ACKNOWLEDGE, "", HANDLE, ACKNOWLEDGE + HANDLE], /acknowledged before handle/],
  [
    "acknowledging in finally",
    [ACKNOWLEDGE, "", HANDLE, `try { ${HANDLE} } finally { ${ACKNOWLEDGE} }`],
    /even if handle\(\) throws/,
  ],
  ["acknowledging any job", ['lrem("doing", 1, job)', 'rpop("doing")'], /only its own job/],
  ["no recovery", [RECOVERY, ""], /still in doing/],
  ["recovering one job", ["while (", "if ("], /must requeue all/],
  [
    "a recovery that is not atomic",
    [RECOVERY, 'for (let job; (job = await redis.rpop("doing")); ) await redis.rpush("jobs", job);'],
    /move each job atomically/,
  ],
  [
    "a recovery that replaces the queue",
    [RECOVERY, 'if (await redis.exists("doing")) await redis.rename("doing", "jobs");'],
    /already waiting/,
  ],
  [
    "a recovery that copies",
    [RECOVERY, 'for (const job of await redis.lrange("doing", 0, -1)) await redis.rpush("jobs", job);'],
    /copies the unfinished jobs/,
  ],
  [
    "a retry that is not atomic",
    [HANDLE, `try { ${HANDLE} } catch { ${ACKNOWLEDGE} return redis.lpush("jobs", job) }`],
    /failed job is removed and requeued/,
  ],
  ["discarding the jobs", 'const processNext = () => redis.del("jobs")', /handled nothing/],
  ["no await on the move", ["await redis.lmove", "redis.lmove"], /^redis.lmove\(\) \(line 2\) is not awaited/],
  [
    "no await on handle()",
    ["await handle", "handle"],
    /^handle\(\) \(line 4\) is not awaited.* before its job was done/,
  ],
  [
    "no await in the loop",
    ["while (await ", "while ("],
    /^redis.lmove\(\) \(line 9\) is not awaited.* too many commands/,
  ],
  [
    "no await before a method",
    [RECOVERY, 'redis.lrange("doing", 0, -1).map(String);'],
    /^redis.lrange\(\) \(line 9\) is not awaited/,
  ],
];

export const SOLUTIONS = { "cache-aside": cacheAside, stampede, "rate-limiter": rateLimiter, lock, queue };

/** Returns the program of a case. */
export function sourceOf(change, solution) {
  if (!Array.isArray(change)) return change;
  if (change.length === 0) return solution;
  const [text, replacement, ...rest] = change;
  const source = solution.replace(text, replacement);
  if (source === solution) throw new Error(`The solution does not contain ${text}`);
  return sourceOf(rest, source);
}
