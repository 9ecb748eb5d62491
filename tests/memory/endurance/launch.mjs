// @ts-check
// Starts main.mjs with the V8 flags that make heap sizes repeatable.
import { spawnSync } from "node:child_process";
import { fileURLToPath } from "node:url";

const FLAGS = ["--expose-gc", "--no-flush-bytecode", "--single-threaded-gc"];

/** A short run would end while V8's optimizing compilers are still adding their data to the heap. */
const SHORT_FLAGS = ["--no-turbofan", "--no-maglev"];

/** @param {"short" | "long"} length */
export function launch(length) {
  const main = fileURLToPath(new URL("main.mjs", import.meta.url));
  const args = [...FLAGS, ...(length === "short" ? SHORT_FLAGS : []), main, length, ...process.argv.slice(2)];
  process.exitCode = spawnSync(process.execPath, args, { stdio: "inherit" }).status ?? 1;
}
