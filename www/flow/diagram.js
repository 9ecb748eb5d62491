// @ts-check
// Draws one moment of a playback: the nodes, the messages between them, and the database's queue.
import { html, nothing, svg } from "lit-html";
import { truncate } from "../views/format.js";
import { loadAt } from "./playback.js";

/** @import { Playback } from "./playback.js" */
/** @typedef {import("./scene.js").SceneNode & { x: number, y: number, half: number }} Box `half` is half its width. */

const WIDTH = 330;
const ROW_HEIGHT = 40;
const MAX_LABELS = 3;
/** More clients than this are drawn as one node. */
const MAX_CLIENTS = 5;
const QUEUE = { columns: 25, rows: 4, cell: 7 };

/** @param {Playback} playback */
export function layOut({ nodes, messages }) {
  const clients = nodes.filter(({ column }) => column === 0);
  const drawn =
    clients.length > MAX_CLIENTS
      ? [{ id: `${clients.length} clients`, column: 0 }, ...nodes.filter(({ column }) => column > 0)]
      : nodes;
  const columns = [0, 1, 2].map((index) => drawn.filter(({ column }) => column === index));
  const height = Math.max(3, ...columns.map(({ length }) => length)) * ROW_HEIGHT;
  const isWide = columns[2].length === 0;
  const centers = isWide ? [48, 250] : [28, 155, 288];
  /** @type {Box[]} */
  const boxes = columns.flatMap((inColumn, column) =>
    inColumn.map((node, row) => ({
      ...node,
      x: centers[column],
      y: ((row + 0.5) * height) / Math.max(inColumn.length, column === 2 ? columns[1].length : 0),
      half: isWide ? [46, 56][column] : [26, 40, 40][column],
    })),
  );
  const boxOf = (/** @type {string} */ id) => boxes.find((box) => box.id === id) ?? boxes[0];
  const routes = new Set(messages.map(({ from, to }) => route(boxOf(from), boxOf(to)).path));
  return {
    boxes,
    boxOf,
    routes: [...routes],
    height: height + (nodes.some(({ capacity }) => capacity) ? QUEUE.rows * QUEUE.cell - 4 : 0),
  };
}

/**
 * The curve between two boxes. It bends around the boxes between them.
 * @param {Box} from
 * @param {Box} to
 */
function route(from, to) {
  const isForward = from.x < to.x || (from.x === to.x && from.y < to.y);
  const [a, b] = isForward ? [from, to] : [to, from];
  const side = a.column === 2 ? -1 : 1;
  const [x0, x2] = a.x === b.x ? [a.x + side * a.half, a.x + side * a.half] : [a.x + a.half, b.x - b.half];
  const x1 = (x0 + x2) / 2 + (a.x === b.x ? 38 * side : 0);
  const y1 = (a.y + b.y) / 2 + (b.column - a.column === 2 ? (b.y < a.y ? -54 : 54) : 0);
  return {
    path: `M${x0} ${a.y}Q${x1} ${y1} ${x2} ${b.y}`,
    pointAt(/** @type {number} */ progress) {
      const t = isForward ? progress : 1 - progress;
      const [w0, w1, w2] = [(1 - t) ** 2, 2 * t * (1 - t), t ** 2];
      const [dx, dy] = [(1 - t) * (x1 - x0) + t * (x2 - x1), (1 - t) * (y1 - a.y) + t * (b.y - y1)];
      return {
        x: w0 * x0 + w1 * x1 + w2 * x2,
        y: w0 * a.y + w1 * y1 + w2 * b.y,
        angle: (Math.atan2(dy, dx) * 180) / Math.PI + (isForward ? 0 : 180),
      };
    },
  };
}

/**
 * @param {Playback} playback
 * @param {Box} box
 * @param {number} position
 */
function stateOf(playback, { id, capacity }, position) {
  const note = playback.notes.findLast((one) => one.node === id && one.position <= position);
  const load = capacity ? loadAt(playback, id, position) : 0;
  const queued = Math.max(load - (capacity ?? 0), 0);
  const activity = queued > 0 ? `${capacity} busy, ${queued} queued` : load > 0 ? `${load} busy` : "idle";
  return { ...note, load, status: capacity ? activity : (note?.status ?? "") };
}

/**
 * @param {Box} box
 * @param {ReturnType<typeof stateOf>} state
 */
function drawBox({ id, x, y, half, column, capacity = 0 }, { status, load, isDown, isCut }) {
  const { columns, rows, cell } = QUEUE;
  return svg`<g class=${["box", column > 0 && "server", isDown && "down", isCut && "cut", load > capacity && "overloaded"].filter(Boolean).join(" ")}>
      <rect x=${x - half} y=${y - 17} width=${2 * half} height="34" rx="7" />
      <text x=${x} y=${status ? y - 7 : y}>${id}</text>
      <text class="status" x=${x} y=${y + 8} textLength=${status.length * 5.6 > 2 * half - 6 ? 2 * half - 6 : nothing} lengthAdjust="spacingAndGlyphs">${status}</text></g>
    ${Array.from({ length: Math.min(load, columns * rows) }, (_, index) => svg`<rect class=${index < capacity ? "query" : "error"} x=${x + half - cell * (1 + Math.floor(index / rows))} y=${y + 21 + cell * (index % rows)} width=${cell - 1.5} height=${cell - 1.5} />`)}`;
}

/**
 * @param {Playback} playback
 * @param {ReturnType<typeof layOut>} layout
 * @param {number} position
 */
export function diagram(playback, { boxes, boxOf, routes, height }, position) {
  const states = boxes.map((box) => stateOf(playback, box, position));
  const moving = playback.messages
    .filter(({ depart, arrive }) => depart < position && position < arrive)
    .map(({ from, to, depart, arrive, kind, label, lane }) => {
      const progress = (position - depart) / (arrive - depart);
      const isStuck = kind === "blocked" && progress >= 0.45;
      const { x, y, angle } = route(boxOf(from), boxOf(to)).pointAt(isStuck ? 0.45 : progress);
      return { x, y: y + 7 * lane, angle, kind, isStuck, label: truncate(label, 22) };
    });
  /** @type {typeof moving} The messages whose labels do not overlap. */
  const labelled = [];
  for (const one of moving)
    if (
      labelled.length < MAX_LABELS &&
      labelled.every(
        ({ x, y, label }) =>
          label !== one.label &&
          (Math.abs(y - one.y) > 14 || Math.abs(x - one.x) > 3.4 * (label.length + one.label.length)),
      )
    )
      labelled.push(one);
  const summary = boxes
    .map(({ id }, index) =>
      [id, states[index].status, states[index].isCut && "disconnected"].filter(Boolean).join(", "),
    )
    .join(". ");
  return html`<svg viewBox=${`0 0 ${WIDTH} ${height}`} role="img" aria-label=${summary}>
    ${routes.map((path) => svg`<path class="route" d=${path} />`)}
    ${boxes.map((box, index) => drawBox(box, states[index]))}
    ${moving.map(({ x, y, angle, kind, isStuck }) => svg`<path class=${`packet ${kind}`} transform=${`translate(${x} ${y}) rotate(${angle})`} d=${isStuck ? "M-5-5 5 5M-5 5 5-5" : "M-4-4 5 0-4 4z"} />`)}
    ${labelled.map(({ x, y, kind, label }) => svg`<text class=${`label ${kind}`} x=${Math.min(Math.max(x, 3.3 * label.length), WIDTH - 3.3 * label.length)} y=${Math.max(y - (boxes.some(({ column }) => column === 2) ? 24 : 14), 6)}>${label}</text>`)}
  </svg>`;
}
