// Differential tests of scripts/shrink: a module must have the same results, traps, host calls and memory afterwards.
// The passes that allocate locals and silence checks have their own test files.
import assert from "node:assert/strict";
import { test } from "node:test";
import { shrink } from "../../scripts/shrink/index.mjs";
import { decode } from "../../scripts/shrink/module.mjs";
import { ADD, AND, assemble, call, CALL_INDIRECT, constant, get, outcome, refFunc, seeded } from "./wasm-modules.mjs";

const ARGUMENTS = [
  [0, 0],
  [1, -2],
  [3, 2],
  [-1, -1],
  [5, 1],
  [2, 7],
];
const [TABLE_SET, LOAD, SIMD] = [0x26, 0x28, 0xfd];

/** Calls every exported function, and returns everything that the host can observe. */
function observe(wasm) {
  const events = [];
  const log = (value) => events.push(["log", value]) % 7;
  const { exports } = new WebAssembly.Instance(new WebAssembly.Module(wasm), { host: { log } });
  const { memory, table: _, ...functions } = exports;
  for (const [name, run] of Object.entries(functions)) {
    for (const args of ARGUMENTS) events.push([name, args, outcome(() => run(...args))]);
  }
  return { events, memory: Buffer.from(memory.buffer, 0, 1024).toString("hex") };
}

test("ordering functions renumbers calls, exports, table slots and function references", () => {
  const random = seeded(2);
  const patterns = Array.from({ length: 5 }, () => Array.from({ length: 6 }, () => [constant(random(9999)), ADD]));
  const functions = {};
  // With more than 128 functions, some indices change their length.
  for (let at = 0; at < 200; at++) {
    const argument = at === 0 ? get(0) : [get(0), get(1), call(`f${random(at)}`)];
    functions[`f${at}`] = { code: [argument, patterns[random(5)], constant(at), ADD, call("log")] };
  }
  const exports = Object.keys(functions);
  functions.indirect = { code: [get(0), get(1), get(0), CALL_INDIRECT] };
  functions.reference = {
    code: [constant(0), refFunc("f150"), TABLE_SET, 0, get(0), get(1), constant(0), CALL_INDIRECT],
  };
  const table = ["f199", "f3", "f150", "f64"];
  const original = assemble({ functions, exports: [...exports, "indirect", "reference"], table });
  const result = shrink(original);
  const exportedIndices = (wasm) => decode(wasm).exports.map(({ index }) => index);
  assert.notDeepEqual(exportedIndices(result), exportedIndices(original));
  assert.equal(decode(result).functions.length, 202);
  assert.deepEqual(observe(result), observe(original));
});

test("offsets, lanes and other immediates are preserved", () => {
  const address = [get(0), constant(63), AND];
  const vector = [address, SIMD, 0, 4, 9];
  const storeVector = (code) => [
    constant(512),
    code,
    SIMD,
    11,
    4,
    0,
    constant(512),
    LOAD,
    2,
    0,
    constant(524),
    LOAD,
    2,
    0,
    ADD,
  ];
  const bodies = [];
  // The natural alignment of each load from i32.load on, and of each store from i32.store on, with its value type.
  for (const [at, align] of [2, 3, 2, 3, 0, 0, 1, 1, 0, 0, 1, 1, 2, 2].entries()) {
    const store = [0x36, 0x37, 0x38, 0x39, 0x3a, 0x3a, 0x3b, 0x3b, 0x3c, 0x3c, 0x3d, 0x3d, 0x3e, 0x3e][at];
    bodies.push([constant(at * 8), address, LOAD + at, align, 0x81, 0x01, store, align, 0x80, 0x02, get(0)]);
  }
  // SIMD loads: plain, extending, splatting and zero-extending.
  for (const [op, align] of [
    [0, 4],
    [1, 3],
    [6, 3],
    [8, 1],
    [10, 3],
    [92, 2],
    [93, 3],
  ]) {
    bodies.push(storeVector([address, SIMD, op, align, 5]));
  }
  // Loads and stores of one lane. A decoder that overlooked lane 2 would take it for `block`.
  for (const align of [0, 1, 2, 3]) {
    bodies.push(storeVector([address, vector, SIMD, 84 + align, align, 7, align < 3 ? 2 : 1]));
    bodies.push([constant(align * 8), vector, SIMD, 88 + align, align, 0x80, 0x05, 1, get(0)]);
  }
  // Other immediates: v128.const, a shuffle, a lane, i64.const and f32.const.
  const sixteen = Array.from({ length: 16 }, (_, at) => 31 - at);
  bodies.push(storeVector([vector, SIMD, 12, sixteen, SIMD, 13, sixteen]));
  bodies.push([vector, SIMD, 27, 3], [0x42, 0xff, 0xff, 0xff, 0xff, 0xff, 0x01, 0xa7], [0x43, 1, 2, 3, 4, 0xbc]);
  // Out of bounds for negative arguments.
  bodies.push([get(0), LOAD, 2, 1]);

  const functions = Object.fromEntries(bodies.map((code, at) => [`f${at}`, { code }]));
  const original = assemble({ functions, exports: Object.keys(functions) });
  assert.deepEqual(observe(shrink(original)), observe(original));
});
