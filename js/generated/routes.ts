// Written by scripts/generate.mjs from the command table. Never edited.

/** Commands by the places of their keys, as src/catalog/json.rs writes them. A channel counts as a key. */
export const PLACES: Readonly<Record<string, string>> = {
  "1#1": "lmpop sintercard zdiff zinter zintercard zmpop zunion",
  "1#2": "msetex",
  "1,-1,1": "del exists mget pfcount sdiff sinter ssubscribe sunion sunsubscribe touch unlink watch",
  "1,-1,2": "mset msetnx",
  "1,-1,3": "json.mset",
  "1,-2,1": "blpop brpop bzpopmax bzpopmin json.mget",
  "1,0,1": "append bitcount bitfield bitfield_ro bitpos decr decrby delex delifeq digest dump dumppart dumpupto expire expireat expiretime geoadd geodist geohash geopos georadius_ro georadiusbymember_ro geosearch get getbit getdel getex getrange getset hdel hexists hexpire hexpireat hexpiretime hget hgetall hgetdel hgetex hincrby hincrbyfloat hkeys hlen hmget hmset hpersist hpexpire hpexpireat hpexpiretime hpttl hrandfield hscan hset hsetex hsetnx hstrlen httl hvals incr incrby incrbyfloat increx json.arrappend json.arrindex json.arrinsert json.arrlen json.arrpop json.arrtrim json.clear json.del json.forget json.get json.merge json.numincrby json.nummultby json.numpowby json.objkeys json.objlen json.resp json.set json.strappend json.strlen json.toggle json.type lindex linsert llen lpop lpos lpush lpushx lrange lrem lset ltrim move persist pexpire pexpireat pexpiretime pfadd psetex pttl publish restore restore-asking rpop rpush rpushx sadd scard set setbit setex setnx setrange sismember smembers smismember sort_ro spop spublish srandmember srem sscan strlen substr ttl type xack xackdel xadd xautoclaim xcfgset xclaim xdel xdelex xidmprecord xlen xnack xpending xrange xrevrange xsetid xtrim zadd zcard zcount zincrby zlexcount zmscore zpopmax zpopmin zrandmember zrange zrangebylex zrangebyscore zrank zrem zremrangebylex zremrangebyrank zremrangebyscore zrevrange zrevrangebylex zrevrangebyscore zrevrank zscan zscore",
  "1,0,1 2#1": "zdiffstore zinterstore zunionstore",
  "1,0,1 2,-1,1": "pfmerge sdiffstore sinterstore sunionstore",
  "1,0,1 2,0,1": "blmove brpoplpush copy geosearchstore lcs lmove rename renamenx rpoplpush smove zrangestore",
  "1,0,1 STORE>-2,0,1": "sort",
  "1,0,1 STORE>5,0,1 STOREDIST>5,0,1": "georadiusbymember",
  "1,0,1 STORE>6,0,1 STOREDIST>6,0,1": "georadius",
  "2#1": "blmpop bzmpop eval eval_ro evalsha evalsha_ro fcall fcall_ro",
  "2,0,1": "json.debug|memory memory|usage object|encoding object|freq object|idletime object|refcount pfdebug xgroup|create xgroup|createconsumer xgroup|delconsumer xgroup|destroy xgroup|setid xinfo|consumers xinfo|groups xinfo|stream",
  "2,0,1 3,-1,1": "bitop",
  "3,0,1": "migrate",
  "STREAMS>1,-1,1,2": "xread",
  "STREAMS>4,-1,1,2": "xreadgroup",
};

/** Commands that several nodes run, by what becomes of the replies: Redis' response policies. Those with keys are split by them. */
export const GATHERED: Readonly<Record<string, string>> = {
  "agg_logical_and": "script|exists",
  "agg_min": "wait waitaof",
  "agg_sum": "dbsize del exists latency|reset slowlog|len touch unlink",
  "all_succeeded": "acl|deluser acl|save acl|setuser bgrewriteaof bgsave client|setinfo client|setname config|resetstat config|rewrite config|set flushall flushdb function|delete function|flush function|load function|restore hotkeys|reset hotkeys|start hotkeys|stop json.mset memory|purge mset ping save script|flush script|load slowlog|reset",
  "by_key": "json.mget mget",
  "joined": "hotkeys|get keys slowlog|get",
  "one_succeeded": "function|kill script|kill",
  "special": "function|stats info latency|doctor latency|graph latency|histogram latency|history latency|latest memory|doctor memory|malloc-stats memory|stats randomkey",
};
