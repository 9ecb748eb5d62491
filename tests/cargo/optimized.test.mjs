// Runs the shared suite in Node on an engine compiled with opt-level 3 and LLVM's default inlining. That exposes
// undefined behavior which the size-optimized release build hides. The engine goes into a copy of the package, not dist/.
import { cpSync, rmSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { buildWasm } from "../../scripts/build.mjs";
import { readManifest } from "../../scripts/manifest.mjs";
import { root } from "../../scripts/shell.mjs";
import { summary } from "../js/harness.mjs";
import { installed, prepared } from "../js/package.mjs";
import { compileOnly } from "./cargo.mjs";

const PROJECT = "target/optimized-project";
const project = join(root, PROJECT);

rmSync(project, { recursive: true, force: true });
// Without its own package.json, the project would resolve "cachelet" to this repository.
for (const name of ["package.json", "node_modules"]) {
  cpSync(join(installed(), name), join(project, name), { recursive: true });
}
cpSync(prepared("optimized"), join(project, "suite"), { recursive: true });

const manifest = readManifest();
await buildWasm({
  ...manifest,
  build: { profile: "optimized", "out-dir": join(PROJECT, "node_modules/cachelet/dist/wasm") },
  rustc: { ...manifest.rustc, flags: [] },
  // Keeps function names for stack traces.
  "wasm-bindgen": { flags: [] },
});
if (compileOnly) process.exit();

const { main } = await import(pathToFileURL(join(project, "suite/entry.mjs")));
const counts = await main("node");
console.log(summary(counts));
process.exitCode = counts.failed > 0 ? 1 : 0;
