// Checks the layering of js/: a file imports only from its own layer and from lower ones, and there are no import
// cycles. Type imports count too. `LAYERS` lists the directories and single files, lowest first. tests/layers.rs checks
// the same for src/.
import { readFileSync } from "node:fs";
import { dirname, join, posix } from "node:path";
import { filesBelow, root } from "../../scripts/shell.mjs";

const LAYERS = [
  "timing",
  "errors",
  "resp",
  "serializer",
  "storage",
  "generated/numbers.ts",
  "engine",
  "generated",
  "database",
  "client",
  "redis-files",
  "index.ts",
  "cache",
  "rate-limit",
  "live",
  "session",
  "frameworks",
  "remote",
  "platform",
  "http",
  "server",
  "cloudflare",
  "drivers",
  "tabs",
  "threads",
  "deno",
  "cli",
];

/** Entry points outside the layers, which may import from all of them. */
const ENTRIES = ["cli.ts", "inline.ts", "rdb.ts", "slim.ts", "cloudflare.d.ts", "engine.d.ts", "wasm-modules.d.ts"];

const files = filesBelow(join(root, "js"), (file) => file.endsWith(".ts")).map((file) => file.replaceAll("\\", "/"));
const imports = new Map(files.map((file) => [file, importsOf(file)]));
const layerOf = (file) => (LAYERS.includes(file) ? file : file.split("/", 1)[0]);
const problems = [];

/** Returns the files in js/ that a file imports, except those that only the build creates. */
function importsOf(file) {
  const text = readFileSync(join(root, "js", file), "utf8");
  const named = [...text.matchAll(/(?:\bfrom |\bimport\(|^import )"(\.[^"]+)\.js"/gm)].map(
    ([, path]) => `${posix.join(dirname(file), path)}.ts`,
  );
  return named.filter((name) => files.includes(name));
}

for (const [file, others] of imports) {
  const layer = layerOf(file);
  if (ENTRIES.includes(file)) continue;
  if (!LAYERS.includes(layer)) problems.push(`${file}: ${layer} is not a layer, see tests/checks/js-layers.test.mjs`);
  for (const other of others)
    if (LAYERS.indexOf(layerOf(other)) > LAYERS.indexOf(layer) || ENTRIES.includes(other))
      problems.push(`${file} imports ${other}, which is in a higher layer`);
}

const done = new Set();
function follow(file, path) {
  if (path.includes(file))
    return problems.push(`an import cycle: ${[...path.slice(path.indexOf(file)), file].join(" > ")}`);
  if (done.has(file)) return;
  for (const other of imports.get(file)) follow(other, [...path, file]);
  done.add(file);
}
for (const file of files) follow(file, []);

for (const problem of problems) console.log(`FAIL js/${problem}`);
console.log(
  `${files.length} files. ${problems.length === 0 ? "1 passed, 0 failed" : `0 passed, ${problems.length} failed`}, 0 skipped`,
);
process.exitCode = problems.length === 0 ? 0 : 1;
