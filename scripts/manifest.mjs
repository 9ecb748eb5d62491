// Reads wasm-pack.toml and Cargo.toml. The parser is an npm package, and scripts import this file before node_modules
// exists. So it is loaded on first use, which must come after `dependencies()` of npm.mjs.
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { Advice, root } from "./shell.mjs";

const require = createRequire(import.meta.url);

/** Parses a TOML file, whose path is relative to the project. */
export function readToml(path) {
  return require("smol-toml").parse(readFileSync(join(root, path), "utf8"));
}

/** The tables of wasm-pack.toml as plain objects. */
export function readManifest() {
  const manifest = readToml("wasm-pack.toml");
  for (const [table, name] of [["build", "out-dir"], ["rustc", "target"], ["size", "gzip-budget"]]) {
    if (manifest[table]?.[name] === undefined) throw new Advice(`wasm-pack.toml lacks ${name} in [${table}].`);
  }
  return manifest;
}

/** The package's name in Cargo.toml, which names the .wasm that cargo writes, and the oldest Rust it accepts. */
export function readCrate() {
  const { name, "rust-version": rustVersion } = readToml("Cargo.toml").package;
  return { name: name.replaceAll("-", "_"), rustVersion };
}
