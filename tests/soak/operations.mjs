// The workload of the soak test, which runs in every runtime. Several writers, called lanes, run concurrently, each on
// its own keys. Each step is a transaction that also stores its number, so the number found in a store determines what
// else it must contain.
import { contentsOf } from "../released/read.mjs";

export const LANES = ["a", "b", "c", "d"];

/** An expiry time that no test reaches. */
const FAR = Date.UTC(2120, 0, 1);

/** Returns a seeded generator of integers below `limit`. */
export function chances(seed) {
  let state = seed | 0;
  return (limit) => {
    state = (state + 0x6d2b79f5) | 0;
    let mixed = Math.imul(state ^ (state >>> 15), state | 1);
    mixed ^= mixed + Math.imul(mixed ^ (mixed >>> 7), mixed | 61);
    return ((mixed ^ (mixed >>> 14)) >>> 0) % limit;
  };
}

const kinds = [
  (key, n, random) => [["SET", key("string"), `${n}:${"v".repeat(random(300))}`]],
  (key, n, random) => [["SET", key("string"), "x".repeat(random(40) === 0 ? 90_000 : 2000), "PXAT", FAR + n]],
  (key) => [["INCR", key("counter")]],
  (key, n, random) => [["APPEND", key("appended"), `${n},`], ...(random(10) === 0 ? [["DEL", key("appended")]] : [])],
  (key, n) => [
    ["RPUSH", key("list"), n, `element ${n}`],
    ["LTRIM", key("list"), -60, -1],
  ],
  (key) => [["LPOP", key("list"), 3]],
  (key, n, random) => [["HSET", key("hash"), `f${random(50)}`, n, `f${random(50)}`, "w".repeat(random(100))]],
  (key, n, random) => [
    ["HSET", key("fields"), `f${random(9)}`, n],
    ["HPEXPIREAT", key("fields"), FAR + n, "FIELDS", 1, `f${random(9)}`],
  ],
  (key, n, random) => [["HDEL", key("hash"), `f${random(50)}`, `f${random(50)}`]],
  (key, n, random) => [
    ["SADD", key("set"), random(1000), `m${random(100)}`],
    ["SREM", key("set"), random(1000)],
  ],
  (key, n, random) => [
    ["ZADD", key("sorted"), random(1000) / 4, `m${random(100)}`],
    ["ZREMRANGEBYRANK", key("sorted"), 80, -1],
  ],
  (key, n, random, place) => [["XADD", key("stream"), "MAXLEN", 40, `${n + 1}-${place}`, "n", n]],
  (key, n, random) => [["DEL", key("list"), key("set"), key("string")].slice(0, 2 + random(3))],
  (key) => [["COPY", key("hash"), key("copied hash"), "REPLACE"]],
];

/** The commands of step `number` of a lane. */
export function commandsOf(lane, number, seed) {
  const random = chances(seed + Math.imul(number, 7919) + lane.charCodeAt(0) * 104_729);
  const key = (name) => `${lane}:${name}:${random(6)}`;
  const commands = Array.from({ length: 1 + random(3) }, (_, place) =>
    kinds[random(kinds.length)](key, number, random, place),
  ).flat();
  return [...commands, ["SET", `${lane}:at`, number]];
}

/**
 * Runs the steps `from` to `to` of a lane in order. Returns the last acknowledged step, and the error that stopped it.
 */
async function advance(client, lane, from, to, seed) {
  let done = from - 1;
  try {
    for (; done < to; done++) {
      const multi = client.multi();
      for (const command of commandsOf(lane, done + 1, seed)) multi.call(...command);
      await multi.exec();
    }
    return { done };
  } catch (error) {
    return { done, error: `${error.name}: ${error.message}` };
  }
}

/**
 * The functions that a driver can call on the open database `db`. With `isTakenAway`, the store can be cleared at any
 * time, so a step counts as acknowledged only after `durable()`.
 */
export const services = (db, seed, isTakenAway = false) => {
  const client = db.asyncClient();
  return {
    async advance(lane, from, to) {
      const result = await advance(client, lane, from, to, seed);
      if (!isTakenAway) return result;
      return client.durable().then(
        () => result,
        (error) => ({ done: from - 1, error: `${error.name}: ${error.message}` }),
      );
    },
    /** The last step of a lane that the database contains, acknowledged or not. */
    at: async (lane) => Number((await client.get(`${lane}:at`)) ?? -1),
    contents: () => contentsOf(db, 1),
    snapshot: () => client.call("BGSAVE").catch((error) => error.message),
    save: () => client.save(),
    durable: () => db.durable(),
    close: () => db.close(),
  };
};
