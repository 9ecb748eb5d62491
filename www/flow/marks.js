// @ts-check
// The shape and the name of each kind of mark. Shapes tell them apart without color.
import { html, svg } from "lit-html";

/** @typedef {keyof typeof MARKS} Mark */

/** @param {number} radius */
const disc = (radius) =>
  `M${-radius} 0a${radius} ${radius} 0 1 0 ${2 * radius} 0a${radius} ${radius} 0 1 0 ${-2 * radius} 0z`;

/** Each path fits in a circle of radius 10, and is filled by the even-odd rule. */
export const MARKS = {
  request: { name: "command", path: "M10 0-6.5 7.5-3.5 0-6.5-7.5z" },
  reply: { name: "reply", path: disc(8) },
  hit: { name: "hit", path: disc(8) },
  miss: { name: "miss or nil", path: disc(8.5) + disc(5.2) },
  stale: { name: "stale", path: `${disc(8.5)}M0-6a6 6 0 0 1 0 12z` },
  waiting: { name: "waiting", path: "M-6-7H6L1 0 6 7H-6L-1 0z" },
  waited: { name: "hit after a miss", path: disc(8.5) + disc(6.2) + disc(3.8) },
  query: { name: "query", path: "M-7-7H7V7H-7z" },
  queued: { name: "queued", path: "M-7-7H7V7H-7zM-3.5-3.5H3.5V3.5H-3.5z" },
  copy: { name: "copy", path: "M0-10 9 0 0 10-9 0z" },
  error: { name: "error", path: "M-5-8 0-3 5-8 8-5 3 0 8 5 5 8 0 3-5 8-8 5-3 0-8-5z" },
  blocked: { name: "not delivered", path: `${disc(9)}M-6-2H6V2H-6z` },
  unsent: { name: "not sent yet", path: disc(2.5) },
  vacant: { name: "idle", path: "M-7-7H7V7H-7z" },
};

/**
 * @param {{ mark: Mark, x: number, y: number, radius: number, angle?: number }} placed
 * @param {string} role
 */
export const drawMark = ({ mark, x, y, radius, angle = 0 }, role) =>
  svg`<path class=${`mark ${role} ${mark}`} d=${MARKS[mark].path} transform=${`translate(${x.toFixed(1)} ${y.toFixed(1)}) rotate(${Math.round(angle)}) scale(${radius / 10})`} />`;

/** @param {Mark} mark */
export const markIcon = (mark) =>
  html`<svg class="mark-icon" viewBox="-10 -10 20 20" aria-hidden="true"><path class=${`mark ${mark}`} d=${MARKS[mark].path} /></svg>`;
