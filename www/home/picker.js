// @ts-check
// The header's list of lessons.
import { chaptersOf } from "./course.js";

/**
 * @param {HTMLSelectElement} list
 * @param {import("./course.js").Listing[]} lessons
 */
export function fillPicker(list, lessons) {
  for (const [label, inside] of chaptersOf(lessons)) {
    const group = Object.assign(document.createElement("optgroup"), { label });
    group.append(...inside.map((lesson) => new Option(`${lessons.indexOf(lesson) + 1}. ${lesson.title}`, lesson.id)));
    list.append(group);
  }
}

/**
 * @param {HTMLSelectElement} list
 * @param {Set<string>} done The IDs of the completed lessons.
 */
export function markDone(list, done) {
  for (const option of list.options) option.text = option.text.replace(/^(✓ )?/, done.has(option.value) ? "✓ " : "");
}
