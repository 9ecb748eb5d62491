// Builds dist/: the engine as WebAssembly with its glue, and the TypeScript facade. wasm-pack.toml says how.
//
//   dist/wasm/cachelet.wasm         the engine
//   dist/wasm/slim.wasm             the engine of cachelet/slim
//   dist/wasm/glue.js, glue.d.ts    createGlue(): wasm-bindgen's classes over an instance of their own
//   dist/wasm/packed.js, packed.d.ts  the engine inside JavaScript
//   dist/wasm/slim-packed.js        the slim engine inside JavaScript
//   dist/**.js, dist/**.d.ts        js/**.ts compiled; other files of js/ copied
//   dist/slim/**.js, dist/slim/**.d.ts  the entries of cachelet/slim
//   dist/site/                      the playground: scripts/site.mjs
//   dist/cjs/**.js, dist/cjs/**.d.ts  what Node loads of it, for require()
//
// A step whose inputs have not changed since it last succeeded is skipped: their hash stands in dist/.stamps.
// Run with --force to do every step. CACHELET_QUICK=1 compiles the engine in a fraction of the time, for work on it: larger and slower,
// it is not held to its budget and not for use, and there is none for cachelet/slim unless --slim asks for it.
//
// This file runs before node_modules exists, so modules that use npm packages are imported dynamically.
import { chmodSync, copyFileSync, existsSync, mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync, statSync, writeFileSync } from "node:fs";
import { basename, dirname, join, relative } from "node:path";
import { gzipSync } from "node:zlib";
import { bindgenSources, bindgenTool } from "./bindgen.mjs";
import { factory, factoryTypes } from "./glue.mjs";
import { readCrate, readManifest } from "./manifest.mjs";
import { dependencies } from "./npm.mjs";
import { silenceChecks } from "./shrink/checks.mjs";
import { shrink } from "./shrink/index.mjs";
import { slim } from "./slim.mjs";
import { Advice, exclusively, filesBelow, fingerprint, onCi, program, root, run, say, withProgress } from "./shell.mjs";
import { wasmEnv, wasmRust } from "./toolchain.mjs";

const dist = join(root, "dist");
const isQuick = process.env.CACHELET_QUICK === "1" && !onCi;

/**
 * Brings dist/ up to date.
 * @param {object} [options]
 * @param {boolean} [options.force] rebuild even if no input changed
 * @param {boolean} [options.quiet] do not print sizes
 * @param {boolean} [options.serverOnly] build only the server and the playground
 * @param {boolean} [options.withSlim] also compile the slim engine
 */
export async function build({ force = false, quiet = false, serverOnly = false, withSlim = !isQuick && !serverOnly } = {}) {
  await dependencies();
  await exclusively(join(root, "target/.building"), "build", async () => {
    const manifest = readManifest();
    if (isQuick) manifest.build.profile = "quick";
    // Side by side: the compiler spends most of its time in one thread.
    const [outputs] = await Promise.all([
      step("wasm", force, wasmInputs(), () => buildWasm(manifest)),
      withSlim && step("slim", force, wasmInputs(), () => buildSlim(manifest)),
    ]);
    await step("facade", force, facadeInputs(outputs), buildFacade);
    await step("site", force, siteInputs(), () => withProgress("building the playground", async () => (await import("./site.mjs")).site()));
    // The size depends on the compiler's version, which must not keep anyone from starting the server.
    if (serverOnly) return;
    await step("package", force, packageInputs(outputs), buildPackage);
    checkSize(manifest, quiet, withSlim);
  });
}

let toolchain;

/** Sets up Rust and wasm-bindgen once for both engines. */
function tools() {
  return (toolchain ??= wasmRust().then(async (rust) => ({ rust, bindgen: await bindgenTool(rust, "bindgen") })));
}

/** Do the step unless its inputs are those of its last success and what it made is still there; returns what it made. */
async function step(name, force, inputs, work) {
  const stamp = join(dist, ".stamps", `${name}.json`);
  if (!force && existsSync(stamp)) {
    const last = JSON.parse(readFileSync(stamp, "utf8"));
    if (last.inputs === inputs && last.outputs.every(([path, size]) => sizeOf(path) === size)) return last.outputs.map(([path]) => path);
  }
  rmSync(stamp, { force: true });
  const outputs = await work();
  mkdirSync(dirname(stamp), { recursive: true });
  writeFileSync(stamp, JSON.stringify({ inputs, outputs: outputs.map((path) => [path, sizeOf(path)]) }));
  return outputs;
}

function wasmInputs() {
  const sources = filesBelow(join(root, "src")).map((file) => `src/${file}`);
  const passes = filesBelow(join(root, "scripts/shrink")).map((file) => `scripts/shrink/${file}`);
  return fingerprint(isQuick ? ["quick", process.env.CACHELET_AUDIT ?? ""] : [], ["Cargo.toml", "Cargo.lock", "wasm-pack.toml", "scripts/build.mjs", "scripts/glue.mjs", "scripts/packed.mjs", ...passes, ...bindgenSources(), ...sources]);
}

/** Compiles the full engine and its glue into the manifest's `out-dir`. */
export async function buildWasm(manifest) {
  const { packedTypes } = await import("./packed.mjs");
  const { features = [] } = manifest.rustc;
  return compiled("the engine", manifest, "target", features.length > 0 ? ["--features", features.join(",")] : [], (wasm, glue) => [
    ["cachelet.wasm", wasm],
    ["packed.d.ts", packedTypes],
    ["glue.js", factory(glue(".js"))],
    ["glue.d.ts", factoryTypes(glue(".d.ts"))],
  ]);
}

/** The engine of cachelet/slim. Its glue is the other's: what they import does not differ. */
function buildSlim(manifest) {
  const settings = { ...manifest, rustc: { ...manifest.rustc, flags: manifest.slim.flags, "silence-checks": manifest.slim["silence-checks"] } };
  return compiled("the slim engine", settings, "target/slim", ["--no-default-features", "--features", manifest.slim.features.join(",")], (wasm) => [["slim.wasm", wasm]]);
}

/** Compiles the engine in a folder of its own, and writes what `files` makes of the module and its glue; returns their names. */
async function compiled(title, manifest, folder, features, files) {
  const { rust, bindgen } = await tools();
  const { target } = manifest.rustc;
  const profile = manifest.build.profile ?? "release";
  const out = join(root, manifest.build["out-dir"]);

  const args = ["build", "--lib", "--target", target, "--profile", profile, "--target-dir", join(root, folder), ...features];
  if (onCi) args.push("--locked");
  const stack = profile === "release" ? [`-Clink-arg=-zstack-size=${manifest.build["stack-size"]}`] : [];
  const silencesChecks = profile === "release" && manifest.rustc["silence-checks"];
  const relocations = silencesChecks ? ["-Clink-arg=--emit-relocs"] : [];
  const env = wasmEnv(rust, { ...manifest.rustc, flags: [...(manifest.rustc.flags ?? []), ...relocations, ...stack] });
  // See src/memory/audit.rs.
  const audit = profile === "quick" ? process.env.CACHELET_AUDIT : undefined;
  const compile = () => run(rust.cargo, args, { env: { ...env, CACHELET_AUDIT: audit } });
  if (!(await withProgress(`compiling ${title} with Rust ${rust.version} (one to three minutes)`, compile))) {
    throw new Advice("the engine did not compile; see the compiler's message above.");
  }

  const { name } = readCrate();
  let module = join(root, folder, target, profile === "dev" ? "debug" : profile, `${name}.wasm`);
  const work = mkdtempSync(join(root, "target", "glue-"));
  try {
    if (silencesChecks) {
      const linked = readFileSync(module);
      module = join(work, `${name}.wasm`);
      writeFileSync(module, silenceChecks(linked));
    }
    const flags = manifest["wasm-bindgen"].flags ?? [];
    if (!(await run(bindgen, [module, work, ...flags]))) {
      throw new Advice("wasm-bindgen failed; see its message above. Cargo.toml and scripts/bindgen/Cargo.toml must name the same version.");
    }
    const wasm = readFileSync(join(work, `${name}_bg.wasm`));
    mkdirSync(out, { recursive: true });
    const glue = (end) => readFileSync(join(work, name + end), "utf8");
    const made = files(profile === "release" ? shrink(wasm) : wasm, glue);
    return made.map(([file, content]) => replace(join(out, file), content));
  } finally {
    rmSync(work, { recursive: true, force: true });
  }
}

/** TypeScript, and what lies beside it and is to be published as it is. */
function facadeSources() {
  const all = filesBelow(join(root, "js"));
  const isSource = (file) => file.endsWith(".ts") && !file.endsWith(".d.ts");
  return { typescript: all.filter(isSource), copied: all.filter((file) => !isSource(file) && !file.endsWith(".md")) };
}

function facadeInputs(wasmOutputs) {
  const { typescript, copied } = facadeSources();
  const files = [...typescript, ...copied].map((file) => `js/${file}`);
  const types = wasmOutputs.filter((path) => path.endsWith(".d.ts"));
  return fingerprint([], ["tsconfig.json", "package-lock.json", "scripts/build.mjs", "scripts/vendor.mjs", ...types, ...files]);
}

function siteInputs() {
  const pages = filesBelow(join(root, "www")).map((file) => `www/${file}`);
  const built = filesBelow(dist, (file) => /\.(?:js|wasm)$/.test(file) && !/^(?:site|cjs|slim)[\\/]|^wasm[\\/](?:slim|packed)/.test(file)).map((file) => `dist/${file}`);
  return fingerprint([], ["package-lock.json", "scripts/site.mjs", "scripts/reference.mjs", "js/reference/examples.txt", "js/reference/not-yet.json", "js/generated/commands.json", ...pages, ...built]);
}

async function buildFacade() {
  const { typescript, copied } = facadeSources();
  const outputs = [];
  for (const file of copied) {
    mkdirSync(dirname(join(dist, file)), { recursive: true });
    copyFileSync(join(root, "js", file), join(dist, file));
    outputs.push(join(dist, file));
  }
  if (typescript.length > 0) {
    say("compiling TypeScript");
    const tsc = join(root, "node_modules/typescript/bin/tsc");
    if (!(await run(process.execPath, [tsc, "--project", root]))) throw new Advice("the TypeScript code did not compile; see the compiler's message above.");
    const { vendor } = await import("./vendor.mjs");
    await vendor(join(dist, "serializer/devalue.js"), "devalue");
    await vendor(join(dist, "client/core/ws.js"), "ws");
    for (const file of typescript) {
      const base = join(dist, file.slice(0, -".ts".length));
      outputs.push(`${base}.js`, `${base}.d.ts`);
    }
  }
  // What a source that is gone once made would still be packed, and imported.
  const kept = new Set(outputs.map((path) => relative(dist, path)));
  for (const file of filesBelow(dist)) {
    if (!kept.has(file) && !/^(?:wasm|site|\.stamps)[\\/]/.test(file)) rmSync(join(dist, file));
  }
  const cli = join(dist, "cli.js");
  if (existsSync(cli)) chmodSync(cli, 0o755);
  return outputs.map((path) => relative(root, path));
}

function packageInputs(wasmOutputs) {
  return fingerprint([facadeInputs(wasmOutputs)], ["package.json", "scripts/commonjs.mjs", "scripts/packed.mjs", "scripts/slim.mjs", ...wasmOutputs, ...engines().map(([wasm]) => wasm)]);
}

/** The engines that were compiled, each with the module that embeds it. A quick build, or that of `npm test`, may lack the slim one. */
function engines() {
  return [["dist/wasm/cachelet.wasm", "dist/wasm/packed.js"], ["dist/wasm/slim.wasm", "dist/wasm/slim-packed.js"]].filter(([wasm]) => existsSync(join(root, wasm)));
}

/** Builds the entry points that only the npm package has: inline, slim and CommonJS. */
async function buildPackage() {
  const [{ packed }, { commonjs }] = await Promise.all([import("./packed.mjs"), import("./commonjs.mjs")]);
  const embedded = [];
  for (const [wasm, module] of engines()) embedded.push(replace(join(root, module), await packed(readFileSync(join(root, wasm)))));
  return [...embedded, ...[...slim(dist), ...(await commonjs(dist))].map((path) => relative(root, path))];
}

/** Print the size beside its budget, and hold it. */
function checkSize(manifest, quiet, withSlim) {
  if (isQuick) return say("this is a quick build: do not use it in production or for benchmarks");
  for (const [name, budget] of [["cachelet.wasm", manifest.size["gzip-budget"]], ...(withSlim ? [["slim.wasm", manifest.slim["gzip-budget"]]] : [])]) holdSize(join(root, manifest.build["out-dir"], name), budget, quiet);
}

function holdSize(path, budget, quiet) {
  const bytes = readFileSync(path);
  const gzip = gzipSync(bytes, { level: 9 }).length;
  const kilo = (size) => `${(size / 1024).toFixed(1)} KB`;
  const text = `${basename(path)}: ${kilo(bytes.length)} raw, ${kilo(gzip)} gzip; budget ${kilo(budget)} gzip (${Math.round((100 * gzip) / budget)} % used)`;
  if (gzip > budget) throw new Advice(`${text}\n  Over budget by ${kilo(gzip - budget)}. Make it smaller, or change wasm-pack.toml with a reason.`);
  if (!quiet) say(text);
}

/** Write whole or not at all: a server may be reading the old one. */
function replace(path, content) {
  writeFileSync(`${path}.new`, content);
  renameSync(`${path}.new`, path);
  return relative(root, path);
}

function sizeOf(path) {
  return statSync(join(root, path), { throwIfNoEntry: false })?.size ?? -1;
}

if (import.meta.main) {
  await program(() => build({ force: process.argv.includes("--force"), serverOnly: process.argv.includes("--server-only"), ...(process.argv.includes("--slim") ? { withSlim: true } : {}) }));
}
