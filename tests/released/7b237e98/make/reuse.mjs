// Runs the generators of 371eb1d for this release. Their copies in the workspace are patched.
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { fixture, load } from "../../../js/released/workspace.mjs";

/** Replaces each `[from, to]` in the copy of a file of 371eb1d, and returns its path. */
export function patch(file, replacements) {
  const path = fixture("371eb1d", file);
  let source = readFileSync(path, "utf8");
  for (const [from, to] of replacements) {
    assert.ok(source.includes(from), `${file} lacks ${from}`);
    source = source.replaceAll(from, () => to);
  }
  writeFileSync(path, source);
  return path;
}

/** Runs a generator. It imports the original helpers, which share this process's workspace. */
export function reuse(file, replacements) {
  const helpers = ['from "../../../js/', `from "${new URL("../../../js/", import.meta.url)}`];
  return load(patch(`make/${file}`, [helpers, ...replacements]));
}

/** Resolves a path in this release's directory. The reused generators import the same patched module. */
export const { output } = await load(
  patch("make/output.mjs", [
    ["371eb1d", "7b237e98"],
    ["import.meta.url", JSON.stringify(import.meta.url)],
  ]),
);
