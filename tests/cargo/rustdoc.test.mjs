// The links and markup of the Rust documentation.
import { test } from "node:test";
import { wasmEnv } from "../../scripts/toolchain.mjs";
import { cargo, rust, WASM } from "./cargo.mjs";

// Only wasm32 compiles every module, so only there can every link be resolved.
test("rustdoc", () =>
  cargo(["doc", "--quiet", "--no-deps", "--lib", "--document-private-items", ...WASM], {
    cargo: rust.cargo,
    env: wasmEnv(rust, undefined, ["-Dwarnings"]),
  }));
