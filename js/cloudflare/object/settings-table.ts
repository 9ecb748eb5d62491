// The table that holds an object's settings. It is created by the first write, so an unused object stores nothing.
//
//   kind        name               value                       class_value
//   parameter   maxmemory          16777216                    the class's value at the time, or NULL
//   user        ann                on #<SHA-256> ~* +@all      the constructor's rules for it, or for `default`
//                                  or empty, if deleted        the hash of the class's requirepass
//   alarm       application        the time, or Infinity       NULL
//   replica     backoff            the engine's state          NULL
//   hotkeys     session            a BLOB from the engine      NULL
//   backup      status             JSON, see backup/status.ts  NULL
//
// Each row also has the version of its format.
import { StorageError } from "../../errors/index.js";
import type { ObjectStorage } from "../../storage/durable-object.js";
import { afterRollback } from "./transactions.js";

/** Raise it for rows that this release would misread, or must not ignore. */
const VERSION = 1;

const EXISTS = "SELECT 1 FROM sqlite_master WHERE name = 'cachelet_settings'";

const CREATE = `CREATE TABLE IF NOT EXISTS cachelet_settings (
  kind TEXT, name TEXT, value TEXT NOT NULL, class_value TEXT, version INTEGER NOT NULL, PRIMARY KEY (kind, name)
) WITHOUT ROWID`;

/**
 * Rows written are billed, so an unchanged row is left alone. With VALUES in place of SELECT, a full database would restart
 * the object: see object-table.ts.
 */
const UPSERT = `INSERT INTO cachelet_settings (kind, name, value, class_value, version) SELECT ?1, ?2, ?3, ?4, ${VERSION} WHERE true
  ON CONFLICT DO UPDATE SET value = ?3, class_value = ?4 WHERE value IS NOT ?3 OR class_value IS NOT ?4`;

export interface SettingRow<Value = string> {
  readonly kind: "parameter" | "user" | "alarm" | "replica" | "hotkeys" | "backup";
  readonly name: string;
  readonly value: Value;
  readonly classValue: string | null;
}

export class SettingsTable {
  readonly #storage: ObjectStorage;

  constructor(storage: ObjectStorage) {
    this.#storage = storage;
  }

  /** Returns all rows, or those of one kind. Throws if a newer release wrote any of them. */
  read(kind?: SettingRow["kind"]): SettingRow[] {
    if (!this.exists()) return [];
    const select = "SELECT * FROM cachelet_settings";
    return (kind ? this.#query(`${select} WHERE kind = ?`, kind) : this.#query(select)).map((row) => {
      if (Number(row["version"]) > VERSION) {
        throw new StorageError(
          `this object's settings have version ${row["version"]}, but this Cachelet release supports only version ${VERSION}. Nothing was changed. Deploy the newer release`,
        );
      }
      return { ...row, classValue: row["class_value"] } as SettingRow;
    });
  }

  put({ kind, name, value, classValue }: SettingRow<string | Uint8Array>): void {
    if (!this.exists()) this.#query(CREATE);
    this.#query(UPSERT, kind, name, value, classValue);
  }

  delete(kind: SettingRow["kind"], name: string): void {
    if (this.exists()) this.#query("DELETE FROM cachelet_settings WHERE kind = ? AND name = ?", kind, name);
  }

  /** Runs `work`, and undoes its writes if it throws. */
  atomically(work: () => void): void {
    this.#storage.transactionSync(work);
  }

  /** Calls `repair` after a transaction of the application that may have undone some of the counted writes. */
  afterRollback(countWrites: () => number, repair: () => unknown): void {
    afterRollback(this.#storage, countWrites, repair);
  }

  exists(): boolean {
    return this.#query(EXISTS).length > 0;
  }

  #query(query: string, ...bindings: unknown[]): Record<string, unknown>[] {
    return this.#storage.sql.exec(query, ...bindings).toArray();
  }
}
