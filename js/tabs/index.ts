// Tabs that share one keyspace: `cachelet/tabs`, for browsers.
import { Pool } from "../client/core/pool.js";
import { type CacheLimitOptions, cacheLimits, ReplyCache } from "../client/core/reply-cache.js";
import { checkOptions } from "../errors/options.js";
import { OPEN_OPTIONS } from "../client/open.js";
import { type OpenOptions, AsyncClient, type Storage, StorageError } from "../index.js";
import { loadEngineToOpen } from "../platform/browser-engine.js";
import { Candidate } from "./candidate.js";
import { Clearing } from "./clearing.js";
import { TabEndpoint } from "./endpoint.js";
import { TabExecutor } from "./executor.js";
import { Lifecycle } from "./lifecycle.js";
import { Member, requireTabs } from "./member.js";
import { preload } from "./preload.js";

export * from "../client/errors.js";
export type { Duration } from "../errors/duration.js";

/** scripts/slim.mjs changes this in the copy for `cachelet/slim/tabs`. */
const IS_SLIM_ENTRY = false;

/** What a shared keyspace is opened with. */
export interface SharedOptions extends Omit<OpenOptions, "takeOver">, CacheLimitOptions {
  /** Where it is kept: `indexedDB("app")`. A tab is refused if the others that share this name have another store. */
  storage: Storage;
  /**
   * Whether the leader answers reads while it is still loading a large store. Default: true. With false, `openShared()` resolves after
   * the whole store has loaded, and so rejects if any of it is corrupt.
   */
  earlyReads?: boolean;
}

/** A client of a shared keyspace. */
export type Shared = AsyncClient & {
  /** Whether this tab is the leader, which runs the database for all tabs. */
  readonly isLeader: boolean;
  /**
   * Erases all data from memory, the store, and every tab's read cache and live stores, and calls `onCleared` in every tab. A write
   * that a tab makes before its `onCleared` is erased too, or rejects with an {@link InterruptedError}. The database stays open.
   *
   * @example
   * await db.wipe();
   * location.assign("/sign-in");
   */
  wipe(): Promise<void>;
  /** @deprecated Use `isLeader`. */
  readonly isLeading: boolean;
};

/**
 * Opens the keyspace that all tabs and workers of this origin share that open the same `name`. One of them leads: it has the
 * engine and the store. The others reach it without noticing; when it is closed, crashes or freezes, another takes over. One that
 * only stops answering is replaced by whoever has a command for it, after about two seconds.
 *
 * ```js
 * const db = await openShared("app", { storage: indexedDB("app") });
 * await db.incr("visits");
 * ```
 *
 * With `appendfsync always`, a write that is in flight then runs exactly once and gets its reply. docs/browsers.md lists the few
 * cases that reject with an {@link InterruptedError}. Subscriptions are renewed, and miss the messages published in between. Blocking
 * commands keep waiting. A transaction with watched keys that had not run returns null. The selected database, the client name and an
 * open transaction are restored.
 *
 * A follower caches the replies to repeated reads, and still sees every write that any tab has completed. It loads the engine in the
 * background, after it has opened.
 *
 * `notify-keyspace-events` is `KA` unless `config` says otherwise, so tabs can subscribe to keyspace notifications. That costs nothing
 * without a subscriber.
 *
 * `appendfsync` is `always` unless `config` says otherwise: a tab may be closed or crash at any time, and what was promised
 * to another must outlast it. With `indexedDB(name, { durability: "relaxed" })` that costs no flush of the disk. Under
 * `everysec` what the last moments acknowledged may go with the tab that led.
 *
 * Rejects with a `StorageTakenError` when the store is open elsewhere without being shared, and with a `StorageError` where there
 * are no Web Locks: on pages that did not come over HTTPS, are sandboxed, or may not store site data.
 * It also rejects with a `StorageError` during server rendering.
 */
export async function openShared(name: string, options: SharedOptions): Promise<Shared> {
  const { takeOver: _, ...known } = OPEN_OPTIONS;
  checkOptions("openShared", options, { ...known, cacheSize: 1, cacheBytes: 1, earlyReads: 1 });
  refuseServerRendering(options?.storage);
  if (typeof options?.storage?.open !== "function")
    throw new TypeError('openShared() needs the storage option, such as { storage: indexedDB("app") }');
  requireTabs();
  // A follower measures TTLs by the real clock, which `now` replaces in the engine.
  const { module, cacheSize = options.now ? 0 : undefined, cacheBytes, onCleared, ...rest } = options;
  const cache = new ReplyCache(cacheLimits(cacheSize, cacheBytes));
  const loadEngine = async () => module ?? loadEngineToOpen();
  const member = new Member(name, new Candidate(loadEngine, rest, IS_SLIM_ENTRY && !module));
  const page = new Lifecycle(member);
  const clearing = new Clearing(member, options.storage, onCleared);
  const pool = new Pool(new TabEndpoint(member, clearing, page));
  const executor = new TabExecutor(pool, member, cache, async () => {
    await clearing.close();
    page.close();
    await member.close();
  });
  try {
    await Promise.all([member.reached(), member.join()]);
  } catch (error) {
    await executor.close();
    throw error;
  }
  executor.session.connect();
  if (!module && !member.isLeader) preload(loadEngine, page.signal);
  const isLeader = { get: () => member.isLeader };
  return Object.defineProperties(new AsyncClient(executor), {
    isLeader,
    isLeading: isLeader,
    wipe: { value: () => clearing.wipe() },
  }) as Shared;
}

/** Deno and recent versions of Node have Web Locks, so a server can share a store that does not need a browser. */
function refuseServerRendering(storage: Storage | undefined): void {
  if ("document" in globalThis || "indexedDB" in globalThis) return;
  if (globalThis.navigator?.locks && !storage?.description?.startsWith("IndexedDB")) return;
  throw new StorageError(
    "openShared() needs a browser and cannot run during server rendering. Call it in client code, such as useEffect() or onMount()",
  );
}
