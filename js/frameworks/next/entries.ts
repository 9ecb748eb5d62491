// Entries and tags of a Next.js site, for both cache handlers and for OpenNext.
//
// Keys, below one prefix:
//   BUILD:KEY    a rendered page or route. It belongs to one build, because it names that build's scripts
//   data:KEY     fetched data, images and "use cache" results, whose keys include the build where necessary
//   tag:TAG      a tag record: a hash with a random `id` that every revalidation replaces, and the times `dead`,
//                `stale` and `until`, which release 05911d7 also reads and writes
//   journal      the most recent revalidations: see journal.ts
//   build:BUILD  the tag versions of the build output: see build.ts
//
// An entry stores the version of each of its tag records. It is valid while they are unchanged, so a record that was
// evicted, or evicted and created again, invalidates it. No clock takes part in this comparison.
import { randomId } from "../../engine/chance.js";
import { literally } from "../../cache/below.js";
import { ReplyError } from "../../errors/index.js";
import type { AsyncClient } from "../../index.js";
import type { Reply } from "../../resp/codec.js";
import { type Freshness, Journal, worst } from "./journal.js";
import { type Command, read, send, type Store, text } from "./store.js";

/** The second argument of `revalidateTag()`: for how many seconds entries may still be served stale. */
export interface Durations {
  expire?: number;
}

/** The fields that validate an entry. Entries of release 05911d7 have none, and neither do images. */
export interface Stamp {
  /** The journal position at which rendering began. */
  position?: string | undefined;
  versions?: Map<string, string>;
}

/** When rendering began: a journal position or, if no lookup preceded it, a time. */
export type Start = { position: string } | { time: number };

/** A missing record has the empty `id`. */
export interface TagRecord {
  id: string;
  version: string;
  dead: number;
  stale: number;
  until: number;
}

/** Converts entries to bytes and back. `node:v8` has this interface, but Workers lack it. */
export interface Codec {
  serialize(entry: Stamp): Uint8Array;
  deserialize(bytes: Uint8Array): Stamp;
}

const FIELDS = ["id", "dead", "stale", "until"];

/** Records outlive the entries that were written with them by this much. */
const RECORD_MARGIN_MS = 60_000;

/** Limits of the search for traces of a lost journal. */
const SCAN_ROUNDS = 20;
const SCAN_COUNT = 1000;
const SAMPLE_SIZE = 20;

/** The tags in the headers of a cached response. */
export function tagsIn(headers: Record<string, unknown> | undefined): string[] {
  const tags = headers?.["x-next-cache-tags"];
  return typeof tags === "string" ? tags.split(",").filter(Boolean) : [];
}

export function recordOf(reply: Reply): TagRecord {
  const [id = "", dead, stale, until] = (reply as Reply[]).map(text);
  const version = `${id} ${dead} ${stale}`;
  return { id, version, dead: Number(dead), stale: Number(stale), until: until ? Number(until) : Infinity };
}

/** Compares by the clock. This finds revalidations by release 05911d7, which are not in the journal. */
export function byClock({ dead, stale, until }: TagRecord, time: number): Freshness {
  if (dead > time || (stale > time && until <= Date.now())) return "expired";
  return stale > time ? "stale" : "fresh";
}

export class Entries {
  readonly store: Store;
  readonly journal: Journal;
  readonly #codec: Codec;
  readonly #trustsJournal: boolean;

  /**
   * With `trustsJournal`, tag records decide only for entries that are older than the journal. That requires every
   * revalidation to be in the journal, which those of release 05911d7 are not.
   */
  constructor(store: Store, codec: Codec, { trustsJournal = false } = {}) {
    this.#trustsJournal = trustsJournal;
    this.store = store;
    this.#codec = codec;
    this.journal = new Journal(`${store.prefix}journal`, (db) => this.#wasUsed(db));
  }

  /** The lifetime of a tag record, in milliseconds. */
  get recordTtl(): number {
    return this.store.ttl + RECORD_MARGIN_MS;
  }

  /** The command that reads a tag record. Pass its reply to {@link recordOf}. */
  readRecord(tag: string): Command {
    return ["HMGET", this.#recordKey(tag), ...FIELDS];
  }

  /**
   * Reads an entry and validates it, in two round trips. `describe` returns its tags and its creation time.
   * `position` is the start of the render that may follow, and `renderedAt` that of the entry.
   */
  async get<T>(
    db: AsyncClient,
    key: string,
    describe: (entry: T) => { tags: readonly string[]; time: number },
  ): Promise<{ entry?: T; isStale?: boolean; renderedAt?: string | undefined; position: string | undefined }> {
    const { journal } = this;
    const [bytes, tail] = await read(db, [["GET", this.store.prefix + key], journal.tail()]);
    const stored = this.#decode(bytes!);
    if (!stored) {
      await journal.update(db, tail!);
      return { position: journal.position };
    }
    const { position: renderedAt, versions: _, ...entry } = stored;
    const { tags: listed, time } = describe(entry as T);
    const tags = [...new Set(listed)];
    // An entry that does not depend on the journal, such as an image, does not create it.
    const usesJournal = tags.length > 0 || stored.position !== undefined;
    const [records] = await Promise.all([
      read(
        db,
        tags.map((tag) => this.readRecord(tag)),
      ),
      usesJournal && journal.update(db, tail!),
    ]);
    const freshness = worst(tags.map((tag, at) => this.#judge(stored, time, tag, recordOf(records[at]!))));
    const position = usesJournal ? journal.position : undefined;
    if (freshness === "expired") return { position };
    return { entry: entry as T, isStale: freshness === "stale", renderedAt, position };
  }

  #judge({ position, versions }: Stamp, time: number, tag: string, record: TagRecord): Freshness {
    const { journal } = this;
    if (position === undefined)
      return journal.reaches(time) ? worst([journal.since(time, tag), byClock(record, time)]) : "expired";
    const logged = journal.after(position, tag);
    if (logged && this.#trustsJournal) return logged;
    const version = versions?.get(tag);
    if (version === undefined) return worst([logged ?? "expired", byClock(record, time)]);
    if (version === record.version) return logged ?? "fresh";
    return record.id && logged === "stale" ? "stale" : "expired";
  }

  /**
   * Creates the records of `tags` and returns the stamp for an entry whose rendering began at `start`. Returns
   * undefined if one of the tags, or of `alsoCheck`, has expired since then.
   */
  async stamp(
    db: AsyncClient,
    start: Start,
    tags: readonly string[],
    alsoCheck: readonly string[] = [],
  ): Promise<Stamp | undefined> {
    const { journal } = this;
    const records = await this.createRecords(db, tags);
    const versions = new Map<string, string>();
    if ("time" in start) {
      for (const [tag, record] of records) {
        if (worst([journal.since(start.time + 1, tag), byClock(record, start.time)]) !== "fresh") return undefined;
        versions.set(tag, record.version);
      }
      return { position: journal.position, versions };
    }
    const effectOn = (tag: string) => journal.after(start.position, tag) ?? "expired";
    if ([...tags, ...alsoCheck].some((tag) => effectOn(tag) === "expired")) return undefined;
    // A tag that became stale gets no version, so that readers look it up in the journal.
    for (const [tag, record] of records) if (effectOn(tag) === "fresh") versions.set(tag, record.version);
    return { position: start.position, versions };
  }

  /** Stores an entry for `seconds`, or for `ttl` if that is shorter. */
  async set(db: AsyncClient, key: string, entry: Stamp, seconds = Infinity): Promise<void> {
    const px = Math.ceil(Math.max(Math.min(seconds * 1000, this.store.ttl), 1));
    await db.set(this.store.prefix + key, this.#codec.serialize(entry), { px });
  }

  async delete(db: AsyncClient, key: string): Promise<void> {
    await db.del(this.store.prefix + key);
  }

  /**
   * Creates or renews tag records, reads them, and then updates the journal. A revalidation writes in the opposite
   * order, so it either shows in the journal now or changes the returned version later.
   */
  async createRecords(db: AsyncClient, listed: readonly string[]): Promise<Map<string, TagRecord>> {
    await this.ensureJournal(db);
    const tags = [...new Set(listed)];
    const replies = await send(
      db,
      tags.flatMap((tag): Command[] => [
        ["HSETNX", this.#recordKey(tag), "id", randomId()],
        ["PEXPIRE", this.#recordKey(tag), this.recordTtl],
        this.readRecord(tag),
      ]),
    );
    await this.journal.update(db, (await send(db, [this.journal.tail()]))[0]!);
    const records = new Map(tags.map((tag, at) => [tag, recordOf(replies[3 * at + 2]!)]));
    // A record can be evicted before it is read back. Its version must not match that of a missing record.
    for (const record of records.values()) if (!record.id) record.version = randomId();
    return records;
  }

  /** Invalidates the entries with these tags on all instances. With `isSplit`, each tag is an event of the journal. */
  async revalidate(db: AsyncClient, tags: readonly string[], durations?: Durations, isSplit = false): Promise<void> {
    const now = Date.now();
    const seconds = durations ? (durations.expire ?? Infinity) : 0;
    const until = Math.min(Math.ceil(now + seconds * 1000), Number.MAX_SAFE_INTEGER);
    const times = seconds > 0 ? ["stale", now, "until", until] : ["dead", now];
    await this.ensureJournal(db);
    const groups = isSplit ? tags.map((tag) => [tag]) : [tags];
    await this.journal.append(db, ...groups.map((tags) => ({ tags, ...(seconds > 0 && { staleUntil: until }) })));
    await send(
      db,
      tags.flatMap((tag): Command[] => [
        ["HSET", this.#recordKey(tag), "id", randomId(), ...times],
        ["PEXPIRE", this.#recordKey(tag), this.recordTtl],
      ]),
    );
  }

  #recordKey(tag: string): string {
    return `${this.store.prefix}tag:${tag}`;
  }

  /** Every write needs this first. In a new database, its keys would otherwise look like the traces of a lost journal. */
  async ensureJournal(db: AsyncClient): Promise<void> {
    await this.journal.update(db, (await read(db, [this.journal.tail()]))[0]!);
  }

  /** A value that cannot be decoded is a miss. */
  #decode(bytes: Reply): Stamp | undefined {
    try {
      return bytes ? this.#codec.deserialize(bytes as Uint8Array) : undefined;
    } catch (error) {
      this.store.report(error);
      return undefined;
    }
  }

  /** Whether a journal may have existed: the server has evicted keys, or has keys that were written along with one. */
  async #wasUsed(db: AsyncClient): Promise<boolean> {
    const { prefix } = this.store;
    try {
      if (/^evicted_keys:[1-9]/m.test(text(await db.call("INFO", "stats")))) return true;
    } catch (error) {
      // Hosted servers and ACLs may forbid INFO.
      if (!(error instanceof ReplyError)) throw error;
    }
    const keys: string[] = [];
    let cursor = "0";
    for (let round = 0; round < SCAN_ROUNDS && keys.length < SAMPLE_SIZE; round++) {
      const page = await db.call("SCAN", cursor, "MATCH", `${literally(prefix)}*`, "COUNT", SCAN_COUNT);
      cursor = (page as [string, string[]])[0];
      keys.push(...(page as [string, string[]])[1]);
      if (cursor === "0") break;
    }
    const traces = keys.slice(0, SAMPLE_SIZE).map(async (key) => {
      if (key.startsWith(`${prefix}build:`)) return true;
      if (key.startsWith(`${prefix}tag:`)) return Boolean(await db.hexists(key, "id"));
      // Another site's prefix may begin with this one, so the key can hold anything.
      const bytes = (await db.binary().mget([key]))[0];
      return bytes ? isStamped(bytes, this.#codec) : false;
    });
    return (await Promise.all(traces)).includes(true);
  }
}

function isStamped(bytes: Uint8Array, codec: Codec): boolean {
  try {
    return codec.deserialize(bytes).position !== undefined;
  } catch {
    return false;
  }
}
