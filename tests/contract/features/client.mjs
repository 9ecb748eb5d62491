// The basic features of the async client. expectations.mjs lists their errors.
import { check, feature, oneOf, range, same, scenario } from "../registry.mjs";

feature("commands", { title: "Commands" });
feature("pipelines", { title: "Pipelines" });
feature("transactions", { title: "Transactions" });
feature("scripts", { title: "Scripts" });
feature("blocking", { title: "Blocking commands" });
feature("pubsub", { title: "Pub/sub" });
feature("scans", { title: "Scans" });
feature("database", { title: "Whole-database commands" });
feature("caching", { title: "Client-side caching" });

/** Stores `count` keys in many slots, each with its own name as the value. */
async function fill(client, count) {
  const keys = range(count).map((index) => `key:${index}`);
  await client.mset(Object.fromEntries(keys.map((key) => [key, key])));
  return keys;
}

/** Checks that a counter has every acknowledged increment, and the one with an unknown outcome at most once. */
async function checkCounter({ client, peer }, key, acknowledged, { error }) {
  const stored = Number(await peer("GET", key));
  const isUnknown = error === "InterruptedError";
  oneOf(stored, isUnknown ? [acknowledged, acknowledged + 1] : [acknowledged], `${key} after ${error ?? "success"}`);
  same(await client.incr(key), stored + 1, "the next increment");
  same(await client.get(key), String(stored + 1), "the client's own write");
  return stored;
}

scenario("commands", "a write runs at most once", async (context) => {
  const { client, key, disruptWrite, repeat } = context;
  let count = await client.incr(key("n"));
  const outcome = await disruptWrite("INCR", () =>
    repeat(async () => {
      same(await client.incr(key("n")), count + 1, "the reply");
      count++;
    }),
  );
  await checkCounter(context, key("n"), count, outcome);
});

scenario("commands", "overlapping reads are retried and get their own replies", async ({ client, disruptRead }) => {
  const keys = await fill(client, 48);
  const read = (some) =>
    Promise.all(
      range(4).map(async (lane) => {
        for (const key of some.filter((_, index) => index % 4 === lane)) same(await client.get(key), key, "the value");
      }),
    );
  await disruptRead("GET", () => read(keys.slice(0, 24)));
  await read(keys.slice(24));
});

scenario(
  "commands",
  "SELECT and CLIENT SETNAME stay in effect",
  async ({ client, peer, disruptRead }) => {
    await client.select(3);
    await client.call("CLIENT", "SETNAME", "contract");
    await client.set("before", "1");
    await disruptRead("GET", async () => same(await client.get("before"), "1", "the value"));
    await client.set("after", "2");
    same(await client.mget("before", "after"), ["1", "2"], "database 3");
    same(await peer("DBSIZE"), 0, "the size of database 0");
    same(await client.call("CLIENT", "GETNAME"), "contract", "the name");
  },
  "databases",
);

scenario(
  "commands",
  "AUTH stays in effect",
  async ({ client, key, disruptRead }) => {
    await client.call("AUTH", "limited", "secret");
    await disruptRead("GET", () => client.get(key("absent")));
    same(await client.call("ACL", "WHOAMI"), "limited", "the user");
  },
  "users",
);

scenario("pipelines", "a pipeline of writes returns every reply or rejects, and is not repeated", async (context) => {
  const { client, disruptWrite, repeat } = context;
  const keys = ["{a}n", "{b}n", "{c}n"];
  let count = 0;
  const increment = async () => {
    const replies = await keys.reduce((pipeline, key) => pipeline.incr(key).get(key), client.pipeline()).exec();
    count++;
    const expected = keys.flatMap(() => [count, String(count)]);
    same(replies, expected, "the replies");
  };
  await increment();
  const outcome = await disruptWrite("INCR", () => repeat(increment));
  for (const key of keys) await checkCounter(context, key, count, outcome);
});

scenario("pipelines", "a pipeline of reads is retried as a whole", async ({ client, disruptRead, repeat }) => {
  const keys = await fill(client, 30);
  const read = async () =>
    same(await keys.reduce((pipeline, key) => pipeline.get(key), client.pipeline()).exec(), keys, "the replies");
  await disruptRead("GET", () => repeat(read));
  await read();
});

scenario("transactions", "transaction() does not overwrite a concurrent change", async (context) => {
  const { client, peer, key, injection, disruptRead } = context;
  await client.set(key("n"), 100);
  let attempts = 0;
  const replies = await client.transaction(key("n"), async (reader, multi) => {
    const value = Number(await reader.get(key("n")));
    if (++attempts === 1) {
      // Without a request in flight, EXEC is the first command after the event.
      await disruptRead("STRLEN", () => injection.inFlight && reader.strlen(key("n")));
      await peer("INCRBY", key("n"), 50);
    }
    return multi.set(key("n"), value + 1);
  });
  same([replies, await peer("GET", key("n")), await client.get(key("n"))], [["OK"], "151", "151"], "the result");
});

for (const isWatching of [false, true]) {
  const name = `EXEC ${isWatching ? "with" : "without"} WATCH is atomic and runs at most once`;
  scenario("transactions", name, async (context) => {
    const { client, key, disruptWrite } = context;
    await client.mset({ [key("x")]: 1, [key("y")]: 1 });
    if (isWatching) await client.watch(key("x"));
    const outcome = await disruptWrite("EXEC", () => client.multi().incr(key("x")).incr(key("y")).exec());
    if (!outcome.error) oneOf(outcome.value, isWatching ? [[2, 2], null] : [[2, 2]], "the reply");
    const x = await checkCounter(context, key("x"), outcome.value ? 2 : 1, outcome);
    same(await checkCounter(context, key("y"), outcome.value ? 2 : 1, outcome), x, "the second counter");
  });
}

scenario("scripts", "a script runs at most once, and is loaded again when necessary", async (context) => {
  const { client, key, disruptWrite, repeat } = context;
  const script = client.script("return redis.call('INCR', KEYS[1])", { keys: 1 });
  let count = 0;
  const increment = async () => {
    same(await script(key("n")), count + 1, "the reply");
    count++;
  };
  await increment();
  await increment();
  const outcome = await disruptWrite("EVAL", () => repeat(increment));
  const stored = await checkCounter(context, key("n"), count, outcome);
  same(await script(key("n")), stored + 2, "the next call");
});

/** Checks that a pop took the first of two jobs and no more. An interrupted pop may have lost that job. */
async function checkJobs({ client, peer }, list, { value, error }) {
  const left = await peer("LRANGE", list, 0, -1);
  if (!error) same([value, left], [[list, "first"], ["second"]], "the job and the remaining list");
  else if (error === "InterruptedError") oneOf(left, [["first", "second"], ["second"]], "the remaining list");
  else same(left, ["first", "second"], `the list after ${error}`);
  same(await client.blpop(list, 2), [list, left[0]], "the next job");
}

scenario("blocking", "a pop takes at most one element", async (context) => {
  const { client, key, disruptWrite } = context;
  await client.rpush(key("jobs"), "warm-up", "first", "second");
  await client.blpop(key("jobs"), 0);
  await checkJobs(context, key("jobs"), await disruptWrite("BLPOP", () => client.blpop(key("jobs"), 0)));
});

scenario("blocking", "a blocked command continues or rejects", async (context) => {
  const { client, peer, key, injection, disruptRead, eventually, accept, blockedClients } = context;
  const settle = (promise) =>
    promise.then(
      (value) => ({ value }),
      (error) => ({ error }),
    );
  let hasSettled = false;
  const unlimited = settle(client.blpop(key("jobs"), 0)).finally(() => (hasSettled = true));
  await eventually("BLPOP blocks", async () => (await blockedClients()) === 1);
  const limited = settle(client.blpop(key("empty"), 0.5));

  // A silent server must end both commands without any other traffic.
  await disruptRead("EXISTS", () =>
    injection.timesOut ? Promise.all([unlimited, limited]) : client.exists(key("jobs")),
  );
  const timedOut = await limited;
  if (timedOut.error) accept(timedOut.error);
  else same(timedOut.value, null, "the reply after the timeout");

  await eventually(
    "BLPOP blocks or has left the server",
    async () => (await blockedClients()) === (hasSettled ? 0 : 1),
  );
  await peer("RPUSH", key("jobs"), "first", "second");
  const outcome = await unlimited;
  await checkJobs(context, key("jobs"), outcome.error ? accept(outcome.error) : outcome);
});

/** Subscribes, and records the messages and the calls of `onSubscribe`. */
async function listen(client, method, channel) {
  const listener = { messages: [], subscribes: 0 };
  const onSubscribe = () => listener.subscribes++;
  await client[method](channel, ({ message }) => listener.messages.push(message), { onSubscribe });
  return listener;
}

/** Checks that a subscription delivers again: in order, once, and with no gap unless it calls `onSubscribe`. */
async function checkDelivery({ peer, eventually }, channel, listener) {
  const { messages } = listener;
  const publish = async () => {
    const message = crypto.randomUUID();
    await peer("PUBLISH", channel, message);
    return message;
  };
  for (;;) {
    const probes = [];
    await eventually("the subscription delivers", async () => {
      probes.push(await publish());
      return probes.some((probe) => messages.includes(probe));
    });
    const { subscribes } = listener;
    const sent = [await publish(), await publish(), await publish()];
    await eventually("the messages arrive", () => messages.includes(sent[2]) || listener.subscribes > subscribes);
    if (listener.subscribes > subscribes) continue;
    same(messages.slice(-3), sent, "the last messages");
    same(new Set(messages).size, messages.length, "the number of distinct messages");
    return;
  }
}

scenario("pubsub", "subscriptions are renewed, and no message arrives twice", async (context) => {
  const { client, peer, key, injection, disruptWrite, eventually, hasLocalSubscriptions } = context;
  const listeners = [];
  for (const [method, name] of [
    ["subscribe", key("news")],
    ["psubscribe", "*news"],
  ]) {
    const listener = await listen(client, method, name);
    await peer("PUBLISH", key("news"), method);
    await eventually(`a message sent right after ${method}() arrives`, () => listener.messages.includes(method));
    listeners.push(listener);
  }
  await disruptWrite("PUBLISH", () => client.publish(key("news"), "during the event"));
  for (const listener of listeners) await checkDelivery(context, key("news"), listener);
  if (!injection.keepsSessions && !hasLocalSubscriptions)
    for (const { subscribes } of listeners) check(subscribes > 1, "onSubscribe is called again");
});

scenario("pubsub", "subscribe() resolves with a working subscription", async (context) => {
  const { client, key, disruptRead } = context;
  const subscribe = () => listen(client, "subscribe", key("news"));
  await client.exists(key("absent"));
  const { value } = await disruptRead("SUBSCRIBE", subscribe);
  await checkDelivery(context, key("news"), value ?? (await subscribe()));
});

scenario(
  "pubsub",
  "subscribe() rejects a forbidden channel with NOPERM",
  async ({ client, key, disruptRead }) => {
    await client.call("AUTH", "limited", "secret");
    await disruptRead("GET", () => client.get(key("absent")));
    same(await client.subscribe("forbidden").catch((error) => error.code), "NOPERM", "the error code");
  },
  "users",
);

/** Injects the event halfway through an iteration, which must still return every item. */
async function checkScan({ disruptRead }, command, iterate, expected) {
  const seen = new Set();
  let iterator = iterate();
  const advance = async (count) => {
    for (const target = seen.size + count; seen.size < target;) {
      const { value, done } = await iterator.next();
      if (done) return;
      seen.add(String(value));
    }
  };
  await advance(expected.length / 2);
  const { error } = await disruptRead(command, () => advance(expected.length / 4));
  if (error) {
    seen.clear();
    iterator = iterate();
  }
  await advance(Infinity);
  same(expected.filter((item) => !seen.has(item)).length, 0, `the number of missed items out of ${expected.length}`);
  same(seen.size, expected.length, "the number of distinct items");
}

scenario("scans", "scanIterator() returns every key", async (context) => {
  const { client } = context;
  await checkScan(context, "SCAN", () => client.scanIterator({ count: 20 }), await fill(client, 240));
});

scenario("scans", "sscanIterator() returns every member", async (context) => {
  const { client, key } = context;
  // Too many for a listpack, which one call would return whole.
  const members = range(400).map((index) => `member:${index}`);
  await client.sadd(key("set"), members);
  await checkScan(context, "SSCAN", () => client.sscanIterator(key("set"), { count: 40 }), members);
});

scenario("database", "DBSIZE and KEYS count every key once", async ({ client, disruptRead, repeat }) => {
  const keys = (await fill(client, 60)).sort();
  const count = async () => {
    const [size, found] = await Promise.all([client.dbsize(), client.keys("*")]);
    same([size, found.length], [keys.length, keys.length], "[DBSIZE, the length of KEYS]");
    same(found.sort(), keys, "KEYS");
  };
  await disruptRead("DBSIZE", () => repeat(count));
  await count();
});

scenario("database", "FLUSHDB deletes every key and no later one", async ({ client, peer, disruptWrite }) => {
  await fill(client, 60);
  const { error } = await disruptWrite("FLUSHDB", () => client.flushdb());
  if (error === "ClosedError") same(await peer("DBSIZE"), 60, "the size after a FLUSHDB that was not sent");
  if (error) await client.flushdb();
  await client.set("later", "1");
  same([await client.keys("*"), await peer("KEYS", "*")], [["later"], ["later"]], "the remaining keys");
});

/** Reads a key until the client serves it without asking the server. */
export async function cache({ client, countSent, eventually }, key) {
  await eventually(`${key} is cached`, async () => {
    await client.get(key);
    const before = countSent("GET");
    await client.get(key);
    return countSent("GET") === before;
  });
}

scenario("caching", "a cached value does not outlive a lost invalidation", async (context) => {
  const { client, peer, key, disruptRead, eventually } = context;
  const sees = (value) => eventually(`the client reads "${value}"`, async () => (await client.get(key("k"))) === value);
  await client.set(key("k"), "old");
  await cache(context, key("k"));
  // While the server is silent, only the cache could answer. It must stop doing so.
  await disruptRead("GET", async () => {
    await peer("SET", key("k"), "new");
    await sees("new");
  });
  same(await client.get(key("k")), "new", "the value after the event");
  await cache(context, key("k"));
  await peer("SET", key("k"), "newest");
  await sees("newest");
});

scenario("caching", "the client reads its own writes", async (context) => {
  const { client, peer, key, disruptWrite } = context;
  await client.set(key("n"), 1);
  await cache(context, key("n"));
  await disruptWrite("INCR", () => client.incr(key("n")));
  same(await client.get(key("n")), await peer("GET", key("n")), "the value after INCR");
  // These writes use other connections, so their replies race with the invalidations.
  for (const round of range(5)) {
    await client.transaction(key("n"), async (_, multi) => multi.set(key("n"), `round ${round}`));
    same(await client.get(key("n")), `round ${round}`, "the value after transaction()");
    await client.rpush(key("jobs"), "job");
    same(await client.lrange(key("jobs"), 0, -1), ["job"], "the list after RPUSH");
    await client.blpop(key("jobs"), 0);
    same(await client.lrange(key("jobs"), 0, -1), [], "the list after BLPOP");
  }
});
