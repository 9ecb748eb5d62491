// Written by scripts/generate.mjs from the command table. Never edited.

/** Commands whose reply depends on their first argument's key alone. */
export const READS = "bitcount bitfield_ro bitpos digest expiretime geodist geohash geopos georadius_ro georadiusbymember_ro geosearch get getbit getrange hexists hexpiretime hget hgetall hkeys hlen hmget hpexpiretime hstrlen hvals json.arrindex json.arrlen json.get json.objkeys json.objlen json.resp json.strlen json.type lindex llen lpos lrange pexpiretime scard sismember smembers smismember strlen substr type xlen xrange xrevrange zcard zcount zlexcount zmscore zrange zrangebylex zrangebyscore zrank zrevrange zrevrangebylex zrevrangebyscore zrevrank zscore";

/** Commands that read only the keys that they name, and never block. */
export const KEY_READS = "bitcount bitfield_ro bitpos digest dump dumppart dumpupto exists expiretime geodist geohash geopos georadius_ro georadiusbymember_ro geosearch get getbit getrange hexists hexpiretime hget hgetall hkeys hlen hmget hpexpiretime hpttl hrandfield hscan hstrlen httl hvals json.arrindex json.arrlen json.debug|memory json.get json.mget json.objkeys json.objlen json.resp json.strlen json.type lcs lindex llen lpos lrange memory|usage mget object|encoding object|freq object|idletime object|refcount pexpiretime pfcount pttl scard sdiff sinter sintercard sismember smembers smismember srandmember sscan strlen substr sunion touch ttl type xinfo|consumers xinfo|groups xinfo|stream xlen xpending xrange xrevrange zcard zcount zdiff zinter zintercard zlexcount zmscore zrandmember zrange zrangebylex zrangebyscore zrank zrevrange zrevrangebylex zrevrangebyscore zrevrank zscan zscore zunion";

/** Commands that change keys which they do not name. */
export const SWEEPS = "flushall flushdb swapdb";

/** Commands that run a script which may write. */
export const SCRIPTS = "eval evalsha fcall";
