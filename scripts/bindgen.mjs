// @ts-check
// Builds the wasm-bindgen tools in scripts/bindgen once, and stores them in the tool cache.
import { copyFileSync, mkdirSync, renameSync } from "node:fs";
import { join } from "node:path";
import { install } from "./apt.mjs";
import {
  Advice,
  cacheDir,
  exclusively,
  filesBelow,
  find,
  fingerprint,
  isProgram,
  root,
  run,
  withProgress,
} from "./shell.mjs";
import { cleanEnv, exe } from "./toolchain.mjs";

const CRATE = "scripts/bindgen";

/** @returns {string[]} the source files of the tools, relative to the project */
export function bindgenSources() {
  const sources = filesBelow(join(root, CRATE, "src")).map((file) => `src/${file}`);
  return ["Cargo.toml", "Cargo.lock", ...sources].map((file) => `${CRATE}/${file}`);
}

/**
 * The path of a tool, which is built first if the cache does not have it.
 * @param {import("./toolchain.mjs").Rust} rust
 * @param {"bindgen" | "test-runner"} name
 * @returns {Promise<string>}
 */
export async function bindgenTool(rust, name) {
  const directory = join(cacheDir, `bindgen-${fingerprint([], bindgenSources()).slice(0, 12)}`);
  const tool = join(directory, exe(name));
  if (isProgram(tool)) return tool;
  await exclusively(`${tool}.lock`, "build of wasm-bindgen", async () => {
    if (isProgram(tool)) return;
    if (process.platform !== "win32" && !find("cc", "gcc", "clang")) {
      await install(["gcc", "libc6-dev"], { why: "Rust needs a C linker.", takes: "under a minute, 0.2 GB" });
    }
    const target = join(root, "target/bindgen");
    const args = [
      "build",
      "--quiet",
      "--locked",
      "--manifest-path",
      `${CRATE}/Cargo.toml`,
      "--target-dir",
      target,
      "--bin",
      name,
    ];
    if (name === "test-runner") args.push("--features", name);
    const compile = () => run(rust.cargo, args, { env: cleanEnv(rust) });
    if (!(await withProgress(`building the wasm-bindgen tool "${name}" (first time only)`, compile))) {
      throw new Advice("could not build wasm-bindgen; see Cargo's message above. It needs crates.io and a C linker.");
    }
    mkdirSync(directory, { recursive: true });
    copyFileSync(join(target, "debug", exe(name)), `${tool}.new`);
    renameSync(`${tool}.new`, tool);
  });
  return tool;
}
