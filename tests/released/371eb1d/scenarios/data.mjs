// Keys of every type, written with the commands that were added since 05911d7. Runs in every runtime.

const FAR = Date.UTC(2120, 0, 1);
/** Stream IDs are in the year 2100, so their idempotency IDs do not expire. */
const id = (sequence) => `4102444800000-${sequence}`;
const DOCUMENT = '{"text":"a\\n\\u732b","int":-9007199254740993,"float":1.0,"on":true,"list":[1,null,[]],"gone":{}}';

/** Arguments contain no spaces. */
const parse = (text) =>
  text
    .trim()
    .split("\n")
    .map((line) => line.trim().split(" "));

/** Commands that create keys which start with `prefix`. */
export const creates = (prefix) =>
  parse(`
    JSON.SET ${prefix}json $ ${DOCUMENT}
    JSON.MSET ${prefix}json:scalar $ 7 ${prefix}json:expiring $ [1]
    PEXPIREAT ${prefix}json:expiring ${FAR}
    INCREX ${prefix}counter BYINT 5 UBOUND 9 PXAT ${FAR}
    HSETEX ${prefix}hash NX PXAT ${FAR} FIELDS 2 a 1 b 2
    RPUSH ${prefix}list a b
    SADD ${prefix}set a b
    ZADD ${prefix}zset 1.5 a 2 b
    SET ${prefix}deleted 1
    XADD ${prefix}stream ${id(0)} f v
    XCFGSET ${prefix}stream IDMP-MAXSIZE 7
    XADD ${prefix}stream IDMP producer first * f v
    XADD ${prefix}stream IDMPAUTO producer * f w
    XGROUP CREATE ${prefix}stream group 0
    XREADGROUP GROUP group ada STREAMS ${prefix}stream >
    XNACK ${prefix}stream group FAIL IDS 1 ${id(2)}`);

/** Commands that change those keys. Run them after a snapshot, so that the result needs the log too. */
export const changes = (prefix) =>
  parse(`
    JSON.NUMINCRBY ${prefix}json $.float 1.5
    JSON.NUMMULTBY ${prefix}json:scalar $ 2
    JSON.NUMPOWBY ${prefix}json:scalar $ 2
    JSON.TOGGLE ${prefix}json $.on
    JSON.STRAPPEND ${prefix}json $.text "!"
    JSON.ARRAPPEND ${prefix}json $.list 2 3 4
    JSON.ARRINSERT ${prefix}json $.list 0 0
    JSON.ARRPOP ${prefix}json $.list
    JSON.ARRTRIM ${prefix}json $.list 0 4
    JSON.DEL ${prefix}json $.gone
    JSON.MERGE ${prefix}json $ {"merged":{"a":1}}
    JSON.CLEAR ${prefix}json:expiring $
    JSON.SET ${prefix}json:logged $ [1,2] FPHA FP32
    INCREX ${prefix}counter BYINT 5 UBOUND 9 SATURATE
    HPERSIST ${prefix}hash FIELDS 1 b
    LPOP ${prefix}list
    SADD ${prefix}set c
    ZUNIONSTORE ${prefix}counts 2 ${prefix}zset ${prefix}set AGGREGATE COUNT
    DELIFEQ ${prefix}deleted 1
    XADD ${prefix}stream IDMP producer second * f x
    XIDMPRECORD ${prefix}stream producer recorded ${id(1)}
    XREADGROUP GROUP group grace STREAMS ${prefix}stream >
    XNACK ${prefix}stream group SILENT IDS 1 ${id(3)}
    XTRIM ${prefix}stream MAXLEN 3 DELREF`);

/** Commands that change nothing, with their replies. An XADD with a known idempotency ID returns the first entry. */
export const replies = (prefix) =>
  [
    [
      `JSON.GET ${prefix}json`,
      '{"text":"a\\n猫!","int":-9007199254740993,"float":2.5,"on":false,"list":[0,1,null,[],2],"merged":{"a":1}}',
    ],
    [`JSON.GET ${prefix}json:scalar`, "196"],
    [`JSON.GET ${prefix}json:expiring`, "[]"],
    [`JSON.GET ${prefix}json:logged`, "[1.0,2.0]"],
    [`PEXPIRETIME ${prefix}json:expiring`, FAR],
    [`GET ${prefix}counter`, "9"],
    [`PEXPIRETIME ${prefix}counter`, FAR],
    [`HMGET ${prefix}hash a b`, ["1", "2"]],
    [`HPEXPIRETIME ${prefix}hash FIELDS 2 a b`, [FAR, -1]],
    [`LRANGE ${prefix}list 0 -1`, ["b"]],
    [`SMISMEMBER ${prefix}set a b c d`, [1, 1, 1, 0]],
    [`ZMSCORE ${prefix}zset a b`, [1.5, 2]],
    [`ZMSCORE ${prefix}counts a c`, [2, 1]],
    [`EXISTS ${prefix}deleted`, 0],
    [`XADD ${prefix}stream IDMP producer first * f v`, id(1)],
    [`XADD ${prefix}stream IDMPAUTO producer * f w`, id(2)],
    [`XADD ${prefix}stream IDMP producer second * f x`, id(3)],
    [`XADD ${prefix}stream IDMP producer recorded * f v`, id(1)],
    [`XLEN ${prefix}stream`, 3],
    // Two of the three pending entries are released, and have no consumer.
    [`XPENDING ${prefix}stream group`, [3, id(1), id(3), [["ada", "1"]]]],
  ].map(([line, reply]) => [line.split(" "), reply]);

/** Hash tags whose slots are in different thirds of the slot range. */
const TAGS = ["{b}", "{c}", "{a}"];

export async function runAll(client, commands) {
  for (const command of commands) await client.call(...command);
}

export async function fillShards(client, save) {
  await runAll(client, TAGS.flatMap(creates));
  await save();
  await runAll(client, TAGS.flatMap(changes));
}

export async function verifyShards(client, same) {
  for (const [command, reply] of TAGS.flatMap(replies)) same(command.join(" "), await client.call(...command), reply);
}
