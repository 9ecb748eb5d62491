// @ts-check
// Assigns variables to locals by the same rule in every function, so that similar code has the same bytes. An optimizing
// compiler discards the numbers of locals, so they do not affect the machine code.
import { findVariables } from "./flow.mjs";
import { I32, I64, OP } from "./module.mjs";

/** @typedef {import("./module.mjs").Module} Module */
/** @typedef {import("./module.mjs").Func} Func */
/** @typedef {import("./flow.mjs").Variable} Variable */

/** The local for the address of the stack frame. Nearly all functions have at most this many parameters. */
const FRAME_LOCAL = 7;
/** Most functions have room for their `i32` locals below this one. */
const FIRST_I64_LOCAL = 16;

/** Variables that are used often and conflict with few others choose first. */
const priority = (/** @type {Variable} */ { accesses, conflicts }) => accesses.length / (conflicts.size + 1) ** 1.5;

/** @param {Module} module */
export function allocateLocals({ functions }) {
  for (const func of functions) allocate(func);
}

/** @param {Func} func */
function allocate(func) {
  const { params } = func.type;
  const variables = findVariables(func).sort((a, b) => priority(b) - priority(a));
  // A function with a stack frame starts with `global.get`, `i32.const`, `i32.sub` and `local.tee`.
  const frameAccess = func.code[0].op === OP.globalGet ? func.code[3] : undefined;
  /** @type {Map<Variable, number>} */
  const assigned = new Map();
  for (const variable of variables) {
    if (variable.initial !== undefined && variable.initial < params.length) assigned.set(variable, variable.initial);
  }

  const types = [...params];
  for (const type of [...new Set(variables.map((variable) => variable.type))].sort((a, b) => b - a)) {
    const first = Math.max(types.length, type === I64 ? FIRST_I64_LOCAL : FRAME_LOCAL);
    for (const variable of variables) {
      if (variable.type !== type || assigned.has(variable)) continue;
      const taken = new Set([...variable.conflicts].map((other) => assigned.get(other)));
      let local = type === I32 && !variable.accesses.some((access) => access === frameAccess) ? first + 1 : first;
      while (taken.has(local)) local++;
      while (types.length <= local) types.push(types.length < first ? I32 : type);
      assigned.set(variable, local);
    }
  }
  for (const [{ accesses }, local] of assigned) for (const access of accesses) access.local = local;
  func.locals = types.slice(params.length);
}
