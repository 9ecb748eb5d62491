// @ts-check
// Runs `cachelet import` and `cachelet export` without blocking the event loop, and inspects their files.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { openSync } from "../../../dist/platform/node.js";
import { exportRdb, importRdbSync } from "../../../dist/rdb.js";
import { cli } from "../../clients/_server.mjs";

export const LIBRARY = "#!lua name=greetings\nredis.register_function('hello', function() return 'hi' end)";

/**
 * @param {unknown[]} args
 * @param {Record<string, string>} [env]
 * @returns {Promise<{ status: unknown, output: string }>}
 */
export const run = (args, env = {}) =>
  new Promise((resolve) => {
    const options = { env: { ...process.env, ...env }, timeout: 120_000 };
    execFile(process.execPath, [cli, ...args.map(String)], options, (error, stdout, stderr) =>
      resolve({ status: error ? error.code : 0, output: stdout + stderr }),
    );
  });

/** @param {unknown[]} args */
export async function succeeds(...args) {
  const { status, output } = await run(args);
  assert.equal(status, 0, `${args.join(" ")}\n${output}`);
  return output;
}

/**
 * @param {RegExp} message
 * @param {unknown[]} args
 */
export async function fails(message, ...args) {
  const { status, output } = await run(args);
  assert.match(output, message);
  assert.equal(status, 1, output);
}

/**
 * An RDB file with a function library and string keys, of which `key:0` expires.
 * @param {number} count
 * @param {(db: import("../../../dist/platform/node.js").Cachelet) => void} [addMore]
 */
export function sampleFile(count, addMore) {
  const db = openSync({ databases: 64 });
  for (let index = 0; index < count; index++) db.set(`key:${index}`, `value ${index}`);
  db.pexpireat("key:0", 4_000_000_000_000);
  db.call("FUNCTION", "LOAD", LIBRARY);
  addMore?.(db);
  const bytes = Buffer.concat([...exportRdb(db)]);
  void db.close();
  return bytes;
}

/**
 * Identifies the data in a file. Loading fails if it has a key twice.
 * @param {string | Uint8Array} file
 */
export function summaryOf(file) {
  const db = openSync({ databases: 64, config: { "enable-debug-command": "yes" } });
  importRdbSync(db, typeof file === "string" ? readFileSync(file) : file);
  const summary = {
    keys: db.instance.stats().keys,
    digest: db.call("DEBUG", "DIGEST"),
    expireAt: db.pexpiretime("key:0"),
    functions: db.call("FUNCTION", "LIST", "WITHCODE"),
  };
  void db.close();
  return summary;
}

/**
 * The name, modification time and contents of everything below a directory.
 * @param {string} directory
 */
export const snapshotOf = (directory) =>
  ["", ...readdirSync(directory, { recursive: true, encoding: "utf8" }).sort()].map((name) => {
    const stats = statSync(join(directory, name));
    return [name, stats.mtimeMs, stats.isFile() && readFileSync(join(directory, name))];
  });
