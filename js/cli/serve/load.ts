// Loads a starting server's data from its store or from Redis' files, and describes the result.
import type { Cachelet } from "../../client/client.js";
import { openStore } from "../../database/recovery.js";
import { provideValues } from "../../database/store/values.js";
import { StorageError } from "../../errors/index.js";
import type { HostSettings } from "../options.js";
import { storeFiles } from "../transfer/layout.js";
import { type Say, WARNING } from "./log.js";
import { loadRedisFile } from "./redis-data.js";
import { holdsData, type ServerStore, unusableDirectory } from "./server-store.js";

/** What loading needs besides the database. */
export interface Loading {
  store: ServerStore;
  settings: HostSettings;
  say: Say;
  /** Whether the store's previous owner is known to have exited, so that its lock may be taken over. */
  takeOver: boolean;
  /** Starts to listen. Clients get LOADING until the data is there. */
  listen?: () => Promise<void>;
}

/** Loads the data, and attaches the store to the database. */
export async function loadData(db: Cachelet, { store, settings, say, takeOver, listen }: Loading): Promise<void> {
  const { instance } = db;
  const { door } = instance;
  const { needsStorage, asksForStorage, hasLog, recover } = settings;
  store.refusal = settings.storageError;
  let failure = store.refusal;
  try {
    if (!failure && (needsStorage || storeFiles(store.path).length > 0)) store.open(takeOver);
  } catch (error) {
    if (needsStorage) throw unusableDirectory(error, settings);
    failure = (error as Error).message;
  }
  if (failure) say(`Not loading any data from ${store.path}: ${failure}`, WARNING);

  // The store is attached only after the import, and holds no data until its first snapshot is complete. A start that
  // is killed before that repeats the import. Another server may have saved since the file was chosen.
  const imports = settings.redisFile !== "" && !holdsData(store.path, door);
  if (imports) {
    store.discardUnfinished();
    // With `maxstorage`, values move to the store during the import. Nothing refers to them until that snapshot.
    provideValues(door, store);
    const endImport = await loadRedisFile(
      db,
      settings.redisFile,
      store.path,
      (name) => door.rarely((engine) => engine.parameter(name)) ?? "",
      say,
      listen,
    ).catch((error: unknown) => {
      store.values.clear();
      throw error;
    });
    // Nothing may be awaited from here until the first snapshot is written, or a client's write could precede the store.
    endImport();
  }

  // Parameters that are named here keep their values. The others get the defaults of a persistent database.
  const logs = asksForStorage || (needsStorage && hasLog);
  const config = { ...settings.given, ...(!logs && { appendonly: "no" }) };
  const storage = { description: store.description, open: () => store };
  // With nothing to load, the server listens afterwards, so that its first client does not get LOADING.
  const onLoading = !imports && (asksForStorage || store.list("").length > 0) ? listen : undefined;
  try {
    await openStore(instance, storage, { recover, config, ...(onLoading && { onLoading }) });
  } catch (error) {
    if (
      settings.clusterPort &&
      error instanceof StorageError &&
      (error.cause as { tooFewDatabases?: string })?.tooFewDatabases
    )
      error.message = `${store.description} has keys outside database 0, which is the only one in a cluster. Nothing was changed`;
    if (!asksForStorage && error instanceof StorageError)
      error.message += ". To start without this data, choose another --dir";
    throw error;
  }

  if (imports && !door.logs()) door.rarely((engine) => engine.mark_unsaved());
  if (imports && needsStorage) {
    try {
      // In this order, a failure is known at once. A later wait would retry in the background, while clients are served.
      const saving = instance.persistence!.durable();
      instance.persistence!.flush();
      await saving;
      say(`Saved the data in ${store.path}. ${settings.redisFile} is unchanged, and will not be loaded again`);
    } catch (error) {
      throw error instanceof StorageError ? unusableDirectory(error, settings) : error;
    }
  }
  // The lock would keep out a server that does need the directory. That of a node also protects its nodes.conf.
  if (!needsStorage && !settings.clusterPort) store.release();
}

/** The lines of the startup summary that say where the data is saved, and what was found there. */
export function describeData(db: Cachelet, store: ServerStore): string[] {
  const get = (name: string) => db.instance.door.rarely((engine) => engine.parameter(name)) ?? "";
  const log = get("appendonly") === "yes" ? `append log, appendfsync ${get("appendfsync")}` : "no append log";
  const lines = [
    store.isLocked
      ? `persisting to ${store.path}: ${log}; ${get("save") ? `snapshots, save ${get("save")}` : "no save points"}`
      : 'data is in memory only, until SAVE or BGSAVE, because of save ""',
  ];
  const { found, keys, snapshotAt, effects, bytes, ms, cut, lost } = db.recovered!;
  if (found) {
    const snapshot =
      snapshotAt > 0 ? `${keys} keys in the snapshot of ${new Date(snapshotAt).toISOString()}` : "no snapshot";
    const place = store.isLocked ? "" : ` in ${store.path}`;
    lines.push(
      `found ${snapshot}${place}, ${effects} changes in the log: loaded ${db.instance.stats().keys} keys from ${bytes} bytes in ${Math.round(ms)} ms`,
    );
  }
  if (cut)
    lines.push(
      `discarded an incomplete write at the end of ${cut.object} (${cut.bytes} bytes at offset ${cut.offset}). This is expected after a crash`,
    );
  for (const what of lost) lines.push(`lost: ${what}`);
  return lines;
}
