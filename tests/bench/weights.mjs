// The size of each command family: the engine's gzipped size minus that of a build without the family. Each build takes
// about two minutes. `node tests/bench/weights.mjs scripts cluster,sentinel` measures the named features of Cargo.toml.
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import { bindgenTool } from "../../scripts/bindgen.mjs";
import { readManifest, readToml } from "../../scripts/manifest.mjs";
import { root } from "../../scripts/shell.mjs";
import { shrink } from "../../scripts/shrink/index.mjs";
import { wasmEnv, wasmRust } from "../../scripts/toolchain.mjs";

const manifest = readManifest();
const rust = await wasmRust();
const tool = await bindgenTool(rust, "bindgen");
const folder = join(root, "target/weights");
const all = readToml("Cargo.toml").features.default;
const weigh = (wasm) => gzipSync(wasm, { level: 9 }).length / 1024;
const whole = weigh(readFileSync(join(root, "dist/wasm/cachelet.wasm")));

for (const families of process.argv.slice(2)) {
  const { target } = manifest.rustc;
  const features = all.filter((name) => !families.split(",").includes(name));
  execFileSync(
    rust.cargo,
    [
      "build",
      "--lib",
      "--release",
      "--target",
      target,
      "--target-dir",
      folder,
      "--no-default-features",
      "--features",
      features.join(","),
    ],
    { cwd: root, env: wasmEnv(rust), stdio: "pipe" },
  );
  execFileSync(tool, [join(folder, target, "release/cachelet.wasm"), folder, ...manifest["wasm-bindgen"].flags]);
  const wasm = shrink(readFileSync(join(folder, "cachelet_bg.wasm")));
  console.log(`${families}: ${(whole - weigh(wasm)).toFixed(1)} KB of ${whole.toFixed(1)}`);
}
