// @ts-check
// The test results of a challenge: the failure with its cause and its diagram, and the list of all tests.
import { html, nothing } from "lit-html";
import { reveal } from "../code/scroll.js";
import { sequenceDiagram } from "./sequence.js";

/** @import { Challenge, Verdict } from "./judge.js" */

/** @param {Event} event */
function showMoment({ target }) {
  const failure = /** @type {HTMLElement} */ (target).closest(".failure");
  reveal(failure?.querySelector(".sequence-decisive"), "center");
}

/**
 * @param {Verdict} verdict
 * @param {unknown} lineButton
 */
function failureView(verdict, lineButton) {
  const { name, failure, events } = verdict;
  if (!failure) return nothing;
  const hasMoment = failure.moment && events.some(({ peer }) => peer);
  return html`<div class="failure">
    <div class="failure-message">
      <div role="alert">
        <p class="failure-test"><b>Failed:</b> ${name}</p>
        <p>${failure.message}</p>
        ${failure.cause ? html`<p><b>Why:</b> ${failure.cause}</p>` : nothing}
      </div>
      ${lineButton} ${hasMoment ? html`<button @click=${showMoment}>Show where it goes wrong</button>` : nothing}
    </div>
    ${sequenceDiagram(verdict)}
  </div>`;
}

/**
 * @param {string} name
 * @param {Verdict | undefined} verdict
 * @param {boolean} isRunning
 */
function testItem(name, verdict, isRunning) {
  if (!verdict) return html`<li><span class="unseen">Not run:</span> ${name}</li>`;
  if (verdict.failure) return html`<li class="failed"><span class="unseen">Failed:</span> ${name}</li>`;
  return html`<li class="passed">
    <details><summary><span class="unseen">Passed:</span> ${name}</summary>${isRunning ? nothing : sequenceDiagram(verdict)}</details>
  </li>`;
}

/**
 * @param {Challenge} challenge
 * @param {Verdict[]} verdicts
 * @param {{ isRunning: boolean, lineButton: unknown }} options
 */
export function testResults({ scenarios }, verdicts, { isRunning, lineButton }) {
  const passed = verdicts.filter(({ failure }) => !failure).length;
  return html`${verdicts.map((verdict) => failureView(verdict, lineButton))}
    <p class="results-title">Tests <span>${passed} of ${scenarios.length} passed</span></p>
    <ol class="verdicts">${scenarios.map(({ name }, index) => testItem(name, verdicts[index], isRunning))}</ol>`;
}
