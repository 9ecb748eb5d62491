// @ts-check
// A failed test of a challenge, and the formats that its messages share.

/** @import { TraceEvent } from "./trace.js" */
/**
 * @typedef {object} Diagnosis
 * @property {string} [cause] The mistake, in words rather than as the code that fixes it.
 * @property {TraceEvent} [moment] The event that decided the outcome.
 * @property {string[]} [clients] The clients that the diagram must show.
 */

/** The learner's code behaved incorrectly. The message says what happened. */
export class Failure extends Error {
  /**
   * @param {string} message
   * @param {Diagnosis} [diagnosis]
   */
  constructor(message, { cause, moment, clients = [] } = {}) {
    super(message);
    this.cause = cause;
    this.moment = moment;
    this.clients = clients;
  }
}

/**
 * @param {unknown} condition
 * @param {string} message
 * @param {Diagnosis} [diagnosis]
 */
export function expect(condition, message, diagnosis) {
  if (!condition) throw new Failure(message, diagnosis);
}

/**
 * JSON would show NaN as null.
 * @param {unknown} value
 */
export const show = (value) => (typeof value === "string" ? JSON.stringify(value) : String(value));

/** @param {number} ms */
export const duration = (ms) => (ms < 1000 ? `${Math.round(ms)} ms` : `${Number((ms / 1000).toFixed(2))} s`);
