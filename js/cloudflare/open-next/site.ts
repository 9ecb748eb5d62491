// The cache of an OpenNext site, inside its object. It uses the entries, tag records and journal of `cachelet/next`. They
// run here rather than in the Worker, so that a lookup is one call and a new isolate has no journal to download.
//
// Further keys, below the same prefix:
//   times        when each tag was last revalidated: see tag-times.ts
//   started:KEY  when the latest stored render began, so that a slower and older one cannot replace it
import type { Cachelet } from "../../client/client.js";
import type { Duration } from "../../errors/duration.js";
import { Entries, type Start } from "../../frameworks/next/entries.js";
import { type Freshness, worst } from "../../frameworks/next/journal.js";
import { Store } from "../../frameworks/next/store.js";
import type { AsyncClient } from "../../index.js";
import type { Changes, Lookup, RequestOf, ResultOf, SiteCalls, Write } from "./protocol.js";
import { codec, type StoredEntry } from "./stored-entry.js";
import { TagTimes } from "./tag-times.js";

/** The assumed duration of a build whose start is unknown. */
const MAX_BUILD_MS = 3_600_000;

const MAX_RENDER_MS = 600_000;

/** The most changed tags that a lookup returns. */
const MAX_CHANGES = 64;

/** The name under which the replacement of a key's build output is recorded. A page's tags cannot contain a comma. */
const outputTag = (key: string) => `,${key}`;

export class Site implements SiteCalls {
  readonly #sync: Cachelet;
  readonly #db: AsyncClient;
  readonly #entries: Entries;
  readonly #times: TagTimes;
  #lastUpdate: Promise<unknown> = Promise.resolve();

  constructor(db: Cachelet, ttl: Duration, isFirstUse: () => boolean) {
    this.#sync = db;
    this.#db = db.asyncClient();
    this.#entries = new Entries(new Store(this.#db, { ttl }), codec, { trustsJournal: true });
    this.#times = new TagTimes(db, `${this.#entries.store.prefix}times`, isFirstUse);
  }

  async lookup({ key, withChanges }: RequestOf<"lookup">): Promise<Lookup> {
    const describe = ({ tags, lastModified }: StoredEntry) => ({ tags, time: lastModified });
    const { entry, isStale = false, renderedAt, position } = await this.#entries.get(this.#db, key, describe);
    if (!entry || !renderedAt) return { position: position!, dueAt: 0 };
    const changed = withChanges ? this.#entries.journal.tagsAfter(renderedAt, MAX_CHANGES) : undefined;
    const changes = changed && this.#changes(renderedAt, changed);
    const { body, lastModified, dueAt } = entry;
    return {
      position: position!,
      body,
      dueAt: isStale ? 0 : dueAt,
      entry: { lastModified, isStale, renderedAt, changes },
    };
  }

  adopt(request: RequestOf<"adopt">): Promise<Lookup> {
    const { key, tags, builtAt } = request;
    return this.#update(async () => {
      const current = await this.lookup({ key, withChanges: false });
      if (current.entry) return current;
      const freshness = this.#judgeOutput(request);
      if (freshness === "expired") return current;
      const { position } = current;
      const entry = { lastModified: builtAt, isStale: freshness === "stale", renderedAt: position };
      if (entry.isStale) return { ...current, entry };
      // With the tags in an entry, later lookups need no second call.
      await this.#store(key, { position }, { lastModified: builtAt, tags }).catch(this.#entries.store.report);
      return { position, entry };
    });
  }

  async check({ renderedAt, tags }: RequestOf<"check">): Promise<ResultOf<"check">> {
    return { position: await this.#position(), changes: this.#changes(renderedAt, tags) };
  }

  async lastRevalidated({ tags }: RequestOf<"lastRevalidated">): Promise<ResultOf<"lastRevalidated">> {
    const position = await this.#position();
    return { position, time: Math.max(this.#times.horizon(), ...tags.map((tag) => this.#times.get(tag))) };
  }

  write(write: Write): Promise<void> {
    const { key, body, tags, startedAt, revalidate, expire } = write;
    const { store, journal } = this.#entries;
    const startKey = `${store.prefix}started:${key}`;
    return this.#update(async () => {
      // The commands of the sync client share one row of the log.
      if (Number(this.#sync.get(startKey)) > startedAt) return;
      // The previous value must go even if the new one is refused.
      const wasStored = this.#sync.del(store.prefix + key) > 0;
      if (write.replacesOutput && this.#times.get(outputTag(key)) === 0) this.#times.add(outputTag(key));
      // OpenNext deletes a page on every request that does not find it, which must not cost a row.
      if (body || wasStored) this.#sync.set(startKey, startedAt, { px: MAX_RENDER_MS });
      if (write.isOnDemand) await this.#revalidate(tags, 0);
      if (!body) return;
      const position = write.isOnDemand ? journal.position : write.position;
      const lastModified = Date.now();
      const dueAt = revalidate === undefined ? undefined : lastModified + revalidate * 1000;
      await this.#store(
        key,
        position ? { position } : { time: startedAt },
        { lastModified, dueAt, tags, body },
        expire,
      );
    });
  }

  revalidate({ tags }: RequestOf<"revalidate">): Promise<void> {
    return this.#update(async () => {
      for (const grace of new Set(tags.map(([, { expire }]) => expire))) {
        const names = tags.filter(([, { expire }]) => expire === grace).map(([tag]) => tag);
        await this.#revalidate(names, grace ?? Infinity);
      }
    });
  }

  #revalidate(tags: readonly string[], expire: number): Promise<void> {
    for (const tag of tags) this.#times.add(tag);
    // One event for each tag keeps the journal within the object's memory.
    return this.#entries.revalidate(this.#db, tags, { expire }, true);
  }

  /** Runs updates one at a time, because each decides by what it has read. */
  #update<T>(work: () => Promise<T>): Promise<T> {
    const result = this.#lastUpdate.then(work);
    this.#lastUpdate = result.catch(() => {});
    return result;
  }

  async #store(key: string, start: Start, entry: StoredEntry, seconds?: number): Promise<void> {
    const stamp = await this.#entries.stamp(this.#db, start, entry.tags);
    if (stamp) await this.#entries.set(this.#db, key, { ...entry, ...stamp }, seconds);
  }

  async #position(): Promise<string> {
    await this.#entries.ensureJournal(this.#db);
    return this.#entries.journal.position!;
  }

  #changes(position: string, tags: readonly string[]): Changes {
    const all: Changes = tags.map((tag) => [tag, this.#entries.journal.after(position, tag) ?? "expired"]);
    return all.filter(([, freshness]) => freshness !== "fresh");
  }

  /** Build output may have missed any revalidation since its build began. */
  #judgeOutput({ key, tags, builtAt, beganAt }: RequestOf<"adopt">): Freshness {
    if (this.#times.horizon() >= (beganAt ?? builtAt) || this.#times.get(outputTag(key)) > 0) return "expired";
    const { journal } = this.#entries;
    const began = beganAt ?? builtAt - MAX_BUILD_MS;
    const isStale = (tag: string) => journal.reaches(began) && journal.since(began, tag) === "stale";
    return worst(
      tags.filter((tag) => this.#times.get(tag) >= began).map((tag) => (isStale(tag) ? "stale" : "expired")),
    );
  }
}
