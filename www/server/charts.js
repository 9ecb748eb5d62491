// @ts-check
// Line charts of the server's metrics. Each caption states the same figures as text.
import { html, nothing } from "lit-html";
import { WINDOW_MS } from "./metrics.js";
import { plot } from "./plot.js";
import { byteSize, percent, rounded } from "./units.js";

/** @typedef {import("./metrics.js").Point} Point */
/** @typedef {{ name: "operations" | "memory" | "hitRatio", title: string, format: (value: number) => string, top?: number }} Chart */

const MIN_SPAN_MS = 60_000;

/** @type {Chart[]} */
const CHARTS = [
  { name: "operations", title: "Operations per second", format: rounded },
  { name: "memory", title: "Memory", format: byteSize },
  { name: "hitRatio", title: "Hit ratio", format: percent, top: 1 },
];

/** @param {Chart} chart @param {Point[]} points @param {number} start @param {number} span */
function figure({ name, title, format, top }, points, start, span) {
  const values = points.flatMap((point) => point[name] ?? []);
  const line = points.map(({ at, [name]: value }) => ({ at, value }));
  const latest = points.at(-1);
  const now = latest?.[name];
  const missing = name === "hitRatio" && latest?.operations !== undefined ? "no lookups" : "no data";
  return html`<figure class="metric" id=${`chart-${name}`}>
    <figcaption>
      ${title} <b>${now === undefined ? missing : format(now)}</b>
      <small>${values.length > 0 ? `Lowest ${format(Math.min(...values))}, highest ${format(Math.max(...values))}` : "No samples yet"}</small>
    </figcaption>
    ${plot([line], { start, span }, { format, top })}
  </figure>`;
}

/** @param {import("./metrics.js").Metrics} metrics */
export function charts({ points, events }) {
  const end = points.at(-1)?.at ?? 0;
  const span = Math.min(WINDOW_MS, Math.max(MIN_SPAN_MS, end - (points[0]?.at ?? 0)));
  return html`${CHARTS.map((chart) => figure(chart, points, end - span, span))}
    <p class="empty">The last ${Math.round(span / 1000)} seconds, for all databases. Commands from this page's views are excluded; commands from its consoles are included.</p>
    ${events.length > 0 ? html`<ul class="gaps" aria-label="Gaps in the charts">${events.slice(-5).map(({ at, text }) => html`<li><time>${new Date(at).toLocaleTimeString()}</time> ${text}</li>`)}</ul>` : nothing}`;
}
