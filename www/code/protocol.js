// @ts-check
// The messages between the page and the worker that runs a learner's code, and the limits that both enforce.
//
// They take turns. The page sends inputs and the time, and the worker sends outputs until it is idle. The page thus
// decides the order of all events, which makes a run deterministic.

/** @import { Node } from "../../dist/resp/nodes.js" */
/**
 * @typedef {object} Task One evaluation of the source, with its own variables and `redis` client.
 * @property {number} task
 * @property {string} source
 * @property {number} seed For Math.random() and crypto.randomUUID().
 * @property {string} [entry] A function of the source to call, with `args`.
 * @property {unknown[]} [args]
 * @property {string[]} [services] Asynchronous functions that the page provides.
 *
 * @typedef {({ type: "run" } & Task)
 *   | { type: "reply", connection: number, node: Node }
 *   | { type: "refused", connection: number, error: string }
 *   | { type: "return", id: number, value?: unknown, error?: string }} Input
 *
 * @typedef {{ type: "send", task: number, connection: number, server?: string, lines: string[] }
 *   | { type: "close", connection: number }
 *   | { type: "call", task: number, id: number, name: string, argument: unknown }
 *   | { type: "timer", id: number, ms: number }
 *   | { type: "cancel", id: number }
 *   | { type: "done", task: number, value?: unknown, error?: string }
 *   | { type: "invalid", message: string, offset: number }
 *   | { type: "log" | "fail", text: string }
 *   | { type: "idle", isWaiting: boolean }} Output
 */

export const MAX_SOURCE_LENGTH = 50_000;
export const MAX_LOG_LINES = 200;
export const MAX_LOG_LENGTH = 2000;
/** The limits of one turn: its messages, and the characters of its commands. */
export const MAX_TURN_MESSAGES = 5000;
export const MAX_COMMAND_CHARACTERS = 400_000;
/** The characters of all replies to a program, or in one test of a challenge. */
export const MAX_REPLY_CHARACTERS = 20_000_000;
