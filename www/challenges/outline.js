// @ts-check
// Shortens the events of a test to the rows of a sequence diagram: a few clients, and the events near the decisive one.

/** @import { Verdict } from "./judge.js" */
/** @import { TraceEvent } from "./trace.js" */
/** @typedef {{ event?: TraceEvent, omitted?: number, isRepeat?: boolean }} Row An event, or a number of omitted ones. */

/** With two servers, this many lifelines fit on a phone. */
export const MAX_CLIENTS = 3;
const MAX_EVENTS = 26;
/** Omissions are rows too. */
export const MAX_ROWS = 2 * MAX_EVENTS + 1;

/** @param {string} name */
export const isClient = (name) => name.startsWith("Client ");

/**
 * Chooses the clients that the failure names. Otherwise the first ones stand for the rest.
 * @param {Verdict} verdict
 */
function chooseClients({ events, failure }) {
  const all = events.filter(({ kind }) => kind === "start").map(({ node }) => node);
  const mentioned = `${failure?.message} ${failure?.cause}`.match(/Client \d+/g) ?? [];
  const named = new Set(
    [failure?.moment?.node ?? "", ...mentioned, ...(failure?.clients ?? [])].filter((name) => all.includes(name)),
  );
  const isSmall = all.length <= MAX_CLIENTS && named.size < 2;
  const chosen = [...new Set(isSmall || named.size === 0 ? [...named, ...all] : named)].slice(0, MAX_CLIENTS);
  return { clients: all.filter((name) => chosen.includes(name)), hiddenClients: all.length - chosen.length };
}

/**
 * Returns the commands of polling loops, except for each client's first and last round.
 * @param {TraceEvent[]} events
 */
function findRepeats(events) {
  /** @type {Set<TraceEvent>} */
  const repeats = new Set();
  /** @type {Map<string, TraceEvent[]>} */
  const groups = new Map();
  for (const event of events.filter(({ kind, wrote }) => kind === "command" && !wrote)) {
    const key = [event.node, event.text, event.reply].join("\n");
    if (!groups.get(key)?.push(event)) groups.set(key, [event]);
  }
  for (const group of groups.values()) if (group.length > 3) for (const event of group.slice(1, -1)) repeats.add(event);
  return repeats;
}

/**
 * @param {Verdict} verdict
 * @returns {{ lanes: string[], rows: Row[], hiddenClients: number }}
 */
export function outline(verdict) {
  const { clients, hiddenClients } = chooseClients(verdict);
  const moment = verdict.failure?.moment;
  const events = verdict.events.filter(({ node }) => !isClient(node) || clients.includes(node));
  const repeats = findRepeats(events);
  const distinct = events.filter((event) => event === moment || !repeats.has(event));
  const center = moment ? distinct.indexOf(moment) : 0;
  // The events around the decisive one matter most, then faults and the outcome, and then the beginning.
  const distanceOf = (/** @type {TraceEvent} */ { kind }, /** @type {number} */ index) =>
    Math.min(
      Math.abs(index - center),
      /crash|stall|eviction/.test(kind) ? 1 : Infinity,
      2 * (distinct.length - index),
      2 * index + 2,
    );
  const ranked = distinct.map((event, index) => ({ event, distance: distanceOf(event, index) }));
  const shown = new Set(
    ranked
      .sort((a, b) => a.distance - b.distance)
      .slice(0, MAX_EVENTS)
      .map(({ event }) => event),
  );

  /** @type {Row[]} */
  const rows = [];
  for (const event of events) {
    const last = rows.at(-1);
    if (shown.has(event)) rows.push({ event });
    else if (last?.omitted)
      Object.assign(last, { omitted: last.omitted + 1, isRepeat: last.isRepeat && repeats.has(event) });
    else rows.push({ omitted: 1, isRepeat: repeats.has(event) });
  }
  const servers = [...shown].flatMap(({ node, peer }) => peer ?? (isClient(node) ? [] : node));
  return { lanes: [...new Set([...clients, "Redis", ...servers])], rows, hiddenClients };
}
