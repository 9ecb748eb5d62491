// @ts-check
// The bar below the header, which reports problems and asks before a share link runs.
import { html, nothing, render } from "lit-html";
import { linesOf } from "../learn/kept.js";

/** @import { Entry } from "../learn/play.js" */

const bar = () => /** @type {HTMLElement} */ (document.getElementById("shared"));

export const clearNotice = () => void render(nothing, bar());

/** @param {string} text */
export const showNotice = (text) =>
  void render(html`<p>${text} <button @click=${clearNotice}>Dismiss</button></p>`, bar());

/**
 * @param {{ entries: Entry[], code?: string }} shared The contents of a share link.
 * @param {string} place The name of the lesson or sandbox that it runs in.
 * @param {(isAccepted: boolean) => void} answer
 */
export function offerJournal({ entries, code }, place, answer) {
  const lines = entries.flatMap(linesOf);
  render(
    html`<p>This link contains ${lines.length} ${lines.length === 1 ? "line" : "lines"}. They run in this page and replace your session in ${place}.
      ${code ? "Its JavaScript replaces the code in the editor, and runs only if you press Run there." : nothing}
      <button class="main" @click=${() => answer(true)}>Run them</button> <button @click=${() => answer(false)}>Dismiss</button></p>
      <details><summary>Show the commands</summary><pre>${lines.slice(0, 200).join("\n")}</pre></details>
      ${code ? html`<details><summary>Show the JavaScript</summary><pre>${code}</pre></details>` : nothing}`,
    bar(),
  );
}
