// @ts-check
// Rewrites a release build so that it is smaller after compression. A pass must save at least 2% of the gzipped engine:
// tests/bench/README.md lists the savings.
import { orderBySimilarity } from "./layout.mjs";
import { allocateLocals } from "./locals.mjs";
import { decode, encode } from "./module.mjs";

/**
 * @param {Buffer} wasm wasm-bindgen's output
 * @returns {Buffer} the module without custom sections, and therefore without function names
 */
export function shrink(wasm) {
  const module = decode(wasm);
  allocateLocals(module);
  orderBySimilarity(module);
  module.sections = module.sections.filter(({ name }) => name === undefined);
  const result = encode(module);
  if (!WebAssembly.validate(new Uint8Array(result))) throw new Error("scripts/shrink produced an invalid module");
  return result;
}
