// Differential tests of scripts/shrink/checks.mjs, on the linker's output for shrink-checks.rs. A failed check must
// still trap, but without a message. All other behavior must stay the same, although data and functions are erased.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { readManifest } from "../../scripts/manifest.mjs";
import { root } from "../../scripts/shell.mjs";
import { silenceChecks } from "../../scripts/shrink/checks.mjs";
import { shrink } from "../../scripts/shrink/index.mjs";
import { decode } from "../../scripts/shrink/module.mjs";
import { wasmRust } from "../../scripts/toolchain.mjs";
import { outcome } from "./wasm-modules.mjs";

const STACK_BYTES = 16_384;
const ARGUMENTS = [0, 1, 2, 3, 9];
const manifest = readManifest();

/** Compiles the test program with the settings of the slim engine. */
async function compile() {
  const { rustc, linker } = await wasmRust();
  const directory = mkdtempSync(join(tmpdir(), "cachelet-shrink-"));
  try {
    const output = join(directory, "checks.wasm");
    const flags = [
      ["--edition=2024", "--crate-type=cdylib", `--target=${manifest.rustc.target}`, "-o", output],
      ["-Copt-level=z", "-Clto=fat", "-Ccodegen-units=1", "-Cpanic=abort", "-Cstrip=debuginfo", ...manifest.slim.flags],
      ["-Clink-arg=--emit-relocs", `-Clink-arg=-zstack-size=${STACK_BYTES}`, ...(linker ? [`-Clinker=${linker}`] : [])],
    ];
    execFileSync(rustc, ["tests/tooling/shrink-checks.rs", ...flags.flat()], { cwd: root });
    return readFileSync(output);
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}

/** Calls an export with each argument, and returns the result, the printed text and the changes to static memory. */
function observe(wasm, name) {
  let printed;
  const print = (start, length) => (printed += Buffer.from(exports.memory.buffer, start, length).toString());
  const { exports } = new WebAssembly.Instance(new WebAssembly.Module(wasm), { host: { print } });
  const statics = new Uint8Array(exports.memory.buffer, STACK_BYTES);
  return ARGUMENTS.map((argument) => {
    printed = "";
    const before = statics.slice();
    const result = outcome(() => exports[name](argument));
    const writes = [];
    for (let at = 0; at < statics.length; at++) if (statics[at] !== before[at]) writes.push([at, statics[at]]);
    return { result, printed, writes };
  });
}

const linked = await compile();
const silent = silenceChecks(linked);
const names = WebAssembly.Module.exports(new WebAssembly.Module(linked))
  .filter(({ kind }) => kind === "function")
  .map(({ name }) => name);
const isTrap = ({ result }) => String(result).startsWith("trap");
const dataOf = (wasm) => Buffer.concat(decode(wasm).data);

for (const name of names) {
  if (name.startsWith("check_")) {
    test(`${name} still traps, without a message`, () => {
      const before = observe(linked, name);
      assert.match(before.find(isTrap).printed, /^panicked at /);
      assert.ok(!before.every(isTrap));
      assert.deepEqual(
        observe(silent, name),
        before.map((call) => (isTrap(call) ? { ...call, printed: "" } : call)),
      );
    });
  } else {
    test(`${name} is unchanged`, () => assert.deepEqual(observe(silent, name), observe(linked, name)));
  }
}

test("data that only failed checks use becomes zeros", () => {
  const [before, after] = [linked, silent].map(dataOf);
  for (const text of ["dead message", "dead text of a vtable", "dead start", "index out of bounds"]) {
    assert.ok(before.includes(text) && !after.includes(text), text);
  }
  assert.equal(after.length, before.length);
  assert.ok(after.every((byte, at) => byte === 0 || byte === before[at]));
});

test("a string that shares its end with an erased string stays intact", () => {
  const [before, after] = [linked, silent].map((wasm) => dataOf(wasm).toString("latin1"));
  for (const end of ["live end", "dead end"]) assert.equal(before.split(end).length, 2, `"${end}" was not merged`);
  assert.ok(after.includes("\0live end") && after.includes("live start, dead end"));
});

test("functions that only failed checks use become traps, and keep their indices", () => {
  const [before, after] = [linked, silent].map((wasm) => decode(wasm).functions);
  assert.deepEqual(
    after.map(({ name }) => name),
    before.map(({ name }) => name),
  );
  const at = before.findIndex(({ name }) => /DeadError.*Debug/.test(name));
  assert.ok(before[at].code.length > 2);
  assert.equal(after[at].code.length, 2);
});

test("an exported static keeps its value, and so does the data that it points to", () => {
  const { exports } = new WebAssembly.Instance(new WebAssembly.Module(silent), { host: { print() {} } });
  const memory = Buffer.from(exports.memory.buffer);
  const start = memory.readUInt32LE(exports.EXPORTED.value);
  assert.equal(memory.toString("utf8", start, start + 21), "read by the host only");
});

test("the passes of each engine together keep the behavior of compiled Rust", () => {
  for (const wasm of [linked, silent]) {
    const shrunk = shrink(wasm);
    for (const name of names) assert.deepEqual(observe(shrunk, name), observe(wasm, name), name);
  }
});
