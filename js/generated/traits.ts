// Written by scripts/generate.mjs from the command table. Never edited.

/** Commands with the `readonly` flag. */
export const READ_ONLY = "bitcount bitfield_ro bitpos dbsize digest dump eval_ro evalsha_ro exists expiretime fcall_ro geodist geohash geopos georadius_ro georadiusbymember_ro geosearch get getbit getrange hexists hexpiretime hget hgetall hkeys hlen hmget hpexpiretime hpttl hrandfield hscan hstrlen httl hvals keys lcs lindex llen lolwut lpos lrange memory|usage mget object|encoding object|freq object|idletime object|refcount pexpiretime pfcount pttl randomkey scan scard sdiff sinter sintercard sismember smembers smismember sort_ro srandmember sscan strlen substr sunion touch ttl type xinfo|consumers xinfo|groups xinfo|stream xlen xpending xrange xread xrevrange zcard zcount zdiff zinter zintercard zlexcount zmscore zrandmember zrange zrangebylex zrangebyscore zrank zrevrange zrevrangebylex zrevrangebyscore zrevrank zscan zscore zunion";

/** Commands with the `write` flag. */
export const WRITES = "append bitfield bitop blmove blmpop blpop brpop brpoplpush bzmpop bzpopmax bzpopmin copy decr decrby del delex expire expireat flushall flushdb function|delete function|flush function|load function|restore geoadd georadius georadiusbymember geosearchstore getdel getex getset hdel hexpire hexpireat hgetdel hgetex hincrby hincrbyfloat hmset hpersist hpexpire hpexpireat hset hsetex hsetnx incr incrby incrbyfloat linsert lmove lmpop lpop lpush lpushx lrem lset ltrim migrate move mset msetex msetnx persist pexpire pexpireat pfadd pfdebug pfmerge psetex rename renamenx restore restore-asking rpop rpoplpush rpush rpushx sadd sdiffstore set setbit setex setnx setrange sinterstore smove sort spop srem sunionstore swapdb unlink xack xackdel xadd xautoclaim xclaim xdel xdelex xgroup|create xgroup|createconsumer xgroup|delconsumer xgroup|destroy xgroup|setid xreadgroup xsetid xtrim zadd zdiffstore zincrby zinterstore zmpop zpopmax zpopmin zrangestore zrem zremrangebylex zremrangebyrank zremrangebyscore zunionstore";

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
