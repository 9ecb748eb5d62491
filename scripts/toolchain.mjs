// Finds or installs a Rust toolchain that compiles for wasm32-unknown-unknown. The first of these is used:
//   1. an installed Rust that has the target;
//   2. rustup's Rust, after `rustup target add`;
//   3. conda-forge's Rust, installed into the tool cache.
import { existsSync, readdirSync } from "node:fs";
import { homedir } from "node:os";
import { basename, delimiter, dirname, join } from "node:path";
import { install } from "./apt.mjs";
import { condaInstall, condaPrograms } from "./conda.mjs";
import { readCrate, readManifest } from "./manifest.mjs";
import { dependencies } from "./npm.mjs";
import { Advice, ask, cacheDir, exclusively, find, findAll, isProgram, noInstall, run, say } from "./shell.mjs";

const target = "wasm32-unknown-unknown";
const cargoHome = process.env.CARGO_HOME || join(homedir(), ".cargo");
const condaName = (version) => `rust-${version}`;

/**
 * A Rust that compiles for wasm32.
 * @typedef {object} Rust
 * @property {string} rustc
 * @property {string} cargo
 * @property {string} version   such as "1.100.1"
 * @property {string} host      this machine's triple
 * @property {number} llvm      major version of its LLVM
 * @property {string} home      where `rustc --print sysroot` points
 * @property {string|null} linker   null: rustc's own choice works
 */

/**
 * The Rust to build wasm with; installs what is missing.
 * @returns {Promise<Rust>}
 */
export async function wasmRust() {
  // Reading the required version from Cargo.toml needs an npm package.
  await dependencies();
  // rustup fails when two processes add the same target at once.
  return exclusively(join(cacheDir, "rust.lock"), "Rust setup", async () => {
    const rusts = [...installedRusts()];
    const rust = rusts.find(hasTarget) ?? (await addRustupTarget(rusts)) ?? (await condaRust());
    return { ...rust, linker: await linkerFor(rust) };
  });
}

/** The environment for cargo with wasm32 as target; `settings` is the [rustc] table of wasm-pack.toml, `docFlags` for rustdoc. */
export function wasmEnv(rust, settings = readManifest().rustc, docFlags = []) {
  const features = settings["target-features"] ?? [];
  const flags = [];
  if (features.length > 0) flags.push(`-Ctarget-feature=${features.join(",")}`);
  flags.push(...(settings.flags ?? []), ...hidePaths());
  const env = cleanEnv(rust);
  // The encoded form survives spaces in paths. With --target it reaches wasm code only, not build scripts.
  env.CARGO_ENCODED_RUSTFLAGS = flags.join("\x1f");
  if (docFlags.length > 0) env.CARGO_ENCODED_RUSTDOCFLAGS = docFlags.join("\x1f");
  if (rust.linker) env.CARGO_TARGET_WASM32_UNKNOWN_UNKNOWN_LINKER = rust.linker;
  return env;
}

/**
 * Cargo for native tests with its environment, and which of its tools are there. The wasm Rust where it has clippy
 * and rustfmt, so that one compiler sees both; else the cargo in PATH that has them.
 */
export async function nativeRust(rust) {
  const has = (folder, name) => existsSync(join(folder, exe(name)));
  const isComplete = (folder) => has(folder, "cargo-clippy") && has(folder, "clippy-driver") && has(folder, "cargo-fmt") && has(folder, "rustfmt");
  const complete = [rust, ...installedRusts(null)].find(({ rustc }) => isComplete(dirname(rustc)));
  if (complete) return { cargo: complete.cargo, env: cleanEnv(complete), clippy: true, rustfmt: true };

  const rustup = findAll("rustup", [join(cargoHome, "bin")])[0];
  const ours = [...installedRusts(null)].find(isRustups);
  if (rustup && ours && !noInstall) {
    const command = ["component", "add", "clippy", "rustfmt", "--toolchain", basename(ours.home)];
    say(`adding clippy and rustfmt for the tests: rustup ${command.join(" ")}`);
    if ((await run(rustup, command, { stdio: "ignore", timeout: 120_000 })) && isComplete(dirname(ours.rustc))) {
      return { cargo: ours.cargo, env: cleanEnv(ours), clippy: true, rustfmt: true };
    }
  }
  const folder = dirname(rust.rustc);
  return { cargo: rust.cargo, env: cleanEnv(rust), clippy: has(folder, "cargo-clippy"), rustfmt: has(folder, "cargo-fmt") && has(folder, "rustfmt") };
}

/** Every usable rustc on this machine, the one in PATH first; with RUSTC set, only that one makes wasm. */
function* installedRusts(only = process.env.RUSTC) {
  const { rustVersion } = readCrate();
  const paths = only ? [only] : findAll("rustc", [join(cargoHome, "bin"), "/usr/bin", condaPrograms(condaName(rustVersion))]);
  const known = new Set();
  for (const path of paths) {
    const rust = describe(path);
    if (!rust || known.has(rust.rustc) || !atLeast(rust.version, rustVersion)) continue;
    known.add(rust.rustc);
    yield rust;
  }
}

/** @returns {Rust|null} */
function describe(path) {
  const home = ask(path, ["--print", "sysroot"]);
  // The compiler inside the sysroot rather than rustup's stand-in for it: no detour, and no override by folder.
  const real = home && join(home, "bin", exe("rustc"));
  const rustc = real && isProgram(real) ? real : path;
  const identity = home && ask(rustc, ["-vV"]);
  const cargo = [join(dirname(rustc), exe("cargo")), join(dirname(path), exe("cargo"))].find(isProgram) ?? find("cargo");
  if (!identity || !cargo) return null;
  const value = (name) => new RegExp(`^${name}: (.*)$`, "m").exec(identity)?.[1] ?? "";
  return {
    rustc,
    cargo,
    version: value("release"),
    host: value("host"),
    llvm: Number.parseInt(value("LLVM version"), 10) || 0,
    home,
    linker: null,
  };
}

function hasTarget(rust) {
  const folder = join(rust.home, "lib", "rustlib", target, "lib");
  return existsSync(folder) && readdirSync(folder).some((name) => /^libstd-.*\.rlib$/.test(name));
}

function isRustups(rust) {
  return basename(dirname(rust.home)) === "toolchains";
}

/** Ask rustup for the target; it either has it in seconds or cannot get it. */
async function addRustupTarget(rusts) {
  const rustup = findAll("rustup", [join(cargoHome, "bin")])[0];
  const ours = rusts.find(isRustups);
  if (!rustup || !ours) return null;
  const command = ["target", "add", target, "--toolchain", basename(ours.home)];
  if (noInstall) {
    say(`rust ${ours.version} has no ${target}, and CACHELET_NO_INSTALL is set. Run:\n    rustup ${command.join(" ")}`);
    return null;
  }
  say(`adding ${target} to rustup's Rust ${ours.version}: rustup ${command.join(" ")}`);
  const added = await run(rustup, command, { timeout: 120_000 });
  if (added && hasTarget(ours)) return ours;
  say("rustup could not add the target; trying conda-forge");
  return null;
}

/** For machines without rustup, or where rustup cannot download. */
async function condaRust() {
  const { rustVersion } = readCrate();
  const advice = `The build needs Rust ${rustVersion} or later with the wasm32 target. Get it from https://rustup.rs and run: rustup target add ${target}`;
  if (noInstall || process.env.RUSTC) throw new Advice(advice);
  const bin = await condaInstall(condaName(rustVersion), [`rust=${rustVersion}`, `rust-std-${target}=${rustVersion}`], advice);
  const rust = describe(join(bin, exe("rustc")));
  if (!rust || !hasTarget(rust)) throw new Advice(`the Rust in ${bin} does not work on this system. ${advice}`);
  return rust;
}

/** rustc's own linker where it brings one; else a wasm-ld, best from the same LLVM. */
async function linkerFor(rust) {
  const own = exe("rust-lld");
  if (existsSync(join(rust.home, "lib/rustlib", rust.host, "bin", own)) || find(own)) return null;
  const linker = find(`wasm-ld-${rust.llvm}`, "wasm-ld") ?? find(...[19, 20, 21, 22, 23, 24].map((version) => `wasm-ld-${version}`));
  if (linker) return linker;
  const package_ = `lld-${rust.llvm}`;
  await install([package_], { why: "Linking WebAssembly needs wasm-ld.", takes: "under a minute, 0.2 GB" });
  const installed = find(`wasm-ld-${rust.llvm}`, "wasm-ld");
  if (!installed) throw new Advice(`${package_} is installed, but brought no wasm-ld-${rust.llvm} into PATH.`);
  return installed;
}

/** The caller's environment without what would bend the build: flags of other projects, other compilers. */
export function cleanEnv(rust) {
  const env = { ...process.env };
  for (const name of ["RUSTFLAGS", "RUSTDOCFLAGS", "CARGO_ENCODED_RUSTFLAGS", "CARGO_ENCODED_RUSTDOCFLAGS", "CARGO_BUILD_TARGET", "CARGO_TARGET_WASM32_UNKNOWN_UNKNOWN_RUSTFLAGS", "CARGO_TARGET_DIR", "RUSTC_BOOTSTRAP", "RUSTUP_TOOLCHAIN"]) delete env[name];
  // The chosen compiler's folder first: cargo finds rustdoc and its own subcommands through PATH.
  env.PATH = [dirname(rust.cargo), process.env.PATH].join(delimiter);
  env.RUSTC = rust.rustc;
  return env;
}

/** Panic messages name source files: same bytes on every machine, and nobody's home folder in a published package. */
function hidePaths() {
  const sources = join(cargoHome, "registry", "src");
  const folders = existsSync(sources) ? readdirSync(sources) : [];
  return [`--remap-path-prefix=${sources}=deps`, ...folders.map((folder) => `--remap-path-prefix=${join(sources, folder)}=deps`)];
}

function atLeast(version, wanted) {
  const [a, b] = [version, wanted].map((text) => text.split(/[.-]/).map((part) => Number.parseInt(part, 10) || 0));
  return a[0] !== b[0] ? a[0] > b[0] : a[1] >= b[1];
}

export function exe(name) {
  return process.platform === "win32" ? `${name}.exe` : name;
}
