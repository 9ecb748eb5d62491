// The SQLite table of a Durable Object's store, in which an object is a sequence of rows.
//
// SQLite reads a whole row for each comparison in a WITHOUT ROWID table, and Cloudflare bills a row for each entry of an
// index. Rows are therefore found by rowid alone: each object owns a range of IDs, and a map from names to ranges is built
// on first use.
//
// Releases up to 05911d7 used a WITHOUT ROWID table with the key (name, part). It is read as it is, and converted by the
// first write. Those releases can still read the manifest of the new table, which makes them refuse the store.
//
// When a statement finds the database full, SQLite rolls back the whole transaction, and Cloudflare restarts the object. Only
// a statement that might change several rows has a journal of its own, and fails by itself. Writes therefore have two forms.

export type Row = Record<string, unknown>;

export interface Cursor {
  toArray(): Row[];
  readonly rowsWritten?: number;
}

export interface Sql {
  exec(query: string, ...bindings: unknown[]): Cursor;
}

/** The length of an object's range of IDs, and the number of ranges. Their product is a safe integer. */
const RANGE = 2 ** 24;
const RANGES = 2 ** 28;

/** The longest row of {@link ObjectTable.pad}. */
const MAX_PADDING = 1 << 20;

const CREATE = "CREATE TABLE cachelet (id INTEGER PRIMARY KEY, name TEXT, part INTEGER, bytes BLOB)";

/** Bytes at the start of a row that, with its length, distinguish it from the row it replaced. They include a checksum. */
export const HEAD = 64;

interface Directory {
  layout: "absent" | "legacy" | "current";
  /** The first ID of each object. In the legacy layout, only the names matter. */
  readonly ids: Map<string, number>;
  readonly taken: Set<number>;
}

/** Runs a check on a row. It is false if the table's creation or conversion has been rolled back. */
function unlessRolledBack(check: () => boolean): boolean {
  try {
    return check();
  } catch (error) {
    if (/no such (table|column)/.test(String(error))) return false;
    throw error;
  }
}

export class ObjectTable {
  readonly #sql: Sql;
  readonly #survivesFull: boolean;
  #cached: Directory | undefined;

  constructor(sql: Sql, survivesFull: boolean) {
    this.#survivesFull = survivesFull;
    this.#sql = sql;
  }

  /** Forgets what it knows about the table, after a failed transaction or `deleteAll()`. */
  reset(): void {
    this.#cached = undefined;
  }

  get #directory(): Directory {
    return (this.#cached ??= this.#readDirectory());
  }

  #readDirectory(): Directory {
    const of = (layout: Directory["layout"], rows: Row[]): Directory => {
      const ids = new Map(rows.map((row) => [row["name"] as string, row["id"] as number]));
      return { layout, ids, taken: new Set(ids.values()) };
    };
    const [table] = this.#sql.exec("SELECT sql FROM sqlite_master WHERE name = 'cachelet'").toArray();
    if (!table) return of("absent", []);
    // The unary plus keeps SQLite from seeking in the legacy table's key, which would read its large rows.
    if (/WITHOUT ROWID/.test(table["sql"] as string))
      return of("legacy", this.#sql.exec("SELECT name FROM cachelet WHERE +part = 0").toArray());
    return of("current", this.#sql.exec("SELECT id, name FROM cachelet WHERE part = 0").toArray());
  }

  /** Whether the table exists, and needs no conversion. */
  get isCurrent(): boolean {
    return this.#directory.layout === "current";
  }

  names(): string[] {
    return [...this.#directory.ids.keys()].sort();
  }

  totalBytes(): number {
    if (this.#directory.layout === "absent") return 0;
    return this.#sql.exec("SELECT total(length(bytes)) AS bytes FROM cachelet").toArray()[0]!["bytes"] as number;
  }

  /** Selects from an object's rows, starting at a part. The rows are fetched on demand if the cursor is iterable. */
  select(columns: string, name: string, firstPart = 0, order = ""): Iterable<Row> {
    const { layout, ids } = this.#directory;
    if (!ids.has(name)) return [];
    const id = ids.get(name)!;
    const [where, ...bindings] =
      layout === "legacy"
        ? ["name = ? AND part >= ? ORDER BY part", name, firstPart]
        : ["id >= ? AND id < ? ORDER BY id", id + firstPart, id + RANGE];
    const cursor = this.#sql.exec(`SELECT ${columns} FROM cachelet WHERE ${where} ${order}`, ...bindings);
    return Symbol.iterator in cursor ? (cursor as Iterable<Row>) : cursor.toArray();
  }

  /** Whether a row that was written is still there. `start` has at least its first {@link HEAD} bytes. */
  has(name: string, part: number, length: number, start: Uint8Array): boolean {
    const head = start.subarray(0, HEAD);
    const query = `SELECT 1 FROM cachelet WHERE id = ? AND length(bytes) = ? AND hex(substr(bytes, 1, ${HEAD})) = hex(?)`;
    const id = this.#directory.ids.get(name);
    return (
      id !== undefined && unlessRolledBack(() => this.#sql.exec(query, id + part, length, head).toArray().length > 0)
    );
  }

  /** Whether a row that was deleted is still missing. */
  lacks(id: number): boolean {
    return unlessRolledBack(() => this.#sql.exec("SELECT 1 FROM cachelet WHERE id = ?", id).toArray().length === 0);
  }

  /** Replaces a row if it has the expected length, in a single statement. Returns whether it did. */
  extend(name: string, part: number, expected: number, bytes: Uint8Array): boolean {
    const query = this.#survivesFull
      ? "UPDATE cachelet SET bytes = ?1 WHERE id BETWEEN ?2 AND ?2 AND length(bytes) = ?3"
      : "UPDATE cachelet SET bytes = ? WHERE id = ? AND length(bytes) = ?";
    return unlessRolledBack(() => {
      const cursor = this.#sql.exec(query, bytes, this.#directory.ids.get(name)! + part, expected);
      return Boolean(cursor.rowsWritten ?? this.#sql.exec("SELECT changes() AS count").toArray()[0]!["count"]);
    });
  }

  /** Starts a write transaction without writing a row. */
  beginWriting(): void {
    if (this.#directory.layout === "absent") this.prepare();
    else this.#sql.exec("DELETE FROM cachelet WHERE 0");
  }

  /** Creates or converts the table. It must precede the methods below, in their transaction. */
  prepare(): void {
    const directory = this.#directory;
    if (directory.layout === "absent") this.#sql.exec(CREATE);
    if (directory.layout === "legacy") {
      const names = this.names();
      directory.ids.clear();
      this.#sql.exec("ALTER TABLE cachelet RENAME TO cachelet_legacy");
      this.#sql.exec(CREATE);
      const copy = "INSERT INTO cachelet SELECT ? + part, name, part, bytes FROM cachelet_legacy WHERE name = ?";
      for (const name of names) this.#sql.exec(copy, this.#allocate(name), name);
      this.#sql.exec("DROP TABLE cachelet_legacy");
    }
    directory.layout = "current";
  }

  /** Writes a row, and creates the object if it does not exist. */
  put(name: string, part: number, bytes: Uint8Array): void {
    if (part >= RANGE) throw new RangeError(`${name} has too many rows`);
    const id = this.#directory.ids.get(name) ?? this.#allocate(name);
    const query = this.#survivesFull
      ? "INSERT OR REPLACE INTO cachelet SELECT ?, ?, ?, ?"
      : "INSERT OR REPLACE INTO cachelet VALUES (?, ?, ?, ?)";
    this.#sql.exec(query, id + part, name, part, bytes);
  }

  /** Takes up space with rows that belong to no object. The caller must roll them back. */
  pad(bytes: number): void {
    for (let left = bytes, id = -1; left > 0; left -= MAX_PADDING, id--)
      this.#sql.exec("INSERT INTO cachelet SELECT ?, NULL, NULL, zeroblob(?)", id, Math.min(left, MAX_PADDING));
  }

  /** Deletes an object's rows from a part on. From part 0, that deletes the object, and returns the ID that it had. */
  truncate(name: string, firstPart: number): number | undefined {
    const { ids, taken } = this.#directory;
    const id = ids.get(name);
    if (id === undefined) return undefined;
    this.#sql.exec("DELETE FROM cachelet WHERE id >= ? AND id < ?", id + firstPart, id + RANGE);
    if (firstPart > 0) return undefined;
    ids.delete(name);
    taken.delete(id);
    return id;
  }

  /** Chooses a range by the name's hash, so that an object whose deletion was rolled back is replaced, not duplicated. */
  #allocate(name: string): number {
    const { ids, taken } = this.#directory;
    let hash = 0;
    for (let at = 0; at < name.length; at++) hash = Math.imul(hash ^ name.charCodeAt(at), 0x01000193) >>> 0;
    while (taken.has((hash % RANGES) * RANGE)) hash++;
    const id = (hash % RANGES) * RANGE;
    this.#sql.exec("DELETE FROM cachelet WHERE id >= ? AND id < ?", id, id + RANGE);
    ids.set(name, id);
    taken.add(id);
    return id;
  }
}
