// The bottom bar: a slider over the journal, the clock's controls, and buttons that send traffic or crash a server.
import { html, nothing } from "lit-html";
import { CONTROLS } from "../learn/application.js";
import { isAction } from "../learn/play.js";
import { controlLabel } from "./controls.js";
import { truncate } from "./format.js";

const clock = (ms) => new Date(ms).toISOString().slice(11, 19);
const named = ([kind, , line]) =>
  ({
    end: "running your code",
    passed: "passing the tests",
    next: "the next step",
    skip: "the next step",
    break: "cancelling a blocking command",
  })[kind] ??
  (kind === "run" ? controlLabel(line) : undefined) ??
  line;

/**
 * @param {import("../learn/play.js").Play} play
 * @param {{ at: number, console: string, entries: import("../learn/play.js").Entry[], futures: number, act: Record<string, (...args: unknown[]) => void> }} view
 *   `at` is the number of applied entries, and `console` is the active console.
 */
export function time(play, { at, console, entries, futures, act }) {
  const { app } = play.world;
  const dangers = play.world.dangers(console);
  // The slider has a stop after each action of the learner, but none for ticks of the running clock.
  const stops = [0, ...entries.flatMap((entry, index) => (isAction(entry) ? [index + 1] : []))];
  const stop = stops.findLastIndex((one) => one <= at);
  const next = at < entries.length ? entries[stops[stop + 1] - 1] : undefined;
  const go = ({ target }) => act.seek(Number(target.value) === stops.length - 1 ? entries.length : stops[target.value]);
  return html`
    <span class="group past">
      <button @click=${act.undo} ?disabled=${stop === 0} title="Undo the last action">Undo</button>
      <input type="range" min="0" max=${stops.length - 1} .value=${String(stop)} ?disabled=${stops.length === 1} aria-label="Go back in time" aria-valuetext=${next ? `before ${named(next)}` : "now"} @input=${go} />
      ${next ? html`<span>before <code>${truncate(named(next), 30)}</code></span> <button @click=${() => act.seek(entries.length)}>Back to now</button>` : nothing}
      ${futures > 0 ? html`<button @click=${act.other} title="Switch to the other branch of your history">Other branch</button>` : nothing}
    </span>
    <span class="group">
      <time title="The server's clock">${clock(play.world.now)}</time>
      <button @click=${act.toggleClock} data-name="clock" aria-label=${play.isClockRunning ? "Pause the clock" : "Play the clock"}>${play.isClockRunning ? "Pause" : "Play"}</button>
      ${play.world.passToNextEvent ? html`<button @click=${() => act.control("event")} data-name="event" title="Advance the clock to the next event in the servers' logs">Next event</button>` : nothing}
      ${play.world.strides.map(([name, seconds]) => html`<button @click=${() => act.control(`wait ${seconds}`)} data-name=${`+${name}`} title="Advance the clock">+${name}</button>`)}
    </span>
    ${app ? html`<span class="group">${app.controls.map((name) => html`<button class="workload" data-name=${name} @click=${() => act.control(name)} title=${CONTROLS[name][1]}>${CONTROLS[name][0]}</button>`)}</span>` : nothing}
    ${
      dangers.length > 0
        ? html`<span class="group">${dangers.map(([name, line, label, title]) => html`<button class="danger" data-name=${name} @click=${() => act.control(line)} title=${title}>${label}</button>`)}</span>`
        : nothing
    }`;
}
