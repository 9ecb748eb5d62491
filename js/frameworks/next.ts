// `cachelet/next`: cache handlers for Next.js, with which all instances of a site share rendered pages, data and tags.
import { isDeepStrictEqual } from "node:util";
import { deserialize, serialize } from "node:v8";
import { checkOptions } from "../errors/options.js";
import type { AsyncClient } from "../index.js";
import { Build, buildIdOf, type Context, type Found, isBuilding, type Site, type Value } from "./next/build.js";
import { type Durations, Entries, type Start, tagsIn } from "./next/entries.js";
import { SharedResults } from "./next/shared-results.js";
import { type Database, NEXT_OPTIONS, type NextCacheOptions, Store } from "./next/store.js";

export type { Duration } from "../errors/duration.js";
export type { Database, NextCacheOptions } from "./next/store.js";

/** The interface through which Next caches responses, fetched data and images. */
export interface ResponseHandler {
  get(key: string, context?: Context): Promise<Found | null>;
  set(key: string, value: Value | null, context?: Context): Promise<void>;
  revalidateTag(tags: string | string[], durations?: Durations): Promise<void>;
  resetRequestCache(): void;
}

/** A "use cache" result. `timestamp` is in milliseconds, and the durations are in seconds. */
interface Entry {
  value: ReadableStream<Uint8Array>;
  tags: string[];
  stale: number;
  timestamp: number;
  expire: number;
  revalidate: number;
}

/** A call of `get`, which Next may follow with a render and a call of `set`. */
interface Lookup {
  /** Undefined if the database was unreachable. Revalidations during the render cannot be detected then. */
  start: Start | undefined;
  /** The path tags of the page that asked. */
  softTags: readonly string[];
  sharedBefore: number;
}

/** A `lastModified` that makes fetched data stale, whatever its lifetime. */
const LONG_AGO = -1e15;

/** The `lastModified` with which Next renders before it responds, and stores the given value if rendering fails. */
const MUST_RENDER = -1;

/** Limits on lookups that are never followed by `set`, for example because rendering failed. */
const MAX_KEYS = 10_000;
const MAX_LOOKUPS_PER_KEY = 16;

const startAt = (position: string | undefined): Start => (position ? { position } : { time: Date.now() });

const shared = new SharedResults<{ position: string }>();

/** The earliest of `start` and the starts of the "use cache" calls that a render may have joined since its lookup. */
function withJoined({ journal }: Entries, start: Start, lookup: Lookup | undefined): Start {
  if (!lookup || "time" in start) return start;
  return shared.since(lookup.sharedBefore).reduce((a, b) => (journal.precedes(b.position, a.position) ? b : a), start);
}

function remember<T>(lookups: Map<string, T>, key: string, value: T): void {
  lookups.delete(key);
  lookups.set(key, value);
  if (lookups.size > MAX_KEYS) lookups.delete(lookups.keys().next().value!);
}

function tagsOf(value: Value | null, context: Context): string[] {
  if (value?.kind !== "FETCH") return tagsIn(value?.headers);
  return [...(value.tags ?? []), ...(context.tags ?? []), ...(context.softTags ?? [])];
}

/** A handler cannot report that a value is stale, so it reports an age at which Next regenerates the value. */
function asStale({ value, lastModified, cacheControl }: Found): Found {
  if (value?.kind === "FETCH") return { value, lastModified: LONG_AGO };
  return {
    value,
    lastModified: Math.min(lastModified, Date.now() - 2000),
    cacheControl: { ...cacheControl, revalidate: 1 },
  };
}

/** Converts a value to the form in which Next's own cache would read it back. */
function storable(value: Value | null, context: Context): Value | null {
  if (value?.kind === "FETCH") return { ...value, tags: context.tags ?? value.tags ?? [] };
  // Props may have `toJSON` methods, which structured cloning would lose.
  for (const field of ["pageData", "props"]) {
    const props = (value as Record<string, unknown> | null)?.[field];
    if (props) return { ...value!, [field]: JSON.parse(JSON.stringify(props)) };
  }
  return value;
}

async function revalidate(entries: Entries, tags: readonly string[], durations?: Durations): Promise<void> {
  if (tags.length > 0) await entries.store.force((db) => entries.revalidate(db, tags, durations));
}

/**
 * Creates the default export of the file that `cacheHandler` in `next.config.js` names. It caches pages, routes, fetched
 * data and images, and serves the output of `next build` until that is revalidated.
 *
 * @example
 * export default cacheHandler(() => connect(process.env.REDIS_URL));
 */
export function cacheHandler(database: Database, options: NextCacheOptions = {}): new (site?: Site) => ResponseHandler {
  checkOptions("cacheHandler", options, NEXT_OPTIONS);
  const store = new Store(database, options);
  const entries = new Entries(store, { serialize, deserialize });
  let build: Build | undefined;

  const nameOf = (key: string, kind: string | undefined) =>
    kind === "FETCH" || kind === "IMAGE" ? `data:${key}` : `${build?.id ?? "development"}:${key}`;

  /** Whether only a miss makes Next regenerate a value. */
  const needsMiss = async ({ kind }: Context) => kind !== "FETCH" && (await build?.isOldNext());

  /** Returns the build output for a key that has no valid entry, in the form that Next should see. */
  async function fromBuild(key: string, context: Context, isReachable: boolean): Promise<Found | null> {
    const output = await build?.read(key, context);
    if (!build || !output) return null;
    // A fallback page of the Pages Router has no data, and Next cannot render it at run time.
    if (context.kind === "PAGES" && context.isFallback) return output;
    if (isBuilding()) return isReachable ? null : output;
    const tags = tagsOf(output.value, context);
    const judged = isReachable ? await store.attempt((db) => build!.judge(db, key, tags)) : undefined;
    const freshness = judged ?? ((await build.isOutdated(key, tags)) ? "expired" : "stale");
    // On a miss, Next itself falls back to a `notFound` result of the build.
    if (!output.value) return freshness === "fresh" ? null : { ...output, lastModified: MUST_RENDER };
    if (freshness === "fresh") return output;
    if (judged && (await needsMiss(context))) return null;
    if (freshness === "stale") return asStale(output);
    return freshness === "unknown" && context.kind !== "FETCH" ? { ...output, lastModified: MUST_RENDER } : null;
  }

  return class CacheHandler implements ResponseHandler {
    readonly #site: Site;
    readonly #lookups = new Map<string, Lookup>();

    constructor(site: Site = {}) {
      this.#site = site;
      const id = build ? undefined : buildIdOf(site);
      if (id) build = new Build(id, site, entries);
    }

    async get(key: string, context: Context = {}): Promise<Found | null> {
      const describe = ({ value, lastModified }: Found) => ({ tags: tagsOf(value, context), time: lastModified });
      const result = await store.attempt(async (db) => {
        const result = await entries.get(db, nameOf(key, context.kind), describe);
        if (result.position) await build?.register(db);
        return result;
      });
      // The handler for images lives as long as the process, and images have no tags.
      if (context.kind !== "IMAGE")
        remember(this.#lookups, key, {
          start: result && startAt(result.position),
          softTags: context.softTags ?? [],
          sharedBefore: shared.count,
        });
      if (result?.isStale && (await needsMiss(context))) return null;
      if (result?.entry) return result.isStale ? asStale(result.entry) : result.entry;
      return fromBuild(key, context, result !== undefined).catch((error) => (store.report(error), null));
    }

    async set(key: string, given: Value | null, context: Context = {}): Promise<void> {
      const value = storable(given, context);
      const kind = context.fetchCache ? "FETCH" : (context.kind ?? value?.kind);
      const isOnDemand = (await build?.isOnDemand(this.#site)) ?? false;
      // During `res.revalidate()`, Next fetches without a lookup. The lookup of the page precedes those fetches.
      const lookup = this.#lookups.get(key) ?? (isOnDemand ? this.#lookups.values().next().value : undefined);
      this.#lookups.delete(key);
      if (kind === "FETCH" && isBuilding()) await build?.writeFetch(key, value, context);
      const output = isBuilding() ? undefined : await build?.read(key, { ...context, ...(kind && { kind }) });
      // After a failed render, Next stores the previous value again.
      const replacesOutput = output !== undefined && !isDeepStrictEqual(output.value, value);
      if (replacesOutput) build!.markOutdated(key);
      const isForced = isOnDemand && kind !== "FETCH";
      const start = lookup?.start ?? (lookup && !isForced ? undefined : { time: Date.now() });
      if (!start) return;

      const write = async (db: AsyncClient) => {
        const own = build && kind !== "IMAGE" ? [build.ownTag(key)] : [];
        const tags = tagsOf(value, { softTags: [...(lookup?.softTags ?? [])] });
        // The page's own tag keeps a slow render from overwriting the result of `res.revalidate()`.
        const stamp =
          tags.length + own.length > 0
            ? await entries.stamp(db, withJoined(entries, start, lookup), tags, isForced ? [] : own)
            : {};
        if (isForced || (stamp && replacesOutput && !build!.isReplaced(key))) await entries.revalidate(db, own);
        if (!stamp) return isForced ? entries.delete(db, nameOf(key, kind)) : undefined;
        const { cacheControl } = context;
        const entry = { lastModified: Date.now(), value, ...(cacheControl && { cacheControl }), ...stamp };
        await entries.set(db, nameOf(key, kind), entry, cacheControl?.expire);
      };
      await (isForced ? store.force(write).catch((error) => store.report(error)) : store.attempt(write));
    }

    revalidateTag(tags: string | string[], durations?: Durations): Promise<void> {
      return revalidate(entries, [tags].flat(), durations);
    }

    /** No values are cached for a single request. */
    resetRequestCache(): void {}
  };
}

/**
 * Creates the default export of a file that `cacheHandlers` in `next.config.js` names, as `default` or `remote`. It
 * caches the results of `"use cache"`.
 *
 * @example
 * export default directiveHandler(() => connect(process.env.REDIS_URL));
 */
export function directiveHandler(database: Database, options: NextCacheOptions = {}) {
  checkOptions("directiveHandler", options, NEXT_OPTIONS);
  const store = new Store(database, options, "directiveHandler");
  const entries = new Entries(store, { serialize, deserialize });
  const writes = new Map<string, Promise<void>>();
  /** All requests share this handler, so a key can have several lookups. `time` is on the clock of `Entry.timestamp`. */
  const lookups = new Map<string, (Lookup & { time: number })[]>();
  const now = () => performance.timeOrigin + performance.now();

  /** Removes and returns the last lookup that ended before a render began. */
  function takeLookup(key: string, timestamp: number): Lookup | undefined {
    const all = lookups.get(key) ?? [];
    const count = all.filter(({ time }) => time <= timestamp).length;
    const lookup = count > 0 ? all.splice(count - 1, 1)[0] : undefined;
    if (all.length === 0) lookups.delete(key);
    return lookup;
  }

  async function write(key: string, pending: Promise<Entry>): Promise<void> {
    let entry;
    try {
      const { value, ...rest } = await pending;
      entry = { ...rest, value: new Uint8Array(await new Response(value).arrayBuffer()) };
    } catch (error) {
      // The render failed, not the cache. Next logs the error itself, so there is no warning.
      return options.onError && store.report(error);
    }
    const lookup = takeLookup(key, entry.timestamp);
    const start = lookup ? lookup.start : { time: entry.timestamp };
    if (!start || !(entry.expire > 0)) return;
    if ("position" in start) shared.note(start);
    await store.attempt(async (db) => {
      const stamp = await entries.stamp(db, withJoined(entries, start, lookup), [
        ...entry.tags,
        ...(lookup?.softTags ?? []),
      ]);
      if (stamp) await entries.set(db, `data:${key}`, { ...entry, ...stamp }, entry.expire);
    });
  }

  return {
    async get(key: string, softTags: string[] = []): Promise<Entry | undefined> {
      await writes.get(key);
      const result = await store.attempt((db) =>
        entries.get<Omit<Entry, "value"> & { value: Uint8Array }>(db, `data:${key}`, ({ tags, timestamp }) => ({
          tags: [...tags, ...softTags],
          time: timestamp,
        })),
      );
      const { entry, isStale } = result ?? {};
      const time = now();
      if (!entry || isStale || time > entry.timestamp + Math.min(entry.revalidate, entry.expire) * 1000) {
        const lookup = { start: result && startAt(result.position), softTags, time, sharedBefore: shared.count };
        remember(lookups, key, [...(lookups.get(key) ?? []), lookup].slice(-MAX_LOOKUPS_PER_KEY));
      }
      if (!entry) return undefined;
      const value = new ReadableStream<Uint8Array>({
        start(controller) {
          controller.enqueue(entry.value);
          controller.close();
        },
      });
      return { ...entry, value, ...(isStale && { revalidate: -1 }) };
    },

    async set(key: string, entry: Promise<Entry>): Promise<void> {
      const writing = write(key, entry);
      writes.set(key, writing);
      await writing;
      if (writes.get(key) === writing) writes.delete(key);
    },

    /** Tags are checked in `get`. */
    async refreshTags(): Promise<void> {},

    /** Infinity makes Next pass a page's path tags to `get`. */
    getExpiration: async (): Promise<number> => Infinity,

    updateTags: (tags: string[], durations?: Durations): Promise<void> => revalidate(entries, tags, durations),
  };
}
