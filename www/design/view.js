// @ts-check
// The Design tab: the latest test in motion, the findings of each test, and a menu for each decision.
import { html, nothing } from "lit-html";
import { DECISIONS, TOPOLOGIES } from "./choices.js";
import { DRILLS, NODE_OPS_PER_SECOND, SCALE } from "./drills.js";

/** @param {import("./design.js").Design["results"][number]} result */
const findingList = ({
  name,
  findings,
  isOutdated,
}) => html`<h3>${DRILLS[name].title}${isOutdated ? ": the design has changed, so run it again" : ""}</h3>
  <ul class="findings">${findings.toSorted((a, b) => Number(a.isMet) - Number(b.isMet)).map(({ isMet, text, advice }) => html`<li class=${isMet ? "passed" : "failed"}><b>${isMet ? "Passed" : "Failed"}:</b> ${text} ${isMet ? "" : advice}</li>`)}</ul>`;

/**
 * Draws the servers of a topology, with each master above its replicas.
 * @param {string | undefined} topology
 */
function blueprint(topology = "") {
  if (!Object.hasOwn(TOPOLOGIES, topology)) return nothing;
  const [kind, ...shards] = TOPOLOGIES[topology].split(" ");
  return html`<div class="shard-list blueprint">${shards.map((shard, shade) => {
    const isSentinel = kind === "sentinels" && shade > 0;
    return html`<ul class=${isSentinel ? "servers" : `servers shade-${shade}`}>${shard.split(":").map((name, index) => {
      const role = isSentinel ? "sentinel" : index === 0 ? "master" : "replica";
      return html`<li class=${role}><b>${name}</b> <small>${isSentinel ? "Sentinel" : role}</small></li>`;
    })}</ul>`;
  })}</div>`;
}

/**
 * @param {import("./design.js").Design} design
 * @param {import("../flow/scene.js").Scene} scene
 * @param {(line: string) => void} type Runs a command in the console.
 */
export function designView({ choices, results }, scene, type) {
  const [latest, ...earlier] = results;
  const test = scene.title
    ? html`<div class="with-facts"><request-flow .recording=${{ scene }}></request-flow><div class="facts">${latest ? findingList(latest) : nothing}</div></div>`
    : latest && findingList(latest);
  return html`${test ?? nothing}
    <h3>Your design</h3>
    <div class="decisions">${Object.entries(DECISIONS).map(
      ([
        name,
        { label, options },
      ]) => html`<div class=${choices[name] ? "decided" : ""}><label for=${`design-${name}`}>${label}</label>
        <select id=${`design-${name}`} @change=${(/** @type {{ target: HTMLSelectElement }} */ { target }) => type(`HSET design ${name} ${target.value}`)}>
          <option disabled .selected=${!choices[name]}>Choose…</option>
          ${Object.entries(options).map(([value, text]) => html`<option value=${value} .selected=${choices[name] === value}>${value}: ${text}</option>`)}
        </select></div>`,
    )}</div>
    ${blueprint(choices.topology)}
    ${earlier.map(findingList)}
    <p class="about">Each test starts new servers with your settings and sends them real commands. It is a scale model: memory is reduced, one command of the spike stands for ${SCALE.toLocaleString("en")} a second, and a node is assumed to handle ${NODE_OPS_PER_SECOND.toLocaleString("en")}.</p>`;
}
