// The table of an object's history, with one row for each hour in which it was used. It is created by the first write.
//
// A row also has the totals up to its hour, so one row written updates both, and the totals outlive the older rows.
import type { ObjectStorage } from "../../storage/durable-object.js";
import type { Counts, Hour } from "../history-format.js";

const CREATE = `CREATE TABLE cachelet_history (
  start INTEGER PRIMARY KEY, hits INTEGER, misses INTEGER, evictions INTEGER, keys INTEGER, bytes INTEGER,
  total_hits INTEGER, total_misses INTEGER, total_evictions INTEGER
)`;

/** With VALUES, a full database would roll back the whole turn and restart the object. See object-table.ts. */
const PUT = "INSERT OR REPLACE INTO cachelet_history SELECT ?, ?, ?, ?, ?, ?, ?, ?, ?";

/** The newest row before a time. It has the size with which the following hours begin. */
const LAST_BEFORE = "(SELECT max(start) FROM cachelet_history WHERE start < ?)";

export interface HourRow extends Hour {
  readonly totals: Counts;
}

type Columns = Hour & Record<`total_${keyof Counts}`, number>;

const isMissingTable = (error: unknown): boolean => /no such table/.test(String(error));

export class HistoryTable {
  readonly #storage: ObjectStorage;

  constructor(storage: ObjectStorage) {
    this.#storage = storage;
  }

  newest(): HourRow | undefined {
    return this.#select("ORDER BY start DESC LIMIT 1")[0];
  }

  /** The rows from `start` on, after the last earlier one. */
  since(start: number): HourRow[] {
    return this.#select(`WHERE start >= coalesce(${LAST_BEFORE}, 0) ORDER BY start`, start);
  }

  put({ start, hits, misses, evictions, keys, bytes, totals }: HourRow): void {
    const values = [start, hits, misses, evictions, keys, bytes, totals.hits, totals.misses, totals.evictions];
    try {
      this.#query(PUT, ...values);
    } catch (error) {
      if (!isMissingTable(error)) throw error;
      this.#query(CREATE);
      this.#query(PUT, ...values);
    }
  }

  /** Deletes the rows that {@link since} omits. */
  retainSince(start: number): void {
    this.#query(`DELETE FROM cachelet_history WHERE start < ${LAST_BEFORE}`, start);
  }

  #select(clauses: string, ...bindings: number[]): HourRow[] {
    try {
      return this.#query(`SELECT * FROM cachelet_history ${clauses}`, ...bindings).map(
        ({ total_hits: hits, total_misses: misses, total_evictions: evictions, ...hour }) => ({
          ...hour,
          totals: { hits, misses, evictions },
        }),
      );
    } catch (error) {
      if (isMissingTable(error)) return [];
      throw error;
    }
  }

  #query(query: string, ...bindings: number[]): Columns[] {
    return this.#storage.sql.exec(query, ...bindings).toArray() as unknown as Columns[];
  }
}
