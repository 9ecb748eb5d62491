// The seeds that CI runs.

/**
 * Together, these execute every data command without `maxstorage`. If a change to the generator leaves a command out,
 * add a seed for which `main.mjs --verbose` lists it.
 */
export const COMMAND_SEEDS = [
  6, 9, 10, 11, 13, 18, 21, 23, 24, 25, 26, 27, 32, 33, 34, 36, 37, 38, 39, 40, 43, 44, 49, 50, 52, 53, 54, 55, 58, 59,
  60, 89, 115, 116, 167, 285, 444, 520,
];

/** These cover packs, rows, a replica, a slot migration, rollbacks, changed limits, a tight SQLite and every kind of fault. */
export const MAXSTORAGE_SEEDS = [65, 110, 227, 236, 290, 308, 371, 407, 479, 1181];

/** These page keys: among all kinds of steps, at `maxstorage`, in a tight SQLite, and with more sessions than memory. */
export const PAGING_SEEDS = [960392, 960473, 960248, 960230, 960374];

/** These have tiny parts: in a full SQLite, with rollbacks, with changed limits, and with faults, replicas and a migration. */
const LIST_SEEDS = [5348, 5276, 5771, 6338, 5123];

/** These have sorted sets in tiny parts: with faults, a replica and migrations, in a full SQLite, with changed limits, and with rollbacks. */
export const SORTED_SET_SEEDS = [8714, 8903, 9020, 9380];

export const PARTS_SEEDS = [...LIST_SEEDS, ...SORTED_SET_SEEDS];

/** These follow stall-scenarios.mjs. In the first group, a limit refuses the growth of collections, or KEYS. */
export const REFUSAL_SEEDS = [4421, 4214, 3251, 4674, 4766, 4973];

/** This one writes to medium sorted sets in turn. */
const MEDIUM_SEED = 60707;

export const STALL_SEEDS = [...REFUSAL_SEEDS, 3548, 3089, MEDIUM_SEED];

/**
 * These depend on the layout of the heap: many small copies for a snapshot, a push of two large elements, a replica's
 * input buffer, hash order, eviction in a shared log, a replay, and a pipeline whose output cannot grow.
 */
export const HEAP_SEEDS = [324, 444, 514, 516, 520, 568, 7072];
