// Where two servers that are both right may answer differently, and where ours differs on purpose: the one table that the
// comparison of generated commands goes by. `reason` is for people; listed.mjs puts the intended differences into docs/differences.md.

/** Marks the arguments of OBJECT ENCODING where a SORT went before. */
export const AFTER_SORT = "\x00after SORT";

/** Stands for every command in a row's `commands`. */
export const ANY_COMMAND = "*";

/** Stands for a keyspace notification in a row's `commands`. `when` gets the command that caused it. */
export const NOTIFICATION = "(notification)";

/** Sorted sets named zl hold one score only, see the generator. */
export const hasMixedScores = (argv) => {
  const lex = /lex/i.test(argv[0]) || argv.some((arg) => arg.toUpperCase() === "BYLEX");
  return lex && !argv[/store/i.test(argv[0]) ? 2 : 1]?.startsWith("zl");
};

/** How replies of a command compare when their bytes differ. Named by declared command; a rule is one of
 * RULES in compare.mjs, or `same` is a function of both frames; `ours` and `theirs` are what the replies look like; after a row with `parts` the data differ. */
export const FREE = [
  { commands: ["smembers", "sinter", "sunion", "sdiff", "keys", "hkeys", "hvals", "pubsub|channels", "pubsub|shardchannels"], rule: "set", reason: "a hash table's order is its own" },
  { commands: ["hgetall"], rule: "pairs", reason: "a hash table's order is its own" },
  { commands: ["scan", "sscan"], rule: "scan", reason: "cursors are opaque; a complete answer holds the same elements" },
  { commands: ["hscan", "zscan"], when: (argv) => argv.some((arg) => /^no(values|scores)$/i.test(arg)), rule: "scan", reason: "cursors are opaque; a complete answer holds the same elements" },
  { commands: ["hscan", "zscan"], rule: "scanpairs", reason: "cursors are opaque; a complete answer holds the same pairs" },
  { commands: ["spop", "srandmember", "hrandfield", "zrandmember", "randomkey"], rule: "shape", reason: "chosen by chance: type and count compare" },
  { commands: ["sort", "sort_ro"], rule: "set", reason: "elements of a set that nothing sorts, or that sort alike, keep the table's order" },
  { commands: ["scan", "sscan", "hscan", "zscan"], when: (argv) => !argv.slice(1, 3).includes("0"), rule: "type", reason: "a cursor that no scan gave out means nothing" },
  { commands: ["object|refcount"], ours: /^:1/, theirs: /^:2/, reason: "a queued command holds the value it gave too" },
  { commands: ["xread", "xreadgroup"], when: (argv) => /^(swapdb|exec)$/i.test(argv[0]), ours: /^[*%]/, theirs: /^[*%]/, parts: true, reason: "how much of what one command brings is there when those who wait are served" },
  { commands: ["ttl", "pttl", "expiretime", "pexpiretime", "object|idletime"], rule: "near", reason: "two clocks: up to three seconds apart" },
  { commands: ["httl", "hpttl", "hexpiretime", "hpexpiretime"], rule: "allnear", reason: "two clocks: up to three seconds apart" },
  { commands: ["xinfo|stream", "xinfo|consumers"], rule: "clocks", reason: "when a consumer was there, and when a message was delivered, is told by two clocks" },
  { commands: ["xpending", "xautoclaim"], rule: "shape", reason: "how long a message is idle is told by two clocks" },
  { commands: ["dbsize"], rule: "count", reason: "a key that is due counts until something meets it" },
  { commands: ["dump"], rule: "shape", reason: "a hash table's order is its own; at the end of a sequence every payload is restored and read" },
  { commands: ["sort", "sort_ro"], when: (argv) => argv.some((arg) => arg.toUpperCase() === "BY"), rule: "shape", reason: "a part of a set that nothing sorts" },
  { commands: ["unsubscribe", "punsubscribe", "sunsubscribe"], rule: "shape", reason: "channels are left in a hash table's order" },
  { commands: ["publish"], rule: "pmessage", reason: "patterns are matched in a hash table's order" },
  { commands: ["object|idletime"], rule: "type", reason: "all keys that hold the same small integer were used when one of them was" },
  { commands: ["acl|cat"], rule: "set", reason: "a hash table's order is its own" },
  { commands: ["acl|genpass"], rule: "shape", reason: "chosen by chance: type and count compare" },
  { commands: ["time", "lastsave"], rule: "type", reason: "two clocks" },
  { commands: ["hello"], rule: "type", reason: "ids of connections and the server's name" },
];

/** Intentional differences from Redis 7.4; docs/differences.md lists them. */
export const INTENDED = [
  { commands: ["acl|cat"], ours: /\njson\r/, theirs: /\nscripting\r/, reason: "`ACL CAT` also lists `json`" },
  { commands: ["object|encoding"], when: (argv) => argv.includes(AFTER_SORT), ours: /listpack/, theirs: /skiplist/, reason: "`SORT` does not convert a small sorted set from `listpack` to `skiplist`, after which Redis 7.4 prints 17 digits in `ZSCAN`" },
  { commands: ["blpop", "brpop", "blmove", "brpoplpush", "blmpop", "bzpopmin", "bzpopmax", "bzmpop"], when: (argv) => !/^b/i.test(argv[0]), ours: /^/, theirs: null, parts: true, reason: "blocked clients also wake up when a list or sorted set replaces a value of another type" },
  { commands: ["sort", "sort_ro"], ours: /^/, theirs: /^-ERR One or more scores can't be converted/, parts: true, reason: "Redis can reject valid scores because of a stale `errno`, and Cachelet does not" },
  { commands: ["hexpire", "hpexpire", "hexpireat", "hpexpireat"], ours: /^\*/, theirs: /^-ERR (Mandatory argument FIELDS|The `numfields` parameter)/, parts: true, reason: "a condition may be repeated or follow the fields, as in Redis 8.8" },
  { commands: ["lset"], ours: /^-ERR index out of range/, theirs: /^[+]OK/, parts: true, reason: "an index that exceeds 32 bits is out of range instead of being truncated" },
  { commands: ["zlexcount", "zrangebylex", "zrevrangebylex", "zrange"], when: hasMixedScores, rule: "type", reason: "lexicographic ranges are unspecified when members have different scores, so results can differ" },
  { commands: ["zremrangebylex", "zrangestore"], when: hasMixedScores, rule: "type", parts: true, reason: "lexicographic ranges are unspecified when members have different scores, so results can differ" },
];

/** Commands about connections and commands whose answers do not depend on the server: generated, though others of their kind are not. */
export const KEPT = new Set(["client|getname", "client|setname", "client|no-touch", "client|no-evict", "client|getredir", "client|trackinginfo",
  "acl|whoami", "acl|cat", "acl|users", "acl|genpass", "restore-asking", "time", "lastsave"]);

/** Commands that are not generated. */
export const LEFT_OUT = [
  { match: /\|help$/, reason: "texts of another version; compared with the declarations instead" },
  { match: /^(acl|config|latency|slowlog|hotkeys|memory|command|debug|client)(\||$)/, reason: "they tell of the server itself; transcripts compare them" },
  { match: /^(info|time|role|lolwut|shutdown|monitor|wait|waitaof|lastsave|save|bgsave|bgrewriteaof|reset|quit|auth|restore-asking|pfselftest|pfdebug)$/, reason: "they tell of the server itself, or end the connection; transcripts compare them" },
  { match: /^(failover|migrate|psync|replconf|replicaof|slaveof|sync)$/, reason: "they have servers call others; tests/clients/replication.mjs has them" },
  { match: /^(asking|readonly|readwrite|cluster|module)(\||$)/, reason: "there is no cluster and no module; tests/clients/parity.mjs compares what is answered" },
  { match: /^(function(\|.*)?|fcall|fcall_ro)$/, reason: "they need libraries; tests/transcripts/functions.transcript has them" },
  { match: /^(dumppart|dumpupto)$/, reason: "only Cachelet has them; tests/js/run-large-backups.mjs checks them" },
  { match: /^json\./, reason: "tests/js/run-json-oracle.mjs compares them with RedisJSON" },
  { match: /^(eval|evalsha|script)/, reason: "programs are compared by the suite of Lua" },
  { match: /^(object|xgroup|xinfo|pubsub)$/, reason: "a container; its subcommands are generated" },
  { match: /^object\|freq$/, reason: "needs an LFU policy" },
  { match: /^(multi|exec|discard|watch|subscribe|psubscribe|ssubscribe)$/, reason: "generated by the run itself, which knows the connections" },
];

/** Options that are not sent. */
export const LEFT_OUT_TOKENS = [{ token: "STOREDIST", reason: "our trigonometry is the same on every machine, and the last digit of a distance that is kept can differ; transcripts compare it" }];
