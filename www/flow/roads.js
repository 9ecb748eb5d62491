// @ts-check
// Connects each pair of boxes that exchange messages with a road. A road has lanes in both directions, as many as its
// largest convoy needs to keep its marks apart.
import { bezier, clamp, polyline } from "./geometry.js";
import { headwayOf } from "./schedule.js";

/** @import { Point, Rect } from "./geometry.js" */
/** @import { Box } from "./layout.js" */
/** @import { Flight } from "./schedule.js" */
/** @typedef {ReturnType<typeof polyline> & { from: Box, to: Box, lanes: number, pitch: number }} Road */

const LOOP_DEPTH = 46;

/**
 * @param {Flight[]} flights
 * @param {Box[][]} columns
 * @param {Map<string, Box>} boxOf
 * @param {{ bounds: Rect, isVertical: boolean, radius: number }} space
 */
export function layRoads(flights, columns, boxOf, { bounds, isVertical, radius }) {
  const boxes = columns.flat();
  const pitch = 2 * radius + 1;
  // Roads are planned as if columns ran from left to right. A vertical layout swaps the axes.
  /** @type {(rect: Rect) => Rect} */
  const turned = (rect) => (isVertical ? { x: rect.y, y: rect.x, width: rect.height, height: rect.width } : rect);
  /** @type {(point: Point) => Point} */
  const unturned = ({ x, y }) => (isVertical ? { x: y, y: x } : { x, y });
  /** @type {(rect: Rect) => number} */
  const middleOf = ({ y, height }) => y + height / 2;

  /** Returns the position of the gap through which a road passes a column. */
  const gapIn = (/** @type {Rect[]} */ column, /** @type {number} */ wanted) => {
    const edges = [0, ...column.flatMap(({ y, height }) => [y, y + height]), turned(bounds).height];
    const gaps = Array.from({ length: column.length + 1 }, (_, index) => edges.slice(2 * index, 2 * index + 2));
    const usable = gaps.filter(([start, end]) => end - start >= pitch);
    return (usable.length > 0 ? usable : gaps)
      .map(([start, end]) => {
        const clearance = Math.min((end - start) / 2, 2 * pitch);
        return clamp(wanted, start + clearance, end - clearance);
      })
      .reduce((best, one) => (Math.abs(one - wanted) <= Math.abs(best - wanted) ? one : best));
  };

  /** @type {(from: Box, to: Box, half: number) => Point[]} `half` is half of the road's width. */
  const course = (from, to, half) => {
    const [a, b] = [turned(from), turned(to)];
    /** @type {(rect: Rect, wanted: number) => number} */
    const port = ({ y, height }, wanted) => {
      const inset = Math.min(half + 6, height / 2);
      return clamp(wanted, y + inset, y + height - inset);
    };
    const start = { x: a.x + a.width, y: port(a, middleOf(b)) };
    if (from.column === to.column) {
      const end = { x: b.x + b.width, y: port(b, middleOf(a)) };
      const x = Math.max(start.x, end.x) + LOOP_DEPTH;
      return bezier(start, { x, y: start.y }, { x, y: end.y }, end);
    }
    // On a narrow screen, a wide road keeps to the edge, which leaves the middle to the labels.
    const isAtEdge =
      isVertical && half > 2 * pitch && from.members && b.y > 0.25 * a.height && b.y + b.height > 0.9 * a.height;
    if (isAtEdge) start.y = port(a, port(b, Infinity));
    const waypoints = [start];
    for (const column of columns.filter(([{ column }]) => from.column < column && column < to.column)) {
      const rects = column.map(turned);
      const y = gapIn(rects, (middleOf(a) + 3 * middleOf(b)) / 4);
      waypoints.push({ x: rects[0].x - radius, y }, { x: rects[0].x + rects[0].width + radius, y });
    }
    waypoints.push({ x: b.x, y: port(b, waypoints[waypoints.length - 1].y) });
    start.y = port(a, waypoints[1].y);
    return waypoints.slice(1).flatMap((end, index) => {
      const { x, y } = waypoints[index];
      const bend = (end.x - x) * 0.4;
      return bezier({ x, y }, { x: x + bend, y }, { x: end.x - bend, y: end.y }, end).slice(index > 0 ? 1 : 0);
    });
  };

  /** @type {Map<string, { from: Box, to: Box, flights: Flight[] }>} */
  const pairs = new Map();
  for (const flight of flights) {
    const ends = [boxOf.get(flight.from), boxOf.get(flight.to)].map((box) => (box ? boxes.indexOf(box) : -1));
    const [first, second] = ends.toSorted((a, b) => a - b);
    if (first < 0 || first === second) continue;
    const key = `${first} ${second}`;
    if (!pairs.get(key)?.flights.push(flight))
      pairs.set(key, { from: boxes[first], to: boxes[second], flights: [flight] });
  }

  /** @type {Map<Flight, { road: Road, isForward: boolean }>} */
  const routes = new Map();
  const roads = [...pairs.values()].map(({ from, to, flights }) => {
    const { length } = polyline(course(from, to, pitch));
    const needed = flights.map(({ convoy, depart, arrive }) => {
      const spacing = ((length - 2 * radius) * headwayOf(convoy)) / (arrive - depart);
      return Math.min(Math.ceil(pitch / spacing), convoy, flights.length);
    });
    const width = Math.min(turned(from).height, turned(to).height);
    const lanes = Math.max(Math.min(Math.max(...needed), Math.round(width / (2 * pitch))), 1);
    const road = { ...polyline(course(from, to, lanes * pitch).map(unturned)), from, to, lanes, pitch };
    for (const flight of flights) routes.set(flight, { road, isForward: boxOf.get(flight.from) === from });
    return road;
  });
  return { roads, routes };
}
