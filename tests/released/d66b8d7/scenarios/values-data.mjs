// The commands that wrote the stores with `maxstorage`, by the part of the store that records them.

const FAR = Date.UTC(2120, 0, 1);
const range = (length) => Array.from({ length }, (_, index) => index);

/** Text that the engine cannot compress. It is the same everywhere, so the fixture's Brotli compression can. */
export function noise(length) {
  let state = 1;
  return range(length)
    .map(() => ((state = (state * 48_271) % 2_147_483_647) % 36).toString(36))
    .join("");
}

const LONG = noise(1200);
const MEMBERS = noise(1400).match(/.{10}/g);

/** Creates a value of each type that is large enough to be stored. */
const create = (group) => [
  ["SET", `${group}:string`, LONG, "PXAT", FAR],
  ["HSET", `${group}:hash`, "long", LONG, "count", 1, "gone", 1],
  ["HSET", `${group}:listpack`, ...MEMBERS.slice(0, 100).flatMap((member) => [member, member])],
  ["RPUSH", `${group}:list`, ...MEMBERS],
  ["SADD", `${group}:set`, "gone", ...MEMBERS],
  ["ZADD", `${group}:zset`, 1000, "count", ...MEMBERS.flatMap((member, index) => [index, member])],
  ["XADD", `${group}:stream`, "1-1", "long", LONG],
  ["JSON.SET", `${group}:json`, "$", JSON.stringify({ long: LONG, count: 1 })],
];

/** Modifies those values. The result differs if a replay skips or repeats these commands. */
const modify = (group, label) => [
  ["APPEND", `${group}:string`, label],
  ["HSET", `${group}:hash`, label, 1],
  ["HINCRBY", `${group}:hash`, "count", 2],
  ["HDEL", `${group}:hash`, "gone"],
  ["HINCRBY", `${group}:listpack`, "count", 3],
  ["LPOP", `${group}:list`],
  ["RPUSH", `${group}:list`, label],
  ["SADD", `${group}:set`, label],
  ["SREM", `${group}:set`, "gone"],
  ["ZINCRBY", `${group}:zset`, 1.5, "count"],
  ["ZPOPMIN", `${group}:zset`],
  ["XADD", `${group}:stream`, "1-*", label, 1],
  ["JSON.NUMINCRBY", `${group}:json`, "$.count", 1],
];

export const UNLOAD = ["DEBUG", "UNLOAD-VALUES"];

/** Database 1 has the commands with several keys, so that replaying them does not load every chunk. */
const inDatabase1 = (commands) => [["SELECT", 1], ...commands, ["SELECT", 0]];

export const SNAPSHOT = [
  ...["unchanged", "patch", "log", "both", "deleted"].flatMap(create),
  ...inDatabase1(create("source")),
  // A stored value is split into parts of 1 MiB.
  ["SET", "two-parts", noise(12_000).repeat(88)],
  UNLOAD,
  // These give the snapshot several chunks.
  ...range(300).map((index) => ["SET", `small:${index}`, LONG.slice(0, 900)]),
];

export const PATCH = [...modify("patch", "in-patch"), ...modify("both", "in-patch")];

export const LOG_START = [...modify("log", "in-log"), ...modify("both", "in-log"), ...create("late")];

export const LOG_END = [
  ["MULTI"],
  ...modify("both", "in-transaction"),
  ["EXEC"],
  ...modify("late", "in-log"),
  ["EVAL", "return redis.call('ZINCRBY', KEYS[1], 7, 'count')", 1, "log:zset"],
  ["PEXPIREAT", "unchanged:hash", FAR],
  ["PERSIST", "unchanged:string"],
  ...modify("deleted", "in-log"),
  ["DEL", "deleted:hash"],
  ["SET", "deleted:zset", "small"],
  ["SET", "deleted:list", LONG],
  ["PEXPIREAT", "deleted:set", 1],
  ...inDatabase1([
    ["RENAME", "source:hash", "renamed"],
    ["HINCRBY", "renamed", "count", 1],
    ["COPY", "source:string", "copied"],
    ["APPEND", "source:string", "after the copy"],
    ["LMOVE", "source:list", "moved", "LEFT", "LEFT"],
    ["ZUNIONSTORE", "union", 2, "source:zset", "source:set"],
    ["DEL", "source:set"],
  ]),
];
