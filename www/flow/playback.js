// @ts-check
// Lays a scene out on the playback timeline. A round trip takes 1 ms and a TTL takes minutes, so long waits are
// compressed. The order of events is preserved. A "position" is in milliseconds of playback.
import { HOP_MS } from "./scene.js";

/** @import { Message, Scene } from "./scene.js" */
/** @typedef {ReturnType<typeof planPlayback>} Playback */

const HOP_PLAYBACK_MS = 650;
/** Simultaneous messages on one route are spread out, and more than this many get extra time. */
const CROWD = 12;
const MAX_MESSAGES = 3000;

/** @param {number} ms */
export const formatTime = (ms) => (ms < 1000 ? `${Math.max(ms, 0).toFixed(1)} ms` : `${(ms / 1000).toFixed(3)} s`);

/** @param {Message} message */
const describe = ({ from, to, label, kind }) =>
  `${from} → ${to}: ${label}${kind === "blocked" ? " (not delivered)" : ""}`;

/** @param {Scene} scene */
export function planPlayback(scene) {
  const recorded = scene.messages.slice(0, MAX_MESSAGES);
  const clients = new Set(scene.nodes.filter(({ column }) => column === 0).map(({ id }) => id));
  /** @type {Map<string, Message[]>} The messages that leave together on one route. */
  const convoys = new Map();
  for (const message of recorded) {
    const key = [
      message.start,
      message.end,
      ...[message.from, message.to].map((id) => (clients.has(id) ? "" : id)),
    ].join();
    if (!convoys.get(key)?.push(message)) convoys.set(key, [message]);
  }
  const crowded = new Set([...convoys.values()].filter(({ length }) => length > CROWD).map(([{ start }]) => start));
  const times = [
    ...new Set([-HOP_MS, ...recorded.flatMap(({ start, end }) => [start, end]), ...scene.notes.map(({ at }) => at)]),
  ].sort((a, b) => a - b);
  const positions = new Map([[times[0], 0]]);
  let duration = 0;
  for (let index = 1; index < times.length; index++) {
    const hops = (times[index] - times[index - 1]) / HOP_MS;
    const scale = crowded.has(times[index - 1]) ? 4 : Math.min(Math.sqrt(hops), 1.5);
    positions.set(times[index], (duration += index === 1 ? 1 : Math.ceil(scale * HOP_PLAYBACK_MS)));
  }
  const positionOf = (/** @type {number} */ time) => positions.get(time) ?? duration;
  const messages = [...convoys.values()].flatMap((convoy) =>
    convoy.map((message, index) => {
      const span = positionOf(message.end) - positionOf(message.start);
      const spread = Math.min(0.045 * (convoy.length - 1), 0.7) * span;
      const depart = positionOf(message.start) + (spread * index) / convoy.length;
      const middle = Math.round(positionOf(message.start) + span / 2);
      return {
        ...message,
        depart,
        arrive: depart + span - spread,
        middle,
        lane: convoy.length > CROWD ? (index % 3) - 1 : 0,
      };
    }),
  );
  const notes = scene.notes
    .map((note) => ({ ...note, position: positionOf(note.at) }))
    .sort((a, b) => a.position - b.position);
  const events = [
    ...notes.flatMap(({ at, text, position }) => (text ? [{ at, text, position, stop: position, kind: "note" }] : [])),
    ...messages.map((message) => ({
      at: message.start,
      text: describe(message),
      position: message.depart + 1,
      stop: message.middle,
      kind: message.kind,
    })),
  ].sort((a, b) => a.position - b.position);
  return {
    nodes: scene.nodes,
    messages,
    notes,
    events,
    duration,
    omitted: scene.omitted + scene.messages.length - recorded.length,
    latest: positionOf(times.find((time) => time >= scene.latest) ?? Infinity),
    /** The positions at which Step pauses. */
    stops: [...new Set([...events.map(({ stop }) => stop), duration])].sort((a, b) => a - b),
    timeAt: (/** @type {number} */ position) => times.findLast((time) => positionOf(time) <= position) ?? 0,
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
