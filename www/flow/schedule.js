// @ts-check
// Gives each message and note of a scene a position on the playback timeline, in milliseconds of playback.
//
// A round trip takes 1 ms and a TTL takes minutes, so long times are compressed. Normally, all nodes share one clock, and
// everything plays in its true order. Heavy traffic would take too long that way. There, each node has its own clock: a
// server sees its messages in their true order, while unrelated messages travel at the same time.
import { HOP_MS } from "./scene.js";

/** @import { Message, Scene } from "./scene.js" */
/** @typedef {Message & { depart: number, arrive: number, middle: number, rank: number, convoy: number }} Flight */
/** @typedef {{ time: number, floor: number, latest: number }} Clock No event at `time` comes before `floor`. */

const HOP_PLAYBACK_MS = 520;
const MAX_PAUSE_MS = 240;
/** A longer distance takes longer to travel, up to this many times as long as one hop. */
const MAX_TRAVEL_FACTOR = 3;
/** Simultaneous messages on one route form a convoy. They leave one by one, at intervals in this range. */
const HEADWAY_MS = { min: 11, max: 36 };
const CONVOY_MS = 220;
/** How far a node's clock may run ahead of the events that precede it elsewhere. */
const MAX_LEAD_MS = 2.5 * HOP_PLAYBACK_MS;
/** A workload in which clients send this many requests without waiting for a reply is heavy traffic. */
const MIN_INDEPENDENT_REQUESTS = 12;

/** @param {number} distance A message's duration, as a multiple of the shortest one. */
const travelOf = (distance) => Math.round(HOP_PLAYBACK_MS * Math.min(Math.max(distance, 1) ** 0.3, MAX_TRAVEL_FACTOR));

/** @param {number} ms */
const pauseOf = (ms) => (ms > 0 ? Math.ceil(MAX_PAUSE_MS * Math.min(Math.sqrt(ms / 8), 1)) : 0);

/** @param {number} size The number of messages in a convoy. */
export const headwayOf = (size) => Math.min(Math.max(CONVOY_MS / size, HEADWAY_MS.min), HEADWAY_MS.max);

/**
 * @param {Message[]} messages
 * @param {Set<string>} clients
 * @returns {Flight[][]}
 */
function convoysOf(messages, clients) {
  /** @type {Map<string, Flight[]>} */
  const convoys = new Map();
  for (const message of messages) {
    const ends = [message.from, message.to].map((id) => (clients.has(id) ? "" : id));
    const key = [message.start, message.end, ...ends].join();
    const convoy = convoys.get(key) ?? [];
    convoy.push({ ...message, depart: 0, arrive: 0, middle: 0, rank: convoy.length, convoy: 0 });
    convoys.set(key, convoy);
  }
  for (const convoy of convoys.values()) for (const flight of convoy) flight.convoy = convoy.length;
  return [...convoys.values()];
}

/**
 * Returns the requests that a client sends on its own, and not because its last outstanding reply has just arrived.
 * @param {Flight[]} flights
 * @param {Set<string>} clients
 */
function independentRequests(flights, clients) {
  const steps = [
    ...flights.filter(({ to }) => clients.has(to)).map((flight) => ({ flight, time: flight.end, isSent: false })),
    ...flights.filter(({ from }) => clients.has(from)).map((flight) => ({ flight, time: flight.start, isSent: true })),
  ].sort((a, b) => a.time - b.time);
  const states = new Map([...clients].map((id) => [id, { outstanding: 0, answeredAt: NaN }]));
  /** @type {Set<Flight>} */
  const independent = new Set();
  for (const { flight, time, isSent } of steps) {
    const state = states.get(isSent ? flight.from : flight.to);
    if (!state) continue;
    state.outstanding += isSent ? 1 : -1;
    if (!isSent && state.outstanding <= 0) state.answeredAt = time;
    if (isSent && state.answeredAt !== time) independent.add(flight);
  }
  return independent;
}

/**
 * @param {Scene} scene
 * @param {Set<string>} inCrowds The clients that stand for one request each.
 */
export function schedule(scene, inCrowds) {
  const clients = new Set(scene.nodes.filter(({ column }) => column === 0).map(({ id }) => id));
  const convoys = convoysOf(scene.messages, clients);
  const notes = scene.notes.map((note) => ({ ...note, position: 0 }));
  const senders = new Set([...clients].filter((id) => !inCrowds.has(id)));
  const independent = independentRequests(convoys.flat(), senders);
  const sendTimes = new Set([...independent].map(({ start }) => start));
  const isHeavy = inCrowds.size > 0 || (scene.title !== "" && sendTimes.size >= MIN_INDEPENDENT_REQUESTS);
  const shortest = Math.max(Math.min(...scene.messages.map(({ start, end }) => end - start)), HOP_MS);
  /** @type {Map<string, Clock>} */
  const clocks = new Map();
  /** Nothing comes before this position. Only the initial statuses are at 0. */
  let barrier = 0;
  let duration = 0;

  /** @type {(node: string, time: number) => Clock} Returns a node's clock as it would be at a later time. */
  const peek = (node, time) => {
    const clock = clocks.get(isHeavy ? node : "") ?? { time, floor: 0, latest: 0 };
    const floor = time > clock.time ? clock.latest + pauseOf(time - clock.time) : clock.floor;
    return { time, floor: Math.max(floor, barrier), latest: clock.latest };
  };
  /** @type {(node: string, time: number, earliest: number, isCause: boolean) => number} */
  const place = (node, time, earliest, isCause) => {
    const { floor, latest } = peek(node, time);
    const position = Math.max(earliest, floor);
    clocks.set(isHeavy ? node : "", { time, floor: isCause ? position : floor, latest: Math.max(latest, position) });
    duration = Math.max(duration, position);
    return position;
  };

  /** @param {Flight[]} convoy */
  const send = (convoy) => {
    let earliest = 1;
    for (const flight of convoy) {
      const travel = travelOf((flight.end - flight.start) / shortest);
      // Leaving late looks better than traveling slowly to a node that is not ready.
      const inTime = isHeavy ? peek(flight.to, flight.end).floor - travel : 0;
      // A sender has a second clock for its requests, so that only those that depend on a reply wait for it.
      const afterReply = independent.has(flight) ? 0 : peek(flight.from, flight.start).floor;
      const clock = senders.has(flight.from) ? `${flight.from}\0sends` : flight.from;
      flight.depart = place(clock, flight.start, Math.max(earliest, inTime, afterReply), false);
      flight.arrive = flight.depart + travel;
      earliest = flight.depart + headwayOf(convoy.length);
    }
    return convoy[0].depart;
  };
  /** @param {Flight[]} convoy */
  const deliver = (convoy) => {
    for (const flight of convoy) flight.arrive = place(flight.to, flight.end, flight.arrive, true);
    const middle = Math.round((convoy[convoy.length - 1].depart + convoy[0].arrive) / 2);
    for (const flight of convoy) flight.middle = middle;
    return convoy[0].arrive;
  };
  /** @param {(typeof notes)[number]} note */
  const announce = (note) => {
    if (!note.node) barrier = duration;
    return (note.position = place(note.node ?? "", note.at, note.at < 0 ? 0 : 1, true));
  };

  // The sort is stable, so at one time, arrivals come first and departures last.
  const moments = [
    ...convoys.map((convoy) => ({
      time: Math.max(convoy[0].end, convoy[0].start + 1e-6),
      isArrival: true,
      run: () => deliver(convoy),
    })),
    ...notes.map((note) => ({ time: note.at, isArrival: false, run: () => announce(note) })),
    ...convoys.map((convoy) => ({ time: convoy[0].start, isArrival: false, run: () => send(convoy) })),
  ]
    .sort((a, b) => a.time - b.time)
    .map(({ time, isArrival, run }, index, all) => {
      if (time > all[index - 1]?.time) barrier = Math.max(barrier, duration - MAX_LEAD_MS);
      return { time, isArrival, position: run() };
    });
  return { flights: convoys.flat(), notes: notes.sort((a, b) => a.position - b.position), moments, duration };
}
