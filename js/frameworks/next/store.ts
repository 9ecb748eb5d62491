// Database access for the Next.js cache handlers: opening, timeouts, error reporting and batching.
import { asyncClientOf } from "../../cache/below.js";
import { Breaker, timeoutOf } from "../../cache/breaker.js";
import { requireClient, WrongClientError } from "../../client/require-client.js";
import { type Duration, milliseconds } from "../../errors/duration.js";
import { traitsOf } from "../../client/backend.js";
import { type OptionNames, warnOnce } from "../../errors/options.js";
import type { AsyncClient, Cachelet } from "../../index.js";
import type { Arg, Reply } from "../../resp/codec.js";

/** A database, or a function that opens it on first use. `next build` also loads the handlers. */
export type Database = Cachelet | AsyncClient | (() => Cachelet | AsyncClient | Promise<Cachelet | AsyncClient>);

/** Options of `cacheHandler()` and `directiveHandler()`. */
export interface NextCacheOptions {
  /** Key prefix. Give each site its own if several share a database. Default: `next:`. */
  prefix?: string;
  /** Maximum lifetime of an entry. Default: 30 days. */
  ttl?: Duration;
  /** How long to wait for the database before continuing without it. 0 disables the timeout. Default: 2 seconds. */
  timeout?: Duration;
  /** Receives errors of the database and the build output. Without it, the first error prints a warning. */
  onError?: (error: unknown) => void;
}

export const NEXT_OPTIONS: OptionNames<NextCacheOptions> = { prefix: 1, ttl: 1, timeout: 1, onError: 1 };

export type Command = [name: string, ...args: Arg[]];

const decoder = new TextDecoder();

/** Decodes a bulk string. A null reply becomes the empty string. */
export const text = (reply: Reply | undefined): string =>
  reply instanceof Uint8Array ? decoder.decode(reply) : String(reply ?? "");

/** Runs commands in one round trip, without the client-side cache. Their keys may be in any hash slots. */
export async function send(db: AsyncClient, commands: readonly Command[]): Promise<Reply[]> {
  if (commands.length === 0) return [];
  const pipeline = db.binary().pipeline();
  for (const command of commands) pipeline.call(...command);
  return (await pipeline.exec())!;
}

/** Runs reads in at most one round trip. A client-side cache is used if there is one, which requires single commands. */
export function read(db: AsyncClient, commands: readonly Command[]): Promise<Reply[]> {
  if (!traitsOf(db).isCached) return send(db, commands);
  const binary = db.binary();
  return Promise.all(commands.map((command) => binary.call(...command)));
}

export type Report = (error: unknown) => void;

/** Returns a function that passes errors to `onError`, or warns once. It never throws, because that would fail the page. */
export function reporter(onError: NextCacheOptions["onError"]): Report {
  let hasWarned = false;
  return (error) => {
    try {
      if (onError) return void onError(error);
    } catch (thrown) {
      return warnOnce(`the onError callback of the Next.js cache threw ${thrown}`);
    }
    if (!hasWarned) warnOnce(`the Next.js cache failed with ${error}. Pass onError to receive every error`);
    hasWarned = true;
  };
}

/** A database that a site can do without. */
export class Store {
  readonly prefix: string;
  /** Maximum lifetime of an entry, in milliseconds. */
  readonly ttl: number;
  readonly report: Report;
  readonly #caller: string;
  readonly #database: Database;
  readonly #breaker: Breaker;
  #opened: Promise<AsyncClient> | undefined;

  constructor(database: Database, options: NextCacheOptions, caller = "cacheHandler") {
    if (typeof database !== "function" && !(database instanceof Promise)) requireClient(caller, database);
    this.#caller = caller;
    this.prefix = options.prefix ?? "next:";
    this.ttl = milliseconds(options.ttl ?? "30d", "ttl");
    if (this.ttl === Infinity || this.ttl === 0)
      throw new RangeError(`ttl must be finite and greater than 0 so that unused entries expire, got ${this.ttl}`);
    this.#database = database;
    this.report = reporter(options.onError);
    // The store stands for the database, because opening the client is part of a request.
    this.#breaker = new Breaker(this, timeoutOf(options.timeout));
  }

  #open(): Promise<AsyncClient> {
    if (this.#opened) return this.#opened;
    const opening = (async () => {
      const db = await (typeof this.#database === "function" ? this.#database() : this.#database);
      return asyncClientOf(requireClient(this.#caller, db));
    })();
    this.#opened = opening;
    // The next request tries again.
    opening.catch(() => (this.#opened = undefined));
    return opening;
  }

  /** Runs a request that may be skipped. If it fails, the error is reported and the result is undefined. */
  async attempt<T>(request: (db: AsyncClient) => Promise<T>): Promise<T | undefined> {
    try {
      return await this.#breaker.run(() => this.#open().then(request));
    } catch (error) {
      if (error instanceof WrongClientError) throw error;
      this.report(error);
      return undefined;
    }
  }

  /** Runs a request even while the circuit is open, and rejects if it fails. */
  force<T>(request: (db: AsyncClient) => Promise<T>): Promise<T> {
    return this.#breaker.force(() => this.#open().then(request));
  }
}
