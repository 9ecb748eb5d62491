// @ts-check
// Eviction: the latest victims with the samples that led to them, and the remaining keys in the policy's order.
import { html, nothing } from "lit-html";
import { inEvictionOrder, MAX_RANKED_KEYS, rankKeys, recentEvictions } from "../learn/evictions.js";
import { duration, plural, truncate } from "./format.js";

/** @import { Cachelet } from "cachelet" */
/** @import { Candidate, Eviction, Order } from "../learn/evictions.js" */

/** The number of keys shown at each end of the ranking. */
const RANKING_END = 4;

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
 * @param {Candidate} candidate
 * @param {Order} order
 * @param {number} max The value of a full bar.
 * @param {string} [status]
 */
const row = ([key, value], order, max, status) => html`<tr class=${status ? "victim" : ""}>
  <th scope="row">${truncate(key, 40)}${status ? html` <small>${status}</small>` : nothing}</th>
  <td style=${`--share:${(100 * value) / Math.max(max, 1)}%`}>${formatValue(order, value)}</td>
</tr>`;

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

/** @param {ReturnType<typeof rankKeys>} ranked */
function ranking(ranked) {
  if (!ranked) return nothing;
  const { order, keys, isPartial } = ranked;
  const scope = isPartial ? ` among the first ${plural(MAX_RANKED_KEYS, "key")} scanned` : "";
  if (keys.length === 0) return html`<p class="about">This policy has no key to evict${scope}.</p>`;
  const max = Math.max(...keys.map(([, value]) => value));
  const rows = (/** @type {Candidate[]} */ part) => part.map((key) => row(key, order, max));
  const omitted = keys.length - 2 * RANKING_END;
  return html`<div class="ranking"><h3>Eviction order</h3>${table(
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
