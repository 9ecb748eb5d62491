// @ts-check
// Computes one moment of a playback: the state of each box, and where every mark and label is. Nothing overlaps.
import { plural } from "../views/format.js";
import { around, contains, fitText, overlaps, textWidth, wrapText } from "./geometry.js";
import { cellOf, PADDING } from "./layout.js";
import { loadAt } from "./playback.js";

/** @import { Point, Rect } from "./geometry.js" */
/** @import { Box, Layout } from "./layout.js" */
/** @import { Mark } from "./marks.js" */
/** @import { Member, Playback } from "./playback.js" */
/** @import { Road } from "./roads.js" */
/** @import { Flight } from "./schedule.js" */
/** @typedef {Point & { mark: Mark, radius: number, angle?: number }} Placed */
/** @typedef {{ flight: Flight, road: Road, isForward: boolean }} Traveler */

/** A message that is not delivered stops at this part of its road. */
const BLOCKED_AT = 0.5;
const MAX_LABELS = 6;
const LABEL_LENGTHS = [32, 24, 18, 13, 9];
const LABEL_SPOTS = [0.5, 0.35, 0.65, 0.2, 0.8];
/** A mark whose place is taken tries these offsets, nearest first, in units of its radius. */
const DETOURS = Array.from({ length: 81 * 25 }, (_, index) => ({
  right: (index % 81) - 40,
  down: Math.floor(index / 81) - 12,
}))
  .map((detour) => ({ ...detour, distance: Math.hypot(detour.right, detour.down) }))
  .sort((a, b) => a.distance - b.distance);

/** @type {(flight: Flight) => Mark} */
export const markOf = ({ kind, label }) => (kind === "reply" && label.startsWith("hit") ? "hit" : kind);

/** @type {(member: Member, position: number) => Mark} */
const stateOf = ({ begin, finish, outcome }, position) =>
  position < begin ? "unsent" : position < finish ? "waiting" : outcome;

/**
 * Returns a box's status as text, and the marks of each of its grids.
 * @param {Playback} playback
 * @param {Box} box
 * @param {number} position
 * @returns {{ status: string, marks: Mark[][], isOverloaded?: boolean }}
 */
function contentOf(playback, { id, column, members, capacity, queue }, position) {
  if (members) {
    const states = members.map((member) => stateOf(member, position));
    const waiting = states.filter((state) => state === "waiting").length;
    const done = states.filter((state) => state !== "waiting" && state !== "unsent").length;
    return { status: waiting > 0 ? `${waiting} waiting` : `${done} done`, marks: [states] };
  }
  if (capacity) {
    const load = Math.max(loadAt(playback, id, position), 0);
    const queued = Math.max(load - capacity, 0);
    const served = playback.messages.filter(({ from, depart }) => from === id && depart <= position).length;
    const atRest = served > 0 ? `${served} served` : "idle";
    /** @type {Mark[][]} */
    const marks = [
      Array.from({ length: capacity }, (_, index) => (index < load ? "query" : "vacant")),
      Array.from({ length: queue }, (_, index) => (index < queued ? "queued" : "unsent")),
    ];
    return {
      status: queued > 0 ? `${capacity} busy, ${queued} queued` : load > 0 ? `${load} busy` : atRest,
      // A node with one thread needs no separate row for it.
      marks: capacity > 1 ? marks : [marks.flat()],
      isOverloaded: queued > 0,
    };
  }
  const status = playback.notes.findLast((note) => note.node === id && note.position <= position)?.status;
  if (status || column === 0 || playback.crowds.length === 0) return { status: status ?? "", marks: [] };
  const received = playback.messages.filter(({ to, arrive }) => to === id && arrive <= position).length;
  return { status: plural(received, "command"), marks: [] };
}

/**
 * @param {Playback} playback
 * @param {Layout} layout
 * @param {Box} box
 * @param {number} position
 */
function boxAt(playback, { style }, box, position) {
  const note = playback.notes.findLast((one) => one.node === box.id && one.position <= position);
  const { status, marks, isOverloaded } = contentOf(playback, box, position);
  const lines = wrapText(status, box.width - 6, style.status, Math.max(box.lines, 1));
  const unused = box.grids.length > 0 ? 0 : box.lines - lines.length;
  const top = box.y + box.contentTop + PADDING + (style.line * (1 + unused)) / 2;
  const x = box.x + box.width / 2;
  const texts = [
    { role: "name", text: box.title, font: style.title, x, y: top },
    ...lines.map((text, row) => ({ role: "status", text, font: style.status, x, y: top + style.line * (row + 1) })),
    ...box.grids
      .filter(({ name }) => name)
      .map(({ name, top }) => ({
        role: "heading",
        text: fitText(name, box.width - 6, style.status),
        font: style.status,
        x,
        y: box.y + box.contentTop + top - style.line / 2,
      })),
  ];
  /** @type {Placed[]} */
  const cells = box.grids.flatMap((grid, at) =>
    marks[at].map((mark, index) => ({
      mark,
      radius: Math.min(grid.pitch / 2, 1.5 + 0.38 * grid.pitch),
      ...cellOf(box, grid, index),
    })),
  );
  return { box, status, texts, cells, isOverloaded, isDown: note?.isDown, isCut: note?.isCut };
}

/**
 * Labels each direction of a road that is in use. A label stays in one place beside its road, because moving text is
 * hard to read. It is shortened or left out if there is no space.
 * @param {Traveler[]} travelers
 * @param {Layout} layout
 */
function placeLabels(travelers, { bounds, boxes, style }) {
  const roads = [...new Set(travelers.map(({ road }) => road))];
  const directions = roads.flatMap((road) =>
    [true, false].flatMap((way) => travelers.findLast((one) => one.road === road && one.isForward === way) ?? []),
  );
  /** @type {Rect[]} */
  const obstacles = directions.flatMap(({ road: { at, length, lanes, pitch }, isForward }) =>
    Array.from({ length: Math.ceil(length / pitch) + 1 }, (_, step) => {
      const { x, y, dx, dy } = at(step * pitch);
      const offset = ((isForward ? -1 : 1) * lanes * pitch) / 2;
      const across = (/** @type {number} */ part) => Math.max(lanes * pitch * Math.abs(part), pitch);
      return around({ x: x - dy * offset, y: y + dx * offset }, across(dy), across(dx));
    }),
  );
  obstacles.unshift(...boxes);
  const isFree = (/** @type {Rect} */ rect) => contains(bounds, rect) && !obstacles.some((one) => overlaps(one, rect));

  /** @type {(traveler: Traveler) => { text: string, mark: Mark, rect: Rect } | undefined} */
  const place = ({ flight, road, isForward }) => {
    const height = style.line + 2;
    const beside = road.lanes * road.pitch;
    const column = textWidth("x", style.label);
    for (const text of new Set(
      LABEL_LENGTHS.map((length) => fitText(flight.label, length * column + 1, style.label)),
    )) {
      const width = textWidth(text, style.label) + 8;
      for (const side of isForward ? [-1, 1] : [1, -1])
        for (const spot of LABEL_SPOTS)
          for (const gap of [beside + 3, beside + 12, 3]) {
            const { x, y, dx, dy } = road.at(spot * road.length);
            const offset = side * (gap + (Math.abs(dy) * width + Math.abs(dx) * height) / 2);
            const rect = around({ x: x - dy * offset, y: y + dx * offset }, width, height);
            if (isFree(rect)) return { text, mark: markOf(flight), rect };
          }
    }
    return undefined;
  };

  return directions.slice(0, MAX_LABELS).flatMap((traveler) => {
    const label = place(traveler);
    if (label) obstacles.push(label.rect);
    return label ?? [];
  });
}

/**
 * Puts each message in its lane. Where roads meet, a mark moves aside for the marks that left before it.
 * @param {Traveler[]} travelers
 * @param {Layout} layout
 * @param {Rect[]} obstacles
 * @param {number} position
 */
function placePackets(travelers, { bounds, style: { radius } }, obstacles, position) {
  /** @type {Placed[]} */
  const packets = [];
  /** @param {Point} point */
  const isFree = (point) => {
    const rect = around(point, 2 * radius);
    if (!contains(bounds, rect) || obstacles.some((one) => overlaps(one, rect))) return false;
    return packets.every(({ x, y }) => (x - point.x) ** 2 + (y - point.y) ** 2 >= 4 * radius ** 2);
  };
  for (const { flight, road, isForward } of travelers) {
    const progress = (position - flight.depart) / (flight.arrive - flight.depart);
    const isBlocked = flight.kind === "blocked";
    const traveled = radius + 1 + (road.length - 2 * radius - 2) * Math.min(progress, isBlocked ? BLOCKED_AT : 1);
    const { x, y, dx, dy } = road.at(isForward ? traveled : road.length - traveled);
    const way = isForward ? 1 : -1;
    const offset = -way * road.pitch * (0.5 + (flight.rank % road.lanes));
    /** @type {(detour: (typeof DETOURS)[number]) => Point} */
    const pointOf = ({ right, down }) => ({ x: x - dy * offset + right * radius, y: y + dx * offset + down * radius });
    const detour = DETOURS.find((one) => isFree(pointOf(one)));
    const intended = isForward && road.from.column === 0 ? "request" : "copy";
    const mark = isBlocked && progress < BLOCKED_AT ? intended : markOf(flight);
    const angle = mark === "request" ? (Math.atan2(way * dy, way * dx) * 180) / Math.PI : 0;
    if (detour) packets.push({ ...pointOf(detour), mark, radius, angle });
  }
  return packets;
}

/**
 * @param {Playback} playback
 * @param {Layout} layout
 * @param {number} position
 */
export function frameAt(playback, layout, position) {
  const travelers = playback.messages
    .filter(({ depart, arrive }) => depart < position && position < arrive)
    .sort((a, b) => a.depart - b.depart)
    .flatMap((flight) => {
      const route = layout.routes.get(flight);
      return route ? [{ flight, ...route }] : [];
    });
  const labels = placeLabels(travelers, layout);
  return {
    boxes: layout.boxes.map((box) => boxAt(playback, layout, box, position)),
    labels,
    packets: placePackets(travelers, layout, [...layout.boxes, ...labels.map(({ rect }) => rect)], position),
    activeRoads: new Set(travelers.map(({ road }) => road)),
  };
}
