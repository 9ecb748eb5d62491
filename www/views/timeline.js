// @ts-check
// The events of a group of servers, newest first, each with its time and its stage of a failover.
import { html, nothing } from "lit-html";
import { plural } from "./format.js";

/** @import { ServerEvent } from "../learn/chronicle.js" */

const RECENT_EVENTS = 5;
const MAX_EVENTS = 100;
const STAGES = ["Suspected down", "Agreed down", "Election", "Promotion", "Reconfiguration"];

/**
 * Returns the stage that the latest failover has reached. Servers also reconfigure without one, which does not count.
 * @param {Pick<ServerEvent, "stage">[]} events
 */
export function failoverStage(events) {
  const promotion = STAGES.indexOf("Promotion");
  let current = -1;
  for (const { stage = "" } of events) {
    const index = STAGES.indexOf(stage);
    const isNext = current >= 0 && index > current && (index <= promotion || current === promotion);
    const isNew = index === 0 && (current < 0 || current >= promotion);
    if (isNext || isNew) current = index;
  }
  return STAGES[current];
}

/**
 * Shows how far the latest failover has come. The list has the same stages as text.
 * @param {ServerEvent[]} events
 */
function progress(events) {
  const stage = failoverStage(events);
  if (!stage) return nothing;
  const current = STAGES.indexOf(stage);
  return html`<p class="stages" aria-hidden="true">${STAGES.map((_, index) => html`<i class=${index <= current ? "reached" : ""}></i>`)}<span>Failover stage ${current + 1} of ${STAGES.length}: <b>${stage}</b></span></p>`;
}

/** @param {ServerEvent} event */
const item = ({ at, stage, text }) => html`<li data-stage=${stage ?? nothing}>
  <time>${new Date(at).toISOString().slice(14, 22)}</time>
  <span>${stage ? html`<b>${stage}:</b> ` : nothing}${text}</span>
</li>`;

/** @param {ServerEvent[]} events */
export function timeline(events) {
  if (events.length === 0)
    return html`<p class="about">No events yet. Kill or disconnect a server, then press <b>Next event</b>.</p>`;
  const shown = events.slice(-MAX_EVENTS).reverse();
  const earlier = shown.slice(RECENT_EVENTS);
  const omitted = events.length - shown.length;
  return html`<div class="timeline">
    ${progress(events)}
    <ol class="events" reversed start=${events.length} aria-label="Events, newest first">${shown.slice(0, RECENT_EVENTS).map(item)}</ol>
    ${
      earlier.length > 0
        ? html`<details><summary>${plural(earlier.length, "earlier event")}</summary>
          <ol class="events" reversed start=${events.length - RECENT_EVENTS}>${earlier.map(item)}</ol>
          ${omitted > 0 ? html`<p class="about">Not shown: ${plural(omitted, "older event")}.</p>` : nothing}</details>`
        : nothing
    }
  </div>`;
}
