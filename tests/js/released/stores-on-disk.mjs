// Checks the released stores that Node and Deno open. Every function returns a list of problems.
import { readFileSync } from "node:fs";
import { importRdb } from "cachelet/rdb";
import { denoKV } from "cachelet/storage/deno-kv";
import { files } from "cachelet/storage/files";
import { contentsOf, leftAt } from "../../released/read.mjs";
import { differences, unpacked } from "../../released/steps.mjs";
import { verifyFunctions, verifyPosition, verifyReplies, verifyStore, withDatabase } from "./verify-store.mjs";

export const verifyFiles = (path, expected) => verifyStore(() => files(path), expected);

export async function verifyDenoKV(path, { records }, expected) {
  const kv = await Deno.openKv(path);
  for (const [key, record] of records) await kv.set(key, unpacked(record));
  kv.close();
  // Only this store has the key. Its value exceeds the size limit of a Deno KV entry.
  expected.contents[0].long = { type: "string", encoding: "raw", value: "l".repeat(70_000) };
  return verifyStore(() => denoKV(path), expected);
}

export const verifyExport = (path, { contents, functions, replies }) =>
  withDatabase({}, async (db) => {
    await importRdb(db, readFileSync(path));
    return [
      ...differences(await contentsOf(db), leftAt(contents, Date.now())),
      ...verifyFunctions(db, functions),
      ...verifyReplies(db, replies),
    ];
  });

/** The last of 100 RPUSH commands is truncated. */
export const verifyTruncatedLog = (path) =>
  withDatabase({ storage: files(path) }, async (db) => {
    const list = { type: "list", encoding: "listpack", value: Array.from({ length: 99 }, (_, index) => String(index)) };
    return [
      ...differences(await contentsOf(db), { 0: { list } }),
      ...(db.recovered.cut ? [] : ["the truncation was not reported"]),
    ];
  });

/** Each function increments the key `count`. The second round reads a snapshot that the current build wrote. */
export async function verifyCounterFunctions(path, replies) {
  const problems = [];
  for (const increments of [0, Object.keys(replies).length]) {
    await withDatabase({ storage: files(path), config: { save: "" } }, async (db) => {
      for (const [name, reply] of Object.entries(replies)) {
        const actual = db.fcall(name, "count");
        if (actual !== reply + increments) problems.push(`${name} returned ${actual}`);
      }
      await db.asyncClient().save();
    });
  }
  return problems;
}

export const verifyStoredPosition = (path, position) =>
  withDatabase({ storage: files(path), config: { appendonly: "no", save: "" } }, (db) => verifyPosition(db, position));

export const verifyDigest = (path, digest, options) =>
  withDatabase({ storage: files(path), ...options, config: { "enable-debug-command": "yes" } }, (db) =>
    db.call("DEBUG", "DIGEST") === digest ? [] : ["the digest differs"],
  );
