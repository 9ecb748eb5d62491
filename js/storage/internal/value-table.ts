// The SQLite table in which a Durable Object keeps the values of `maxstorage`.
//
// A row is one part of a value, and its rowid is the value's ID times 4,096 plus the number of the part. There is no other
// index, because Cloudflare bills a row for each entry of one. The table is created by the first write.
import type { ValueStore } from "../adapter.js";
import type { Row, Sql } from "./object-table.js";
import type { RollbackGuard } from "./rollback-guard.js";

/** The most parts of a value. */
const PARTS = 4_096;

/** Checks that the store is open, and converts SQLite's errors. `bytes` is the size of the data that `work` writes. */
type Run = <T>(work: () => T, bytes?: number) => T;

export class ValueTable implements ValueStore {
  readonly #sql: Sql;
  readonly #guard: RollbackGuard;
  readonly #run: Run;

  constructor(sql: Sql, guard: RollbackGuard, run: Run) {
    this.#sql = sql;
    this.#guard = guard;
    this.#run = run;
  }

  /** Returns undefined if the table does not exist. */
  #query(query: string, ...bindings: (number | Uint8Array)[]): Row[] | undefined {
    const bytes = bindings.find((binding) => typeof binding !== "number");
    return this.#run(() => {
      try {
        return this.#sql.exec(query, ...bindings).toArray();
      } catch (error) {
        if (/no such table/.test(String(error))) return undefined;
        throw error;
      }
    }, bytes?.length);
  }

  #has(id: number): boolean {
    return Boolean(this.#query("SELECT 1 FROM cachelet_values WHERE id = ?", id * PARTS)?.length);
  }

  put(id: number, part: number, bytes: Uint8Array): void {
    this.#guard.check();
    // With SELECT, a full database fails only this statement: see object-table.ts.
    const insert = () => this.#query("INSERT OR REPLACE INTO cachelet_values SELECT ?, ?", id * PARTS + part, bytes);
    if (!insert()) {
      this.#query("CREATE TABLE cachelet_values (id INTEGER PRIMARY KEY, bytes BLOB)");
      insert();
    }
    this.#guard.wrote(id, () => this.#has(id));
  }

  get(id: number, part: number): Uint8Array | undefined {
    const [row] = this.#query("SELECT bytes FROM cachelet_values WHERE id = ?", id * PARTS + part) ?? [];
    if (!row) this.#guard.check();
    return row && new Uint8Array(row["bytes"] as ArrayBuffer);
  }

  delete(id: number): void {
    this.#guard.check();
    this.#query("DELETE FROM cachelet_values WHERE id >= ? AND id < ?", id * PARTS, (id + 1) * PARTS);
    this.#guard.deleted(
      (subject) => subject === id,
      () => !this.#has(id),
    );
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
    this.#guard.check();
    this.#query("DROP TABLE IF EXISTS cachelet_values");
    this.#guard.deleted(
      (subject) => typeof subject === "number",
      () => this.list(0, 1).length === 0,
    );
  }
}
