// A long list, stream and sorted set, for the tests that transfer collections in parts.
import { createHash } from "node:crypto";
import { exportRdb } from "../../../dist/rdb.js";
import { range, text } from "../maxstorage/place.mjs";

export const KEYS = ["list", "stream", "zset"];

const PAGE = 200;

/** The commands that create them with about `length` elements of `bytes`. Some elements are removed, and some are pending. */
export function queueCommands(length, bytes) {
  const additions = range(length).flatMap((at) => [
    ["RPUSH", "list", text(at, bytes)],
    ["XADD", "stream", `${at + 1}-0`, "job", text(at, bytes)],
  ]);
  const members = (first) => range(PAGE).flatMap((at) => [String((first + at) >> 2), text(first + at, bytes)]);
  return [
    ...additions,
    ...range(length / PAGE).map((page) => ["ZADD", "zset", ...members(page * PAGE)]),
    ["ZADD", "zset", "-inf", text(300, bytes), "inf", text(400, bytes)],
    ["ZREM", "zset", text(500, bytes)],
    ["XGROUP", "CREATE", "stream", "workers", "0"],
    ["XREADGROUP", "GROUP", "workers", "ann", "COUNT", "50", "STREAMS", "stream", ">"],
    ["XDEL", "stream", "20-0", "500-0"],
    ["LREM", "list", "1", text(500, bytes)],
  ];
}

/** The commands that fill the cache of a database of 8 MB, and add collections whose elements need much of the rest. */
export function hugeElementCommands() {
  const huge = (at) => text(at, 20_000).repeat(60);
  return [
    ...range(5).flatMap((at) => [
      ["RPUSH", "list", huge(at)],
      ["XADD", "stream", `${at + 1}-0`, "job", huge(at)],
    ]),
    // A sorted set with much longer members would stay whole.
    ...range(5).map((at) => ["ZADD", "zset", at, huge(at).slice(0, 110_000)]),
    ...range(300).map((at) => ["SET", `key:${at}`, text(at)]),
  ];
}

export function fillQueues(db, length, bytes) {
  for (const command of queueCommands(length, bytes)) db.call(...command);
}

export const rdbOf = (db) => Buffer.concat([...exportRdb(db)]);

/** A hash of all three, which reads a page at a time. */
export function digestOf(db) {
  const hash = createHash("sha1");
  const add = (reply) => hash.update(JSON.stringify(reply));
  for (let at = 0; at < db.call("LLEN", "list"); at += PAGE) add(db.call("LRANGE", "list", at, at + PAGE - 1));
  for (let at = 0; at < db.call("ZCARD", "zset"); at += PAGE) {
    const page = db.call("ZRANGE", "zset", at, at + PAGE - 1, "WITHSCORES");
    // This score comes from the other tree.
    add([String(page), String(db.call("ZSCORE", "zset", page[0][0]))]);
  }
  for (let page, last = "0"; (page = db.call("XRANGE", "stream", `(${last}`, "+", "COUNT", PAGE)).length > 0;) {
    add(page);
    [last] = page.at(-1);
  }
  if (db.call("EXISTS", "stream")) add(db.call("XPENDING", "stream", "workers"));
  return hash.digest("hex");
}
