// @ts-check
// The course on the home page: the learner's progress, the lesson to continue with, and the map of all chapters.
import { html, nothing } from "lit-html";
import { journalOf, lastLesson } from "../learn/kept.js";
import { hrefOf } from "../route.js";
import { plural } from "../views/format.js";

/** @typedef {{ id: string, title: string, chapter: string, steps: number }} Listing */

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
    <p class="progress" aria-hidden="true">${lessons.map(({ id }) => html`<i class=${done.has(id) ? "done" : ""}></i>`)}</p>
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
      <small>${isDone ? "Complete" : (position(lesson) ?? plural(lesson.steps, "step"))}</small></a></li>`;
  };
  return [...new Set(lessons.map(({ chapter }) => chapter))].map(
    (chapter) =>
      html`<section><h3>${chapter}</h3><ol>${lessons.filter((one) => one.chapter === chapter).map(item)}</ol></section>`,
  );
}
