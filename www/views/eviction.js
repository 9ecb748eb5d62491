// @ts-check
// Eviction: the latest victims with the samples that led to them, and the remaining keys in the policy's order.
import { html, nothing } from "lit-html";
import { inEvictionOrder, MAX_RANKED_KEYS, rankKeys, recentEvictions } from "../learn/evictions.js";
import { duration, plural, truncate } from "./format.js";

/** @import { Cachelet } from "cachelet" */
/** @import { Candidate, Eviction, Order } from "../learn/evictions.js" */

/** The number of keys shown at each end of the ranking. */
const RANKING_END = 4;
const MAX_COLUMNS = 60;

const MEASURES = {
  lru: "Idle time",
  lrm: "Unmodified for",
  random: "Idle time",
  lfu: "Frequency",
  ttl: "TTL",
  auto: "Score",
};
const RANKINGS = {
  lru: "longest idle first",
  lrm: "longest unmodified first",
  random: "",
  auto: "",
  lfu: "lowest frequency first",
  ttl: "shortest TTL first",
};

/**
 * @param {Order} order
 * @param {number} value
 */
const formatValue = (order, value) =>
  order === "lfu" || order === "auto" ? String(value) : duration(order === "ttl" ? value : value * 1000);

/**
 * A table row with a key, a bar and its value.
 * @param {string} key
 * @param {string} value
 * @param {number} share The length of the bar, from 0 to 1.
 * @param {string} [status] Marks the key as evicted.
 */
export const barRow = (key, value, share, status) => html`<tr class=${status ? "victim" : ""}>
  <th scope="row">${truncate(key, 40)}${status ? html` <small>${status}</small>` : nothing}</th>
  <td style=${`--share:${100 * share}%`}>${value}</td>
</tr>`;

/**
 * @param {Candidate} candidate
 * @param {Order} order
 * @param {number} max The value of a full bar.
 * @param {string} [status]
 */
const row = ([key, value], order, max, status) =>
  barRow(key, formatValue(order, value), value / Math.max(max, 1), status);

/**
 * @param {Order} order
 * @param {string} caption
 * @param {unknown} rows
 */
const table = (order, caption, rows) => html`<table class="candidates">
  <caption>${caption}</caption>
  <thead><tr><th scope="col">Key</th><th scope="col">${MEASURES[order]}</th></tr></thead>
  <tbody>${rows}</tbody>
</table>`;

/** @param {Eviction} eviction */
function decision({ order, victim, sampled, pool }) {
  if (sampled.length === 0)
    return html`<p class="about">Memory was far over the limit, so this key was evicted in bulk, without sampling.</p>`;
  // A key can be drawn twice.
  const samples = new Map(sampled);
  const isFromPool = !samples.has(victim[0]);
  const candidates = inEvictionOrder(
    [...samples].filter(([key]) => key !== victim[0]),
    order,
  );
  const max = Math.max(victim[1], ...samples.values());
  return html`${table(order, `${plural(samples.size, "key")} sampled at random`, [
    row(victim, order, max, isFromPool ? "evicted, from an earlier sample" : "evicted"),
    candidates.map((candidate) => row(candidate, order, max)),
  ])}
    ${pool.length > 0 ? html`<p class="about">A pool keeps the best candidates for later evictions. It held ${plural(pool.length, "key")} afterwards, led by <code>${truncate(pool[0][0], 40)}</code>.</p>` : nothing}`;
}

/** @param {Eviction} eviction */
const headline = ({ number, victim }) =>
  html`Eviction ${number.toLocaleString("en")}: <code>${truncate(victim[0], 40)}</code>`;

/** @param {Eviction[]} evictions */
function history([latest, ...earlier]) {
  if (!latest) return nothing;
  return html`<div class="evictions"><h3>${headline(latest)}</h3>${decision(latest)}
    ${
      earlier.length > 0
        ? html`<details><summary>The ${plural(earlier.length, "eviction")} before it</summary>
          ${earlier.map((eviction) => html`<h4>${headline(eviction)}</h4>${decision(eviction)}`)}</details>`
        : nothing
    }</div>`;
}

/**
 * Draws a column for each candidate, or for evenly spaced ones if there are many.
 * @param {Candidate[]} keys
 * @param {Order} order
 * @param {number} max
 */
function lineup(keys, order, max) {
  const count = Math.min(keys.length, MAX_COLUMNS);
  const drawn = Array.from(
    { length: count },
    (_, index) => keys[Math.round((index * (keys.length - 1)) / Math.max(count - 1, 1))],
  );
  return html`<div aria-hidden="true">
    <div class="lineup">${drawn.map(([key, value]) => html`<i style=${`height:${(100 * value) / Math.max(max, 1)}%`} title=${`${truncate(key, 40)}: ${formatValue(order, value)}`}></i>`)}</div>
    <p class="legend ends"><span>← evicted first</span><span>evicted last →</span></p>
  </div>`;
}

/** @param {ReturnType<typeof rankKeys>} ranked */
function ranking(ranked) {
  if (!ranked) return nothing;
  const { order, keys, isPartial } = ranked;
  const scope = isPartial ? ` among the first ${plural(MAX_RANKED_KEYS, "key")} scanned` : "";
  if (keys.length === 0) return html`<p class="about">This policy has no key to evict${scope}.</p>`;
  const max = Math.max(...keys.map(([, value]) => value));
  const rows = (/** @type {Candidate[]} */ part) => part.map((key) => row(key, order, max));
  const omitted = keys.length - 2 * RANKING_END;
  return html`<div class="ranking"><h3>Eviction order</h3>${lineup(keys, order, max)}${table(
    order,
    `${plural(keys.length, "candidate")}${scope}, ${RANKINGS[order]}`,
    omitted > 0
      ? [
          rows(keys.slice(0, RANKING_END)),
          html`<tr><td colspan="2" class="omitted">${plural(omitted, "more key")}</td></tr>`,
          rows(keys.slice(-RANKING_END)),
        ]
      : rows(keys),
  )}</div>`;
}

/**
 * @param {Cachelet} db
 * @param {string} policy The value of `maxmemory-policy`.
 */
export const eviction = (db, policy) => html`${history(recentEvictions(db))}${ranking(rankKeys(db, policy))}`;
