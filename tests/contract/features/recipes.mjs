// The recipes in examples/recipes.
import { chatRoom } from "../../../examples/recipes/chat.mjs";
import { fixedWindow } from "../../../examples/recipes/fixed-window.mjs";
import { leaderboard } from "../../../examples/recipes/leaderboard.mjs";
import { locks } from "../../../examples/recipes/lock.mjs";
import { readAll } from "../../../examples/recipes/pipeline.mjs";
import { redlock } from "../../../examples/recipes/redlock.mjs";
import { sessions } from "../../../examples/recipes/sessions.mjs";
import { slidingWindow } from "../../../examples/recipes/sliding-window.mjs";
import { tokenBucket } from "../../../examples/recipes/token-bucket.mjs";
import { workQueue } from "../../../examples/recipes/work-queue.mjs";
import { check, feature, same, scenario } from "../registry.mjs";

feature("retrying-recipes", {
  title: "Session and lock recipes",
  // They retry once, which is enough unless the server stays silent.
  errors: ({ errorsOf }) => (errorsOf("commands").includes("ClosedError") ? errorsOf("commands") : []),
});
feature("stream-recipes", { title: "Queue workers and chat listeners" });

const HOUR_MS = 3_600_000;

/**
 * Uses the recipes that only send one script or command, for the `count`th time. In flight they behave like the basic
 * features, so it is enough to call this before and after the event.
 */
async function checkSimpleRecipes({ client, key }, count) {
  for (const allow of [
    fixedWindow(client, { limit: 10, seconds: 3600 }),
    slidingWindow(client, { limit: 10, seconds: 3600 }),
    tokenBucket(client, { size: 10, perSecond: 0.001 }),
  ])
    same((await allow(key("ada"))).remaining, 10 - count, "the number of remaining requests");
  const board = leaderboard(client, key("board"));
  await board.add("ada", 1);
  same(await board.around("ada"), [{ place: 1, player: "ada", score: count }], "the leaderboard");
  await client.hincrby(key("hash"), "n", 1);
  same(await readAll(client, ["{b}absent", key("hash"), "{c}absent"]), [null, { n: `${count}` }, null], "the hashes");
}

scenario("retrying-recipes", "a lock whose reply is lost has one holder, and a session survives", async (context) => {
  const { client, peer, key, disruptWrite } = context;
  const acquire = locks(client, { ttl: HOUR_MS });
  const store = sessions(client, { prefix: key("session:") });
  const id = await store.begin({ user: "ada" });
  const earlier = await acquire(key("earlier"));
  await checkSimpleRecipes(context, 1);

  // All three are in flight when the connection fails.
  const { value, error } = await disruptWrite("SET", async () => {
    const requests = [acquire(key("report")), store.read(id), earlier.extend()];
    await Promise.allSettled(requests);
    return Promise.all(requests);
  });
  if (!error) {
    const [lock, session, isExtended] = value;
    check(lock !== null, "the only caller gets the lock");
    same([session, isExtended], [{ user: "ada" }, true], "the session and the result of extend()");
    same([await acquire(key("report")), await lock.release()], [null, true], "a second caller and release()");
    same(await peer("EXISTS", `lock:${key("report")}`), 0, "the number of locks");
  }
  same(await earlier.release(), true, "the result of release()");
  same([await store.write(id, { user: "bob" }), await store.read(id)], [true, { user: "bob" }], "the changed session");
  same([await store.end(id), await store.read(id)], [1, null], "the ended session");
  await checkSimpleRecipes(context, 2);

  const acquireFenced = redlock([client], { ttl: HOUR_MS, timeout: HOUR_MS });
  for (const name of ["report", "{a}b}"]) {
    const first = await acquireFenced(name);
    same(await acquireFenced(name), null, "a second caller of Redlock");
    await first.release();
    check((await acquireFenced(name)).fence > first.fence, "the fencing token grows");
  }
});

scenario("stream-recipes", "a worker loses no job, and a listener no message", async (context) => {
  const { client, peer, key, injection, disruptRead, eventually, blockedClients } = context;
  const [jobs, messages, shutdown] = [new Set(), [], new AbortController()];
  const queue = workQueue(client, { name: key("jobs"), visibilityTimeout: 300 });
  const room = chatRoom(client, key("room"));
  await queue.add("before");
  await room.say("ada", "before");

  let failure;
  const running = Promise.all([
    queue.work((job) => jobs.add(job), shutdown.signal),
    (async () => {
      for await (const { text } of room.listen(shutdown.signal)) messages.push(text);
    })(),
  ]).catch((error) => (failure = error));
  const hasReceived = (text) =>
    eventually(`"${text}" arrives`, async () => {
      if (failure) throw failure;
      return jobs.has(text) && messages.includes(text) && (await peer("XLEN", key("jobs"))) === 0;
    });
  const send = async (text) => {
    await peer("XADD", key("jobs"), "*", "job", JSON.stringify(text));
    await peer("XADD", `chat:${key("room")}`, "*", "from", "bob", "text", text);
  };
  try {
    await hasReceived("before");
    await eventually("the listener blocks", async () => (await blockedClients()) > 0);
    // A silent server stays silent until this read times out, and the worker's commands with it.
    await disruptRead("EXISTS", () =>
      client.exists(key("jobs")).catch((error) => check(injection.timesOut, `EXISTS succeeds, got ${error}`)),
    );
    await send("after");
    await hasReceived("after");
    same(messages, ["before", "after"], "the messages");
  } finally {
    shutdown.abort();
    await running;
  }
  if (failure) throw failure;
});
