// Cargo's runner for main.rs. It calls each `test_` export, which saves CI from building wasm-bindgen's test runner.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";

const compiled = new WebAssembly.Module(readFileSync(process.argv[2]));
const imports = {};
for (const { module, name } of WebAssembly.Module.imports(compiled)) {
  imports[module] ??= {};
  imports[module][name] = () => assert.fail(`Unexpected call to ${name}`);
}
imports.test.fail = (start, length) => assert.fail(Buffer.from(wasm.memory.buffer, start, length).toString());

const wasm = new WebAssembly.Instance(compiled, imports).exports;
const tests = Object.keys(wasm).filter((name) => name.startsWith("test_"));
assert.ok(tests.length > 0, "The module exports no tests");
wasm.report_panics();
for (const name of tests) {
  wasm[name]();
  console.log(`${name} ... ok`);
}
