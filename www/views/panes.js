// @ts-check
// Shows consoles A and B together when a second client matters, and says what each console is waiting for.
// Both share the prompt, which belongs to the active console. console.js writes the transcripts.
import { html, nothing, render } from "lit-html";

/** @import { Lesson } from "../learn/lesson.js" */
/** @import { Play } from "../learn/play.js" */
/** @typedef {{ db: number, pending?: string[], subscriptions?: number }} ConsoleState */

const $ = (/** @type {string} */ id) => /** @type {HTMLElement} */ (document.getElementById(id));

/** @param {Lesson} lesson */
const usesConsoleB = ({ steps }) => steps.some(({ solutions }) => solutions[0]?.some((line) => line.startsWith("B> ")));

/**
 * Returns undefined for a console that is not waiting.
 * @param {ConsoleState} state
 */
function waitingFor({ pending = [], subscriptions = 0 }) {
  if (pending.length > 1) return `Blocked on ${pending[0]}, with ${pending.length - 1} more queued`;
  if (pending.length > 0) return `Blocked on ${pending[0]}`;
  return subscriptions > 0 ? "Waiting for messages" : undefined;
}

/**
 * @param {Play} play
 * @param {string} active The console that has the prompt.
 * @param {(console: string) => void} interrupt
 * @returns {boolean} Whether both consoles are shown.
 */
export function showPanes({ lesson, world, shown }, active, interrupt) {
  const isSplit =
    !lesson.group &&
    (active === "B" ||
      usesConsoleB(lesson) ||
      waitingFor(world.stateOf("A")) !== undefined ||
      shown.some(({ console }) => console === "B"));
  const wasSplit = document.body.classList.contains("split");
  const logs = [$("log"), $("other-log")];
  const following = logs.filter(
    (log) => isSplit !== wasSplit || log.scrollHeight - log.scrollTop - log.clientHeight < 9,
  );
  document.body.classList.toggle("split", isSplit);
  const names = isSplit ? [active, active === "A" ? "B" : "A"] : [active];
  for (const [index, name] of names.entries()) {
    const pane = /** @type {HTMLElement} */ (logs[index].parentElement);
    const text = waitingFor(world.stateOf(name));
    pane.dataset.console = name;
    logs[index].ariaLabel = `Replies in console ${name}`;
    render(
      text
        ? html`<span>${text}</span> <button aria-label=${`Stop waiting in console ${name}`} @click=${() => interrupt(name)}>Stop</button>`
        : nothing,
      /** @type {HTMLElement} */ (pane.querySelector(".waiting")),
    );
  }
  for (const log of following) log.scrollTop = log.scrollHeight;
  return isSplit;
}

/**
 * Keeps the last visible line in view when a log shrinks, for example because a syntax hint wraps below it.
 * @param {HTMLElement} log
 */
function anchorToEnd(log) {
  let height = 0;
  new ResizeObserver(() => {
    log.scrollTop += height === 0 ? log.scrollHeight : Math.max(height - log.clientHeight, 0);
    height = log.clientHeight;
  }).observe(log);
}

export function listenToPanes() {
  for (const id of ["log", "other-log"]) anchorToEnd($(id));
  // A click on the other console moves the prompt there. Keyboards use the console buttons.
  const pane = $("other-pane");
  pane.addEventListener("click", ({ target }) => {
    if (getSelection()?.isCollapsed && !(target instanceof HTMLButtonElement))
      $(`console-${pane.dataset.console?.toLowerCase()}`).click();
  });
}
