// Builds dist/cjs for Jest, which cannot require() ES modules as Node does. It holds a CommonJS copy of each module and
// declaration file that a `require` condition in package.json reaches. The wasm file is not copied.
import { globSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join, relative } from "node:path";
import { transform } from "esbuild";
import manifest from "../package.json" with { type: "json" };

const PREFIX = "./dist/cjs/";

/** These match the relative imports of a file, and capture them without the extension. */
const REQUIRE = /\brequire\("(\.[^"]+)\.js"\)/g;
const TYPE_IMPORT = /\b(?:from |import |import\()"(\.[^"]+)\.js"/g;

/**
 * Replaces wasm/packed.js. require() implies a file system, and bundlers use the ES modules, so the engine is not
 * embedded again.
 */
const ENGINE_LOADER = `exports.engineBytes = () => require("node:fs").readFileSync(require("node:path").join(__dirname, "../../wasm/cachelet.wasm"));\n`;

/** Writes dist/cjs and returns the paths of its files. */
export async function commonjs(dist) {
  const out = join(dist, "cjs");
  rmSync(out, { recursive: true, force: true });
  const files = new Set(globSync(entryPatterns(manifest.exports), { cwd: dist }));
  // The loop also visits the files that it adds.
  for (const file of files) {
    const from = join(dist, file);
    const to = join(out, file);
    const isModule = file.endsWith(".js");
    const source = file === join("wasm", "packed.js") ? ENGINE_LOADER : readFileSync(from, "utf8");
    const copy = isModule ? await toCommonJs(source, relative(dirname(to), from)) : source;
    mkdirSync(dirname(to), { recursive: true });
    writeFileSync(to, copy);
    for (const [, path] of copy.matchAll(isModule ? REQUIRE : TYPE_IMPORT))
      files.add(join(dirname(file), path + (isModule ? ".js" : ".d.ts")));
  }
  writeFileSync(join(out, "package.json"), '{ "type": "commonjs" }\n');
  return [...files, "package.json"].map((file) => join(out, file));
}

/** Returns the files in dist/cjs that a target in `exports` names, as glob patterns relative to that directory. */
function entryPatterns(target) {
  if (typeof target !== "string") return Object.values(target ?? {}).flatMap(entryPatterns);
  return target.startsWith(PREFIX) ? [target.slice(PREFIX.length)] : [];
}

/**
 * Converts a module to CommonJS. `original` is the path from the copy to the ES module, whose URL replaces
 * `import.meta.url`.
 */
async function toCommonJs(source, original) {
  const path = JSON.stringify(original.replaceAll("\\", "/"));
  const banner = source.includes("import.meta.url")
    ? `const cachelet_url = require("node:url").pathToFileURL(require("node:path").join(__dirname, ${path})).href;`
    : "";
  // Bundlers take the ES modules, so these always run beside the wasm file.
  const unbundled = source
    .replace(/"#embedded(?:-slim)?"/, '"../platform/not-embedded.js"')
    // The package.json of dist/cjs hides the package's own name and imports.
    .replace('import("#tcp")', 'require("./dial-node.js")')
    .replace('import("#websocket")', 'require("./websocket-node.js")')
    .replace('await import("cachelet")', 'require("./platform/node.js")');
  const { code } = await transform(unbundled, {
    format: "cjs",
    platform: "node",
    target: "node26",
    charset: "utf8",
    // Jest has no import().
    supported: { "dynamic-import": false },
    define: { "import.meta.url": "cachelet_url" },
    banner,
  });
  return adaptDriver(source, code);
}

/**
 * Adapts a driver, which replaces the library that it imports. Under `jest.mock()` it has to ask Jest for the real library.
 * Its default export carries all other exports, and becomes `module.exports` because `require("ioredis")` is a class.
 */
function adaptDriver(source, code) {
  const library = /^export \* from ("(?:io)?redis\/[^"]+");/m.exec(source)?.[1];
  if (library === undefined) return code;
  const before = `const actual = typeof jest === "object" && jest.requireActual ? jest.requireActual : require;\n`;
  const actual = code
    .replaceAll(`require(${library})`, `actual(${library})`)
    // Node finds the names that an ES module can import by searching for this expression.
    .replaceAll(`...actual(${library})`, `...require(${library})`);
  return `${before}${actual}module.exports = module.exports.default;\n`;
}
