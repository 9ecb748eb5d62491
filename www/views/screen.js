// @ts-check
// Arranges the lesson screen for the current step, and moves the focus to the step's main thing.
import { mainOf, stageOf, tabsOf } from "./stage.js";
import { showTabs } from "./tabs.js";

/** @import { Play } from "../learn/play.js" */

const $ = (/** @type {string} */ id) => /** @type {HTMLElement} */ (document.getElementById(id));

/**
 * Sets the state that layout.css reads, and returns the step's stage.
 * @param {Play} play
 * @param {{ view: string, isExpanded: boolean }} state `isExpanded` adds what the step does not need.
 */
export function arrange({ lesson, at, step, shown, world }, { view, isExpanded }) {
  const { body } = document;
  const stage = stageOf(lesson, at);
  const main = mainOf(view);
  Object.assign(body.dataset, { main, view });
  body.classList.toggle("summary", !step && lesson.steps.length > 0);
  body.classList.toggle("has-workload", world.app !== undefined);
  body.classList.toggle("one-console", step !== undefined && !lesson.group && !isExpanded);
  // A challenge's tests run on their own servers, so its console has nothing to show.
  const isUnused = Boolean(lesson.challenge) && main === "editor" && shown.length === 0;
  body.classList.toggle("no-console", isUnused && !isExpanded);
  showTabs(isExpanded ? tabsOf(lesson) : [...stage.tabs, view]);
  return stage;
}

/** Focuses the prompt, unless it is hidden or a touch screen would open its keyboard. */
export function focusPrompt() {
  if (matchMedia("(pointer: fine)").matches && $("line").offsetParent) $("line").focus();
  else $($("task").hidden ? "log" : "task").focus();
}
