// @ts-check
// Draws a JSON document as a collapsible tree. Branches are built when they open, so a large document costs one parse.
import { guard } from "lit-html/directives/guard.js";
import { plural, truncate } from "./format.js";

/** The type that `TYPE` returns for a JSON document. */
export const JSON_TYPE = "ReJSON-RL";

/** Larger documents are not read for the list of keys, which is redrawn often. */
export const MAX_PREVIEW_DOCUMENT_BYTES = 65_536;

/** Longer lists of members are divided into ranges. */
const RANGE_SIZE = 100;

/**
 * A scalar keeps its source text, because `JSON.parse` rounds large integers, drops `.0` and reorders numeric names.
 * @typedef {{ name: string, text: string, members?: Node[] }} Node `name` is an index or a quoted string.
 */

/** @type {(text: string, start: number) => number} */
function endOfString(text, start) {
  let at = start + 1;
  while (at < text.length && text[at] !== '"') at += text[at] === "\\" ? 2 : 1;
  return at + 1;
}

/**
 * Parses the valid JSON that a server returned.
 * @param {string} text
 * @returns {Node}
 */
export function parseTree(text) {
  /** @type {(Node & { members: Node[] })[]} */
  const parents = [{ name: "", text: "[", members: [] }];
  const tokens = /[[\]{}"]|[^\s,:[\]{}"]+/g;
  let name;
  for (let match = tokens.exec(text); match; match = tokens.exec(text)) {
    const parent = parents[parents.length - 1];
    if (match[0] === '"') tokens.lastIndex = endOfString(text, match.index);
    const token = text.slice(match.index, tokens.lastIndex);
    if (token === "]" || token === "}") parents.pop();
    else if (parent.text === "{" && name === undefined) name = token;
    else {
      const node = { name: name ?? String(parent.members.length), text: token };
      parent.members.push(node);
      if (token === "[" || token === "{") parents.push(Object.assign(node, { members: [] }));
      name = undefined;
    }
  }
  return { ...parents[0].members[0], name: "$" };
}

/** @param {string} name */
const unquoted = (name) => /^"([A-Za-z_]\w*)"$/.exec(name)?.[1];

/** @type {(parent: string, name: string) => string} */
const pathOf = (parent, name) =>
  name === "$" ? name : unquoted(name) ? `${parent}.${unquoted(name)}` : `${parent}[${name}]`;

/** @type {(tag: string, properties: object, ...children: (Element | string)[]) => HTMLElement} */
function create(tag, properties, ...children) {
  const element = Object.assign(document.createElement(tag), properties);
  element.append(...children);
  return element;
}

/**
 * @typedef {object} Limits
 * @property {number} rows How many more rows may be open initially.
 * @property {number} length The number of characters at which names and values are cut off.
 */

/** @type {(summary: HTMLElement, rows: number, limits: Limits, draw: () => HTMLElement[]) => HTMLElement} */
function branch(summary, rows, limits, draw) {
  const open = rows <= limits.rows;
  const details = create("details", { open }, summary);
  if (open) {
    limits.rows -= rows;
    details.append(...draw());
  } else details.addEventListener("toggle", () => details.append(...draw()), { once: true });
  return details;
}

/** @param {number} count */
function rangeSize(count) {
  let size = 1;
  while (count > size * RANGE_SIZE) size *= RANGE_SIZE;
  return size;
}

/** @param {number} count */
const rowsFor = (count) => Math.ceil(count / rangeSize(count));

/** @type {(members: Node[], start: number, end: number, path: string, limits: Limits) => HTMLElement[]} */
function drawMembers(members, start, end, path, limits) {
  const size = rangeSize(end - start);
  return Array.from({ length: rowsFor(end - start) }, (_, row) => {
    const from = start + row * size;
    const to = Math.min(from + size, end);
    if (size === 1) return drawNode(members[from], path, limits);
    const summary = create("summary", {}, create("em", {}, `${from} … ${to - 1}`));
    return branch(summary, rowsFor(to - from), limits, () => drawMembers(members, from, to, path, limits));
  });
}

/** @type {(node: Node, parent: string, limits: Limits) => HTMLElement} */
function drawNode({ name, text, members }, parent, limits) {
  const title = pathOf(parent, name);
  const label = create("span", { className: "name" }, truncate(unquoted(name) ?? name, limits.length));
  if (!members?.length) {
    const value = members ? (text === "[" ? "[]" : "{}") : truncate(text, limits.length);
    return create("div", { title }, label, " ", create("span", { className: text[0] === '"' ? "" : "literal" }, value));
  }
  const size = text === "[" ? `[${plural(members.length, "element")}]` : `{${plural(members.length, "member")}}`;
  const summary = create("summary", { title }, label, " ", create("em", {}, size));
  return branch(summary, rowsFor(members.length), limits, () => drawMembers(members, 0, members.length, title, limits));
}

/**
 * Returns a template value that is rebuilt only when the document changes, so that open branches stay open.
 * @param {string} text
 * @param {Limits} limits
 */
export const jsonTree = (text, limits) =>
  guard([text], () => create("div", { className: "json-tree" }, drawNode(parseTree(text), "", { ...limits })));
