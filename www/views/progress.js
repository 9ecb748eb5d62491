// @ts-check
// A bar with one segment for each step or lesson. The text beside it has the same information.
import { html } from "lit-html";

/** @param {boolean[]} done */
export const progressBar = (done) =>
  html`<span class="progress" aria-hidden="true">${done.map((isDone) => html`<i class=${isDone ? "done" : ""}></i>`)}</span>`;
