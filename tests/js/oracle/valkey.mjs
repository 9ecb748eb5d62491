// @ts-check
// Where Valkey 9.1 differs from Cachelet, which follows Redis wherever both servers have a command or an option.
// differences.mjs explains the rows.

import { ANY_COMMAND } from "./differences.mjs";
import { HEXPIRE, sameButReadCounters } from "./redis8.mjs";

const HASH_EXPIRATION = [...HEXPIRE, "hgetex", "hsetex"];

/**
 * Whether a command uses nothing that only Valkey has.
 * @param {string[]} argv
 * @returns {boolean}
 */
const isInRedis = (argv) => !argv.some((arg) => /^(delifeq|bypolygon|noscores)$/i.test(arg));

export const VALKEY_9_1 = [
  {
    commands: [ANY_COMMAND],
    when: isInRedis,
    ours: /^-/,
    theirs: /^-/,
    reason: "Valkey words errors differently, and checks arguments in another order",
  },
  {
    commands: ["geosearch", "geosearchstore"],
    ours: /^-ERR (could not decode|exactly one of)/,
    theirs: /^-ERR (member |exactly one of)/,
    reason: "Valkey rewords two errors that Redis 7.4 also has",
  },
  {
    commands: ["exec"],
    ours: /^\*/,
    theirs: /^-EXECABORT/,
    parts: true,
    reason: "in Valkey, MULTI or WATCH inside a transaction aborts it",
  },
  {
    commands: ["object|encoding"],
    ours: /listpackex|embstr|raw/,
    theirs: /listpack|hashtable|embstr|raw/,
    reason: "Valkey has no listpackex, and another length limit for embstr",
  },
  {
    commands: ["object|encoding"],
    ours: /listpack/,
    theirs: /hashtable/,
    reason: "in Valkey, a hash that had a field expiration stays a hash table",
  },
  {
    commands: ["object|encoding"],
    ours: /listpack/,
    theirs: /skiplist/,
    reason: "Valkey converts a sorted set for a long member even if XX prevents adding it",
  },
  { commands: ["object|refcount"], rule: "type", reason: "Valkey does not share small integers" },
  { commands: ["acl|cat"], rule: "type", reason: "the servers have different sets of commands" },
  {
    commands: ["scan"],
    ours: /^\*/,
    theirs: /^-ERR unknown type name/,
    reason: "Valkey rejects an unknown TYPE",
  },
  {
    commands: HASH_EXPIRATION,
    ours: /^-ERR (invalid expire time|Only one of)/,
    theirs: /^[*:]/,
    parts: true,
    reason: "Valkey accepts later timestamps and repeated options",
  },
  {
    commands: [ANY_COMMAND],
    when: (/** @type {string[]} */ argv) => argv.some((arg) => /^\(?(0x| \d|$)/.test(arg)),
    ours: /^[^-]/,
    theirs: /^-ERR .*float/,
    parts: true,
    reason: "Valkey rejects hexadecimal, padded and empty floats",
  },
  {
    commands: ["getex"],
    ours: /^(\$-1|_)\r/,
    theirs: /^-ERR (value is not an integer|invalid expire time)/,
    reason: "Valkey checks the time before it looks for the key",
  },
  { commands: ["bitcount"], ours: /^-ERR syntax error/, theirs: /^:/, reason: "Valkey accepts a start without an end" },
  {
    commands: ["httl", "hpttl", "hexpiretime", "hpexpiretime", "hpersist", "hgetdel", "hgetex"],
    ours: /^-ERR (Mandatory argument FIELDS|unknown argument)/,
    theirs: /^\*/,
    parts: true,
    reason: "Valkey does not always check the word FIELDS",
  },
  {
    commands: ["restore"],
    when: (/** @type {string[]} */ argv) => argv[3]?.at(-10) === "\x0c",
    ours: /^\+OK/,
    theirs: /^-ERR DUMP payload version/,
    parts: true,
    reason: "Valkey cannot read Redis' format for a hash with field expirations",
  },
  {
    commands: ["xinfo|stream", "xinfo|groups"],
    same: sameButReadCounters,
    reason: "Valkey computes a group's lag differently after a trim",
  },
];
