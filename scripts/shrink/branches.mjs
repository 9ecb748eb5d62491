// @ts-check
// Rewrites blocks that are left by a conditional branch as `if` and `else`, which are shorter and which LLVM never emits.
// The control flow and the order of the code stay the same. As in all of LLVM's output, a `br_if` must have nothing but its
// condition on the block's stack.
import { OP, plain } from "./module.mjs";

/** @typedef {import("./module.mjs").Module} Module */
/** @typedef {import("./module.mjs").Instruction} Instruction */

/**
 * @typedef {object} Node
 * @property {Instruction} instruction
 * @property {Node[]} [body] of `block`, `loop` and `if`, without the `end`
 * @property {Node[]} [targets] of a branch
 * @property {number} uses the number of branches to this node
 */

/** The type of a block without parameters and results. */
const EMPTY_TYPE = 0x40;
/** The opcodes of opposite `i32` comparisons: eq and ne, then lt and ge, and gt and le, both signed and unsigned. */
const OPPOSITE_I32 = [
  [0x46, 0x47],
  [0x48, 0x4e],
  [0x49, 0x4f],
  [0x4a, 0x4c],
  [0x4b, 0x4d],
];
/** The `i64` comparisons follow in the same order. Comparisons of floats have no opposites, because of NaN. */
const OPPOSITES = new Map(
  [...OPPOSITE_I32, ...OPPOSITE_I32.map((pair) => pair.map((op) => op + 11))].flatMap(([a, b]) => [
    [a, b],
    [b, a],
  ]),
);

/** @param {Module} module */
export function introduceIfs({ functions }) {
  for (const func of functions) {
    const root = parse(func.code);
    func.code = [];
    emit(root.body ?? [], [root], func.code);
    func.code.push(plain(OP.end));
  }
}

/**
 * @param {Instruction[]} code
 * @returns {Node} the block that is the function's body
 */
function parse(code) {
  /** @type {Node} */
  const root = { instruction: plain(OP.block), body: [], uses: 0 };
  const open = [root];
  for (const instruction of code) {
    if (instruction.op === OP.end) {
      open.pop();
      continue;
    }
    /** @type {Node} */
    const node = { instruction, targets: instruction.depths?.map((depth) => open[open.length - 1 - depth]), uses: 0 };
    for (const target of node.targets ?? []) target.uses += 1;
    open[open.length - 1].body?.push(node);
    if (instruction.op >= OP.block && instruction.op <= OP.if) open.push(Object.assign(node, { body: [] }));
  }
  return root;
}

const isSimpleBlock = (/** @type {Node} */ { instruction: { op, bytes } }) =>
  op === OP.block && bytes?.[1] === EMPTY_TYPE;

/**
 * Matches `block <condition> br_if 0 <consequent> end`, where the condition has no control flow.
 * @param {Node} node
 * @returns {{ condition: Node[], consequent: Node[], alternate?: Node[] } | undefined}
 */
function matchIf(node) {
  if (!node.body || !isSimpleBlock(node)) return undefined;
  const at = node.body.findIndex(({ body, targets }) => body ?? targets);
  const branch = node.body[at];
  if (branch?.instruction.op !== OP.brIf || branch.targets?.[0] !== node) return undefined;
  return { condition: node.body.slice(0, at), consequent: node.body.slice(at + 1) };
}

/**
 * Matches `block block <condition> br_if 0 <consequent> br 1 end <alternate> end`, with no other branch to the inner block.
 * @param {Node} node
 */
function matchIfElse(node) {
  const [inner, ...alternate] = node.body ?? [];
  const match = isSimpleBlock(node) && inner?.uses === 1 ? matchIf(inner) : undefined;
  const last = match?.consequent.pop();
  return match && last?.instruction.op === OP.br && last.targets?.[0] === node ? { ...match, alternate } : undefined;
}

/**
 * Negates the condition that `code` leaves on the stack.
 * @param {Instruction[]} code
 */
function negate(code) {
  const { op } = code[code.length - 1];
  const opposite = OPPOSITES.get(op);
  if (opposite || op === OP.eqz) code.pop();
  if (op !== OP.eqz) code.push(plain(opposite ?? OP.eqz));
}

/**
 * @param {Node[]} nodes
 * @param {Node[]} open the enclosing blocks, outermost first
 * @param {Instruction[]} code receives the instructions
 */
function emit(nodes, open, code) {
  for (const node of nodes) {
    const { instruction, body, targets } = node;
    const match = matchIfElse(node) ?? matchIf(node);
    if (match) {
      emit(match.condition, open, code);
      negate(code);
      code.push({ op: OP.if, bytes: [OP.if, EMPTY_TYPE] });
    } else {
      if (targets) instruction.depths = targets.map((target) => open.length - 1 - open.lastIndexOf(target));
      code.push(instruction);
    }
    if (!body) continue;
    open.push(node);
    emit(match?.consequent ?? body, open, code);
    if (match?.alternate) {
      code.push(plain(OP.else));
      emit(match.alternate, open, code);
    }
    open.pop();
    code.push(plain(OP.end));
  }
}
