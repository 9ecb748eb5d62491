// The SQLite table in which a Durable Object keeps the values of `maxstorage`.
//
// A row is one part of a value, and its rowid is the value's ID times 4,096 plus the number of the part. There is no other
// index, because Cloudflare bills a row for each entry of one. The table is created by the first write.
import type { ValueStore } from "../adapter.js";
import type { Row, Sql } from "./object-table.js";

/** The most parts of a value. */
const PARTS = 4_096;

export class ValueTable implements ValueStore {
  readonly #sql: Sql;
  readonly #guard: <T>(work: () => T) => T;

  /** `guard` checks that the store is open, and converts SQLite's errors. */
  constructor(sql: Sql, guard: <T>(work: () => T) => T) {
    this.#sql = sql;
    this.#guard = guard;
  }

  /** Returns undefined if the table does not exist. */
  #query(query: string, ...bindings: unknown[]): Row[] | undefined {
    return this.#guard(() => {
      try {
        return this.#sql.exec(query, ...bindings).toArray();
      } catch (error) {
        if (/no such table/.test(String(error))) return undefined;
        throw error;
      }
    });
  }

  put(id: number, part: number, bytes: Uint8Array): void {
    const insert = () => this.#query("INSERT OR REPLACE INTO cachelet_values VALUES (?, ?)", id * PARTS + part, bytes);
    if (insert()) return;
    this.#query("CREATE TABLE cachelet_values (id INTEGER PRIMARY KEY, bytes BLOB)");
    insert();
  }

  get(id: number, part: number): Uint8Array | undefined {
    const [row] = this.#query("SELECT bytes FROM cachelet_values WHERE id = ?", id * PARTS + part) ?? [];
    return row && new Uint8Array(row["bytes"] as ArrayBuffer);
  }

  delete(id: number): void {
    this.#query("DELETE FROM cachelet_values WHERE id >= ? AND id < ?", id * PARTS, (id + 1) * PARTS);
  }

  list(first: number, limit: number): number[] {
    const query = `SELECT id FROM cachelet_values WHERE id >= ? AND id % ${PARTS} = 0 ORDER BY id LIMIT ?`;
    return (this.#query(query, first * PARTS, limit) ?? []).map((row) => (row["id"] as number) / PARTS);
  }

  last(): number {
    const [row] = this.#query("SELECT max(id) AS id FROM cachelet_values") ?? [];
    return Math.floor(((row?.["id"] as number | null) ?? 0) / PARTS);
  }

  /** Rows are committed in order, together with the log's. */
  sync(): void {}

  clear(): void {
    this.#query("DROP TABLE IF EXISTS cachelet_values");
  }
}
