// @ts-check
// A recording of the messages between clients, servers and a database, which the request view plays.
import { truncate } from "../views/format.js";

/**
 * @typedef {"request" | "reply" | "miss" | "stale" | "error" | "query" | "copy" | "blocked"} Kind `stale` is a reply
 *   with an outdated value, `copy` is data between servers, and `blocked` is a message that a partition holds up.
 * @typedef {{ id: string, column: number, capacity?: number }} SceneNode Clients are in column 0. A node with a capacity
 *   serves that many queries at once, and queues the rest.
 * @typedef {{ from: string, to: string, start: number, end: number, label: string, kind: Kind }} Message
 * @typedef {{ at: number, text?: string, node?: string, status?: string, isDown?: boolean, isCut?: boolean }} Note
 *   An event to describe, a new status of a node, or both.
 *
 * @typedef {object} Scene All times are in milliseconds since its start.
 * @property {string} title
 * @property {SceneNode[]} nodes
 * @property {Message[]} messages
 * @property {Note[]} notes
 * @property {number} latest The time at which the learner's latest action began.
 * @property {number} omitted The number of messages that were not recorded.
 */

/** The modelled time for a message between a client and a server, which is half a round trip. */
export const HOP_MS = 0.5;
export const MAX_LABEL_LENGTH = 70;

/**
 * @param {SceneNode[]} nodes
 * @returns {Scene}
 */
export const createScene = (nodes, title = "") => ({ title, nodes, messages: [], notes: [], latest: 0, omitted: 0 });

/** @param {string} text */
export const shorten = (text) => truncate(text, MAX_LABEL_LENGTH).replace(/x{12,}…?/, "xxx…") || "(empty)";

/**
 * @param {{ type: string } | undefined} reply
 * @returns {Kind}
 */
export const kindOf = (reply) =>
  !reply || reply.type === "error" ? "error" : reply.type === "null" ? "miss" : "reply";
