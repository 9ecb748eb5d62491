// Writes generated files into the release's directory. Refuses to run with a build of any other commit.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { fileURLToPath } from "node:url";

const cwd = process.env.CACHELET_RELEASE_BUILD;
assert.ok(cwd, "Set CACHELET_RELEASE_BUILD to a built checkout of 371eb1d");
assert.match(execFileSync("git", ["rev-parse", "HEAD"], { cwd, encoding: "utf8" }), /^371eb1d/);

export const output = (path) => fileURLToPath(new URL(`../${path}`, import.meta.url));

export function write(path, text) {
  mkdirSync(dirname(output(path)), { recursive: true });
  writeFileSync(output(path), `${text.trim()}\n`);
}

export const writeJson = (path, value) => write(path, JSON.stringify(value, null, 2));
