// Converts a single-owner store (`denoKV()`) into a shared database:
//
//   1. Become the store's owner. This excludes the old application and other migrations.
//   2. Load the store without writing to it, and delete the leftovers of earlier attempts.
//   3. Copy the data into a shared database with a new, unpublished ID.
//   4. In one commit, publish that database and give up the ownership.
//   5. Delete the old objects.
//
// After a crash before step 4, the old store is intact. After a later one, the next `openShared()` repeats step 5.
import type { Cachelet } from "../client/client.js";
import { openStored } from "../client/open.js";
import type { AsyncClient } from "../client/portable.js";
import { randomId } from "../engine/chance.js";
import { StorageError, StorageTakenError } from "../errors/index.js";
import type { Store } from "../storage/adapter.js";
import { denoKV, type KvLike } from "../storage/deno-kv.js";
import { realSleep } from "../timing/timers.js";
import { type Commit, DELETES_PER_COMMIT, type Key, retrying } from "./kv.js";
import { CLEANUP_PENDING, type Entry, type Layout, type Location, type Metadata } from "./layout.js";

export interface MigrationTools {
  module: WebAssembly.Module;
  now?: (() => number) | undefined;
  /** Opens a client without `maxmemory` or other user configuration. */
  connect(layout: Layout): Promise<AsyncClient & { compact(): Promise<void> }>;
}

/** Starts the owner's mark during a migration. Other instances wait for such an owner instead of failing. */
const MIGRATION_MARK = "migration ";
const POLL_INTERVAL_MS = 100;

/** Size at which a pipeline of RESTORE commands is sent. */
const BATCH_KEYS = 5000;
const BATCH_BYTES = 1 << 20;

/** The adapter retries only while a local file is locked. Its commits are checked, so they are safe to repeat. */
function withRetries(location: Location): KvLike {
  const { kv } = location;
  return {
    get: (key: Key) => retrying(() => kv.get(key)),
    async *list(range: { start: Key; end: Key }) {
      for (const key of await location.list(range, Infinity)) yield { key };
    },
    atomic() {
      const commit = kv.atomic();
      const send = commit.commit.bind(commit);
      return Object.assign(commit, { commit: () => retrying(send) });
    },
    close() {},
  };
}

/** The ownership of a single-owner store. Another instance takes it over if this one stalls. */
class Ownership {
  private constructor(
    readonly location: Location,
    readonly store: Store,
    readonly mark: string,
  ) {}

  /** Waits for other migrations. Returns undefined if the prefix has become shared, and throws if an application has it open. */
  static async acquire(location: Location): Promise<Ownership | undefined> {
    const mark = MIGRATION_MARK + randomId();
    const storage = denoKV(withRetries(location), { prefix: location.prefix, mark });
    for (;;) {
      try {
        return new Ownership(location, await storage.open(), mark);
      } catch (error) {
        const { shared, owner } = await location.read();
        if (shared.versionstamp !== null) return undefined;
        if (!(error instanceof StorageTakenError)) throw error;
        if (owner.value !== null && !String(owner.value).startsWith(MIGRATION_MARK)) {
          throw new StorageTakenError(
            `${location.description} cannot be created: a denoKV() store is open on the prefix. ` +
              "Close it first, then open with migrate: true. Or use another prefix",
          );
        }
      }
      await realSleep(POLL_INTERVAL_MS);
    }
  }

  /** Commits only as the owner. Returns false if this instance is not, or no longer, the owner. */
  async commit(build: (commit: Commit) => Commit): Promise<boolean> {
    const { kv, ownerKey } = this.location;
    // The check also fails when the adapter renews the entry to answer a waiting instance.
    for (;;) {
      const { value, versionstamp } = await retrying(() => kv.get(ownerKey));
      if (value !== this.mark) return false;
      if ((await retrying(() => build(kv.atomic().check({ key: ownerKey, versionstamp })).commit())).ok) return true;
    }
  }

  /** Once this resolves, none of the owner's commits can be applied any more, however delayed. */
  async release(): Promise<void> {
    await this.store.close();
    // The adapter ignores a failure to delete the entry.
    await this.commit((commit) => commit.delete(this.location.ownerKey));
  }
}

/** Removes the entry of an owner that exited before it stored anything. Throws if the owner is alive. */
export async function removeDeadOwner(location: Location): Promise<void> {
  await (await Ownership.acquire(location))?.release();
}

/** Resolves when the prefix is shared, whichever instance migrated it. */
export async function migrate(location: Location, newMetadata: () => Metadata, tools: MigrationTools): Promise<void> {
  for (let attempt = 1; ; attempt++) {
    const ownership = await Ownership.acquire(location);
    if (!ownership) return;
    const started = performance.now();
    if (await attemptMigration(ownership, newMetadata(), tools)) return;

    // Another instance took over because this one stalled. It may stall at the same step, so give it time to finish.
    const deadline = performance.now() + 2 ** attempt * (performance.now() - started);
    while (performance.now() < deadline) {
      const { shared, owner } = await location.read();
      if (shared.versionstamp !== null || owner.versionstamp === null) break;
      await realSleep(POLL_INTERVAL_MS);
    }
  }
}

/** Returns whether the database was published. */
async function attemptMigration(ownership: Ownership, metadata: Metadata, tools: MigrationTools): Promise<boolean> {
  const { location } = ownership;
  try {
    await copyStore(ownership, metadata, tools);
    await ownership.commit((commit) => location.share(location.publish(commit, metadata), CLEANUP_PENDING));
  } catch (error) {
    // A takeover deletes the copy, which causes errors here. If KV is failing, the next attempt cleans up instead.
    const owner = await location.read().then(
      (state) => state.owner.value,
      () => ownership.mark,
    );
    if (owner === ownership.mark) {
      await finishAttempt(ownership, metadata).catch(() => {});
      throw error;
    }
  }
  return finishAttempt(ownership, metadata);
}

/** Releases the store and deletes the copy unless it was published. Returns whether it was. */
async function finishAttempt(ownership: Ownership, metadata: Metadata): Promise<boolean> {
  const { location } = ownership;
  await ownership.release();
  const published = (await location.read()).metadata.value as Metadata | null;
  if (published?.id === metadata.id) return true;
  await deleteAll(
    () => location.list({ prefix: location.layoutOf(metadata).base }, DELETES_PER_COMMIT),
    async (build) => (await retrying(() => build(location.kv.atomic()).commit())).ok,
  );
  return false;
}

async function copyStore(ownership: Ownership, metadata: Metadata, tools: MigrationTools): Promise<void> {
  const { location } = ownership;
  const source = await loadStore(ownership.store, Math.max(metadata.databases, 16), tools);
  try {
    const databases = [...source.info("keyspace").matchAll(/^db(\d+):/gm)].map((match) => Number(match[1]));
    checkDatabases(location, metadata, Math.max(0, ...databases));

    // Nothing is published while the store has an owner, so all shared keys are leftovers.
    await deleteAll(
      () => location.list({ prefix: location.sharedKey }, DELETES_PER_COMMIT),
      (build) => ownership.commit(build),
    );
    await retrying(() => location.createLogs(metadata).commit());
    const target = await tools.connect(location.layoutOf(metadata));
    try {
      await copyFunctions(source, target);
      for (const database of databases) await copyKeys(source.binary(), target, database);
      await target.compact();
    } catch (error) {
      // A command's own error, such as InterruptedError, would suggest that data may have changed.
      const reason = `Cannot migrate, and the denoKV() store is unchanged: ${(error as Error).message}`;
      throw new StorageError(reason, error);
    } finally {
      await target.close();
    }
  } finally {
    source.instance.close();
  }
}

/** Loads a store into memory and detaches it, so that neither expiration nor a format upgrade changes it. */
async function loadStore(
  store: Store,
  databases: number,
  { module, now = Date.now }: MigrationTools,
): Promise<Cachelet> {
  const readOnly: Store = {
    ...store,
    get: (name) => store.get(name),
    list: (prefix) => store.list(prefix),
    write() {},
    sync() {},
    close() {},
  };
  try {
    const storage = { description: store.description, open: () => readOnly };
    const source = await openStored(module, { storage, databases, now, config: { save: "" } });
    source.instance.persistence?.abandon();
    return source;
  } catch (error) {
    if (!(error instanceof StorageError)) throw error;
    throw new StorageError(
      `Cannot migrate. Check that open() loads the denoKV() store with databases: ${databases}. ${error.message}`,
      error,
    );
  }
}

function checkDatabases(location: Location, { shards, databases }: Metadata, highest: number): void {
  if (highest < databases) return;
  const advice =
    shards > 1
      ? "with more than one shard there is only database 0. Pass shards: 1, or move or delete those keys"
      : `databases is ${databases}. Pass databases: ${highest + 1} or more`;
  throw new RangeError(
    `${location.description} cannot be created: the denoKV() store has keys in database ${highest}, but ${advice}`,
  );
}

async function copyFunctions(source: Cachelet, target: AsyncClient): Promise<void> {
  if ((source.call("FUNCTION", "LIST") as unknown[]).length === 0) return;
  await target.call("FUNCTION", "RESTORE", source.binary().call("FUNCTION", "DUMP") as Uint8Array);
}

async function copyKeys(source: Cachelet<Uint8Array>, target: AsyncClient, database: number): Promise<void> {
  source.select(database);
  await target.select(database);
  const pipeline = target.pipeline();
  let bytes = 0;
  for (const key of source.scanIterator({ count: 1000 })) {
    const expiresAt = source.pexpiretime(key);
    const payload = source.dump(key);
    // The key has just expired.
    if (payload === null) continue;
    // SCAN can return a key twice.
    pipeline.call("RESTORE", key, expiresAt < 0 ? 0 : expiresAt, payload, "ABSTTL", "REPLACE");
    bytes += key.length + payload.length;
    if (bytes < BATCH_BYTES && pipeline.length < BATCH_KEYS) continue;
    await pipeline.exec();
    bytes = 0;
  }
  if (pipeline.length > 0) await pipeline.exec();
}

/** Deletes the objects of a migrated store. `marker` is the prefix's entry with the value CLEANUP_PENDING. */
export async function deleteOldStore(location: Location, marker: Entry): Promise<void> {
  // The check fails once another instance has finished.
  const commit = async (build: (commit: Commit) => Commit) =>
    (await retrying(() => build(location.kv.atomic().check(marker)).commit())).ok;
  if (await deleteAll(() => location.listOwnerObjects(DELETES_PER_COMMIT), commit))
    await commit((last) => last.set(location.sharedKey, true));
}

/** Deletes batches of keys until none are left. Returns false if a commit was refused. */
async function deleteAll(
  nextKeys: () => Promise<Key[]>,
  commit: (build: (commit: Commit) => Commit) => Promise<boolean>,
): Promise<boolean> {
  for (let keys = await nextKeys(); keys.length > 0; keys = await nextKeys()) {
    if (!(await commit((empty) => keys.reduce((batch, key) => batch.delete(key), empty)))) return false;
  }
  return true;
}
