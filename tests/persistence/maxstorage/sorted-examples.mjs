// Small sorted sets that tiny parts turn into trees of several levels, and every command on them.
import { Place, range } from "./place.mjs";

export const PART_BYTES = 96;

const LENGTH = 160;

/** Most scores are tied, so runs of equal scores span leaves. */
const RARE_SCORES = ["-inf", "inf", "-0", "0", "1e300", "-2.5", "5e-324"];
const scoreOf = (at) => (at % 4 === 3 ? RARE_SCORES[at % RARE_SCORES.length] : (at * 7) % 10);

/** An empty member, an integer, bytes that sort last, prefixes of each other, and one that exceeds a leaf. */
const ODD_MEMBERS = ["", "42", "\xff\xfe", "m1\0", "m1".padEnd(5 * PART_BYTES, "x")];

const members = (first, count, step = 1) => range(count).map((at) => `m${first + at * step}`);
const scored = (names, score) => names.flatMap((name, at) => [score(at), name]);
const located = (names, shift = 0) =>
  names.flatMap((name, at) => [13 + ((at * 37) % 100) / 100 + shift, 38 + ((at * 13) % 97) / 100, name]);

/** A line is split at spaces, and an array continues its first item. */
const parsed = (commands) =>
  commands.map((command) => {
    const [line, ...rest] = [command].flat(2);
    return [...line.split(" "), ...rest.map(String)];
  });

/** These have parts. `few` is a listpack, `plain` is a set, and `result` receives results. */
export const KEYS_IN_PARTS = ["board", "other", "lex", "places"];

export const CREATION = parsed([
  ["ZADD board", scored([...members(0, LENGTH), ...ODD_MEMBERS], scoreOf)],
  ["ZADD other", scored(members(0, LENGTH, 2), (at) => at / 4)],
  ["ZADD lex", scored([...members(0, LENGTH), ...ODD_MEMBERS], () => 0)],
  ["GEOADD places", located(members(0, LENGTH))],
  "ZADD few 1 m4 2 m7 3 absent",
  "SADD plain m8 m11 42 absent",
]);

/** The size of parts is not stored. */
export function wakeWithTinyParts(place) {
  place.wake().call("DEBUG", "PART-SIZE", PART_BYTES);
  return place.db;
}

export function placeWithExamples() {
  const place = new Place();
  wakeWithTinyParts(place);
  for (const argv of CREATION) place.db.call(...argv);
  return place;
}

export const READS = parsed([
  "ZCARD board",
  ...["m0", "m3", "m23", "m159", "42", "absent"].flatMap((member) => [
    `ZSCORE board ${member}`,
    `ZRANK board ${member}`,
    `ZREVRANK board ${member} WITHSCORE`,
  ]),
  ["ZMSCORE board absent", members(0, 30, 5), ODD_MEMBERS],
  ...["-inf +inf", "(-inf (+inf", "-inf -inf", "inf inf", "-0 0", "(0 4", "(-0 (4", "4 4", "(4 (4", "6 2"].flatMap(
    (bounds) => [`ZCOUNT board ${bounds}`, `ZRANGEBYSCORE board ${bounds} WITHSCORES LIMIT 2 9`],
  ),
  ...["0 -1", "0 0", "-1 -1", "50 70", "-30 1000", "70 50"].flatMap((ranks) => [
    `ZRANGE board ${ranks} WITHSCORES`,
    `ZREVRANGE board ${ranks}`,
  ]),
  "ZREVRANGEBYSCORE board (8 -inf WITHSCORES LIMIT 40 -1",
  "ZRANGE board +inf 2 BYSCORE REV LIMIT 1000 5",
  ...["- +", "[m1 (m2", "(m1 [m1\0", "[ [42", "(m99 +", "+ -"].flatMap((bounds) => [
    `ZLEXCOUNT lex ${bounds}`,
    `ZRANGEBYLEX lex ${bounds} LIMIT 1 20`,
  ]),
  "ZREVRANGEBYLEX lex [m5 - LIMIT 10 20",
  "ZRANGE lex + (m7 BYLEX REV",
  "ZRANDMEMBER board",
  "ZRANDMEMBER board -20",
  "ZSCAN board 0 COUNT 100000 MATCH m1?",
  "ZUNION 4 board other few plain WITHSCORES",
  "ZUNION 2 board board WEIGHTS 1 -1 WITHSCORES",
  "ZINTER 2 board other WEIGHTS 0 2 AGGREGATE MAX WITHSCORES",
  "ZINTER 2 board plain WITHSCORES",
  "ZINTER 2 board none",
  "ZINTERCARD 3 board other lex",
  "ZINTERCARD 2 board other LIMIT 5",
  "ZDIFF 3 board other plain WITHSCORES",
  "ZDIFF 2 few board",
  "SORT_RO board ALPHA DESC LIMIT 20 10",
  "SORT board BY nosort DESC LIMIT 20 10",
  "GEOPOS places m0 absent m100",
  "GEOHASH places m0 absent m100",
  "GEODIST places m0 m100 km",
  "GEOSEARCH places FROMMEMBER m50 BYRADIUS 30 km ASC WITHDIST WITHCOORD WITHHASH",
  "GEOSEARCH places FROMLONLAT 13.5 38.5 BYBOX 60 20 km DESC COUNT 7",
  "GEOSEARCH places FROMLONLAT 13.5 38.5 BYRADIUS 40 km COUNT 7 ANY",
  "GEORADIUS_RO places 13.5 38.5 25 km",
  "GEORADIUSBYMEMBER_RO places m50 25 km ASC",
  "OBJECT ENCODING board",
]);

/** In this order, each finds its key in parts. */
export const WRITES = parsed([
  ["ZADD board CH", scored(members(100, 12, 9), (at) => at % 3)],
  "ZADD board 5 twice 6 twice 5 m20 0 m20",
  "ZADD board NX 7 m21 7 new",
  "ZADD board XX CH 7 m22 7 absent",
  "ZADD board GT CH 5 m24 5 m25 inf m26",
  "ZADD board LT CH 5 m28 5 m29 -inf m32",
  "ZADD board CH -0 m0 0 m23 -0 zero",
  "ZADD board XX INCR 2.5 m33",
  "ZADD board GT INCR -1 m34",
  "ZINCRBY board 3 m36",
  "ZINCRBY board -3 m36",
  "ZINCRBY board -inf m26",
  "ZINCRBY board 1 newer",
  ["ZREM board absent m41", members(41, 8, 6), ODD_MEMBERS.at(-1)],
  "ZADD board 4 m41",
  "ZPOPMIN board",
  "ZPOPMAX board 7",
  "ZMPOP 2 none board MIN COUNT 6",
  "BZMPOP 0 2 none board MAX COUNT 3",
  "BZPOPMIN none board 0",
  "BZPOPMAX board other 0",
  "ZREMRANGEBYRANK board 60 69",
  "ZREMRANGEBYSCORE board (1 2",
  "ZREMRANGEBYLEX lex [m1 (m12",
  ["GEOADD places CH", located(members(150, 6, 3), 0.25)],
  "GEOADD places NX 13 38 m1 13.1 38.1 new",
  "ZRANGESTORE result board 10 20",
  "ZRANGESTORE result board 9 -inf BYSCORE REV LIMIT 3 1000",
  "ZUNIONSTORE result 3 result other few AGGREGATE MIN",
  "ZINTERSTORE result 2 board other",
  "ZDIFFSTORE result 2 board few",
  "SORT other ALPHA LIMIT 10 5 STORE result",
  "GEOSEARCHSTORE result places FROMMEMBER m50 BYRADIUS 30 km STOREDIST",
  "GEORADIUS places 13.5 38.5 20 km STORE result",
  "GEORADIUSBYMEMBER places m50 20 km COUNT 4 STOREDIST result",
  "ZUNIONSTORE other 2 other few",
  "ZREMRANGEBYRANK other 3 -4",
  "ZREMRANGEBYLEX lex - +",
  "ZPOPMIN places 1000",
]);
