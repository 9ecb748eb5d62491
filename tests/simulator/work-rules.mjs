// How much work a request may do at the store. The bounds follow from docs/architecture.md and docs/maxstorage-reference.md.
//
// A request pays for its own keys, for the memory that it needs, and for one slice of background work. None of these grows
// with the number of keys in memory, so a request that moves out or rewrites all of them is far above its bound.
import { MB } from "../memory/support/values.mjs";
import { Failure, kilobytes } from "./failure.mjs";

/**
 * @typedef {import("./meter.mjs").Work} Work
 *
 * @typedef {object} Demand What a request asks for.
 * @property {number} keys the number of keys that it names
 * @property {number} bytes the memory of its arguments, its reply and its keys
 * @property {number} [calls] how many calls it consists of. Each has its own write, which advances an overdue sweep
 * @property {number} [tinyLeaves] with DEBUG PART-SIZE, how many leaves of a sorted set those bytes fill
 *
 * @typedef {object} Database
 * @property {number} memoryLimit
 * @property {number} maxmemory
 * @property {number} pageBytes the size of all pages
 * @property {boolean} hasStoredValues whether any value has moved out by itself
 * @property {number} largest the size of the largest collection or hash tag, which can only be loaded or stored whole, plus
 *   that of a lagging replica's buffer, which is copied whole when it grows. One write may fold a whole collection, so the
 *   rule `inTurn` bounds the mean of many without this allowance
 */

/** The bounds below are the design's worst cases, but its sizes are approximate. A request fails at this multiple. */
const TOLERANCE = 2;

const CHUNK_BYTES = 256 << 10;

/** Loading a chunk replays its patch, which may read as many bytes of stored values as a chunk has. */
export const CHUNK_LOAD_BYTES = 2 * CHUNK_BYTES;

/** An idle database makes a checkpoint if opening would load six chunks, so a wake-up loads five and that of its key. */
export const MAX_LOADED_CHUNKS = 6;

const SEGMENTS = 1024;

/** A cold read takes a directory and a page, which is split at 24 KB. */
const COLD_READ_BYTES = 32 << 10;

/** A smaller value leaves memory only in a page. */
const MIN_STORED_BYTES = 1024;

/** A sorted set has two trees, and a tiny index page is rewritten about as often as a leaf, because it buffers few edits. */
const PARTS_PER_TINY_LEAF = 4;

/** A collection is folded into leaves of this size. */
const LEAF_BYTES = 16 << 10;

/** A sorted set buffers edits up to an eighth of its size, so that at least this many short writes share a new leaf. */
const WRITES_PER_LEAF = 4;

/** A checkpoint passes at most this much to the store at once. */
const SLICE_BYTES = MB;

/** A checkpoint that is overdue advances by this many bytes for each byte of log. */
const CATCH_UP = 4;

/** One step of a sweep deletes 128 values, and one of a checkpoint 64 objects. */
const SLICE_DELETIONS = 128 + 64;

/** A checkpoint is due at 320 KB of small effects, and overdue at twice that. */
const LOG_BYTES = 2 * (320 << 10);

/** The manifest has a page table of 84 bytes for each segment, with up to 32 amendments of 8 bytes. */
const MANIFEST_BYTES = SEGMENTS * (84 + 32 * 8);

const rounded = (count) => String(Number(count.toFixed(2)));

const UNITS = {
  bytesRead: ["reads too much", kilobytes],
  bytesStored: ["stores too much", kilobytes],
  valuesStored: ["rewrites too many pages and values", rounded],
  deletions: ["deletes too many pages and values", rounded],
};

/** Data moves out from half of `memoryLimit` on, and small keys may fill half of that. */
const residentKeyBytes = ({ memoryLimit, maxmemory }) => Math.min(memoryLimit / 2, maxmemory || Infinity) / 2;

/**
 * The work of freeing this much memory. A merge frees one segment's share of the resident keys, and rewrites that segment's
 * directory and pages. So it costs more as the data grows relative to memory.
 * @param {Database} database
 */
function workToFree(bytes, database) {
  const resident = residentKeyBytes(database);
  const valuesPerMerge = 1 + Math.max(1, database.pageBytes / SEGMENTS / (16 << 10));
  const freedByMerges = resident / SEGMENTS / valuesPerMerge;
  const freedPerValue = database.hasStoredValues ? Math.min(MIN_STORED_BYTES, freedByMerges) : freedByMerges;
  return { rewrittenBytes: (bytes * database.pageBytes) / resident, values: bytes / freedPerValue };
}

/**
 * @param {Demand} demand
 * @param {Database} database
 * @returns {Work}
 */
function usualWork({ keys, bytes, calls = 1, tinyLeaves = 0 }, database) {
  // A chunk that it loads, or that a checkpoint encodes, needs memory too.
  const room = bytes + CHUNK_BYTES + database.largest;
  const { rewrittenBytes, values } = workToFree(room, database);
  // One more chunk is loaded for eviction, a merge or a checkpoint.
  const loaded = (keys + 1) * CHUNK_LOAD_BYTES + keys * COLD_READ_BYTES + database.largest;
  return {
    bytesRead: loaded + rewrittenBytes,
    bytesStored: (1 + CATCH_UP) * bytes + SLICE_BYTES + room + rewrittenBytes,
    valuesStored: values + PARTS_PER_TINY_LEAF * tinyLeaves,
    // Each new page replaces an old one.
    deletions: values + calls * SLICE_DELETIONS,
  };
}

/** @returns {Failure[]} */
function excesses(subject, label, work, usual) {
  return Object.entries(UNITS)
    .filter(([name]) => work[name] > TOLERANCE * usual[name])
    .map(([name, [excess, format]]) => {
      const message = `${format(work[name])} instead of at most ${format(TOLERANCE * usual[name])}`;
      return new Failure(`${subject} ${excess}: ${label}`, message);
    });
}

/**
 * Each returns the failures of a request that has done this work.
 * @type {Record<string, (label: string, work: Work, demand: Demand, database: Database) => Failure[]>}
 */
export const WORK_RULES = {
  small: (label, work, demand, database) => excesses("a small request", label, work, usualWork(demand, database)),

  /** It may have to read any amount to learn that it does not fit. It has no use for the memory that it would free. */
  refused: (label, work, demand, database) =>
    excesses("a refused request", label, work, { ...usualWork(demand, database), bytesRead: Infinity }),

  /**
   * `work` is the mean of short writes to many medium collections in turn, whose roots fit in memory. It does not depend on
   * their size: a write reads at most an index page and a leaf, and shares its new leaf with others.
   */
  inTurn(label, work, { bytes }) {
    const values = 1 / WRITES_PER_LEAF;
    const bytesStored = (1 + CATCH_UP) * bytes + LEAF_BYTES;
    const usual = { bytesRead: 2 * LEAF_BYTES, bytesStored, valuesStored: values, deletions: 2 * values };
    return excesses("a write in turn", label, work, usual);
  },

  /** `work` includes open(), which reads the manifest, the log, and the chunks that its replay needs. It writes nothing. */
  wakeUp(label, work, demand, database) {
    const usual = usualWork(demand, database);
    const opening = MANIFEST_BYTES + LOG_BYTES + (MAX_LOADED_CHUNKS - 1) * CHUNK_LOAD_BYTES;
    return excesses("a wake-up", label, work, { ...usual, bytesRead: usual.bytesRead + opening });
  },
};
