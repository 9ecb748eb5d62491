// @ts-check
// Draws a line chart. Screen readers skip it, so its caption must state the figures as text.
import { html, nothing, svg } from "lit-html";

/** @typedef {{ at: number, value: number | undefined }[]} Line A missing value is a gap. */

const WIDTH = 300;
const HEIGHT = 60;

/**
 * @param {Line[]} lines
 * @param {{ start: number, span: number, ticks?: { at: number, label: string }[] }} time
 * @param {{ format: (value: number) => string, top?: number }} scale By default, it ends at the highest value.
 */
export function plot(lines, { start, span, ticks = [] }, scale) {
  const top = scale.top ?? (Math.max(0, ...lines.flat().map(({ value }) => value ?? 0)) || 1);
  const share = (/** @type {number} */ at) => (at - start) / span;
  const pathOf = (/** @type {Line} */ line) =>
    line.map(({ at, value }, index) => {
      if (value === undefined) return "";
      const position = `${(share(at) * WIDTH).toFixed(1)} ${(HEIGHT * (1 - value / top)).toFixed(1)}`;
      // A line of no length draws a lone sample as a dot.
      return line[index - 1]?.value === undefined ? `M${position}h0` : `L${position}`;
    });
  return html`<div class="plot" aria-hidden="true">
    <span>${scale.format(top)}</span><span>0</span>
    <svg viewBox="0 0 ${WIDTH} ${HEIGHT}" preserveAspectRatio="none">
      ${ticks.map(({ at }) => svg`<line x1=${share(at) * WIDTH} x2=${share(at) * WIDTH} y2=${HEIGHT} />`)}
      ${lines.map((line) => svg`<path d=${pathOf(line).join("")} />`)}
    </svg>
    ${ticks.length > 0 ? html`<div class="ticks">${ticks.map(({ at, label }) => html`<span style=${`left: ${100 * share(at)}%`}>${label}</span>`)}</div>` : nothing}
  </div>`;
}
