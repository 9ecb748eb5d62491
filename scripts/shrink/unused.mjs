// @ts-check
// Passes that remove functions and parameters without changing what the module does.
import { encodeBody, OP, plain } from "./module.mjs";

/** @typedef {import("./module.mjs").Module} Module */
/** @typedef {import("./module.mjs").Func} Func */
/** @typedef {import("./module.mjs").Instruction} Instruction */

/**
 * The functions that are exported or in the table.
 * @param {Module} module
 */
function entryPoints({ exports, elements }) {
  return new Set([...exports.flatMap(({ func }) => func ?? []), ...elements.flatMap(({ functions }) => functions)]);
}

/** @param {Module} module */
export function removeUnreachable(module) {
  const reached = entryPoints(module);
  for (const { code } of reached) for (const { callee } of code) if (callee) reached.add(callee);
  module.functions = module.functions.filter((func) => reached.has(func));
}

/**
 * Removes the adapters through which JavaScript would call Rust closures. js-sys puts one in the table for each of its
 * bindings that takes a closure, and wasm-bindgen exports those that are used, or a shim that calls them.
 * @param {Module} module
 */
export function removeClosureAdapters(module) {
  const used = new Set(module.exports.map(({ func }) => func));
  for (const { code } of module.functions) for (const { callee } of code) if (callee) used.add(callee);
  for (const func of module.elements.flatMap(({ functions }) => functions)) {
    if (!/^wasm_bindgen\[\w+\]::convert::closures::.*invoke/.test(func.name) || used.has(func)) continue;
    replaceWithTrap(func);
  }
}

/** @param {Func} func */
export function replaceWithTrap(func) {
  func.locals = [];
  func.code = [OP.unreachable, OP.end].map(plain);
}

/**
 * Merges identical functions. That can make their callers identical, so it repeats until nothing changes.
 * @param {Module} module
 */
export function mergeDuplicates(module) {
  /** @type {Map<Func, string>} */
  const keys = new Map();
  for (let count = Infinity; module.functions.length < count;) {
    count = module.functions.length;
    /** @type {Map<string | undefined, Func>} */
    const byKey = new Map();
    for (const func of module.functions) {
      if (!keys.has(func)) keys.set(func, `${module.types.indexOf(func.type)} ${encodeBody(func).toString("latin1")}`);
      byKey.set(keys.get(func), func);
    }
    const kept = new Map(module.functions.map((func) => [func, byKey.get(keys.get(func))]));
    const resolve = (/** @type {Func} */ func) => kept.get(func) ?? func;
    module.functions = [...byKey.values()];
    for (const func of module.functions) {
      for (const instruction of func.code) {
        if (!instruction.callee || resolve(instruction.callee) === instruction.callee) continue;
        instruction.callee = resolve(instruction.callee);
        keys.delete(func);
      }
    }
    for (const entry of module.exports) entry.func &&= resolve(entry.func);
    for (const element of module.elements) element.functions = element.functions.map(resolve);
  }
}

/**
 * Discards the value that `code` leaves on top of the stack, by not computing it where that is easy to see.
 * @param {Instruction[]} code
 */
export function discardValue(code) {
  const { op, local } = code[code.length - 1];
  if (op === OP.const || op === OP.get) {
    code.pop();
  } else if (op === OP.tee) {
    code[code.length - 1] = { op: OP.set, local };
  } else if (op >= 0x6a && op <= 0x6c) {
    // i32.add, i32.sub and i32.mul have two operands, and cannot trap.
    code.pop();
    discardValue(code);
    discardValue(code);
  } else {
    code.push(plain(OP.drop));
  }
}

/**
 * Turns trailing parameters that are never read into locals. Rust passes the source location for a panic last.
 * @param {Module} module
 */
export function removeUnusedParameters(module) {
  const fixed = entryPoints(module);
  for (const { code } of module.functions)
    for (const { op, callee } of code) if (callee && op !== OP.call) fixed.add(callee);
  // wasm-bindgen replaces some of its own functions with imports that use every parameter.
  for (const func of module.functions) if (func.name.includes("wasm_bindgen")) fixed.add(func);
  const ignoresLast = (/** @type {Func} */ { type: { params }, code }) =>
    params.length > 0 && !code.some(({ op, local }) => op === OP.get && local === params.length - 1);
  for (;;) {
    const changed = new Set(module.functions.filter((func) => !fixed.has(func) && ignoresLast(func)));
    if (changed.size === 0) return;
    for (const func of changed) {
      const type = { params: func.type.params.slice(0, -1), results: func.type.results };
      func.locals.unshift(...func.type.params.slice(-1));
      func.type = module.types.find((known) => JSON.stringify(known) === JSON.stringify(type)) ?? type;
      if (func.type === type) module.types.push(type);
    }
    for (const func of module.functions) {
      /** @type {Instruction[]} */
      const code = [];
      for (const instruction of func.code) {
        if (instruction.callee && changed.has(instruction.callee)) discardValue(code);
        code.push(instruction);
      }
      func.code = code;
    }
  }
}

/**
 * Removes assignments to locals that are never read, and values that are only computed to be dropped.
 * @param {Module} module
 */
export function removeDeadStores({ functions }) {
  for (const func of functions) {
    const read = new Set(func.code.filter(({ op }) => op === OP.get).map(({ local }) => local));
    /** @type {Instruction[]} */
    const code = [];
    for (const instruction of func.code) {
      const { op, local } = instruction;
      if (op === OP.drop || (op === OP.set && !read.has(local))) discardValue(code);
      else if (op !== OP.tee || read.has(local)) code.push(instruction);
    }
    func.code = code;
  }
}
