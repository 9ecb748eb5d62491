// A temporary copy of the fixtures and of this directory, in which `import "cachelet"` finds the package under test.
// That is the packed current build, unless CACHELET_RELEASE_BUILD names another built checkout.
import { cpSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, utimesSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { brotliDecompressSync } from "node:zlib";
import { root } from "../../../scripts/shell.mjs";
import { installed } from "../package.mjs";

function temporary(parent) {
  mkdirSync(parent, { recursive: true });
  const path = mkdtempSync(join(parent, "released-"));
  process.once("exit", () => rmSync(path, { recursive: true, force: true, maxRetries: 5 }));
  return path;
}

/** Installs a built checkout below our node_modules, where it finds its peer dependencies. */
function install(checkout) {
  const path = temporary(join(root, "node_modules/.cache"));
  writeFileSync(join(path, "package.json"), '{ "type": "module" }');
  for (const part of ["package.json", "dist"]) {
    cpSync(join(checkout, part), join(path, "node_modules/cachelet", part), { recursive: true });
  }
  return path;
}

export const project = process.env.CACHELET_RELEASE_BUILD ? install(process.env.CACHELET_RELEASE_BUILD) : installed();
export const packageDirectory = join(project, "node_modules/cachelet");

/** Has the same layout as tests/, so relative imports work in both places. */
const workspace = temporary(project);
for (const part of ["released", "js/released", "support/wait.mjs"]) {
  cpSync(join(root, "tests", part), join(workspace, part), { recursive: true });
}

export const fixture = (...parts) => join(workspace, "released", ...parts);
export const helper = (name) => join(workspace, "js/released", name);
export const load = (path) => import(pathToFileURL(path));
export const readJson = (path) => JSON.parse(readFileSync(path, "utf8"));
export const readCompressed = (path) => JSON.parse(brotliDecompressSync(readFileSync(path)).toString());

const scratch = temporary(tmpdir());
export const emptyDirectory = () => mkdtempSync(join(scratch, "d"));

/** Copies a store's directory and backdates its lock files, so that they do not look like a live owner's. */
export function copyStore(source) {
  const path = emptyDirectory();
  cpSync(source, path, { recursive: true });
  for (const file of readdirSync(path, { recursive: true })) {
    if (file.includes(".lock-")) utimesSync(join(path, file), 0, 0);
  }
  return path;
}
