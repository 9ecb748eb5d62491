// @ts-check
// Draws the events of a test as a sequence diagram. It is an ordered list with one event in each row, so that labels wrap
// instead of overlapping, and a screen reader gets the same events as sentences.
import { html, nothing } from "lit-html";
import { plural } from "../views/format.js";
import { duration } from "./failure.js";
import { isClient, outline } from "./outline.js";

/** @import { Verdict } from "./judge.js" */
/** @import { TraceEvent } from "./trace.js" */

/** A longer pause than a few round trips gets the time written beside it. */
const MIN_PAUSE_MS = 10;
const MAX_LISTED_EVENTS = 300;

/** @param {TraceEvent} event */
function sentenceOf({ kind, node, peer, text, reply }) {
  if (kind === "reply") return `${peer} replies to ${node}: ${text}`;
  if (peer) return `${node} to ${peer}: ${text}${reply === undefined ? "" : `. Reply: ${reply}`}`;
  if (kind === "start") return `${node} calls ${text}`;
  return isClient(node) ? `${node} ${text}` : `${node}: ${text}`;
}

/**
 * A script's commands are not visible, but its effect on the keys is.
 * @param {TraceEvent} event
 */
function replyOf({ text, reply, removed = [] }) {
  return text.startsWith("EVAL") && removed.length > 0 ? `${reply}, deletes ${removed.join(", ")}` : reply;
}

/**
 * @param {TraceEvent} event
 * @param {string[]} lanes
 */
function drawEvent(event, lanes) {
  const { kind, node, peer, text, isError } = event;
  const from = lanes.indexOf(node);
  const to = lanes.indexOf(peer ?? node);
  const style = `--from: ${from}; --to: ${to}; ${isClient(node) ? `--color: var(--series-${from + 1})` : ""}`;
  if (!peer)
    return html`<div aria-hidden="true" style=${style}><span class="sequence-label sequence-note" data-kind=${kind}>${text}</span></div>`;
  const reply = kind === "reply" ? text : replyOf(event);
  return html`<div aria-hidden="true" style=${style}>
    ${kind === "reply" ? nothing : html`<span class="sequence-label">${text}</span><i class="sequence-arrow"></i>`}
    ${reply === undefined ? nothing : html`<span class="sequence-label sequence-reply" ?data-error=${isError}>${reply}</span><i class="sequence-arrow sequence-reply"></i>`}
  </div>`;
}

/** @param {TraceEvent[]} events */
const allEvents = (events) =>
  html`<details class="sequence-text">
    <summary>${events.length > MAX_LISTED_EVENTS ? `The last ${MAX_LISTED_EVENTS} of` : "All"} ${plural(events.length, "event")} as text</summary>
    <ol>${events.slice(-MAX_LISTED_EVENTS).map((event) => html`<li>${duration(event.at)}: ${sentenceOf(event)}</li>`)}</ol>
  </details>`;

/** @param {Verdict} verdict */
export function sequenceDiagram(verdict) {
  if (verdict.events.every(({ peer }) => !peer)) return nothing;
  const { lanes, rows, hiddenClients } = outline(verdict);
  let time = 0;
  const items = rows.map(({ event, omitted = 0, isRepeat }) => {
    if (!event)
      return html`<li class="sequence-gap"><span>${plural(omitted, isRepeat ? "repeated command" : "more event")}</span></li>`;
    const hasPaused = event.at - time >= MIN_PAUSE_MS;
    time = event.at;
    const isDecisive = event === verdict.failure?.moment;
    return html`<li class=${isDecisive ? "sequence-decisive" : nothing}>
      ${hasPaused || isDecisive ? html`<p class="sequence-margin"><span>${hasPaused ? `at ${duration(event.at)}` : ""}</span> ${isDecisive ? html`<b>It goes wrong here</b>` : nothing}</p>` : nothing}
      <span class="unseen">${sentenceOf(event)}</span>${drawEvent(event, lanes)}
    </li>`;
  });
  return html`<figure class="sequence" style="--lanes: ${lanes.length}">
    <div class="sequence-lanes" aria-hidden="true">
      ${lanes.map((name, index) => html`<b style=${isClient(name) ? `--color: var(--series-${index + 1})` : nothing}>${name}</b>`)}
    </div>
    <ol class="sequence-rows" aria-label="Sequence of events">${items}</ol>
    ${hiddenClients > 0 ? html`<figcaption>Not shown: ${plural(hiddenClients, "other client")}.</figcaption>` : nothing}
  </figure>
  ${allEvents(verdict.events)}`;
}
