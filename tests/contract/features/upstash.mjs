// @upstash/redis through upstashRequester(). Its requests fail like the client's own commands.
import { Redis } from "@upstash/redis";
import { upstashRequester } from "cachelet/http";
import { check, feature, oneOf, quietScenario, same, scenario } from "../registry.mjs";

feature("upstash", { title: "`@upstash/redis`", errors: ({ errorsOf }) => errorsOf("commands") });

const messageOf = (promise) =>
  promise.then(
    () => "no error",
    (error) => error.message,
  );

quietScenario("upstash", "@upstash/redis gets RESP2's replies, and leaves the client alone", async (context) => {
  const { client, key, peer, eventually } = context;
  const redis = new Redis(upstashRequester(client));
  const [scores, hash, count] = ["scores", "hash", "count"].map(key);
  await redis.zadd(scores, { score: 1, member: "a" }, { score: 2.5, member: "b" });
  const reads = redis.pipeline().hset(hash, { field: "x" }).hgetall(hash).zrange(scores, 0, -1, { withScores: true });
  same(await reads.exec(), [1, { field: "x" }, ["a", 1, "b", 2.5]], "the replies of a pipeline");
  same(await redis.multi().incr(count).zpopmin(scores).exec(), [1, ["a", 1]], "the replies of a transaction");
  const script = redis.createScript("#!lua flags=allow-key-locking\nreturn redis.call('INCR', KEYS[1])");
  same([await script.exec([count], []), await script.exec([count], [])], [2, 3], "the results of a script");
  same(await client.hgetall(hash), { field: "x" }, "the client's own reply");

  check((await messageOf(redis.get(hash))).startsWith("WRONGTYPE"), "an error reply is thrown");
  for (const args of [
    ["SELECT", 1],
    ["WATCH", count],
    ["BLPOP", key("list"), 0],
  ])
    check(/persistent connection/.test(await messageOf(redis.exec(args))), `${args[0]} is refused`);
  const [, next] = await Promise.all([messageOf(redis.exec(["MULTI"])), redis.incr(count)]);
  same([next, await redis.incr(count)], [4, 5], "the replies after another request's MULTI");

  const channel = key("news");
  const subscriber = redis.subscribe(channel);
  const messages = [];
  subscriber.on("message", ({ message }) => messages.push(message));
  await new Promise((resolve) => subscriber.on("subscribe", resolve));
  await redis.publish(channel, "two\r\nlines");
  await eventually("the message arrives", () => messages.length > 0);
  same(messages, ["two\r\nlines"], "the messages");
  await subscriber.unsubscribe();
  await eventually("the subscription ends", async () => (await peer("PUBLISH", channel, "late")) === 0);
});

quietScenario(
  "upstash",
  "a function of @upstash/redis may have the flag allow-key-locking",
  async ({ client, key }) => {
    const { functions } = new Redis(upstashRequester(client));
    const code = `#!lua name=locking
redis.register_function{function_name='locked', callback=function() return 7 end, flags={'allow-key-locking', 'no-writes'}}`;
    same(await functions.load({ code, replace: true }), "locking", "the library's name");
    same(await functions.callRo("locked", [key("any")]), 7, "the function's result");
  },
);

scenario(
  "upstash",
  "a write of @upstash/redis runs at most once, and later replies keep their shape",
  async (context) => {
    const { client, key, disruptWrite } = context;
    const redis = new Redis(upstashRequester(client));
    const scores = key("scores");
    await redis.zadd(scores, { score: 1, member: "a" });
    const { value, error } = await disruptWrite("ZINCRBY", () => redis.zincrby(scores, 1, "a"));
    if (!error) same(value, 2, "the new score");
    const choices = (error ? [1, 2] : [2]).map((score) => ["a", score]);
    oneOf(await redis.zrange(scores, 0, -1, { withScores: true }), choices, "the members");
  },
);
