// Reads the keys and function libraries of any server or client, with SCAN, DUMP and FUNCTION LIST.
import { ReplyError } from "../errors/index.js";
import { isBytes } from "../resp/bytes.js";
import type { Arg, Reply } from "../resp/codec.js";
import { readText } from "../resp/text.js";

/** A key with its DUMP payload. `expireAt` is in milliseconds since 1970, or "0" for no expiration. */
export interface Item {
  db: number;
  key: Uint8Array;
  expireAt: string;
  payload: Uint8Array;
}

export type Batches = AsyncIterable<Item[]> | Iterable<Item[]>;

/** The source code of function libraries, by name. */
export type Libraries = Map<string, Uint8Array>;

/** Runs commands in database `db`. Strings in the replies are bytes, and errors are among the replies. */
export interface Runner {
  run(db: number, commands: readonly Arg[][]): Promise<Reply[]>;
}

/** Data could not be copied completely. */
export class TransferError extends Error {
  override readonly name = "TransferError";
}

/** The size of a batch. A single value may exceed the number of bytes. */
export const BATCH_KEYS = 500;
export const BATCH_BYTES = 4 << 20;

export const textOf = (reply: Reply | undefined): string =>
  isBytes(reply) ? readText(reply, 0, reply.length) : String(reply);

/** Names a key in a message. */
export const describeKey = ({ db, key }: Pick<Item, "db" | "key">): string =>
  `key ${JSON.stringify(textOf(key.subarray(0, 128)))} of database ${db}`;

/** Runs one command, and throws if the reply is an error. */
export async function ask(runner: Runner, db: number, ...args: Arg[]): Promise<Reply> {
  const [reply] = await runner.run(db, [args]);
  if (reply instanceof ReplyError) throw new TransferError(`${args[0]}: ${reply.message}`, { cause: reply });
  return reply!;
}

/** The number of keys in each database that an INFO reply lists. */
export function keyspaceOf(info: Reply): Map<number, number> {
  const lines = textOf(info).matchAll(/^db(\d+):keys=(\d+)/gm);
  return new Map(Array.from(lines, ([, db, keys]) => [Number(db), Number(keys)]));
}

/** The number of keys by database, always including 0. A sharded client's INFO describes one shard, but DBSIZE covers all. */
export async function countKeys(runner: Runner): Promise<Map<number, number>> {
  const listed = keyspaceOf(await ask(runner, 0, "INFO", "keyspace"));
  listed.delete(0);
  return new Map([[0, Number(await ask(runner, 0, "DBSIZE"))], ...listed]);
}

/** V8 limits a Set to 2^24 entries. */
const MAX_SET_SIZE = 2 ** 23;
const MAX_CALL_ARGUMENTS = 4096;

/** The keys that have been exported. SCAN may repeat a key, and Redis refuses a file that does. */
export class SeenKeys {
  readonly #sets = [new Set<string>()];

  has(db: number, key: Uint8Array): boolean {
    return this.#has(nameOf(db, key));
  }

  /** Returns false if the key was added before. */
  add(db: number, key: Uint8Array): boolean {
    const name = nameOf(db, key);
    if (this.#has(name)) return false;
    if (this.#sets[0]!.size >= MAX_SET_SIZE) this.#sets.unshift(new Set());
    this.#sets[0]!.add(name);
    return true;
  }

  #has(name: string): boolean {
    return this.#sets.some((set) => set.has(name));
  }
}

function nameOf(db: number, key: Uint8Array): string {
  const parts = [String(db), ":"];
  for (let at = 0; at < key.length; at += MAX_CALL_ARGUMENTS)
    parts.push(Reflect.apply(String.fromCharCode, undefined, key.subarray(at, at + MAX_CALL_ARGUMENTS)) as string);
  return parts.join("");
}

export interface ScanOptions {
  seen?: SeenKeys;
  /** Selects the keys to read. */
  accepts?(key: Uint8Array): boolean;
  /** Returns true to skip a key that could not be read, instead of failing. */
  skips?(error: ReplyError): boolean;
}

/** Yields every key that exists throughout the scan exactly once. Keys written meanwhile may or may not be included. */
export async function* scanKeys(runner: Runner, options: ScanOptions = {}): AsyncGenerator<Item[]> {
  const { seen = new SeenKeys(), accepts = () => true, skips } = options;
  const reader = new ValueReader(runner, skips);
  for (const db of (await countKeys(runner)).keys()) {
    let cursor = "0";
    do {
      const [next, keys] = (await ask(runner, db, "SCAN", cursor, "COUNT", BATCH_KEYS)) as [Reply, Uint8Array[]];
      const wanted = keys.filter((key) => accepts(key) && !seen.has(db, key));
      for await (const items of reader.read(db, wanted)) yield items.filter(({ key }) => seen.add(db, key));
      cursor = textOf(next);
    } while (cursor !== "0");
  }
}

/** Fetches values in batches, whose length adapts to the size of the previous values. */
class ValueReader {
  #batchLength = 16;
  /** Servers before 7.0 only have PTTL. */
  #expiryCommand = "PEXPIRETIME";

  constructor(
    readonly runner: Runner,
    readonly skips: ScanOptions["skips"],
  ) {}

  async *read(db: number, keys: readonly Uint8Array[]): AsyncGenerator<Item[]> {
    for (let at = 0; at < keys.length;) {
      const batch = keys.slice(at, at + this.#batchLength);
      const items = await this.#fetch(db, batch);
      yield items;
      at += batch.length;
      const bytes = items.reduce((sum, { payload }) => sum + payload.length, 1);
      const fitting = Math.floor((BATCH_BYTES * batch.length) / bytes);
      this.#batchLength = Math.max(1, Math.min(BATCH_KEYS, 4 * this.#batchLength, fitting));
    }
  }

  async #fetch(db: number, keys: readonly Uint8Array[]): Promise<Item[]> {
    const commands = keys.flatMap((key) => ["DUMP", this.#expiryCommand].map((name) => [name, key]));
    const replies = await this.runner.run(db, commands);
    const isRelative = this.#expiryCommand === "PTTL";
    if (!isRelative && replies[1] instanceof ReplyError && /^(?:ERR unknown|NOPERM)/.test(replies[1].message)) {
      this.#expiryCommand = "PTTL";
      return this.#fetch(db, keys);
    }
    const now = isRelative ? BigInt(Date.now()) : 0n;
    return keys.flatMap((key, at) => {
      const [payload, expiry] = [replies[2 * at], replies[2 * at + 1]];
      const error = [payload, expiry].find((reply) => reply instanceof ReplyError);
      if (error && !this.skips?.(error)) throw new TransferError(`${describeKey({ db, key })}: ${error.message}`);
      if (error || !isBytes(payload) || expiry === -2) return [];
      return [{ db, key, payload, expireAt: expiry === -1 ? "0" : String(now + BigInt(expiry as number)) }];
    });
  }
}

export const LIST_LIBRARIES = ["FUNCTION", "LIST", "WITHCODE"];

/** Adds the libraries in a reply to {@link LIST_LIBRARIES}, in RESP2 or RESP3. A file can hold only one version of each. */
export function addLibraries(libraries: Libraries, reply: Reply): Libraries {
  for (const library of reply as Reply[]) {
    const field = (name: string) =>
      Array.isArray(library)
        ? library[library.findIndex((item, at) => at % 2 === 0 && textOf(item) === name) + 1]
        : (library as Record<string, Reply>)[name];
    const [name, code] = [textOf(field("library_name")), field("library_code") as Uint8Array];
    const known = libraries.get(name) ?? code;
    if (known.length !== code.length || known.some((byte, at) => byte !== code[at]))
      throw new TransferError(
        `the masters have different versions of function library "${name}". Load one version on all of them with FUNCTION LOAD REPLACE`,
      );
    libraries.set(name, code);
  }
  return libraries;
}
