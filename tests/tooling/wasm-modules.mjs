// Builds and runs small WebAssembly modules for the tests of scripts/shrink. The assembler shares no code with
// scripts/shrink/module.mjs, so that a bug in its encoder cannot affect both sides of a comparison.
const [I32, END] = [0x7f, 0x0b];
export const [ADD, AND] = [0x6a, 0x71];

function leb(value, isSigned = false) {
  const [byte, rest] = [value & 0x7f, value >> 7];
  return rest === (isSigned && byte & 0x40 ? -1 : 0) ? [byte] : [byte | 0x80, ...leb(rest, isSigned)];
}

const flatten = (bytes) => bytes.flat(Infinity);
const list = (items) => [leb(items.length), items];
const sized = (bytes) => list(flatten(bytes));
const string = (text) => list([...Buffer.from(text)]);

export const constant = (value) => [0x41, leb(value, true)];
export const get = (local) => [0x20, local];
/** Calls a function or an import by name. */
export const call = (name) => [0x10, name];
export const refFunc = (name) => [0xd2, name];
/** Calls the table slot on top of the stack. */
export const CALL_INDIRECT = [0x11, 0, 0];

/** Returns a seeded generator: `random(n)` is an integer below `n`. */
export function seeded(seed) {
  return (below) => (seed = (seed * 48271) % 0x7fffffff) % below;
}

/**
 * Assembles a module with a name section, an exported table, and an exported memory that starts with 256 distinct bytes.
 * It imports `log` from "host", with the signature (i32) -> i32.
 * @param {object} module
 * @param {Record<string, { code: unknown[] }>} module.functions
 *   By name. The signature is (i32, i32) -> i32. `code` is nested arrays of bytes, without the final `end`.
 * @param {string[]} module.exports
 * @param {string[]} [module.table]
 */
export function assemble({ functions, exports, table = [] }) {
  const names = ["log", ...Object.keys(functions)];
  const index = (name) => leb(names.indexOf(name));
  const types = [[I32, I32], [I32]].map((params) => [0x60, list(params), list([I32])]);
  const imported = [[string("host"), string("log"), 0, 1]];
  const declared = Object.values(functions).map(() => 0);
  const bodies = Object.values(functions).map(({ code }) => {
    const resolved = flatten(code).map((byte) => (typeof byte === "string" ? index(byte) : byte));
    return sized([list([]), resolved, END]);
  });
  const data = Array.from({ length: 256 }, (_, at) => (at * 37 + 1) % 256);
  const sections = [
    [1, list(types)],
    [2, list(imported)],
    [3, list(declared)],
    [4, list([[0x70, 0, leb(table.length)]])],
    [5, list([[0, 1]])],
    [
      7,
      list([
        [string("memory"), 2, 0],
        [string("table"), 1, 0],
        ...exports.map((name) => [string(name), 0, index(name)]),
      ]),
    ],
    [9, list([[0, constant(0), END, list(table.map(index))]])],
    [10, list(bodies)],
    [11, list([[0, constant(0), END, list(data)]])],
    [0, [string("name"), 1, sized(list(names.map((name) => [index(name), string(name)])))]],
  ];
  return Buffer.from(flatten([0, 0x61, 0x73, 0x6d, 1, 0, 0, 0, sections.map(([id, bytes]) => [id, sized(bytes)])]));
}

/** Returns the result of `run`, or the message of its trap. */
export function outcome(run) {
  try {
    return run();
  } catch (error) {
    if (!(error instanceof WebAssembly.RuntimeError)) throw error;
    return `trap: ${error.message}`;
  }
}
