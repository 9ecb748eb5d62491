// @ts-check
// A workload's measurements, as a row of labeled figures.
import { html } from "lit-html";

/** @param {Record<string, string | number>} metrics By label. */
export const metricList = (metrics) =>
  html`<dl class="metrics">${Object.entries(metrics).map(([label, value]) => html`<div><dt>${label}</dt><dd>${value}</dd></div>`)}</dl>`;
