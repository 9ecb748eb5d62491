// @ts-check
// Draws data servers above their Sentinels. The servers are HTML, so their text keeps its size, and the lines between
// them are an SVG that is stretched to the same area. Coordinates are percentages of that area.
import { html, nothing, svg } from "lit-html";
import { plural } from "./format.js";

/** @import { ServerState } from "./nodes.js" */

/** The top and bottom edge of each row. */
const ROWS = {
  withSentinels: { data: [20, 54], sentinels: [75, 99] },
  alone: { data: [36, 82], sentinels: [0, 0] },
};
/** Lines start and end this far from a server's center, so that they do not meet. */
const PORT_OFFSET = 4;

/** @param {ServerState} server */
function roleOf({ role, of, isUp, isCut }) {
  if (!isUp) return "down";
  if (role === "sentinel") return isCut ? "cut off" : `master: ${of ?? "?"}`;
  return isCut ? `${role}, cut off` : role;
}

/** @param {ServerState[]} servers */
export function replicationPlan(servers) {
  const data = servers.filter(({ role }) => role !== "sentinel");
  const sentinels = servers.filter(({ role }) => role === "sentinel");
  const rows = sentinels.length > 0 ? ROWS.withSentinels : ROWS.alone;
  /** @param {ServerState} server */
  const placeOf = (server) => {
    const row = server.role === "sentinel" ? sentinels : data;
    const [top, bottom] = server.role === "sentinel" ? rows.sentinels : rows.data;
    return { x: (100 * (row.indexOf(server) + 0.5)) / row.length, width: Math.min(88 / row.length, 38), top, bottom };
  };
  const isReachable = (/** @type {ServerState} */ { isUp, isCut }) => isUp && !isCut;

  // Every Sentinel monitors every data server.
  const watches = sentinels.flatMap((sentinel) =>
    data.map((server) => {
      const [from, to] = [placeOf(sentinel), placeOf(server)];
      const shift = Math.sign(to.x - from.x) * PORT_OFFSET;
      return svg`<line class=${isReachable(sentinel) && isReachable(server) ? "watch" : "watch lost"} x1=${from.x + shift} y1=${from.top} x2=${to.x - shift} y2=${to.bottom} />`;
    }),
  );
  const streams = data.flatMap((replica) => {
    const master = data.find(({ name }) => replica.role === "replica" && name === replica.of);
    if (!master) return [];
    const [from, to] = [placeOf(master), placeOf(replica)];
    const distance = Math.abs(data.indexOf(master) - data.indexOf(replica));
    const start = from.x + (Math.sign(to.x - from.x) * PORT_OFFSET) / distance ** 2;
    const height = from.top * (distance === 1 && data.length > 2 ? 0.85 : 1.25);
    const path = `M${start} ${from.top}C${start} ${from.top - height} ${to.x} ${to.top - height} ${to.x} ${to.top}`;
    return [{ replica, path, isLive: replica.isLinked && isReachable(replica) && isReachable(master) }];
  });
  /** @param {ServerState} server */
  const card = (server) => {
    const { name, role, isUp, isCut, count } = server;
    const { x, width, top, bottom } = placeOf(server);
    const isFed = streams.some(({ replica, isLive }) => replica === server && isLive);
    const classes = ["machine", isUp ? role : "down", isCut && "cut", isFed && "fed"].filter(Boolean).join(" ");
    return html`<div class=${classes} style=${`left:${x - width / 2}%;width:${width}%;top:${top}%;height:${bottom - top}%`}>
      <b>${name}</b><span>${roleOf(server)}</span>${count === undefined ? nothing : html`<small>${plural(count, "key")}</small>`}
    </div>`;
  };
  return html`<div aria-hidden="true">
    <div class=${sentinels.length > 0 ? "plan" : "plan low"}>
      <svg viewBox="0 0 100 100" preserveAspectRatio="none">${watches}${streams.map(({ path, isLive }) => svg`<path class=${isLive ? "stream" : "stream broken"} d=${path} />`)}</svg>
      ${servers.map(card)}
    </div>
    <p class="legend"><span><i class="line thick"></i>replication</span>${sentinels.length > 0 ? html`<span><i class="line"></i>Sentinel monitoring</span>` : nothing}<span><i class="line dashed"></i>no contact</span></p>
  </div>`;
}
