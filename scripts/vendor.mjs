// @ts-check
// Bundles a library into the module of dist/ that imports it, so that the package has no runtime dependencies.
import { readFileSync } from "node:fs";
import { isBuiltin } from "node:module";
import { join } from "node:path";
import { build } from "esbuild";
import { root } from "./shell.mjs";

/**
 * Turns a CommonJS library's require() of Node's modules into imports, because an ES module has no require().
 * @type {import("esbuild").Plugin}
 */
const importBuiltins = {
  name: "import-builtins",
  setup({ onResolve, onLoad }) {
    onResolve({ filter: /^\w+$/ }, ({ path }) => (isBuiltin(path) ? { path, namespace: "builtin" } : undefined));
    onLoad({ filter: /./, namespace: "builtin" }, ({ path }) => ({
      contents: `import builtin from "node:${path}"; module.exports = builtin;`,
    }));
  },
};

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
    platform: "neutral",
    external: ["node:*"],
    plugins: [importBuiltins],
    target: "es2025",
    absWorkingDir: root,
    banner: { js: `/*! Contains ${library}.\n\n${license}*/` },
    define: {
      // Parcel adds a polyfill for each global of Node.js that a module names.
      Buffer: "globalThis.Buffer",
      process: "globalThis.process",
      // Omits the optional native add-ons of ws.
      "process.env.WS_NO_BUFFER_UTIL": "true",
      "process.env.WS_NO_UTF_8_VALIDATE": "true",
    },
    logLevel: "error",
  });
}
