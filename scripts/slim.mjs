// Builds the entry points of cachelet/slim: copies of those of cachelet that use the slim engine and the types of
// slim.ts.
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join, posix } from "node:path";

/** The modules that import an engine, directly or through one another, and the names of their copies in dist/slim. */
const COPIES = new Map([
  ...["browser", "browser-engine", "bundled", "deno", "lazy-embedded", "node", "workerd"].map((name) => [
    `platform/${name}`,
    name,
  ]),
  ["tabs/index", "tabs"],
  ...["client", "open", "open-lazy"].map((name) => [`tabs/${name}`, `tabs-${name}`]),
]);

/** Modules that exist for each engine. */
const COUNTERPARTS = new Map([
  ["index", "slim"],
  ["wasm/packed", "wasm/slim-packed"],
]);

/** Writes dist/slim from dist/platform and dist/tabs; returns its files. */
export function slim(dist) {
  mkdirSync(join(dist, "slim"), { recursive: true });
  return [...COPIES].flatMap(([original, name]) =>
    (name === "bundled" ? [".d.ts"] : [".js", ".d.ts"]).map((extension) => {
      const text = readFileSync(join(dist, original + extension), "utf8")
        .replaceAll(/"(\.\.?\/[^"]+)\.js"/g, (_, path) => `"${fromSlim(posix.join(posix.dirname(original), path))}.js"`)
        .replaceAll("cachelet.wasm", "slim.wasm")
        .replace("IS_SLIM_ENTRY = false", "IS_SLIM_ENTRY = true")
        .replaceAll('"#embedded"', '"#embedded-slim"');
      const to = join(dist, "slim", name + extension);
      writeFileSync(to, text);
      return to;
    }),
  );
}

/** The path that a file in dist/slim imports in place of `module`, which is relative to dist. */
function fromSlim(module) {
  return COPIES.has(module) ? `./${COPIES.get(module)}` : `../${COUNTERPARTS.get(module) ?? module}`;
}
