// @ts-check
// Copies the version in package.json to the files that cannot read it from there. Run it with `npm run version`.
// `npm run check` fails if a copy is stale. The CLI reads package.json, and INFO reports the crate's version.
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { root } from "./shell.mjs";

const MANIFESTS = [
  "package-lock.json",
  "Cargo.toml",
  "Cargo.lock",
  "tests/bench/lua/Cargo.lock",
  "tests/fuzz/Cargo.lock",
];
const MANIFEST_VERSION = /(?<=name = "cachelet"\s+version = "|"name": "cachelet",\s+"version": ")[^"]+/g;
const TARBALL_VERSION = /(?<=\bcachelet-)\d+\.\d+\.\d+[\w.-]*(?=\.tgz)/g;

/** @param {string} path */
const read = (path) => readFileSync(join(root, path), "utf8");

/**
 * Returns the path and the correct contents of each file that names another version.
 * @returns {[path: string, text: string][]}
 */
export function staleVersions() {
  const { version } = JSON.parse(read("package.json"));
  const manual = readdirSync(join(root, "docs"))
    .filter((file) => file.endsWith(".md"))
    .map((file) => `docs/${file}`);
  return [...MANIFESTS, "README.md", "examples/deno/README.md", ...manual].flatMap((path) => {
    const text = read(path);
    const updated = text.replace(path.endsWith(".md") ? TARBALL_VERSION : MANIFEST_VERSION, version);
    return updated === text ? [] : [[path, updated]];
  });
}

if (import.meta.main) for (const [path, text] of staleVersions()) writeFileSync(join(root, path), text);
