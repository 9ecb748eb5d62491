// @ts-check
// A linearizability checker: Wing and Gong's search, with Lowe's cache of visited configurations. Linearizability is
// a local property, so callers check the history of each independent object separately.

/**
 * @typedef {object} Operation
 * @property {string} name
 * @property {any} [input]
 * @property {unknown} [output]
 * @property {number} start When it was invoked.
 * @property {number} end When it returned, or Infinity if its outcome is unknown. It may then take effect at any time
 *   after `start`, or never.
 * @property {{ clock: string, start: number, end: number }} [local] The same interval on an exact clock that only some
 *   operations share. It orders those that `start` and `end` are too coarse to order.
 */

/**
 * A sequential specification. States and outputs are JSON data.
 * @typedef {object} Model
 * @property {any} initial
 * @property {(state: any, operation: Operation) => { state: any, output: unknown }[]} step Every allowed outcome.
 * @property {(operation: Operation) => boolean} [isRead] Whether an operation with this output leaves every state
 *   unchanged. The search does not branch on such operations, so many of them can overlap.
 */

/** Beyond this, the search throws rather than exhaust the memory. */
const MAX_CONFIGURATIONS = 2_000_000;

/**
 * Searches for an order of the operations that respects real time, and in which the model returns their outputs.
 * @param {Model} model
 * @param {Operation[]} history
 * @returns {{ state: unknown, candidates: Operation[] } | null} null if there is such an order. Otherwise, the state
 *   after the longest valid prefix, and the operations of which none can be next.
 */
export function findViolation(model, history) {
  const operations = history.toSorted((a, b) => a.start - b.start);
  const visited = new Set();
  // Operations are numbered by their start. Those that are already in the order are all before `next`, except for
  // the `pending` ones.
  const stack = [{ state: model.initial, next: 0, pending: /** @type {number[]} */ ([]), depth: 0 }];
  let deepest = { depth: -1, state: model.initial, candidates: /** @type {Operation[]} */ ([]) };

  for (let configuration; (configuration = stack.pop());) {
    const { state, depth } = configuration;
    let { next } = configuration;
    // An operation can be next only if it started before every remaining one ended.
    const pending = [...configuration.pending];
    let firstEnd = Math.min(...pending.map((index) => operations[index].end));
    for (; next < operations.length && operations[next].start <= firstEnd; next++) {
      pending.push(next);
      firstEnd = Math.min(firstEnd, operations[next].end);
    }
    if (firstEnd === Infinity) return null;

    const id = JSON.stringify([state, next, pending]);
    if (visited.has(id)) continue;
    if (visited.add(id).size > MAX_CONFIGURATIONS) throw new Error("The history is too concurrent to check");
    if (depth > deepest.depth) deepest = { depth, state, candidates: pending.map((index) => operations[index]) };

    const ready = readyAmong(operations, pending);
    // A read that is valid now can go first in any order of the remaining operations.
    const reads = new Set(ready.filter((index) => isValidRead(model, state, operations[index])));
    if (reads.size > 0) {
      stack.push({ state, next, pending: pending.filter((index) => !reads.has(index)), depth: depth + reads.size });
      continue;
    }

    // The stack is popped from the end, so the operation that returned first is tried first.
    for (const index of ready.toSorted((a, b) => operations[b].end - operations[a].end || 0)) {
      const operation = operations[index];
      const isKnown = operation.end !== Infinity;
      for (const outcome of model.step(state, operation)) {
        if (isKnown ? !isEqual(outcome.output, operation.output) : isEqual(outcome.state, state)) continue;
        const rest = pending.filter((other) => other !== index);
        stack.push({ state: outcome.state, next, pending: rest, depth: depth + Number(isKnown) });
      }
    }
  }
  return { state: deepest.state, candidates: deepest.candidates };
}

/**
 * Returns the pending operations that no other one precedes on a local clock. Equal operations with an unknown outcome
 * are interchangeable, so only the first of them is returned.
 * @param {Operation[]} operations
 * @param {number[]} pending
 */
function readyAmong(operations, pending) {
  /** @type {Map<string, number>} */
  const firstEnds = new Map();
  for (const index of pending) {
    const { local } = operations[index];
    if (local) firstEnds.set(local.clock, Math.min(local.end, firstEnds.get(local.clock) ?? Infinity));
  }
  const unknown = new Set();
  return pending.filter((index) => {
    const { local, name, input, end } = operations[index];
    if (local && local.start > (firstEnds.get(local.clock) ?? Infinity)) return false;
    if (end !== Infinity) return true;
    const id = JSON.stringify([name, input]);
    return !unknown.has(id) && unknown.add(id);
  });
}

/** @type {(model: Model, state: unknown, operation: Operation) => boolean} */
const isValidRead = (model, state, operation) =>
  Boolean(model.isRead?.(operation)) &&
  model.step(state, operation).some(({ output }) => isEqual(output, operation.output));

/** @type {(a: unknown, b: unknown) => boolean} */
const isEqual = (a, b) => JSON.stringify(a) === JSON.stringify(b);
