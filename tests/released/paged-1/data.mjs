// The commands whose results the stores hold, by the part of the store that they went into.
const FUTURE = 4_000_000_000_000;
const UNLOAD = ["DEBUG", "UNLOAD-KEYS"];

const everyType = (prefix) => [
  ["SET", `${prefix}:string`, "text", "PXAT", FUTURE],
  ["SET", `${prefix}:integer`, 12],
  ["SETRANGE", `${prefix}:buffer`, 2, "text"],
  ["SET", `${prefix}:large`, "large".repeat(500)],
  ["RPUSH", `${prefix}:list`, "a", 1],
  ["SADD", `${prefix}:set`, "a", "b"],
  ["ZADD", `${prefix}:zset`, 1.5, "a"],
  ["HSET", `${prefix}:hash`, "a", 1],
  ["HSETEX", `${prefix}:timed`, "PXAT", FUTURE, "FIELDS", 1, "a", 1],
  ["XADD", `${prefix}:stream`, "1-1", "a", 1],
  ["JSON.SET", `${prefix}:json`, "$", '{"a":[1,null]}'],
];

const tagged = Array.from({ length: 200 }, (_, at) => ["SET", `{tag}${at}`, String(at).repeat(60)]);

export const COMMANDS = {
  snapshot: [...everyType("first"), ...tagged, UNLOAD, ["DEL", "{tag}1"], ["APPEND", "{tag}2", "!"]],
  patch: [...everyType("second"), UNLOAD, ["INCR", "first:integer"], ["DEL", "{tag}3"]],
  log: [...everyType("third"), UNLOAD, ["RENAME", "{tag}4", "renamed"], ["APPEND", "second:large", "!"]],
};
