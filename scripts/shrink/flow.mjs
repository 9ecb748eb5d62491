// @ts-check
// Finds the variables of a function. The compiler reuses one local for many unrelated values; a variable is a group of
// assignments together with the reads that they can reach.
import { OP } from "./module.mjs";

/** @typedef {import("./module.mjs").Func} Func */
/** @typedef {import("./module.mjs").Instruction} Instruction */

/**
 * @typedef {object} Variable
 * @property {number} type
 * @property {Instruction[]} accesses
 * @property {Set<Variable>} conflicts the variables that cannot share its local
 * @property {number} [initial] the local whose value on entry it may read: a parameter, or zero
 *
 * @typedef {object} BasicBlock
 * @property {Instruction[]} accesses
 * @property {BasicBlock[]} successors
 * @property {Set<number>} live the locals that may be read before they are assigned, from the start of the block
 */

/**
 * @param {Instruction[]} code
 * @returns {BasicBlock[]} in the order of the code
 */
function basicBlocks(code) {
  /** @returns {BasicBlock} */
  const create = () => ({ accesses: [], successors: [], live: new Set() });
  let current = create();
  const blocks = [current];
  const start = (/** @type {BasicBlock} */ next, /** @type {boolean} */ fallsThrough) => {
    if (fallsThrough) current.successors.push(next);
    blocks.push((current = next));
  };
  /** @type {{ op: number, target: BasicBlock, otherwise?: BasicBlock }[]} */
  const open = [{ op: OP.block, target: create() }];
  for (const instruction of code) {
    const { op, local, depths } = instruction;
    const innermost = open[open.length - 1];
    if (local !== undefined) {
      current.accesses.push(instruction);
    } else if (op === OP.block || op === OP.loop) {
      const target = create();
      open.push({ op, target });
      if (op === OP.loop) start(target, true);
    } else if (op === OP.if) {
      const otherwise = create();
      open.push({ op, target: create(), otherwise });
      current.successors.push(otherwise);
      start(create(), true);
    } else if (op === OP.else || op === OP.end) {
      if (innermost.otherwise) {
        current.successors.push(innermost.target);
        start(innermost.otherwise, false);
        innermost.otherwise = undefined;
      }
      if (op === OP.end && open.pop()?.op !== OP.loop) start(innermost.target, true);
    } else if (depths || op === OP.return || op === OP.unreachable) {
      for (const depth of new Set(depths)) current.successors.push(open[open.length - 1 - depth].target);
      start(create(), op === OP.brIf);
    }
  }
  return blocks;
}

/** @param {BasicBlock[]} blocks */
function computeLiveness(blocks) {
  for (let hasChanged = true; hasChanged;) {
    hasChanged = false;
    for (const block of [...blocks].reverse()) {
      const live = new Set(block.successors.flatMap((next) => [...next.live]));
      for (const { op, local = 0 } of [...block.accesses].reverse()) {
        if (op === OP.get) live.add(local);
        else live.delete(local);
      }
      hasChanged ||= live.size > block.live.size;
      block.live = live;
    }
  }
}

/**
 * @param {Func} func
 * @returns {Variable[]} in the order of their first access
 */
export function findVariables({ type, locals, code }) {
  const types = [...type.params, ...locals];
  const blocks = basicBlocks(code);
  computeLiveness(blocks);

  // Each assignment and each local that is live at the start of a block is a node of a disjoint-set forest.
  /** @type {number[]} */
  const parents = [];
  const createNode = () => parents.push(parents.length) - 1;
  const root = (node = 0) => {
    while (parents[node] !== node) node = parents[node] = parents[parents[node]];
    return node;
  };
  const entries = new Map(
    blocks.map((block) => [block, new Map([...block.live].map((local) => [local, createNode()]))]),
  );
  /** @type {Map<Instruction, number | undefined>} */
  const nodes = new Map();
  for (const block of blocks) {
    const latest = new Map(entries.get(block));
    for (const access of block.accesses) {
      const { op, local = 0 } = access;
      if (op !== OP.get) latest.set(local, createNode());
      nodes.set(access, latest.get(local));
    }
    for (const next of block.successors) {
      for (const [local, node] of entries.get(next) ?? []) parents[root(node)] = root(latest.get(local));
    }
  }

  /** @type {Map<number, Variable>} */
  const variables = new Map();
  const variableOf = (/** @type {number | undefined} */ node, local = 0) => {
    let variable = variables.get(root(node));
    if (!variable) variables.set(root(node), (variable = { type: types[local], accesses: [], conflicts: new Set() }));
    return variable;
  };
  const liveAt = (/** @type {BasicBlock} */ block) =>
    [...(entries.get(block) ?? [])].map(([local, node]) => variableOf(node, local));
  for (const [access, node] of nodes) variableOf(node, access.local).accesses.push(access);
  for (const [local, node] of entries.get(blocks[0]) ?? []) {
    const variable = variableOf(node, local);
    variable.initial = local;
    for (const other of liveAt(blocks[0])) variable.conflicts.add(other);
  }
  for (const block of blocks) {
    const live = new Set(block.successors.flatMap(liveAt));
    for (const access of [...block.accesses].reverse()) {
      const variable = variableOf(nodes.get(access));
      if (access.op === OP.get) {
        live.add(variable);
        continue;
      }
      live.delete(variable);
      for (const other of live) {
        variable.conflicts.add(other);
        other.conflicts.add(variable);
      }
    }
  }
  return [...variables.values()];
}
