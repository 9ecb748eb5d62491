// The Nodes tab: a diagram of replication, network partitions and slot ownership. The list below it has the same facts
// as text.
import { html, nothing, svg } from "lit-html";
import { SLOTS } from "../learn/group.js";
import { plural } from "./format.js";
import { migrationList, migrationsOf } from "./migrations.js";
import { timeline } from "./timeline.js";

/** Returns a slot's position on a ring of this radius. Slot 0 is at the top. */
function place(slot, radius) {
  const angle = (2 * Math.PI * slot) / SLOTS;
  return { x: 110 + radius * Math.sin(angle), y: 110 - radius * Math.cos(angle) };
}

/** Counts the keys in each slot that has any. */
function counted(servers) {
  const counts = new Map();
  for (const { slot } of servers.flatMap(({ keys }) => keys)) counts.set(slot, (counts.get(slot) ?? 0) + 1);
  return counts;
}

function ring(servers, asked, migrations) {
  const masters = servers.filter(({ slots }) => slots.length > 0).sort((a, b) => a.epoch - b.epoch);
  const parts = masters.flatMap(({ name, shade, slots }) =>
    slots.map(([first, last]) => ({ name, shade, first, size: last - first + 1 })),
  );
  const named = parts.filter(({ size }) => size > SLOTS / 20);
  return html`<svg class="ring" viewBox="0 0 220 220" aria-hidden="true">
    <circle class="nobody" cx="110" cy="110" r="88" />
    ${parts.map(({ shade, first, size }) => svg`<circle class=${`shade-${shade}`} cx="110" cy="110" r="88" pathLength=${SLOTS} stroke-dasharray=${`${Math.max(size - 40, 20)} ${SLOTS}`} stroke-dashoffset=${-first} transform="rotate(-90 110 110)" />`)}
    ${named.map(({ name, first, size }) => {
      const { x, y } = place(first + size / 2, 88);
      return svg`<text x=${x} y=${y}>${name}</text>`;
    })}
    ${[...counted(servers)].map(([slot, count]) => {
      const { x, y } = place(slot, 66);
      return svg`<circle class="key-dot" cx=${x} cy=${y} r=${1.5 + Math.min(Math.sqrt(count), 5)} />`;
    })}
    ${migrations.map(migrationMark)}
    ${asked ? needle(asked) : nothing}
  </svg>`;
}

/** Marks a moving slot, which is too thin to see on the ring. */
function migrationMark({ slot }) {
  const { x, y } = place(slot, 88);
  return svg`<g class="moving"><circle cx=${x} cy=${y} r="11" /><text x=${x} y=${y}>→</text></g>`;
}

/** Draws the latest key that was used, with a line that points to its slot. */
function needle({ slot, key }) {
  const [from, to] = [place(slot, 40), place(slot, 76)];
  return svg`<line class="needle" x1=${from.x} y1=${from.y} x2=${to.x} y2=${to.y} />
    <text class="asked" x="110" y="103">${key.length > 12 ? `${key.slice(0, 11)}…` : key}</text>
    <text class="asked" x="110" y="119">${slot}</text>`;
}

/** Draws the data servers above the Sentinels. Every Sentinel has a line to every server, because it monitors them all. */
function plan(servers) {
  const rows = [servers.filter(({ role }) => role !== "sentinel"), servers.filter(({ role }) => role === "sentinel")];
  const reaches = (name) => servers.some((server) => server.name === name && server.isUp && !server.isCut);
  const at = new Map(
    rows.flatMap((row, level) =>
      row.map((server, index) => [
        server.name,
        { x: 160 + (index - (row.length - 1) / 2) * 110, y: level === 0 ? 40 : 104 },
      ]),
    ),
  );
  return html`<svg class="plan" viewBox="0 0 320 120" aria-hidden="true">
    <defs><marker id="head" viewBox="0 0 8 8" refX="7" refY="4" markerWidth="7" markerHeight="7" orient="auto"><path d="M0 0 8 4 0 8z" /></marker></defs>
    ${rows[1].flatMap((sentinel) =>
      rows[0].map(({ name }) => {
        const [from, to] = [at.get(sentinel.name), at.get(name)];
        return svg`<line class=${reaches(sentinel.name) && reaches(name) ? "watch" : "watch lost"} x1=${from.x} y1=${from.y - 14} x2=${to.x} y2=${to.y + 14} />`;
      }),
    )}
    ${servers.map(({ name, role, of, isCut, isUp, isLinked }) => {
      const { x, y } = at.get(name);
      const source = role === "replica" && at.get(of);
      const middle = source && (x + source.x) / 2;
      return svg`${source ? svg`<path class=${isLinked && !isCut && reaches(of) ? "stream" : "stream broken"} marker-end="url(#head)" d=${`M${source.x} ${source.y - 14}Q${middle} ${source.y - 14 - Math.abs(x - source.x) / 4.5} ${x} ${y - 14}`} />` : nothing}
        <g class=${[role, isUp ? "" : "down", isCut ? "cut" : ""].join(" ")}><rect x=${x - 30} y=${y - 14} width="60" height="28" rx=${role === "sentinel" ? 14 : 7} /><text x=${x} y=${y}>${name}</text></g>`;
    })}
  </svg>`;
}

/** Describes a server's state as text. */
function words({ role, of, isUp, isCut, isLinked, slots, moving, count, isAlone, trouble }) {
  if (!isUp) return "down";
  if (trouble) return trouble;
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
  return facts.join(" · ");
}

function ownerOf(servers, slot) {
  const owner = servers.find(({ slots }) => slots.some(([first, last]) => first <= slot && slot <= last));
  return owner ? `served by ${owner.name}` : "which no node serves";
}

/** @param {import("../learn/group.js").Group} group */
export function nodes(group) {
  const servers = group.look();
  const { asked, isCluster } = group;
  const migrations = migrationsOf(servers);
  return html`
    ${isCluster ? ring(servers, asked, migrations) : plan(servers)}
    ${migrationList(migrations)}
    ${asked ? html`<p class="about"><code>${asked.key}</code> is in hash slot ${asked.slot}, ${ownerOf(servers, asked.slot)}.</p>` : nothing}
    ${timeline(group.events)}
    <ul class="servers">
      ${servers.map(
        (server) => html`<li class=${[server.isUp ? "" : "down", server.isCut ? "cut" : ""].join(" ")}>
        <b class=${isCluster ? `shade-${server.shade}` : ""}>${server.name}</b> <small>${server.ip}</small> <span>${words(server)}</span></li>`,
      )}
    </ul>`;
}
