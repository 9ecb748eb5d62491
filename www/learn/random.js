// @ts-check
// Seeded random numbers, for simulations that must be repeatable.

/**
 * Returns a replacement for Math.random(). Similar seeds give unrelated sequences.
 * @param {number} seed
 */
export function seededRandom(seed) {
  return () => {
    seed = (seed + 0x9e37_79b9) | 0;
    let bits = Math.imul(seed ^ (seed >>> 16), 0x85eb_ca6b);
    bits = Math.imul(bits ^ (bits >>> 13), 0xc2b2_ae35);
    return ((bits ^ (bits >>> 16)) >>> 0) / 2 ** 32;
  };
}
