// The members of the `leaderboards` benchmark. This file runs in Node and in workerd.

/**
 * @typedef {object} Target Sorted sets that have an object to themselves.
 * @property {"Plain" | "Stored"} kind The object's class.
 * @property {string} name
 * @property {number} members The size of each set.
 * @property {number} [sets] The number of sets, which commands use in turn. The default, and the plain object's limit, is 1.
 * @property {boolean} [isWindow] Whether scores are times, which rise from member to member. Otherwise they are random.
 * @property {boolean} [isCold] Gives the sets another object than those of the same size that are in use.
 */

const PREFIX = "player:";
const FIRST_NUMBER = 1_000_000;

/** Members sort by index. */
export const memberOf = (index) => PREFIX + (FIRST_NUMBER + index);
export const indexOf = (member) => Number(member.slice(PREFIX.length)) - FIRST_NUMBER;

/** A member and a score of 8 bytes. */
export const ENTRY_BYTES = memberOf(0).length + 8;

export const TOP_LENGTH = 100;

/** The members of one large ZADD, and the writes that share a log record while a set is being filled or changed. */
export const BATCH = 1_000;

/** @returns {Target} */
export const targetOf = (kind, members, options = {}) => ({
  kind,
  members,
  name: JSON.stringify([members, options]),
  ...options,
});
