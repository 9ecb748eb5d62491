// @ts-check
// The duration of each test file in seconds, by which the longest files start first.
//
// Every test run saves its measurements in target/test-durations.json. `node scripts/durations.mjs [FILE]` copies them,
// or those in FILE, into the checked-in tests/durations.json.
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { Advice, program, root, say } from "./shell.mjs";
import { testFiles } from "./tiers.mjs";

const RECORDED = join(root, "tests/durations.json");
const MEASURED = join(root, "target/test-durations.json");

/** @returns {Record<string, number>} seconds by path */
export function readDurations(file = RECORDED) {
  return existsSync(file) ? JSON.parse(readFileSync(file, "utf8")) : {};
}

/**
 * Merges durations into a file. Test files that did not run keep their entries, and those that no longer exist lose them.
 * @param {Record<string, number>} durations
 */
export function saveDurations(durations, file = MEASURED) {
  const paths = testFiles().map(({ path }) => path);
  if (!paths.some((path) => path in durations)) return;
  const merged = { ...readDurations(file), ...durations };
  const entries = paths.filter((path) => path in merged).map((path) => [path, Math.ceil(merged[path])]);
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(file, `${JSON.stringify(Object.fromEntries(entries), null, 2)}\n`);
}

if (import.meta.main) {
  await program(async () => {
    const [source = MEASURED] = process.argv.slice(2);
    if (!existsSync(source)) throw new Advice(`${source} does not exist. Run the tests first.`);
    saveDurations(readDurations(source), RECORDED);
    say("updated tests/durations.json");
  });
}
