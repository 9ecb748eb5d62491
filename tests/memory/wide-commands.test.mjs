// Every command that takes a list gets the longest one that it accepts. If its memory check is too low, that one crashes.
import assert from "node:assert/strict";
import { test } from "node:test";
import { open } from "../../dist/platform/node.js";
import { memory } from "../../dist/storage/memory.js";
import { DATA_COMMANDS } from "../simulator/commands.mjs";
import { requestBytes } from "../simulator/wire.mjs";
import { sampledTest } from "./support/selection.mjs";
import { info } from "./support/state.mjs";
import { MB, range } from "./support/values.mjs";

const each = (names, rest) => names.split(" ").map((name) => `${name} ${rest}`);

/**
 * Commands by the data that they start with. The part in brackets is repeated N times. In it, # is a number that counts
 * up, and ~ is padding, which the key k also gets.
 */
const CASES = {
  "": [
    ...each("MSET MSETNX", "[k#~ v~]"),
    ...["", " EX 99", " KEEPTTL"].map((option) => `MSETEX N [k#~ v~]${option}`),
    ...each("HSET HMSET", "k [f#~ v~]"),
    ...["EX 99", "PXAT 1"].map((option) => `HSETEX k ${option} FIELDS N [f#~ v~]`),
    ...each("LPUSH RPUSH SADD PFADD", "k [m#~]"),
    "ZADD k [# m#~]",
    "GEOADD k [1 1 m#~]",
    "XADD k MAXLEN 5 * [f#~ v]",
    "JSON.MSET [k#~ $ 1]",
    "BITFIELD k [SET u8 # 1]",
    "BITFIELD_RO k [GET u8 #]",
  ],
  "MSET [k#~ v]": [...each("DEL UNLINK EXISTS TOUCH MGET", "[k#~]"), "BITOP OR d [k#~]"],
  "HSETEX k EX 999 FIELDS N [f#~ v]": [
    ...each("HDEL HMGET", "k [f#~]"),
    ...each("HEXPIRE HPEXPIRE HEXPIREAT HPEXPIREAT", "k 99999 FIELDS N [f#~]"),
    ...each("HGETDEL HPERSIST HTTL HPTTL HEXPIRETIME HPEXPIRETIME", "k FIELDS N [f#~]"),
    "HSETEX k KEEPTTL FIELDS N [f#~ w]",
  ],
  "HSET k [f#~ v]": ["HGETEX k EX 99 FIELDS N [f#~]", "HEXPIRE k 99 FIELDS N [f#~]"],
  "RPUSH k 1": [
    ...each("LPUSHX RPUSHX", "k [m#~]"),
    ...each("BLPOP BRPOP", "[k#~] k 1"),
    "LMPOP N [k] LEFT",
    "BLMPOP 1 N [k] LEFT",
    "SORT k [GET k#~*] STORE d",
    "SORT_RO k [GET k#~*]",
  ],
  "SADD k [m#~]": each("SREM SMISMEMBER", "k [m#~]"),
  "SADD k m": [
    ...each("SDIFF SINTER SUNION SDIFFSTORE SINTERSTORE SUNIONSTORE", "k [k]"),
    ...each("SINTERCARD ZINTERCARD ZDIFF ZINTER ZUNION", "N [k]"),
    ...each("ZDIFFSTORE ZINTERSTORE ZUNIONSTORE", "d N [k]"),
  ],
  "GEOADD k [1 1 m#~]": each("ZREM ZMSCORE GEOHASH GEOPOS", "k [m#~]"),
  "GEOADD k 1 1 m": [
    ...each("BZPOPMIN BZPOPMAX", "[k#~] k 1"),
    "ZMPOP N [k] MIN",
    "BZMPOP 1 N [k] MIN",
    "GEOSEARCH k BYPOLYGON N [1.# 1]",
    "GEOSEARCHSTORE d k BYPOLYGON N [1.# 1]",
  ],
  "PFADD k m": each("PFCOUNT PFMERGE", "k [k#~]"),
  'JSON.SET k $ {"a":1}': ["JSON.GET k [$.a#~]", "JSON.MGET [k] $", "JSON.MSET [k $.a #]"],
  "JSON.SET k $ []": ['JSON.ARRAPPEND k $ ["#~"]', 'JSON.ARRINSERT k $ 0 ["#~"]'],
  "XGROUP CREATE k g 0 MKSTREAM": ["XREAD STREAMS [k] [0]", "XREADGROUP GROUP g c STREAMS [k] [0]"],
  "XGROUP CREATE k g 0 MKSTREAM; XADD k #-1 f v; XREADGROUP GROUP g c STREAMS k >": [
    "XACK k g [#-1]",
    "XDEL k [#-1]",
    "XACKDEL k g DELREF IDS N [#-1]",
    "XDELEX k DELREF IDS N [#-1]",
    "XCLAIM k g other 0 [#-1] JUSTID",
    "XNACK k g FAIL IDS N [#-1]",
  ],
};

/** These learn much of their need only after room was made for their arguments. See docs/memory-reference.md. */
const STEPWISE = /^(?:JSON.M[GS]ET|HSETEX k KEEPTTL|Z[A-Z]+STORE|GEOPOS|XADD|XREADGROUP|XCLAIM|XNACK) /;

const MEMORY_LIMIT = 6 * MB;
/** The floor of the memory rule, after the most fixed memory and the slack. */
const MIN_DATA = 0.9 * ((MEMORY_LIMIT - MB) / 2);

const BATCH = 200;
const FILLER = "x".repeat(4000);

function expand(template, { first = 1, count, padding }) {
  const fill = (word, number) => word.replace(/^k$/, "k~").replace("#", number).replace("~", "p".repeat(padding));
  return template.match(/\[[^\]]+\]|\S+/g).flatMap((part) => {
    if (!/^\[.+\]$/.test(part)) return part === "N" ? count : fill(part, first);
    const words = part.slice(1, -1).split(" ");
    return range(count * words.length, (at) => fill(words[at % words.length], first + Math.floor(at / words.length)));
  });
}

/** Returns false if the command is refused for lack of memory. */
async function attempt(db, [name, ...args]) {
  try {
    await db.call(name, ...args);
    return true;
  } catch (error) {
    if (error.name === "EngineLostError" || !/OOM|out of memory/.test(error.message)) throw error;
    return false;
  }
}

async function prepare(db, setup, { count, padding }) {
  for (const template of setup.split("; ").filter(Boolean)) {
    const step = template.includes("#") ? (template.includes("[") ? BATCH : 1) : count;
    for (let first = 1; first <= count; first += step) {
      if (!(await attempt(db, expand(template, { first, count: step, padding })))) return false;
    }
  }
  await db.durable();
  return true;
}

async function fillWithEvictableKeys(db) {
  db.call("CONFIG", "SET", "maxmemory-policy", "volatile-random");
  for (let at = 0; at < 1400; at++) await attempt(db, ["SET", `filler:${at}`, FILLER, "EX", 999]);
  await db.durable();
}

/** Runs a command in a new database, and returns whether it was accepted. */
async function isAccepted(setup, template, { count, padding, events, isFull }) {
  const config = { "notify-keyspace-events": events, "auto-aof-rewrite-percentage": 0, save: "" };
  const db = await open({ memoryLimit: MEMORY_LIMIT, seed: 1, now: () => 1e12, storage: memory(), config });
  try {
    if (events) await db.psubscribe("nothing:*", () => {});
    if (!(await prepare(db, setup, { count, padding }))) return false;
    if (isFull) await fillWithEvictableKeys(db);
    const before = db.dbsize();
    const command = expand(template, { count, padding });
    if (await attempt(db, command)) return true;
    const { used_memory: used, mem_not_counted_for_evict: working } = info(db, "memory");
    // A valid write may evict its own size in advance.
    const least = isFull ? MIN_DATA - requestBytes([command.map(String)]).length : 0;
    assert.ok(used - working > least, `${count} were refused, and left ${used - working} bytes of data`);
    if (STEPWISE.test(template)) return false;
    // Eviction for the request itself cannot be undone, but the command must not add much to it.
    const evicted = (before - db.dbsize()) * FILLER.length;
    assert.ok(
      evicted < 2 * MB,
      `${count} with ${padding} bytes of padding were refused after evicting ${evicted} bytes`,
    );
    return false;
  } finally {
    await db.close();
  }
}

test("the cases cover every data command that takes a list", () => {
  const covered = new Set(Object.values(CASES).flatMap((list) => list.map((text) => text.split(" ")[0].toLowerCase())));
  const missing = DATA_COMMANDS.filter(({ name, syntax }) => syntax.includes("...") && !covered.has(name));
  assert.deepEqual(missing, []);
});

test("a wide MSETNX that changes nothing evicts only for its request, as an unknown command does", async () => {
  const pairs = expand("[k# v]", { count: 40_000, padding: 0 });
  async function evictedBy(command) {
    const db = await open({ memoryLimit: MEMORY_LIMIT, seed: 1, now: () => 1e12, storage: memory() });
    try {
      db.set("k1", "old");
      await fillWithEvictableKeys(db);
      const before = db.dbsize();
      await attempt(db, command).catch((error) => assert.match(error.message, /unknown command/));
      assert.equal(db.get("k1"), "old");
      return before - db.dbsize();
    } finally {
      await db.close();
    }
  }
  const forRequest = await evictedBy(["UNKNOWN", ...pairs]);
  const forWrite = await evictedBy(["MSETNX", ...pairs]);
  assert.ok(forWrite <= 1.25 * forRequest, `${forWrite} keys, against ${forRequest} for the request`);
});

const wideTest = sampledTest(/^MSET /, /^[MH]SETEX.* EX/, /^XADD/);

const VARIANTS = [
  { padding: 0, events: "" },
  { padding: 0, events: "KEAmn" },
  { padding: 300, events: "" },
  { padding: 0, events: "", isFull: true },
  { padding: 300, events: "KEAmnSTIV", isFull: true },
];

for (const [setup, templates] of Object.entries(CASES)) {
  for (const template of templates) {
    wideTest(template, async () => {
      for (const variant of VARIANTS) {
        // A function call takes about 120,000 arguments.
        const width = expand(template, { count: 100, padding: 0 }).length / 100;
        let [accepted, refused] = [100, 110_000 / width];
        while (refused > accepted * 1.08) {
          const count = Math.round(Math.sqrt(accepted * refused));
          if (await isAccepted(setup, template, { count, ...variant })) accepted = count;
          else refused = count;
        }
        // In a full cache, only the half above the floor is available.
        assert.ok(
          accepted > (variant.isFull ? 250 : 500),
          `${JSON.stringify(variant)}: only ${accepted} were accepted`,
        );
        // A list that doubles is largest just after it has grown.
        for (let count = 2048; variant.isFull && count < accepted; count *= 2)
          await isAccepted(setup, template, { count: count + 1, ...variant });
      }
    });
  }
}
