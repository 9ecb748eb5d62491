// @ts-check
// The course on the home page: the learner's progress, the lesson to continue with, and the map of all chapters.
import { html, nothing } from "lit-html";
import { journalOf, lastLesson } from "../learn/kept.js";
import { hrefOf } from "../route.js";
import { plural } from "../views/format.js";
import { progressBar } from "../views/progress.js";

/** @typedef {{ id: string, title: string, chapter: string, steps: number }} Listing */

/**
 * @param {Listing[]} lessons
 * @returns {[name: string, lessons: Listing[]][]}
 */
export const chaptersOf = (lessons) =>
  [...new Set(lessons.map(({ chapter }) => chapter))].map((name) => [
    name,
    lessons.filter(({ chapter }) => chapter === name),
  ]);

/**
 * The latest lesson if it is incomplete, or else the next one that is.
 * @param {Listing[]} lessons
 * @param {Set<string>} done
 */
function nextLesson(lessons, done) {
  const last = lastLesson();
  const at = lessons.findIndex(({ id }) => id === last);
  return [...lessons.slice(Math.max(at, 0)), ...lessons].find(({ id }) => !done.has(id));
}

/**
 * Describes how far an incomplete lesson has come. Returns undefined if it has not been started.
 * @param {Listing} lesson
 */
function position({ id, steps }) {
  const entries = journalOf(id);
  if (entries.length === 0) return undefined;
  const passed = entries.filter(([kind]) => kind === "next" || kind === "skip").length;
  return passed < steps ? `Step ${passed + 1} of ${steps}` : "Steps skipped";
}

/**
 * @param {Listing[]} lessons
 * @param {Set<string>} done The IDs of the completed lessons.
 */
export function resume(lessons, done) {
  const next = nextLesson(lessons, done);
  const count = lessons.filter(({ id }) => done.has(id)).length;
  const isNew = count === 0 && next === lessons[0] && !position(next);
  return html`<p class="actions">
      <a id="continue" class="button main" href=${next ? hrefOf(next.id) : "#cards"}>${isNew ? "Start the first lesson" : next ? `Continue: ${next.title}` : "Practice interview questions"}</a>
      <a class="button" href=${hrefOf("")}>Open the sandbox</a>
    </p>
    ${progressBar(lessons.map(({ id }) => done.has(id)))}
    <p class="about">${count} of ${lessons.length} lessons complete. Your progress is saved in this browser.</p>`;
}

/**
 * @param {Listing[]} lessons
 * @param {Set<string>} done
 */
export function courseMap(lessons, done) {
  const next = nextLesson(lessons, done);
  /** @param {Listing} lesson */
  const item = (lesson) => {
    const isDone = done.has(lesson.id);
    return html`<li class=${isDone ? "done" : lesson === next ? "next" : nothing}><a href=${hrefOf(lesson.id)}>
      <i aria-hidden="true">${isDone ? "✓" : lessons.indexOf(lesson) + 1}</i> <span>${lesson.title}</span>
      <small>${isDone ? "Complete" : (position(lesson) ?? (lesson === next ? "Up next" : plural(lesson.steps, "step")))}</small></a></li>`;
  };
  return chaptersOf(lessons).map(([name, inside], index) => {
    const states = inside.map(({ id }) => done.has(id));
    return html`<section class=${next && inside.includes(next) ? "current" : nothing}>
      <div class="heading"><p>Chapter ${index + 1}</p><h3>${name}</h3>
        ${progressBar(states)}<p class="tally">${states.filter(Boolean).length} of ${inside.length} complete</p></div>
      <ol>${inside.map(item)}</ol></section>`;
  });
}
