// `npm test`: the one gate. Sets up what tests need, builds, and runs every step, two at a time where there are two cores
// (steps.mjs; CACHELET_LANES=1 is one after the other): a failed step does not hide the next. `npm test -- clients bench`
// runs the steps whose names contain one of the words.
//
// A step of its own is every tests/js/run-*.mjs, tests/clients/*.mjs and tests/packaging/*.mjs (names starting with _
// are helpers). Such a file is run by Node after the build, with the project as working directory, and
// - may name in its first lines what it needs of the machine: `// needs: redis-server, chromium`; it finds their paths in
//   CACHELET_REDIS_SERVER, CACHELET_REDIS_CLI, CACHELET_CHROMIUM, CACHELET_CHROMEDRIVER, and Deno's in CACHELET_DENO;
// - exits with 0, with 77 for "cannot run here" (its last line says why), or with anything else for a failure;
// - has its tests counted where it prints what node --test, cargo test or deno test print, or `N passed, N failed, N
//   skipped` on a line; else it counts as one.
// What this machine cannot provide is skipped and named in the summary; with CI set, a skip is a failure.
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { readManifest } from "./manifest.mjs";
import { names, provide, variable } from "./needs.mjs";
import { dependencies } from "./npm.mjs";
import { Advice, ask, filesBelow, program, root } from "./shell.mjs";
import { command, performAll, single, Skip, summary } from "./steps.mjs";
import { nativeRust, wasmBindgen, wasmEnv, wasmRust } from "./toolchain.mjs";

await program(async () => {
  const words = process.argv.slice(2);
  await dependencies();
  const tools = { native: null, wasm: null, paths: {}, missing: {} };
  const steps = plan(tools).filter(({ name }) => words.length === 0 || words.some((word) => name.includes(word)));
  if (steps.length === 0) throw new Advice(`no step's name contains ${words.join(" or ")}. The steps:\n  ${plan(tools).map(({ name }) => name).join("\n  ")}`);

  const needs = new Set(steps.flatMap((step) => step.needs ?? []));
  Object.assign(tools, await provide(words.length === 0 ? names : needs));
  const rust = await wasmRust();
  tools.native = await nativeRust(rust);
  tools.wasm = { rust, ...(await wasmBindgen(rust)) };

  if (steps.some((step) => step.built)) steps.unshift({ name: "build", builds: true, run: () => single(script("build.mjs", ...(steps.some(({ name }) => name === "js slim") ? ["--slim"] : []))) });
  const start = performance.now();
  const results = await performAll(steps, tools);
  return summary(results, performance.now() - start);
});

/** One of the scripts beside this one. */
function script(name, ...args) {
  return command(process.execPath, [join(root, "js/scripts", name), ...args], process.env);
}

/** All steps, in order. Those that share a `turn` use the same files of cargo's, and run one after the other. */
function plan(tools) {
  const cargo = (args, env = {}) => command(tools.native.cargo, args, { ...tools.native.env, CARGO_TERM_COLOR: "never", ...env });
  const steps = [
    {
      name: "rust format",
      run: () => {
        if (!tools.native.rustfmt) throw new Skip("this Rust has no rustfmt (rustup component add rustfmt; Debian: rustfmt-web)");
        return single(cargo(["fmt", "--check", "--", "--color", "never"]));
      },
    },
    {
      name: "rust clippy",
      run: () => {
        if (!tools.native.clippy) throw new Skip("this Rust has no clippy (rustup component add clippy)");
        return single(cargo(["clippy", "--all-targets", "--", "-D", "warnings"]));
      },
    },
    {
      name: "rust clippy for wasm",
      // Lints must come from the very compiler that has wasm32's standard library; where that is Debian's, there are none.
      when: () => tools.native.clippy && tools.native.cargo === tools.wasm.rust.cargo,
      run: () => single(command(tools.wasm.rust.cargo, ["clippy", "--lib", "--target", "wasm32-unknown-unknown", "--", "-D", "warnings"], wasmEnv(tools.wasm.rust))),
    },
    {
      name: "rust docs",
      // For wasm32, where every room is compiled and so every link can be followed.
      run: () => single(command(tools.wasm.rust.cargo, ["doc", "--no-deps", "--lib", "--document-private-items", "--target", "wasm32-unknown-unknown"], wasmEnv(tools.wasm.rust, undefined, ["-Dwarnings"]))),
    },
    { name: "rust tests", run: () => cargo(["test"]) },
  ];
  if (existsSync(join(root, "tests/catalog.rs"))) {
    // Its tests are counted in "rust tests"; a step of its own says at a glance that the generated files are old.
    steps.push({ name: "generated files", run: () => single(cargo(["test", "--test", "catalog"])) });
  }
  steps.push({ name: "lua", needs: ["lua", "redis-server"], run: () => cargo(["test", "--test", "lua", "--", "--nocapture"], pathVariables(tools.paths)) });
  // Five seconds a target: what falls out at once. `node js/scripts/fuzz.mjs 600` looks longer.
  steps.push({ name: "fuzz", run: () => script("fuzz.mjs", "5") });
  if (filesBelow(join(root, "tests/wasm"), (file) => file.endsWith(".rs")).length > 0) {
    steps.push(
      { name: "wasm tests in node", run: () => wasmTests(tools, { WASM_BINDGEN_TEST_ONLY_NODE: "1" }) },
      {
        name: "wasm tests in chromium",
        needs: ["chromium", "chromedriver"],
        run: () => wasmTests(tools, { WASM_BINDGEN_USE_BROWSER: "1", CHROMEDRIVER: tools.paths.chromedriver, WASM_BINDGEN_TEST_WEBDRIVER_JSON: webdriver(tools.paths.chromium) }),
      },
    );
  }
  for (const step of steps) step.turn = "cargo";
  steps.push({ name: "lint", run: () => single(script("lint.mjs")) });
  steps.push({
    name: "types",
    built: true,
    when: () => filesBelow(join(root, "js"), (file) => file.endsWith(".ts")).length > 0,
    run: () => single(command(process.execPath, [join(root, "node_modules/typescript/bin/tsc"), "--noEmit", "--project", root], process.env)),
  });
  for (const [folder, isStep] of [["tests/js", /^run-[^/\\]*\.mjs$/], ["tests/clients", /^[^_/\\][^/\\]*\.mjs$/], ["tests/packaging", /^[^_/\\][^/\\]*\.mjs$/]]) {
    for (const file of filesBelow(join(root, folder), (path) => isStep.test(path))) {
      const path = join(root, folder, file);
      steps.push({
        name: `${folder.slice("tests/".length)} ${file.replace(/^run-/, "").replace(/\.mjs$/, "")}`,
        built: true,
        needs: needsOf(path),
        run: () => command(process.execPath, [path], { ...process.env, ...pathVariables(tools.paths) }),
      });
    }
  }
  return steps;
}

/** The tests below tests/wasm, which cargo knows by whatever names Cargo.toml gives them. */
async function wasmTests(tools, env) {
  const { rust, runner } = tools.wasm;
  const full = { ...wasmEnv(rust, readManifest().rustc["target-features"]), CARGO_TERM_COLOR: "never", CARGO_TARGET_WASM32_UNKNOWN_UNKNOWN_RUNNER: runner, ...env };
  const metadata = JSON.parse(ask(rust.cargo, ["metadata", "--no-deps", "--format-version", "1"], { cwd: root, env: full }) ?? "null");
  const tests = metadata?.packages[0].targets.filter((one) => one.kind.includes("test") && one.src_path.startsWith(join(root, "tests/wasm"))) ?? [];
  if (tests.length === 0) throw new Advice("cargo knows no test below tests/wasm: give it a main.rs, or a [[test]] in Cargo.toml.");
  return command(rust.cargo, ["test", "--target", "wasm32-unknown-unknown", ...tests.flatMap((one) => ["--test", one.name])], full, "failed to create a Chrome session");
}

/** The driver's settings: no sandbox, because CI runs as root; no calls home, because it may have no internet. */
function webdriver(chromium) {
  const quiet = ["quic", "background-networking", "component-update", "sync"].map((name) => `--disable-${name}`);
  const args = ["--headless=new", "--no-sandbox", "--disable-gpu", "--disable-dev-shm-usage", "--no-first-run", ...quiet];
  const path = join(root, "target/webdriver.json");
  mkdirSync(join(root, "target"), { recursive: true });
  writeFileSync(path, JSON.stringify({ "goog:chromeOptions": { binary: chromium, args } }));
  return path;
}

function needsOf(path) {
  const line = /^\/\/ needs: (.*)$/m.exec(readFileSync(path, "utf8").slice(0, 4_000));
  return line ? line[1].split(",").map((name) => name.trim()) : [];
}

function pathVariables(paths) {
  const named = Object.entries(paths).map(([name, path]) => [variable(name), path]);
  return { ...Object.fromEntries(named), CACHELET_DENO: join(root, "node_modules/.bin/deno") };
}
