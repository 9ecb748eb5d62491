// @ts-check
// The view of the largest keys: its controls, its progress and the keys so far.
import { html, nothing } from "lit-html";
import { plural } from "../views/format.js";
import { JSON_TYPE } from "../views/json-tree.js";
import { failure } from "./controls.js";
import { LargestScan, MAX_RANKED_KEYS } from "./largest-scan.js";
import { ranking } from "./ranking.js";
import { byteSize, number } from "./units.js";

const TABLE = { id: "largest", caption: "Largest keys", heads: ["Type", "Size"] };
const STATES = { running: "Scanning…", stopped: "Stopped. Larger keys may remain.", complete: "Scan complete." };

/** @param {LargestScan} scan */
function progress({ state, scanned, total, database, startedAt }) {
  const hasTotal = state !== "complete" && total !== undefined && total >= scanned;
  const count = hasTotal ? `${number(scanned)} of ${plural(total, "key")}` : plural(scanned, "key");
  return html`${state === "complete" ? nothing : html`<progress aria-label="Keys scanned" max=${total || 1} value=${total ? scanned : 0}></progress>`}
    <p class="empty">${count}${database > 0 ? ` in database ${database}` : ""}, since ${new Date(startedAt).toLocaleTimeString()}.</p>`;
}

export class LargestView {
  /** @type {LargestScan | undefined} */
  #scan;
  #page;

  /** @param {import("./page.js").Page} page */
  constructor(page) {
    this.#page = page;
  }

  get isRunning() {
    return this.#scan?.state === "running";
  }

  /** @param {LargestScan} scan */
  #run(scan) {
    this.#scan = scan;
    void scan.run(this.#page.connect, this.#page.redraw);
    this.#page.redraw("#scan");
  }

  /** Sends no command. @param {number} database The database for a new scan. */
  view(database) {
    const scan = this.#scan;
    const start = () => this.#run(new LargestScan(database));
    const stop = () => {
      scan?.stop();
      this.#page.redraw();
    };
    return html`<div class="pager">
        <p role="status">${scan ? STATES[scan.state] : `Find the ${MAX_RANKED_KEYS} largest keys.`}</p>
        <span>
          ${scan?.state === "stopped" ? html`<button class="main" @click=${() => this.#run(scan)}>Continue</button>` : nothing}
          <button id="scan" class=${scan ? "" : "main"} @click=${this.isRunning ? stop : start}>${this.isRunning ? "Stop" : scan ? "New scan" : "Start scan"}</button>
        </span>
      </div>
      ${scan ? this.#results(scan) : this.#introduction()}`;
  }

  #introduction() {
    const { isRemote, isCluster } = this.#page;
    return html`<p class="empty">The scan measures every key${isCluster ? " of all shards" : ""} with <code>MEMORY USAGE</code>, about 1,000 at a time. It does not change the eviction order, and you can stop it.</p>
      ${isRemote ? html`<p class="empty">On Cloudflare, 100,000 keys cost about ${isCluster ? 250 : 15} requests. With <code>maxstorage</code>, the scan also reads about two rows for each key.</p>` : nothing}`;
  }

  /** @param {LargestScan} scan */
  #results(scan) {
    const rows = scan.largest.map(({ key, bytes, type = "" }) => ({
      key,
      value: bytes,
      cells: [type === JSON_TYPE ? "JSON" : type, byteSize(bytes)],
    }));
    const { count, reason } = scan.skipped;
    return html`${progress(scan)}
      ${scan.error ? failure(`The scan was interrupted: ${scan.error}`) : nothing}
      ${count > 0 ? html`<p class="failure">${plural(count, "key")} could not be measured: ${reason}</p>` : nothing}
      ${ranking(TABLE, rows, (key, returnTo) => this.#page.openKey(key, scan.database, returnTo))}`;
  }
}
