// Static checks of the Rust code. Clippy and rustdoc do nothing but compile, so they also run with `--no-run`. The timed
// run then finds their results in Cargo's cache.
import { test } from "node:test";
import { wasmEnv } from "../../scripts/toolchain.mjs";
import { cargo, native, rust, WASM } from "../cargo/cargo.mjs";

const DENY = ["--", "-D", "warnings"];
const BINDGEN = ["--manifest-path", "scripts/bindgen/Cargo.toml"];
const skip = !native.clippy && "Clippy is not installed";

test("Rust is formatted", { skip: !native.rustfmt && "rustfmt is not installed" }, async () => {
  await cargo(["fmt", "--check"]);
  await cargo(["fmt", "--check", ...BINDGEN]);
});

test("Clippy", { skip }, () => cargo(["clippy", "--quiet", "--all-targets", ...DENY]));

test("Clippy for wasm32", { skip: skip || (native.cargo !== rust.cargo && "the wasm32 toolchain has no Clippy") }, () =>
  cargo(["clippy", "--quiet", "--lib", ...WASM, ...DENY], { cargo: rust.cargo, env: wasmEnv(rust) }),
);

// Only wasm32 compiles every module, so only there can every link be resolved.
test("rustdoc", () =>
  cargo(["doc", "--quiet", "--no-deps", "--lib", "--document-private-items", ...WASM], {
    cargo: rust.cargo,
    env: wasmEnv(rust, undefined, ["-Dwarnings"]),
  }));
