// @ts-check
// Creating and migrating shared databases, and their exclusion of `denoKV()`, in Deno on real KV files.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, test } from "node:test";
import { root } from "../../scripts/shell.mjs";

const deno = process.env.CACHELET_DENO ?? join(root, "node_modules/.bin/deno");
const HANG_TIMEOUT_MS = 240_000;

// The files run at once, because they mostly wait for dead owners to time out.
describe("Deno KV stores", { concurrency: true }, () => {
  for (const name of [
    "layout",
    "export",
    "exclusion",
    "migration",
    "migration-faults",
    "released",
    "costs",
    "closing",
    "closing-slow-timers",
  ]) {
    test(name, async (t) => {
      const directory = mkdtempSync(join(tmpdir(), "cachelet-deno-store-"));
      t.after(() => rmSync(directory, { recursive: true, force: true }));
      const permissions = [`--allow-read=${root},${directory}`, `--allow-write=${directory}`];
      if (name.startsWith("closing")) permissions.push("--allow-net=127.0.0.1");
      const flags = ["--no-check", "--no-lock", "--unstable-kv", "--node-modules-dir=manual", ...permissions];
      const file = join(root, `tests/deno/kv-store/${name}.mjs`);
      const options = { timeout: HANG_TIMEOUT_MS, env: { ...process.env, NO_COLOR: "1" } };
      const { error, output } = await new Promise((resolve) =>
        execFile(deno, ["test", ...flags, file, "--", directory], options, (error, stdout, stderr) =>
          resolve({ error, output: stdout + stderr }),
        ),
      );
      assert.ok(!error, output);
      t.diagnostic(/^ok \| .*/m.exec(output)?.[0] ?? assert.fail(output));
    });
  }
});
