// The table of an object's revoked scoped tokens. It is created by the first revocation.
import { obsoleteBefore, type Revocation, type RevocationStore } from "../../http/scoped/revocation.js";
import type { ObjectStorage } from "../../storage/durable-object.js";

const EXISTS = "SELECT 1 FROM sqlite_master WHERE name = 'cachelet_revocations'";
const CREATE =
  "CREATE TABLE IF NOT EXISTS cachelet_revocations (user TEXT PRIMARY KEY, until INTEGER NOT NULL) WITHOUT ROWID";
const UPSERT = "INSERT INTO cachelet_revocations VALUES (?1, ?2) ON CONFLICT DO UPDATE SET until = ?2 WHERE until < ?2";

/** Deleting obsolete rows reads the whole table. The row of the empty user has the time when that was last done. */
const SWEEP_INTERVAL_MS = 3_600_000;
const LAST_SWEEP = "";

export class RevocationTable implements RevocationStore {
  readonly #storage: ObjectStorage;

  constructor(storage: ObjectStorage) {
    this.#storage = storage;
  }

  revokedUntil(user: string): number {
    return Number(this.#select("WHERE user = ?", user)[0]?.[1] ?? 0);
  }

  /** The revocations that still matter. */
  list(): Revocation[] {
    return this.#select("WHERE user != ? AND until >= ?", LAST_SWEEP, obsoleteBefore());
  }

  add(revocation: Revocation): void {
    this.addAll([revocation]);
  }

  addAll(revocations: readonly Revocation[]): void {
    if (revocations.length === 0) return;
    this.#query(CREATE);
    if (Date.now() - this.revokedUntil(LAST_SWEEP) >= SWEEP_INTERVAL_MS) {
      this.#query("DELETE FROM cachelet_revocations WHERE until < ?", obsoleteBefore());
      this.#query(UPSERT, LAST_SWEEP, Date.now());
    }
    for (const revocation of revocations) this.#query(UPSERT, ...revocation);
  }

  #select(condition: string, ...bindings: unknown[]): Revocation[] {
    if (this.#query(EXISTS).length === 0) return [];
    const rows = this.#query(`SELECT * FROM cachelet_revocations ${condition}`, ...bindings);
    return rows.map((row) => [row["user"] as string, row["until"] as number]);
  }

  #query(query: string, ...bindings: unknown[]): Record<string, unknown>[] {
    return this.#storage.sql.exec(query, ...bindings).toArray();
  }
}
