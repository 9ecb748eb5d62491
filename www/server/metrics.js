// @ts-check
// Turns samples of INFO into time series, without the dashboard's own commands.

export const WINDOW_MS = 300_000;
/** After a longer pause, such as in a hidden tab, an average would misrepresent the time in between. */
const MAX_INTERVAL_MS = 15_000;

/** @typedef {Awaited<ReturnType<import("./inspector.js").Inspector["info"]>>} Info */

/**
 * A missing value is a gap in its chart.
 * @typedef {{ at: number, operations?: number, memory?: number, hitRatio?: number }} Point
 */

/** @type {(info: Info, name: string) => number} */
const field = ({ fields }, name) => Number(fields.get(name));

/** @param {Info} info */
const infoCalls = ({ fields }) => Number(/calls=(\d+)/.exec(fields.get("cmdstat_info") ?? "")?.[1] ?? 0);

export class Metrics {
  /** @type {Point[]} */
  points = [];
  /** Explains the gaps. @type {{ at: number, text: string }[]} */
  events = [];
  /** @type {(Info & { at: number }) | undefined} */
  #previous;
  /** @type {string | undefined} */
  #runId;

  /** @param {Info} info @param {number} at */
  add(info, at) {
    const previous = this.#previous;
    const runId = info.fields.get("run_id");
    /** @type {Point} */
    const point = { at, memory: field(info, "used_memory") };
    if (this.#runId !== undefined && runId !== this.#runId) this.interrupt("The server restarted", at);
    else if (previous && at - previous.at > MAX_INTERVAL_MS) this.interrupt("Sampling resumed after a pause", at);
    // The first shard has counted an unknown share of routed commands, so such an interval has no rates.
    else if (previous?.own.routed === info.own.routed) {
      /** @type {(name: string, own: keyof Info["own"]) => number} */
      const growth = (name, own) => field(info, name) - field(previous, name) - (info.own[own] - previous.own[own]);
      const commands = growth("total_commands_processed", "commands");
      // A busy server can pass its old command count before the next sample, but hardly its old count of INFO calls.
      if (commands < 0 || infoCalls(info) <= infoCalls(previous)) this.interrupt("Statistics were reset", at);
      else {
        // A key that disappears while the dashboard reads it can shift one lookup from hits to misses.
        const hits = Math.max(0, growth("keyspace_hits", "hits"));
        const misses = Math.max(0, growth("keyspace_misses", "misses"));
        const seconds = (field(info, "server_time_usec") - field(previous, "server_time_usec")) / 1e6;
        if (seconds > 0) point.operations = commands / seconds;
        if (hits + misses > 0) point.hitRatio = hits / (hits + misses);
      }
    }
    this.#runId = runId;
    this.#previous = { ...info, at };
    this.#push(point);
  }

  /** Leaves a gap. The next sample is the new baseline for rates. @param {string} text @param {number} at */
  interrupt(text, at) {
    if (this.#previous || this.events.at(-1)?.text !== text) this.events.push({ at, text });
    this.#previous = undefined;
    this.#push({ at });
  }

  /** @param {Point} point */
  #push(point) {
    const isRecent = (/** @type {{ at: number }} */ { at }) => at >= point.at - WINDOW_MS;
    this.points = [...this.points.filter(isRecent), point];
    this.events = this.events.filter(isRecent);
  }
}
