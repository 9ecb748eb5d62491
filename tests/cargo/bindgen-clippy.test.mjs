// Clippy on the wasm-bindgen tools. They rarely change and have many dependencies, so this is in the full tier.
import { test } from "node:test";
import { cargo, native } from "./cargo.mjs";

const CRATE = ["--manifest-path", "scripts/bindgen/Cargo.toml", "--target-dir", "target/bindgen"];

test("Clippy for scripts/bindgen", { skip: !native.clippy && "Clippy is not installed" }, () =>
  cargo(["clippy", "--quiet", ...CRATE, "--", "-D", "warnings"]),
);
