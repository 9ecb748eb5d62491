// @ts-check
// The Servers tab: a picture of replication or of slot ownership, a card with each server's state, and recent events.
import { html, nothing } from "lit-html";
import { plural } from "./format.js";
import { keyChips, migrationList, migrationsOf } from "./migrations.js";
import { replicationPlan } from "./replication.js";
import { slotRing } from "./slot-ring.js";
import { timeline } from "./timeline.js";

/**
 * @typedef {object} ServerState
 * @property {string} name
 * @property {string} ip
 * @property {number} shade A master and its replicas have the same one.
 * @property {"master" | "replica" | "sentinel"} role
 * @property {string} [of] The master that it replicates or monitors.
 * @property {boolean} isUp
 * @property {boolean} isCut
 * @property {boolean} isLinked
 * @property {boolean} [isAlone]
 * @property {number} epoch
 * @property {[number, number][]} slots
 * @property {import("./migrations.js").MovingSlot[]} moving
 * @property {{ key: string, slot: number }[]} keys The first keys of a cluster's master.
 * @property {number} [count]
 * @property {string} [trouble]
 */

/**
 * Describes a server's state as text.
 * @param {ServerState} server
 */
function factsOf({ role, of, isUp, isCut, isLinked, slots, moving, count, isAlone, trouble }) {
  if (!isUp) return ["down"];
  if (trouble) return [trouble];
  const facts = [];
  if (role === "sentinel") facts.push(of ? `Sentinel, monitoring master ${of} and its replicas` : "Sentinel");
  else if (role === "replica") facts.push(`replica of ${of ?? "an unknown node"}${isLinked ? "" : ", not connected"}`);
  else facts.push(isAlone ? "not in the cluster" : "master");
  if (slots.length > 0)
    facts.push(`slots ${slots.map(([first, last]) => (first === last ? first : `${first}–${last}`)).join(", ")}`);
  for (const { slot, isSource, peer } of moving)
    facts.push(`slot ${slot} ${isSource ? "migrating to" : "importing from"} ${peer}`);
  if (count !== undefined) facts.push(plural(count, "key"));
  if (isCut) facts.push("disconnected");
  return facts;
}

/**
 * @param {ServerState[]} servers
 * @param {number} slot
 */
function ownerOf(servers, slot) {
  const owner = servers.find(({ slots }) => slots.some(([first, last]) => first <= slot && slot <= last));
  return owner ? `served by ${owner.name}` : "which no node serves";
}

/** @param {ServerState} server */
function card(server) {
  const { name, ip, role, isUp, isCut, keys, count } = server;
  return html`<li class=${[isUp ? role : "down", isCut ? "cut" : ""].join(" ")}>
    <b>${name}</b> <small>${ip}</small> ${factsOf(server).map((fact) => html`<span>${fact}</span> `)}${keyChips(keys, count ?? 0)}</li>`;
}

/** @param {ServerState[]} servers */
const shards = (servers) =>
  [...new Set(servers.map(({ shade }) => shade))].map(
    (shade) =>
      html`<ul class=${`servers shade-${shade}`}>${servers.filter((server) => server.shade === shade).map(card)}</ul>`,
  );

/** @param {import("../learn/group.js").Group} group */
export function nodes(group) {
  const servers = /** @type {ServerState[]} */ (group.look());
  const { asked, isCluster, events } = /** @type {typeof group & { isCluster: boolean }} */ (group);
  if (!isCluster)
    return html`<div class="spread replication">${replicationPlan(servers)}<div>${timeline(events)}</div></div>
      <ul class="servers">${servers.map(card)}</ul>`;
  const migrations = migrationsOf(servers);
  return html`<div class="spread cluster">
    ${slotRing(servers, asked, migrations)}
    <div>
      ${migrationList(migrations, servers)}
      ${asked ? html`<p class="about"><code>${asked.key}</code> is in hash slot ${asked.slot}, ${ownerOf(servers, asked.slot)}.</p>` : nothing}
      <div class="shard-list">${shards(servers)}</div>
      ${timeline(events)}
    </div>
  </div>`;
}
