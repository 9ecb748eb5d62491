// The history of one round of tests/soak/tabs.test.mjs, and its check for linearizability. Each key is checked separately.
//
// Pages are compared by Date.now(). They all read it from the system clock, whereas `performance.timeOrigin` has another
// error in each page. Operations of the same page are also ordered exactly, by its logical clock.
//
// A round has one clearing, which is an operation on every key. It takes effect between its start and the first
// `onCleared`. A write takes effect in the generation that its page knew when it was called, or not at all. A read may
// also see a later generation.
import { findViolation } from "../deno/checker.mjs";

/** Browsers round Date.now() up or down by less than 1 ms, so only readings that differ by more than this are ordered. */
const CLOCK_SLACK_MS = 1;
/** How much of a key's history is printed before a violation. */
const CONTEXT_OPERATIONS = 12;

/** Each returns the new value and the output. */
const APPLY = {
  get: (value) => [value, value],
  incr: (count) => [count + 1, count + 1],
  incrTwice: (count) => [count + 2, [count + 1, count + 2]],
  swap: (previous, value) => [value, previous],
  push: (list, value) => [[...list, value], list.length + 1],
  pop: (list) => [list.slice(1), list[0] ?? null],
};
const EMPTY = { counter: 0, register: null, list: [], filler: null };

/** A pop that finds nothing is repeated after a clearing, like a read. */
const isRead = ({ name, output }) => name === "get" || (name === "pop" && output === null);

/** @returns {import("../deno/checker.mjs").Model} */
function modelOf(key) {
  const empty = EMPTY[key.split(":")[0]];
  return {
    initial: { generation: 0, value: key === "filler" ? "intact" : empty },
    isRead,
    step({ generation, value }, operation) {
      const { name, input } = operation;
      if (name === "clear") return [{ state: { generation: generation + 1, value: empty }, output: undefined }];
      if (isRead(operation) ? generation < input.generation : generation !== input.generation) return [];
      const [next, output] = APPLY[name](value, input.value);
      return [{ state: { generation, value: next }, output: operation.isInferred ? undefined : output }];
    },
  };
}

const isAnswered = ({ end, error }) => end !== undefined && error === undefined;

/** Converts the records of one key for the checker, and settles the unknown outcomes that other replies reveal. */
function operationsOf(records) {
  const seenAt = new Map();
  for (const { output, end } of records.filter(isAnswered))
    for (const value of [output].flat())
      if (typeof value === "string") seenAt.set(value, Math.min(end, seenAt.get(value) ?? Infinity));

  return records.flatMap((record) => {
    const { name, generation, value, output, start } = record;
    const local = { clock: record.page, start: record.startTick, end: Infinity };
    const operation = { name, input: { generation, value }, start, end: Infinity, local, record };
    if (isAnswered(record))
      return { ...operation, output, end: record.end + CLOCK_SLACK_MS, local: { ...local, end: record.endTick } };
    // Values are unique, so a write ran if a reply contains its value.
    if (seenAt.has(value)) return { ...operation, end: seenAt.get(value) + CLOCK_SLACK_MS, isInferred: true };
    return name === "get" || name === "swap" ? [] : operation;
  });
}

export class History {
  /** The faults, and what the pages noted. */
  events = [];
  #records = new Map();
  #clearingStart = Infinity;
  #clockOffset = Date.now() - performance.now();

  get records() {
    return [...this.#records.values()];
  }

  /** Adds a page's report. Reports can arrive out of order, and a result replaces the record of the call. */
  add(json) {
    const { operations, events } = JSON.parse(json);
    this.events.push(...events);
    for (const record of operations) {
      const id = `${record.page} ${record.startTick}`;
      if (this.#records.get(id)?.end === undefined) this.#records.set(id, record);
    }
  }

  note(what, page) {
    this.events.push({ page, at: Date.now(), what });
  }

  beginClearing() {
    this.#clearingStart = Date.now();
  }

  /** Returns why an operation rejected. Only "left" and "cleared" are allowed. */
  causeOf({ error, wasLeft, generation, end }) {
    if (wasLeft) return "left";
    const isCleared = generation === 0 && end + CLOCK_SLACK_MS >= this.#clearingStart;
    return isCleared && error.startsWith("InterruptedError") ? "cleared" : `unexpected ${error.split(":")[0]}`;
  }

  /** Returns the events, one per line. */
  describeEvents() {
    const events = this.events.toSorted((a, b) => a.at - b.at);
    return events.map(({ at, page, what }) => `  ${at} ${page ?? "-"} ${what}`).join("\n");
  }

  /** Returns a description of each key whose history is not linearizable. */
  violations() {
    const byKey = new Map();
    for (const record of this.#records.values()) {
      if (!byKey.has(record.key)) byKey.set(record.key, []);
      byKey.get(record.key).push(record);
    }
    const clearedAt = Math.min(...this.events.filter(({ what }) => what === "cleared").map(({ at }) => at));
    const clear = { name: "clear", start: this.#clearingStart, end: clearedAt + CLOCK_SLACK_MS };
    const found = [];
    for (const [key, records] of byKey) {
      try {
        const violation = findViolation(modelOf(key), [...operationsOf(records), clear]);
        if (violation) found.push(describe(key, records, violation));
      } catch (error) {
        found.push(`${key} could not be checked: ${error.message}`);
      }
    }
    const step = Date.now() - performance.now() - this.#clockOffset;
    if (found.length > 0 && Math.abs(step) > 2) found.unshift(`The system clock moved by ${step} ms in this round`);
    return found;
  }
}

function describe(key, records, { state, candidates }) {
  const stuckAt = Math.min(...candidates.map(({ end }) => end));
  const stuck = new Set(candidates.map(({ record }) => record));
  const earlier = records.filter((record) => record.end <= stuckAt && !stuck.has(record)).sort((a, b) => a.end - b.end);
  const line = (record) => `  ${JSON.stringify(record)}`;
  return [
    `${key} is not linearizable at ${stuckAt}. After`,
    ...earlier.slice(-CONTEXT_OPERATIONS).map(line),
    `the state is ${JSON.stringify(state)}, and none of these can be next:`,
    ...candidates.slice(0, 2 * CONTEXT_OPERATIONS).map((operation) => line(operation.record ?? operation)),
  ].join("\n");
}
