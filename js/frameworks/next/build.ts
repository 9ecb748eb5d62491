// The output of `next build`, which is served until it is revalidated or replaced.
//
// Next's own FileSystemCache reads the files. This module decides whether they are still valid. Storing a newer version
// of a page revalidates that page's own tag, so the files stay invalid after the newer version has been evicted.
//
// The first instance of a build adds an event to the journal, which then has every revalidation since the build. The
// journal is bounded, so that instance also creates the records of the build's tags and stores their versions in the
// hash `build:BUILD`. Either one proves that a page is valid. Without a proof, it is rendered again.
import { readdir, readFile } from "node:fs/promises";
import { createRequire } from "node:module";
import { join, resolve } from "node:path";
import type { AsyncClient } from "../../index.js";
import type { Reply } from "../../resp/codec.js";
import { byClock, type Entries, recordOf, type TagRecord, tagsIn } from "./entries.js";
import { type Freshness, worst } from "./journal.js";
import { read, send, text } from "./store.js";

/** The lifetime of a response, in seconds. */
export interface CacheControl {
  revalidate: number | false;
  expire?: number | undefined;
}

/** The fields of Next's cached values that the handler uses. */
export interface Value {
  kind: string;
  headers?: Record<string, unknown>;
  tags?: string[];
}

/** The context that Next passes to `get` and `set`. */
export interface Context {
  kind?: string;
  fetchCache?: boolean;
  isFallback?: boolean;
  tags?: string[];
  softTags?: string[];
  cacheControl?: CacheControl;
}

/** The result of `get`. */
export interface Found {
  lastModified: number;
  value: Value | null;
  cacheControl?: CacheControl | undefined;
}

/** The argument with which Next constructs a handler for each request. */
export interface Site {
  fs?: {
    readFileSync(path: string, encoding: "utf8"): string;
    stat?(path: string): Promise<{ mtime: Date }>;
  };
  serverDistDir?: string;
  dev?: boolean;
  _requestHeaders?: Record<string, unknown>;
}

interface FileSystemCache {
  get(key: string, context: Context): Promise<Found | null>;
  set(key: string, value: Value | null, context: Context): Promise<void>;
}

/** The fields of prerender-manifest.json that the handler uses. */
interface Manifest {
  routes: Record<string, { initialRevalidateSeconds?: number | false; initialExpireSeconds?: number }>;
  dynamicRoutes: Record<string, { fallbackRevalidate?: number | false; fallbackExpire?: number }>;
  notFoundRoutes: string[];
  preview?: { previewModeId: string };
}

interface Files {
  isOldNext: boolean;
  directory: string;
  /** When prerendering began. */
  time: number;
  manifest: Manifest;
  pages: FileSystemCache;
  fetches: FileSystemCache;
}

const FILE_SYSTEM_CACHE = "next/dist/server/lib/incremental-cache/file-system-cache.js";

/** How many tag records one request creates. */
const BATCH = 250;

/** The pause after a failure to create them. */
const RETRY_MS = 60_000;

/** The field of `build:BUILD` that is 1 once all records exist. No tag has the empty name. */
const COMPLETE = "";

export const isBuilding = (): boolean => process.env.NEXT_PHASE === "phase-production-build";

/** The pathname of a cache key. Recent versions of Next prefix it with the route that owns it. */
function pathnameOf(key: string): string {
  const path = key.replace(/^\/route-cache\/.*?\/\$(?=\/)/, "");
  return path === "/index" ? "/" : path.replace(/^\/index(?=\/index(\/|$)|\/[^[]*$)/, "");
}

/** Returns the ID of a site's build, or undefined for the development server and early in `next build`. */
export function buildIdOf({ fs, serverDistDir, dev }: Site): string | undefined {
  try {
    const id = dev ? undefined : fs?.readFileSync(`${serverDistDir}/../BUILD_ID`, "utf8").trim();
    // With `deploymentId`, Next gives every build the same BUILD_ID.
    const deployment = process.env.NEXT_DEPLOYMENT_ID;
    return id && deployment ? `${id}@${deployment}` : id;
  } catch {
    return undefined;
  }
}

export class Build {
  readonly id: string;
  readonly #entries: Entries;
  readonly #key: string;
  readonly #files: Promise<Files | undefined>;
  /** The keys whose output this process knows to be outdated, for use while the database is unreachable. */
  readonly #outdated = new Set<string>();
  #registering: Promise<void> | undefined;
  #wasRegistered = false;
  #renewAt = 0;

  constructor(id: string, site: Site, entries: Entries) {
    this.id = id;
    this.#entries = entries;
    this.#key = `${entries.store.prefix}build:${id}`;
    this.#files = openFiles(site).catch((error) => void entries.store.report(error));
  }

  /** The tag that is revalidated when the output for `key` is replaced. */
  ownTag(key: string): string {
    return `${this.id}:${pathnameOf(key)}`;
  }

  /**
   * Whether Next predates 16.5. Version 16.0 ignores the lifetime that a handler returns, and serves an expired value
   * before it renders. Only a miss makes it render first.
   */
  async isOldNext(): Promise<boolean> {
    return (await this.#files)?.isOldNext ?? false;
  }

  /** Whether a request comes from `res.revalidate()`. */
  async isOnDemand({ _requestHeaders }: Site): Promise<boolean> {
    const secret = _requestHeaders?.["x-prerender-revalidate"];
    return secret !== undefined && secret === ((await this.#files)?.manifest.preview?.previewModeId ?? secret);
  }

  /** Reads the output for a key, valid or not. A page for which `getStaticProps` returned `notFound` has a null value. */
  async read(key: string, context: Context): Promise<Found | undefined> {
    const files = await this.#files;
    // Not every version of FileSystemCache confines keys to the build directory.
    if (!files || context.kind === "IMAGE" || key.split(/[\\/]/).includes("..") || key.includes("\0")) return undefined;
    if (context.kind === "FETCH") {
      // With other tags than the stored ones, FileSystemCache would rewrite the file.
      const found = await files.fetches.get(key, { kind: "FETCH", tags: [] });
      // The directory survives from one build to the next.
      return found && found.lastModified >= files.time ? found : undefined;
    }
    if (context.kind === undefined) return undefined;
    const pathname = pathnameOf(key);
    const { routes, dynamicRoutes, notFoundRoutes } = files.manifest;
    const found = await files.pages.get(key, context);
    if (!found) {
      const isNotFound = context.kind === "PAGES" && notFoundRoutes.includes(pathname);
      return isNotFound ? { lastModified: files.time, value: null } : undefined;
    }
    // Without this, Next would use the last lifetime that it saw for the route, which may be that of a stale response.
    const revalidate = routes[pathname]?.initialRevalidateSeconds ?? dynamicRoutes[pathname]?.fallbackRevalidate;
    const expire = routes[pathname]?.initialExpireSeconds ?? dynamicRoutes[pathname]?.fallbackExpire;
    return revalidate === undefined || found.cacheControl ? found : { ...found, cacheControl: { revalidate, expire } };
  }

  /** Adds fetched data to the build output, because `next build` often runs without the database. */
  async writeFetch(key: string, value: Value | null, context: Context): Promise<void> {
    await (await this.#files)?.fetches.set(key, value, context).catch((error) => this.#entries.store.report(error));
  }

  /** Validates the output for a key. Returns "unknown" if the database no longer has the information. */
  async judge(db: AsyncClient, key: string, listed: readonly string[]): Promise<Freshness | "unknown"> {
    const tags = [...new Set([...listed, this.ownTag(key)])];
    const [[versions, ...records]] = await Promise.all([
      read(db, [["HMGET", this.#key, ...tags], ...tags.map((tag) => this.#entries.readRecord(tag))]),
      this.register(db),
    ]);
    const { time } = (await this.#files)!;
    const results = tags.map((tag, at) => {
      const record = recordOf(records[at]!);
      if (text((versions as Reply[])[at]) === record.version) return this.#logged(tag) ?? "fresh";
      return this.#prove(tag, record) ?? (byClock(record, time) === "expired" ? "expired" : "unknown");
    });
    if (results.includes("expired")) this.#outdated.add(key);
    else if (results.includes("unknown")) return "unknown";
    return worst(results as Freshness[]);
  }

  /** Whether this process knows, without asking the database, that the output for a key is invalid. */
  async isOutdated(key: string, tags: readonly string[]): Promise<boolean> {
    const { time } = (await this.#files)!;
    const isExpired = (tag: string) => (this.#logged(tag) ?? this.#entries.journal.since(time, tag)) === "expired";
    return this.#outdated.has(key) || [...tags, this.ownTag(key)].some(isExpired);
  }

  /** Notes in this process that a render has produced something newer than the output for a key. */
  markOutdated(key: string): void {
    this.#outdated.add(key);
  }

  /** Whether the journal already has the replacement of the output for a key. */
  isReplaced(key: string): boolean {
    const { journal } = this.#entries;
    const start = journal.startOf(this.id);
    return start !== undefined && journal.after(start.id, this.ownTag(key)) === "expired";
  }

  /** Adds the build to the journal if it is not there. It also creates or renews the tag records, in the background. */
  async register(db: AsyncClient): Promise<void> {
    const files = await this.#files;
    if (!files || isBuilding()) return;
    const { journal, store } = this.#entries;
    if (!journal.startOf(this.id))
      await (this.#registering ??= this.#addToJournal(db, files).finally(() => (this.#registering = undefined)));
    this.#wasRegistered = true;
    if (Date.now() < this.#renewAt) return;
    this.#renewAt = Date.now() + store.ttl / 4;
    this.#createRecords(files).then(
      (isDone) => isDone || (this.#renewAt = Date.now() + RETRY_MS),
      (error) => store.report(error),
    );
  }

  async #addToJournal(db: AsyncClient, files: Files): Promise<void> {
    const { journal } = this.#entries;
    // If the build has run before, the events since then are gone, whatever the clocks suggest.
    const hasGap = !journal.isComplete && (this.#wasRegistered || Boolean(await db.exists(this.#key)));
    await journal.append(db, { build: { id: this.id, time: hasGap ? 0 : files.time } });
    this.#renewAt = 0;
  }

  /** Stores the versions of the tags that are still fresh, unless an instance has done so recently. */
  async #createRecords({ directory, manifest }: Files): Promise<boolean> {
    const { store, recordTtl } = this.#entries;
    const state = await store.attempt((db) =>
      send(db, [
        ["HGET", this.#key, COMPLETE],
        ["PTTL", this.#key],
      ]),
    );
    if (!state) return false;
    if (text(state[0]) === "1" && Number(state[1]) > recordTtl - store.ttl / 4) return true;
    const paths = [...Object.keys(manifest.routes), ...Object.keys(manifest.dynamicRoutes)];
    const tags = [...paths.map((path) => `${this.id}:${path}`), ...(await tagsBelow(directory))];
    for (let from = 0; from < tags.length; from += BATCH) {
      const stored = await store.attempt(async (db) => {
        const fields: string[] = [];
        for (const [tag, record] of await this.#entries.createRecords(db, tags.slice(from, from + BATCH)))
          if (this.#prove(tag, record) === "fresh") fields.push(tag, record.version);
        return send(db, [
          ["HSET", this.#key, COMPLETE, from + BATCH >= tags.length ? 1 : 0, ...fields],
          ["PEXPIRE", this.#key, recordTtl],
        ]);
      });
      if (!stored) return false;
    }
    return true;
  }

  /** The effect on a tag of the journal's events since the build. Undefined if it does not reach back that far. */
  #logged(tag: string): Freshness | undefined {
    const { journal } = this.#entries;
    const start = journal.startOf(this.id);
    if (!start || !journal.reaches(start.build!.time)) return undefined;
    // Only the period between the build and its first request has to be judged by the clock.
    return worst([journal.after(start.id, tag)!, journal.since(start.build!.time, tag)]);
  }

  #prove(tag: string, record: TagRecord): Freshness | undefined {
    const logged = this.#logged(tag);
    return logged && worst([logged, byClock(record, this.#entries.journal.startOf(this.id)!.build!.time)]);
  }
}

/** Returns undefined if the handler was not constructed by Next. */
async function openFiles(site: Site): Promise<Files | undefined> {
  const { fs, serverDistDir } = site;
  if (!fs?.stat || !serverDistDir) return undefined;
  // `next build` writes BUILD_ID just before it prerenders.
  const { mtime } = await fs.stat(`${serverDistDir}/../BUILD_ID`);
  const manifest: Manifest = isBuilding()
    ? { routes: {}, dynamicRoutes: {}, notFoundRoutes: [] }
    : JSON.parse(fs.readFileSync(`${serverDistDir}/../prerender-manifest.json`, "utf8"));
  // The site's own copy of Next knows the layout of its files.
  const load = createRequire(resolve(/* turbopackIgnore: true */ serverDistDir, "index.js"));
  const Cache: new (site: object) => FileSystemCache = load(FILE_SYSTEM_CACHE).default;
  const options = { ...site, revalidatedTags: [] };
  const [major, minor] = String(load("next/package.json").version).split(".").map(Number) as [number, number];
  return {
    isOldNext: major < 16 || (major === 16 && minor < 5),
    directory: serverDistDir,
    time: mtime.getTime(),
    manifest,
    // The file system may be read-only, and pages are never written. Fetched data is only read with `flushToDisk`.
    pages: new Cache({ ...options, flushToDisk: false }),
    fetches: new Cache({ ...options, flushToDisk: true }),
  };
}

/** The tags of all prerendered responses. Next writes the headers of each to a `.meta` file. */
async function tagsBelow(directory: string): Promise<Set<string>> {
  const tags = new Set<string>();
  for (const name of await readdir(/* turbopackIgnore: true */ directory, { recursive: true })) {
    if (!name.endsWith(".meta")) continue;
    const path = join(/* turbopackIgnore: true */ directory, name);
    // The name may be that of a route's directory.
    const meta = await readFile(/* turbopackIgnore: true */ path, "utf8").then(JSON.parse, () => ({}));
    for (const tag of tagsIn(meta.headers)) tags.add(tag);
  }
  return tags;
}
