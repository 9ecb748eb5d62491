// The commands whose results the stores hold, by the part of the store that they went into.
const FUTURE = 4_000_000_000_000;

export const NODE_SIZES = { "list-max-listpack-size": 4, "stream-node-max-entries": 4 };

const range = (length, make) => Array.from({ length }, (_, at) => make(at));

/** Integers of every width, fractions, and the special values. */
const SCORES = [0, "-0", "inf", "-inf", 0.1, -2.5, 1e300, 5e-324, 2 ** 53, ...range(8, (at) => [1, -1].map((sign) => sign * 100 ** at)).flat()];

const member = (at) => (at === 1 ? "" : at % 3 === 0 ? at : `member ${at}`);
const score = (at) => (at % 2 ? SCORES[at % SCORES.length] : at % 50);

export const MEMBERS = range(220, member);

const create = (key) => [
  ["ZADD", key, ...range(200, (at) => [score(at), member(at)]).flat(), 7, "long".repeat(50)],
  ["PEXPIREAT", key, FUTURE],
];

/** Each `round` changes other members. */
const edit = (key, round) => [
  ["ZADD", key, ...range(12, (at) => [score(at + round), member(18 * at + round)]).flat()],
  ["ZPOPMIN", key, 3],
  ["ZREMRANGEBYRANK", key, 90, 94],
  ["GEOADD", key, 13, 38 + round, member(210 + round)],
  ["ZREM", key, member(30 + round), member(130 + round)],
  ["ZINCRBY", key, 0.5, member(100 + 2 * round)],
];

const QUEUES = [
  ["RPUSH", "list", ...range(200, member)],
  ...range(100, (at) => ["XADD", "stream", `${at + 1}-1`, "field", member(at)]),
];

const UNLOAD = [
  ["DEBUG", "UNLOAD-VALUES"],
  ["DEBUG", "UNLOAD-KEYS"],
];

export const COMMANDS = {
  snapshot: [...QUEUES, ...create("z:first"), ...edit("z:first", 1), ["COPY", "z:first", "z:cold"], ...UNLOAD, ...edit("z:first", 2)],
  patch: [...create("z:second"), ...edit("z:second", 1), ...edit("z:first", 3)],
  log: [
    ...create("z:third"),
    ...edit("z:third", 1),
    ["COPY", "z:second", "z:copy"],
    ...edit("z:copy", 2),
    ["COPY", "z:third", "z:short"],
    ["ZREMRANGEBYRANK", "z:short", 2, -3],
    ["ZRANGESTORE", "z:result", "z:first", 50, 60],
    ["LPOP", "list", 15],
    ["XTRIM", "stream", "MINID", 11],
    ...edit("z:first", 4),
  ],
};
