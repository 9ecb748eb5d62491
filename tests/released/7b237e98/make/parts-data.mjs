// Commands for a list, a stream and a sorted set that are large enough for parts, by the part of the store that records them.
const LENGTH = 280;

const job = (at) => `${at}:`.padEnd(1000, "job ");

const add = (at) => [
  ["RPUSH", "parts:list", job(at)],
  ["XADD", "parts:stream", `${at + 1}-1`, "job", job(at)],
  ["ZADD", "parts:zset", at / 4, job(at)],
];

/** Each `round` changes both ends and the middle. */
const edit = (round) => [
  ...add(LENGTH + round),
  ["LPOP", "parts:list"],
  ["LSET", "parts:list", 100 + round, `set ${round}`],
  ["XTRIM", "parts:stream", "MINID", 1 + round],
  ["XDEL", "parts:stream", `${100 + round}-1`],
  ["ZPOPMIN", "parts:zset"],
  ["ZINCRBY", "parts:zset", 10.5, job(100 + round)],
];

export const PARTS = {
  snapshot: [...Array.from({ length: LENGTH }, (_, at) => add(at)).flat(), ["DEBUG", "UNLOAD-VALUES"], ...edit(1)],
  patch: edit(2),
  log: edit(3),
};
