// Names for the state that an isolate keeps for all of its limiters. They do not keep a client alive.

const serials = new WeakMap<object, number>();
let lastSerial = 0;

/** Returns a string that is equal for equal parts. Objects are compared by identity. */
export function nameOf(...parts: readonly (string | number | object)[]): string {
  // Unlike a template, this copies a key, which may be a slice that retains a much longer string.
  return JSON.stringify(parts.map((part) => (typeof part === "object" ? serialOf(part) : part)));
}

function serialOf(object: object): number {
  if (!serials.has(object)) serials.set(object, ++lastSerial);
  return serials.get(object)!;
}
