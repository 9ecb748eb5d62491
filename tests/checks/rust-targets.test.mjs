// Cargo finds only tests/NAME.rs and tests/NAME/main.rs by itself, and silently skips a test that lies deeper.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { existsSync, readdirSync, readFileSync, realpathSync } from "node:fs";
import { join, relative } from "node:path";
import { test } from "node:test";
import { root } from "../../scripts/shell.mjs";
import { native } from "../cargo/cargo.mjs";

/** The Rust files below `folder` that must be targets: each main.rs, and each file with tests that is not its module. */
function testRoots(folder) {
  if (existsSync(join(folder, "Cargo.toml"))) return [];
  if (existsSync(join(folder, "main.rs"))) return [join(folder, "main.rs")];
  return readdirSync(folder, { withFileTypes: true }).flatMap((entry) => {
    const path = join(folder, entry.name);
    if (entry.isDirectory()) return entry.name.startsWith(".") || entry.name === "node_modules" ? [] : testRoots(path);
    return path.endsWith(".rs") && /#\[\w*test\]/.test(readFileSync(path, "utf8")) ? [path] : [];
  });
}

const sorted = (paths) => paths.map((path) => relative(root, realpathSync(path))).sort();

test("every Rust test in tests/ is a Cargo target", () => {
  const args = ["metadata", "--no-deps", "--format-version", "1"];
  const [{ targets }] = JSON.parse(execFileSync(native.cargo, args, { cwd: root, env: native.env })).packages;
  const known = targets.filter(({ kind }) => kind.includes("test")).map((target) => target.src_path);
  assert.deepEqual(sorted(testRoots(join(root, "tests"))), sorted(known));
});
