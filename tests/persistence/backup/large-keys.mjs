// @ts-check
// Large keys of every type, and a comparison of backups that includes field TTLs and consumer groups.
import { createCipheriv } from "node:crypto";
import { readFileSync } from "node:fs";
import { openSync } from "../../../dist/platform/node.js";
import { exportRdb, importRdbSync } from "../../../dist/rdb.js";
import { stateOf } from "../../memory/support/state.mjs";

/** @typedef {import("../../../dist/platform/node.js").Cachelet} Cachelet */

export const MB = 1 << 20;
export const FAR_FUTURE = 4_000_000_000_000;

const ELEMENT_BYTES = 1000;

/** Returns a function that yields text which does not compress, and is the same in every run. */
export function noiseSource() {
  const cipher = createCipheriv("aes-128-ctr", Buffer.alloc(16), Buffer.alloc(16));
  return (length = ELEMENT_BYTES) => cipher.update(Buffer.alloc(length)).toString("base64", 0, (length / 4) * 3);
}

/**
 * The commands that add element number `n` to a key, by type.
 * @type {Record<string, (key: string, n: number, text: string) => (string | number)[][]>}
 */
const ADD = {
  string: (key, n, text) => [["SETRANGE", key, n * ELEMENT_BYTES, text]],
  list: (key, _, text) => [["RPUSH", key, text]],
  set: (key, _, text) => [["SADD", key, text]],
  zset: (key, n, text) => [["ZADD", key, n / 7, text]],
  hash: (key, n, text) => [
    ["HSET", key, `field:${n}`, text],
    ...(n % 50 === 0 ? [["HPEXPIREAT", key, FAR_FUTURE + n, "FIELDS", 1, `field:${n}`]] : []),
  ],
  stream: (key, n, text) => [
    ...(n === 0 ? [["XGROUP", "CREATE", key, "group", 0, "MKSTREAM"]] : []),
    ["XADD", key, `${n + 1}-0`, "field", text],
    ...(n % 10 === 0 ? [["XREADGROUP", "GROUP", "group", `consumer:${n % 3}`, "COUNT", 2, "STREAMS", key, ">"]] : []),
    ...(n % 100 === 99 ? [["XDEL", key, `${(n + 1) / 10}-0`]] : []),
  ],
  json: (key, n, text) => [
    ...(n === 0 ? [["JSON.SET", key, "$", '{"items":[]}']] : []),
    ["JSON.ARRAPPEND", key, "$.items", JSON.stringify(text)],
  ],
};

export const TYPES = Object.keys(ADD);

/**
 * Creates a key with about `bytes` of data.
 * @param {Cachelet} db
 * @param {string} type
 * @param {number} bytes
 */
export function addLargeKey(db, type, bytes, key = type) {
  const [noise, count] = [noiseSource(), Math.ceil(bytes / ELEMENT_BYTES)];
  if (type === "string") db.setrange(key, count * ELEMENT_BYTES - 1, "x");
  for (let n = 0; n < count; n++) for (const [name, ...args] of ADD[type](key, n, noise())) db.call(name, ...args);
}

/**
 * @param {Cachelet} db
 * @param {number} count
 */
export function addSmallKeys(db, count, prefix = "key:") {
  const noise = noiseSource();
  for (let n = 0; n < count; n++) db.set(prefix + n, noise());
}

/**
 * An RDB file of what `fill` writes.
 * @param {(db: Cachelet) => void} fill
 */
export function fileOf(fill) {
  const db = openSync();
  fill(db);
  const bytes = Buffer.concat([...exportRdb(db)]);
  void db.close();
  return bytes;
}

/**
 * The contents of an RDB or append-only file.
 * @param {string | Uint8Array} file
 */
export function stateOfFile(file) {
  const now = Date.now();
  const db = openSync({ now: () => now, config: { "enable-debug-command": "yes" } });
  importRdbSync(db, typeof file === "string" ? readFileSync(file) : file);
  const state = stateOf(db);
  void db.close();
  return state;
}

/**
 * A numeric field of a reply to INFO.
 * @param {unknown} info
 * @param {string} name
 */
export const infoField = (info, name) => Number(new RegExp(`^${name}:(\\d+)`, "m").exec(String(info))?.[1]);
