// A private session of an async client, on which an import or export selects databases and sends its batches.
import { traitsOf } from "../client/backend.js";
import { AsyncClient } from "../client/portable.js";
import { hookOf } from "../client/trace.js";
import { SESSIONS } from "../client/tracking-access.js";
import { ClosedError, ReplyError } from "../errors/index.js";
import type { Arg, Reply } from "../resp/codec.js";
import { infoOf } from "./dump.js";
import { BATCH_KEYS, type Target, TransferError } from "./items.js";

/** Requests may overlap only if they are for the same database. */
export class ClientSession implements Target {
  readonly name = "the database";
  readonly #client: AsyncClient<Uint8Array>;
  #selected: number | undefined;

  private constructor(client: AsyncClient<Uint8Array>) {
    this.#client = client;
  }

  static async open(caller: string, db: AsyncClient<unknown>): Promise<ClientSession> {
    const sessions = db[SESSIONS]();
    if (!sessions) throw new ClosedError("this client");
    const { database } = sessions.source;
    if (caller === "importRdb" && database > 0)
      throw new TypeError(
        `importRdb() puts each key in the database that the file names, not in the selected database ${database}. ` +
          "Use a client of database 0",
      );
    const { isServer, reads, isClusterProxy } = traitsOf(db);
    if (!isServer || reads || isClusterProxy?.()) return new ClientSession(db.client().binary());
    // With `client()`, the server would track every key that is read, for a client-side cache that nobody uses.
    const borrowed = await sessions.source.borrow?.();
    const client = borrowed ? new AsyncClient<Uint8Array>(borrowed, true).trace(hookOf(db)) : db.client().binary();
    const session = new ClientSession(client);
    try {
      if ((await infoOf(session, "cluster")).get("cluster_enabled") !== "1") return session;
      throw new TypeError(
        `${caller}() expects a client of a whole database, but this server is one node of a cluster. ` +
          "Use cachelet import and cachelet export, which connect to every node",
      );
    } catch (error) {
      await session.close();
      throw error;
    }
  }

  masters(): Promise<this[]> {
    return Promise.resolve([this]);
  }

  async run(db: number, commands: readonly Arg[][]): Promise<Reply[]> {
    if (db !== this.#selected) await this.#select(db);
    if (commands.length === 0) return [];
    const pipeline = this.#client.pipeline();
    for (const args of commands) pipeline.call(...args);
    return pipeline.exec({ keepErrors: true });
  }

  async #select(db: number): Promise<void> {
    await this.#client.call("SELECT", db).catch((error: unknown) => {
      if (!(error instanceof ReplyError)) throw error;
      throw new TransferError(`SELECT: ${error.message} (database ${db})`, { cause: error });
    });
    this.#selected = db;
  }

  /** Lists the keys of a database. Unlike a plain SCAN, the iterator starts over if another server has taken over. */
  async *pages(db: number): AsyncGenerator<Uint8Array[]> {
    await this.run(db, []);
    const keys: Uint8Array[] = [];
    for await (const key of this.#client.scanIterator({ count: BATCH_KEYS }))
      if (keys.push(key) === BATCH_KEYS) yield keys.splice(0);
    yield keys;
  }

  close(): Promise<void> {
    return this.#client.close();
  }
}
