// Reads and compares everything that a copy of a database must preserve. Replies are small, as memory may be full.
import { createHash } from "node:crypto";
import { DATABASES } from "./data.mjs";
import { excerpt, Failure } from "./failure.mjs";
import { ask, askAll, UnexpectedReply } from "./wire.mjs";

/** @typedef {Map<string, Record<string, string>>} Contents the aspects of each key, by database and name */

const PAGE = 200;
const STREAM_COUNTERS = ["length", "last-generated-id", "max-deleted-entry-id", "entries-added"];

export const idOf = (db, key) => `${db} ${key}`;
export const targetOf = (id) => ({ db: Number(id[0]), key: id.slice(2) });

const field = (map, name) => map[map.findIndex((item, at) => at % 2 === 0 && item === name) + 1];

/** Short lists stay readable. */
const summary = (lines) =>
  lines.length <= 8
    ? lines.join(", ")
    : `${lines.length}, ${createHash("sha1").update(lines.join("\n")).digest("hex")}`;

export async function* scan(connection, command, options = []) {
  let cursor = "0";
  do {
    let page;
    [cursor, page] = await ask(connection, ...command, cursor, "COUNT", PAGE, ...options);
    if (page.length > 0) yield page;
  } while (cursor !== "0");
}

async function describeHash(connection, key) {
  const lines = new Set();
  for await (const fields of scan(connection, ["HSCAN", key], ["NOVALUES"])) {
    const times = await ask(connection, "HPEXPIRETIME", key, "FIELDS", fields.length, ...fields);
    for (const [at, time] of times.entries()) if (time !== "-1") lines.add(`${fields[at]} ${time}`);
  }
  return { "field TTLs": summary([...lines].sort()) };
}

async function describeStream(connection, key) {
  const [groups, readCounters, pending, counts] = [[], [], [], []];
  for (const group of await ask(connection, "XINFO", "GROUPS", key)) {
    const name = field(group, "name");
    const consumers = (await ask(connection, "XINFO", "CONSUMERS", key, name)).map((one) => field(one, "name"));
    groups.push(`${name} at ${field(group, "last-delivered-id")} with ${consumers}`);
    readCounters.push(`${name} ${field(group, "entries-read")}`);
    for (let start = "-", page; (page = await ask(connection, "XPENDING", key, name, start, "+", PAGE)).length > 0;) {
      for (const [id, consumer, , count] of page) {
        pending.push(`${name} ${id} ${consumer}`);
        counts.push(`${id} ${count}`);
      }
      if (page.length < PAGE) break;
      start = `(${page.at(-1)[0]}`;
    }
  }
  const aspects = {
    groups: summary(groups),
    "read counters": summary(readCounters),
    "pending entries": summary(pending),
    "delivery counts": summary(counts),
  };
  try {
    const stream = await ask(connection, "XINFO", "STREAM", key);
    aspects["stream counters"] = summary(STREAM_COUNTERS.map((name) => `${name} ${field(stream, name)}`));
  } catch (error) {
    // This reply contains two entries, which can be too large for the free memory.
    if (!(error instanceof UnexpectedReply && error.message.startsWith("OOM"))) throw error;
  }
  return aspects;
}

async function describeKeys(connection, db, keys, contents, hasFieldTtls) {
  const questions = (key) => [
    ["TYPE", key],
    ["PEXPIRETIME", key],
    ["DEBUG", "DIGEST-VALUE", key],
  ];
  const answers = await askAll(connection, keys.flatMap(questions));
  for (const [at, key] of keys.entries()) {
    const [type, TTL, [value]] = answers.slice(3 * at, 3 * at + 3);
    if (type === "none") continue;
    const aspects = { type, TTL, value };
    if (type === "hash" && hasFieldTtls) Object.assign(aspects, await describeHash(connection, key));
    try {
      if (type === "stream") Object.assign(aspects, await describeStream(connection, key));
    } catch (error) {
      // It can be evicted meanwhile.
      if (!(error instanceof UnexpectedReply) || (await ask(connection, "EXISTS", key)) === "1") throw error;
      continue;
    }
    contents.set(idOf(db, key), aspects);
  }
}

/**
 * Describes the keys with these names in every database, or all keys. The digest shows which fields have a TTL, so
 * `hasFieldTtls` can be false if none should.
 * @returns {Promise<Contents>}
 */
export async function contentsOf(connection, { keys, hasFieldTtls = true } = {}) {
  const contents = new Map();
  for (let db = 0; db < DATABASES; db++) {
    await ask(connection, "SELECT", db);
    for await (const page of keys ? [keys] : scan(connection, ["SCAN"]))
      await describeKeys(connection, db, page, contents, hasFieldTtls);
  }
  return contents;
}

/** Throws unless `actual` equals `expected`, apart from the `ignored` aspects and the keys that pass `skips`. */
export function assertContents(what, actual, expected, { ignored = [], skips = () => false } = {}) {
  for (const id of new Set([...expected.keys(), ...actual.keys()])) {
    if (skips(id.slice(2))) continue;
    const [found, wanted] = [actual.get(id), expected.get(id)];
    const key = `${excerpt(id.slice(2))} in database ${id[0]}`;
    if (!found) throw new Failure(`${what}: missing key`, `${key} should be ${JSON.stringify(wanted)}`);
    if (!wanted) throw new Failure(`${what}: extra key`, `${key} should not exist, but is ${JSON.stringify(found)}`);
    const differs = (name) => name in found && found[name] !== wanted[name] && !ignored.includes(name);
    const aspect = Object.keys(wanted).find(differs);
    if (!aspect) continue;
    const message = `${key} has ${excerpt(found[aspect])} instead of ${excerpt(wanted[aspect])}`;
    throw new Failure(`${what}: different ${aspect} (${wanted.type})`, message);
  }
}
