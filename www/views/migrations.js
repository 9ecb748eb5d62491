// @ts-check
// The hash slots that are moving between cluster nodes. Each end of a migration has its own state.
import { html, nothing } from "lit-html";
import { plural } from "./format.js";

/** @import { ServerState } from "./nodes.js" */
/**
 * @typedef {{ slot: number, isSource: boolean, peer: string, keys: number }} MovingSlot
 * @typedef {{ name: string, isUp: boolean, slots: [number, number][], moving: MovingSlot[] }} ClusterNode
 * @typedef {{ slot: number, source: string, target: string, state: string }} Migration
 */

const MAX_LISTED = 5;
const MAX_CHIPS = 4;

/**
 * @param {ClusterNode | undefined} node
 * @param {number} slot
 * @param {boolean} isSource
 */
function stateOf(node, slot, isSource) {
  if (!node?.isUp) return "is down";
  const state = isSource ? "migrating" : "importing";
  const moving = node.moving.find((one) => one.slot === slot && one.isSource === isSource);
  if (moving) return `is ${state} and has ${plural(moving.keys, "key")}`;
  const isOwner = node.slots.some(([first, last]) => first <= slot && slot <= last);
  if (isSource) return isOwner ? "is not migrating yet" : "no longer owns it";
  return isOwner ? "now owns it" : "is not importing yet";
}

/**
 * @param {ClusterNode[]} nodes
 * @returns {Migration[]}
 */
export function migrationsOf(nodes) {
  const named = new Map(nodes.map((node) => [node.name, node]));
  /** @type {Map<string, Migration>} */
  const migrations = new Map();
  for (const { name, moving } of nodes)
    for (const { slot, isSource, peer } of moving) {
      const [source, target] = isSource ? [name, peer] : [peer, name];
      const state = `${source} ${stateOf(named.get(source), slot, true)}. ${target} ${stateOf(named.get(target), slot, false)}.`;
      migrations.set(`${slot} ${source} ${target}`, { slot, source, target, state });
    }
  return [...migrations.values()];
}

/**
 * @param {{ key: string }[]} keys
 * @param {number} count The total number of keys, which can be greater.
 */
export function keyChips(keys, count) {
  if (keys.length === 0) return nothing;
  const shown = keys
    .map(({ key }) => key)
    .sort()
    .slice(0, MAX_CHIPS);
  return html`<p class="chips">${shown.map((key) => html`<code>${key}</code>`)}${count > shown.length ? html`<span>+${count - shown.length}</span>` : nothing}</p>`;
}

/**
 * One end of a migration, with the keys that it has in the moving slot.
 * @param {ServerState | undefined} server
 * @param {number} slot
 */
function migrationEnd(server, slot) {
  if (!server) return html`<div>?</div>`;
  const keys = server.keys.filter((key) => key.slot === slot);
  const count = server.moving.find((one) => one.slot === slot)?.keys ?? keys.length;
  const summary = server.isUp ? plural(count, "key") : "down";
  return html`<div class=${`shade-${server.shade}`}><b>${server.name}</b> <small>${summary}</small>${keyChips(keys, count)}</div>`;
}

/**
 * @param {Migration[]} migrations
 * @param {ServerState[]} servers
 */
export function migrationList(migrations, servers) {
  const omitted = migrations.length - MAX_LISTED;
  /** @type {(name: string, slot: number) => unknown} */
  const end = (name, slot) =>
    migrationEnd(
      servers.find((server) => server.name === name),
      slot,
    );
  return html`${migrations.slice(0, MAX_LISTED).map(
    ({ slot, source, target, state }) => html`<div class="migration">
      <div class="transfer" aria-hidden="true">${end(source, slot)}<span>slot ${slot}</span>${end(target, slot)}</div>
      <p><b>Slot ${slot} is moving from ${source} to ${target}.</b> ${state}</p>
    </div>`,
  )}${omitted > 0 ? html`<p class="about">and ${plural(omitted, "more moving slot")}</p>` : nothing}`;
}
