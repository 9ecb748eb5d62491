// @ts-check
// LRU beside LFU and auto. The engines start only when the learner asks for the comparison.
import { html, render } from "lit-html";
import { markIcon } from "../flow/marks.js";
import { CAPACITY, comparePolicies } from "../learn/policy-comparison.js";

/** @import { Open, Outcome } from "../learn/policy-comparison.js" */

/**
 * @param {Outcome} outcome
 * @param {number} requests
 */
const outcomeCell = ({ hits, evicted, cached }, requests) => html`<td>
  <b>${Math.round((100 * hits) / requests)}% hits</b> <small>${evicted}&nbsp;evicted</small>
  <span class="cached" aria-hidden="true">${cached.map((isCached) => markIcon(isCached ? "hit" : "miss"))}</span>
  <small>${cached.filter(Boolean).length} of ${cached.length} popular pages cached</small>
</td>`;

/** @param {Open} open */
function results(open) {
  try {
    return html`<p class="about">Three separate servers, each with room for about ${CAPACITY} pages, get the same requests. A miss stores the page. Your own keys are not affected. <code>allkeys-auto</code> weighs both recency and frequency. It exists only in Cachelet, not in Redis.</p>
      <p class="legend" aria-hidden="true"><span>${markIcon("hit")}popular page in the cache</span><span>${markIcon("miss")}not in the cache</span></p>
      <table>
        <thead><tr><th scope="col">allkeys-lru</th><th scope="col">allkeys-lfu</th><th scope="col">allkeys-auto</th></tr></thead>
        ${comparePolicies(open).map(
          ({ title, requests, lru, lfu, auto }, index) => html`<tbody>
            <tr><th scope="rowgroup" colspan="3">${index + 1}. ${title} <small>${requests.toLocaleString("en")} requests</small></th></tr>
            <tr>${[lru, lfu, auto].map((outcome) => outcomeCell(outcome, requests))}</tr>
          </tbody>`,
        )}
      </table>`;
  } catch (error) {
    return html`<p class="about stale">The comparison failed: ${/** @type {Error} */ (error).message}</p>`;
  }
}

/** @param {Open} open */
export function policyComparison(open) {
  /** @param {{ target: HTMLDetailsElement }} event */
  const onToggle = ({ target }) => {
    if (!target.open) return;
    render(results(open), /** @type {HTMLElement} */ (target.lastElementChild));
    target.scrollIntoView({ block: "nearest" });
  };
  return html`<details class="comparison" @toggle=${onToggle}><summary>Compare policies</summary><div></div></details>`;
}
