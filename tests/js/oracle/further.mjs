// How other reference servers differ from Redis 7.4, which the main tables describe. These rows apply only when such a
// server is the reference.

import { AFTER_SORT } from "./differences.mjs";
import { shortestReply } from "./doubles.mjs";
import { adaptToRedis8, REDIS_8_8 } from "./redis8.mjs";
import { VALKEY_9_1 } from "./valkey.mjs";

/** Redis 7.0, as shipped by Debian. */
const REDIS_7_0 = [
  { commands: ["object|encoding"], rule: "encoding", reason: "7.2 and later keep short lists and sets as listpacks" },
  {
    commands: ["xinfo|stream", "xinfo|consumers"],
    rule: "type",
    reason: "7.2 and later tell when a consumer was active; radix tree nodes are counted otherwise",
  },
  {
    commands: ["xinfo|groups"],
    rule: "groups",
    reason:
      "7.4 counts what a group has read otherwise where it was told a number, and XCLAIM and XAUTOCLAIM make their consumer even where they claim nothing",
  },
  {
    commands: ["xgroup|createconsumer"],
    ours: /^:0/,
    theirs: /^:1/,
    reason: "XCLAIM and XAUTOCLAIM make their consumer even where they claim nothing, from 7.2 on",
  },
  {
    commands: ["xread"],
    when: (argv) => argv.includes("+"),
    ours: /^/,
    theirs: /^-ERR Invalid stream ID/,
    parts: true,
    reason: "7.4 takes + for the last entry",
  },
  {
    commands: ["xreadgroup"],
    ours: /^-ERR The \+ ID is meaningless/,
    theirs: /^-ERR Invalid stream ID/,
    reason: "7.4 knows + as an ID",
  },
  {
    commands: ["xreadgroup"],
    ours: /^-(NOGROUP|WRONGTYPE)/,
    theirs: /^-(UNBLOCKED|NOGROUP the consumer group this client was blocked on)/,
    reason: "7.2 and later run a command that waited again, and say what is wrong then",
  },
  {
    commands: ["xread", "xreadgroup"],
    ours: /^[*%-]/,
    theirs: /\*0\r\n$/,
    parts: true,
    reason: "7.2 and later go on waiting where what came was trimmed at once",
  },
  {
    commands: ["object|refcount"],
    ours: /^:2147483647/,
    theirs: /^:1\r/,
    reason: "a small integer counts as shared however it came to be",
  },
  {
    commands: ["xread", "xreadgroup"],
    ours: null,
    theirs: /\*0\r\n$/,
    parts: true,
    reason: "7.2 and later go on waiting where what came was trimmed at once",
  },
  {
    commands: ["hello"],
    ours: /^-ERR (Client names|Syntax error)/,
    theirs: /^-WRONGPASS/,
    reason: "7.2 and later read all options of HELLO before they act on one",
  },
  {
    commands: ["xsetid"],
    ours: /^-ERR The ID specified in XSETID is smaller than current max_deleted/,
    theirs: /^([+]OK|-ERR The ID specified)/,
    parts: true,
    reason: "7.2 and later keep the last ID above every deleted one",
  },
  {
    commands: ["object|encoding"],
    when: (argv) => argv.includes(AFTER_SORT),
    ours: /listpack/,
    theirs: /skiplist/,
    reason: "SORT reads a small sorted set without making it a large one",
  },
  {
    commands: ["lpos"],
    ours: /^-ERR value is out of range, value must between/,
    theirs: /^/,
    reason: "7.2 and later refuse a rank that cannot be negated",
  },
  {
    commands: ["lrem"],
    ours: /^-ERR value is out of range, value must between/,
    theirs: /^(:|-WRONGTYPE)/,
    parts: true,
    reason: "7.2 and later refuse a count that cannot be negated",
  },
  {
    commands: ["object|encoding"],
    ours: /skiplist/,
    theirs: /listpack/,
    reason: "7.2 and later choose a new sorted set's encoding by the number of arguments",
  },
  {
    commands: ["scan", "sscan", "hscan", "zscan"],
    ours: /^-ERR invalid cursor/,
    theirs: /^/,
    reason: "7.4 refuses a cursor that is negative, empty or not a number, before it looks at anything else",
  },
  {
    commands: ["bitcount", "bitpos"],
    ours: /^-ERR/,
    theirs: /^:(0|-1)\r|^-WRONGTYPE/,
    reason: "7.2 and later check the arguments before they look for the key",
  },
  {
    commands: ["zrank", "zrevrank"],
    ours: /^-ERR syntax error/,
    theirs: /^-ERR wrong number/,
    reason: "7.2 and later take WITHSCORE",
  },
  {
    commands: ["zrank", "zrevrank"],
    when: (argv) => argv.length === 4,
    ours: /^[+]QUEUED|^-ERR Can't execute/,
    theirs: /^-ERR wrong number/,
    parts: true,
    reason: "7.2 and later take WITHSCORE",
  },
  {
    commands: ["xread", "xreadgroup"],
    ours: /^-ERR Unbalanced 'xread/,
    theirs: /^-ERR Unbalanced XREAD list/,
    reason: "7.2 and later name the command",
  },
  {
    commands: ["blpop", "brpop", "blmove", "brpoplpush", "blmpop", "bzpopmin", "bzpopmax", "bzmpop"],
    ours: /^-ERR timeout is out of range/,
    theirs: /^-ERR timeout is negative/,
    reason: "7.2 and later do not overflow",
  },
  {
    commands: ["blpop", "brpop", "blmpop", "bzpopmin", "bzpopmax", "bzmpop"],
    ours: /^-WRONGTYPE/,
    theirs: /^[*]/,
    parts: true,
    reason: "7.2 and later run a command that waited again from its first key",
  },
  {
    commands: ["xread", "xreadgroup"],
    ours: /^-WRONGTYPE/,
    theirs: /^[*%]/,
    parts: true,
    reason: "7.2 and later run a command that waited again from its first key",
  },
  {
    commands: ["blpop", "brpop", "blmpop", "bzpopmin", "bzpopmax", "bzmpop"],
    when: (argv) => !/^b/i.test(argv[0]),
    ours: /^[*]/,
    theirs: /^[*]/,
    parts: true,
    reason: "7.2 and later run a command that waited again from its first key",
  },
  {
    commands: ["xread", "xreadgroup"],
    ours: /^-WRONGTYPE/,
    theirs: null,
    parts: true,
    reason: "7.2 and later run a command that waited again from its first key",
  },
  {
    commands: ["xread", "xreadgroup"],
    ours: /^-ERR timeout is out of range/,
    theirs: /^/,
    reason: "7.2 and later do not overflow",
  },
  {
    commands: ["xread", "xreadgroup"],
    ours: /^-ERR timeout is out of range/,
    theirs: null,
    parts: true,
    reason: "7.2 and later do not overflow",
  },
];

/** Returns the rows for a server's name and version, and any function that converts its replies to the form of 7.4. */
export function further(name, version) {
  if (name === "redis" && version.startsWith("7.0.")) return { rows: REDIS_7_0, spelling: shortestReply };
  if (name === "redis" && version.startsWith("8."))
    return { rows: REDIS_8_8, events: "EhnocSTIV", adapt: adaptToRedis8 };
  if (name === "valkey") return { rows: VALKEY_9_1 };
  return { rows: [] };
}
