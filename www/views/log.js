// What is written to the log: the effects of commands, by unit, and whether they are safe on the disk.
import { html, nothing } from "lit-html";
import { repeat } from "lit-html/directives/repeat.js";

const SHOWN = 200;
const short = (text) => (text.length > 120 ? `${text.slice(0, 120)}…` : text);

/** @param {import("../learn/world.js").World} world */
export function effects(world) {
  const units = world.units.slice(-SHOWN).reverse();
  const hasLog = world.server !== undefined && world.db.instance.door.logs();
  const state = ({ number, isLost }) => (isLost ? "lost" : !hasLog ? "" : number <= world.safe ? "safe" : "written");
  return html`
    <p class="about">${hasLog ? html`Each line records a write so that it can be replayed. <b class="safe">safe</b> means flushed to disk. <b class="written">written</b> means buffered by the operating system, and lost in a power failure.` : "An append-only log would contain these writes. This server has none, so they are lost when the process exits."}</p>
    ${units.length === 0 ? html`<p class="empty">Nothing was changed yet.</p>` : nothing}
    <ol class="effects" reversed>
      ${repeat(
        units,
        ({ number }) => number,
        (unit) =>
          html`<li class=${state(unit)}>${unit.effects.map(({ text }) => html`<code>${short(text)}</code>`)}${state(unit) ? html`<small>${state(unit)}</small>` : nothing}</li>`,
      )}
    </ol>`;
}
