// @ts-check
// Reads a learner's source with the editor's parser, to give a syntax error its line and column.
import { javascriptLanguage } from "@codemirror/lang-javascript";

/** @typedef {ReturnType<typeof javascriptLanguage.parser.parse>["topNode"]} SyntaxNode */

const FUNCTIONS = ["FunctionDeclaration", "FunctionExpression", "ArrowFunction", "MethodDeclaration", "Property"];
/** @type {Record<string, string>} */
const CLOSERS = { "{": "}", "(": ")", "[": "]" };

/**
 * Returns all nodes of the syntax tree, in the order of the source.
 * @param {string} source
 */
export function nodesOf(source) {
  /** @type {SyntaxNode[]} */
  const nodes = [];
  javascriptLanguage.parser.parse(source).iterate({ enter: ({ node }) => void nodes.push(node) });
  return nodes;
}

/** @param {SyntaxNode} node */
export function enclosingFunction(node) {
  let { parent } = node;
  while (parent && !(FUNCTIONS.includes(parent.name) && parent.getChild("ParamList"))) parent = parent.parent;
  return parent;
}

/**
 * @param {string} source
 * @param {number} offset
 */
export function positionAt(source, offset) {
  const lines = source.slice(0, offset).split("\n");
  return { line: lines.length, column: lines[lines.length - 1].length + 1 };
}

/**
 * Returns the position that a message gives as "(line 3)" or "(line 3, column 7)".
 * @param {string} message
 */
export function positionIn(message) {
  const [, line, column = 1] = /\(line (\d+)(?:, column (\d+))?\)/.exec(message) ?? [];
  return line ? { line: Number(line), column: Number(column) } : undefined;
}

/**
 * The engine decides whether the source is valid, but does not say where it is not. The parser locates errors of
 * grammar. For the others, such as a repeated declaration, the worker has searched for the offset.
 * @param {string} source
 * @param {{ message: string, offset: number }} reported
 * @returns {{ message: string, offset: number }}
 */
function locate(source, { message, offset }) {
  const nodes = nodesOf(source);
  for (const node of nodes) {
    const isMisplacedAwait = node.name === "await" && enclosingFunction(node)?.getChild("async") === null;
    if (isMisplacedAwait) return { message: "await is only valid in an async function", offset: node.from };
    // The parser lets a string end with its line.
    const isOpenString = node.name === "String" && !/^(["'])(?:\\.|[^\\])*\1$/s.test(source.slice(node.from, node.to));
    if (isOpenString) return { message: "This string is never closed", offset: node.from };
    if (!node.type.isError) continue;
    const rest = source.slice(node.from).trimStart();
    if (node.parent?.name === "TemplateString") return { message: "This ` is never closed", offset: node.parent.from };
    const opener = Object.keys(CLOSERS).flatMap((name) => node.parent?.getChild(name) ?? [])[0];
    const isUnclosed = opener && !node.parent?.getChild(CLOSERS[opener.name]);
    if (isUnclosed && !rest) return { message: `This ${opener.name} is never closed`, offset: opener.from };
    if (!rest) return { message: "Unexpected end of the code", offset: source.trimEnd().length };
    // The engine's message for a surplus bracket describes the function that wraps the source.
    const isSurplus = /^[)\]}]/.test(rest) && node.parent?.name === "Script";
    return { message: isSurplus ? `Unexpected ${rest[0]}` : message, offset: source.length - rest.length };
  }
  return { message, offset: nodes.findLast(({ from }) => from <= offset)?.from ?? offset };
}

/**
 * @param {string} source
 * @param {{ message: string, offset: number }} reported
 */
export function syntaxError(source, reported) {
  const { message, offset } = locate(source, reported);
  const { line, column } = positionAt(source, offset);
  return new SyntaxError(`SyntaxError: ${message} (line ${line}, column ${column})`);
}
