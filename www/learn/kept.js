// What the browser stores for the next visit: a journal for each lesson and for the sandbox, and the learner's progress.
// The page also works where storage is unavailable.
import { isSecret, mayContainSecret } from "../console/secret.js";

/** Followed by a lesson's ID, which is empty for the sandbox. */
const JOURNAL = "cachelet-journal:";
const DRAFT = "cachelet-code:";
const REPLACED = "cachelet-replaced-code:";
const LAST = "cachelet-last-lesson";
/** Earlier versions stored a single `{ lesson, entries }` here. It is only read. */
const SINGLE_JOURNAL = "cachelet-play";
const DONE = "cachelet-lessons";
const KNOWN = "cachelet-cards";
/** In a saved journal, the entries after this one are undone. */
const UNDONE = "undone";
/** The maximum length of a saved value. Browsers allow only a few megabytes in total. */
const MAX_SAVED_LENGTH = 1_000_000;

function read(name) {
  try {
    return JSON.parse(localStorage.getItem(name) ?? "null");
  } catch {
    return null;
  }
}

/** Returns false if the value is too large, or if storage is full or forbidden. */
function write(name, value) {
  try {
    const text = JSON.stringify(value);
    if (text.length > MAX_SAVED_LENGTH) return false;
    localStorage.setItem(name, text);
    return true;
  } catch {
    return false;
  }
}

/** The types of the arguments of each kind of entry. */
const KINDS = {
  type: "string,string",
  run: "string,string",
  code: "string,string",
  break: "string",
  close: "string",
  flow: "number",
  sleep: "number",
  next: "",
  skip: "",
  end: "",
  passed: "",
};

const isValid = ([kind, ...parts]) =>
  KINDS[kind] === parts.map((part) => typeof part).join() &&
  parts.every((part) => typeof part === "string" || (part >= 0 && part < 1e10));

/** Drops invalid entries, which may come from a share link or a later version. */
export const sound = (entries) =>
  Array.isArray(entries) ? entries.filter((entry) => Array.isArray(entry) && isValid(entry)) : [];

/** @type {(entry: import("./play.js").Entry) => string[]} The command lines in an entry. */
export const linesOf = ([kind, , text]) => (kind === "code" ? text.split("\n") : text === undefined ? [] : [text]);

/**
 * Returns a lesson's saved journal, of which the first `at` entries are applied and the rest are undone.
 * @param {string} lesson
 * @returns {{ entries: import("./play.js").Entry[], at: number }}
 */
export function historyOf(lesson) {
  const single = read(SINGLE_JOURNAL);
  const saved = read(JOURNAL + lesson) ?? (single?.lesson === lesson ? single.entries : []);
  const entries = sound(saved);
  const marker = Array.isArray(saved) ? saved.indexOf(UNDONE) : -1;
  return { entries, at: marker < 0 ? entries.length : sound(saved.slice(0, marker)).length };
}

/**
 * Returns the applied entries of a lesson's saved journal.
 * @param {string} lesson
 */
export function journalOf(lesson) {
  const { entries, at } = historyOf(lesson);
  return entries.slice(0, at);
}

/** The ID of the lesson that was opened last. */
export const lastLesson = () => String(read(LAST) ?? read(SINGLE_JOURNAL)?.lesson ?? "");

export const keepLastLesson = (id) => write(LAST, id);

/** Drops entries that contain a password, before a journal is saved or shared. */
export const withoutSecrets = (entries) => entries.filter((entry) => !linesOf(entry).some(isSecret));

/**
 * Saves a journal, and returns whether that succeeded.
 * @param {string} lesson
 * @param {import("./play.js").Entry[]} entries
 * @param {number} at The number of applied entries.
 */
export function keep(lesson, entries, at) {
  const applied = withoutSecrets(entries.slice(0, at));
  const undone = withoutSecrets(entries.slice(at));
  return write(JOURNAL + lesson, undone.length > 0 ? [...applied, UNDONE, ...undone] : applied);
}

/** Returns the code in a lesson's editor, if any was saved. */
export function draftOf(lesson) {
  const source = read(DRAFT + lesson);
  return typeof source === "string" ? source : undefined;
}

export const keepDraft = (lesson, source) => !mayContainSecret(source) && write(DRAFT + lesson, source);

/** @type {(lesson: string) => string[]} The code that examples and links have replaced in a lesson's editor. */
export const replacedDraftsOf = (lesson) =>
  [read(REPLACED + lesson)].flat().filter((source) => typeof source === "string");

/** @type {(lesson: string, sources: string[]) => boolean} */
export const keepReplacedDrafts = (lesson, sources) =>
  write(
    REPLACED + lesson,
    sources.filter((source) => !mayContainSecret(source)),
  );

const ids = (name) => new Set([read(name)].flat().filter((id) => typeof id === "string"));

/** Returns the IDs of the completed lessons. */
export const progress = () => ids(DONE);

export const keepProgress = (id) => write(DONE, [...progress().add(id)]);

/** Returns the IDs of the lessons whose interview question the learner knew. */
export const known = () => ids(KNOWN);

export const keepKnown = (all) => write(KNOWN, [...all]);
