// @ts-check
// The time until the first reply, for the current build and for the release 05911d7, in turns. Every round is a fresh
// process, because V8 keeps compiled code within one.
import { execFileSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { brotliDecompressSync, gzipSync } from "node:zlib";
import { median, table } from "./measure.mjs";

const ROUNDS = 31;
const RELEASE = "05911d7";

/** @typedef {{ entry: string, wasm: string }} Build The paths of a module that exports `openSync`, and of its engine. */

/** @type {Build} */
const CURRENT = {
  entry: fileURLToPath(new URL("../../dist/platform/node.js", import.meta.url)),
  wasm: fileURLToPath(new URL("../../dist/wasm/cachelet.wasm", import.meta.url)),
};

/** The intervals that {@link PROBE} reports, in its order. */
const PHASES = ["compile, ms", "compiled module to first replies, ms", "a second instance to its first reply, ms"];

const PROBE = `
import { readFileSync } from "node:fs";
const { openSync } = await import(process.argv[1]);
const bytes = readFileSync(process.argv[2]);
const start = performance.now();
const module = new WebAssembly.Module(bytes);
const compiled = performance.now();
const db = openSync({ module });
db.call("SET", "a", "1");
const value = db.call("GET", "a");
const replied = performance.now();
const missing = openSync({ module }).call("GET", "a");
const end = performance.now();
if (value !== "1" || missing !== null) throw new Error("wrong replies");
console.log(JSON.stringify([compiled - start, replied - compiled, end - replied]));
process.exit(0);
`;

/**
 * Turns the stored browser bundle into the release's entry point for Node. That read its seed from /dev/urandom, as the
 * current one does. Loading `crypto` instead would add milliseconds to the release's time.
 */
const NODE_ENTRY = `
import * as fs from "node:fs";
quicker = () => {
  try {
    const file = fs.openSync("/dev/urandom", "r");
    const seed = new Uint32Array(2);
    fs.readSync(file, seed);
    fs.closeSync(file);
    return seed;
  } catch {
    return undefined;
  }
};
export const openSync = (options) => openWith(options.module, options);
`;

/**
 * @param {string} directory
 * @returns {Build}
 */
function unpackRelease(directory) {
  const stored = (/** @type {string} */ extension) =>
    brotliDecompressSync(readFileSync(new URL(`../released/builds/${RELEASE}.${extension}.br`, import.meta.url)));
  const build = { entry: join(directory, "release.mjs"), wasm: join(directory, "release.wasm") };
  writeFileSync(build.entry, stored("tabs.js") + NODE_ENTRY);
  writeFileSync(build.wasm, stored("wasm"));
  return build;
}

/**
 * @param {Build} build
 * @returns {number[]} the duration of each of {@link PHASES}
 */
function probe({ entry, wasm }) {
  const args = ["--input-type=module", "-e", PROBE, pathToFileURL(entry).href, wasm];
  return JSON.parse(execFileSync(process.execPath, args, { encoding: "utf8" }));
}

/**
 * @param {Build} build
 * @param {number[][]} rounds
 * @returns {Record<string, number>}
 */
function summarize(build, rounds) {
  const bytes = readFileSync(build.wasm);
  return {
    ...Object.fromEntries(PHASES.map((name, index) => [name, median(rounds.map((round) => round[index]))])),
    "wasm, KB": bytes.length / 1024,
    "wasm gzip, KB": gzipSync(bytes, { level: 9 }).length / 1024,
  };
}

export async function run() {
  const directory = mkdtempSync(join(tmpdir(), "cachelet-start-"));
  try {
    const builds = [CURRENT, unpackRelease(directory)];
    const rounds = Array.from({ length: ROUNDS }, () => builds.map(probe));
    const [current, released] = builds.map((build, index) =>
      summarize(
        build,
        rounds.map((round) => round[index]),
      ),
    );
    // A machine's speed drifts within a run, and the two processes of a round are affected alike.
    const paired = PHASES.map((_, phase) => median(rounds.map(([ours, theirs]) => ours[phase] / theirs[phase])));
    table([
      ["", "current", RELEASE, "ratio"],
      ...Object.entries(current).map(([name, value], row) => [
        name,
        value.toFixed(2),
        released[name].toFixed(2),
        (paired[row] ?? value / released[name]).toFixed(2),
      ]),
    ]);
    return current;
  } finally {
    rmSync(directory, { recursive: true });
  }
}
