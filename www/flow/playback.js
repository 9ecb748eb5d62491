// @ts-check
// Prepares a scene for playing: its timeline, its events as text, and the outcome of each request in a crowd.
// A "position" is in milliseconds of playback.
import { schedule } from "./schedule.js";

/** @import { Message, Scene, SceneNode } from "./scene.js" */
/** @import { Flight } from "./schedule.js" */
/** @import { Mark } from "./marks.js" */
/** @typedef {ReturnType<typeof planPlayback>} Playback */
/** @typedef {{ id: string, begin: number, finish: number, outcome: Mark }} Member A client in a crowd. */

const MAX_MESSAGES = 3000;
/** More clients than this, with names that differ only by a number, are drawn as one crowd. */
const MAX_CLIENTS = 5;
/** A long scene plays faster, so that it takes no longer than this at normal speed. */
export const MAX_PLAYBACK_MS = 7000;

/** @param {number} ms */
export const formatTime = (ms) => (ms < 1000 ? `${Math.max(ms, 0).toFixed(1)} ms` : `${(ms / 1000).toFixed(3)} s`);

/** @param {Message} message */
const describe = ({ from, to, label, kind }) =>
  `${from} → ${to}: ${label}${kind === "blocked" ? " (not delivered)" : ""}`;

/**
 * @param {Flight[]} flights The messages to and from one client.
 * @returns {Mark}
 */
function outcomeOf(flights) {
  const has = (/** @type {string} */ kind) => flights.some((flight) => flight.kind === kind);
  const last = flights.at(-1);
  if (has("query")) return "query";
  if (has("stale")) return "stale";
  if (last?.kind !== "reply") return last?.kind ?? "unsent";
  if (!last.label.startsWith("hit")) return "reply";
  return has("miss") ? "waited" : "hit";
}

/**
 * Returns the clients of each crowd, by its name.
 * @param {SceneNode[]} clients
 */
function crowdsOf(clients) {
  /** @type {Map<string, string[]>} */
  const similar = new Map();
  for (const { id } of clients) {
    const stem = id.replace(/\s*\d+$/, "");
    if (!similar.get(stem)?.push(id)) similar.set(stem, [id]);
  }
  return [...similar]
    .filter(([, ids]) => ids.length > MAX_CLIENTS)
    .map(([stem, ids]) => ({ id: stem === "Client" ? `${ids.length} clients` : `${stem} × ${ids.length}`, ids }));
}

/**
 * @param {ReturnType<typeof crowdsOf>} crowds
 * @param {Flight[]} flights
 */
function withMembers(crowds, flights) {
  /** @type {Map<string, Flight[]>} */
  const involving = new Map(crowds.flatMap(({ ids }) => ids.map((id) => [id, []])));
  for (const flight of flights.toSorted((a, b) => a.depart - b.depart))
    for (const id of [flight.from, flight.to]) involving.get(id)?.push(flight);
  /** @type {(id: string) => Member} */
  const memberOf = (id) => {
    const own = involving.get(id) ?? [];
    const finish = Math.max(...own.map(({ arrive }) => arrive));
    return { id, begin: own[0]?.depart ?? Infinity, finish, outcome: outcomeOf(own) };
  };
  return crowds.map(({ id, ids }) => ({ id, members: ids.map(memberOf) }));
}

/** @param {Scene} scene */
export function planPlayback(scene) {
  const recorded = scene.messages.slice(0, MAX_MESSAGES);
  const clients = scene.nodes.filter(({ column }) => column === 0);
  const crowds = crowdsOf(clients);
  const inCrowds = new Set(crowds.flatMap(({ ids }) => ids));
  const { flights, notes, moments, duration } = schedule({ ...scene, messages: recorded }, inCrowds);
  const events = [
    ...notes.flatMap(({ at, text, position }) => (text ? [{ at, text, position, stop: position, kind: "note" }] : [])),
    ...flights.map((flight) => ({
      at: flight.start,
      text: describe(flight),
      position: flight.depart + 1,
      stop: flight.middle,
      kind: flight.kind,
    })),
  ].sort((a, b) => a.at - b.at || a.position - b.position);
  const byPosition = events.toSorted((a, b) => a.position - b.position);
  return {
    nodes: scene.nodes,
    crowds: withMembers(crowds, flights),
    messages: flights,
    notes,
    events,
    duration,
    omitted: scene.omitted + scene.messages.length - recorded.length,
    latest: moments.find(({ time, isArrival }) => !isArrival && time >= scene.latest)?.position ?? duration,
    /** The positions at which Step pauses. */
    stops: [...new Set([...events.map(({ stop }) => stop), duration])].sort((a, b) => a - b),
    eventAt: (/** @type {number} */ position) => byPosition.findLast((event) => event.position <= position),
    timeAt(/** @type {number} */ position) {
      const next = moments.findIndex((moment) => moment.position > position);
      return moments[(next < 0 ? moments.length : next) - 1]?.time ?? 0;
    },
  };
}

/**
 * Counts the queries that have reached a node and are not answered yet.
 * @param {Playback} playback
 * @param {string} id
 * @param {number} position
 */
export const loadAt = ({ messages }, id, position) =>
  messages.filter(({ to, arrive }) => to === id && arrive <= position).length -
  messages.filter(({ from, depart }) => from === id && depart <= position).length;

/**
 * @param {Playback} playback
 * @param {string} id
 */
export function peakLoad({ messages }, id) {
  const changes = messages
    .flatMap(({ from, to, depart, arrive }) => (to === id ? [[arrive, 1]] : from === id ? [[depart, -1]] : []))
    .sort((a, b) => a[0] - b[0] || a[1] - b[1]);
  let load = 0;
  return Math.max(0, ...changes.map(([, change]) => (load += change)));
}
