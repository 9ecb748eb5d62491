// The commands that wrote the stores with pages, by the part of the store that records them.
import { noise } from "../../d66b8d7/scenarios/values-data.mjs";
import { COMMANDS } from "../../paged-1/data.mjs";

const FAR = Date.UTC(2120, 0, 1);
const range = (length) => Array.from({ length }, (_, index) => index);

export const UNLOAD = ["DEBUG", "UNLOAD-KEYS"];

const inDatabase1 = (commands) => [["SELECT", 1], ...commands, ["SELECT", 0]];

/** Keys of every type, which DEBUG moves into pages. The commands of paged-1 end with most of them there. */
export const EVERY_TYPE = {
  snapshot: [
    ["SET", "stored:string", noise(1200), "PXAT", FAR],
    ["HSET", "stored:hash", "long", noise(1200), "count", 1],
    ["SET", "binary:\xff\x00", "\xfe\x00"],
    ["XADD", "grouped", "1-1", "a", 1],
    ["XGROUP", "CREATE", "grouped", "group", 0],
    ...inDatabase1([["MSET", "source", "text", "kept", 1]]),
    ["DEBUG", "UNLOAD-VALUES"],
    ...COMMANDS.snapshot,
  ],
  patch: [["HINCRBY", "stored:hash", "count", 2], ["RPUSH", "first:list", "in-patch"], ...COMMANDS.patch],
  log: [
    ...COMMANDS.log,
    ["MULTI"],
    ["HINCRBY", "stored:hash", "count", 4],
    ["LMOVE", "first:list", "third:list", "LEFT", "RIGHT"],
    ["EXEC"],
    ["EVAL", "return redis.call('ZINCRBY', KEYS[1], 7, 'a')", 1, "second:zset"],
    ["PERSIST", "first:string"],
    ["PEXPIREAT", "second:hash", FAR],
    ["DEL", "third:set", "stored:string"],
    ...inDatabase1([["RENAME", "source", "renamed"]]),
  ],
};

const session = (id, text = "") => ["SET", `session:${id}`, `${id}:${text}`.padEnd(900, "."), "PXAT", FAR + id];

/** These keys expire in their pages after the store was written, so the expected contents lack them. */
export const EXPIRED_PREFIX = "expired:";
const expiring = range(30).map((id) => ["SET", `${EXPIRED_PREFIX}${id}`, id, "EX", 60]);

/** More sessions than fit in memory, so that the release itself chose which to move. */
export const SESSIONS = {
  snapshot: [...expiring, ...range(500).map((id) => session(id))],
  patch: range(30).map((id) => session(7 * id, "renewed")),
  log: [
    ...range(30).map((id) => ["DEL", `session:${11 * id}`]),
    ...range(30).map((id) => ["APPEND", `session:${13 * id}`, "!"]),
    ...range(150).map((id) => session(500 + id)),
  ],
};
