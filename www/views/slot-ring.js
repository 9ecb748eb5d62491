// @ts-check
// Draws a cluster's hash slots as a ring, with their owners and keys. Its labels are HTML, so they keep their size.
import { html, nothing, svg } from "lit-html";
import { SLOTS } from "../learn/group.js";

/** @import { ServerState } from "./nodes.js" */

/** Radii, in percent of the picture's width. */
const RADIUS = { ring: 38, dots: 27.5, needle: 21, pointer: 45 };
/** A range with fewer slots has no space for its owner's name. */
const MIN_NAMED_SLOTS = SLOTS / 16;
/** The slots that are left out at the end of a range, to separate it from the next. */
const GAP_SLOTS = 50;

/** @type {(slot: number, radius: number) => { x: number, y: number }} Slot 0 is at the top. */
function place(slot, radius) {
  const angle = (2 * Math.PI * slot) / SLOTS;
  return { x: 50 + radius * Math.sin(angle), y: 50 - radius * Math.cos(angle) };
}

/** @param {ServerState[]} servers */
function keyDots(servers) {
  /** @type {Map<number, number>} */
  const counts = new Map();
  for (const { slot } of servers.flatMap(({ keys }) => keys)) counts.set(slot, (counts.get(slot) ?? 0) + 1);
  return [...counts].map(([slot, count]) => {
    const { x, y } = place(slot, RADIUS.dots);
    return svg`<circle class="key-dot" cx=${x} cy=${y} r=${0.7 + 0.5 * Math.min(Math.sqrt(count), 4)} />`;
  });
}

/** @param {number} slot */
const turnTo = (slot) => `rotate(${(360 * slot) / SLOTS} 50 50)`;

/**
 * @param {ServerState[]} servers
 * @param {{ key: string, slot: number } | undefined} asked The latest key that was used.
 * @param {{ slot: number }[]} migrations A moving slot is too thin to see, so it gets a pointer.
 */
export function slotRing(servers, asked, migrations) {
  const ranges = servers
    .toSorted((a, b) => a.epoch - b.epoch)
    .flatMap(({ name, shade, slots }) =>
      slots.map(([first, last]) => ({ name, shade, first, size: last - first + 1 })),
    );
  // During a failover, two nodes can claim a range. The later claim is drawn on top.
  const names = ranges
    .filter(({ size }) => size >= MIN_NAMED_SLOTS)
    .map(({ name, first, size }) => ({ name, middle: first + size / 2 }))
    .filter(({ middle }, index, all) =>
      all.slice(index + 1).every((other) => Math.abs(other.middle - middle) >= MIN_NAMED_SLOTS),
    )
    .map(({ name, middle }) => {
      const { x, y } = place(middle, RADIUS.ring);
      return html`<b style=${`left:${x}%;top:${y}%`}>${name}</b>`;
    });
  return html`<div class="slots" aria-hidden="true">
    <div class="ring">
      <svg viewBox="0 0 100 100">
        <circle class="nobody" cx="50" cy="50" r=${RADIUS.ring} />
        ${ranges.map(({ shade, first, size }) => svg`<circle class=${`shade-${shade}`} cx="50" cy="50" r=${RADIUS.ring} pathLength=${SLOTS} stroke-dasharray=${`${Math.max(size - GAP_SLOTS, GAP_SLOTS)} ${SLOTS}`} stroke-dashoffset=${-first} transform="rotate(-90 50 50)" />`)}
        ${keyDots(servers)}
        ${migrations.map(({ slot }) => svg`<path class="moving" d=${`M50 ${50 - RADIUS.pointer}l-3.5-4.8h7z`} transform=${turnTo(slot)} />`)}
        ${asked ? svg`<path class="needle" d=${`M50 ${50 - RADIUS.needle}V${56 - RADIUS.ring}`} transform=${turnTo(asked.slot)} />` : nothing}
      </svg>
      ${names}
      <p>${asked ? html`<code>${asked.key}</code><span>${`slot ${asked.slot}`}</span>` : html`<span>${SLOTS.toLocaleString("en")}</span><span>slots</span>`}</p>
    </div>
    <p class="legend"><span>● key</span>${migrations.length > 0 ? html`<span><span class="moving">▼</span>moving slot</span>` : nothing}<span>slot 0 on top</span></p>
  </div>`;
}
