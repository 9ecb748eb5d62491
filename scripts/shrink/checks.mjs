// @ts-check
// Makes the checks that Rust inserts, such as bounds checks, trap without a message, and also `unwrap` and `expect`. The
// checks themselves stay, and `panic!` with a message still reports its text and location. Stable Rust has no option for this.
import { decode, encode, OP, plain } from "./module.mjs";
import { readRelocations } from "./relocations.mjs";

/** @typedef {import("./module.mjs").Module} Module */
/** @typedef {import("./module.mjs").Func} Func */
/** @typedef {import("./module.mjs").Instruction} Instruction */
/** @typedef {import("./relocations.mjs").Target} Target */

/** The mangled names of the standard library's functions that report a failed check. Missing one only costs bytes. */
const REPORTS_FAILED_CHECK =
  /(?:4core|5alloc|3std).*(?:9panicking5panic|panic_(?:bounds_check|const|already|access_error)|assert_failed|unwrap_failed|_fail)/;

/**
 * @param {Buffer} wasm the output of the linker with `--emit-relocs`
 * @returns {Buffer} the input for wasm-bindgen. Functions keep their indices, and data keeps its addresses.
 */
export function silenceChecks(wasm) {
  const module = decode(wasm);
  const relocations = readRelocations(module);
  module.functions.forEach(removeReports);
  eraseUnreachable(module, relocations);
  module.sections = module.sections.filter(({ name }) => name !== "linking" && !name?.startsWith("reloc."));
  return encode(module);
}

/** @param {Func} func */
function removeReports(func) {
  /** @type {Instruction[]} */
  const code = [];
  for (const [at, instruction] of func.code.entries()) {
    const { callee } = instruction;
    // The compiler puts `unreachable` after a call that never returns.
    if (callee && func.code[at + 1].op === OP.unreachable && REPORTS_FAILED_CHECK.test(callee.name)) {
      for (let left = callee.type.params.length; left > 0; left--) discardValue(code);
      // `unreachable` accepts any stack.
      while (code.at(-1)?.op === OP.drop) code.pop();
    } else {
      code.push(instruction);
    }
  }
  func.code = code;
}

/**
 * Discards the value that `code` leaves on top of the stack, by not computing it where that is easy to see.
 * @param {Instruction[]} code
 */
function discardValue(code) {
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
 * Repeats the linker's garbage collection. Unreachable data becomes zeros, which compress to almost nothing.
 * @param {Module} module
 * @param {ReturnType<typeof readRelocations>} relocations
 */
function eraseUnreachable(module, { objects, roots, targetsOf }) {
  /** @type {Set<Target>} */
  const reached = new Set([...roots, ...module.exports.flatMap(({ func }) => func ?? [])]);
  for (const source of reached) for (const target of targetsOf(source)) reached.add(target);
  for (const func of module.functions) {
    if (reached.has(func)) continue;
    func.locals = [];
    func.code = [OP.unreachable, OP.end].map(plain);
  }
  // Objects can overlap, because the linker merges strings.
  const live = objects.filter((object) => reached.has(object)).map(({ bytes }) => [bytes, Buffer.from(bytes)]);
  for (const { bytes } of objects) bytes.fill(0);
  for (const [bytes, content] of live) content.copy(bytes);
}
