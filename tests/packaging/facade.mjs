// What the facade weighs in a program: bundled and minified for each platform, without the engine.
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import { build } from "esbuild";
import { installed } from "../js/package.mjs";

/** What a program loads when it starts: the entry, and what that imports by itself. Parts that are loaded when they are wanted do not count. */
function atStart({ outputFiles, metafile }) {
  const files = new Map(Object.keys(metafile.outputs).map((name, at) => [name, outputFiles[at].contents]));
  const first = Object.keys(metafile.outputs).find((name) => metafile.outputs[name].entryPoint);
  const loaded = new Set([first]);
  for (const name of loaded) for (const { path, kind } of metafile.outputs[name].imports) if (kind === "import-statement" && files.has(path)) loaded.add(path);
  return Buffer.concat([...loaded].map((name) => files.get(name)));
}

/** Maximum gzipped size in bytes. It is an alarm for unintended growth. */
const BUDGET = 36 << 10;

const folder = installed();
const entry = join(folder, "weigh.mjs");
writeFileSync(entry, 'import { open } from "cachelet";\nconst db = await open();\nconsole.log(db.ping(), await db.asyncClient().ping());\n');
let failed = 0;
const conditions = ["workerd", "deno", "browser", "node"];
for (const condition of conditions) {
  const contents = atStart(await build({ entryPoints: [entry], bundle: true, minify: true, write: false, metafile: true, splitting: true, outdir: "weighed", format: "esm", target: "es2025", platform: condition === "node" ? "node" : "neutral", conditions: condition === "node" ? ["node", "node-addons"] : [condition], external: ["*.wasm", "*/packed.js", "node:*"], logLevel: "error" }));
  const gzip = gzipSync(contents, { level: 9 }).length;
  const fits = gzip <= BUDGET;
  if (!fits) failed++;
  console.log(`${fits ? "ok  " : "FAIL"} ${condition.padEnd(8)} ${(contents.length / 1024).toFixed(1)} KB minified, ${(gzip / 1024).toFixed(1)} KB gzip of ${BUDGET / 1024}`);
}

// Parcel wants a polyfill for each global of Node that a file names, also in code that is never used.
const named = await build({ entryPoints: [entry], bundle: true, write: false, format: "esm", treeShaking: false, conditions: ["browser"], define: { Buffer: "GLOBAL_OF_NODE", process: "GLOBAL_OF_NODE" }, external: ["*.wasm"], logLevel: "error" });
const line = /^.*GLOBAL_OF_NODE.*/m.exec(named.outputFiles[0].text)?.[0];
if (line) failed++;
console.log(`${line ? "FAIL" : "ok  "} code for browsers names no global of Node ${line ?? ""}`);
console.log(`${conditions.length + 1 - failed} passed, ${failed} failed, 0 skipped`);
process.exitCode = failed > 0 ? 1 : 0;
