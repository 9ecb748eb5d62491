// @ts-check
// Real HTML and JSON for benchmarks: the command reference, and the table that it is built from.
import { readFileSync } from "node:fs";

/** @param {string} path */
const read = (path) => readFileSync(new URL(`../../${path}`, import.meta.url), "utf8");

/**
 * Replaces the words "the" and "of" with Japanese ones, so that most of the text stays ASCII, as markup does.
 * @param {string} text
 */
const withJapanese = (text) => text.replaceAll(" the ", " その ").replaceAll(" of ", " の ");

/**
 * A part of the reference page that has about this many bytes.
 * @param {number} bytes
 */
export function html(bytes, { isAscii = true } = {}) {
  const page = read("dist/site/reference.html").replace(/[^\0-\x7f]/g, "");
  const middle = page.slice(page.length >> 1);
  return Buffer.from(isAscii ? middle : withJapanese(middle))
    .toString("utf8", 0, bytes)
    .replace(/\ufffd$/, "");
}

/**
 * An array of command descriptions that has at least this many bytes.
 * @param {number} bytes
 */
export function json(bytes, { isAscii = true } = {}) {
  const commands = JSON.parse(read("js/generated/commands.json"));
  let count = 1;
  while (count < commands.length && JSON.stringify(commands.slice(0, count)).length < bytes) count++;
  const text = JSON.stringify(commands.slice(0, count));
  return isAscii ? text : withJapanese(text);
}
