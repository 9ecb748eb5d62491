// The manual whose examples the tests run: this checkout's, or that of the Git revision in CACHELET_MANUAL. The package
// is always this checkout's, so a previous release's manual shows which documented programs an upgrade breaks.
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join, sep } from "node:path";
import { filesBelow, root } from "../../scripts/shell.mjs";

export const revision = process.env.CACHELET_MANUAL;

const git = (...args) => execFileSync("git", args, { cwd: root, encoding: "utf8" });

/** Reads a page, or a file that the pages tell users to copy. `path` is relative to the project. */
export const readManual = (path) =>
  revision ? git("show", `${revision}:${path}`) : readFileSync(join(root, path), "utf8");

/** Lists the files below a directory, relative to the project. */
export const listManual = (directory) =>
  revision
    ? git("ls-tree", "-r", "--name-only", revision, `${directory}/`).split("\n").filter(Boolean)
    : filesBelow(join(root, directory)).map((file) => `${directory}/${file.replaceAll(sep, "/")}`);
