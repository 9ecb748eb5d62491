// The Deno KV entries of cachelet/deno. Runs in Deno.
import { Buffer } from "node:buffer";
import { readFileSync, writeFileSync } from "node:fs";
import { brotliCompressSync, brotliDecompressSync } from "node:zlib";
import { open } from "cachelet";
import { openShared } from "cachelet/deno";
import { exportRdb, importRdb } from "cachelet/rdb";
import { before, NOW, wordsOf } from "../../653a8b7/contents.mjs";
import { comparison, LIBRARY } from "../../05911d7/scenarios/shared.mjs";
import { bytesOf, contentsOf } from "../../read.mjs";
import { differences } from "../../steps.mjs";
import { fillShards, verifyShards } from "./data.mjs";

const now = () => NOW;

const FIELDS = 100_000;
const FIELDS_PER_COMMAND = 1000;

/** Writes all entries as JSON, compressed with Brotli. Bytes are one character each, which compresses better than base64. */
async function dump(kv, path) {
  const pack = (_, value) => (value instanceof Uint8Array ? { bytes: Buffer.from(value).toString("latin1") } : value);
  const entries = await Array.fromAsync(kv.list({ prefix: [] }), ({ key, value }) => [key, value]);
  writeFileSync(path, brotliCompressSync(JSON.stringify(entries, pack)));
}

async function restore(path) {
  const unpack = (_, value) => (typeof value?.bytes === "string" ? bytesOf(value.bytes) : value);
  const kv = await Deno.openKv(":memory:");
  for (const [key, value] of JSON.parse(brotliDecompressSync(readFileSync(path)), unpack)) await kv.set(key, value);
  return kv;
}

async function withShared(name, options, use) {
  const db = await openShared(name, options);
  try {
    return await use(db);
  } finally {
    await db.close();
  }
}

/** contentsOf() needs an in-process database. */
async function contentsOfShared(db) {
  const copy = await open({ now });
  await importRdb(copy, exportRdb(db));
  const contents = await contentsOf(copy);
  await copy.close();
  return contents;
}

/** Creates `plain`, with every type in every encoding, and `sharded`. Returns the contents of `plain`. */
export async function create(path) {
  const kv = await Deno.openKv(":memory:");
  await withShared("sharded", { kv, now, shards: 3 }, (db) => fillShards(db, () => db.compact()));
  const contents = await withShared("plain", { kv, now }, async (db) => {
    for (const line of before) await db.call(...wordsOf(line).map(bytesOf));
    await db.select(0);
    await db.functionLoad(LIBRARY);
    await fillShards(db, () => db.compact());
    return contentsOfShared(db);
  });
  await dump(kv, path);
  kv.close();
  return contents;
}

/** Opens both databases as released, after a new write, and after a new snapshot. */
export async function verify(path, contents) {
  const { problems, same } = comparison();
  const kv = await restore(path);
  // The log does not record when a consumer was last seen, so replaying it uses the reader's clock.
  await withShared("plain", { kv, now }, async (db) => {
    problems.push(...differences(await contentsOfShared(db), contents));
    same("function", await db.fcall("read", "string:int"), "12345");
  });
  for (const name of ["plain", "sharded"]) {
    for (const count of [1, 2, 3]) {
      await withShared(name, { kv }, async (db) => {
        await verifyShards(db, same);
        same(`${name}: new write`, await db.incr("opened"), count);
        if (count === 2) await db.compact();
      });
    }
  }
  kv.close();
  return problems;
}

const fieldValue = (index) => String(index % 10);

/** Creates a database whose snapshot holds one hash with many short fields. */
export async function createLargeHash(path) {
  const kv = await Deno.openKv(":memory:");
  await withShared("large", { kv, now }, async (db) => {
    for (let first = 0; first < FIELDS; first += FIELDS_PER_COMMAND) {
      const indexes = Array.from({ length: FIELDS_PER_COMMAND }, (_, offset) => first + offset);
      await db.hset("hash", Object.fromEntries(indexes.map((index) => [`f${index}`, fieldValue(index)])));
    }
    // Compaction keeps the last log entry, which should be small.
    await db.set("last", 1);
    await db.del("last");
    await db.compact();
  });
  await dump(kv, path);
  kv.close();
}

export async function verifyLargeHash(path) {
  const { problems, same } = comparison();
  const kv = await restore(path);
  await withShared("large", { kv }, async (db) => {
    same("keys and fields", [await db.dbsize(), await db.hlen("hash")], [1, FIELDS]);
    const hash = await db.hgetall("hash");
    let intact = 0;
    for (let index = 0; index < FIELDS; index++) if (hash[`f${index}`] === fieldValue(index)) intact++;
    same("intact fields", intact, FIELDS);
    same("new write", [await db.hset("hash", { f0: "changed", added: 1 }), await db.hlen("hash")], [1, FIELDS + 1]);
  });
  kv.close();
  return problems;
}
