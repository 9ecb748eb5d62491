// The commands whose results the store holds, by the part of the store that they went into.
const LENGTH = 500;

const member = (at) => `${at}:`.padEnd(1000, "job ");

const create = (prefix) => Array.from({ length: LENGTH }, (_, at) => ["ZADD", `${prefix}:zset`, at / 4, member(at)]);

export const COMMANDS = {
  snapshot: [
    ...create("stored"),
    ...create("changed"),
    ["SET", "paged", "small"],
    ["DEBUG", "UNLOAD-VALUES"],
    ["DEBUG", "UNLOAD-KEYS"],
    ...create("resident"),
  ],
  log: [
    ["ZADD", "changed:zset", "-inf", member(LENGTH)],
    ["ZINCRBY", "changed:zset", 0.1, member(100)],
    ["ZREMRANGEBYRANK", "changed:zset", 200, 210],
  ],
};
