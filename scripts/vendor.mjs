// @ts-check
// Bundles a library into the module of dist/ that imports it, so that the package has no runtime dependencies.
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { build } from "esbuild";
import { root } from "./shell.mjs";

/**
 * @param {string} file the compiled module, which is replaced
 * @param {string} library the npm package that it imports
 */
export async function vendor(file, library) {
  const license = readFileSync(join(root, "node_modules", library, "LICENSE"), "utf8");
  await build({
    entryPoints: [file],
    outfile: file,
    allowOverwrite: true,
    bundle: true,
    format: "esm",
    target: "es2025",
    absWorkingDir: root,
    banner: { js: `/*! Contains ${library}.\n\n${license}*/` },
    // Parcel adds a polyfill for each global of Node.js that a module names.
    define: { Buffer: "globalThis.Buffer", process: "globalThis.process" },
    logLevel: "error",
  });
}
