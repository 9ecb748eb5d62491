// Assembles the client of a shared database.
import { type CacheLimitOptions, cacheLimits } from "../client/core/cache-limits.js";
import { checkOptions } from "../errors/options.js";
import { checkRecover, OPEN_OPTIONS } from "../client/open-options.js";
import { AsyncClient as Client } from "../client/portable.js";
import { StorageError } from "../errors/index.js";
import type { AsyncClient, OpenOptions, Storage } from "../index.js";
import { engineNeedsDownload, loadEngineToOpen } from "../platform/browser-engine.js";
import { Candidate } from "./candidate.js";
import { Clearing } from "./clearing.js";
import { Deferral } from "./deferred-backend.js";
import type { Code } from "./deferred-code.js";
import type { Tab, TabExecutor } from "./executor.js";
import { Invalidations } from "./invalidations.js";
import type { Engine } from "./leader-code.js";
import { Lifecycle } from "./lifecycle.js";
import { Member, requireTabs } from "./member.js";
import { preload } from "./preload.js";
import { Startup } from "./startup.js";

/** scripts/slim.mjs changes this in the copy for `cachelet/slim/tabs`. */
const IS_SLIM_ENTRY = false;

/** Options of `openShared()` and `openSharedLazy()`. */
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
};

/** @internal With a function that downloads the code, it resolves as soon as there is a preview of the store. */
export async function openClient(
  name: string,
  options: SharedOptions,
  code: Code | (() => Promise<Code>),
): Promise<Shared> {
  const isLazy = typeof code === "function";
  const { takeOver: _, ...known } = OPEN_OPTIONS;
  const caller = isLazy ? "openSharedLazy" : "openShared";
  checkOptions(caller, options, { ...known, cacheSize: 1, cacheBytes: 1, earlyReads: 1 });
  checkRecover(options?.recover);
  refuseServerRendering(options?.storage);
  if (typeof options?.storage?.open !== "function")
    throw new TypeError(`${caller}() needs the storage option, such as { storage: indexedDB("app") }`);
  requireTabs();
  // A follower measures TTLs by the real clock, which `now` replaces in the engine.
  const { module, cacheSize = options.now ? 0 : undefined, cacheBytes, onCleared, ...rest } = options;
  const limits = cacheLimits(cacheSize, cacheBytes);
  const loadCode = async (): Promise<Code> => (isLazy ? resume(await code()) : code);
  const loadEngine = async (): Promise<Engine> => {
    const [compiled, loaded] = await Promise.all([module ?? loadEngineToOpen(), loadCode()]);
    return { module: compiled, code: loaded };
  };
  const source = { load: loadEngine, needsDownload: async () => !module && engineNeedsDownload() };
  const member = new Member(name, new Candidate(source, rest, IS_SLIM_ENTRY && !module), isLazy);
  const page = new Lifecycle(member);
  const clearing = new Clearing(member, options.storage, onCleared);
  const startup = isLazy ? new Startup(member, clearing, options.storage) : undefined;
  const invalidations = new Invalidations(name, member, clearing);
  const isStarting = () => startup!.isStarting;
  const traits = {
    clears: clearing,
    invalidations,
    ...(startup && { startup, isStarting, isColdStart: () => startup.isCold }),
  };
  const close = async (): Promise<void> => {
    await clearing.close();
    if (startup) await startup.close();
    page.close();
    await member.close();
  };
  const tab: Tab = { member, traits, visits: page, limits, close };
  const deferral = startup && new Deferral({ traits: { ...traits, isStarting }, visits: page, load: loadCode, close });
  let executor: TabExecutor | undefined;
  const backend = isLazy ? deferral!.backend : (executor = code.openExecutor(tab));

  function resume(loaded: Code): Code {
    if (!deferral!.isWaiting) return loaded;
    executor = loaded.openExecutor(tab);
    executor.session.connect();
    deferral!.resume(executor);
    startup!.codeArrived();
    return loaded;
  }

  if (deferral) member.users.add(deferral);
  // Commands report a failure, and try again.
  loadCode().catch(() => {});
  try {
    await Promise.all([startup?.opened ?? member.reached(), member.join()]);
  } catch (error) {
    await backend.close();
    throw error;
  }
  executor?.session.connect();
  if ((isLazy || !module) && !member.isLeader) preload(loadEngine, page.signal);
  return Object.defineProperties(new Client(backend), {
    isLeader: { get: () => member.isLeader },
    wipe: { value: () => clearing.wipe() },
  }) as Shared;
}

/** Deno and Node have Web Locks, so a server can share a store that does not need a browser. */
function refuseServerRendering(storage: Storage | undefined): void {
  if ("document" in globalThis || "indexedDB" in globalThis) return;
  if (globalThis.navigator?.locks && !storage?.description?.startsWith("IndexedDB")) return;
  throw new StorageError(
    "openShared() needs a browser and cannot run during server rendering. Call it in client code, such as useEffect() or onMount()",
  );
}
