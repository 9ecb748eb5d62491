// The commands whose results the store holds, by the part of the store that they went into.
const LENGTH = 500;

const job = (at) => `${at}:`.padEnd(1000, "job ");

const add = (prefix, at) => [
  ["RPUSH", `${prefix}:list`, job(at)],
  ["XADD", `${prefix}:stream`, `${at + 1}-1`, "job", job(at)],
];

const create = (prefix) => Array.from({ length: LENGTH }, (_, at) => add(prefix, at)).flat();

export const COMMANDS = {
  snapshot: [
    ...create("stored"),
    ...create("changed"),
    ["SET", "paged", "small"],
    ["DEBUG", "UNLOAD-VALUES"],
    ["DEBUG", "UNLOAD-KEYS"],
    ...create("resident"),
  ],
  log: [...add("changed", LENGTH), ["LREM", "changed:list", 1, job(200)], ["XDEL", "changed:stream", "200-1"]],
};
