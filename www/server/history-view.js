// @ts-check
// The view of an object's history: the hit ratio of today and yesterday, hourly charts, and the same figures as a table.
import { html } from "lit-html";
import { plural } from "../views/format.js";
import { button, failure, switcher } from "./controls.js";
import { daysOf, hitRatio, hoursOf, midnight } from "./hours.js";
import { asValue, CommandError } from "./inspector.js";
import { plot } from "./plot.js";
import { byteSize, number, percent } from "./units.js";

/** @typedef {import("./hours.js").Period} Period */
/** @typedef {Parameters<typeof plot>[1]} Time */

const RANGES = { 2: "2 days", 7: "7 days", 30: "30 days" };
/** The shortest range is listed by hour. */
const HOURLY_DAYS = 2;
/** No more labels fit below a chart on a phone. */
const MAX_TICKS = 4;

const HOW_TO_ENABLE = html`<p class="empty" role="status">This deployment keeps no history. A Durable Object or a cluster records 30 days of it if its class has this field, and runs a current version of Cachelet:</p>
  <pre class="full">class Cache extends CacheletObject {
  cacheletHistory = true;
}</pre>`;
const NOT_ON_SERVERS = html`<p class="empty" role="status">Only Durable Objects keep a history. For this server, let Prometheus collect <code>/metrics</code>.</p>`;

/** @param {number} count */
const compact = (count) => count.toLocaleString("en", { notation: "compact", maximumSignificantDigits: 3 });

/** @param {number} at */
const dateOf = (at) => new Date(at).toLocaleDateString("en", { month: "short", day: "numeric" });

/** @param {number} at */
const hourOf = (at) =>
  new Date(at).toLocaleString("en", { weekday: "short", hour: "2-digit", minute: "2-digit", hourCycle: "h23" });

/** @param {Period} period @param {string} idle */
function ratioText(period, idle) {
  const ratio = hitRatio(period);
  return ratio === undefined ? idle : percent(ratio);
}

/** @param {string} name @param {Period | undefined} day */
const headline = (name, day) => html`<div>
  <dt>Hit ratio ${name}</dt>
  <dd><b>${day ? ratioText(day, "no lookups") : "no data"}</b>${day && html`<small>${plural(day.hits, "hit")}</small> <small>${plural(day.misses, "miss", "misses")}</small>`}</dd>
</div>`;

/** The days end at midnight, so that each has the same width. @param {number} days @param {number} now @returns {Time} */
function timeAxis(days, now) {
  const start = midnight(now, 1 - days);
  const step = Math.ceil(days / MAX_TICKS);
  const starts = Array.from({ length: Math.ceil(days / step) }, (_, index) => midnight(start, index * step));
  return { start, span: midnight(now, 1) - start, ticks: starts.map((at) => ({ at, label: dateOf(at) })) };
}

/** @param {Period[]} hours At least one. @param {Time} time */
function figures(hours, time) {
  const line = (/** @type {(hour: Period) => number | undefined} */ valueOf) =>
    hours.map((hour) => ({ at: hour.at, value: valueOf(hour) }));
  const [hits, misses, evictions, bytes] = /** @type {const} */ (["hits", "misses", "evictions", "bytes"]).map((name) =>
    line((hour) => hour[name]),
  );
  const sum = (/** @type {typeof hits} */ points) => points.reduce((total, { value = 0 }) => total + value, 0);
  const peak = (/** @type {typeof hits} */ points) => Math.max(...points.map(({ value = 0 }) => value));
  const latest = hours[hours.length - 1];
  const ratios = hours.flatMap((hour) => hitRatio(hour) ?? []);
  const charts = [
    {
      title: "Hit ratio",
      value: ratioText({ ...latest, hits: sum(hits), misses: sum(misses) }, "no lookups"),
      detail:
        ratios.length > 0 ? `Lowest hour ${percent(Math.min(...ratios))}, highest ${percent(Math.max(...ratios))}` : "",
      drawing: plot([line(hitRatio)], time, { format: percent, top: 1 }),
    },
    {
      title: "Lookups",
      value: number(sum(hits) + sum(misses)),
      detail: html`<span class="line-label">${plural(sum(hits), "hit")}</span> <span class="line-label">${plural(sum(misses), "miss", "misses")}</span>`,
      drawing: plot([hits, misses], time, { format: compact }),
    },
    {
      title: "Evictions",
      value: number(sum(evictions)),
      detail: `At most ${number(peak(evictions))} in an hour`,
      drawing: plot([evictions], time, { format: compact }),
    },
    {
      title: "Size",
      value: byteSize(latest.bytes),
      detail: `${plural(latest.keys, "key")}, highest size ${byteSize(peak(bytes))}`,
      drawing: plot([bytes], time, { format: byteSize }),
    },
  ];
  return charts.map(
    ({ title, value, detail, drawing }) =>
      html`<figure class="metric hourly"><figcaption>${title} <b>${value}</b><small>${detail}</small></figcaption>${drawing}</figure>`,
  );
}

/** @param {Period[]} periods @param {string} unit @param {(at: number) => string} labelOf */
const table = (periods, unit, labelOf) => html`<table class="numbers" id="periods" aria-label="History, newest first">
  <thead><tr>${[unit, "Ratio", "Hits", "Misses", "Evicted", "Size"].map((head) => html`<th scope="col">${head}</th>`)}</tr></thead>
  <tbody>${periods.toReversed().map((period) => {
    const { at, hits, misses, evictions, bytes } = period;
    const cells = [ratioText(period, "none"), ...[hits, misses, evictions].map(compact), byteSize(bytes)];
    return html`<tr><th scope="row">${labelOf(at)}</th>${cells.map((cell) => html`<td>${cell}</td>`)}</tr>`;
  })}</tbody>
</table>`;

export class HistoryView {
  /** @type {{ isEnabled: boolean, hours: Period[], at: number } | CommandError | undefined} */
  #history;
  #days = 7;
  #page;

  /** @param {import("./page.js").Page} page */
  constructor(page) {
    this.#page = page;
  }

  /** Makes the next drawing read the history. Nothing else does, because that reads billed rows on every shard. */
  reset() {
    this.#history = undefined;
  }

  async #read() {
    const { fields } = await (await this.#page.connect()).info("history");
    const at = Date.now();
    return { isEnabled: fields.get("history_enabled") === "1", hours: hoursOf(fields, at), at };
  }

  async view() {
    const history = (this.#history ??= await this.#read().catch(asValue));
    const reload = button("Reload", true, () => {
      this.reset();
      this.#page.redraw();
    });
    if (history instanceof CommandError) return [failure(history.message), reload];
    const { isEnabled, hours, at } = history;
    if (!isEnabled) return this.#page.isRemote ? HOW_TO_ENABLE : NOT_ON_SERVERS;
    const choose = (/** @type {string} */ days) => {
      this.#days = Number(days);
      this.#page.redraw();
    };
    const time = timeAxis(this.#days, at);
    const shown = hours.filter((hour) => hour.at >= time.start);
    const days = daysOf(hours);
    const dayAt = (/** @type {number} */ offset) => days.find((day) => day.at === midnight(at, offset));
    const details = () => [
      figures(shown, time),
      this.#days === HOURLY_DAYS ? table(shown, "Hour", hourOf) : table(daysOf(shown), "Day", dateOf),
    ];
    return html`<dl class="headline">${headline("yesterday", dayAt(-1))}${headline("today", dayAt(0))}</dl>
      <div class="pager">${switcher("Range", RANGES, String(this.#days), choose)}${reload}</div>
      <p class="empty" role="status">Hourly${this.#page.isCluster ? ", for all shards" : ""}, as of ${new Date(at).toLocaleTimeString("en", { timeStyle: "long" })}.</p>
      ${shown.length > 0 ? details() : html`<p class="empty">Nothing has been recorded yet.</p>`}`;
  }
}
