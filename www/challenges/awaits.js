// @ts-check
// Finds out whether a test failed because of a forgotten `await`. The source only suggests suspects, since a call that is
// not awaited can be correct. A suspect is blamed if the test turns out differently once it is awaited.
import { enclosingFunction, nodesOf, positionAt } from "../code/syntax.js";

/** @import { SyntaxNode } from "../code/syntax.js" */
/** @import { Failure } from "./failure.js" */
/** @typedef {{ node: SyntaxNode, name: string, isUsedAsValue: boolean }} Suspect */

/** Each suspect can cost one more run of the test. */
const MAX_SUSPECTS = 10;
const PROMISE_METHODS = /^(?:then|catch|finally)$/;
/** The client's methods that return something to call further methods on. */
const BUILDERS = /^(?:multi|pipeline|binary|client|script|scanIterator)$/;
const VALUE_USES =
  /^(?:(?:Binary|Unary|Member|Conditional)Expression|(?:If|While|Do|Switch)Statement|For(?:Of)?Spec|Interpolation|Spread)$/;
/** Other functions may expect a promise. */
const VALUE_FUNCTIONS = ["redis", "Number", "String", "Boolean", "parseInt", "parseFloat", "JSON", "Math"];

/**
 * Returns the largest expression that can have a node's value, such as `(a ?? node)`.
 * @param {SyntaxNode} node
 * @returns {SyntaxNode}
 */
function outermost(node) {
  const parent = /** @type {SyntaxNode} */ (node.parent);
  const isAlternative = node.prevSibling?.name === "LogicOp" && parent.name !== "UnaryExpression";
  return isAlternative || parent.name === "ParenthesizedExpression" ? outermost(parent) : node;
}

/** @param {SyntaxNode} node */
const userOf = (node) => /** @type {SyntaxNode} */ (outermost(node).parent);

/**
 * Returns the start of a chain, such as `redis` in `redis.multi().exec()`.
 * @param {SyntaxNode} node
 * @returns {SyntaxNode}
 */
function rootOf(node) {
  if (node.name === "NewExpression") return node.getChild("VariableName") ?? node;
  return /^(?:Call|Member)Expression$/.test(node.name) && node.firstChild ? rootOf(node.firstChild) : node;
}

/**
 * Lists the calls that may return a promise which nothing waits for.
 * @param {string} source
 * @param {string[]} services
 */
function findSuspects(source, services) {
  const nodes = nodesOf(source);
  const text = (/** @type {SyntaxNode | null | undefined} */ node) => (node ? source.slice(node.from, node.to) : "");
  const lastName = (/** @type {SyntaxNode | null} */ member) => text(member?.getChild("PropertyName"));
  // Calls of the learner's own functions and variables can return promises too.
  const roots = new Set(["redis", "connect", "sleep", "Promise", ...services]);
  for (const node of nodes) {
    if (node.name !== "VariableDefinition") continue;
    const value = node.nextSibling?.name === "Equals" ? node.nextSibling.nextSibling : node.parent;
    if (value && (/Function/.test(value.name) || roots.has(text(rootOf(value))))) roots.add(text(node));
  }

  /** @param {SyntaxNode} node */
  function isWaitedFor(node) {
    const user = userOf(node);
    if (user.name === "MemberExpression") return PROMISE_METHODS.test(lastName(user));
    return user.name === "AwaitExpression" || user.name === "ArrayExpression" || user.name === "ArrowFunction";
  }

  /** @param {SyntaxNode} node */
  function isValue(node) {
    const user = userOf(node);
    if (user.name === "ArgList")
      return [...VALUE_FUNCTIONS, ...services].includes(text(rootOf(user.prevSibling ?? user)));
    return VALUE_USES.test(user.name) || node.prevSibling?.prevSibling?.name === "ArrayPattern";
  }

  /** @param {SyntaxNode} node The expression itself, or the uses of the variable that it is assigned to. */
  function usesOf(node) {
    const { prevSibling } = outermost(node);
    const target = prevSibling?.name === "Equals" ? prevSibling.prevSibling : null;
    if (!target?.name.startsWith("Variable")) return [node];
    const end = enclosingFunction(node)?.to ?? source.length;
    const isUse = (/** @type {SyntaxNode} */ one) => one.name === "VariableName" && text(one) === text(target);
    return [node, ...nodes.filter((one) => one.from >= node.to && one.to <= end && isUse(one))];
  }

  /** @type {Suspect[]} */
  const suspects = [];
  for (const node of nodes) {
    const root = text(rootOf(node));
    if (!/^(?:Call|New)Expression$/.test(node.name) || !roots.has(root)) continue;
    const callee = node.firstChild;
    const method = lastName(callee);
    const isChained = node.parent?.name === "MemberExpression";
    if (BUILDERS.test(method) || (isChained && text(callee) !== `redis.${method}`)) continue;
    const uses = usesOf(node);
    if (uses.some(isWaitedFor)) continue;
    const name = node.name === "NewExpression" ? `new ${root}` : method ? `${root}.${method}` : root;
    const isLongChain = method && text(callee) !== name;
    const shown = !isLongChain ? name : PROMISE_METHODS.test(method) ? root : method;
    suspects.push({ node, name: `${shown}()`, isUsedAsValue: uses.some(isValue) });
  }
  return suspects.slice(0, MAX_SUSPECTS);
}

/**
 * @param {string} source
 * @param {Suspect[]} suspects
 */
function withAwaits(source, suspects) {
  /** @type {Map<number, string>} */
  const insertions = new Map();
  for (const { node } of suspects) {
    const isChained = node.parent?.name === "MemberExpression";
    insertions.set(node.from, isChained ? "(await " : " await ");
    if (isChained) insertions.set(node.to, ")");
    const owner = enclosingFunction(node);
    if (owner && !owner.getChild("async")) insertions.set(owner.from, "async ");
  }
  return [...insertions]
    .sort(([a], [b]) => b - a)
    .reduce((text, [at, inserted]) => text.slice(0, at) + inserted + text.slice(at), source);
}

/**
 * Returns the cause of a failure if it is a forgotten `await`.
 * @param {string} source
 * @param {string[]} services
 * @param {Failure} failure
 * @param {(source: string) => Promise<Failure | undefined>} retest Runs the failed test on other code.
 */
export async function blameAwait(source, services, failure, retest) {
  /** @param {Suspect[]} suspects */
  async function matter(suspects) {
    if (suspects.length === 0) return false;
    const other = await retest(withAwaits(source, suspects));
    // The code may have a second bug. A promise in place of a value is then still wrong, if it has any effect.
    return !other || (other.message !== failure.message && suspects.every(({ isUsedAsValue }) => isUsedAsValue));
  }

  const all = findSuspects(source, services);
  const values = all.filter(({ isUsedAsValue }) => isUsedAsValue);
  let blamed = (await matter(values)) ? values : all.length > values.length && (await matter(all)) ? all : [];
  for (const suspect of blamed.toReversed()) {
    const others = blamed.filter((one) => one !== suspect);
    if (await matter(others)) blamed = others;
  }
  if (blamed.length === 0) return undefined;
  const calls = blamed.map(({ node, name }) => `${name} (line ${positionAt(source, node.from).line})`);
  const effect = blamed.some(({ isUsedAsValue }) => isUsedAsValue)
    ? "the code uses a promise in place of the result"
    : "the code continues before the call has finished";
  return `${new Intl.ListFormat("en").format(calls)} ${calls.length > 1 ? "are" : "is"} not awaited, so ${effect}.`;
}
