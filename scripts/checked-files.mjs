// @ts-check
// The files that the linter and the formatter cover.
import { readFileSync } from "node:fs";
import { join, sep } from "node:path";
import { filesBelow, root } from "./shell.mjs";

/** Dependencies, build output, generated code and the frozen fixtures of releases. */
const EXCLUDED = /(?:^|\/)(?:node_modules|target|dist|generated)\/|^tests\/released\/(?![^/]+\.test\.mjs$)/;

/** @returns {Set<string>} the paths of the files that predate the linter */
export function exemptFiles() {
  return new Set(readFileSync(join(root, "scripts/lint-exempt.txt"), "utf8").split(/\r?\n/));
}

/**
 * Paths relative to the project, without the exempt files.
 * @returns {string[]}
 */
export function checkedFiles() {
  const exempt = exemptFiles();
  return ["js", "scripts", "tests", "www", "examples"]
    .flatMap((folder) => filesBelow(join(root, folder)).map((file) => `${folder}/${file.replaceAll(sep, "/")}`))
    .filter((file) => /\.(?:ts|cts|js|mjs)$/.test(file) && !exempt.has(file) && !EXCLUDED.test(file));
}
