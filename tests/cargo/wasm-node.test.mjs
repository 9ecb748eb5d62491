// The tests of the wasm boundary, in Node.
import { wasmTests } from "./cargo.mjs";

await wasmTests({ WASM_BINDGEN_TEST_ONLY_NODE: "1" });
