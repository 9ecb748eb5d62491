// @ts-check
// Draws one moment of a playback: the nodes, the messages between them, and the database's queue.
import { html, svg } from "lit-html";
import { frameAt, markOf } from "./frame.js";
import { drawMark, markIcon, MARKS } from "./marks.js";

/** @import { Layout } from "./layout.js" */
/** @import { Mark } from "./marks.js" */
/** @import { Playback } from "./playback.js" */
/** @typedef {ReturnType<typeof frameAt>["boxes"][number]} BoxState */

/** @param {BoxState} state */
function drawBox({ box, texts, cells, isDown, isCut, isOverloaded }) {
  const classes = ["box", box.column > 0 && "server", isDown && "down", isCut && "cut", isOverloaded && "overloaded"];
  return svg`<g class=${classes.filter(Boolean).join(" ")}>
    <rect x=${box.x} y=${box.y} width=${box.width} height=${box.height} rx="10" />
    ${texts.map(({ role, text, font, x, y }) => svg`<text class=${role} x=${x} y=${y} font-size=${font.size}>${text}</text>`)}
    ${cells.map((cell) => drawMark(cell, "cell"))}
  </g>`;
}

/** @param {BoxState} state */
function describe({ box, status, cells, isCut }) {
  const marks = box.members ? cells.map(({ mark }) => mark).filter((mark) => mark !== "waiting") : [];
  const outcomes = [...new Set(marks)].map(
    (mark) => `${MARKS[mark].name}: ${marks.filter((one) => one === mark).length}`,
  );
  return [box.id, status, ...outcomes, isCut && "disconnected"].filter(Boolean).join(", ");
}

/**
 * @param {Playback} playback
 * @param {Layout} layout
 * @param {number} position
 */
export function diagram(playback, layout, position) {
  const { bounds, roads, style } = layout;
  const { boxes, labels, packets, activeRoads } = frameAt(playback, layout, position);
  return html`<svg width=${bounds.width} height=${bounds.height} role="img" aria-label=${boxes.map(describe).join(". ")}>
    ${roads.map(({ path, lanes, pitch }) => svg`<path class="road" d=${path} stroke-width=${2 * lanes * pitch} />`)}
    ${roads.map((road) => svg`<path class=${activeRoads.has(road) ? "route active" : "route"} d=${road.path} />`)}
    ${boxes.map(drawBox)}
    ${labels.map(({ text, mark, rect: { x, y, width, height } }) => svg`<g class=${`label ${mark}`}><rect x=${x} y=${y} width=${width} height=${height} rx="4" /><text x=${x + width / 2} y=${y + height / 2} font-size=${style.label.size}>${text}</text></g>`)}
    ${packets.map((packet) => drawMark(packet, "packet"))}
  </svg>`;
}

/**
 * Explains the marks that occur in a playback.
 * @param {Playback} playback
 * @param {Layout} layout
 */
export function legend({ messages, crowds }, { boxes }) {
  /** @type {Set<Mark>} */
  const used = new Set(messages.map(markOf));
  for (const { outcome } of crowds.flatMap(({ members }) => members)) used.add(outcome).add("waiting");
  if (boxes.some(({ queue }) => queue > 0)) used.add("queued");
  if (boxes.some(({ id, capacity }) => capacity && messages.some(({ to }) => to === id))) used.add("query");
  const marks = /** @type {Mark[]} */ (Object.keys(MARKS)).filter((mark) => used.has(mark));
  // A hit is a reply, and looks like one.
  const isMerged = used.has("hit") && used.has("reply");
  return marks
    .filter((mark) => !isMerged || mark !== "reply")
    .map(
      (mark) => html`<span>${markIcon(mark)}${isMerged && mark === "hit" ? "hit or reply" : MARKS[mark].name}</span>`,
    );
}
