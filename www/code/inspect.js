// @ts-check
// Formats the values and errors of a learner's code as text.

const MAX_DEPTH = 5;
const MAX_ITEMS = 100;
/** The lines that the function constructor and runtime.js put before the source. */
const WRAPPER_LINES = 2;

/**
 * @param {unknown} value
 * @param {unknown[]} [parents]
 * @returns {string}
 */
export function inspect(value, parents = []) {
  if (typeof value === "string") return JSON.stringify(value);
  if (typeof value === "function") return `[Function ${value.name}]`;
  if (value instanceof Promise) return "Promise (use await to get its value)";
  if (value instanceof Date) return String(value.toJSON());
  if (typeof value !== "object" || value === null || value instanceof Error || value instanceof RegExp)
    return String(value);
  if (parents.length >= MAX_DEPTH || parents.includes(value)) return "…";
  const isList = Symbol.iterator in value;
  const parts = [];
  for (const item of isList ? /** @type {Iterable<any>} */ (value) : Object.entries(value)) {
    if (parts.length === MAX_ITEMS) {
      parts.push("…");
      break;
    }
    parts.push(`${isList ? "" : `${item[0]}: `}${inspect(isList ? item : item[1], [...parents, value])}`);
  }
  return isList ? `[${parts.join(", ")}]` : `{${parts.join(", ")}}`;
}

/**
 * Returns " (line 3)" if the error's stack passes through the learner's code, and otherwise an empty string.
 * @param {unknown} error
 */
export function lineOf(error) {
  const line = error instanceof Error && /learner-code:(\d+)/.exec(error.stack ?? "")?.[1];
  return line ? ` (line ${Number(line) - WRAPPER_LINES})` : "";
}

/** @param {unknown} error */
export const describeError = (error) => `${inspect(error)}${lineOf(error)}`;
