// @ts-check
// Places the nodes of a playback in the available space, in CSS pixels, so that text keeps its size on every screen.
// The scene's columns run from left to right, or from top to bottom on a narrow screen.
import { clamp, fitText, sum, textWidth, wrapText } from "./geometry.js";
import { peakLoad } from "./playback.js";
import { layRoads } from "./roads.js";

/** @import { Font, Point, Rect } from "./geometry.js" */
/** @import { Member, Playback } from "./playback.js" */
/**
 * @typedef {object} Node A scene's node, or a crowd of clients.
 * @property {string} id
 * @property {number} column
 * @property {number} [capacity]
 * @property {Member[]} [members]
 * @property {number} queue The greatest length of its queue.
 * @property {string[]} statuses The texts that it needs space for.
 *
 * @typedef {{ name: string, top: number, count: number, perRow: number, pitch: number }} Grid Space for `count` marks.
 * @typedef {Node & Rect & { title: string, lines: number, contentTop: number, grids: Grid[] }} Box
 * @typedef {{ title: Font, status: Font, label: Font, line: number, radius: number }} Style
 * @typedef {ReturnType<typeof layOut>} Layout
 */

const NARROW_WIDTH = 520;
const MARGIN = 2;
export const PADDING = 8;
/** The space for a route between two nodes of the last column. */
const LOOP_SPACE = 56;
/** The largest part of the width that one of two columns takes. */
const MAX_BOX_SHARE = 0.31;
const MIN_BOX_WIDTH = 50;
/** A scene with a convoy of more messages than this gets smaller marks. */
const LARGE_CONVOY = 12;
/** The shortest roads between two rows: normally, for many marks, and where many roads cross. */
const MIN_ROAD = { plain: 60, crowded: 80, crossing: 110 };
const MAX_CROWD_ROW = 25;
/** A message that takes longer than this covers a distance, and gets a longer road. */
const NEARBY_MS = 5;
/** The distances between the marks in a box. The largest that fits is used. */
const PITCHES = [22, 20, 18, 16, 14, 12, 11, 10];
/** At a smaller pitch, space is so scarce that the grids get no headings. */
const MIN_PITCH_WITH_HEADINGS = 11;

/** @type {(isNarrow: boolean, isDense: boolean) => Style} */
const styleOf = (isNarrow, isDense) => ({
  title: { size: isNarrow ? 13 : 16, isBold: true },
  status: { size: isNarrow ? 12 : 13 },
  label: { size: isNarrow ? 12 : 14, isMono: true },
  line: isNarrow ? 16 : 20,
  radius: (isNarrow ? 8 : 10) - (isDense ? 3 : 0),
});

/**
 * @param {Playback} playback
 * @returns {Node[][]}
 */
function columnsOf(playback) {
  const { nodes, crowds, notes, messages } = playback;
  const inCrowd = new Set(crowds.flatMap(({ members }) => members.map(({ id }) => id)));
  /** @type {Node[]} */
  const drawn = [
    ...crowds.map((crowd) => ({ ...crowd, column: 0, queue: 0, statuses: [`${crowd.members.length} waiting`] })),
    ...nodes
      .filter(({ id }) => !inCrowd.has(id))
      .map((node) => {
        const { id, capacity, column } = node;
        const queue = capacity ? Math.max(peakLoad(playback, id) - capacity, 0) : 0;
        const statuses = notes.flatMap(({ node, status }) => (node === id && status ? [status] : []));
        if (capacity) statuses.push(queue > 0 ? `${capacity} busy, ${queue} queued` : "100 served");
        else if (crowds.length > 0 && column > 0)
          statuses.push(`${messages.filter(({ to }) => to === id).length} commands`);
        return { ...node, queue, statuses: [...new Set(statuses)] };
      }),
  ];
  // Before the first request, an empty box shows where the clients will be.
  if (!drawn.some(({ column }) => column === 0)) drawn.push({ id: "Clients", column: 0, queue: 0, statuses: [] });
  const indexes = [...new Set(drawn.map(({ column }) => column))].sort((a, b) => a - b);
  return indexes.map((index) => drawn.filter(({ column }) => column === index));
}

/**
 * Returns a box of this width, as high as its content.
 * @param {Node} node
 * @param {number} width
 * @param {number} sharedPitch
 * @param {Style} style
 * @returns {Box}
 */
function measure(node, width, sharedPitch, style) {
  const { id, members, capacity = 0, queue, statuses } = node;
  // A small crowd takes little space anyway.
  const pitch = members && members.length <= MAX_CROWD_ROW ? Math.max(sharedPitch, 15) : sharedPitch;
  const textSpace = width - 6;
  const lines = Math.max(0, ...statuses.map((text) => wrapText(text, textSpace, style.status, 3).length));
  let height = PADDING + style.line * (1 + lines);
  const fitting = Math.max(Math.floor((width - 2 * PADDING) / pitch), 1);
  // Rows of five or ten are easier to count.
  const perRow = members && fitting > 10 ? Math.min(fitting - (fitting % 5), MAX_CROWD_ROW) : fitting;
  /** @type {[name: string, count: number][]} */
  const contents =
    capacity > 1
      ? [
          ["Connections", capacity],
          ["Queue", queue],
        ]
      : [["", members?.length ?? capacity + queue]];
  const grids = contents
    .filter(([, count]) => count > 0)
    .map(([heading, count]) => {
      const name = pitch >= MIN_PITCH_WITH_HEADINGS ? heading : "";
      const top = height + (name ? style.line + 2 : 4);
      height = top + pitch * Math.ceil(count / perRow);
      return {
        name,
        top,
        count,
        pitch,
        perRow: Math.min(perRow, Math.max(...contents.map(([, size]) => size))),
      };
    });
  const title = fitText(id, textSpace, style.title);
  return { ...node, x: 0, y: 0, width, height: height + PADDING, title, lines, grids, contentTop: 0 };
}

/** @param {Node} node */
const hasGrid = ({ members, capacity }) => Boolean(members || capacity);

/**
 * Enlarges a box, with its content in the middle.
 * @param {Box} box
 * @param {number} height
 */
function grow(box, height) {
  box.contentTop += Math.max(height - box.height, 0) / 2;
  box.height = Math.max(box.height, height);
}

/** @type {(columns: Node[][], index: number) => number} A lone box is larger if roads from several boxes meet at it. */
const reachOf = (columns, index) =>
  columns[index].length === 1 && (columns[index - 1] ?? columns[index + 1] ?? []).length > 1 ? 1.8 : 1;

/** @typedef {{ width: number, height: number, pitch: number, style: Style, isBusy: boolean, tail: number, gaps: number[] }} Space */

/**
 * @param {Node[][]} columns
 * @param {Space} space
 */
function leftToRight(columns, { width, height, pitch, style, isBusy, tail, gaps }) {
  const maxWidth = (width - tail) * (columns.length > 2 ? 0.6 / columns.length : MAX_BOX_SHARE);
  /** @param {Node} node */
  const widthOf = (node) => {
    const texts = [textWidth(node.id, style.title), ...node.statuses.map((text) => textWidth(text, style.status))];
    return Math.max(Math.max(...texts) + 3 * PADDING, hasGrid(node) ? 10 * pitch + 3 * PADDING : width / 7);
  };
  const widths = columns.map((nodes) => Math.min(Math.max(...nodes.map(widthOf)), maxWidth));
  const boxes = columns.map((nodes, index) => nodes.map((node) => measure(node, widths[index], pitch, style)));
  if (isBusy) for (const box of boxes.flat()) grow(box, 4.5 * pitch);
  const spacings = columns.map((_, index) => 1.6 * spacingOf(columns, index));
  const heightOf = (/** @type {Box[]} */ column) => sum(column.map((box) => box.height));
  const needed = Math.max(...boxes.map((column, index) => heightOf(column) + spacings[index] * column.length), 150);
  const total = Math.max(height, needed);
  const free = width - 2 * MARGIN - tail - sum(widths);
  let x = MARGIN + (columns.length === 1 ? free / 2 : 0);
  for (const [index, column] of boxes.entries()) {
    const spare = (total - heightOf(column)) / column.length - spacings[index];
    for (const box of column) {
      if (box.members) grow(box, box.height + spare);
      else if (!hasGrid(box)) grow(box, Math.min(box.height + spare, (isBusy ? 104 : 84) * reachOf(columns, index)));
    }
    const gap = (total - heightOf(column)) / column.length;
    let y = gap / 2;
    for (const box of column) {
      Object.assign(box, { x, y });
      y += box.height + gap;
    }
    x += widths[index] + free * (gaps[index] ?? 0);
  }
  return { boxes, needed, total };
}

/**
 * Divides the width among the nodes of a column.
 * @param {Node[][]} columns
 * @param {number} column
 * @param {number} width
 */
function shareWidth(columns, column, width) {
  const nodes = columns[column];
  const spacing = spacingOf(columns, column);
  const weights = nodes.map((node) => (node.members || node.queue > 0 ? 2.2 : 1));
  const unit = (width - 2 * MARGIN - spacing * (nodes.length - 1)) / sum(weights);
  return nodes.map((node, index) =>
    Math.min(unit * weights[index], nodes.some(hasGrid) ? Infinity : 140 * reachOf(columns, column)),
  );
}

/** @type {(columns: Node[][], index: number) => number} Routes to a later column pass between the boxes. */
const spacingOf = (columns, index) => (index > 0 && index < columns.length - 1 ? 20 : 6);

/**
 * @param {Node[][]} columns
 * @param {Space} space
 */
function topToBottom(columns, { width, height, pitch, style, isBusy, tail, gaps }) {
  const boxes = columns.map((nodes, index) => {
    const widths = shareWidth(columns, index, width);
    return nodes.map((node, at) => measure(node, widths[at], pitch, style));
  });
  for (const box of boxes.flat()) grow(box, 40);
  const heights = boxes.map((row) => Math.max(...row.map((box) => box.height)));
  const fixed = sum(heights) + 2 * MARGIN + tail;
  const isCrossing = columns[0]?.length > 2 && columns[1]?.length > 2;
  const needed = fixed + (columns.length - 1) * MIN_ROAD[isCrossing ? "crossing" : isBusy ? "crowded" : "plain"];
  const total = Math.max(height, needed);
  let y = columns.length === 1 ? (total - fixed) / 2 + MARGIN : MARGIN;
  for (const [index, row] of boxes.entries()) {
    const free = width - 2 * MARGIN - sum(row.map((box) => box.width));
    const edge = clamp((free - spacingOf(columns, index) * (row.length - 1)) / (2 * row.length), 0, free / 2);
    let x = MARGIN + edge;
    for (const box of row) {
      if (index < boxes.length - 1) grow(box, heights[index]);
      Object.assign(box, { x, y });
      x += box.width + (free - 2 * edge) / Math.max(row.length - 1, 1);
    }
    y += heights[index] + (total - fixed) * (gaps[index] ?? 0);
  }
  return { boxes, needed, total };
}

/**
 * Returns the share of the free space that follows each column.
 * @param {Playback} playback
 * @param {Node[][]} columns
 */
function gapsOf({ messages }, columns) {
  const weights = columns.slice(1).map((nodes, index) => {
    const [senders, receivers] = [columns[index], nodes].map((column) => new Set(column.map(({ id }) => id)));
    const times = messages
      .filter(({ from, to }) => senders.has(from) && receivers.has(to))
      .map(({ start, end }) => end - start);
    return Math.sqrt(clamp(Math.max(...times) / NEARBY_MS, 1, 3));
  });
  return weights.map((weight) => weight / sum(weights));
}

/**
 * Returns the center of a mark in a box.
 * @param {Box} box
 * @param {Grid} grid
 * @param {number} index
 * @returns {Point}
 */
export const cellOf = ({ x, y, width, contentTop }, { top, perRow, pitch }, index) => ({
  x: x + (width - perRow * pitch) / 2 + pitch * ((index % perRow) + 0.5),
  y: y + contentTop + top + pitch * (Math.floor(index / perRow) + 0.5),
});

/**
 * @param {Playback} playback
 * @param {number} width
 * @param {number} height The layout is higher than this if the scene needs it. `minHeight` does not depend on it.
 */
export function layOut(playback, width, height) {
  const columns = columnsOf(playback);
  const isNarrow = width < NARROW_WIDTH;
  const isDense = playback.messages.some(({ convoy }) => convoy > LARGE_CONVOY);
  const isBusy = isDense || playback.crowds.length > 0;
  const style = styleOf(isNarrow, isDense);
  const fitsInRows = columns.every((nodes, index) =>
    shareWidth(columns, index, width).every(
      (share, at) => share >= Math.max(MIN_BOX_WIDTH, textWidth(nodes[at].id, style.title) + 6),
    ),
  );
  const last = new Set(columns.at(-1)?.map(({ id }) => id));
  const tail = playback.messages.some(({ from, to }) => last.has(from) && last.has(to)) ? LOOP_SPACE : 0;
  const gaps = gapsOf(playback, columns);
  // The preferred direction comes first. A wide picture turns if it would be too high otherwise.
  const directions = !fitsInRows ? [false] : isNarrow ? [true] : [false, true];
  const options = directions.flatMap((isVertical) => {
    // A box has space for at least ten marks side by side.
    const maxPitch = isVertical ? (width / 2 - 3 * PADDING) / 10 : (MAX_BOX_SHARE * (width - tail) - 2 * PADDING) / 10;
    const arrange = isVertical ? topToBottom : leftToRight;
    return PITCHES.filter((pitch, index) => pitch <= maxPitch || index === PITCHES.length - 1).map((pitch) => ({
      isVertical,
      ...arrange(columns, { width, height, pitch, style, isBusy, tail, gaps }),
    }));
  });
  const tightest = options.reduce((best, option) => (option.needed < best.needed ? option : best));
  const chosen = options.find(({ needed }) => needed <= height) ?? tightest;
  const boxes = chosen.boxes.flat();
  const byId = new Map(boxes.flatMap((box) => (box.members ?? [box]).map(({ id }) => [id, box])));
  const bounds = { x: 0, y: 0, width, height: Math.ceil(chosen.total) };
  return {
    bounds,
    minHeight: Math.ceil(tightest.needed),
    style,
    boxes,
    ...layRoads(playback.messages, chosen.boxes, byId, { bounds, isVertical: chosen.isVertical, radius: style.radius }),
  };
}
