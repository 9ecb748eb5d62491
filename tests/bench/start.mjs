// @ts-check
// The time until the first reply. Every round is a fresh process, because V8 keeps compiled code within one.
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { fileURLToPath, pathToFileURL } from "node:url";
import { gzipSync } from "node:zlib";
import { median, table } from "./measure.mjs";

const ROUNDS = 31;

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
  const figures = summarize(CURRENT, Array.from({ length: ROUNDS }, () => probe(CURRENT)));
  table([["", "Cachelet"], ...Object.entries(figures).map(([name, value]) => [name, value.toFixed(2)])]);
  return figures;
}
