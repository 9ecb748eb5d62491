// Opens the stores in a data directory for an offline import or export.
import { closeSync, existsSync, openSync, readdirSync, readFileSync } from "node:fs";
import { join, resolve } from "node:path";
import type { Cachelet } from "../../client/client.js";
import type { OpenOptions } from "../../client/open.js";
import { StorageError, StorageTakenError } from "../../errors/index.js";
import { FILE_DATABASES, TransferError } from "../../redis-files/items.js";
import type { Storage, Store, ValueStore } from "../../storage/adapter.js";
import { files } from "../../storage/files.js";
import { isName } from "../../storage/internal/contract.js";
import { limits } from "../../storage/internal/file-limits.js";
import { Lock } from "../../storage/internal/lock.js";
import { PackedValues } from "../../storage/internal/packed-values.js";
import { usage } from "../client/connection.js";
import { DEFAULT_STORAGE, hasStoredValues, layoutOf, type WorkerDirectory } from "./layout.js";
import { isMyself, type NodeInfo, parseNodes, slotOwners } from "./nodes.js";
import { readAll } from "./spool.js";

/** A store does not record its number of databases, so these are tried in turn. Each database costs memory. */
const DATABASE_COUNTS = [16, FILE_DATABASES, 8192, 65536];

async function open(options: OpenOptions): Promise<Cachelet> {
  const platform = await ("Deno" in globalThis ? import("../../platform/deno.js") : import("../../platform/node.js"));
  return platform.open(options);
}

/** An in-memory database for the contents of a file. `now` replaces its clock. */
export const openStaging = (databases = FILE_DATABASES, now?: () => number): Promise<Cachelet> =>
  open({ databases, ...(now && { now }) });

export async function openStore(
  storage: Storage,
  minDatabases: number,
  maxstorage = 0,
  now?: () => number,
): Promise<Cachelet> {
  const counts = DATABASE_COUNTS.filter((count) => count >= minDatabases);
  for (;;) {
    try {
      const config = { save: "", appendonly: "no", maxstorage } as const;
      return await open({ storage, databases: counts.shift()!, config, ...(now && { now }) });
    } catch (error) {
      const cause = (error as Error).cause as { tooFewDatabases?: string } | undefined;
      if (!cause?.tooFewDatabases || counts.length === 0) throw error;
    }
  }
}

/** Locks and loads a store, which is created if necessary. Only SAVE changes it, so an import is all or nothing. */
export async function openForImport(directory: string, hasAllDatabases: boolean): Promise<Cachelet> {
  if (hasStoredValues(directory))
    throw new StorageError(`directory "${directory}" uses maxstorage. Start its server, and import into that`);
  return openStore(files(resolve(directory)), hasAllDatabases ? FILE_DATABASES : 0);
}

/**
 * Throws if a store is in use. The returned function throws if it has been opened since, which could have changed it.
 * This takes the place of a lock, which would be a write.
 */
export function watchUnused(directory: string): () => void {
  const check = () => Lock.checkUnused(directory, `directory "${directory}"`);
  const before = check();
  return () => {
    if (check() !== before) throw new StorageTakenError(`directory "${directory}" was opened during the export`);
  };
}

/** Loads a store without writing to its directory. */
export function openForExport(directory: string): Promise<Cachelet> {
  const description = `directory "${directory}"`;
  const ifPresent = <T>(name: string, read: (path: string) => T) => {
    const path = join(directory, name.replaceAll("/", "_"));
    return existsSync(path) ? read(path) : undefined;
  };
  const store: Store = {
    description,
    limits,
    synchronous: true,
    atomic: false,
    appends: true,
    logs: true,
    eventual: false,
    get: (name) => ifPresent(name, (path) => readFileSync(path)),
    read: (name, offset, target) => ifPresent(name, (path) => readAt(path, offset, target)),
    list: (prefix) =>
      readdirSync(directory)
        .map((name) => name.replaceAll("_", "/"))
        .filter((name) => name.startsWith(prefix) && isName(name))
        .sort(),
    // The engine may want to tidy up after a crash. The next real owner will do that.
    write() {},
    sync() {},
    close() {},
  };
  if (!hasStoredValues(directory)) return openStore({ description, open: () => store }, 0);
  const values = readOnly(new PackedValues(store as ConstructorParameters<typeof PackedValues>[0]));
  return openStore({ description, open: () => ({ ...store, values }) }, 0, Number.MAX_SAFE_INTEGER);
}

/** A value that seemed to be stored would be dropped from memory, so writing must fail. */
const readOnly = (values: ValueStore): ValueStore => ({
  get: (id, part) => values.get(id, part),
  list: () => [],
  last: () => 0,
  put() {
    throw new StorageError("the directory is open only for reading");
  },
  delete() {},
  sync() {},
  clear() {},
});

function readAt(path: string, offset: number, target: Uint8Array): number {
  const file = openSync(path, "r");
  try {
    return readAll(file, target, offset);
  } finally {
    closeSync(file);
  }
}

export type LayoutChoice = "single" | "workers";

export interface StoppedWorker extends WorkerDirectory {
  /** Its own line in its nodes.conf. */
  node: NodeInfo;
}

/** The cluster in the directory of a `--workers` server. */
export interface StoppedCluster {
  workers: StoppedWorker[];
  /** By slot. */
  owners: StoppedWorker[];
}

/** Returns undefined if the directory is to be treated as a single store. */
export function clusterIn(directory: string, choice: LayoutChoice | undefined): StoppedCluster | undefined {
  if (existsSync(join(directory, ".conversion", "plan.json")))
    usage(`${directory} was being converted to or from --workers. Run cachelet serve on it to finish the conversion`);
  const layout = layoutOf(directory);
  // A server without storage also leaves nodes.conf files behind.
  const hasWorkerData = layout.workers.some(({ hasStore }) => hasStore);
  const inner = join(directory, DEFAULT_STORAGE);
  if (!layout.hasStore && !hasWorkerData && existsSync(inner))
    usage(`${directory} is a server's --dir, and its data is in ${inner}. Pass that to --storage`);
  if (!choice && layout.hasStore && hasWorkerData)
    usage(`${directory} holds the data of both a single server and --workers. Add --layout single or --layout workers`);
  if (choice ? choice === "single" : layout.hasStore || layout.workers.length === 0) return undefined;
  if (layout.workers.length === 0) usage(`${directory} has no workers. Start cachelet serve --workers on it first`);
  const workers = layout.workers.map((worker) => {
    const node = parseNodes(worker.nodes ?? "").find(isMyself);
    if (node) return { ...worker, node };
    throw new TransferError(`${join(directory, `worker-${worker.number}`, "nodes.conf")} is missing or invalid`);
  });
  const owners = slotOwners(workers);
  const missing = owners.indexOf(undefined);
  if (missing >= 0)
    throw new TransferError(
      `no worker in ${directory} owns slot ${missing}. A worker's directory is missing, or the cluster has nodes elsewhere`,
    );
  return { workers, owners: owners as StoppedWorker[] };
}
