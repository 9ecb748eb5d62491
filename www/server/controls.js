// @ts-check
// Small templates that the dashboard's views share.
import { html } from "lit-html";

/** @param {string} message */
export const failure = (message) => html`<p class="failure" role="alert">${message}</p>`;

/** It stays focusable when unavailable, so that paging to the end does not lose the keyboard focus. @type {(label: string, isAvailable: boolean, click: () => void) => unknown} */
export const button = (label, isAvailable, click) =>
  html`<button aria-disabled=${!isAvailable} @click=${() => isAvailable && click()}>${label}</button>`;

/**
 * A row of buttons, of which one is pressed.
 * @param {string} label
 * @param {Record<string, string>} choices The label of each choice.
 * @param {string} current
 * @param {(choice: string) => void} choose
 */
export const switcher = (label, choices, current, choose) =>
  html`<div class="switcher" role="group" aria-label=${label}>${Object.entries(choices).map(
    ([choice, text]) =>
      html`<button aria-pressed=${choice === current} @click=${() => choose(choice)}>${text}</button>`,
  )}</div>`;
