// Compares values by content, so that reading an unchanged value again does not cause a render.

/** Deeper values may be cyclic. They count as different, which only costs a render. */
const MAX_DEPTH = 32;

export function isEqual(a: unknown, b: unknown, depth = 0): boolean {
  if (Object.is(a, b)) return true;
  if (typeof a !== "object" || typeof b !== "object" || !a || !b || depth > MAX_DEPTH) return false;
  const [left, right] = [contentsOf(a), contentsOf(b)];
  if (!left || !right || left.length !== right.length || prototypeOf(a) !== prototypeOf(b)) return false;
  for (let at = 0; at < left.length; at++) if (!isEqual(left[at], right[at], depth + 1)) return false;
  return true;
}

const prototypeOf = (value: object): unknown => Object.getPrototypeOf(value) ?? Object.prototype;

/** Returns undefined for objects that may have hidden state. */
function contentsOf(value: object): ArrayLike<unknown> | undefined {
  if (Array.isArray(value) || value instanceof Uint8Array) return value;
  if (value instanceof Date) return [value.getTime()];
  if (value instanceof Map || value instanceof Set) return [...value];
  return prototypeOf(value) === Object.prototype ? Object.entries(value) : undefined;
}
