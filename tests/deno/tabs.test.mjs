// `cachelet/tabs` in Deno, which has Web Locks and BroadcastChannel too.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { copyFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { root } from "../../scripts/shell.mjs";
import { installed } from "../js/package.mjs";

test("a shared database can be reopened in Deno, and the process ends once it is closed", () => {
  const deno = process.env.CACHELET_DENO ?? join(root, "node_modules/.bin/deno");
  const cwd = installed();
  copyFileSync(new URL("tabs-reopen.mjs", import.meta.url), join(cwd, "reopen.mjs"));
  const args = ["run", "--quiet", "--no-prompt", "--node-modules-dir=manual", `--allow-read=${cwd}`, "reopen.mjs"];
  const env = { ...process.env, NO_COLOR: "1" };
  assert.equal(execFileSync(deno, args, { cwd, env, encoding: "utf8", timeout: 60_000 }).trim(), "8");
});
