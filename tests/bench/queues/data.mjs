// The jobs of the `queues` benchmark. This file runs in Node and in workerd.
import { VALUE_BYTES, valueOf } from "../maxstorage/data.mjs";

/**
 * @typedef {object} Target A queue, which has an object to itself.
 * @property {"Plain" | "Stored" | "InMemory"} kind The object's class.
 * @property {string} name
 * @property {"list" | "stream"} type The plain object imitates this type.
 * @property {number} jobs The length of the queue in steady state.
 */

export const JOB_BYTES = 100;

/** A stream's consumer removes acknowledged jobs with one XTRIM for this many. */
export const TRIM_INTERVAL = 200;

/** The jobs that share a log record while a queue is being filled or replaced. */
export const JOBS_PER_TURN = 1_000;

/**
 * @typedef {object} Peaks The maxima over turns, each with the background work that follows it.
 * @property {number} bytes The size of the database.
 * @property {number} rowsRead
 * @property {number} rowsWritten
 */

/** @type {Peaks} */
export const NO_PEAKS = { bytes: 0, rowsRead: 0, rowsWritten: 0 };

/** @type {(first: Peaks, second: Peaks) => Peaks} */
export const higherPeaks = (first, second) => ({
  bytes: Math.max(first.bytes, second.bytes),
  rowsRead: Math.max(first.rowsRead, second.rowsRead),
  rowsWritten: Math.max(first.rowsWritten, second.rowsWritten),
});

const NUMBER_BYTES = 10;
const TEXT_BYTES = JOB_BYTES - NUMBER_BYTES;

/**
 * Jobs are numbered from 1. Each has its number, so that a reply can be checked, and text that does not compress well.
 * @param {number} number
 */
export function jobOf(number) {
  const offset = (number * TEXT_BYTES) % (VALUE_BYTES - TEXT_BYTES);
  return String(number).padStart(NUMBER_BYTES, "0") + valueOf(number).slice(offset, offset + TEXT_BYTES);
}

/** @returns {Target} */
export const targetOf = (kind, type, jobs) => ({ kind, type, jobs, name: `${type} of ${jobs}` });
