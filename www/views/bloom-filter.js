// @ts-check
// The Bloom filters of the penetration lesson, drawn bit by bit.
import { html, nothing } from "lit-html";
import { FILTER_KEY, filterBits } from "../learn/penetration.js";
import { valueOf } from "../learn/requests.js";

/** @import { LessonMachine } from "../learn/machine.js" */

/** The filter that the learner fills by hand. */
const SMALL_FILTER = { key: "filter", bits: 10 };
const MAX_BITS_SHOWN = 1200;
const BITS_PER_ROW = 50;

/**
 * Returns the first bits of a string, or undefined if the key holds none.
 * @param {LessonMachine} world
 * @param {string} key
 * @param {number} count
 */
function readBits(world, key, count) {
  const reply = world.ask(`GETRANGE ${key} 0 ${Math.ceil(count / 8) - 1}`);
  if (!reply || reply.type === "error" || !("text" in reply) || reply.text.length === 0) return undefined;
  const bytes = reply.text;
  return Array.from({ length: count }, (_, offset) => ((bytes[offset >> 3] ?? 0) >> (7 - (offset & 7))) & 1);
}

/**
 * Marks the bit that the learner has just set or read.
 * @param {LessonMachine} world
 */
function smallFilter(world) {
  const { key, bits } = SMALL_FILTER;
  const values = readBits(world, key, bits);
  if (!values) return nothing;
  const [name, usedKey, used] = world.replies.at(-1)?.request ?? [];
  const current = /^[gs]etbit$/i.test(name) && usedKey === key ? Number(used) : undefined;
  return html`<h3>The bits of <code>${key}</code></h3>
    <table class=${world.trace.scene.title ? "bits" : "bits large"}>
      <thead><tr>${values.map((_, offset) => html`<th scope="col">${offset}</th>`)}</tr></thead>
      <tbody><tr>${values.map((bit, offset) => html`<td class=${bit ? "set" : ""} aria-current=${offset === current}>${bit}</td>`)}</tr></tbody>
    </table>`;
}

/**
 * @param {LessonMachine} world
 * @param {number} size
 */
function shopFilter(world, size) {
  const values = readBits(world, FILTER_KEY, Math.min(size, MAX_BITS_SHOWN));
  if (!values) return nothing;
  const summary = `${valueOf(world.ask(`BITCOUNT ${FILTER_KEY}`))} of ${size} bits are 1`;
  const cells = (/** @type {number} */ wanted) =>
    values
      .map((bit, at) => (bit === wanted ? `M${at % BITS_PER_ROW} ${Math.floor(at / BITS_PER_ROW)}h.8v.8h-.8z` : ""))
      .join("");
  return html`<h3>The shop's filter: ${summary}</h3>
    <svg class="bits" aria-hidden="true" viewBox=${`0 0 ${BITS_PER_ROW} ${Math.ceil(values.length / BITS_PER_ROW)}`}>
      <path d=${cells(0)} /><path class="set" d=${cells(1)} />
    </svg>`;
}

/**
 * Draws the shop's filter once it has a size, and the small one until then.
 * @param {LessonMachine} world
 */
export function bloomFilter(world) {
  const size = filterBits(valueOf(world.ask("HGET app bloom")));
  return size ? shopFilter(world, size) : smallFilter(world);
}
