// Written by scripts/generate.mjs from the command table. Never edited.

/** Commands with the `readonly` flag or the `repeats` mark. */
export const REPEATABLE = "acl|cat acl|dryrun acl|genpass acl|getuser acl|help acl|list acl|users acl|whoami bitcount bitfield_ro bitpos client|getname client|getredir client|help client|id client|info client|list client|no-evict client|no-touch client|setinfo client|setname client|trackinginfo cluster|count-failure-reports cluster|countkeysinslot cluster|getkeysinslot cluster|getslotmigrations cluster|help cluster|info cluster|keyslot cluster|links cluster|myid cluster|myshardid cluster|nodes cluster|replicas cluster|shards cluster|slaves cluster|slots command command|count command|docs command|getkeys command|getkeysandflags command|help command|info command|list config|get config|help dbsize digest discard dump dumppart dumpupto echo eval_ro evalsha_ro exists expiretime fcall_ro function|dump function|help function|list function|stats geodist geohash geopos georadius_ro georadiusbymember_ro geosearch get getbit getrange hexists hexpiretime hget hgetall hkeys hlen hmget hotkeys|get hotkeys|help hpexpiretime hpttl hrandfield hscan hstrlen httl hvals info json.arrindex json.arrlen json.debug|help json.debug|memory json.get json.mget json.objkeys json.objlen json.resp json.strlen json.type keys lastsave latency|doctor latency|graph latency|help latency|histogram latency|history latency|latest lcs lindex llen lolwut lpos lrange memory|doctor memory|help memory|malloc-stats memory|purge memory|stats memory|usage mget module|help module|list multi object|encoding object|freq object|help object|idletime object|refcount pexpiretime pfcount ping pttl pubsub|channels pubsub|help pubsub|numpat pubsub|numsub pubsub|shardchannels pubsub|shardnumsub randomkey readonly readwrite role scan scard script|exists script|help script|load sdiff select sinter sintercard sismember slowlog|get slowlog|help slowlog|len smembers smismember sort_ro srandmember sscan strlen substr sunion time touch ttl type unwatch watch xgroup|help xinfo|consumers xinfo|groups xinfo|help xinfo|stream xlen xpending xrange xread xrevrange zcard zcount zdiff zinter zintercard zlexcount zmscore zrandmember zrange zrangebylex zrangebyscore zrank zrevrange zrevrangebylex zrevrangebyscore zrevrank zscan zscore zunion";

/** Commands with the `write` flag. */
export const WRITES = "append bitfield bitop blmove blmpop blpop brpop brpoplpush bzmpop bzpopmax bzpopmin copy decr decrby del delex delifeq expire expireat flushall flushdb function|delete function|flush function|load function|restore geoadd georadius georadiusbymember geosearchstore getdel getex getset hdel hexpire hexpireat hgetdel hgetex hincrby hincrbyfloat hmset hpersist hpexpire hpexpireat hset hsetex hsetnx incr incrby incrbyfloat increx json.arrappend json.arrinsert json.arrpop json.arrtrim json.clear json.del json.forget json.merge json.mset json.numincrby json.nummultby json.numpowby json.set json.strappend json.toggle linsert lmove lmpop lpop lpush lpushx lrem lset ltrim migrate move mset msetex msetnx persist pexpire pexpireat pfadd pfdebug pfmerge psetex rename renamenx restore restore-asking rpop rpoplpush rpush rpushx sadd sdiffstore set setbit setex setnx setrange sinterstore smove sort spop srem sunionstore swapdb unlink xack xackdel xadd xautoclaim xcfgset xclaim xdel xdelex xgroup|create xgroup|createconsumer xgroup|delconsumer xgroup|destroy xgroup|setid xidmprecord xnack xreadgroup xsetid xtrim zadd zdiffstore zincrby zinterstore zmpop zpopmax zpopmin zrangestore zrem zremrangebylex zremrangebyrank zremrangebyscore zunionstore";

/** Commands that deliver a message to subscribers. */
export const PUBLISHING = "publish spublish";

/** For each blocking command: the index of its timeout or the keyword before it, and the timeout's unit in milliseconds. */
export const BLOCKING: Readonly<Record<string, readonly [place: number | string, unit: number]>> = {
  blmove: [-1, 1000],
  blmpop: [1, 1000],
  blpop: [-1, 1000],
  brpop: [-1, 1000],
  brpoplpush: [-1, 1000],
  bzmpop: [1, 1000],
  bzpopmax: [-1, 1000],
  bzpopmin: [-1, 1000],
  wait: [-1, 1],
  waitaof: [-1, 1],
  xread: ["block", 1],
  xreadgroup: ["block", 1],
};
