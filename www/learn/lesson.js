// Lessons as data: reads the files of www/lessons, whose README has the format.

/**
 * @typedef {{ tried: string[], condition: Condition[][], hint: string }} Miss
 * @typedef {{ task: string, tell: string, won: string, others: string[], solutions: string[][], check: Condition[][], misses: Miss[] }} Step
 * @typedef {{ id: string, title: string, chapter: string, idea: string, server: string[] | undefined, group: string[] | undefined, view: string, isStill: boolean, given: string[], steps: Step[], notes: [name: string, text: string][] }} Lesson
 * @typedef {{ not: boolean, kind: "saw" | "got" | "did" | "ask", [more: string]: unknown }} Condition
 */

/** Lines are parted by semicolons; a quoted one belongs to its argument. */
export const linesOf = (text) => text.split(/ ; (?=(?:[^"]*"[^"]*")*[^"]*$)/).map((line) => line.trim());

const COMPARED = /^(.*?) (==|~|>=|<=|in) (.*)$/;

/** One condition. */
function condition(text) {
  const not = text.startsWith("not ");
  const plain = not ? text.slice(4) : text;
  const [, kind, rest] = /^(saw|got|did) (.*)$/.exec(plain) ?? [];
  if (kind === "saw") return { not, kind, effects: rest.split(" + ") };
  if (kind) return { not, kind, glob: rest };
  const [, asked, how, wanted] = COMPARED.exec(plain) ?? [];
  if (!asked) throw new Error(`no condition: ${text}`);
  const [command, field] = asked.split(" :: ");
  return { not, kind: "ask", command, field, how, wanted };
}

/** Conditions of which one line, of those that || parts, holds whole. */
export const conditions = (text) => text.split(" || ").map((all) => all.split(" && ").map(condition));

/** @returns {Lesson} */
export function readLesson(id, text) {
  const lesson = {
    id,
    title: "",
    chapter: "",
    idea: "",
    server: undefined,
    group: undefined,
    view: "keys",
    isStill: false,
    given: [],
    steps: [],
    notes: [],
  };
  let step;
  for (const line of text.split(/\r?\n/)) {
    const [, word, rest] = /^\s*(\S+)\s+(.*?)\s*$/.exec(line) ?? [];
    if (!word) continue;
    const known = {
      "#": () => (lesson.title = rest),
      "Chapter:": () => (lesson.chapter = rest),
      "Idea:": () => (lesson.idea = rest),
      needs: () => {
        const words = rest.split(/\s+/);
        if (words[0] === "server") lesson.server = words.slice(1);
        else lesson.group = words;
      },
      view: () => (lesson.view = rest),
      clock: () => (lesson.isStill = rest === "stands"),
      given: () => lesson.given.push(...linesOf(rest)),
      tell: () => (step.tell = [step.tell, rest].filter(Boolean).join("\n")),
      won: () => (step.won = rest),
      others: () => step.others.push(...linesOf(rest)),
      solve: () => step.solutions.unshift(linesOf(rest)),
      also: () => step.solutions.push(linesOf(rest)),
      check: () => (step.check = conditions(rest)),
      miss: () => {
        const [tried, shown, ...hint] = rest.split(" | ");
        step.misses.push({ tried: linesOf(tried.trim()), condition: conditions(shown.trim()), hint: hint.join(" | ") });
      },
    }[word];
    if (known) known();
    else if (/^\d+\)$/.test(word))
      lesson.steps.push((step = { task: rest, tell: "", won: "", others: [], solutions: [], check: [], misses: [] }));
    else if (/^[A-Z]\w*:$/.test(word)) lesson.notes.push([word.slice(0, -1), rest]);
    else throw new Error(`${id}: what is "${line.trim()}"?`);
  }
  return lesson;
}
