// The Memory tab: a bar with the largest keys' share of the memory limit, and the recent evictions.
import { html, nothing } from "lit-html";
import { eviction } from "./eviction.js";
import { plural } from "./format.js";
import { policyComparison } from "./policy-comparison.js";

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
  const largest = keys.toSorted((a, b) => b.bytes - a.bytes).slice(0, 60);
  const drawn = largest.reduce((sum, { bytes }) => sum + bytes, 0);
  // Without a limit the keys are compared with each other.
  const whole = limit ? Math.max(limit, used) : Math.max(drawn, 1);
  return html`
    <p class="about">${kilo(used)} used${limit ? html` of ${kilo(limit)}. Eviction policy: <code>${field("maxmemory_policy")}</code>` : ", with no limit."}</p>
    <div class="bar" role="img" aria-label=${limit ? `${Math.round((100 * used) / limit)} percent of memory used` : "Keys by size"}>
      ${largest.map(({ name, bytes }) => html`<i style=${`width:${(100 * bytes) / whole}%`} title=${`${name}: ${kilo(bytes)}`}></i>`)}
      ${limit ? html`<i class="rest" style=${`width:${(100 * Math.max(used - drawn, 0)) / whole}%`} title=${`Other keys and server overhead: ${kilo(Math.max(used - drawn, 0))}`}></i>` : nothing}
    </div>
    <p class="about">${plural(total, "key")}, ${evicted.toLocaleString("en")} evicted</p>
    ${policyComparison(world.open)}
    ${eviction(world.client(db), field("maxmemory_policy"))}
    ${largest.length > 0 ? html`<table><caption>${more > 0 ? `Largest of the ${keys.length} keys in the Keys tab` : "Largest keys"}</caption><tbody>${largest.slice(0, 10).map(({ name, bytes }) => html`<tr><th scope="row">${name}</th><td>${kilo(bytes)}</td></tr>`)}</tbody></table>` : nothing}`;
}
