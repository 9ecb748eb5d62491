// @ts-check
// Shows the state of an object's backups, from the fields of INFO. A database without backups has none of them.
import { html, nothing } from "lit-html";
import { failure } from "./controls.js";

/** @typedef {Map<string, string>} Fields */

/** @param {Fields} fields */
const hasFailed = (fields) => fields.get("backup_last_status") === "err";

/** @param {Fields} fields */
function lastSuccess(fields) {
  const seconds = Number(fields.get("backup_last_success_time"));
  return seconds > 0 ? new Date(seconds * 1000).toLocaleString() : "none yet";
}

/** The warning that every view shows after a failure. @param {Fields} fields */
export const backupWarning = (fields) =>
  hasFailed(fields) ? failure(`The last backup failed: ${fields.get("backup_last_error") || "see the logs"}`) : nothing;

/** @param {Fields} fields */
export function backupFigures(fields) {
  if (!fields.has("backup_last_status")) return nothing;
  return html`<h2 class="part">Backups</h2>
    <dl class="figures">
      <dt>Last success</dt><dd>${lastSuccess(fields)}</dd>
      ${hasFailed(fields) ? html`<dt>Last attempt</dt><dd class="stale">failed</dd>` : nothing}
      <dt>In progress</dt><dd>${fields.get("backup_in_progress") === "1" ? "yes" : "no"}</dd>
    </dl>`;
}
