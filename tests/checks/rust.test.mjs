// Static checks of the Rust code. Clippy does nothing but compile, so it also runs with `--no-run`. The timed run then
// finds its results in Cargo's cache.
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
