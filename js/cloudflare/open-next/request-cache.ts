// The cache as one request sees it. OpenNext reads an entry, checks its tags and stores a new value in separate calls,
// which this class relates to each other.
import { type Durations, tagsIn } from "../../frameworks/next/entries.js";
import { type Freshness, worst } from "../../frameworks/next/journal.js";
import type { SharedResults } from "../../frameworks/next/shared-results.js";
import { text } from "../../frameworks/next/store.js";
import { encode } from "../../resp/text.js";
import { type Answers, type Dated, older, UNORDERED } from "./answers.js";
import type { Connection } from "./connection.js";
import { fallbackPage, outagePage } from "./fallbacks.js";
import type { Answer, Lookup } from "./protocol.js";
import { buildId, buildStart, buildTime, isOlderThanBuild, isRegeneration, readOutput } from "./runtime.js";
import type { CacheResult, CacheType, TagWrite } from "./types.js";

/** The fields of OpenNext's values that Cachelet uses. */
interface Value {
  type?: string;
  meta?: { headers?: Record<string, unknown> };
  /** Of fetched data. The URL is empty for a result of `unstable_cache()`. */
  data?: { url?: string };
  tags?: string[];
  timestamp?: number;
  revalidate?: number | false;
  expire?: number;
}

/** The object needs several times an entry's size in memory. */
const MAX_ENTRY_BYTES = 8 << 20;

/** Fetched data outlives a deploy. The time tells builds apart if a site has a constant ID. */
const nameOf = (key: string, type: CacheType) =>
  type === "fetch" ? `data:${key}` : `${buildId()}@${buildTime().toString(36)}:${key}`;

const parse = (body: Uint8Array): Value => JSON.parse(text(body));

/** A page of the Pages Router has no tags, so it gets one that names it in all builds. */
const ownTag = (key: string) => `,${key}`;

function pageTags(key: string, value: Value | undefined): string[] {
  const tags = tagsIn(value?.meta?.headers);
  return tags.length > 0 ? tags : [ownTag(key)];
}

function toRevalidation(write: TagWrite): [string, Durations] {
  if (typeof write === "string") return [write, { expire: 0 }];
  const { tag, stale, expire = Infinity } = write;
  return [tag, { expire: stale === undefined ? 0 : (expire - stale) / 1000 }];
}

export class RequestCache {
  readonly #connection: Connection;
  readonly #answers: Answers;
  readonly #shared: SharedResults<Dated<Answer>>;
  readonly #sharedBefore: number;
  /** This request's reads. Cache interception and the server both look a page up, and tags are checked twice. */
  readonly #reads = new Map<string, Promise<Answer | undefined>>();
  /** The entries whose tags OpenNext will check, by the `lastModified` that it passes back. */
  readonly #unchecked = new Map<number | undefined, { entry: NonNullable<Lookup["entry"]>; isResponse: boolean }>();
  readonly #lookedUpAt = new Map<string, number>();
  readonly #found = new Set<string>();
  /** The oldest answer so far. Any value that the request renders may contain data of that age. */
  #oldest: Dated<Answer> | undefined;
  /** After a failed read, a revalidation during the render cannot be detected, so nothing is stored. */
  #hasFailed = false;

  constructor(connection: Connection, answers: Answers, shared: SharedResults<Dated<Answer>>) {
    this.#connection = connection;
    this.#answers = answers;
    this.#shared = shared;
    this.#sharedBefore = shared.count;
  }

  async get(key: string, type: CacheType, fallbackToBuild: boolean): Promise<CacheResult | null> {
    const name = nameOf(key, type);
    if (!this.#lookedUpAt.has(name)) this.#lookedUpAt.set(name, Date.now());
    const answer = await this.#read(name, type !== "cache", () => this.#lookup(key, type));
    const { entry, body } = answer ?? {};
    if (!entry || !body) {
      if (type !== "cache") return null;
      return (await fallbackPage(key)) ?? (fallbackToBuild && !answer ? outagePage(key) : null);
    }
    this.#found.add(name);
    if (type === "composable") this.#share(answer);
    // OpenNext names the tags of fetched data only when it checks them, and only that check can report staleness.
    const shouldBypassTagCache = type !== "fetch" && !entry.isStale;
    const value = parse(body);
    let { lastModified } = entry;
    if (!shouldBypassTagCache) {
      while ((this.#unchecked.get(lastModified)?.entry ?? entry) !== entry) lastModified--;
      this.#unchecked.set(lastModified, { entry, isResponse: type === "fetch" && value.data?.url !== "" });
    }
    return { value, lastModified, shouldBypassTagCache };
  }

  /** Stores a value, or deletes the entry if there is none. */
  async set(key: string, value: Value | undefined, type: CacheType): Promise<void> {
    const name = nameOf(key, type);
    const joined = this.#shared.since(this.#sharedBefore).filter(({ position }) => position !== this.#oldest?.position);
    const basis = joined.reduce(older, this.#oldest);
    const sharedAnswer = type === "composable" ? this.#oldest : undefined;
    this.#share(sharedAnswer);
    const tags = type === "cache" ? pageTags(key, value) : (value?.tags ?? []);
    const isStorable = !this.#hasFailed && basis?.position !== UNORDERED.position;
    const body = value && isStorable ? this.#serialize(key, value, basis) : undefined;
    // A page may come from `res.revalidate()`, so its previous value is deleted even if it cannot be stored.
    if (!isStorable && type !== "cache") return;
    const mayBeOnDemand = tags[0] === ownTag(key) && !isRegeneration();
    const write = {
      key: name,
      body,
      tags,
      position: basis?.position,
      // The request's headers are not available. Outside the queue, Next renders a cached page for `res.revalidate()`.
      isOnDemand: mayBeOnDemand && this.#found.has(name),
      startedAt: this.#lookedUpAt.get(name) ?? Date.now(),
      revalidate: value?.revalidate === false ? undefined : value?.revalidate,
      expire: value?.expire,
    };
    await this.#answers.during([name], async () => {
      const replacesOutput = type === "cache" && (await readOutput(key, "HEAD").then(Boolean, () => true));
      await this.#connection.call("write", { ...write, replacesOutput }).catch((error) => {
        if (mayBeOnDemand) this.#connection.revalidateLater(ownTag(key), 0);
        throw error;
      });
    });
    this.#share(sharedAnswer);
    this.#reads.delete(name);
  }

  /** The effect of `tags` on the entry that `get` returned with `lastModified`. */
  async freshness(tags: string[], lastModified: number | undefined): Promise<Freshness> {
    const { entry, isResponse } = this.#unchecked.get(lastModified) ?? {};
    if (!entry) return (await this.lastRevalidated(tags)) >= (lastModified ?? Date.now()) ? "expired" : "fresh";
    if (entry.isStale) return "stale";
    const request = { renderedAt: entry.renderedAt, tags };
    const check = () => this.#connection.call("check", request);
    const changes = entry.changes ?? (await this.#read(JSON.stringify(request), true, check))?.changes;
    const effects = changes?.filter(([tag]) => tags.includes(tag)).map(([, effect]) => effect) ?? ["expired"];
    // OpenNext marks data as stale by dating it to 1970. Next keeps a `force-cache` response for longer than that, and
    // would never fetch it again.
    return isResponse && effects.length > 0 ? "expired" : worst(effects);
  }

  async lastRevalidated(tags: string[]): Promise<number> {
    const answer = await this.#read(JSON.stringify(tags), true, () =>
      this.#connection.call("lastRevalidated", { tags }),
    );
    return answer?.time ?? Date.now();
  }

  async revalidate(writes: TagWrite[]): Promise<void> {
    const sending = this.#answers.during("all", () => this.#connection.revalidate(writes.map(toRevalidation)));
    await sending.finally(() => this.#reads.clear());
  }

  #share(answer: Dated<Answer> | undefined): void {
    if (answer) this.#shared.note({ position: answer.position, sent: answer.sent });
  }

  /** Reports a failure, and then returns undefined. */
  #read<T extends Answer>(key: string, feedsRenders: boolean, load: () => Promise<T>): Promise<Dated<T> | undefined> {
    const read = async () => {
      // One timeout is enough for a request.
      if (this.#hasFailed) return undefined;
      try {
        const answer = await this.#answers.get(key, feedsRenders, load);
        this.#oldest = older(this.#oldest, answer);
        return answer;
      } catch (error) {
        this.#hasFailed = true;
        return void this.#connection.report(error);
      }
    };
    if (!this.#reads.has(key)) this.#reads.set(key, read());
    return this.#reads.get(key) as Promise<Dated<T> | undefined>;
  }

  async #lookup(key: string, type: CacheType): Promise<Lookup> {
    const name = nameOf(key, type);
    const found = await this.#connection.call("lookup", { key: name, withChanges: type === "fetch" });
    // With such data, a prerendered page would go back in time when it regenerates.
    if (type === "fetch" && found.entry && isOlderThanBuild(key, found.entry.lastModified))
      return { position: found.position, dueAt: 0 };
    if (found.body || type !== "cache") return found;
    const output = await readOutput(key);
    if (!output) return found;
    const judged = found.entry
      ? found
      : await this.#connection.call("adopt", {
          key: name,
          tags: pageTags(key, parse(output)),
          builtAt: buildTime(),
          beganAt: buildStart(),
        });
    return { ...judged, body: judged.entry && (judged.body ?? output) };
  }

  #serialize(key: string, value: Value, basis: Dated<Answer> | undefined): Uint8Array | undefined {
    // Next compares the timestamp of a "use cache" result with the last revalidation of the page that reads it.
    const validAt = basis ? this.#answers.validAt(basis) : Infinity;
    const timestamp = value.timestamp && Math.min(value.timestamp, validAt);
    const body = encode(JSON.stringify({ ...value, timestamp }));
    if (body.length <= MAX_ENTRY_BYTES) return body;
    this.#connection.report(
      new RangeError(`${key} is not cached: it has ${body.length} bytes, and the limit is ${MAX_ENTRY_BYTES}`),
    );
    return undefined;
  }
}
