// @ts-check
// The goal of a step: the state that its checks ask for, beside the present state.
import { NO_KEY, rowsOf, typeName, typeOf } from "./goal-rows.js";

/** @import { Checker } from "./check.js" */
/** @import { Cell, Reading, Row } from "./goal-rows.js" */
/** @import { Condition, Step } from "./lesson.js" */

/**
 * @typedef {{ label: Cell, now: Cell, goal: Cell, isMet: boolean }} Line
 *
 * @typedef {object} Section The lines about one key, or about a server or the application.
 * @property {string} [key]
 * @property {string} [server]
 * @property {string} [type]
 * @property {boolean} [isContested] Whether another client writes to the key during the step.
 * @property {Line[]} lines
 *
 * @typedef {{ sections: Section[], isMet: boolean, remainder?: string }} Comparison
 *   `remainder` says what is left to do if every line is met and the step is not solved.
 */

/** This many numbered keys that only have to exist are shown as one range. */
const MIN_KEYS_IN_RANGE = 4;

/** @type {Record<string, string>} */
const CONTROL_REMAINDERS = {
  wait: "The clock has not advanced yet.",
  kill: "The server has not crashed yet.",
  unplug: "The power has not been cut yet.",
  reprice: "The price has not changed yet.",
};

/** @param {Row} row */
const placeOf = ({ server, key }) => `${server ?? ""} ${key ?? ""}`;

/**
 * Joins the rows of a condition's alternatives. They fit in one row only if each is one fact about the same key.
 * @param {Row[][]} alternatives
 * @returns {Row[]}
 */
function joinAlternatives(alternatives) {
  if (alternatives.length === 1) return alternatives[0];
  const rows = alternatives.flat();
  if (alternatives.some(({ length }) => length !== 1) || new Set(rows.map(placeOf)).size > 1) return [];
  /** @type {Row["read"]} */
  const read = (checker) => {
    const readings = rows.map((row) => row.read(checker));
    return readings.find(({ isMet }) => isMet) ?? readings[0];
  };
  return [{ ...rows[0], goal: rows.map(({ goal }) => goal).join(", or "), read }];
}

/**
 * @param {Step} step
 * @returns {Row[]}
 */
function rowsOfStep({ checks, hidden, task }) {
  // If a check follows a value over time, its last state is an outcome that the learner should discover.
  const followed = checks.flat(2).flatMap((test) => (test.kind === "once" ? rowsOf(test) : []));
  const isOutcome = (/** @type {Row} */ row) =>
    followed.some((first) => placeOf(first) === placeOf(row) && (row.key || `${first.label}` === `${row.label}`));
  const isHidden = (/** @type {Row} */ row) =>
    [row.key, row.server, `${row.label}`].some((word) => word && hidden.includes(word));
  /** @param {Condition[number][number]} test */
  const shownRows = (test) => rowsOf(test).filter((row) => !isHidden(row) && (test.kind === "once" || !isOutcome(row)));
  const rows = checks.flatMap((condition) => joinAlternatives(condition.map((tests) => tests.flatMap(shownRows))));
  if (!/\bany value\b/.test(task)) return rows;
  return rows.flatMap((row) => {
    if (rows.some((other) => other !== row && placeOf(other) === placeOf(row) && other.kind !== "ttl")) return [row];
    if (row.kind === "exists" && row.goal !== NO_KEY) return [{ ...row, label: "value", goal: "any value" }];
    return row.kind === "ttl" && row.goal !== "no TTL" ? [anyValueRow(row), row] : [row];
  });
}

/**
 * Returns the row for the value of a key or field whose check asks only for a TTL.
 * @param {Row} ttl
 * @returns {Row}
 */
function anyValueRow(ttl) {
  const { field } = ttl;
  /** @type {Row["read"]} */
  const read = (checker) => {
    const { now, isAbsent } = ttl.read(checker);
    return { now: isAbsent ? now : "exists", isMet: !isAbsent, isAbsent };
  };
  return { ...ttl, kind: "exists", label: field ? [field] : "value", goal: "any value", read };
}

/**
 * Replaces runs of rows such as those of `user:1` to `user:12`, which ask the same of each key, with one row.
 * @param {Row[]} rows
 * @returns {Row[]}
 */
function joinRanges(rows) {
  const patternOf = (/** @type {Row} */ row) => `${row.kind} ${placeOf(row).replace(/\d+$/, "#")} ${row.goal}`;
  return rows.flatMap((row) => {
    const run = rows.filter((other) => patternOf(other) === patternOf(row));
    if (row.kind !== "exists" || run.length < MIN_KEYS_IN_RANGE) return [row];
    if (row !== run[0]) return [];
    /** @type {Row["read"]} */
    const read = (checker) => {
      const readings = run.map((one) => one.read(checker));
      const now = String(readings.filter(({ isAbsent }) => !isAbsent).length);
      return { now, isMet: readings.every(({ isMet }) => isMet) };
    };
    const goal = row.goal === NO_KEY ? "0" : `${run.length}${row.goal === "exists" ? "" : ", with any value"}`;
    return [{ ...row, key: `${row.key} … ${run.at(-1)?.key}`, label: "keys", goal, read }];
  });
}

/** The goal of one step. Create it when the step begins. */
export class Goal {
  /** @type {Map<Row, Reading>} Each row of the checks, with its reading when the step began. */
  initial;
  /** @type {Row[]} Leaves out the keys and settings that only have to stay as they are. */
  #shown;
  /** @type {Comparison | undefined} */
  #frozen;
  #step;

  /**
   * @param {Step} step
   * @param {Checker} checker
   */
  constructor(step, checker) {
    this.#step = step;
    this.checker = checker;
    const rows = joinRanges(rowsOfStep(step));
    this.initial = new Map(rows.map((row) => [row, row.read(checker)]));
    const unmet = rows.filter((row) => !this.initial.get(row)?.isMet);
    this.#shown = rows.filter((row) => unmet.some((one) => one === row || (row.key && placeOf(one) === placeOf(row))));
  }

  /** Whether choosing the data types is part of the task. */
  get hidesTypes() {
    return this.#step.hidden.includes("types");
  }

  /** Whether the goal shows data that is all as it should be. Measurements count only if it shows nothing else. */
  get isDataMet() {
    const { sections, isMet } = this.#compare();
    const keys = sections.filter(({ key }) => key);
    return keys.length > 0 ? keys.every(({ lines }) => lines.every((line) => line.isMet)) : isMet;
  }

  /** Stops following the state, because a step stays solved. */
  freeze() {
    this.#frozen = this.#compare();
  }

  /** @returns {Comparison} It has no sections if the step asks for no state that can be shown. */
  compare() {
    if (this.#frozen) return this.#frozen;
    const comparison = this.#compare();
    return comparison.isMet ? { ...comparison, remainder: this.#describeRemainder() } : comparison;
  }

  /** Returns the unmet tests of the nearest alternative of each check. Trials are left out, because they are slow. */
  unmetTests() {
    return this.#step.checks.flatMap((condition) =>
      condition
        .map((tests) => tests.filter((test) => test.kind !== "passes" && !this.checker.passes(test)))
        .reduce((nearest, tests) => (tests.length < nearest.length ? tests : nearest)),
    );
  }

  #describeRemainder() {
    const [test] = this.unmetTests();
    const control = test?.kind === "did" && CONTROL_REMAINDERS[test.name];
    if (control) return control;
    if (test?.kind === "got" && !test.not) return "The task also asks for a reply that you have not received yet.";
    const isAboutMethod = !test || ["saw", "ran", "got"].includes(test.kind);
    return isAboutMethod ? "How you get there also counts in this step." : "Another part of the task is still open.";
  }

  /** @returns {Comparison} */
  #compare() {
    const sections = [...new Set(this.#shown.map(placeOf))].map((place) =>
      this.#section(this.#shown.filter((row) => placeOf(row) === place)),
    );
    const isMet = sections.length > 0 && sections.every(({ lines }) => lines.every((line) => line.isMet));
    return { sections, isMet };
  }

  /**
   * @param {Row[]} rows The rows about one key or server.
   * @returns {Section}
   */
  #section(rows) {
    const [{ key, server }] = rows;
    const lines = rows.map(({ label, goal, read }) => {
      const { now, isMet } = read(this.checker);
      return { label, now, goal, isMet };
    });
    const type = this.hidesTypes ? undefined : rows.find((row) => row.type)?.type;
    const isContested = this.#step.others.some((line) => line.split(" ")[1] === key);
    const actual = type && typeOf(this.checker, rows[0]);
    if (type && actual && actual !== "none" && actual !== type)
      lines.unshift({ label: "type", now: typeName(actual), goal: typeName(type), isMet: false });
    return { key, server, type: type && typeName(type), isContested, lines };
  }
}
