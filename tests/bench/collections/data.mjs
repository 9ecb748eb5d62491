// The elements of the `collections` benchmark. This file runs in Node and in workerd.
import { jobOf, JOB_BYTES } from "../queues/data.mjs";

/**
 * @typedef {object} Target Collections of one type and size, which have an object to themselves.
 * @property {"Plain" | "Stored"} kind The object's class.
 * @property {string} name
 * @property {"list" | "stream" | "zset"} type
 * @property {number} collections Their number.
 */

export const MESSAGE_BYTES = 2 * JOB_BYTES;

/**
 * Messages are numbered from 0, and go to the collections in turn. Each is unique, and does not compress well.
 * @param {number} number
 */
export const messageOf = (number) => jobOf(2 * number) + jobOf(2 * number + 1);
