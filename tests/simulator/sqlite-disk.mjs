// A disk that runs the durableObject() adapter on real SQLite. As in workerd, the writes of an event form an implicit
// transaction, and an aborted object loses it. It crashes like the Disk of disk.mjs, but has no injected errors.
import initSqlJs from "sql.js";
import { built } from "../memory/support/build.mjs";
import { Failure } from "./failure.mjs";

const { durableObject } = await built("storage/durable-object.js");
// Release 0.3.0, which may be the subject, has no such state.
const { isolate = {} } = await built("storage/internal/space-limit.js").catch(() => ({}));
const { Database } = await initSqlJs();

const PAGE_BYTES = 4096;
const MAX_PAGES = 2 ** 30;

const blobBytes = (values) => values.reduce((sum, value) => sum + (value?.byteLength ?? 0), 0);
const toBinding = (value) => (value instanceof ArrayBuffer ? new Uint8Array(value) : value);
const toColumn = (value) => (value instanceof Uint8Array ? value.buffer : value);

export class SqliteDisk {
  /** The `ctx.storage` of the running instance. */
  objectStorage;
  /** Why the instance was aborted. It can run no statement until {@link restart}. */
  abortReason;
  /** True once the crash of {@link scheduleCrash} has happened. The process does not notice, but commits nothing. */
  remains;
  /** The totals of the adapter's statements, including those that were rolled back. */
  bytesRead = 0;
  bytesWritten = 0;
  rowsWritten = 0;
  refusals = 0;
  /** Wraps the synchronous part of each event. */
  enclose = (work) => work();
  #db = new Database();
  #writesUntilCrash = Infinity;
  #isCommitDeferred = false;

  constructor(t) {
    t.after(() => this.#db.close());
    // A seed must not depend on those before it.
    isolate.limit = undefined;
    this.#db.run(`PRAGMA page_size = ${PAGE_BYTES}; PRAGMA journal_mode = MEMORY; BEGIN`);
    this.storage = { description: "SQLite", open: (options) => this.#open(options) };
  }

  #open(options) {
    const sql = { exec: (query, ...bindings) => this.#exec(query, bindings) };
    Object.defineProperty(sql, "databaseSize", { get: () => this.usedBytes });
    this.objectStorage = { sql, transactionSync: (work) => this.#transactionSync(work) };
    return durableObject(this.objectStorage, { onRollback: (reason) => this.#abort(reason) }).open(options);
  }

  #abort(reason) {
    this.abortReason ??= reason;
    this.assertRunning();
  }

  assertRunning() {
    if (this.abortReason) throw new Failure("needless restart", this.abortReason);
  }

  #exec(query, bindings) {
    this.assertRunning();
    if (!query.startsWith("SELECT") && this.#writesUntilCrash-- === 0) this.remains = true;
    const { columns, values = [] } = this.#run(query, bindings.map(toBinding)) ?? {};
    const rowsWritten = /^(?:INSERT|REPLACE|UPDATE|DELETE)/.test(query) ? this.#db.getRowsModified() : 0;
    this.rowsWritten += rowsWritten;
    if (rowsWritten > 0) this.bytesWritten += blobBytes(bindings);
    this.bytesRead += blobBytes(values.flat());
    const rows = values.map((row) => Object.fromEntries(row.map((value, at) => [columns[at], toColumn(value)])));
    return { rowsWritten, toArray: () => rows, [Symbol.iterator]: () => rows.values() };
  }

  #run(query, bindings) {
    try {
      return this.#db.exec(query, bindings)[0];
    } catch (error) {
      if (this.#beginIfEnded()) this.#abort(`SQLite ended the transaction: ${error.message}, in ${query}`);
      const code = error.message.includes("is full") ? "SQLITE_FULL" : "SQLITE_ERROR";
      this.refusals += Number(code === "SQLITE_FULL");
      throw new Error(`${error.message}: ${code}`, { cause: error });
    }
  }

  /** sql.js lacks sqlite3_get_autocommit(), but BEGIN succeeds only outside a transaction. */
  #beginIfEnded() {
    try {
      this.#db.run("BEGIN");
      return true;
    } catch {
      return false;
    }
  }

  #transactionSync(work) {
    this.assertRunning();
    this.#db.run("SAVEPOINT nested");
    try {
      return work();
    } catch (error) {
      if (!this.abortReason) this.#db.run("ROLLBACK TO nested");
      throw error;
    } finally {
      if (!this.abortReason) this.#db.run("RELEASE nested");
    }
  }

  /** Runs work as an event of its own. Throws if the instance is aborted, because no reply leaves it then. */
  async event(simulation, work = () => {}) {
    await this.#endEvent(simulation);
    try {
      return await this.enclose(work);
    } finally {
      await this.#endEvent(simulation);
    }
  }

  async #endEvent(simulation) {
    await simulation.turn();
    this.assertRunning();
    this.commit();
  }

  commit() {
    if (!this.abortReason && !this.remains && !this.#isCommitDeferred) this.#db.run("COMMIT; BEGIN");
  }

  /** Undoes asynchronous work without notice to the adapter. Returns whether it had written any row. */
  async rollBack(work) {
    const { rowsWritten } = this;
    this.#isCommitDeferred = true;
    await work();
    this.#isCommitDeferred = false;
    this.#db.run("ROLLBACK; BEGIN");
    return this.rowsWritten > rowsWritten;
  }

  /** Crashes before the write that follows this many others. */
  scheduleCrash(writes) {
    this.commit();
    this.#writesUntilCrash = writes;
  }

  /** Ends a crash or an abort, and discards the uncommitted event. */
  restart() {
    this.#db.run("ROLLBACK; BEGIN");
    this.remains = this.abortReason = undefined;
    this.#writesUntilCrash = Infinity;
  }

  /** SQLite raises a limit that is below the size of its file to that size. */
  limitTo(bytes) {
    this.#db.run(`PRAGMA max_page_count = ${Math.min(Math.ceil(bytes / PAGE_BYTES), MAX_PAGES)}`);
  }

  #number(query) {
    return this.#db.exec(query)[0].values[0][0];
  }

  get usedBytes() {
    return (this.#number("PRAGMA page_count") - this.#number("PRAGMA freelist_count")) * PAGE_BYTES;
  }

  /** The total length of the objects whose names match a glob pattern. */
  objectBytes(pattern) {
    return this.#number(`SELECT total(length(bytes)) FROM cachelet WHERE name GLOB '${pattern}'`);
  }

  get valueBytes() {
    const hasTable = this.#number("SELECT count(*) FROM sqlite_master WHERE name = 'cachelet_values'") > 0;
    return hasTable ? this.#number("SELECT total(length(bytes)) FROM cachelet_values") : 0;
  }

  get valueSpace() {
    return this.valueBytes;
  }
}
