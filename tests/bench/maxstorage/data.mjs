// The keys and values of the `maxstorage` benchmark. This file runs in Node and in workerd.

export const VALUE_BYTES = 20 << 10;

export const keyOf = (index) => `key:${String(index).padStart(8, "0")}`;

/** Visits every index below `keys` in a scattered order. */
export const scattered = (step, keys) => (step * 7_919) % keys;

/** ASCII strings that do not compress well. */
const VALUES = Array.from({ length: 101 }, (_, seed) => {
  let state = seed + 1;
  const next = () => 48 + ((state = (state * 48_271) % 0x7fffffff) % 75);
  return String.fromCharCode(...Array.from({ length: VALUE_BYTES }, next));
});

export const valueOf = (index) => VALUES[index % VALUES.length];
