// @ts-check
// Where Redis 8.8 differs from Cachelet. differences.mjs explains the rows. Replies that exist in Redis 7.4 keep that
// version's form, and most rows list what 8.8 has changed.

import { NOTIFICATION } from "./differences.mjs";

/** @typedef {{ text: string, type: string, head: string, body?: string | null, items?: Frame[] }} Frame */

/**
 * The reason for a reply that keeps the form of Redis 7.4.
 * @param {string} change
 * @returns {string}
 */
export const keeps74 = (change) => `keeps the form of Redis 7.4: ${change}`;

/**
 * Whether the coordinates in two replies are equal to within the 17 decimal places that Redis 7.4 prints.
 * @param {Frame} ours
 * @param {Frame} theirs
 * @returns {boolean}
 */
function sameCoordinates(ours, theirs) {
  if (ours.text === theirs.text) return true;
  if (ours.type !== theirs.type || ours.items?.length !== theirs.items?.length) return false;
  if (ours.items) return ours.items.every((item, i) => sameCoordinates(item, theirs.items?.[i] ?? item));
  return (ours.body ?? "").includes(".") && Math.abs(Number(ours.body) - Number(theirs.body)) <= 1e-17;
}

const NEWER_STREAM_FIELDS = /^(idmp-duration|idmp-maxsize|pids-tracked|iids-(tracked|added|duplicates)|nacked-count)$/;

/**
 * XINFO STREAM's reply without the fields that 8.8 added, and without times.
 * @param {Frame} frame
 * @returns {string}
 */
function olderStreamFields({ type, items, text }) {
  if (!items) return text.replace(/^:1\d{12}\r/, ":");
  const isNewer = (/** @type {number} */ i) => NEWER_STREAM_FIELDS.test(items[i]?.body ?? "");
  return `${type}[${items.filter((_, i) => !isNewer(i) && !isNewer(i - 1)).map(olderStreamFields)}]`;
}

/**
 * Whether two replies of XINFO differ only in the read counters of consumer groups, or in the fields that 8.8 added.
 * @param {Frame} ours
 * @param {Frame} theirs
 * @returns {boolean}
 */
export function sameButReadCounters(ours, theirs) {
  const counter = /(\r\n(?:lag|entries-read)\r\n,)(?::-?\d+|\$-1|_)/g;
  return olderStreamFields(ours).replace(counter, "$1") === olderStreamFields(theirs).replace(counter, "$1");
}

/**
 * Whether `theirs` lists everything that `ours` does, apart from names that match `except`.
 * @param {RegExp} except
 * @returns {(ours: Frame, theirs: Frame) => boolean}
 */
export const listsAllBut = (except) => (ours, theirs) =>
  ours.items?.every(({ body }) => except.test(body ?? "") || theirs.items?.some((item) => item.body === body)) ?? false;

/**
 * XREADGROUP's reply without the first of the two integers that CLAIM adds to each entry.
 * @param {Frame} frame
 * @returns {string}
 */
const withoutIdleTimes = ({ text }) => text.replace(/\n:\d+\r(?=\n:\d+\r)/g, "");

/**
 * Whether XREADGROUP names a stream with an explicit ID before one with `>`.
 * @param {string[]} argv
 * @returns {boolean}
 */
function readsHistoryFirst(argv) {
  const streams = argv.slice(argv.findIndex((arg) => /^streams$/i.test(arg)) + 1);
  const ids = streams.slice(streams.length / 2);
  return ids.slice(0, ids.lastIndexOf(">") + 1).some((id) => id !== ">");
}

export const HEXPIRE = ["hexpire", "hpexpire", "hexpireat", "hpexpireat"];
export const GEO_SEARCHES = ["geosearch", "georadius", "georadius_ro", "georadiusbymember", "georadiusbymember_ro"];

export const REDIS_8_8 = [
  {
    commands: ["xinfo|stream"],
    same: (/** @type {Frame} */ a, /** @type {Frame} */ b) => olderStreamFields(a) === olderStreamFields(b),
    reason: keeps74("8.8 adds fields for idempotent producers and XNACK"),
  },
  {
    commands: ["xinfo|stream", "xinfo|groups"],
    same: sameButReadCounters,
    reason: keeps74("8.8 limits ENTRIESREAD to the number of entries added"),
  },
  {
    commands: ["acl|cat"],
    same: listsAllBut(/^(delifeq|json|cluster\|)/),
    reason: "the servers have different sets of commands",
  },
  {
    commands: [NOTIFICATION],
    when: (/** @type {string[]} */ argv) => /^(set|exec)$/i.test(argv[0]),
    ours: /:(new|overwritten|type_changed)\r/,
    theirs: null,
    parts: true,
    reason: keeps74("8.8 does not store a value whose expiration has passed"),
  },
  {
    commands: [NOTIFICATION],
    ours: /hexpired/,
    theirs: /hexpired/,
    reason: "fields that expire at the same time are reported in any order",
  },
  {
    commands: ["xreadgroup"],
    same: (/** @type {Frame} */ a, /** @type {Frame} */ b) => withoutIdleTimes(a) === withoutIdleTimes(b),
    reason: "CLAIM reports idle times, which come from two clocks",
  },
  {
    commands: ["xreadgroup"],
    when: (/** @type {string[]} */ argv) => argv.some((arg) => /^claim$/i.test(arg)) && readsHistoryFirst(argv),
    ours: /^[*%]/,
    theirs: /^[*%]/,
    parts: true,
    reason: "8.8 ignores CLAIM for the streams that follow one with an explicit ID",
  },
  {
    commands: ["geopos", ...GEO_SEARCHES],
    same: sameCoordinates,
    reason: keeps74("8.8 prints coordinates with the shortest digits"),
  },
  {
    commands: HEXPIRE,
    ours: /^-ERR (Mandatory argument FIELDS|The `numfields` parameter|Parameter `numFields`)/,
    theirs: /^-ERR /,
    reason: keeps74("8.8 has new syntax errors"),
  },
  {
    commands: ["object|refcount"],
    ours: /^:2147483647\r/,
    theirs: /^:[12]\r/,
    reason: keeps74("8.8 does not share small integers"),
  },
  {
    commands: ["object|encoding"],
    ours: /embstr/,
    theirs: /raw/,
    reason: keeps74("in 8.8, the key counts toward the length limit of embstr"),
  },
  {
    commands: ["xread", "xreadgroup"],
    ours: /^-ERR Unbalanced 'xread/,
    theirs: /^-ERR Unbalanced 'xread/,
    reason: keeps74("8.8 names + in this error"),
  },
];

/**
 * Avoids defects of Redis 8.8 after which its replies cannot be matched with requests.
 * @param {string} name
 * @param {string[]} argv
 */
export function adaptToRedis8(name, argv) {
  // With GET, a failing test of the value produces two replies: the value and the error.
  if (name === "set" && argv.some((arg) => /^ifd(eq|ne)$/i.test(arg))) {
    const isDigest = (/** @type {string} */ arg, /** @type {number} */ i) =>
      !/^ifd/i.test(argv[i - 1] ?? "") || arg.length === 16;
    if (!argv.every(isDigest)) argv.splice(0, argv.length, ...argv.filter((arg) => !/^get$/i.test(arg)));
  }
}
