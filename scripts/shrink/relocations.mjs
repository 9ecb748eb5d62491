// @ts-check
// Reads which functions and data refer to which, from the sections that the linker writes with `--emit-relocs`.
// The format is defined in Linking.md of https://github.com/WebAssembly/tool-conventions.
import { Reader, SECTION } from "./module.mjs";

/** @typedef {import("./module.mjs").Module} Module */
/** @typedef {{ bytes: Buffer }} DataObject a static or a constant, as a view into the data section */
/** @typedef {import("./module.mjs").Func | DataObject} Target */

const SYMBOL_TABLE = 8;
const KIND = { function: 0, data: 1, section: 3 };
const FLAG = { undefined: 0x10, exported: 0x20, explicitName: 0x40 };
/** Relocation types that refer to a function's index or table slot, to an address, and to neither. */
const TYPES = { function: [0, 1, 2], address: [3, 4, 5], other: [6, 7, 20] };

/**
 * @param {Module} module
 * @param {string} name
 */
function customSection({ sections }, name) {
  const section = sections.find((candidate) => candidate.name === name);
  if (!section) throw new Error(`the linker wrote no section "${name}"`);
  const reader = new Reader(section.bytes);
  reader.sized();
  // The format's version, or the index of the section that the relocations belong to.
  reader.number();
  return reader;
}

/**
 * @param {Module} module
 * @returns {{ target?: Target, isExported: boolean }[]}
 */
function readSymbols(module) {
  const linking = customSection(module, "linking");
  while (linking.byte() !== SYMBOL_TABLE) {
    if (linking.isDone) throw new Error("the linker wrote no symbol table");
    linking.sized();
  }
  const reader = new Reader(linking.sized());
  const functions = [...module.imports, ...module.functions];
  // A symbol lacks the flag if it is exported with the linker's `--export`, which is how rustc exports statics.
  const exportNames = new Set(module.exports.map(({ head }) => String(new Reader(Buffer.from(head)).sized())));
  return reader.list(() => {
    const [kind, flags] = [reader.byte(), reader.number()];
    const [isDefined, isExported] = [!(flags & FLAG.undefined), Boolean(flags & FLAG.exported)];
    if (kind !== KIND.data) {
      const index = reader.number();
      if (kind !== KIND.section && (isDefined || flags & FLAG.explicitName)) reader.sized();
      return { target: kind === KIND.function ? functions[index] : undefined, isExported };
    }
    const name = String(reader.sized());
    if (!isDefined) return { isExported };
    const [segment, offset, size] = [module.data[reader.number()], reader.number(), reader.number()];
    // Statics that start as zeros have no segment in the file.
    const target = segment && { bytes: segment.subarray(offset, offset + size) };
    return { target, isExported: isExported || exportNames.has(name) };
  });
}

/**
 * The targets of a section's relocations, by their offset in the section.
 * @param {Reader} reader
 * @param {{ target?: Target }[]} symbols
 */
function readTargets(reader, symbols) {
  /** @type {Map<number, Target | undefined>} */
  const targets = new Map();
  reader.list(() => {
    const [type, offset, index] = [reader.byte(), reader.number(), reader.number()];
    if (TYPES.other.includes(type)) return;
    if (TYPES.address.includes(type)) reader.number(true);
    else if (!TYPES.function.includes(type)) throw new Error(`unsupported relocation type ${type}`);
    targets.set(offset, symbols[index].target);
  });
  return targets;
}

/**
 * @param {Map<number, Target | undefined>} targets
 * @param {number} start
 * @param {number} end
 */
function between(targets, start, end) {
  const found = [];
  for (let offset = start; offset < end; offset++) found.push(targets.get(offset));
  return found.filter((target) => target !== undefined);
}

/** @param {Module} module as it was decoded */
export function readRelocations(module) {
  const symbols = readSymbols(module);
  const [inCode, inData] = ["CODE", "DATA"].map((name) => readTargets(customSection(module, `reloc.${name}`), symbols));
  const dataStart = module.sections.find(({ id }) => id === SECTION.data)?.bytes.byteOffset ?? 0;

  return {
    objects: symbols.flatMap(({ target }) => (target && "bytes" in target ? [target] : [])),
    roots: symbols.flatMap(({ target, isExported }) => (target && isExported ? [target] : [])),
    /**
     * Returns the functions and data that a data object or a function's remaining instructions refer to.
     * @param {Target} source
     * @returns {Target[]}
     */
    targetsOf(source) {
      if ("code" in source) {
        // Functions that the linker generates, such as `__wasm_call_ctors`, have calls without relocations.
        return source.code.flatMap(({ callee, start = 0, end = 0 }) => callee ?? between(inCode, start, end));
      }
      const start = source.bytes.byteOffset - dataStart;
      return between(inData, start, start + source.bytes.length);
    },
  };
}
