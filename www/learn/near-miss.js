// @ts-check
// Explains an attempt that is almost right, if the lesson has no hint for it. Replays in a hidden copy decide what is a
// mistake: a word is a typo only if the solution fails with it, and a state is wrong only if no solution passes through it.
import { splitLine } from "../../dist/resp/split.js";
import { MISSING, NO_KEY, NOT_TESTED, rowsOf, typeName, typeOf } from "./goal-rows.js";
import { NAMED } from "./machine.js";
import { code, describeJoinedWords, describeTypo } from "./typos.js";

/** @import { Checker } from "./check.js" */
/** @import { Goal } from "./goal.js" */
/** @import { Cell, Reading, Row } from "./goal-rows.js" */
/** @import { Lesson, Step, Trial } from "./lesson.js" */
/** @import { LessonMachine } from "./machine.js" */
/** @import { Hint } from "./play.js" */

/**
 * @typedef {object} Replays
 * @property {(lines: string[], afterEachLine?: (checker: Checker) => void) => boolean} rehearse
 *   Runs lines from the start of the step, and returns whether they solve it.
 * @property {(trial: Trial, watch: (checker: Checker) => void) => void} watchTrial
 *   Calls `watch` before and after the learner's actions in a trial.
 */

/** Only this many of the latest lines are searched for typos, because a program can send thousands. */
const MAX_LINES = 12;
/** One action starts at most this many replays to confirm typos. */
const MAX_CANDIDATES = 3;
const MAX_SHOWN_ELEMENTS = 8;
/** An option such as NX, which is case-insensitive. A misspelled one gets an error from the server. */
const OPTION = /^[A-Z][A-Z-]*$/;
const REMOVAL = /^(?:\w?DEL|UNLINK|\wREM|RENAME) /i;
const TTL_WORD = /^(?:EX|PX|P?SETEX|H?P?EXPIRE)$/;
const TOKEN = /"(?:\\.|[^"])*"|'[^']*'|\S+/g;
const decoder = new TextDecoder();

/** @param {string} line */
const withoutPrefix = (line) => (NAMED.exec(line)?.[2] ?? "").replace(/^\d+x /i, "");

/** @param {string} text */
const wordsOf = (text) => (splitLine(text) ?? []).map((word) => decoder.decode(word));

/** @param {string} line In lesson syntax, or as it was typed. */
const argumentsOf = (line) =>
  line.startsWith("pipeline ")
    ? line
        .slice("pipeline ".length)
        .split(", ")
        .flatMap((command) => wordsOf(command).slice(1))
    : wordsOf(withoutPrefix(line)).slice(1);

/**
 * @param {string} line In lesson syntax.
 * @param {string} word
 * @param {string} replacement
 */
function replaceWord(line, word, replacement) {
  const replace = (/** @type {string} */ token) => (wordsOf(token)[0] === word ? JSON.stringify(replacement) : token);
  const commands = line.startsWith("pipeline ") ? line.split(", ") : [line];
  return commands.map((command) => command.replace(TOKEN, replace)).join(", ");
}

/** @param {Cell} cell */
function show(cell) {
  if (typeof cell === "string") return cell;
  return cell.slice(0, MAX_SHOWN_ELEMENTS).map(code).join(", ") + (cell.length > MAX_SHOWN_ELEMENTS ? " and more" : "");
}

/**
 * Names what a row is about, as part of a sentence.
 * @param {Row} row
 */
function subjectOf({ kind, key, field, label, server }) {
  const where = server ? ` on ${server}` : "";
  if (!key) return `${show(label)}${where}`;
  const name = `${code(key)}${where}`;
  if (kind === "field") return `${show(label)} in ${name}`;
  if (kind === "score") return `the score of ${show(label)} in ${name}`;
  if (field) return `${kind === "ttl" ? "the TTL of " : ""}${code(field)} in ${name}`;
  if (kind === "ttl" || kind === "count") return `the ${label} of ${name}`;
  return name;
}

/**
 * Says what state a row is in, as in "`a` is `1`".
 * @param {Row} row
 * @param {Cell} cell
 * @param {[is: string, has: string, isMissing: string]} verbs
 * @param {boolean} [isRepeated] Whether the sentence has already named the subject.
 */
function clause(row, cell, [is, has, isMissing], isRepeated = false) {
  const subject = isRepeated ? "it" : subjectOf(row);
  if (cell === "no TTL") return `${code(row.field ?? row.key ?? "")} ${has} no TTL`;
  if (cell === MISSING || cell === NO_KEY) return `${subject} ${isMissing}`;
  if (cell === "exists") return `${subject} ${is} present`;
  return `${subject} ${row.kind === "order" || row.kind === "member" ? has : is} ${show(cell)}`;
}

/** @param {Cell} cell */
const showGoal = (cell) => (cell === NO_KEY ? "to remove it" : cell === "exists" ? "to keep it" : show(cell));

/** @param {string[]} words A command. */
const isCreateOnly = ([name = "", , , ...options]) =>
  /^set$/i.test(name) && options.some((option) => /^nx$/i.test(option));

/** @param {string} text */
const capitalize = (text) => text[0].toUpperCase() + text.slice(1);

/**
 * Whether a learner could be halfway through a correct attempt that no listed solution takes.
 * @param {Row} row
 * @param {Reading} reading
 * @param {Reading} initial
 */
function isUnfinished({ kind, goal, isLowerBound }, { now, isAbsent }, initial) {
  if (kind === "state" || kind === "member" || now === NOT_TESTED) return true;
  if (isAbsent) return !initial.isMet;
  if (kind === "ttl") return now === "no TTL";
  if (kind === "count") return parseFloat(`${now}`.replaceAll(",", "")) < parseFloat(`${goal}`) || !!isLowerBound;
  if (isLowerBound) return !Number.isNaN(Number(now));
  if (kind !== "order") return false;
  // Elements can still be added and removed, but those that have to stay must be there, in the right order.
  const kept = [...goal].filter((element) => now.includes(element) || [...initial.now].includes(element));
  return `${[...now].filter((element) => goal.includes(element))}` === `${kept}`;
}

/**
 * Names the unit of a TTL that the learner gave a key, if the goal suggests that they meant the other unit.
 * @param {Row} row
 * @param {string[][]} commands The words of the commands that name the key.
 */
function explainUnit({ goal }, commands) {
  const seconds = Math.max(...(`${goal}`.replaceAll(",", "").match(/\d+/g) ?? []).map(Number));
  for (const words of commands.toReversed()) {
    const name = words.map((word) => word.toUpperCase()).find((word) => TTL_WORD.test(word));
    if (!name) continue;
    const isInMs = /^H?P/.test(name);
    if (words.includes(String(isInMs ? seconds : seconds * 1000)))
      return ` ${code(name)} counts ${isInMs ? "milliseconds, not seconds" : "seconds, not milliseconds"}.`;
  }
  return "";
}

/** The near misses of one step. */
export class NearMisses {
  #lesson;
  #step;
  #goal;
  #replays;
  /** @type {Map<string, boolean>} Whether the solution fails, by the wanted word and the one that replaces it. */
  #isFatal = new Map();
  /** @type {Map<Row, Set<string>> | undefined} The states that the solutions pass through. */
  #waypoints;

  /**
   * @param {Lesson} lesson
   * @param {Step} step
   * @param {Goal} goal
   * @param {Replays} replays
   */
  constructor(lesson, step, goal, replays) {
    this.#lesson = lesson;
    this.#step = step;
    this.#goal = goal;
    this.#replays = replays;
  }

  /**
   * @param {string[]} lines The commands that the learner has sent during the step.
   * @param {LessonMachine} world
   * @returns {Hint | undefined}
   */
  explain(lines, world) {
    if (lines.length === 0) return undefined;
    const latest = lines.slice(-MAX_LINES);
    const typo = this.explainTypo(latest);
    // Queued commands have had no effect yet.
    if (typo || world.replies.at(-1)?.text === "QUEUED") return typo;
    return this.#explainState(latest) ?? this.#explainMethod(latest, world);
  }

  /**
   * Finds the latest word that resembles one of a solution, and that a later line has not corrected.
   * @param {string[]} lines
   * @returns {Hint | undefined}
   */
  explainTypo(lines) {
    const wanted = [...new Set(this.#step.solutions.flat().flatMap(argumentsOf))].filter((word) => !OPTION.test(word));
    const isKnown = this.#knownWords();
    const typed = lines.map(argumentsOf);
    const candidates = typed.flatMap((words, at) => {
      const uncorrected = wanted.filter((word) => !typed.slice(at + 1).some((later) => later.includes(word)));
      // Removing what a typo has created repeats the typo on purpose.
      if (REMOVAL.test(lines[at]) && words.some((word) => !isKnown(word) && typed.slice(0, at).flat().includes(word)))
        return [];
      // A space splits a word in two, as in `user: 1`.
      const pairs = words.slice(1).flatMap((word, index) => (word && words[index] ? [`${words[index]} ${word}`] : []));
      return [...words, ...pairs.filter((pair) => wanted.includes(pair.replace(" ", "")))]
        .filter((word) => !isKnown(word))
        .flatMap((word) =>
          uncorrected.flatMap((meant) => {
            const typo = describeTypo(word, meant);
            return typo ? [{ ...typo, word, meant, at }] : [];
          }),
        );
    });
    const typo = candidates
      .sort((a, b) => b.at - a.at || a.distance - b.distance)
      .slice(0, MAX_CANDIDATES)
      .find(({ word, meant }) => this.#breaksSolution(word, meant));
    const text = typo?.text ?? describeJoinedWords(typed.at(-1)?.filter((word) => !isKnown(word)) ?? [], wanted);
    return text ? { text, needsReset: false } : undefined;
  }

  /** Returns a test for the words that the lesson itself uses, which are no typos however similar they are. */
  #knownWords() {
    const { given, steps } = this.#lesson;
    const lines = [...given, ...steps.flatMap((step) => [...step.given, ...step.others, ...step.solutions.flat()])];
    const words = new Set(lines.flatMap(argumentsOf));
    return (/** @type {string} */ word) =>
      words.has(word) ||
      words.has(word.replace(/\d+$/, "#")) ||
      (OPTION.test(word.toUpperCase()) && word.length > 1 && words.has(word.toUpperCase()));
  }

  /**
   * @param {string} typed
   * @param {string} wanted
   */
  #breaksSolution(typed, wanted) {
    const id = JSON.stringify([typed, wanted]);
    let isFatal = this.#isFatal.get(id);
    if (isFatal === undefined) {
      const { solutions, task } = this.#step;
      const uses = (/** @type {string} */ line) => argumentsOf(line).includes(wanted);
      const solution = solutions.find((lines) => lines.some(uses)) ?? [];
      const changed = solution.map((line) => replaceWord(line, wanted, typed));
      const first = solution.findIndex(uses);
      // Some checks accept any name that is used consistently. If the task gives the name, one slip counts too.
      const isNamed = task.includes(code(wanted)) && solution.filter(uses).length > 1;
      const attempts = isNamed ? [changed, solution.with(first, changed[first])] : [changed];
      isFatal = attempts.some((lines) => !this.#replays.rehearse(lines));
      this.#isFatal.set(id, isFatal);
    }
    return isFatal;
  }

  /**
   * Finds a key or setting that the learner has changed into something else than the goal.
   * @param {string[]} lines
   * @returns {Hint | undefined}
   */
  #explainState(lines) {
    const { checker, initial, hidesTypes } = this.#goal;
    const named = new Set(lines.flatMap(argumentsOf));
    for (const [row, first] of initial) {
      const reading = row.read(checker);
      if (reading.isMet || !named.has(row.key ?? `${row.label}`)) continue;
      const type = row.key && row.type && typeOf(checker, row);
      if (row.type && type && type !== "none" && type !== row.type) {
        const needed = hidesTypes ? "another type" : `the type ${typeName(row.type)}`;
        const text = `${code(row.key ?? "")} has the type ${typeName(type)}, but the task needs ${needed}.`;
        return { text, needsReset: true };
      }
      if (`${reading.now}` === `${first.now}` || isUnfinished(row, reading, first)) continue;
      if (this.#isWaypoint(row, reading)) continue;
      const isReordered = row.kind === "order" && `${[...reading.now].sort()}` === `${[...row.goal].sort()}`;
      const state = clause(row, reading.now, ["is", "has", "is gone"]);
      const text = `${isReordered ? `The order is wrong: ${state}` : capitalize(state)}, but the goal is ${showGoal(row.goal)}.`;
      const commands = lines.map((line) => wordsOf(withoutPrefix(line))).filter((words) => words[1] === row.key);
      const unit = row.kind === "ttl" ? explainUnit(row, commands) : "";
      // The learner cannot correct such a key by repeating the command.
      const isBlocked = first.isAbsent === true && isCreateOnly(commands.at(-1) ?? []);
      const blocked = isBlocked ? " The key exists now, so `NX` refuses to write it again." : "";
      return { text: text + unit + blocked, needsReset: first.isMet || row.kind === "order" || isBlocked };
    }
    return undefined;
  }

  /**
   * @param {Row} row
   * @param {Reading} reading
   */
  #isWaypoint(row, { now }) {
    if (!this.#waypoints) {
      const waypoints = new Map([...this.#goal.initial.keys()].map((row) => [row, new Set()]));
      for (const solution of this.#step.solutions)
        this.#replays.rehearse(solution, (checker) => {
          for (const [row, states] of waypoints) states.add(`${row.read(checker).now}`);
        });
      this.#waypoints = waypoints;
    }
    return this.#waypoints.get(row)?.has(`${now}`);
  }

  /**
   * Explains why the right result does not solve the step.
   * @param {string[]} lines
   * @param {LessonMachine} world
   * @returns {Hint | undefined}
   */
  #explainMethod(lines, world) {
    const unmet = this.#goal.unmetTests();
    if (unmet.length > 0) {
      const isAboutMethod = unmet.every(({ kind, not }) => kind === "saw" || kind === "ran" || (kind === "got" && not));
      if (!isAboutMethod || !this.#goal.compare().isMet) return undefined;
      const text = "The data matches the goal, but the task also says how to get there. Read it again.";
      return { text, needsReset: true };
    }
    // Looking at the data is not an attempt at a step that needs a write.
    const writes = (/** @type {string} */ line) => world.writes(withoutPrefix(line));
    if (this.#step.solutions[0].some(writes) && !lines.some(writes)) return undefined;
    const { checker } = this.#goal;
    const failed = this.#step.checks.flat(2).find((test) => test.kind === "passes" && !checker.passes(test));
    const trial = failed?.kind === "passes" ? this.#step.trials.get(failed.name) : undefined;
    return trial && { text: this.#explainTrial(trial), needsReset: true };
  }

  /** @param {Trial} trial */
  #explainTrial(trial) {
    const rows = trial.condition.length === 1 ? trial.condition[0].flatMap(rowsOf) : [];
    /** @type {Reading[][]} */
    const readings = [];
    this.#replays.watchTrial(trial, (checker) => readings.push(rows.map((row) => row.read(checker))));
    const [before, after] = readings;
    const at = after.findIndex(({ isMet }) => !isMet);
    const opening = "That gives the right result here, but not always.";
    const changed = argumentsOf(trial.setup[0]);
    const otherData = `With other data in ${code(changed[0])}`;
    if (at < 0) return `${opening} ${otherData}, the same commands give a wrong result.`;
    const row = rows[at];
    const [was, now] = [before[at].now, after[at].now];
    // The trial may have changed something else than it checks.
    const isPremise = changed.includes(row.key ?? "") && !before[at].isAbsent && `${was}` !== `${now}`;
    const premise = isPremise ? `If ${clause(row, was, ["had been", "had held", ""])}` : otherData;
    const result = clause(row, now, ["would now be", "would now have", "would not exist"], isPremise);
    return `${opening} ${premise}, ${result}. The right result would be ${show(row.goal)}.`;
  }
}
