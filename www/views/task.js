// The lesson beside the console: its step and the command that it is about, a hint for the mistake that shows, the solution, and what is
// worth knowing at the end.
import { html, nothing } from "lit-html";

/** Text with `code` in it. */
export const rich = (text) =>
  text.split(/`([^`]*)`/).map((part, at) => (at % 2 === 1 ? html`<code>${part}</code>` : part));

const HEADS = { Note: "Good to know", Interview: "In an interview" };
/** Questions have their answer behind them, to be opened once one has an answer of one's own. */
export const asked = (text) => /^"(.*?)" (.*)$/.exec(text)?.slice(1);

const sentence = (text) => text.replace(/^[a-z]/, (letter) => letter.toUpperCase());

function note([name, text]) {
  const [question, answer] = asked(text) ?? [];
  return html`<h3>${HEADS[name] ?? name}</h3>
    ${question ? html`<details><summary>${question}</summary><p>${rich(answer)}</p></details>` : html`<p>${rich(sentence(text))}</p>`}`;
}

/** A line of a solution, in words where it is a button of the page. */
function told(line) {
  const [, word, what] = /^(wait|kill|unplug|start|cut|join)\b ?(.*)$/.exec(line) ?? [];
  return (
    {
      wait: `Move the clock on by ${what} s`,
      kill: `Kill ${what || "the process"}`,
      unplug: "Pull the plug",
      start: `Start ${what}`,
      cut: `Cut ${what} off`,
      join: `Reconnect ${what}`,
    }[word] ?? line
  );
}

/**
 * @param {import("../learn/play.js").Play} play
 * @param {{ solution: boolean, act: Record<string, (...args: unknown[]) => void>, number: number, done: boolean[] }} view `done` tells of each lesson whether it is
 */
export function task(play, { solution, act, number, done }) {
  const { lesson, at, step } = play;
  const isDone = play.isDone;
  const hint = isDone ? undefined : play.hint;
  const state = (index) => (index < at || (index === at && isDone) ? "done" : index === at ? "now" : "later");
  return html`
    <p class="chapter">Lesson ${number} of ${done.length} · ${lesson.chapter}</p>
    <h2>${lesson.title}</h2>
    <p class="idea">${rich(lesson.idea)}</p>
    <ol class="steps">
      ${lesson.steps.map(
        (
          one,
          index,
        ) => html`<li class=${state(index)} data-step=${index + 1} aria-current=${index === at ? "step" : nothing}>
        ${index <= at ? rich(one.task) : html`<span aria-hidden="true">…</span><span class="unseen">to come</span>`}
        ${state(index) === "now" && one.tell ? one.tell.split("\n").map((line) => html`<p class="tell">${rich(line)}</p>`) : nothing}</li>`,
      )}
    </ol>
    <div aria-live="polite">
      ${hint ? html`<p class="hint">${rich(hint)}</p>` : nothing}
      ${
        step && isDone
          ? html`<div class="praise"><p><b>Done.</b> ${rich(step.won)}</p>
            <p><button class="main" @click=${act.next}>${at + 1 < lesson.steps.length ? "Next step" : "Finish"}</button> <small>or press Enter</small></p></div>`
          : nothing
      }
    </div>
    ${
      step && !isDone
        ? html`<p><button @click=${act.toggleSolution} aria-expanded=${String(solution)}>${solution ? "Hide the solution" : "Show the solution"}</button></p>
          ${solution ? html`<ol class="solution">${step.solutions[0].map((line) => html`<li><button @click=${() => act.offer(line)}>${told(line)}</button></li>`)}</ol>` : nothing}`
        : nothing
    }
    ${
      step
        ? nothing
        : html`<div id="notes" tabindex="-1">
            <p><b>Lesson done.</b> ${done.filter(Boolean).length} of ${done.length}</p>
            <p class="progress" aria-hidden="true">${done.map((is) => html`<i class=${is ? "done" : ""}></i>`)}</p>
            ${lesson.notes.map(note)}
          </div>
          <p>${number < done.length ? html`<button class="main" @click=${act.nextLesson}>Next lesson</button>` : html`That was the last lesson. <button class="main" @click=${act.cards}>Try the interview</button>`} <button @click=${act.again}>Once more</button></p>`
    }`;
}
