// The Memory tab: a bar with the largest keys' share of the memory limit, and the recent evictions.
import { html, nothing } from "lit-html";
import { barRow, eviction } from "./eviction.js";
import { plural } from "./format.js";
import { policyComparison } from "./policy-comparison.js";

const DRAWN_KEYS = 60;
const LISTED_KEYS = 10;

const kilo = (bytes) =>
  bytes < 10_240
    ? `${(bytes / 1024).toFixed(1)} KB`
    : bytes < 10_485_760
      ? `${Math.round(bytes / 1024)} KB`
      : `${(bytes / 1_048_576).toFixed(1)} MB`;

/** Reads a server's memory statistics. The header and the Memory tab show the same reading. */
export function memoryOf(server) {
  const info = server.client().call("INFO", "memory", "stats");
  const field = (name) => new RegExp(`^${name}:(.*?)\\r?$`, "m").exec(info)?.[1] ?? "0";
  // The records that the views need do not count towards the limit.
  return { field, used: Number(field("used_memory")) - Number(field("mem_not_counted_for_evict")) };
}

/** The header's text. A cluster client, a Sentinel or a stopped server has no keys to count. */
export const usageLine = ({ trouble, total, used }) =>
  trouble ? "No keys to show" : `${plural(total, "key")}, ${kilo(used)} used`;

/** @param {import("../learn/world.js").World} world */
export function memory(world, { keys, more, total, db, field, used }) {
  const [limit, evicted] = ["maxmemory", "evicted_keys"].map((name) => Number(field(name)));
  const largest = keys.toSorted((a, b) => b.bytes - a.bytes).slice(0, DRAWN_KEYS);
  const drawn = largest.reduce((sum, { bytes }) => sum + bytes, 0);
  // Without a limit, the bar divides the used memory.
  const whole = Math.max(limit, used, drawn, 1);
  const rest = Math.max(used - drawn, 0);
  const share = (bytes) => `${(100 * bytes) / whole}%`;
  const rows = largest
    .slice(0, LISTED_KEYS)
    .map(({ name, bytes }) => barRow(name, kilo(bytes), bytes / largest[0].bytes));
  return html`
    <div class="usage">
      <p><b>${kilo(used)} used</b>${limit ? html` of ${kilo(limit)}. Eviction policy: <code>${field("maxmemory_policy")}</code>` : ", with no limit."}</p>
      <p>${plural(total, "key")}, ${evicted.toLocaleString("en")} evicted</p>
    </div>
    <div class="bar" role="img" aria-label=${limit ? `${Math.round((100 * used) / limit)} percent of memory used` : `The largest keys take ${Math.round((100 * drawn) / whole)} percent of the used memory`}>
      <i class="rest" style=${`width:${share(rest)}`} title=${`Other keys and server overhead: ${kilo(rest)}`}></i>
      ${largest.map(({ name, bytes }) => html`<i style=${`width:${share(bytes)}`} title=${`${name}: ${kilo(bytes)}`}></i>`)}
    </div>
    <p class="legend">
      <span><i class="swatch rest"></i>${total > largest.length ? "overhead and other keys" : "server overhead"}: ${kilo(rest)}</span>
      <span><i class="swatch"></i>${plural(largest.length, "key")}: ${kilo(drawn)}</span>
      ${limit ? html`<span><i class="swatch spare"></i>free: ${kilo(Math.max(limit - used, 0))}</span>` : nothing}
    </p>
    ${policyComparison(world.open)}
    <div class="spread">
      ${eviction(world.client(db), field("maxmemory_policy"))}
      ${rows.length > 0 ? html`<div><h3>${more > 0 ? `Largest of the ${keys.length} keys in the Keys tab` : "Largest keys"}</h3><table class="candidates"><tbody>${rows}</tbody></table></div>` : nothing}
    </div>`;
}
