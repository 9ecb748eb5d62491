// Lists the keys and function libraries of any server or client, with SCAN and FUNCTION LIST.
import type { Reply } from "../resp/codec.js";
import { ask, BATCH_KEYS, type Item, type Libraries, type Runner, textOf, TransferError } from "./items.js";
import { PartReader, type ReadOptions, type ValueReader, WholeReader } from "./values.js";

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

export async function totalKeys(masters: readonly Runner[]): Promise<number> {
  let total = 0;
  for (const master of masters) for (const keys of (await countKeys(master)).values()) total += keys;
  return total;
}

export async function infoOf(runner: Runner, section: string): Promise<Map<string, string>> {
  return parseInfo(textOf(await ask(runner, 0, "INFO", section)));
}

export function parseInfo(text: string): Map<string, string> {
  return new Map(Array.from(text.matchAll(/^(\w+):([^\r\n]*)/gm), ([, name, value]) => [name!, value!]));
}

/** V8 limits a Set to 2^24 entries. */
const MAX_SET_SIZE = 2 ** 23;
const MAX_CALL_ARGUMENTS = 4096;

/** The keys that have been exported. SCAN may repeat a key, and Redis refuses a file that does. */
export interface KeySet {
  has(db: number, key: Uint8Array): boolean;
  /** Returns false if the key was added before. */
  add(db: number, key: Uint8Array): boolean;
}

/** Holds the names in memory. */
export class SeenKeys implements KeySet {
  readonly #sets = [new Set<string>()];

  has(db: number, key: Uint8Array): boolean {
    return this.#has(nameOf(db, key));
  }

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

export interface ScanOptions extends ReadOptions {
  seen?: KeySet;
  /** Default: those that INFO lists. */
  databases?: readonly number[];
  /** Default: the reader that suits the server. */
  reader?: ValueReader;
  /** Selects the keys to read. */
  accepts?(key: Uint8Array): boolean;
  /** Lists the keys of a database. Default: {@link scanPages}. */
  pages?(db: number): AsyncIterable<Uint8Array[]>;
}

export async function* scanPages(runner: Runner, db: number): AsyncGenerator<Uint8Array[]> {
  let cursor = "0";
  do {
    const [next, keys] = (await ask(runner, db, "SCAN", cursor, "COUNT", BATCH_KEYS)) as [Reply, Uint8Array[]];
    yield keys;
    cursor = textOf(next);
  } while (cursor !== "0");
}

/**
 * Yields the keys of an in-process database that nobody writes to, so that SCAN repeats none. Each batch belongs to one
 * database. With `bufferBytes: 0`, a large value is read as it is consumed.
 */
export async function* readKeys(
  runner: Runner,
  options: ReadOptions,
  accepts: (key: Uint8Array) => boolean = () => true,
): AsyncGenerator<Item[]> {
  const reader = new PartReader(runner, options);
  for (const db of keyspaceOf(await ask(runner, 0, "INFO", "keyspace")).keys())
    for await (const keys of scanPages(runner, db)) yield* reader.read(db, keys.filter(accepts));
}

/** Yields every key that exists throughout the scan exactly once. Keys written meanwhile may or may not be included. */
export async function* scanKeys(runner: Runner, options: ScanOptions = {}): AsyncGenerator<Item[]> {
  const { seen = new SeenKeys(), accepts = () => true, pages = (db) => scanPages(runner, db) } = options;
  const reader = options.reader ?? new ((await isCachelet(runner)) ? PartReader : WholeReader)(runner, options);
  for (const db of options.databases ?? (await countKeys(runner)).keys()) {
    for await (const keys of pages(db)) {
      const wanted = keys.filter((key) => accepts(key) && !seen.has(db, key));
      for await (const items of reader.read(db, wanted)) yield items.filter(({ key }) => seen.add(db, key));
    }
  }
}

/** Whether a server is Cachelet, of any release. */
export const isCachelet = async (runner: Runner): Promise<boolean> =>
  /^cachelet_version:/m.test(textOf(await ask(runner, 0, "INFO", "server")));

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
