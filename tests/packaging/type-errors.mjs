// Compiles TypeScript source against the installed package.
import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { root } from "../../scripts/shell.mjs";
import { installed } from "../js/package.mjs";

/** Returns the compiler's errors under `strict`, or an empty string. */
export function typeErrors(source) {
  const folder = mkdtempSync(join(installed(), "source-"));
  const compilerOptions = { noEmit: true, strict: true, module: "NodeNext", target: "ES2022", types: [] };
  writeFileSync(join(folder, "source.ts"), source);
  writeFileSync(join(folder, "tsconfig.json"), JSON.stringify({ compilerOptions }));
  const tsc = join(root, "node_modules/typescript/bin/tsc");
  const { status, stdout, stderr } = spawnSync(process.execPath, [tsc, "--pretty", "--project", folder]);
  rmSync(folder, { recursive: true });
  return status === 0 ? "" : `tsc exited with ${status}:\n${stdout}${stderr}`;
}
