// Reads and compares the observable state of a database. Replies are kept small, because its memory may be full.
import assert from "node:assert/strict";
import { createHash } from "node:crypto";

const PAGE = 50;

const LENGTH_COMMANDS = { string: "STRLEN", list: "LLEN", set: "SCARD", zset: "ZCARD", hash: "HLEN", stream: "XLEN" };

/** The fields of an INFO section, as strings. */
export function info(db, section) {
  return Object.fromEntries([...db.info(section).matchAll(/^(\w+):(.*)$/gm)].map(([, name, value]) => [name, value]));
}

function* scan(db, command, options = []) {
  let cursor = "0";
  do {
    let page;
    [cursor, page] = db.call(...command, cursor, "COUNT", PAGE, ...options);
    if (page.length > 0) yield page;
  } while (cursor !== "0");
}

const checksum = (lines) => `${lines.length}:${createHash("sha1").update(lines.join("\n")).digest("hex")}`;

function fieldExpiries(db, key) {
  const lines = new Set();
  for (const fields of scan(db, ["HSCAN", key], ["NOVALUES"])) {
    const times = db.call("HPEXPIRETIME", key, "FIELDS", fields.length, ...fields);
    for (const [index, time] of times.entries()) if (time >= 0) lines.add(`${fields[index]} ${time}`);
  }
  return checksum([...lines].sort());
}

function pendingEntries(db, key, group) {
  const now = db.instance.door.now();
  const lines = [];
  for (let start = "-"; ;) {
    const page = db.call("XPENDING", key, group, start, "+", PAGE);
    if (page.length === 0) return checksum(lines);
    // An entry that XNACK released has the idle time -1.
    for (const [id, consumer, idle, count] of page) lines.push(`${id} ${consumer} ${idle < 0 || now - idle} ${count}`);
    start = `(${page.at(-1)[0]}`;
  }
}

function streamMetadata(db, key) {
  const stream = db.call("XINFO", "STREAM", key);
  const counters = ["last-generated-id", "max-deleted-entry-id", "entries-added", "recorded-first-entry-id"];
  const groups = db.call("XINFO", "GROUPS", key).map((group) => ({
    ...group,
    // As in Redis, the log does not record when a consumer was last seen.
    consumers: db.call("XINFO", "CONSUMERS", key, group.name).map(({ name, pending }) => [name, pending]),
    pendingEntries: pendingEntries(db, key, group.name),
  }));
  return { ...Object.fromEntries(counters.map((name) => [name, stream[name]])), groups };
}

function describeKey(db, key) {
  const type = db.call("TYPE", key);
  // The digest covers all of a JSON document.
  const length = type === "ReJSON-RL" ? 1 : db.call(LENGTH_COMMANDS[type], key);
  let description = `${type} of ${length}, expiry ${db.call("PEXPIRETIME", key)}`;
  if (type === "hash") description += `, field expiries ${fieldExpiries(db, key)}`;
  if (type === "stream") description += `, ${JSON.stringify(streamMetadata(db, key))}`;
  return description;
}

/**
 * DEBUG DIGEST, and for each key what the digest omits: expiry times, stream counters and consumer groups.
 * Streams with pending entries need a clock that stands still during this call.
 */
export function stateOf(db, { digestEachKey = false } = {}) {
  const keys = new Map();
  for (const name of Object.keys(info(db, "keyspace"))) {
    db.call("SELECT", name.slice(2));
    for (const page of scan(db, ["SCAN"])) {
      for (const key of page) {
        const digest = digestEachKey ? `, digest ${db.call("DEBUG", "DIGEST-VALUE", key)}` : "";
        keys.set(`${name} ${key}`, describeKey(db, key) + digest);
      }
    }
  }
  db.call("SELECT", 0);
  return { keys, digest: db.call("DEBUG", "DIGEST") };
}

/** Checks that `db` has the state that {@link stateOf} returned. */
export function assertState(db, expected) {
  const actual = stateOf(db);
  for (const [key, description] of expected.keys) {
    const found = actual.keys.get(key);
    if (found !== description) assert.fail(`${key} is ${found ?? "missing"}\nbut should be ${description}`);
  }
  const extra = [...actual.keys.keys()].find((key) => !expected.keys.has(key));
  assert.ok(extra === undefined, `${extra} should not exist`);
  assert.ok(actual.digest === expected.digest, "the keys and their lengths match, but DEBUG DIGEST differs");
}

/**
 * Checks that each key of `db` is exactly as in `original`, a state with `digestEachKey`. Other keys may be missing.
 * Returns the number of keys.
 */
export function assertSurvivors(db, original) {
  const { keys } = stateOf(db, { digestEachKey: true });
  for (const [key, description] of keys) {
    const expected = original.keys.get(key);
    if (description !== expected) assert.fail(`${key} is ${description}\nbut should be ${expected ?? "missing"}`);
  }
  return keys.size;
}
