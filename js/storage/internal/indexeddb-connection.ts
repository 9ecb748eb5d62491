// Connections to an IndexedDB database and their transactions, as promises.
import { StorageError } from "../../errors/index.js";
import { FIRST_STALL_MS, watchStalls, withStallTimeout } from "../../timing/stalls.js";
import type { Query } from "./indexeddb-fence.js";

const OBJECTS = "objects";

/** Why the browser deleted a corrupt database, by name. It says so only once, possibly to a request that is late or fails. */
const unreportedDamage = new Map<string, string>();

export function failure(description: string, error: unknown): StorageError {
  if (error instanceof StorageError) return error;
  const { name, message } = (error ?? {}) as Partial<DOMException>;
  if (name === "QuotaExceededError") return new StorageError(`${description}: browser storage quota exceeded`, error);
  return new StorageError(`${description}: ${message || name || "the transaction was aborted"}`, error);
}

/** Why a write failed. Browsers have no error name for a full disk. */
export function refused(description: string, error: unknown): StorageError {
  const { name, message } = (error ?? {}) as Partial<DOMException>;
  if (name !== undefined && !["AbortError", "DataError", "UnknownError"].includes(name))
    return failure(description, error);
  return new StorageError(
    `${description}: write failed, possibly because the disk is full${message ? ` (${message})` : ""}`,
    error,
  );
}

/** The name of the browser's error. */
export const nameOf = (error: unknown): string | undefined =>
  ((error instanceof StorageError ? error.cause : error) as Error | undefined)?.name;

export const isOverQuota = (error: unknown): boolean => nameOf(error) === "QuotaExceededError";

/** Tries again for about a second, because Chromium aborts attempts to connect while it clears a site's data. */
export async function retrying<T>(attempt: () => Promise<T>): Promise<T> {
  for (let delay = 5; ; delay *= 2) {
    try {
      return await attempt();
    } catch (error) {
      if (delay > 500 || !["AbortError", "InvalidStateError", "UnknownError"].includes(nameOf(error) ?? ""))
        throw error;
      await new Promise((resume) => setTimeout(resume, delay));
    }
  }
}

/** Deletes a database. If that has to wait for another connection, this rejects, and the deletion stays queued. */
export function remove(name: string): Promise<unknown> {
  return new Promise((resolve, reject) => {
    const request = indexedDB.deleteDatabase(name);
    request.addEventListener("success", resolve);
    request.addEventListener("error", () => reject(request.error));
    request.addEventListener("blocked", () =>
      reject(new DOMException("another tab still has it open", "BlockedError")),
    );
  });
}

export type EndCause = "deleted" | "upgraded" | "closed" | "stalled";

export class Connection {
  /** Called when the connection has ended, except by {@link close}. */
  onEnd: ((cause: EndCause) => void) | undefined;
  readonly #db: IDBDatabase;
  /** Fails each transaction in progress. In Chromium, some never end by themselves if the connection does. */
  readonly #running = new Set<() => void>();

  constructor(db: IDBDatabase) {
    this.#db = db;
    db.addEventListener("versionchange", ({ newVersion }) => {
      db.close();
      this.onEnd?.(newVersion === null ? "deleted" : "upgraded");
    });
    db.addEventListener("close", () => this.#end("closed"));
  }

  #end(cause: EndCause): void {
    this.#db.close();
    this.onEnd?.(cause);
    for (const fail of this.#running) fail();
  }

  /**
   * Ends the connection if the browser has lost a transaction. Time alone does not show that, because a commit may be slow.
   * A transaction is lost if one that began later has finished, on a connection that is known to work.
   */
  async #probe(isRunning: () => boolean): Promise<void> {
    await drained(this.#db.name);
    // The events of different connections may arrive out of order.
    if (isRunning()) setTimeout(() => isRunning() && this.#end("stalled"), FIRST_STALL_MS);
  }

  /** Closes this connection, and resolves when all earlier transactions of any connection are over. */
  closeAfterOthers(): Promise<unknown> {
    return new Promise((resolve) => {
      try {
        const transaction = this.#db.transaction(OBJECTS, "readwrite", { durability: "relaxed" });
        for (const event of ["complete", "abort"]) transaction.addEventListener(event, resolve);
        // A transaction without requests need not wait for its turn.
        transaction.objectStore(OBJECTS).count("");
        transaction.commit();
      } finally {
        this.close();
      }
    });
  }

  /**
   * Runs a transaction, which begins before this returns. Its result must not depend on a large value, which may arrive later.
   * Rejects with the browser's error.
   * @param durability that of a write, or undefined for a read
   * @param waits whether the query makes further requests in callbacks. Such a transaction blocks all others while the page is frozen
   */
  run<T>(query: Query<T>, durability?: IDBTransactionDurability, waits = false): Promise<T> {
    return new Promise((resolve, reject) => {
      const transaction = this.#db.transaction(OBJECTS, durability ? "readwrite" : "readonly", {
        durability: durability ?? "default",
      });
      let failed: unknown;
      const stopWatching = watchStalls(() => void this.#probe(() => this.#running.has(fail)));
      const finish = () => (stopWatching(), this.#running.delete(fail));
      const fail = () => {
        finish();
        // Firefox does not give the transaction the error of a request that fails after commit().
        const cause = nameOf(failed) === "ConstraintError" ? failed : transaction.error;
        reject(cause ?? failed ?? new DOMException("the browser closed the connection", "AbortError"));
      };
      this.#running.add(fail);
      transaction.addEventListener("error", (event) => {
        const { error } = event.target as IDBRequest;
        failed ??= error;
        // Chromium fails the requests of a transaction that it is aborting in this way, which would replace the actual reason.
        if (error?.name === "InvalidStateError") event.preventDefault();
      });
      transaction.addEventListener("abort", fail);
      try {
        const result = query(transaction.objectStore(OBJECTS));
        transaction.addEventListener("complete", () => {
          // Firefox may commit the other requests after one has failed.
          if (failed) return fail();
          if (!finish()) return;
          try {
            resolve(result());
          } catch (error) {
            // Reading the result of a request throws if the browser has not delivered it.
            reject(error);
          }
        });
        if (!waits) transaction.commit();
      } catch (error) {
        reject(error);
        transaction.abort();
      }
    });
  }

  close(): void {
    this.#db.close();
  }
}

interface Opened {
  /** Undefined if the database does not exist and was not to be created. */
  connection?: Connection;
  isNew: boolean;
}

/** Opens a database, and reports its corruption if no earlier call has. */
export async function connect(name: string, create: boolean): Promise<Opened & { damage: string | undefined }> {
  const opened = await (create ? open(name, true) : reopen(name));
  const damage = unreportedDamage.get(name);
  unreportedDamage.delete(name);
  return { ...opened, damage };
}

/**
 * Opens a database that existed before. If the disk is full, Chromium may delete it in the attempt, without reporting
 * any loss. Looking again at once tells that from a later deletion by the user, which must not be undone.
 */
async function reopen(name: string): Promise<Opened> {
  try {
    return await open(name, false);
  } catch (error) {
    if (!isOverQuota(error) || !String(error).includes("full disk")) throw error;
    const opened = await retrying(() => open(name, false));
    if (opened.isNew) unreportedDamage.set(name, "the disk was full");
    return opened;
  }
}

/** Repeats a request that stalls. The first response to any of the requests counts, so a slow one is not wasted. */
function open(name: string, create: boolean): Promise<Opened> {
  let isOver = false;
  const { promise: response, resolve, reject } = Promise.withResolvers<Opened>();
  const accept = (opened: Opened) => {
    if (isOver) opened.connection?.close();
    isOver = true;
    resolve(opened);
  };
  // A late request must not bring back a database that has been deleted since.
  const request = () => requestOpen(name, () => create && !isOver, accept, reject);
  request();
  return withStallTimeout("open the database", response, request).finally(() => (isOver = true));
}

function requestOpen(
  name: string,
  mayCreate: () => boolean,
  resolve: (opened: Opened) => void,
  reject: (error: unknown) => void,
): void {
  let request: IDBOpenDBRequest;
  try {
    const factory = globalThis.indexedDB as IDBFactory | undefined;
    if (!factory) throw new StorageError("IndexedDB is not available in this environment");
    request = factory.open(name, 1);
  } catch (error) {
    return reject(error);
  }
  let isNew = false;
  let isAborted = false;
  request.addEventListener("upgradeneeded", (event) => {
    // Chromium reports this to the first database that is opened after it has deleted all those of an origin.
    const { dataLoss, dataLossMessage } = event as { dataLoss?: string; dataLossMessage?: string };
    if (dataLoss !== undefined && dataLoss !== "none") unreportedDamage.set(name, dataLossMessage || dataLoss);
    isNew = true;
    isAborted = !mayCreate();
    if (isAborted) request.transaction!.abort();
    else request.result.createObjectStore(OBJECTS);
  });
  request.addEventListener("blocked", () =>
    reject(new DOMException("another tab has an older version open. Close that tab", "BlockedError")),
  );
  request.addEventListener("error", (event) => {
    event.preventDefault();
    if (isAborted) resolve({ isNew });
    else reject(request.error);
  });
  request.addEventListener("success", () => {
    const db = request.result;
    if (db.objectStoreNames.contains(OBJECTS)) return resolve({ connection: new Connection(db), isNew });
    db.close();
    reject(new DOMException("the database was not created by Cachelet. Choose another name", "VersionError"));
  });
}

/** Resolves when the transactions that have begun on a database are over, or it cannot be reached. */
async function drained(name: string): Promise<void> {
  try {
    const { connection } = await reopen(name);
    await connection?.closeAfterOthers();
  } catch {
    // Reconnecting reports the error if it persists.
  }
}
