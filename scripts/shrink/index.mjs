// @ts-check
// Rewrites a linked module so that it is smaller after compression. wasm-pack.toml lists the passes of each engine.
import { introduceIfs } from "./branches.mjs";
import { shortenImports } from "./imports.mjs";
import { clearAlignmentHints, orderBySimilarity } from "./layout.mjs";
import { allocateLocals } from "./locals.mjs";
import { decode, encode } from "./module.mjs";
import { mergeDuplicates, removeClosureAdapters, removeDeadStores, removeUnreachable } from "./unused.mjs";

/** @type {Record<string, (module: import("./module.mjs").Module) => void>} */
const PASSES = {
  "remove-closure-adapters": removeClosureAdapters,
  "remove-dead-stores": removeDeadStores,
  "introduce-ifs": introduceIfs,
  "allocate-locals": allocateLocals,
  "clear-alignment-hints": clearAlignmentHints,
  "merge-duplicates": mergeDuplicates,
  "order-by-similarity": orderBySimilarity,
};

/**
 * @param {Buffer} wasm wasm-bindgen's output, with a name section
 * @param {string[]} passes
 * @returns {Buffer} the module without custom sections. Its glue must go through `shortenImportNames`.
 */
export function shrink(wasm, passes) {
  const module = decode(wasm);
  for (const name of passes) {
    if (!Object.hasOwn(PASSES, name)) throw new Error(`wasm-pack.toml names an unknown pass: ${name}`);
    PASSES[name](module);
    removeUnreachable(module);
  }
  shortenImports(module);
  module.sections = module.sections.filter(({ name }) => name === undefined);
  const result = encode(module);
  if (!WebAssembly.validate(new Uint8Array(result))) throw new Error("scripts/shrink produced an invalid module");
  return result;
}
