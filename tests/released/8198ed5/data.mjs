// The commands that wrote the stores, by the part of the store that records them.
const long = (word) => word.repeat(300);

const build = (part) => [
  ["SET", `string:${part}`, long(part), "PXAT", 4102444800000],
  ["SET", `renamed:${part}`, long("moved")],
  ["HSET", `hash:${part}`, "a", long(part), "b", "1"],
  ["RPUSH", `list:${part}`, long(part), "b"],
  ["SADD", `set:${part}`, long(part), "b"],
  ["ZADD", `zset:${part}`, 1, long(part), 2, "b"],
  ["XADD", `stream:${part}`, "1-1", "a", long(part)],
  ["JSON.SET", `json:${part}`, "$", JSON.stringify({ a: long(part) })],
  ["DEBUG", "UNLOAD-VALUES"],
];

export const COMMANDS = {
  snapshot: [...build("snapshot"), ...Array.from({ length: 600 }, (_, index) => ["SET", `key:${index}`, index ** 5])],
  patch: [
    ["SET", "string:patch", long("patch")],
    ["HINCRBY", "hash:snapshot", "b", 1],
  ],
  log: [
    ...build("log!"),
    ["APPEND", "string:log!", "more"],
    ["RENAME", "renamed:snapshot", "other"],
    ["DEL", "renamed:log!"],
  ],
};
