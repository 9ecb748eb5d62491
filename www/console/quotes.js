// @ts-check
// Explains why the quotes of a typed line cannot be parsed.
import { splitLine } from "../../dist/resp/split.js";

/**
 * @param {string} line
 * @returns {string | undefined} Undefined if the quotes are valid.
 */
export function explainQuotes(line) {
  if (splitLine(line)) return undefined;
  if (/^[^']*\s"?(?:[[{][^']*|\$[^\s']*)"/.test(line) && /"\s*[:,\]})]/.test(line))
    return "Put single quotes around JSON, or around a path that contains double quotes, as in `'{\"items\":[]}'`.";
  if (/\w'\w/.test(line) && !line.includes('"'))
    return 'Put double quotes around a value that contains an apostrophe, as in `"it\'s"`.';
  const isPaired = !/["']/.test(line.replace(/"(?:\\.|[^"\\])*"|'[^']*'/g, ""));
  return isPaired
    ? "A closing quote must be followed by a space. If the value contains double quotes, put single quotes around it, and vice versa."
    : "A quote is missing. Every opening quote needs a closing one.";
}
