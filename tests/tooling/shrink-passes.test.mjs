// Differential tests of scripts/shrink: a module must have the same results, traps, host calls and memory after a pass.
// The passes for control flow and locals, and the one that silences checks, have their own test files.
import assert from "node:assert/strict";
import { test } from "node:test";
import { readManifest } from "../../scripts/manifest.mjs";
import { shortenImportNames } from "../../scripts/shrink/imports.mjs";
import { shrink } from "../../scripts/shrink/index.mjs";
import { decode, encode } from "../../scripts/shrink/module.mjs";
import { removeUnusedParameters } from "../../scripts/shrink/unused.mjs";
import {
  ADD,
  AND,
  assemble,
  call,
  CALL_INDIRECT,
  constant,
  DIVIDE,
  DROP,
  END,
  get,
  I32,
  I64,
  MULTIPLY,
  outcome,
  refFunc,
  seeded,
  set,
  SUBTRACT,
  tee,
} from "./wasm-modules.mjs";

const ARGUMENTS = [
  [0, 0],
  [1, -2],
  [3, 2],
  [-1, -1],
  [5, 1],
  [2, 7],
];
const [BLOCK, BR_IF, TABLE_SET, LOAD, STORE, SIMD] = [0x02, 0x0d, 0x26, 0x28, 0x36, 0xfd];

/** Calls every exported function, and returns everything that the host can observe. */
function observe(wasm, host = {}) {
  const events = [];
  const log = (value) => events.push(["log", value]) % 7;
  const { exports } = new WebAssembly.Instance(new WebAssembly.Module(wasm), { host: { log, ...host } });
  const { memory, table: _, ...functions } = exports;
  for (const [name, run] of Object.entries(functions)) {
    for (const args of ARGUMENTS) events.push([name, args, outcome(() => run(...args))]);
  }
  return { events, memory: Buffer.from(memory.buffer, 0, 1024).toString("hex") };
}

/** Asserts that a pass changes the module but not its behavior, alone or with all others. Returns its decoded result. */
function check(original, pass) {
  const result = shrink(original, [pass]);
  assert.ok(!result.equals(shrink(original, [])), `${pass} changed nothing`);
  const expected = observe(original);
  assert.deepEqual(observe(result), expected);
  assert.deepEqual(observe(shrink(original, readManifest().shrink.passes)), expected);
  return decode(result);
}

/**
 * Random functions that compute many values only to discard them. Such a value can trap, call the host, write to memory
 * or assign a local that is read later. A function calls only earlier ones, so every program ends.
 */
function randomModule(seed) {
  const random = seeded(seed);
  const pick = (items) => items[random(items.length)];
  const functions = {};
  for (let at = 0; at < 150; at++) {
    const params = Array(random(5)).fill(I32);
    const locals = [I32, I32, I32];
    const all = [...params, ...locals].map((_, local) => local);
    const read = [pick(all), pick(all), pick(all)];
    // Only the first functions are called, which keeps the number of nested calls small.
    const callees = Object.keys(functions).slice(0, at < 30 ? Math.min(at, 4) : 30);
    const value = (depth = 0) => {
      const operand = () => value(depth + 1);
      const address = () => [operand(), constant(255), AND];
      const callOf = (name) => (name ? [functions[name].params.map(operand), call(name)] : operand());
      const kinds = [
        () => constant(random(400) - 200),
        () => get(pick(read)),
        () => [operand(), operand(), pick([ADD, SUBTRACT, MULTIPLY])],
        () => [operand(), operand(), pick([ADD, SUBTRACT, MULTIPLY, DIVIDE, AND])],
        () => [operand(), tee(pick(all))],
        () => [operand(), call("log")],
        () => [address(), LOAD, 2, 0],
        // The value is below the operands of a store, so the instruction before a `drop` is not its source.
        () => [operand(), address(), operand(), STORE, 2, 0],
        () => [BLOCK, I32, operand(), operand(), BR_IF, 0, DROP, operand(), END],
        () => callOf(pick(callees)),
      ];
      return kinds[random(depth > 2 ? 2 : kinds.length)]();
    };
    const statements = Array.from({ length: 3 }, () => [value(), pick([DROP, set(pick(all))])]);
    functions[`f${at}`] = { params, locals, code: [statements, read.map(get), ADD, MULTIPLY] };
  }
  return assemble({ functions, exports: Object.keys(functions).slice(30), table: ["f7", "f8"] });
}

const RANDOM_MODULE = randomModule(1);

test("remove-dead-stores keeps the traps and side effects of discarded values", () => {
  check(RANDOM_MODULE, "remove-dead-stores");
});

test("remove-dead-stores removes a dead computation, but not a division that can trap", () => {
  const functions = {
    dead: { locals: [I32], code: [get(0), constant(3), MULTIPLY, tee(2), get(1), ADD, set(2), get(0)] },
    trapping: { locals: [I32], code: [get(0), get(1), DIVIDE, set(2), get(0)] },
  };
  const result = check(assemble({ functions, exports: ["dead", "trapping"] }), "remove-dead-stores");
  assert.deepEqual(
    result.functions.map(({ code }) => code.length),
    [2, 6],
  );
});

test("removing unused parameters keeps the side effects of their arguments", () => {
  const module = decode(RANDOM_MODULE);
  const count = () => module.functions.reduce((sum, { type }) => sum + type.params.length, 0);
  const before = count();
  removeUnusedParameters(module);
  assert.ok(count() < before);
  assert.deepEqual(observe(encode(module)), observe(RANDOM_MODULE));
});

test("removing unused parameters follows chains of calls, and keeps signatures that other code depends on", () => {
  const functions = {
    exported: {
      code: [
        get(0),
        get(1),
        call("outer"),
        get(1),
        call("wasm_bindgen::intrinsic"),
        get(1),
        constant(0),
        CALL_INDIRECT,
      ],
    },
    outer: { code: [get(0), get(1), call("inner")] },
    inner: { locals: [I64], code: [get(0), tee(1), get(2), 0xa7, ADD] },
    "wasm_bindgen::intrinsic": { code: [get(0)] },
    inTable: { code: [get(0)] },
    exportedIgnoring: { code: [get(0)] },
  };
  const original = assemble({ functions, exports: ["exported", "exportedIgnoring"], table: ["inTable"] });
  const module = decode(original);
  removeUnusedParameters(module);
  assert.deepEqual(
    module.functions.map(({ type }) => type.params.length),
    [2, 1, 1, 2, 2, 2],
  );
  assert.deepEqual(observe(encode(module)), observe(original));
});

test("merge-duplicates merges identical functions and then their callers, but no near duplicates", () => {
  const sum = (value) => [get(0), constant(value), ADD];
  const callOf = (name) => ({ code: [get(0), get(1), call(name), call("log")] });
  const countdown = (name) => ({
    code: [
      BLOCK,
      I32,
      get(1),
      get(0),
      constant(1),
      0x48,
      BR_IF,
      0,
      get(0),
      constant(1),
      SUBTRACT,
      get(1),
      call(name),
      ADD,
      END,
    ],
  });
  const functions = {
    leaf: { code: sum(1) },
    leafCopy: { code: sum(1) },
    middle: callOf("leaf"),
    middleCopy: callOf("leafCopy"),
    top: callOf("middle"),
    topCopy: callOf("middleCopy"),
    otherConstant: { code: sum(2) },
    otherCallee: callOf("otherConstant"),
    otherSignature: { params: [I32], code: sum(1) },
    // These differ in one byte that is not valid UTF-8.
    highByte: { code: sum(0x100) },
    otherHighByte: { code: sum(0x101) },
    recursive: countdown("recursive"),
    otherRecursive: countdown("leaf"),
    indirect: { code: [get(0), get(1), get(0), CALL_INDIRECT] },
    replaceSlot: { code: [constant(1), refFunc("leaf"), TABLE_SET, 0, get(0), get(1), constant(1), CALL_INDIRECT] },
  };
  const table = ["leaf", "otherConstant", "middle", "topCopy", "leafCopy", "otherSignature"];
  const names = Object.keys(functions);
  const result = check(assemble({ functions, exports: names, table }), "merge-duplicates");
  assert.equal(result.functions.length, names.length - 3);
});

test("order-by-similarity renumbers calls, exports, table slots and function references", () => {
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
  assert.equal(check(original, "order-by-similarity").functions.length, 202);
});

test("clear-alignment-hints changes no offset, lane or other immediate", () => {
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
  // Immediates that are not alignment hints: v128.const, a shuffle, a lane, i64.const and f32.const.
  const sixteen = Array.from({ length: 16 }, (_, at) => 31 - at);
  bodies.push(storeVector([vector, SIMD, 12, sixteen, SIMD, 13, sixteen]));
  bodies.push([vector, SIMD, 27, 3], [0x42, 0xff, 0xff, 0xff, 0xff, 0xff, 0x01, 0xa7], [0x43, 1, 2, 3, 4, 0xbc]);
  // Out of bounds for negative arguments.
  bodies.push([get(0), LOAD, 2, 1]);

  const functions = Object.fromEntries(bodies.map((code, at) => [`f${at}`, { code }]));
  const result = check(assemble({ functions, exports: Object.keys(functions) }), "clear-alignment-hints");
  const hints = result.functions.flatMap(({ code }) => code.flatMap(({ bytes, alignAt }) => bytes?.[alignAt] ?? []));
  assert.deepEqual(new Set(hints), new Set([0]));
});

test("remove-closure-adapters removes only adapters that are neither exported nor called", () => {
  const adapter = (bits) => `wasm_bindgen[723c559dfa61ad11]::convert::closures::_::invoke::<u${bits}>`;
  const [unused, exported, wrapped] = [8, 16, 32].map(adapter);
  const sum = (value) => ({ code: [get(0), constant(value), ADD] });
  const functions = {
    [unused]: { code: [get(0), get(1), call("onlyForUnused")] },
    onlyForUnused: sum(1),
    [exported]: sum(2),
    [wrapped]: sum(3),
    // wasm-bindgen exports a shim instead of the function if it has to convert references.
    shim: { code: [get(0), get(1), call(wrapped)] },
    "cachelet::closures::invoke": sum(4),
    "wasm_bindgen[723c559dfa61ad11]::convert::closures::destroy": sum(5),
    indirect: { code: [get(0), get(1), get(0), constant(1), AND, CALL_INDIRECT] },
  };
  const table = [
    "cachelet::closures::invoke",
    "wasm_bindgen[723c559dfa61ad11]::convert::closures::destroy",
    unused,
    exported,
    wrapped,
  ];
  const result = check(
    assemble({ functions, exports: [exported, "shim", "indirect"], table }),
    "remove-closure-adapters",
  );
  assert.equal(result.functions.length, Object.keys(functions).length - 1);
  assert.deepEqual(
    result.elements[0].functions[2].code.map(({ op }) => op),
    [0, END],
  );
});

test("imports and their glue get the same short names", () => {
  const imports = ["log", "__wbg_now_0123456789abcdef", "__wbg_now_fedc456789abcdef", "__wbg_short_0123"];
  const functions = { run: { code: [get(0), imports.map(call)] } };
  const original = assemble({ functions, exports: ["run"], imports });
  const glue = imports.slice(1);
  const host = (names) => Object.fromEntries(names.map((name, at) => [name, (value) => value * 3 + at]));
  const shortNames = shortenImportNames(glue.join(" ")).split(" ");
  assert.deepEqual(shortNames, ["_0123", "_fedc", "__wbg_short_0123"]);
  assert.deepEqual(observe(shrink(original, []), host(shortNames)), observe(original, host(glue)));
  assert.throws(() => shortenImportNames("__wbg_a_0123456789abcdef __wbg_b_0123ffffffffffff"), /same short name/);
});
