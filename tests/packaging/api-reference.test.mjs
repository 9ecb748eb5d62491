// Every function, class and constant that the package exports is in docs/api.md. docs-site.test.mjs checks the types.
import assert from "node:assert/strict";
import { globSync, readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { test } from "node:test";
import { build } from "esbuild";
import { root } from "../../scripts/shell.mjs";

const require = createRequire(import.meta.url);

/** A driver replaces its library, whose own manual describes these names. */
const LIBRARIES = { "./ioredis": "ioredis", "./node-redis": "redis" };

/** The names that docs/api.md shows as code, either alone or as a call. */
const documented = new Set(readFileSync(join(root, "docs/api.md"), "utf8").match(/(?<=`)\w+(?=[`(])/g));

/** Returns the ES modules of a target in `exports`, for all runtimes. The CommonJS files are copies of them. */
function modulesOf(target) {
  if (typeof target === "string") return target.endsWith(".js") ? globSync(target, { cwd: root }) : [];
  return Object.entries(target ?? {}).flatMap(([condition, inner]) =>
    condition === "require" ? [] : modulesOf(inner),
  );
}

/** Reads a module's exports without running it, because some modules load only in their own runtime. */
async function exportsOf(file) {
  const { metafile } = await build({
    entryPoints: [join(root, file)],
    bundle: true,
    write: false,
    metafile: true,
    format: "esm",
    packages: "external",
    external: ["*.wasm", "#*"],
    logLevel: "error",
  });
  return Object.values(metafile.outputs)[0].exports;
}

for (const [subpath, target] of Object.entries(require("../../package.json").exports)) {
  const files = new Set(modulesOf(target));
  if (files.size === 0) continue;
  test(`every export of cachelet${subpath.slice(1)} is in the API reference`, async () => {
    const names = new Set((await Promise.all([...files].map(exportsOf))).flat());
    assert.ok(names.size > 0);
    const library = subpath in LIBRARIES ? { default: true, ...require(LIBRARIES[subpath]) } : {};
    const missing = [...names].filter((name) => !documented.has(name) && !Object.hasOwn(library, name));
    assert.deepEqual(missing, [], `Add ${missing.join(", ")} to docs/api.md, or do not export them`);
  });
}
