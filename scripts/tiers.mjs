// @ts-check
// Finds the test files and assigns each to exactly one tier. A file that is not listed here is an integration test.
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { Advice, root } from "./shell.mjs";

/** @typedef {{ path: string, tier: string, needs: string[] }} TestFile */

/** Which files of each directory are tests. The others are helpers. */
const TEST_FILES = {
  cargo: /^[^_].*\.mjs$/,
  checks: /^[^_].*\.mjs$/,
  clients: /^[^_].*\.mjs$/,
  contract: /\.test\.mjs$/,
  js: /^run-.*\.mjs$/,
  packaging: /^[^_].*\.mjs$/,
  projects: /^run\.mjs$/,
  scripts: /^[^_].*\.mjs$/,
  soak: /^(?:main|chains|endurance|memory|reconnection)\.mjs$/,
};

/**
 * Path prefixes below tests/, by tier. `check` and `core` need only Node and Rust.
 * @type {Record<string, string[]>}
 */
const TIERS = {
  check: ["checks/", "packaging/generated.mjs", "packaging/rooms.mjs"],
  core: [
    "cargo/native.mjs",
    "cargo/wasm-node.mjs",
    "js/run-deno.mjs",
    "js/run-fake-timers.mjs",
    "js/run-lessons.mjs",
    "js/run-node.mjs",
    "js/run-released-data.mjs",
    "js/run-released-programs.mjs",
    "js/run-slim.mjs",
    "js/run-workerd.mjs",
    "scripts/",
  ],
  full: [
    "cargo/fuzz.mjs",
    "cargo/valgrind.mjs",
    "js/run-firefox.mjs",
    "js/run-optimized.mjs",
    "js/run-webkit.mjs",
    "projects/",
    "soak/",
  ],
};

/** @returns {TestFile[]} */
export function testFiles() {
  const names = Object.entries(TEST_FILES).flatMap(([directory, pattern]) =>
    readdirSync(join(root, "tests", directory))
      .filter((file) => pattern.test(file))
      .map((file) => `${directory}/${file}`),
  );
  const stale = Object.values(TIERS)
    .flat()
    .find((prefix) => !names.some((name) => name.startsWith(prefix)));
  if (stale) throw new Advice(`scripts/tiers.mjs lists tests/${stale}, which does not exist.`);
  return names.map((name) => ({
    path: `tests/${name}`,
    tier: Object.keys(TIERS).find((tier) => TIERS[tier].some((prefix) => name.startsWith(prefix))) ?? "integration",
    needs: /^\/\/ needs: (.*)$/m.exec(readFileSync(join(root, "tests", name), "utf8"))?.[1].split(/, */) ?? [],
  }));
}
