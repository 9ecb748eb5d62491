// Remembers the size at which a Durable Object's SQLite database was full, and tells whether more bytes fit.
//
// Cloudflare does not reveal its limit, and bills the rows of a probe. So a store probes only after a write has failed,
// and only beyond the size that is known to fit.
//
// The restart that follows such a failure discards all rows of its turn. The isolate's memory therefore carries the limit
// to the next instance, which stores it in a short row. That row outlasts hibernation.
import type { ObjectTable } from "./object-table.js";
import type { RedoLog } from "./redo-log.js";

/** Bounds on the largest size of the database. */
interface Limit {
  fits: number;
  readonly exceeds: number;
}

/** The name of the object that has the bounds, as two doubles. */
const NAME = "limit";

/** A failed write may have needed this much beyond twice its data, for SQLite's own pages. */
const MAX_OVERHEAD = 64 << 10;

const UNDO = new Error("the probe has fitted");

/**
 * The limit that last restarted an object of this isolate. All objects of an account have the same one, and a store that
 * takes over a wrong one only makes a few needless probes.
 */
export const isolate: { limit: Readonly<Limit> | undefined } = { limit: undefined };

export const isFullError = (error: unknown): boolean => /SQLITE_FULL/.test(String(error));

export class SpaceLimit {
  readonly #sql: RedoLog;
  readonly #table: ObjectTable;
  readonly #size: () => number;
  #limit: Limit | undefined;
  #stored: Limit | undefined;

  /** `size` returns the bytes that the database uses. */
  constructor(sql: RedoLog, table: ObjectTable, size: () => number) {
    this.#sql = sql;
    this.#table = table;
    this.#size = size;
  }

  /** Returns whether a limit is known from an earlier instance. */
  load(): boolean {
    const [row] = this.#table.select("bytes", NAME);
    if (row) {
      const [fits = 0, exceeds = 0] = new Float64Array(row["bytes"] as ArrayBuffer);
      this.#stored = { fits, exceeds };
    }
    const known = [this.#stored, isolate.limit].filter((limit) => limit && limit.exceeds > this.#size()) as Limit[];
    const [lowest] = known.sort((one, other) => one.fits - other.fits);
    this.#limit = lowest && { ...lowest };
    return lowest !== undefined;
  }

  /** Records that a write of `bytes` has just failed. */
  noteFull(bytes: number): void {
    const size = this.#size();
    this.#limit = { fits: size, exceeds: size + 2 * bytes + MAX_OVERHEAD };
  }

  /** Passes the limit to the next instance, because this one is about to restart. */
  handOver(): void {
    if (this.#limit) isolate.limit = { ...this.#limit };
  }

  /** Whether {@link hasSpace} is true without a probe. */
  isKnownToFit(bytes: number): boolean {
    return !this.#limit || !this.#table.isCurrent || this.#size() + bytes <= this.#limit.fits;
  }

  hasSpace(bytes: number): boolean {
    if (this.isKnownToFit(bytes)) return true;
    const size = this.#size() + bytes;
    if (!this.#probe(bytes)) {
      this.store();
      return false;
    }
    // Beyond the upper bound, the limit has been raised.
    if (size >= this.#limit!.exceeds) this.#limit = undefined;
    else this.#limit!.fits = size;
    return true;
  }

  #probe(bytes: number): boolean {
    try {
      this.#sql.transaction(() => {
        this.#table.pad(bytes);
        throw UNDO;
      });
    } catch (error) {
      if (error !== UNDO && !isFullError(error)) throw error;
      return error === UNDO;
    }
    return true;
  }

  /** Stores the limit unless the stored one agrees with it. If even that does not fit, the next call tries again. */
  store(): void {
    const limit = this.#limit;
    const stored = this.#stored;
    if (!limit || !this.#table.isCurrent) return;
    if (stored && stored.fits < limit.exceeds && limit.fits < stored.exceeds) return;
    try {
      this.#table.put(NAME, 0, new Uint8Array(new Float64Array([limit.fits, limit.exceeds]).buffer));
      this.#stored = { ...limit };
    } catch (error) {
      this.#table.reset();
      if (!isFullError(error)) throw error;
    }
  }

  /** Follows `deleteAll()`. */
  reset(): void {
    this.#stored = undefined;
  }
}
