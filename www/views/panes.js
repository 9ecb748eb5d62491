// @ts-check
// Shows consoles A and B together when a second client matters, and says what each console is waiting for.
// Both share the prompt, which belongs to the active console. console.js writes the transcripts.
import { html, nothing, render } from "lit-html";

/** @import { Play } from "../learn/play.js" */
/** @typedef {{ db: number, pending?: string[], subscriptions?: number }} ConsoleState */

const $ = (/** @type {string} */ id) => /** @type {HTMLElement} */ (document.getElementById(id));

/**
 * Whether the learner has used console B in the current step, or anywhere in the sandbox.
 * @param {Play} play
 */
function hasUsedB({ entries }) {
  const start = entries.findLastIndex(([kind]) => kind === "next" || kind === "skip");
  return entries.slice(start + 1).some(([, console, line]) => console === "B" || line?.startsWith("B> "));
}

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
 * @param {{ active: string, stage: import("./stage.js").Stage }} view `active` is the console that has the prompt.
 * @param {(console: string) => void} interrupt
 * @returns {boolean} Whether both consoles are shown.
 */
export function showPanes(play, { active, stage }, interrupt) {
  const { lesson, world } = play;
  const isSplit =
    !lesson.group &&
    (active === "B" || stage.hasSecondConsole || waitingFor(world.stateOf("A")) !== undefined || hasUsedB(play));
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
  // The space below the prompt belongs to the console too.
  $("screen").addEventListener("click", ({ target, currentTarget }) => {
    if (target === currentTarget && getSelection()?.isCollapsed) $("line").focus();
  });
  // Holding Enter down must not run past an explanation.
  $("line").addEventListener("keydown", (event) => {
    if (event.key === "Enter" && event.repeat) event.preventDefault();
  });
  // A click on the other console moves the prompt there. Keyboards use the console buttons.
  const pane = $("other-pane");
  pane.addEventListener("click", ({ target }) => {
    if (getSelection()?.isCollapsed && !(target instanceof HTMLButtonElement))
      $(`console-${pane.dataset.console?.toLowerCase()}`).click();
  });
}
