// The commands whose results the stores hold, by the part of the store that they went into.
const FUTURE = 4_000_000_000_000;

export const NODE_SIZES = { "list-max-listpack-size": 4, "stream-node-max-entries": 4 };

const range = (length, make) => Array.from({ length }, (_, at) => make(at));
const element = (at) => (at % 37 === 5 ? "common" : at % 3 === 0 ? at : `element ${at}`);

const create = (prefix) => [
  ["RPUSH", `${prefix}:list`, ...range(400, element)],
  ...range(200, (at) => ["XADD", `${prefix}:stream`, `${at + 1}-1`, at % 7 ? "field" : "other", element(at)]),
  ["XGROUP", "CREATE", `${prefix}:stream`, "group", 0],
  ["XREADGROUP", "GROUP", "group", "consumer", "COUNT", 30, "STREAMS", `${prefix}:stream`, ">"],
  ["PEXPIREAT", `${prefix}:list`, FUTURE],
];

/** Each `round` changes other elements. */
const edit = (prefix, round) => [
  ["LPOP", `${prefix}:list`, 15],
  ["RPOP", `${prefix}:list`, 15],
  ["LSET", `${prefix}:list`, 100, `set ${round}`],
  ["LINSERT", `${prefix}:list`, "AFTER", element(200), `inserted ${round}`],
  ["LTRIM", `${prefix}:list`, 10, -10],
  ["LPUSH", `${prefix}:list`, ...range(20, (at) => `pushed ${round} ${at}`)],
  ["LREM", `${prefix}:list`, 2, "common"],
  ["XTRIM", `${prefix}:stream`, "MINID", 11 * round],
  ["XADD", `${prefix}:stream`, `${1000 + round}-1`, "field", "added"],
  ["XDEL", `${prefix}:stream`, `${60 + round}-1`, `${150 + round}-1`],
  ["XACK", `${prefix}:stream`, "group", `${20 + round}-1`],
];

const copy = (from, to) => ["list", "stream"].map((type) => ["COPY", `${from}:${type}`, `${to}:${type}`]);

const UNLOAD = [
  ["DEBUG", "UNLOAD-VALUES"],
  ["DEBUG", "UNLOAD-KEYS"],
];

export const COMMANDS = {
  snapshot: [...create("first"), ...edit("first", 1), ...copy("first", "cold"), ...UNLOAD, ...edit("first", 2)],
  patch: [...create("second"), ...edit("second", 1), ...edit("first", 3)],
  log: [...create("third"), ...edit("third", 1), ...copy("second", "copy"), ...edit("copy", 2), ...edit("first", 4)],
};
