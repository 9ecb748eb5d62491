// Builds dist/cjs for require(): a CommonJS copy, with types, of the modules in dist/ that Node loads. The wasm file
// and the modules for other platforms are not copied.
import { copyFileSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join, relative } from "node:path";
import { transform } from "esbuild";
import { filesBelow } from "./shell.mjs";

const EXCLUDED =
  /^(?:cjs|cli|deno|site|tabs|reference|\.stamps)[\\/]|^cli\.|^(?:platform|slim)[\\/](?:browser|browser-engine|deno|fetch-embedded|lazy-embedded|tabs|workerd)\.|^cache[\\/]workerd\.|^remote[\\/]dial-workerd\.|^wasm[\\/]slim|^threads[\\/](?:browser|node-worker)|^cloudflare[\\/]/;

/**
 * Replaces wasm/packed.js. require() implies a file system, and bundlers use the ES modules, so the engine is not
 * embedded again.
 */
const ENGINE_LOADER = `exports.engineBytes = () => require("node:fs").readFileSync(require("node:path").join(__dirname, "../../wasm/cachelet.wasm"));\n`;

/** Writes dist/cjs and returns the paths of its files. */
export async function commonjs(dist) {
  const out = join(dist, "cjs");
  const files = filesBelow(dist, (file) => !EXCLUDED.test(file) && /\.(?:js|d\.ts)$/.test(file));
  for (const file of files) {
    const [from, to] = [join(dist, file), join(out, file)];
    mkdirSync(dirname(to), { recursive: true });
    if (file.endsWith(".js"))
      writeFileSync(to, await toCommonJs(readFileSync(from, "utf8"), relative(dirname(to), from)));
    else copyFileSync(from, to);
  }
  writeFileSync(join(out, "wasm/packed.js"), ENGINE_LOADER);
  writeFileSync(join(out, "package.json"), '{ "type": "commonjs" }\n');
  return [...files, "package.json"].map((file) => join(out, file));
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
    // The package.json of dist/cjs hides the package's own name and imports, and Jest has no import().
    .replace('import("#tcp")', 'require("./dial-node.js")')
    .replace('import("#websocket")', 'require("./websocket-node.js")')
    .replace('await import("cachelet")', 'require("./platform/node.js")');
  const { code } = await transform(unbundled, {
    format: "cjs",
    platform: "node",
    target: "node26",
    charset: "utf8",
    // `cachelet/remote` loads its clients on demand, which must work in Jest too.
    supported: { "dynamic-import": !/[\\/]remote[\\/]/.test(original) },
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
