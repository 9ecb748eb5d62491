// Static checks of the JavaScript and TypeScript code.
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { test } from "node:test";
import { root } from "../../scripts/shell.mjs";

const TSC = ["node_modules/typescript/bin/tsc", "--noEmit", "--project"];

for (const [name, args] of Object.entries({
  "JavaScript is formatted (npm run format)": ["scripts/format.mjs", "--check"],
  oxlint: ["scripts/lint.mjs"],
  "types of the facade": [...TSC, "."],
  "types of the scripts": [...TSC, "scripts"],
  "types of the playground": [...TSC, "www"],
})) {
  test(name, () => {
    const { status, stdout, stderr } = spawnSync(process.execPath, args, { cwd: root, encoding: "utf8" });
    assert.ok(status === 0, stdout + stderr);
  });
}
