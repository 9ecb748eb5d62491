// Builds and runs small WebAssembly modules for the tests of scripts/shrink. The assembler shares no code with
// scripts/shrink/module.mjs, so that a bug in its encoder cannot affect both sides of a comparison.
export const [I32, I64] = [0x7f, 0x7e];
export const [UNREACHABLE, END, DROP] = [0x00, 0x0b, 0x1a];
export const [ADD, SUBTRACT, MULTIPLY, DIVIDE, AND] = [0x6a, 0x6b, 0x6c, 0x6d, 0x71];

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
export const set = (local) => [0x21, local];
export const tee = (local) => [0x22, local];
/** Calls a function or an import by name. */
export const call = (name) => [0x10, name];
export const refFunc = (name) => [0xd2, name];
/** Calls the table slot on top of the stack. Its function must have the default signature. */
export const CALL_INDIRECT = [0x11, 0, 0];

/** Returns a seeded generator: `random(n)` is an integer below `n`. */
export function seeded(seed) {
  return (below) => (seed = (seed * 48271) % 0x7fffffff) % below;
}

/**
 * Assembles a module with a name section, an exported table, and an exported memory that starts with 256 distinct bytes.
 * @param {object} module
 * @param {Record<string, { code: unknown[], params?: number[], results?: number[], locals?: number[] }>} module.functions
 *   By name. The default signature is (i32, i32) -> i32. `code` is nested arrays of bytes, without the final `end`.
 * @param {string[]} module.exports
 * @param {string[]} [module.table]
 * @param {string[]} [module.imports] Functions of the module "host", with the signature (i32) -> i32.
 */
export function assemble({ functions, exports, table = [], imports = ["log"] }) {
  const names = [...imports, ...Object.keys(functions)];
  const index = (name) => leb(names.indexOf(name));
  const types = new Map();
  const typeOf = ({ params = [I32, I32], results = [I32] }) => {
    const key = `${params}:${results}`;
    if (!types.has(key)) types.set(key, [0x60, list(params), list(results)]);
    return [...types.keys()].indexOf(key);
  };
  typeOf({});
  const imported = imports.map((name) => [string("host"), string(name), 0, typeOf({ params: [I32] })]);
  const declared = Object.values(functions).map(typeOf);
  const bodies = Object.values(functions).map(({ locals = [], code }) => {
    const resolved = flatten(code).map((byte) => (typeof byte === "string" ? index(byte) : byte));
    return sized([list(locals.map((type) => [1, type])), resolved, END]);
  });
  const data = Array.from({ length: 256 }, (_, at) => (at * 37 + 1) % 256);
  const sections = [
    [1, list([...types.values()])],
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
