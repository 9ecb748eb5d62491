// Checks that no data command allocates more memory than it has reserved. The dev profile is too slow for this.
import { wasmEnv } from "../../scripts/toolchain.mjs";
import { cargo, rust, WASM } from "./cargo.mjs";

const env = {
  ...wasmEnv(rust),
  CACHELET_AUDIT: "1",
  CARGO_TARGET_WASM32_UNKNOWN_UNKNOWN_RUNNER: "node tests/memory/reservations/run.mjs",
};
await cargo(["test", ...WASM, "--profile", "quick", "--test", "reservations"], { cargo: rust.cargo, env });
